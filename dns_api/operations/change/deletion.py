"""What the objects that `dns-api delete` is given mean for the records of their zones."""

from collections.abc import Awaitable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Self

from controllers.api.group import MOVE_TO, RECORD_SETS, ZONES
from dns_api.operations.change.action import current_action
from dns_api.operations.change.blocks import BlockObserver
from dns_api.operations.change.manifests import Write
from dns_api.operations.change.mass_deletion import announce_deletions, describe_mass_deletions, read_zones_of
from dns_api.operations.change.result import Result
from dns_api.operations.change.writes import check_deletions, read_deletions
from dns_api.operations.read.objects import StoredZone, parse_each, servers_of
from dns_api.operations.read.reader import CachingReader, Reader
from dns_api.operations.read.store import StoredRecordSet
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef

type Target = tuple[ResourceRef, ObjectKey]


@dataclass(frozen=True, slots=True)
class Deletion:
    """The Zones and RecordSets that are about to be deleted.

    Attributes:
        handing_over: The Zones that have a replacement. Their records are not lost, although deletion protection reports
            them as blocked until the replacement has taken over.
        losing: The Zones that lose records, as they were before the deletion.
    """

    reader: Reader
    zones: Collection[ObjectKey]
    record_sets: dict[ObjectKey, StoredRecordSet]
    handing_over: Collection[ObjectKey]
    losing: Sequence[StoredZone]
    _blocks: BlockObserver = field(default_factory=BlockObserver)

    @classmethod
    async def read(cls, client: Client, namespace: str, targets: Sequence[Target]) -> Self:
        reader = CachingReader(client, namespace)
        keys, zones = ({key for ref, key in targets if ref == kind} for kind in (RECORD_SETS, ZONES))
        found = [StoredRecordSet(each.manifest) for each in await read_deletions(reader, keys)]
        handing_over = await _find_handovers(client, zones)
        losing = await read_zones_of(reader, [each for each in found if each.zone_key not in handing_over])
        return cls(reader, zones, {each.key: each for each in found}, handing_over, losing)

    @property
    def client(self) -> Client:
        return self.reader.client

    @property
    def uids(self) -> set[str]:
        return {each.meta.uid for each in self._lost}

    @property
    def _lost(self) -> list[StoredRecordSet]:
        return [each for each in self.record_sets.values() if each.zone_key not in self.handing_over]

    def hands_over(self, ref: ResourceRef, key: ObjectKey) -> bool:
        return ref == ZONES and key in self.handing_over

    def loses_records(self, ref: ResourceRef, key: ObjectKey) -> bool:
        """Return whether an object is a RecordSet whose Zone has no replacement."""
        record = self.record_sets.get(key) if ref == RECORD_SETS else None
        return record is not None and record.zone_key not in self.handing_over

    def as_writes(self, deleted: Collection[Target]) -> list[Write]:
        found = (each for key, each in self.record_sets.items() if (RECORD_SETS, key) in deleted)
        return [Write(RECORD_SETS, dict(each.manifest), None) for each in found]

    async def list_warnings(self) -> list[str]:
        if not (self.record_sets or self.zones):
            return []
        return [each.text for each in await check_deletions(self.reader, set(self.record_sets), self.zones)]

    async def describe_mass_deletions(self) -> list[str]:
        return await describe_mass_deletions(self.reader, self._lost)

    async def announce(self, confirmed: Collection[str]) -> None:
        marked = [each for each in self._lost if not each.is_for_source or each.meta.uid in confirmed]
        await announce_deletions(self.client, marked, confirmed)

    def with_action(self, result: Result) -> Result:
        """Add the ID under which the history has the deleted records."""
        kept = [each for each in self.losing if each.key not in self.zones]
        return replace(result, action=current_action().id, undoable=kept) if kept and result.deeds else result

    def observe(self, obj: ReadOnlyManifest) -> None:
        if obj.get("kind") != RECORD_SETS.kind or StoredRecordSet(obj).zone_key not in self.handing_over:
            self._blocks.observe(obj)

    async def wait_unless_held[T](self, waiting: Awaitable[T], kinds: Collection[ResourceRef]) -> T | None:
        """Await a wait for objects of `kinds` that calls `observe`. Raises UnconfirmedError if records are held."""
        result = await self._blocks.cut_short(waiting)
        if RECORD_SETS in kinds:
            await self._blocks.require_none(self.client, self.losing, self._lost)
        return result


async def _find_handovers(client: Client, deleted: Collection[ObjectKey]) -> set[ObjectKey]:
    """Return the Zones with a replacement: the one that they name, or one that stays in their namespace."""
    found = set[ObjectKey]()
    for namespace in {key.namespace for key in deleted}:
        with suppress(Forbidden):
            zones = parse_each(StoredZone.parse, (await client.list(ZONES, namespace=namespace)).items)
            staying = [each for each in zones if each.key not in deleted]
            for zone in (each for each in zones if each.key in deleted):
                if MOVE_TO in zone.meta.annotations or any(_can_replace(each, zone) for each in staying):
                    found.add(zone.key)
    return found


def _can_replace(other: StoredZone, zone: StoredZone) -> bool:
    """Another view has the same domain too, but other clients ask its servers."""
    if other.domain != zone.domain:
        return False
    new, old = servers_of(other), servers_of(zone)
    is_group_known = bool(other.provider_data)
    return new.provider == old.provider and (new.group == old.group or not is_group_known)
