"""Adding and lifting the evictions of a Zone, for the CLI and the web console."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, override

from controllers.api.group import ZONE_UNITS, ZONES
from controllers.api.zone import Eviction
from controllers.api.zone_history import published_content
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec
from dns_api.operations.change.action import current_action
from dns_api.operations.change.diff import Section, compare_changes
from dns_api.operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.input.values import InputError, parse_type
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, list_units, relative_name
from dns_api.operations.read.waiting import wait_for
from lib.kube.client import Client
from lib.kube.errors import Conflict
from lib.kube.names import validate_dns1123_label
from lib.kube.objects import Manifest

FIELD_MANAGER: Final = "dns-api-evict"
_WRITE_ATTEMPTS: Final = 5


def parse_eviction(zone: StoredZone, namespace: str, name: str | None, record_type: str | None) -> Eviction:
    """Build an entry from user input. Without a name or type, it covers all. Raises InputError."""
    if validate_dns1123_label(namespace):
        raise InputError("namespace", f"{namespace!r} is not the name of a namespace")
    if namespace == zone.meta.namespace:
        raise InputError("namespace", f"{namespace} is the Zone's own namespace; delete its records instead")
    return Eviction(
        namespace=namespace,
        name=relative_name(name, zone) if name else None,
        type=str(parse_type(record_type)) if record_type else None,
    )


def evictions_of(zone: StoredZone) -> list[Eviction]:
    return list(zone.spec.evictions or ())


def describe_eviction(entry: Eviction) -> str:
    records = f"{entry.type} records" if entry.type else "records"
    subject = f"the {records} at {entry.name}" if entry.name else f"all {records}"
    return f"{subject} of namespace {entry.namespace}"


@dataclass(frozen=True, slots=True)
class SetEviction(Step):
    """Add an entry to a Zone's evictions, which deletes the published `items`, or lift one."""

    zone: StoredZone
    entry: Eviction
    is_active: bool
    items: Sequence[UnitRecordSet] = ()

    def _deletions(self) -> Iterator[Change]:
        for item in self.items:
            if not item.deletion_requested:
                spec = published_content(item) | {"zoneRef": self.zone.key._asdict()}
                manifest = {"metadata": item.key._asdict(), "spec": spec}
                yield Change(Record(manifest, self.zone.domain), None)

    @property
    @override
    def follows_later(self) -> bool:
        return not self.is_active

    @override
    def deeds(self) -> Sequence[Deed]:
        subject = describe_eviction(self.entry)
        if (self.entry in evictions_of(self.zone)) == self.is_active and not self.items:
            return []
        return [Deed(Verb.EVICT, subject) if self.is_active else Deed(Verb.LIFT, f"the eviction of {subject}")]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, list(self._deletions()))]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(compare_changes(self._deletions()))]

    @override
    def manifests(self) -> Sequence[Manifest]:
        entries = [each.dump() for each in evictions_of(self.zone) if each != self.entry]
        if self.is_active:
            entries.append(self.entry.dump())
        return [self.zone.manifest | {"spec": self.zone.manifest["spec"] | {"evictions": entries}}]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # One write cannot stop halfway.

    @override
    async def write(self, context: WriteContext) -> Wait | None:
        await set_eviction(context.client, self.zone, self.entry, active=self.is_active)
        return as_wait(partial(wait_until_evicted, context.client, self.zone, self.items)) if self.items else None


async def propose_eviction(client: Client, zone: StoredZone, entry: Eviction, *, lift: bool) -> Proposal:
    """Propose to add or lift an eviction. Raises KubeError."""
    subject = describe_eviction(entry)
    if lift:
        return Proposal([SetEviction(zone, entry, is_active=False)], notes=[f"Allow {subject} again."])
    step = SetEviction(zone, entry, is_active=True, items=await find_evicted(client, zone, entry))
    # The confirmation does not cover the records. Otherwise a tenant could prevent it by editing them continuously.
    unmatched = f"no published record matches, so nothing is deleted now; check that you mean {subject}"
    return Proposal([step], title=f"Evict {subject}", scope=subject, warnings=[] if step.items else [unmatched])


async def find_evicted(client: Client, zone: StoredZone, entry: Eviction) -> list[UnitRecordSet]:
    """Return the published record sets that an eviction would delete. Raises KubeError."""
    key = zone.key
    evicted = []
    for unit in await list_units(client, key):
        for item in ZoneUnitSpec.model_validate(unit["spec"]).record_sets:
            is_from_namespace = entry.namespace in (item.record_set_namespace, item.tenant)
            if is_from_namespace and entry.covers(item.name, item.type):
                evicted.append(item)
    return sorted(evicted, key=lambda item: (item.name, item.type))


async def set_eviction(client: Client, zone: StoredZone, entry: Eviction, *, active: bool) -> Manifest:
    """Add or remove an entry of `spec.evictions`, and return the stored Zone. Raises KubeError or CommandError."""
    key = zone.key
    for _ in range(_WRITE_ATTEMPTS):
        stored = await client.get(ZONES, **key._asdict())
        entries = evictions_of(StoredZone.parse(stored))
        if (entry in entries) == active:
            return stored
        entries = [*entries, entry] if active else [each for each in entries if each != entry]
        # The patch replaces the whole list, so the version protects entries that someone else adds meanwhile.
        patch = {
            "metadata": {"resourceVersion": stored["metadata"]["resourceVersion"]},
            "spec": {"evictions": [each.dump() for each in entries] or None},
        }
        patch = current_action().stamp_patch(patch, stored["metadata"]["generation"], FIELD_MANAGER)
        try:
            stored = await client.patch_merge(ZONES, patch, **key._asdict(), field_manager=FIELD_MANAGER)
        except Conflict:
            continue
        if active and entry not in evictions_of(StoredZone.parse(stored)):
            raise CommandError("the API server discarded spec.evictions; upgrade the CRDs and the manager")
        return stored
    raise CommandError(f"Zone {key} keeps changing; try again")


async def wait_until_evicted(
    client: Client, zone: StoredZone, items: Sequence[UnitRecordSet], timeout_s: float
) -> list[str]:
    """Wait until the provider has deleted `items`, and return a message for each ZoneUnit that still has some."""
    keys = {item.key for item in items}

    def is_clear(unit: Manifest | None) -> WaitState:
        listed = unit["spec"].get("recordSets", ()) if unit is not None else ()
        remaining = keys.intersection((each["recordSetNamespace"], each["recordSetName"]) for each in listed)
        return WaitState(not remaining, f"the provider has not deleted {len(remaining)} of the record sets yet")

    return await wait_for(client, ZONE_UNITS, await list_units(client, zone.key), is_clear, timeout_s)
