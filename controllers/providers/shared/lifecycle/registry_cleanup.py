"""Delete external-dns's TXT registry entries for an imported hostname, once dns-api has deleted its records.

Suppose that `www` is deleted here, and moves to a cluster that still runs external-dns. If the old entry stayed, that
cluster would create the record but never update it, because the entry names a different owner. And if this cluster were
rolled back to external-dns, it would delete the other cluster's record. See ADR 0029.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from controllers.providers.shared.lifecycle.batch import History, select_batches, submit
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import ENTRY_NOT_DELETED, ZoneEvents
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.orphans import plan_deletion
from controllers.providers.shared.lifecycle.peers import is_routed, set_identifier_of, split_by_set_identifier
from controllers.providers.shared.lifecycle.plan import Plan, Planner
from controllers.providers.shared.lifecycle.protocol import Backend
from controllers.providers.shared.lifecycle.registry import HOST_TYPES, read_entries
from controllers.providers.shared.lifecycle.selection import PLAIN_NAME
from controllers.providers.shared.ownership import ImportRegistry
from controllers.runtime.recorder import EventType
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import is_at_or_below, validate_absolute_name
from ownership.external_dns import format_txt_name, parse_txt_name


@dataclass(frozen=True, slots=True)
class _Subject:
    """A group of records whose external-dns registry entries are deleted together, once all of the records are gone.

    The records have the same name and set identifier. `www A`, `www AAAA` and `www CNAME` form one group, because a
    host can change from one of these types to another. Every other type, such as `www MX`, is a group of its own.
    """

    name: str
    types: frozenset[str]
    set_identifier: str

    @classmethod
    def of(cls, name: str, record_type: str, set_identifier: str = "") -> _Subject:
        return cls(name, HOST_TYPES if record_type in HOST_TYPES else frozenset({record_type}), set_identifier)


@dataclass(frozen=True, slots=True)
class RegistryCleanup:
    """The step after a sync's changes that deletes the registry entries of removed records.

    `items` must be all items of the zone, because an entry stays while any item declares its hostname.
    """

    planner: Planner
    backend: Backend
    registries: Sequence[ImportRegistry]
    items: Sequence[Item]
    events: ZoneEvents

    async def run(self, plans: Sequence[Plan], accepted: Collection[ObjectKey], *, is_complete: bool) -> None:
        """Delete external-dns's registry entries for the hostnames whose last records these plans have deleted.

        A failure blocks nothing, and is only reported in an Event on the Zone.
        """
        wanted = {each for subject in self._find_gone(plans, accepted) for each in self._list_entry_names(subject)}
        if not wanted:
            return
        planner, zone = self.planner, self.planner.zone
        try:
            listing = planner.listing if is_complete else await self._list({name for name, _ in wanted})
        except ProviderError as error:
            self._warn(error)
            return
        found = {each.id: each for name, subject in wanted for each in self._find_entries(listing, name, subject)}
        deletions = [plan_deletion([each], planner.provider.codec, planner.domain) for _, each in sorted(found.items())]
        batches = select_batches(deletions, replace(zone.limits, batches_per_sync=len(deletions)), lambda _: History())
        submission = await submit(self.backend, zone, batches)
        if failure := submission.failure or next(iter(submission.rejected.values()), None):
            self._warn(failure)

    def _find_gone(self, plans: Sequence[Plan], accepted: Collection[ObjectKey]) -> Iterator[_Subject]:
        codec, listing = self.planner.provider.codec, self.planner.listing
        subjects, deleted_ids = set(), set[str]()
        for plan in filter(self._removes_for_good, plans):
            if plan.change is not None and plan.key in accepted:
                deleted_ids.update(plan.change.deleted_ids)
            # The records were deleted in an earlier sync. Try the cleanup again, in case it failed then or the manager
            # crashed.
            elif plan.is_deleted:
                subjects.add(_Subject.of(*plan.item.name_and_type))
        subjects.update(
            _Subject.of(each.name, each.type, set_identifier_of(codec, each)) for each in listing.with_ids(deleted_ids)
        )
        remaining = listing.without(deleted_ids)
        requests: dict[str, list[Item]] = defaultdict(list)
        for item in self.items if subjects else ():
            if not item.deleting:
                requests[item.name].append(item)
        for subject in subjects:
            has_records = any(self._belongs_to(subject, record) for record in remaining.at_name(subject.name))
            if not has_records and not any(self._asks_for(subject, item) for item in requests[subject.name]):
                yield subject

    def _removes_for_good(self, plan: Plan) -> bool:
        source = plan.item.source
        # If the provider does not replace atomically, a change from A to CNAME arrives as a deletion first, and looks
        # like any other deletion. So delete the entries only if the source has given up the hostname.
        may_be_replaced = not self.planner.provider.replaces_atomically and not source.released
        return not (plan.item.is_omitted or source.disabled or may_be_replaced)

    def _belongs_to(self, subject: _Subject, record: RemoteRecord) -> bool:
        return (
            record.type in subject.types
            and set_identifier_of(self.planner.provider.codec, record) == subject.set_identifier
        )

    def _asks_for(self, subject: _Subject, item: Item) -> bool:
        if item.source.type not in subject.types:
            return False
        codec = self.planner.provider.codec
        is_other_member = is_routed(codec, item) and subject.set_identifier not in {
            "",
            *split_by_set_identifier(codec, item),
        }
        return not is_other_member

    def _list_entry_names(self, subject: _Subject) -> Iterator[tuple[str, _Subject]]:
        legacy = [None] if subject.types == HOST_TYPES else []
        for registry in self.registries:
            for kind in (*subject.types, *legacy):
                name = format_txt_name(subject.name, kind, registry.affix)
                # Skip a name that would be read as the entry of a different host. For example, the legacy entry of the
                # host `a-sso` is at `a-sso`, which is also where the entry for the A record of `sso` is.
                is_unambiguous = parse_txt_name(name, registry.affix) == (subject.name, kind)
                can_exist = PLAIN_NAME.fullmatch(name) and not validate_absolute_name(name.replace("*", "x"))
                if is_unambiguous and can_exist and is_at_or_below(name, self.planner.domain):
                    yield name, subject

    async def _list(self, names: Collection[str]) -> Listing:
        partial_listing = self.backend.abilities.partial_listing
        assert partial_listing is not None, "the sync has listed only some names"
        return await partial_listing.list_names(self.planner.zone, names, ())

    def _find_entries(self, listing: Listing, name: str, subject: _Subject) -> Iterator[RemoteRecord]:
        """Yield the TXT records at `name` that can be deleted as registry entries of `subject`.

        A record qualifies only if it has the subject's set identifier, and all its values are entries of the imported
        owner IDs.
        """
        codec, records = self.planner.provider.codec, listing.at_name(name)
        if name != subject.name and any(each.type in HOST_TYPES for each in records):
            # A host exists at this name, so the TXT record may be the legacy entry of that host, which must stay.
            return
        owner_ids = {each.owner_id for each in self.registries}
        for record in records:
            own = [each for each in read_entries(codec, record) if each.owner in owner_ids]
            is_only_ours = bool(own) and len(own) == len(list(codec.txt_values(record)))
            if is_only_ours and set_identifier_of(codec, record) == subject.set_identifier:
                yield record

    def _warn(self, error: ProviderError) -> None:
        message = (
            f"Failed to delete external-dns's registry entries for a deleted hostname: {error.message} "
            "Delete them before another cluster publishes that hostname."
        )
        self.events.on_zone(ENTRY_NOT_DELETED, message, EventType.WARNING)
