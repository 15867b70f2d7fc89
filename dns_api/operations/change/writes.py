"""Run the review's checks for the commands `plan`, `apply` and `delete`.

These commands work on Kubernetes objects and build no Proposal. This module converts their writes into the effects that
the checks expect.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import override

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.managed_by import find_tool
from controllers.api.server_group import group_of_class
from controllers.api.update_key import UPDATE_KEYS
from controllers.api.zone_class import ZoneClass, parse_zone_class
from dns_api.operations.change.checks import run_checks
from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern
from dns_api.operations.change.manifests import Write
from dns_api.operations.change.predict.record_edits import predict_guard
from dns_api.operations.change.predict.result import Prediction
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.change.record_edit import RecordEdit
from dns_api.operations.change.records import Change
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.credentials import list_credentials
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import CachingReader, Reader
from dns_api.operations.read.selection import EVERYTHING, Selection, named, using_classes
from dns_api.operations.read.store import Owner, Record, find_owner
from dns_api.operations.read.switches import find_disabled_providers
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError
from lib.kube.objects import Manifest, ObjectKey, ResourceRef


async def check_writes(reader: Reader, writes: Sequence[Write], prediction: Prediction) -> list[Concern]:
    """Run the checks on `writes`, and return the concerns. `reader` must show the objects as they were before.

    If the checks cannot run, the result is empty or a warning, and not an error. A user must be able to repair or
    delete a malformed object, even without permission to read other objects.
    """
    is_declared = any(each.new for each in writes)
    try:
        effects = await read_effects(reader, writes)
        if not is_declared:
            deletions = [change for each in effects for change in each.changes]
            prediction = replace(prediction, guarded=await predict_guard(reader, effects, deletions))
        concerns = await run_checks(Evidence(reader, effects, prediction, is_linted=False, is_declared=is_declared))
        deleted = {each.zone.key for each in effects if each.fate is Fate.DELETED}
        concerns += (Concern(each.after_deletion) for each in (await list_credentials(reader, deleted)).found)
    except Forbidden:
        return []
    except (KubeError, CommandError, ValueError, KeyError) as error:
        return [Concern(f"the effect on DNS was not checked: {error}")]
    # This is only a warning, because manifests are often applied before their provider is turned on.
    disabled = await find_disabled_providers(reader.client, (each.zone for each in effects))
    return list(dict.fromkeys([*map(Concern, disabled.values()), *concerns]))


async def check_applied(client: Client, namespace: str, writes: Sequence[Write]) -> list[Concern]:
    """Run the checks on writes that the API server has already processed, either for real or in a dry run.

    The checks see the previous version of each written Zone and RecordSet, even if the new version is already stored.
    """
    return await check_writes(_ReaderBeforeWrites(client, namespace, writes), writes, Prediction())


async def check_deletions(
    reader: Reader, record_sets: Collection[ObjectKey], zones: Collection[ObjectKey]
) -> list[Concern]:
    """Run the checks on the deletion of these RecordSets and Zones, before the objects are deleted."""
    return await check_writes(reader, await read_deletions(reader, record_sets, zones), Prediction())


async def read_deletions(
    reader: Reader, record_sets: Collection[ObjectKey], zones: Collection[ObjectKey] = ()
) -> list[Write]:
    """Return the writes that would delete these objects, as far as they exist and can be read."""
    writes: list[Write] = []
    for ref, keys in ((RECORD_SETS, record_sets), (ZONES, zones)):
        namespaces = sorted({key.namespace for key in keys})
        try:
            listed = await reader.list_visible(ref, *namespaces, where=named(key.name for key in keys))
        except KubeError:
            return []  # If the API server is down, the deletion itself reports that.
        writes += (Write(ref, each, None) for each in listed if ObjectKey.parse(each) in keys)
    return writes


async def list_record_edits(reader: Reader, writes: Sequence[Write], status: str) -> list[RecordEdit]:
    """Return the rows of a result for the RecordSets among `writes`. Without its Zone, a RecordSet has no full name."""
    try:
        effects = await read_effects(reader, writes)
    except KubeError, CommandError, ValueError, KeyError:
        return []
    return [RecordEdit(effect.zone, each, status) for effect in effects for each in effect.changes]


class _ReaderBeforeWrites(CachingReader):
    """A reader that lists Zones, RecordSets and UpdateKeys as they were before `writes`, even if those are stored."""

    def __init__(self, client: Client, namespace: str, writes: Sequence[Write]) -> None:
        super().__init__(client, namespace)
        self._writes = {ref: _select(writes, ref) for ref in (RECORD_SETS, UPDATE_KEYS, ZONES)}

    @override
    async def list_objects(
        self, ref: ResourceRef, namespace: str = "", where: Selection = EVERYTHING
    ) -> list[Manifest]:
        writes = self._writes.get(ref, {})
        listed = await super().list_objects(ref, namespace, where)
        untouched = [each for each in listed if ObjectKey.parse(each) not in writes]
        previous = [each.old for key, each in writes.items() if each.old and namespace in ("", key.namespace)]
        return [*untouched, *filter(where.matches, previous)]


def _select(writes: Sequence[Write], ref: ResourceRef) -> dict[ObjectKey, Write]:
    return {ObjectKey.parse(each.manifest): each for each in writes if each.ref == ref}


async def read_effects(reader: Reader, writes: Sequence[Write]) -> list[Effect]:
    """Group writes by Zone. Return an Effect for each Zone that is written, or whose ZoneClass or RecordSets are."""
    zone_writes = _select(writes, ZONES)
    class_writes = _select(writes, ZONE_CLASSES)
    classes = {key: parse_zone_class(each.manifest) for key, each in class_writes.items()}
    replaced_classes = [each.old for each in class_writes.values() if each.old]
    old_classes = {each.key: each for each in parse_each(parse_zone_class, replaced_classes)}
    record_writes: dict[ObjectKey, list[Write]] = defaultdict(list)
    for write in _select(writes, RECORD_SETS).values():
        record_writes[ObjectKey(*zone_ref_key(write.manifest))].append(write)

    selections = [named(key.name for key in record_writes)]
    if classes:
        selections.append(using_classes(key.name for key in classes))
    stored = await reader.list_zones(*selections)
    written = parse_each(StoredZone.parse, [each.manifest for each in zone_writes.values()])
    replaced = parse_each(StoredZone.parse, [each.old for each in zone_writes.values() if each.old])
    previous = {each.key: each for each in replaced}

    effects = []
    for key, zone in {each.key: each for each in (*stored, *written)}.items():
        effect = Effect(zone, [_as_change(each, zone) for each in record_writes[key]], _fate_of(zone_writes.get(key)))
        if key in previous and effect.fate is Fate.KEPT:
            effect = replace(effect, versions=(previous[key], zone))
        has_written_class = zone.is_readable and zone.class_key in classes
        if has_written_class and class_writes[zone.class_key].new is not None and effect.fate is not Fate.DELETED:
            effect = replace(effect, class_versions=(old_classes.get(zone.class_key), classes[zone.class_key]))
        if key in zone_writes or has_written_class:
            effects.append(await _with_class(reader.client, effect, classes))
        elif effect.changes:
            effects.append(effect)
    return effects


def _fate_of(zone_write: Write | None) -> Fate:
    if zone_write is None:
        return Fate.KEPT
    if zone_write.new is None:
        return Fate.DELETED
    return Fate.KEPT if zone_write.old else Fate.CREATED


async def _with_class(client: Client, effect: Effect, written: Mapping[ObjectKey, ZoneClass]) -> Effect:
    if effect.fate is Fate.DELETED:
        return effect
    zone_class = written.get(effect.zone.class_key) or await read_zone_class(client, effect.zone)
    return replace(effect, zone_class=zone_class, server_group=group_of_class(zone_class))


def _as_change(write: Write, zone: StoredZone) -> Change:
    old = Record(write.old, zone.domain, _find_other_writer(write)) if write.old else None
    return Change(old, Record(write.new, zone.domain) if write.new else None)


def _find_other_writer(write: Write) -> Owner | None:
    """Return the source or other writer that manages an edited RecordSet, and may undo the edit.

    A GitOps tool is not returned, because the user is editing the same manifest that the tool applies.
    """
    if write.old is None or write.new is None:
        return None
    owner = find_owner(write.old)
    is_tool = owner is not None and owner.name == find_tool(write.old["metadata"])
    return None if is_tool else owner
