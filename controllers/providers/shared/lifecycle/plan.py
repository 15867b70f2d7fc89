"""Plan the change for each item by comparing its desired records with the records at the DNS service. No I/O.

A zone can also contain records that dns-api did not create. So a RecordSet changes only the records that it owns:

- the records whose IDs are saved in the RecordSet's state
- the records that match its intent, which is the fingerprints that were saved before a creation was sent
- the records that it adopts, or that `Holders` assigns to it

All other records are *foreign*. Suppose that `www A` was made by hand, and namespace `shop` creates a RecordSet for
`www A`. The plan changes nothing and reports ProviderConflict. If `shop` deletes the RecordSet, the record stays.

A *replacement* is a deletion and a creation at one name that must be sent together, as when `www CNAME` replaces
`www A`. The terminating items are its old side, and the other items are its new side.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Final, Protocol

from controllers.api.adoption import ADOPTION_REQUIREMENTS
from controllers.api.condition import Cause, ConditionResult, Reason, condition_false
from controllers.api.proxy import ProxyDecision
from controllers.api.replacement import Replacement, find_replacements, replacement_blocked
from controllers.providers.shared.dangling import DANGLING, PublishedRecord, find_dangling
from controllers.providers.shared.lifecycle.events import ORPHAN_NAMESPACE
from controllers.providers.shared.lifecycle.model import (
    Adoption,
    BatchSize,
    Change,
    Item,
    Listing,
    RemoteRecord,
    RemoteZone,
)
from controllers.providers.shared.lifecycle.peers import find_peer_conflict, is_peer
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.lifecycle.registry import read_entries
from controllers.providers.shared.lifecycle.state import Intent, RecordSetState
from controllers.providers.shared.status import invalid_item_result
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, relative_to
from lib.zonemodel.records import RecordType
from ownership.entry import Entry
from ownership.view import RecordKey

MAX_CLOCK_SKEW: Final = timedelta(seconds=5)
"""The tolerance when a record's creation time is compared with the time of a listing. The service reports both."""

NOT_ALLOWED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "The Zone no longer allows this RecordSet. Its records are left unchanged."
)
NEVER_PUBLISHED: Final = condition_false(
    Reason.PROVIDER_CONFLICT, "The Zone no longer allows this RecordSet, which has no records."
)
DUPLICATE: Final = condition_false(
    Reason.PROVIDER_CONFLICT, "Another RecordSet of the Zone has the same name and type."
)
UNVERIFIED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "The records are no longer listed; waiting to verify their deletion."
)
MAY_STILL_BE_CREATED: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING,
    "Waiting because an earlier request with an unknown outcome may still create records.",
)
NOTHING_TO_ADOPT: Final = condition_false(
    Reason.EXTERNAL_RESOURCE_NOT_FOUND, "The zone has no records of this name and type to adopt."
)
ADOPTION_DIFFERS: Final = condition_false(
    Reason.EXTERNAL_RESOURCE_MISMATCH,
    "Cannot adopt the existing records because their TTL, values or settings differ from the RecordSet.",
)
DISABLED_BUT_RETAINED: Final = condition_false(
    Reason.PROVIDER_INVALID_REQUEST,
    "The RecordSet is disabled, but its records are still served, because recordDeletionPolicy is Retain. "
    "Enable the RecordSet, or set the policy of the ZoneClass to Delete.",
)
DISABLED_BUT_REQUIRED: Final = condition_false(
    Reason.PROVIDER_INVALID_REQUEST,
    "The RecordSet is disabled, but its records are still served, because a name server of the zone has no other "
    "address. Enable the RecordSet, or remove the name server from the zone's NS records.",
)

type States = Mapping[ObjectKey, RecordSetState]


@dataclass(frozen=True, slots=True)
class Plan:
    """The plan for one RecordSet. With neither a `change` nor a `blocked` condition, it has nothing left to do.

    Attributes:
        state: The state to save if `change` is not sent.
        owned: The existing records that belong to the RecordSet if the plan is carried out, including records to adopt.
        foreign: Records with the item's name and type that cause a conflict, or that stay after the item's deletion.
        adopts: The records in `owned` belonged to no RecordSet before this plan.
        awaits_creation: An earlier request with an unknown outcome may still create records.
        is_atomic: The change is part of a replacement, such as a CNAME for an A record, which is sent in one batch.
        replaced_by: If this plan is the deletion in a replacement, one of the RecordSets that take its place.
        stands_alone: The plan is never made part of a replacement, even if other items have the same name.
        sent_with: The name of the delegation that the change is part of. Its changes are sent in one batch.
        kept_because: Why the RecordSet's own records are in `foreign`, and so outlast its deletion.
    """

    item: Item
    state: RecordSetState
    owned: Sequence[RemoteRecord] = ()
    change: Change | None = None
    blocked: ConditionResult | None = None
    foreign: Sequence[RemoteRecord] = ()
    adopts: bool = False
    awaits_creation: bool = False
    is_atomic: bool = False
    replaced_by: ObjectKey | None = None
    stands_alone: bool = False
    sent_with: Fqdn | None = None
    kept_because: str = ""

    @property
    def key(self) -> ObjectKey:
        return self.item.key

    @property
    def is_done(self) -> bool:
        return self.change is None and self.blocked is None

    @property
    def is_deleted(self) -> bool:
        return self.is_done and self.item.deleting

    @property
    def is_orphan(self) -> bool:
        """Whether the plan deletes records that have no RecordSet."""
        return self.key.namespace == ORPHAN_NAMESPACE

    @property
    def owned_ids(self) -> tuple[str, ...]:
        return tuple(record.id for record in self.owned)

    @property
    def held(self) -> list[RemoteRecord]:
        """The existing records that count as the RecordSet's: those with a saved ID, and those that the plan adopts.

        Blocking a plan cancels its adoption, so a blocked plan has only the records with a saved ID.
        """
        return [record for record in self.owned if self.adopts or record.id in self.state.ids]

    @property
    def is_rejected(self) -> bool:
        """Whether the plan is blocked because the RecordSet is invalid or conflicts with other records.

        A problem with ownership tracking also reports ProviderConflict. It does not count, because the RecordSet is not
        at fault.
        """
        if self.blocked is None or self.blocked.cause is Cause.TRACKING_BLOCKED:
            return False
        return self.blocked.reason in (Reason.PROVIDER_CONFLICT, Reason.PROVIDER_INVALID_REQUEST)

    def keep_records(self, because: str) -> Plan:
        """Return a plan that completes the RecordSet's deletion, but leaves the records at the DNS service."""
        return Plan(self.item, RecordSetState(), foreign=self.owned, kept_because=because)

    def block(self, condition: ConditionResult) -> Plan:
        """Return a copy of the plan that reports `condition`, and neither changes nor adopts any record."""
        return replace(self, change=None, adopts=False, blocked=condition)


class HolderLookup(Protocol):
    """The methods of `Holders` that the planner calls. Importing `Holders` here would be circular."""

    def select(self, plan: Plan, records: Sequence[RemoteRecord]) -> Sequence[RemoteRecord]: ...
    def find_entries(self, record: RemoteRecord) -> list[Entry]: ...
    def find_reserved(self, item: Item) -> RecordKey | None: ...


def refuse_reserved(key: RecordKey) -> ConditionResult:
    message = (
        f"{key[1]} {key[0]} was published for another namespace, or for none. "
        "Use another name, or ask the Zone's owner to list this one in spec.takeovers or to remove those records."
    )
    return condition_false(Reason.PROVIDER_CONFLICT, message)


def add_ids(state: RecordSetState, ids: Iterable[str]) -> RecordSetState:
    return replace(state, ids=tuple(sorted({*state.ids, *ids})))


@dataclass(frozen=True, slots=True)
class Planner:
    """The planner of record changes for one listing of a zone.

    Attributes:
        kept_ids: The records that a deletion must leave in place, for example because another owner ID shares them.
        holders: Decides who gets the existing records that belong to no RecordSet.
        retains_records: The ZoneClass has `recordDeletionPolicy: Retain`.
        paused: If set, only deletions proceed, and all other items report this condition.
        proxy_decisions: For each item that has had records, the proxy setting that the provider chose, if any.
    """

    provider: ApiProvider
    zone: RemoteZone
    domain: Fqdn
    listing: Listing
    kept_ids: frozenset[str] = frozenset()
    holders: HolderLookup | None = None
    retains_records: bool = False
    paused: ConditionResult | None = None
    proxy_decisions: Mapping[ObjectKey, ProxyDecision | None] = field(default_factory=dict)

    def plan(self, items: Sequence[Item], states: States) -> Iterator[Plan]:
        """Yield a plan for each item, in order."""
        items_by_key = {item.key: item for item in items}
        replacement_plans: dict[ObjectKey, Plan] = {}
        sources = (item.source for item in items)
        for replacement in find_replacements(sources, self.provider.codec.abilities.types_conflict):
            replacement_plans |= self._plan_replacement(replacement, items_by_key, states)
        in_use = set()
        # Some services refuse to delete the last address of a name server, so an ordinary deletion leaves such glue in
        # place. Replacements were planned above without this exception, because their old records must go to make way
        # for the new records.
        glue_ids = self._required_glue(items)
        planner = replace(self, kept_ids=self.kept_ids | glue_ids)
        for item in items:
            if not item.deleting and item.name_and_type in in_use:
                plan = replace(self, paused=self.paused or DUPLICATE)._plan_item(item, states[item.key], self.listing)
            elif item.key in replacement_plans:
                plan = replacement_plans[item.key]
            elif item.deleting and item.source.disabled:
                plan = self._plan_disabled(item, states[item.key], glue_ids)
            else:
                plan = planner._plan_item(item, states[item.key], self.listing)
                if plan.is_deleted and not item.is_released and not glue_ids.isdisjoint(plan.state.ids):
                    deletion = self._plan_item(item, states[item.key], self.listing)
                    plan = deletion.keep_records("a name server of the zone has no other address")
            if not item.deleting:
                in_use.add(item.name_and_type)
            yield plan

    def _plan_disabled(self, item: Item, saved: RecordSetState, glue_ids: set[str]) -> Plan:
        """Plan the deletion of a disabled RecordSet's records, and block the plan if the records have to stay.

        Records stay under `recordDeletionPolicy: Retain`, or if they are a name server's last addresses. A deleted
        RecordSet simply leaves such records behind. A disabled RecordSet still exists, and its status must not suggest
        that the records are gone.
        """
        plan = self._plan_item(item, saved, self.listing)
        if plan.change is None:
            return plan
        if self.retains_records:
            return plan.block(DISABLED_BUT_RETAINED)
        if not glue_ids.isdisjoint(plan.owned_ids):
            return plan.block(DISABLED_BUT_REQUIRED)
        return plan

    def _required_glue(self, items: Sequence[Item]) -> set[str]:
        """Return the IDs of the address records that must stay because a name server would have no address left.

        A service with `requires_glue` rejects such a deletion, so the RecordSet could never finish deleting.
        """
        if not self.zone.requires_glue:
            return set()
        deleting = {item.name_and_type for item in items if item.deleting}
        required: set[str] = set()
        for name in self.zone.name_servers:
            addresses = [each for each in self.listing.at_name(name) if each.type in (RecordType.A, RecordType.AAAA)]
            if all((name, each.type) in deleting for each in addresses):
                required.update(each.id for each in addresses)
        return required

    def block_unsafe(self, plans: Sequence[Plan]) -> list[Plan]:
        """Block the changes that the service would reject, and the CNAMEs that would stop a name from resolving."""
        checked = [self._block_unsendable(plan) for plan in plans]
        if self.provider.checks_type_conflicts:
            checked = self._block_type_conflicts(checked)
        changing = [plan.item.source for plan in checked if plan.change is not None]
        dangling = find_dangling(changing, map(self._published, self.listing.records), self.domain)
        return [plan.block(DANGLING) if plan.key in dangling else plan for plan in checked]

    def _block_unsendable(self, plan: Plan) -> Plan:
        if plan.change is not None and plan.item.obstacle is not None:
            return plan.block(plan.item.obstacle)
        return plan.block(self._too_large()) if self._exceeds_limit([plan]) else plan

    def couple_replacements(self, plans: Sequence[Plan]) -> list[Plan]:
        """Make sure that a deletion and the creation that replaces it are sent together or not at all.

        Suppose that `www CNAME` replaces `www A`. Both plans are marked as atomic, which puts them in one batch. If
        either plan is blocked, the other is blocked too, so that `www` keeps its A record.
        """
        plans_by_key = {plan.key: plan for plan in plans}
        open_items = [plan.item.source for plan in plans if not plan.is_deleted and not plan.stands_alone]
        leftovers = {plan.key for plan in plans if plan.is_orphan}
        for replacement in find_replacements(open_items, self.provider.codec.abilities.types_conflict, leftovers):
            members = [plans_by_key[key] for key in replacement.members]
            obstacle = self._replacement_obstacle(members)
            for plan in members:
                if plan.change is None:
                    continue
                if obstacle is not None:
                    plans_by_key[plan.key] = plan.block(obstacle)
                else:
                    replaced_by = replacement.new[0] if plan.item.deleting else None
                    plans_by_key[plan.key] = replace(plan, is_atomic=True, replaced_by=replaced_by)
        return list(plans_by_key.values())

    def _replacement_obstacle(self, members: Sequence[Plan]) -> ConditionResult | None:
        for plan in members:
            if plan.blocked is not None:
                return replacement_blocked(plan.key)
        return self._too_large() if self._exceeds_limit(members) else None

    def _plan_replacement(
        self, replacement: Replacement, items: Mapping[ObjectKey, Item], states: States
    ) -> dict[ObjectKey, Plan]:
        """Plan the terminating items of a replacement, and then the items that replace them.

        An old and a new item can have the same name, type and values. To keep a record from counting for both, the old
        items do not see the records whose IDs a new item has saved, and the new items do not see the records of the old
        items.
        """
        plans = {}
        already_replaced = [record_id for key in replacement.new for record_id in states[key].ids]
        remaining = self.listing
        for key in replacement.old:
            plans[key] = self._plan_item(items[key], states[key], remaining.without(already_replaced))
            remaining = remaining.without(plans[key].owned_ids)
        replaces_records = any(plan.change is not None for plan in plans.values())
        for key in replacement.new:
            plans[key] = self._plan_item(items[key], states[key], remaining, replaces_records=replaces_records)
        return plans

    def _plan_item(
        self, item: Item, saved: RecordSetState, listing: Listing, *, replaces_records: bool = False
    ) -> Plan:
        if saved.zone_id not in (None, self.zone.id):
            # The zone was recreated, so the saved record IDs refer to a zone that no longer exists.
            saved = RecordSetState(has_lost_ids=saved.has_had_records)
        owned = self._find_owned(item, saved, listing)
        awaits_creation = self._may_still_create(saved.intent, owned)
        # The intent describes the records that an earlier request tried to create. The records that match it are saved
        # by ID from now on. So keep the intent only if that request may still create more records.
        state = RecordSetState(self.zone.id, saved.ids, saved.intent if awaits_creation else None)
        plan = Plan(item, add_ids(state, (record.id for record in owned)), owned, awaits_creation=awaits_creation)
        others = [record for record in listing.matching(item) if record.id not in plan.state.ids]
        foreign = [record for record in others if not is_peer(self.provider.codec, item, record)]

        if item.name_and_type in listing.unverified_sets:
            # The listing lacks this record set, but may be wrong. Keep the intent (the fingerprints of an earlier
            # creation), so that the records are recognized if a later listing shows them.
            return replace(
                plan.block(UNVERIFIED), state=replace(plan.state, intent=saved.intent, has_lost_ids=saved.has_lost_ids)
            )
        if not item.deleting and (obstacle := self._find_obstacle(item)):
            return self._plan_obstacle(plan, obstacle, saved, others)
        conflict = None if item.deleting else self._peer_conflict(item, [*owned, *foreign], others)
        # Offer the existing records to `holders`, which may assign them to this item. Members of a routing policy with
        # other set identifiers are offered only if they conflict with the item. Taking such a member would delete it,
        # and in a rebuilt cluster its source may just not have been applied yet.
        wanted = others if conflict else foreign
        if wanted and self.holders is not None and (taken := self.holders.select(plan, wanted)):
            extended = self._plan_item(item, add_ids(saved, (record.id for record in taken)), listing)
            if all(map(self.holders.find_entries, taken)):
                return extended
            # This owner ID has no ownership entries for some of the records, so they may belong to another owner. Treat
            # the plan as an adoption, and leave the IDs out of the state until the ownership check has passed.
            return replace(extended, state=plan.state, adopts=extended.blocked is None)
        if item.deleting:
            return self._plan_deletion(plan, foreign, listing)
        if conflict:
            return plan.block(condition_false(Reason.PROVIDER_CONFLICT, conflict))
        if foreign:
            plan = self._plan_conflict(plan, foreign, listing)
            return self._plan_omission(plan, listing) if item.is_omitted and plan.adopts else plan
        # Failing health checks remove an item's records, but only if the item has had records. A new item is created
        # first, because `gate.block_intruders` checks only creations against someone else's records at the hostname.
        if item.is_omitted and saved.has_had_records:
            return self._plan_omission(plan, listing)
        return self._plan_records(plan, saved, listing, replaces_records=replaces_records)

    def _find_obstacle(self, item: Item) -> ConditionResult | None:
        """Return why an item that is not terminating cannot be written, regardless of the existing records.

        The zone may be paused, the Zone may no longer allow the RecordSet, or the item may be invalid.
        """
        if self.paused is not None:
            return self.paused
        if not item.source.allowed:
            return NOT_ALLOWED
        return invalid_item_result(item.error).programmed if item.error else None

    def _plan_obstacle(
        self, plan: Plan, obstacle: ConditionResult, saved: RecordSetState, others: Sequence[RemoteRecord]
    ) -> Plan:
        if obstacle is NOT_ALLOWED and not self._may_have_records(plan, saved, others):
            # The Zone no longer allows this RecordSet, and the RecordSet has no records to protect. Report
            # ProviderConflict, because the core controller otherwise keeps the name reserved for this RecordSet.
            return replace(plan.block(NEVER_PUBLISHED), foreign=others)
        return replace(plan.block(obstacle), state=replace(plan.state, has_lost_ids=saved.has_lost_ids))

    def _may_have_records(self, plan: Plan, saved: RecordSetState, others: Sequence[RemoteRecord]) -> bool:
        """Return whether an item has had records, or whether `holders` would assign one of the `others` to the item.

        The second case covers an item whose status was lost, for example in a rebuilt cluster.
        """
        if saved.has_had_records:
            return True
        return self.holders is not None and any(self.holders.select(plan, [record]) for record in others)

    def _plan_records(self, plan: Plan, saved: RecordSetState, listing: Listing, *, replaces_records: bool) -> Plan:
        """Plan the creation or update of a valid item's records.

        The caller has checked that no record conflicts. Each existing record of this name and type either belongs to
        the item, or is a separate member of the same routing policy.
        """
        item = plan.item
        # An exact `spec.adoption` requires existing records, but only from a new RecordSet. A RecordSet that has had
        # records, or that replaces other records, may create records although the field is still set.
        is_new = not saved.has_had_records and not replaces_records
        if is_new and item.adoption is not None and not item.adoption.may_update:
            return self._plan_adoption(plan, item.adoption, listing)
        change = self.provider.codec.diff(item, plan.owned)
        if change is not None and change.created:
            # The records are about to be created, but an earlier request may have created them already, and this
            # listing may have missed them. Keep the saved intent, so that those records are still recognized as this
            # RecordSet's.
            plan = replace(plan, state=replace(plan.state, intent=saved.intent, has_lost_ids=saved.has_lost_ids))
        return plan if change is None else replace(plan, change=change)

    def _plan_omission(self, plan: Plan, listing: Listing) -> Plan:
        """Plan the deletion of the records that failing health checks keep out of the zone.

        The RecordSet stays. `has_lost_ids` records that it is not new, so that it can create the records again without
        an adoption.
        """
        return self._plan_deletion(
            replace(plan, change=None, state=replace(plan.state, has_lost_ids=True)), (), listing
        )

    def _peer_conflict(self, item: Item, own: Sequence[RemoteRecord], others: Sequence[RemoteRecord]) -> str | None:
        """Return why the item cannot be written beside other writers' members of the same routing policy.

        Return None if the item's `own` records are already as desired, because nothing has to be written then.
        """
        codec = self.provider.codec
        conflict = find_peer_conflict(codec, item, others)
        if conflict is None or codec.diff(item, own) is None:
            return None
        return conflict

    def _plan_deletion(self, plan: Plan, foreign: Sequence[RemoteRecord], listing: Listing) -> Plan:
        item = plan.item
        if item.is_released:
            return replace(plan, owned=(), foreign=[*plan.owned, *foreign])
        if not listing.unverified_ids.isdisjoint(plan.state.ids):
            return plan.block(UNVERIFIED)
        owned = plan.owned
        if not plan.state.ids and item.adopted_ids and not item.error:
            # The status has no record IDs, but `spec.adoption` names some. Delete those records, provided that they
            # match the RecordSet, as an adoption would require.
            owned = self._plan_adoption(plan, Adoption(item.adopted_ids), listing).owned
        plan = replace(plan, owned=[record for record in owned if record.id not in self.kept_ids])
        if plan.owned:
            return replace(plan, change=self.provider.codec.delete(item, plan.owned))
        if plan.awaits_creation:
            return plan.block(MAY_STILL_BE_CREATED)
        return replace(plan, foreign=foreign)

    def _plan_conflict(self, plan: Plan, foreign: Sequence[RemoteRecord], listing: Listing) -> Plan:
        """Plan an item that does not own the existing records of its name and type: adopt them, or block the plan."""
        item = plan.item
        for record in foreign:
            if (reason := self.provider.codec.abilities.unmanageable(record)) is not None:
                return plan.block(condition_false(Reason.PROVIDER_CONFLICT, reason))
        if self.holders is not None and (reserved := self.holders.find_reserved(item)):
            return replace(plan.block(refuse_reserved(reserved)), foreign=foreign)
        if item.adoption is not None and not plan.owned:
            adopting = self._plan_adoption(plan, item.adoption, listing)
            return adopting if adopting.adopts else replace(adopting, foreign=foreign)
        adoption = item.adoption
        if adoption is not None and (adoption.ids or adoption.may_update) and not adoption.may_redirect:
            # Someone has added a value beside the item's records, for example in a dashboard. An import then gives the
            # RecordSet that value too, and either lists the IDs or sets `match: Targets`.
            adopting = self._plan_adoption(plan, adoption, listing)
            if adopting.adopts:
                return adopting
        message = (
            f"{self.provider.title} already has an unmanaged record set for {item.source.type} {item.name}. "
            f"Adopt it with {self.provider.record_adoption_field}, or remove it. {ADOPTION_REQUIREMENTS}"
        )
        return replace(plan.block(condition_false(Reason.PROVIDER_CONFLICT, message)), foreign=foreign)

    def _plan_adoption(self, plan: Plan, adoption: Adoption, listing: Listing) -> Plan:
        """Plan the adoption of existing records, or block the plan if they cannot be adopted.

        The adoption must cover all records of the item's name and type, except other members of a routing policy. The
        records must equal the item's desired records, unless `adoption` allows the update.
        """
        item, codec = plan.item, self.provider.codec
        existing = [record for record in listing.matching(item) if not is_peer(codec, item, record)]
        records = listing.with_ids(adoption.ids) if adoption.ids else existing
        record_ids = {record.id for record in records}
        if missing := sorted(set(adoption.ids) - record_ids):
            message = f"The zone has no record {missing[0]} ({len(missing)} of {len(adoption.ids)} missing)."
            return plan.block(condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, message))
        if not records:
            return plan.block(NOTHING_TO_ADOPT)
        if omitted := [record for record in existing if record.id not in record_ids]:
            message = f"{self.provider.record_adoption_field} omits {len(omitted)} record(s) with this name and type."
            return plan.block(condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message))
        change = codec.diff(item, records)
        if change is None or adoption.may_redirect or (adoption.may_update and codec.keeps_targets(item, records)):
            return replace(plan, owned=records, change=change, adopts=True)
        return plan.block(ADOPTION_DIFFERS)

    def _find_owned(self, item: Item, state: RecordSetState, listing: Listing) -> list[RemoteRecord]:
        owned = listing.with_ids(state.ids)
        if state.intent is not None:
            others = [record for record in listing.matching(item) if record.id not in state.ids]
            owned += self._match_intent(state.intent, others)
        return sorted(owned, key=lambda record: record.id)

    def _match_intent(self, intent: Intent, records: Iterable[RemoteRecord]) -> list[RemoteRecord]:
        """Return the records that an earlier request created, by comparing them with the fingerprints in `intent`.

        Each fingerprint matches at most one record. A record that is older than the first request never matches.
        """
        codec = self.provider.codec
        alterations = codec.abilities.alterations
        unmatched = Counter(intent.fingerprints)
        matched = []
        for record in records:
            if self._predates(record, intent):
                continue
            partial = [each for each in unmatched if alterations is not None and alterations.is_part_of(record, each)]
            for fingerprint in (*codec.fingerprints(record), *partial):
                if unmatched[fingerprint] > 0:
                    unmatched[fingerprint] -= 1
                    matched.append(record)
                    break
        return matched

    def _predates(self, record: RemoteRecord, intent: Intent) -> bool:
        created_at = self.provider.codec.abilities.created_at(record)
        if created_at is None or intent.first_attempt is None:
            return False
        return created_at < intent.first_attempt - MAX_CLOCK_SKEW

    def _may_still_create(self, intent: Intent | None, owned: Sequence[RemoteRecord]) -> bool:
        if intent is None or intent.last_attempt is None or self.listing.listed_at is None:
            return False
        # If there was only one request and all its records exist, nothing more can appear. After several requests, the
        # records may come from one request while another is still delayed, so wait for `grace_s`.
        is_only_attempt = intent.first_attempt == intent.last_attempt
        if is_only_attempt and len(self._match_intent(intent, owned)) == len(intent.fingerprints):
            return False
        return (self.listing.listed_at - intent.last_attempt).total_seconds() <= self.provider.intervals.grace_s

    def _block_type_conflicts(self, plans: list[Plan]) -> list[Plan]:
        """Block each plan whose type cannot coexist with the records that stay at its name, as CNAME and A cannot."""
        while True:
            changes = [plan.change for plan in plans if plan.change is not None]
            remaining = self.listing.without(record_id for change in changes for record_id in change.deleted_ids)
            conflicts = {change.item.key: self._type_conflict(change.item, remaining) for change in changes}
            if not any(conflicts.values()):
                return plans
            # Blocking a plan also cancels its deletions. The records that now stay may conflict with another plan, so
            # check again.
            plans = [plan.block(conflict) if (conflict := conflicts.get(plan.key)) else plan for plan in plans]

    def _type_conflict(self, item: Item, remaining: Listing) -> ConditionResult | None:
        if item.deleting:
            return None
        own_type = item.source.type
        records = remaining.at_name(item.name)
        if self.listing.matching(item):
            # The item's type already exists at this name. If a TXT entry of external-dns's registry is there too, the
            # service evidently allows the two together, so the entry is no conflict.
            records = [record for record in records if not read_entries(self.provider.codec, record)]
        other_types = {record.type for record in records} - {own_type}
        # Skip the types that dns-api does not know. If such a type conflicts, the service rejects the change.
        known_types = filter(None, map(RecordType.parse, sorted(other_types)))
        conflicting = [each for each in known_types if self.provider.codec.abilities.types_conflict(own_type, each)]
        if not conflicting:
            return None
        message = f"{own_type} {item.name} cannot coexist with the {', '.join(conflicting)} records at that name."
        return condition_false(Reason.PROVIDER_CONFLICT, message)

    def _exceeds_limit(self, plans: Iterable[Plan]) -> bool:
        return not total_size(plans).fits(self.zone.limits.maximum)

    def _too_large(self) -> ConditionResult:
        message = f"The change exceeds the {self.provider.title} batch limit of {self.zone.limits.description}."
        return condition_false(Reason.PROVIDER_INVALID_REQUEST, message)

    def _published(self, record: RemoteRecord) -> PublishedRecord:
        name = relative_to(Fqdn(record.name), self.domain)
        return PublishedRecord(name, record.type, self.provider.codec.cname_target(record))


def total_size(plans: Iterable[Plan]) -> BatchSize:
    return sum((plan.change.size for plan in plans if plan.change is not None), BatchSize())
