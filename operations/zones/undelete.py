"""Re-creation of a deleted Zone, and of a terminating one, since Kubernetes cannot cancel a deletion."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress

from controllers.api.group import CORE_FINALIZER, RECORD_SETS, UNDELETE, ZONES
from controllers.api.zone_history import ZONE_HISTORIES
from kube.client import Client
from kube.errors import AlreadyExists, BadRequest, Forbidden, Invalid, KubeError, NotFound
from kube.objects import ObjectKey, ObjectMeta
from kube.ratelimit import map_concurrently
from operations.change.records import MAX_CONCURRENT_WRITES, is_served
from operations.output.errors import CommandError
from operations.output.notices import warn
from operations.read.conditions import DeletionGoal
from operations.read.manifests import Manifest
from operations.read.reader import is_partial
from operations.read.store import Record, get_zone, list_records, short_name
from operations.read.values import InputError, parse_domain
from operations.read.waiting import wait_for
from operations.zones.saved import (
    RETENTION,
    SavedObjects,
    SavedZone,
    as_new,
    copy_id,
    discard_copy,
    list_saved_zones,
    load_zone,
    read_histories,
)
from zonemodel.name import Fqdn


async def annotate_zone(client: Client, zone: Manifest, annotation: str) -> None:
    """Set an annotation to the Zone's UID, unless the Zone is already gone."""
    patch = {"metadata": {"annotations": {annotation: zone["metadata"]["uid"]}}}
    with suppress(NotFound):
        await client.patch_merge(ZONES, patch, **ObjectKey.parse(zone)._asdict())


async def undelete_zone(
    client: Client, zone: Manifest, records: Sequence[Record], timeout_s: float, *, dry_run: bool
) -> list[Manifest]:
    """Replace a terminating Zone and its terminating RecordSets with new objects, and return their manifests.

    The RecordSets that `zone delete` has already removed return too.
    Raises CommandError if the Zone is not terminating or the manager does not release it.
    """
    key = ObjectKey.parse(zone)
    if not ObjectMeta.parse(zone).deleting:
        raise CommandError(f"Zone {key} is not being deleted")
    readable = (each.manifest for each in records if not is_partial(each.manifest))
    deleted = [each for each in readable if _awaits_cleanup(ObjectMeta.parse(each))]
    manifests = [as_new(ZONES, zone), *(as_new(RECORD_SETS, each) for each in deleted)]
    saved = next((each for each in await list_saved_zones(client, key.namespace) if each.id == copy_id(zone)), None)
    objects = await load_zone(client, saved) if saved else None
    if objects:
        present = {each.key for each in records if each.status != "Deleting"}.union(map(ObjectKey.parse, deleted))
        manifests += (each for each in objects.record_sets if ObjectKey.parse(each) not in present)
    await _check_creatable(client, manifests[0], manifests[1:])
    if dry_run:
        return manifests
    histories = await read_histories(client, key)
    await _release(client, zone, timeout_s)
    with suppress(AlreadyExists):  # A GitOps tool may be faster.
        await _create_with_history(client, manifests[0], histories)
    await wait_for(client, RECORD_SETS, deleted, DeletionGoal().evaluate, timeout_s)
    for manifest in manifests[1:]:
        with suppress(AlreadyExists):
            await client.create(RECORD_SETS, manifest)
    if objects is None:
        return manifests
    for problem in objects.problems:
        warn(problem)
    if not objects.problems:  # Otherwise the copy has the only trace of some records.
        await discard_copy(client, copy_id(zone), objects.namespaces)
    return manifests


async def _check_creatable(client: Client, zone: Manifest, record_sets: Sequence[Manifest]) -> None:
    """Find out about missing permissions or a terminating namespace while nothing is lost yet."""
    with suppress(AlreadyExists):
        await client.create(ZONES, zone, dry_run=True)
    for record_set in record_sets:
        with suppress(AlreadyExists):
            await client.create(RECORD_SETS, record_set, dry_run=True)


async def _release(client: Client, zone: Manifest, timeout_s: float) -> None:
    """Have the manager remove a terminating Zone without its records. If it does not, take the request back."""
    await annotate_zone(client, zone, UNDELETE)
    if await wait_for(client, ZONES, [zone], DeletionGoal().evaluate, timeout_s):
        key = ObjectKey.parse(zone)
        await client.patch_merge(ZONES, {"metadata": {"annotations": {UNDELETE: None}}}, **key._asdict())
        raise CommandError(f"the manager did not release Zone {key}; see `dns-api describe zone/{key.name}`")


async def _create_with_history(client: Client, manifest: Manifest, histories: Sequence[Manifest]) -> Manifest:
    """Create a Zone that continues `histories`. The manager accepts a history without an owner, so they come first."""
    try:
        for each in histories:
            with suppress(NotFound):  # The garbage collector may not have removed the previous Zone's yet.
                await client.delete(ZONE_HISTORIES, **ObjectKey.parse(each)._asdict())
            await client.create(ZONE_HISTORIES, each)
    except KubeError as error:
        warn(f"the zone's history starts again: {error.message}")
    zone = await client.create(ZONES, manifest)
    owner = {
        "apiVersion": ZONES.api_version,
        "kind": ZONES.kind,
        **{each: zone["metadata"][each] for each in ("name", "uid")},
    }
    for each in histories:
        with suppress(Forbidden, NotFound):
            patch = {"metadata": {"ownerReferences": [owner]}}
            await client.patch_merge(ZONE_HISTORIES, patch, **ObjectKey.parse(each)._asdict())
    return zone


async def list_deleted_zones(client: Client, namespace: str, *, prune: bool = False) -> list[SavedZone]:
    """Return the latest copy of each Zone that no longer exists, newest first."""
    latest: dict[ObjectKey, SavedZone] = {}
    for each in await list_saved_zones(client, namespace, prune=prune):
        latest.setdefault(each.key, each)
    deleted = []
    for each in latest.values():
        try:
            await client.get(ZONES, **each.key._asdict())
        except NotFound:
            deleted.append(each)
    return deleted


async def find_undeletable(client: Client, text: str, namespace: str) -> Manifest | SavedZone:
    """Return the terminating Zone or the copy that `text` names, as `get_zone` reads it. Raises CommandError."""
    deleted = [each for each in await list_deleted_zones(client, namespace) if _is_named(each, text)]
    # Anyone can forge a copy in their own namespace, and it would be restored with this user's permissions.
    own = [each for each in deleted if each.key.namespace == namespace or text == str(each.key)]
    deleted = own or deleted
    try:
        zone = await get_zone(client, text, namespace)
        if ObjectMeta.parse(zone).deleting or not deleted:
            return zone
    except InputError as error:
        if not deleted:
            raise CommandError(f"{error}\n  no such zone was deleted in the last {RETENTION.days} days") from error
    if len(deleted) > 1:
        raise CommandError(
            f"several deleted zones match; specify one of {', '.join(str(each.key) for each in deleted)}"
        )
    if not own:
        raise CommandError(f"the deleted zone {text} was in another namespace; specify it as {deleted[0].key}")
    return deleted[0]


def _is_named(saved: SavedZone, text: str) -> bool:
    with suppress(InputError):
        return text in (saved.key.name, str(saved.key)) or saved.domain == parse_domain(text)
    return False


def format_restoration(objects: SavedObjects) -> Iterator[str]:
    """Yield what a copy would create, including the access that its Zone gives to other namespaces."""
    key, spec = ObjectKey.parse(objects.zone), objects.zone["spec"]
    yield f"+ Zone {short_name(key)}"
    yield from (f"+ {ref.kind} {short_name(ObjectKey.parse(each))}" for ref, each in objects.dependencies)
    yield from (f"+ grant {json.dumps(each)}" for each in spec.get("allowedRecordSets", ()))
    for each in objects.record_sets:
        with suppress(ValueError, LookupError, TypeError, AttributeError):  # The API server will reject it.
            yield from [f"+ {line}" for line in Record(each, Fqdn(spec["domainName"])).format_lines()]


async def restore_zone(
    client: Client, saved: SavedZone, objects: SavedObjects, *, dry_run: bool
) -> tuple[Manifest, list[str]]:
    """Create a deleted zone again. Returns its Zone, and a message for each part that is missing. Raises KubeError.

    The Zone comes last. It is thus never served without its records, and an interrupted call can be repeated.
    """
    zone = await client.create(ZONES, objects.zone, dry_run=True)
    for ref, manifest in objects.dependencies:
        with suppress(AlreadyExists):
            await client.create(ref, manifest, dry_run=dry_run)

    async def create(manifest: Manifest) -> str:
        try:
            with suppress(AlreadyExists):
                await client.create(RECORD_SETS, manifest, dry_run=dry_run)
        except (BadRequest, Forbidden, Invalid, NotFound) as error:
            return f"RecordSet {short_name(ObjectKey.parse(manifest))} is not restored: {error.message}"
        return ""

    problems = [
        *objects.problems,
        *filter(None, await map_concurrently(create, objects.record_sets, MAX_CONCURRENT_WRITES)),
    ]
    if dry_run:
        return zone, problems
    zone = await _create_with_history(client, objects.zone, objects.histories)
    if not problems:  # Otherwise the copy has the only trace of some records.
        await discard_copy(client, saved.id, objects.namespaces)
    return zone, problems


def _awaits_cleanup(meta: ObjectMeta) -> bool:
    return meta.deleting and CORE_FINALIZER in meta.finalizers


async def wait_until_restored(client: Client, zone: Manifest, objects: SavedObjects, timeout_s: float) -> list[str]:
    """Wait until a restored Zone and its records are served. Returns a message for each one that is not."""
    if problems := await wait_for(client, ZONES, [zone], is_served, timeout_s):
        return problems
    keys = set(map(ObjectKey.parse, objects.record_sets))
    records = await list_records(client, [zone], zone["metadata"]["namespace"])
    restored = [each.manifest for each in records if each.key in keys and not is_partial(each.manifest)]
    return await wait_for(client, RECORD_SETS, restored, is_served, timeout_s)
