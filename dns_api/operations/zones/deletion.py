"""Deletion of a zone together with its records."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from typing import Final, override

from controllers.api.condition import AdvisoryType, ConditionStatus, ConditionType, find_provider_conflict
from controllers.api.group import CONFIRM_CHANGE, KEEP_RECORDS, PROVIDERS, RECORD_SETS, ZONES
from controllers.api.provider import parse_provider
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.api.traits import traits_of
from controllers.api.zone_class import ZoneClass
from dns_api.operations.change.bulk import write_all
from dns_api.operations.change.checks.records import describe_override
from dns_api.operations.change.diff import Row, Section, compare_changes
from dns_api.operations.change.proposal import Effect, Fate, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, apply_changes, wait_until_deleted
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.revocation import Revocation
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.conditions import DeletionGoal, WaitState
from dns_api.operations.read.credentials import Credential, find_missing_zones, list_credentials, list_parts, read_key
from dns_api.operations.read.glue import read_zone_class, retains_records
from dns_api.operations.read.location import describe_location
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone, parse_conditions
from dns_api.operations.read.reader import Reader, is_partial
from dns_api.operations.read.selection import in_zones
from dns_api.operations.read.store import Owner, Record, describe_delegation, dnssec_status, find_owner
from dns_api.operations.read.views import list_other_views
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.lifecycle import delete_dedicated_class
from dns_api.operations.zones.lost_records import describe_lost_records
from dns_api.operations.zones.parent import is_delegated_by_hand, removal_wait_s
from dns_api.operations.zones.removed_records import remember_records
from dns_api.operations.zones.undelete import annotate_zone
from lib.base.text import format_list, pluralize
from lib.kube.client import Client
from lib.kube.errors import Conflict, Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey

RELEASE_TIMEOUT_S: Final = 120.0
_MAX_LISTED_RECORDS: Final = 10
MAX_LISTED_WITHDRAWALS: Final = 5
_REMOVE_WITHDRAWALS: Final = (
    "archive the ready ones with `dns-api withdrawal archive -A >> withdrawals.yaml`, "
    "and delete any that you no longer need with `dns-api delete recordwithdrawal NAME -n NAMESPACE`"
)


class Erasure(StrEnum):
    """What a deletion removes at the provider."""

    NOTHING = "nothing"
    RECORDS = "records"
    ZONE = "zone"


@dataclass(frozen=True, slots=True)
class Deletion(Step):
    """Delete a Zone and its RecordSets, and then the class that was generated for it."""

    zone: StoredZone
    records: Sequence[Record] = ()
    has_other_views: bool = False
    keeps_records: bool = False
    erasure: Erasure = Erasure.RECORDS
    withdrawals: Sequence[ObjectKey] = ()
    """The RecordWithdrawals that the Zone waits for. They are evidence, so only their owners delete them."""
    credentials: Sequence[Credential] = ()
    """The zone's update keys and tokens. This step keeps them."""
    revocable: Sequence[Credential] = ()
    """The `credentials` that no other zone depends on."""
    lost: Sequence[Row] | None = ()
    """The published record sets that are deleted too, although they have no RecordSet. None if they are unknown."""

    @property
    def size(self) -> int:
        return len(self.records) + len(self.lost or ())

    @property
    def withdrawal_note(self) -> str:
        names = format_list(self.withdrawals, MAX_LISTED_WITHDRAWALS)
        return f"the Zone cannot go while it has {pluralize(len(self.withdrawals), 'RecordWithdrawal')} ({names})"

    @property
    def own_records(self) -> list[Record]:
        """The RecordSets to delete. The manager deletes the derived and generated ones."""
        if self.keeps_records and not self.can_keep_zone:
            return []  # No other server has the records, so these objects are all that can be kept.
        return [each for each in self.records if not self._is_left_to_others(each)]

    @property
    def generated_records(self) -> list[Record]:
        """The RecordSets of sources, such as Ingresses."""
        return [each for each in self.records if each.is_for_source]

    def _is_left_to_others(self, record: Record) -> bool:
        if record.is_overridable or record.is_for_child_zone or record.is_for_source or record.is_held_deletion:
            return True
        # Another team's RecordSet, which the user cannot delete, does not hold up a Zone that keeps its records.
        return self.keeps_records and is_partial(record.manifest)

    @property
    def leaves_delegation(self) -> bool:
        """Whether a hand-written delegation will point to servers that no longer have the zone."""
        return is_delegated_by_hand(self.zone) and not self._is_still_served

    @property
    def _is_still_served(self) -> bool:
        return self.can_keep_zone and (self.keeps_records or traits_of(self.zone.spec.provider.name).is_written_by_hand)

    @property
    def can_keep_zone(self) -> bool:
        """Whether the provider can go on serving the zone without the Zone."""
        return traits_of(self.zone.spec.provider.name).keeps_zone_after_deletion

    @property
    def needs_confirmation(self) -> bool:
        return bool(self.size or self.leaves_delegation or self.zone.spec.catalog)

    @property
    def subject(self) -> str:
        view = f" ({self.zone.key})" if self.has_other_views else ""
        return f"zone {self.zone.domain}{view}"

    @property
    def owners(self) -> list[tuple[str, Owner]]:
        """What manages the Zone or its records, each with the name of the managed object."""
        records = [each for each in self.own_records if not self._is_refused_guest(each)]
        found = [(self.subject, find_owner(self.zone.manifest)), *((str(each), each.owner) for each in records)]
        owners = [(label, owner) for label, owner in found if owner]
        if self.keeps_records:
            return owners
        # A source cannot restore a record whose Zone is gone, so --force is enough to take its name offline.
        for each in self.generated_records:
            if each.owner and not self._is_refused_guest(each):
                owners.append((str(each), replace(each.owner, is_source=False)))
        return owners

    def _is_refused_guest(self, record: Record) -> bool:
        """Return whether another namespace has asked for a record in vain.

        Anyone can do that, and can label the RecordSet as managed by something. It must not keep the zone alive.
        """
        accepted = record.conditions.find(ConditionType.ACCEPTED)
        is_refused = accepted is not None and accepted.status is ConditionStatus.FALSE
        is_guest = record.key.namespace != self.zone.meta.namespace
        return is_guest and is_refused and not record.conditions.is_true(ConditionType.PROGRAMMED)

    @property
    def _changes(self) -> list[Change]:
        return [] if self.keeps_records else [Change(each, None) for each in self.records]

    @property
    def extent(self) -> str:
        """What is deleted, such as `zone example.com and 3 record sets`."""
        if self.keeps_records or self.zone.spec.catalog:
            return self.subject
        return f"{self.subject} and {pluralize(self.size, 'record set')}"

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.DELETE, self.extent)]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, self._changes, Fate.RELEASED if self._is_still_served else Fate.DELETED)]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section([*compare_changes(self._changes), *(self.lost or ())])]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await client.delete(ZONES, **self.zone.key._asdict(), dry_run=True)
        for each in {each.key.namespace: each for each in self.own_records}.values():
            await client.delete(RECORD_SETS, **each.key._asdict(), dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait:
        await delete_zone(context.client, self, context.timeout_s, context.on_progress)
        return as_wait(partial(finish_deletion, context.client, self.zone))


async def propose_deletion(
    client: Client,
    zone: StoredZone,
    records: Sequence[Record],
    *,
    keep_records: bool = False,
    force: bool = False,
    revoke: bool = False,
) -> Proposal:
    """Propose one `Deletion`, and with `revoke` a `Revocation` of the zone's keys and tokens.

    Raises CommandError if something else manages a part of the zone, unless `force` is set.
    """
    views: list[StoredZone] = []
    with suppress(Forbidden):
        views = await list_other_views(client, zone)
    withdrawals = await _list_withdrawals(client, zone)
    zone_class = await read_zone_class(client, zone)
    erasure = _find_erasure(zone, zone_class, keep_records=keep_records)
    credentials = await list_credentials(Reader(client, zone.key.namespace), [zone.key])
    shared = await _find_shared_keys(client, credentials.found)
    revocable = [each for each in credentials.found if each not in shared]
    lost = [] if keep_records else await describe_lost_records(client, zone, records)
    deletion = Deletion(
        zone, records, bool(views), keep_records, erasure, withdrawals, credentials.found, revocable, lost
    )

    effect = await describe_effect(client, zone, zone_class, keep_records=keep_records)
    if keep_records and not deletion.can_keep_zone:
        effect += " The record sets stay saved, but the zone's settings, grants and history return only from a backup."
    for label, owner in deletion.owners:
        owner.require_editable(label, force)
    # A release waits for the Zone before it deletes the RecordSets, so it could only time out.
    if keep_records and withdrawals and not force:
        raise CommandError(deletion.withdrawal_note, _REMOVE_WITHDRAWALS)

    notes = [effect]
    if credentials.hides_tokens:
        notes.append("Any tokens for this zone are kept. Only the owner of the installation can list and revoke them.")
    if revoke:
        notes += [f"This revokes {each}, which the backup does not restore." for each in revocable]
    kept = [] if revoke else [each.after_deletion for each in revocable]
    for each, zones in shared.items():
        kept.append(f"{each} is kept, because it also covers {zones}; it works again if you create the zone again")
    warnings = [*_find_dependents(zone, views, kept), *_find_delegation_warnings(deletion)]
    if erasure is not Erasure.NOTHING:
        warnings += _find_unrestorable(deletion)
    if withdrawals:
        warnings.append(f"{deletion.withdrawal_note}; {_REMOVE_WITHDRAWALS}")
    steps = [deletion, Revocation(revocable)] if revoke else [deletion]
    return Proposal(steps, notes=notes, warnings=warnings, delay_s=removal_wait_s(zone))


def _find_unrestorable(deletion: Deletion) -> Iterator[str]:
    """Yield warnings about records that the zone keeps, but would not publish a second time."""
    records = deletion.records
    if frozen := [each for each in records if each.is_rejected and each.conditions.is_true(ConditionType.PROGRAMMED)]:
        names = format_list([f"{each} of namespace {each.key.namespace}" for each in frozen], _MAX_LISTED_RECORDS)
        yield f"a restore does not publish frozen records again until the zone allows them: {names}"


def _find_dependents(zone: StoredZone, views: Sequence[StoredZone], of_credentials: Sequence[str]) -> Iterator[str]:
    """Yield a warning for everything that relies on a zone and outlives it."""
    if owner := find_owner(zone.manifest):
        yield describe_override(f"zone {zone.domain}", owner)
    if zone.status.move and (standby := zone.status.move.standby):
        yield f"the zone is being moved, so this also applies to its copy at ZoneClass {standby.zone_class_ref.key}"
    if zone.spec.catalog:
        yield "the zones that this catalog lists lose its transfer rules, so secondaries may stop serving them"
    if dnssec_status(zone.manifest).get("ds"):
        yield "the zone is signed; if other servers take it over, first remove its DS records from the parent"
    yield from of_credentials
    for view in views:
        if view.spec.include and view.spec.include.name == zone.key.name:
            yield f"Zone {view.key} keeps serving the included records until `dns-api zone include {view.key} none`"


async def _find_shared_keys(client: Client, credentials: Sequence[Credential]) -> dict[Credential, str]:
    """Return the keys that have parts in existing Zones, with those Zones. Revoking such a key would revoke its parts."""
    shared = {}
    for each in credentials:
        with suppress(CommandError, Forbidden, NotFound):
            parts = await list_parts(client, await read_key(client, each.key)) if each.key else []
            zones = {part.spec.zone_ref.resolve_key(part.meta.namespace) for part in parts} - {each.zone}
            if existing := zones - await find_missing_zones(client, zones):
                shared[each] = ", ".join(f"Zone {key}" for key in sorted(existing))
    return shared


def kept_credentials(proposal: Proposal) -> list[Credential]:
    """Return the keys and tokens that outlive the deletion of a zone."""
    revoked = [each for step in proposal.steps_of(Revocation) for each in step.credentials]
    return [each for step in proposal.steps_of(Deletion) for each in step.credentials if each not in revoked]


async def _list_withdrawals(client: Client, zone: StoredZone) -> list[ObjectKey]:
    """Return a Zone's accepted RecordWithdrawals that the user can read. Anyone can create one that is not accepted."""
    listed: list[Manifest] = []
    with suppress(Forbidden, ResourceNotServed):
        listed = await Reader(client, zone.meta.namespace).list_visible(RECORD_WITHDRAWALS, where=in_zones([zone.key]))
    own = (each for each in listed if zone_ref_key(each) == zone.key)
    accepted = (each for each in own if parse_conditions(each).is_true(ConditionType.ACCEPTED))
    return sorted(map(ObjectKey.parse, accepted))


def _find_delegation_warnings(deletion: Deletion) -> Iterator[str]:
    if deletion.leaves_delegation:
        risk = "the parent's NS records stay, so others might take over the name; delete them first"
        yield f"{risk}. {describe_delegation(deletion.zone)}"
    if wait_s := removal_wait_s(deletion.zone):
        yield f"its delegation is removed, and the deletion then waits {wait_s} seconds for resolvers to forget it"
    for each in deletion.records:
        if each.type == "NS" and each.is_for_child_zone:
            yield f"the delegation of the child zone {each.fqdn} is no longer maintained"


def is_name_taken(zone: StoredZone) -> bool:
    """Return whether a Zone has no zone at its provider, because one with its domain exists there already."""
    is_conflict = find_provider_conflict(zone.status.conditions) is not None
    has_zone = bool(zone.status.name_servers or zone.spec.adoption)
    traits = traits_of(zone.spec.provider.name)
    creates_remote_zones = bool(traits.creates_zones) and traits.keeps_zone_after_deletion
    return creates_remote_zones and not has_zone and is_conflict


async def describe_effect(client: Client, zone: StoredZone, zone_class: ZoneClass | None, *, keep_records: bool) -> str:
    """Return a sentence that says where records disappear or stay when a Zone is deleted.

    Raises CommandError if the records are to stay, but the provider does not promise that.
    """
    if keep_records:
        await _require_keep_records(client, zone)
    location = await describe_location(client, zone, zone_class)
    if not traits_of(zone.spec.provider.name).keeps_zone_after_deletion:
        return f"The zone will no longer be answered by {location}."
    if is_name_taken(zone):
        return f"Nothing changes at {location}, because the Zone has not adopted the zone that exists there."
    match _find_erasure(zone, zone_class, keep_records=keep_records):
        case Erasure.NOTHING:
            return f"The records will stay at {location}."
        case Erasure.ZONE:
            return f"The zone and its records will be erased from {location}."
        case Erasure.RECORDS:
            return f"The records will be erased from {location}, including those that were imported from there."


def _find_erasure(zone: StoredZone, zone_class: ZoneClass | None, *, keep_records: bool) -> Erasure:
    is_only_observed = traits_of(zone.spec.provider.name).is_written_by_hand
    if keep_records or is_only_observed or retains_records(zone_class):
        return Erasure.NOTHING
    parameters = (zone_class.spec.parameters if zone_class else None) or {}
    return Erasure.ZONE if parameters.get("zoneDeletionPolicy") == "Delete" else Erasure.RECORDS


async def _require_keep_records(client: Client, zone: StoredZone) -> None:
    name = zone.spec.provider.name
    try:
        provider = parse_provider(await client.get(PROVIDERS, name=name))
    except Forbidden, NotFound, ResourceNotServed:
        return  # The manager enforces the rule too.
    if not any(each.storage and each.zone_unit.keep_records for each in provider.spec.versions):
        raise CommandError(
            f"Provider {name} does not declare that it can keep the records of a deleted zone (zoneUnit.keepRecords)",
            "upgrade it, or delete the zone under the provider's own deletion policy",
        )


async def release_zone(client: Client, zone: StoredZone, timeout_s: float) -> None:
    """Delete a Zone, leave its records at the provider, and wait until it is gone. Raises CommandError on timeout."""
    await annotate_zone(client, zone, KEEP_RECORDS)
    with suppress(NotFound):
        await client.delete(ZONES, **zone.key._asdict(), uid=zone.meta.uid)
    # Watches of different kinds are not ordered. A RecordSet that is deleted any earlier could still lose its records.
    if problems := await wait_for(client, ZONES, [zone.manifest], DeletionGoal().evaluate, timeout_s):
        raise CommandError(f"the zone is not released yet; repeat the command\n  {problems[0]}")


async def delete_zone(
    client: Client,
    deletion: Deletion,
    timeout_s: float = RELEASE_TIMEOUT_S,
    on_progress: ProgressCallback = ignore_progress,
) -> None:
    """Delete the Zone before its records, because the change guard would otherwise block them."""
    zone = deletion.zone
    # The annotation confirms the deletion of all records, so it needs a user who has seen them all.
    can_confirm = deletion.lost is not None
    if deletion.leaves_delegation and can_confirm:  # The user has confirmed the warning.
        await annotate_zone(client, zone, CONFIRM_CHANGE)
    if deletion.keeps_records:
        await release_zone(client, zone, timeout_s)
    else:
        await client.delete(ZONES, **zone.key._asdict(), uid=zone.meta.uid)
        if not zone.deleting:  # A repeated deletion sees only the records that are left.
            await remember_records(
                client, zone, deletion.own_records, are_erased=deletion.erasure is not Erasure.NOTHING
            )
        if deletion.size and can_confirm:
            await annotate_zone(client, zone, CONFIRM_CHANGE)
        # Watches of different kinds are not ordered. If the manager saw a RecordSet go before it saw the Zone go, it
        # would give the name or the quota to a rejected RecordSet, and delete the record's copy from an including view.
        # A timeout does no harm if the manager is down, because the next manager lists both kinds first.
        if deletion.has_other_views or any(each.is_rejected for each in deletion.records):
            await wait_for(client, ZONES, [zone.manifest], _has_manager_seen_deletion, timeout_s)
    await apply_changes(client, [Change(each, None) for each in deletion.own_records], on_progress=on_progress)
    # A tenant can label a record as part of a delegation. The manager would never delete it, and the Zone would stay.
    delegations = [each for each in deletion.records if each.is_for_child_zone and not deletion.keeps_records]
    # A released Zone can be gone before the manager has deleted the RecordSets of sources. It then leaves them waiting.
    generated = deletion.generated_records
    has_parent = zone.condition(AdvisoryType.DELEGATED) is not None
    if has_parent and not deletion.keeps_records:
        generated = []  # They must stay until the manager has published their names in the parent.
    leftovers = [*delegations, *generated]
    await write_all(partial(_delete_if_allowed, client), leftovers, "generated record sets deleted", on_progress)
    if deletion.keeps_records:  # The Zone is gone already, so waiting for it would not cover them.
        deleted = [each.manifest for each in deletion.own_records]
        await wait_until_deleted(client, deleted, timeout_s, on_progress)


async def _delete_if_allowed(client: Client, record: Record) -> None:
    with suppress(Conflict, Forbidden, NotFound):
        await client.delete(RECORD_SETS, **record.key._asdict(), uid=record.meta.uid or None)


def _has_manager_seen_deletion(zone: Manifest | None) -> WaitState:
    """Check that a deleted Zone's status is current. The API server raises the generation when a deletion starts."""
    return WaitState(zone is None or parse_conditions(zone).find_current(ConditionType.PROGRAMMED) is not None)


async def finish_deletion(client: Client, zone: StoredZone, timeout_s: float) -> list[str]:
    """Wait until a Zone is gone, and then delete the class that was generated for it. Returns what prevents that."""
    problems = await wait_for(client, ZONES, [zone.manifest], DeletionGoal().evaluate, timeout_s)
    if not problems:
        await delete_dedicated_class(client, zone)
    return problems
