"""Restoring a backup while the controllers are paused."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from controllers.api.action import RESTORE_CLIENT
from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import (
    CORE_FINALIZER,
    DNSSEC_LABEL,
    GROUP,
    HOSTED_ZONES,
    NAMESPACES,
    RECORD_SETS,
    SECRETS,
    SERVICES,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.move import place_name, zone_name_of
from controllers.api.pause import find_lasting_pause
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.sync_state import SYNC_STATES
from controllers.api.update_key import UPDATE_KEYS
from controllers.api.zone_history import ZONE_HISTORIES
from controllers.providers.hosted.dnssec.secret import merge_keys
from dns_api.operations.backup.archive import IDENTITIES, RESOURCES, SOURCES, Backup, Objects, read_objects
from dns_api.operations.backup.holders import find_displaced, find_domain_conflicts, without_superseded_requests
from dns_api.operations.backup.items import (
    absent_keys,
    is_being_deleted,
    is_written_by_controller,
    items_of,
    owner_of,
    published_keys,
    results_of,
    without_items,
    zone_of_unit,
)
from dns_api.operations.backup.order import ROUND_PAUSE_S, in_creation_order, in_rounds
from dns_api.operations.backup.pause import pause_controllers
from dns_api.operations.backup.places import keep_places
from dns_api.operations.backup.provider_zones import await_reports, needs_new_zone
from dns_api.operations.backup.restore_scope import Preview, Scope, build_preview, differs, select_zone
from dns_api.operations.change.action import as_one_action, current_action
from dns_api.operations.change.bulk import BulkWriter, write_all
from dns_api.operations.change.lost_grants import describe_lost_grants
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.manifests import without, zone_ref_key
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.pause import list_manager_leases
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import dnssec_status, find_owner, has_frozen_names
from lib.base import system
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.errors import AlreadyExists, Conflict, Invalid, KubeError, NotFound, RetryableError
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.snapshot import next_serial

RETRY_DELAYS_S: Final = (0.1, 0.5, 2.0, 5.0)
REPLACED: Final = (
    *IDENTITIES,
    ZONE_CLASSES,
    ENDPOINT_RECORD_SETS,
    RECORD_SETS,
    ZONES,
    ZONE_UNITS,
    SYNC_STATES,
)
"""Resources that are reset to the backup. The others are only created if they are missing."""
_IDENTIFYING_FIELDS: Final = {
    RECORD_SETS: ("zoneRef", "name", "type"),
    ZONES: ("domainName", "provider", "zoneClassRef"),
}
"""The resources that are recreated while they are terminating, and the fields that must still be those in the backup."""
_REVIVABLE_FINALIZERS: Final = frozenset({CORE_FINALIZER, DELEGATION_FINALIZER})
_TENANT_RESOURCES: Final = (
    RECORD_SETS,
    UPDATE_KEYS,
    SECRETS,
    RECORD_WITHDRAWALS,
    RECORD_WITHDRAWAL_WAIVERS,
    SYNC_STATES,
)
"""The resources that a namespace has in order to use someone else's Zone."""
type _ObjectId = tuple[ResourceRef, ObjectKey]


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """`command` is the command line that repeats the restore, or empty if there is none."""

    backup: Backup
    zone: ObjectKey | None
    prune: bool
    sources: bool | None
    command: str = ""


@dataclass(frozen=True, slots=True)
class RestoreResult:
    """`failures` has a message for each tenant's object that is not restored, and each Zone that its provider refuses."""

    objects: int
    pruned: Sequence[ObjectKey]
    failures: Sequence[str]


async def preview_restore(client: Client, scope: Scope) -> Preview:
    """Return what a restore would change."""
    secrets = {}
    for key in scope.backup[SECRETS]:  # They are not listed with the other objects.
        with suppress(NotFound):
            secrets[key] = await client.get(SECRETS, **key._asdict())
    backup, live = _without_live_ds(scope.backup, scope.live), scope.live | {SECRETS: secrets}
    pruned = _record_sets_to_delete(backup, live)
    return build_preview(Scope(backup, live), REPLACED, pruned, _find_lost_state(backup, live))


async def describe_revoked_grants(client: Client, scope: Scope) -> list[str]:
    """Return a warning for each grant that a Zone has gained since the backup, and so loses again. Raises KubeError."""
    saved = parse_each(StoredZone.parse, list(scope.backup[ZONES].values()))
    live = {each.key: each for each in parse_each(StoredZone.parse, list(scope.live[ZONES].values()))}
    pruned, warnings = set(_record_sets_to_delete(scope.backup, scope.live)), []
    for zone in (each for each in saved if each.key in live):
        reader = Reader(client, zone.key.namespace)
        warnings += [each async for each in describe_lost_grants(reader, live[zone.key], zone, pruned)]
    return warnings


async def describe_revived_keys(client: Client, request: RestoreRequest, scope: Scope) -> list[str]:
    """Return a warning for each key that a restore makes valid again in a Zone that still exists. Raises KubeError.

    Such a key, or its Secret, was probably deleted in order to revoke it. The exception is a restore that continues an
    interrupted one, which may have created the Zone itself.
    """
    pauses = map(find_lasting_pause, await list_manager_leases(client))
    if request.command and any(each is not None and each.command == request.command for each in pauses):
        return []
    warnings = []
    for key, saved in sorted(scope.backup[UPDATE_KEYS].items()):
        current = scope.live[UPDATE_KEYS].get(key)
        zone = ObjectKey(*zone_ref_key(current or saved))
        if zone in scope.live[ZONES] and (current is None or await _lacks_saved_secret(client, scope, current)):
            warnings.append(f"UpdateKey {key} was deleted or has lost its Secret, and could update Zone {zone} again")
    return warnings


async def _lacks_saved_secret(client: Client, scope: Scope, update_key: Manifest) -> bool:
    key = ObjectKey(update_key["metadata"]["namespace"], update_key["spec"]["secretRef"]["name"])
    if key not in scope.backup[SECRETS]:
        return False
    try:
        await client.get(SECRETS, **key._asdict())
    except NotFound:
        return True
    return False


def _find_lost_state(backup: Objects, live: Objects) -> Iterator[str]:
    """Yield a line for each thing that a restore repairs although the objects that users write are as in the backup."""
    for key, saved in sorted(backup[SECRETS].items()):
        data = live[SECRETS].get(key, saved).get("data", {})
        if _is_dnssec(saved) and data not in (saved.get("data", {}), merge_keys(data, saved.get("data", {}))):
            yield f"reset the DNSSEC keys in Secret {key}"
    for ref in (ZONE_HISTORIES, HOSTED_ZONES):
        for key in sorted(backup[ref].keys() - live[ref].keys()):
            if "page" not in backup[ref][key]["spec"]:  # Later snapshots have other pages.
                yield f"reset {ref.kind} {key}"
    live_places = _group_by_place(live[ZONE_UNITS])
    for place, parts in _group_by_place(dict(_merge_units(backup, live, find_displaced(backup, live)))).items():
        if place not in live_places or _describe_place(parts) != _describe_place(live_places[place]):
            yield f"reset ZoneUnit {place}"


def _describe_place(parts: Mapping[ObjectKey, Manifest]) -> object:
    """Return which RecordSet has which records, and what is known about the provider, whichever part has them."""
    items = {owner_of(item): without(item, "observedGeneration") for part in parts.values() for item in items_of(part)}
    has_zone_state = any(part.get("status", {}).get("zone") for part in parts.values())
    return items, set(_provider_states(parts.values())), has_zone_state


async def restore_backup(
    client: Client,
    request: RestoreRequest,
    checked: Scope,
    preview: Preview,
    on_progress: ProgressCallback = ignore_progress,
) -> RestoreResult:
    """Write the saved objects, and check that the providers have their zones. Raises CommandError or KubeError."""
    result = await _write_paused(client, request, checked, preview, on_progress)
    reports = await await_reports(client, checked.backup, checked.live, on_progress)
    if reports.can_repair:  # Only now do the live ZoneUnits say that a provider has lost its zone.
        scope = await check_restore(client, request)
        again = await _write_paused(client, request, scope, await preview_restore(client, scope), on_progress)
        result = replace(again, pruned=sorted({*result.pruned, *again.pruned}))
        reports = await await_reports(client, checked.backup, checked.live, on_progress)
    for warning in reports.warnings:
        warn(warning)
    return replace(result, failures=[*result.failures, *reports.failures])


async def _write_paused(
    client: Client, request: RestoreRequest, checked: Scope, preview: Preview, on_progress: ProgressCallback
) -> RestoreResult:
    """Pause the controllers, write the saved objects, and resume them.

    If the `preview` of the `checked` scope is empty, nothing is paused or written. The exception is an earlier restore
    that was interrupted: it may have written an object but not its status, and its pause must end.
    """
    leases = await list_manager_leases(client)
    if preview.is_empty and not any(map(find_lasting_pause, leases)):
        _warn_about_keys_and_additions(checked.backup, checked.live)
        return RestoreResult(0, (), checked.failures)
    async with pause_controllers(client, leases, request.command) as pause:
        # A zone can start to terminate just before the pause, and only the controllers can finish that deletion.
        scope = await check_restore(client, request)
        await pause.make_lasting()
        return await _write_scope(client, scope, on_progress)


async def check_restore(client: Client, request: RestoreRequest) -> Scope:
    """Return the saved and the live objects, or raise CommandError with everything that prevents the restore."""
    live = await read_objects(client)
    scope = Scope(without_superseded_requests(request.backup.objects, live), live)
    if request.zone:
        scope = select_zone(scope.backup, live, request.zone, absent_keys(request.backup))
    problems = list(find_domain_conflicts(scope.backup, live, request.backup))
    scope = keep_places(scope)
    if not request.prune:
        scope = _without_waiting_requests(scope)
    backup, live = scope.backup, scope.live
    if not request.prune:
        problems += (
            f"RecordSet {key} is not in the backup; use --prune to delete it"
            for key in _added_record_sets(backup, live)
        )
    if request.sources is None:
        problems += (
            f"{ref.kind} {key} is missing; use --sources to recreate it or --no-sources to drop its records"
            for ref in SOURCES
            for key in backup[ref]
            if key not in live[ref]
        )
    tenants_objects = _find_tenants_objects(backup)
    skipped = {}
    async for ref, key, problem in _find_obstacles(client, scope):
        if (ref, key) in tenants_objects:
            skipped[ref, key] = problem
        else:
            problems.append(f"{ref.kind} {key} {problem}")
    if problems:
        raise CommandError("\n  ".join(["cannot restore:", *problems]))
    scope = _without_objects(scope, skipped)
    return replace(scope, warnings=(*scope.warnings, *_describe_differences(scope)))


async def _find_obstacles(client: Client, scope: Scope) -> AsyncIterator[tuple[ResourceRef, ObjectKey, str]]:
    """Yield the existing objects that cannot be reset to the backup, each with the reason."""
    for ref in RESOURCES:
        for key, saved in scope.backup[ref].items():
            current = scope.live[ref].get(key)
            if current is not None and (problem := await _check_existing(client, ref, current, saved)):
                yield ref, key, problem


def _describe_differences(scope: Scope) -> Iterator[str]:
    """Yield a warning wherever a zone will not answer as it did at the time of the backup."""
    units = scope.backup[ZONE_UNITS].values()
    still_held = {zone_of_unit(unit) for unit in units for item in items_of(unit) if "held" in item.get("declared", {})}
    for key, zone in sorted(scope.backup[ZONES].items()):
        if zone.get("status", {}).get("blockedChange") and not has_frozen_names(zone) and key not in still_held:
            yield f"Zone {key} had a change that needed confirmation; the change guard does not hold it back again"
    existing = set(map(zone_of_unit, scope.live[ZONE_UNITS].values()))
    for unit in scope.backup[ZONE_UNITS].values():
        if zone_of_unit(unit) in existing:
            continue
        for item in items_of(unit):
            if item.get("allowed") is False:
                yield f"RecordSet {owner_of(item)} has lost its grant, so its records do not return if they were erased"


def _without_waiting_requests(scope: Scope) -> Scope:
    """Ignore the newer RecordSets that are not published. They may stay, because they get only the names that nobody held."""
    relevant = published_keys(scope.live).union(scope.backup[RECORD_SETS])
    record_sets = {key: each for key, each in scope.live[RECORD_SETS].items() if key in relevant}
    return replace(scope, live=scope.live | {RECORD_SETS: record_sets})


def _find_tenants_objects(backup: Objects) -> set[_ObjectId]:
    """Return the objects that fail alone. A tenant's finalizer or quota must not keep a zone from being restored.

    Sources are not among them, because the controllers would delete the records of one that is missing.
    """
    vital = [key for ref in RESOURCES if ref not in _TENANT_RESOURCES for key in backup[ref]]
    vital += (key for key, secret in backup[SECRETS].items() if _is_dnssec(secret))
    vital_namespaces = {key.namespace for key in vital}
    found = {(NAMESPACES, key) for key in backup[NAMESPACES] if key.name not in vital_namespaces}
    found.update(
        (ref, key) for ref in _TENANT_RESOURCES for key in backup[ref] if key.namespace not in vital_namespaces
    )
    for key, record_set in backup[RECORD_SETS].items():
        if ObjectKey(*zone_ref_key(record_set)).namespace != key.namespace:
            found.add((RECORD_SETS, key))
    return found


def _without_objects(scope: Scope, problems: Mapping[_ObjectId, str]) -> Scope:
    """Leave the objects with `problems` as they are. That is a failure only for the RecordSets that had records."""
    published = published_keys(scope.backup)
    warnings, failures = list(scope.warnings), list(scope.failures)
    backup = {ref: dict(found) for ref, found in scope.backup.items()}
    live = {ref: dict(found) for ref, found in scope.live.items()}
    for (ref, key), problem in problems.items():
        messages = failures if ref == RECORD_SETS and key in published else warnings
        messages.append(f"{ref.kind} {key} {problem}")
        del backup[ref][key], live[ref][key]
    backup[ZONE_UNITS] = without_items(backup[ZONE_UNITS], {key for ref, key in problems if ref == RECORD_SETS})
    return Scope(backup, live, tuple(warnings), tuple(failures))


async def _check_existing(client: Client, ref: ResourceRef, current: Manifest, saved: Manifest) -> str | None:
    """Return the reason why an existing object cannot be reset to the backup, if there is one."""
    if _can_revive(ref, current, saved):
        return None
    if _is_terminating(current) and not _is_terminating(saved):
        return "is terminating; wait until it is deleted, or fix what blocks its deletion"
    if ref not in REPLACED or ref == ZONE_UNITS or current["spec"] == saved["spec"]:
        return None
    try:
        with suppress(Conflict):
            await client.update(ref, current | {"spec": saved["spec"]}, dry_run=True)
    except Invalid as error:  # An immutable field differs.
        return f"cannot be updated; delete it first: {error.message}"
    return None


def _added_record_sets(backup: Objects, live: Objects) -> Iterator[ObjectKey]:
    """Yield the RecordSets that need `--prune`. Generated ones follow their source instead."""
    # The backup of a deleted zone has only the item of a RecordSet that the deleting user could not read.
    published = published_keys(backup)
    for key, obj in live[RECORD_SETS].items():
        is_saved = key in backup[RECORD_SETS] or key in published
        if not is_saved and zone_ref_key(obj) in backup[ZONES] and not is_written_by_controller(obj):
            yield key


def _record_sets_to_delete(backup: Objects, live: Objects) -> set[ObjectKey]:
    """Return the added RecordSets, and the generated ones that lose their name. Their sources ask for it again."""
    displaced = find_displaced(backup, live).intersection(live[RECORD_SETS])
    return displaced.difference(backup[RECORD_SETS]).union(_added_record_sets(backup, live))


def _is_dnssec(obj: Manifest) -> bool:
    return DNSSEC_LABEL in obj["metadata"].get("labels", ())


def _without_live_ds(backup: Objects, live: Objects) -> Objects:
    """Omit generated DS records. Keys are not rolled back, so an earlier DS record could make a zone fail validation.

    They are restored only together with the zone that holds them and the snapshot that they refer to.
    """
    stale = set()
    published = set(map(zone_of_unit, live[ZONE_UNITS].values()))
    for key, obj in backup[RECORD_SETS].items():
        if _is_dnssec(obj):
            children = (
                ObjectKey(key.namespace, zone_name_of(each["name"]))
                for each in obj["metadata"].get("ownerReferences", ())
            )
            if not published.isdisjoint([zone_ref_key(obj), *children]):
                stale.add(key)
    return backup | {
        ZONE_UNITS: without_items(backup[ZONE_UNITS], stale),
        RECORD_SETS: {key: obj for key, obj in backup[RECORD_SETS].items() if key not in stale},
    }


async def _write_scope(client: Client, scope: Scope, on_progress: ProgressCallback) -> RestoreResult:
    """Write the saved objects, and delete the RecordSets that must go."""
    backup, live = _without_live_ds(scope.backup, scope.live), scope.live
    pruned = _record_sets_to_delete(backup, live)
    removed = pruned | find_displaced(backup, live)
    backup = backup | {ZONE_UNITS: dict(_merge_units(backup, live, removed))}
    with as_one_action():
        failures = await _write_objects(client, backup, live, on_progress)
    await write_all(partial(_prune, client), sorted(pruned), "record sets deleted", on_progress)
    _warn_about_keys_and_additions(backup, live)
    return RestoreResult(sum(map(len, backup.values())), sorted(pruned), [*scope.failures, *failures])


async def _prune(client: Client, key: ObjectKey) -> None:
    with suppress(NotFound):
        await client.delete(RECORD_SETS, **key._asdict())


async def _write_objects(client: Client, backup: Objects, live: Objects, on_progress: ProgressCallback) -> list[str]:
    """Return a message for each rejected object of a tenant. Raises CommandError if any other is rejected."""
    # A restored delegation keeps its owner, the child's ZoneUnit, if that still exists.
    uids = {each["metadata"]["uid"]: each["metadata"]["uid"] for each in live[ZONE_UNITS].values()}
    tenants_objects = _find_tenants_objects(backup)
    errors, failures = list[str](), list[str]()

    async def write(ref: ResourceRef, saved: Manifest) -> None:
        key = ObjectKey.parse(saved)
        try:
            await _write_with_retry(client, ref, saved, uids, is_missing=ref == RECORD_SETS and key not in live[ref])
        except RetryableError:
            raise
        except KubeError as error:
            # The item of a tenant's RecordSet keeps its name until the restore is repeated.
            messages = failures if (ref, key) in tenants_objects else errors
            messages.append(f"{ref.kind} {key}: {error.message}")

    for ref in RESOURCES:
        changed = []
        for key, saved in backup[ref].items():
            if (current := live[ref].get(key)) and _is_restored(ref, current, saved):
                uids[saved["metadata"]["uid"]] = current["metadata"]["uid"]
            else:
                changed.append(saved)
        description = "record sets restored" if ref == RECORD_SETS else f"{ref.kind} objects restored"
        writer = BulkWriter(description, len(changed), on_progress)
        for number, objects in enumerate(in_rounds(ref, changed)):
            if number:
                await asyncio.sleep(ROUND_PAUSE_S)
            for group in in_creation_order(ref, objects):
                await writer.write(partial(write, ref), group)
    if errors:
        raise CommandError("\n  ".join(["the API server rejected these objects:", *sorted(errors)]))
    return sorted(failures)


def _is_restored(ref: ResourceRef, current: Manifest, saved: Manifest) -> bool:
    """Return whether `_write` has nothing to do for an object. Zones and ZoneUnits also get a status from the backup."""
    if ref not in REPLACED or ref in (ZONES, ZONE_UNITS) or differs(current, saved):
        return False
    return _applied_fields(current) == _applied_fields(saved)


def _applied_fields(obj: Manifest) -> list[Manifest]:
    """Return the entries of `managedFields` that server-side apply has written."""
    return [each for each in obj["metadata"].get("managedFields", ()) if each["operation"] == "Apply"]


def _find_only_applier(obj: Manifest) -> str | None:
    """Return the field manager that has written all of an object but its status with server-side apply, as imports do."""
    entries = [each for each in obj["metadata"].get("managedFields", ()) if not each.get("subresource")]
    return entries[0]["manager"] if len(entries) == 1 and entries[0]["operation"] == "Apply" else None


def _warn_about_keys_and_additions(backup: Objects, live: Objects) -> None:
    for key in sorted(backup[UPDATE_KEYS].keys() - live[UPDATE_KEYS].keys()):
        warn(f"UpdateKey {key} is valid again; delete it if it was revoked")
    for key, zone in sorted(backup[ZONES].items()):
        if dnssec_status(zone) and key not in live[ZONES]:
            warn(
                f"Zone {key} can fail DNSSEC validation if its keys changed after the backup; "
                "run `dns-api doctor` to check its DS records"
            )
    for ref in (ZONES, ENDPOINT_RECORD_SETS):
        for key in sorted(live[ref].keys() - backup[ref].keys()):
            warn(f"{ref.kind} {key} is not in the backup and was kept")


async def _write_with_retry(
    client: Client, ref: ResourceRef, saved: Manifest, uids: dict[str, str], *, is_missing: bool
) -> None:
    for delay_s in RETRY_DELAYS_S:
        with suppress(RetryableError, Conflict, AlreadyExists):
            return await _write(client, ref, saved, uids, is_missing=is_missing)
        is_missing = False
        await asyncio.sleep(delay_s)
    return await _write(client, ref, saved, uids)


async def _write(
    client: Client, ref: ResourceRef, saved: Manifest, uids: dict[str, str], *, is_missing: bool = False
) -> None:
    """Restore one object, and add its old and new UID to `uids`. `is_missing` saves the request that looks for it."""
    status = _saved_status(ref, saved)
    if saved.get("apiVersion", ref.api_version) != ref.api_version:
        # The source was saved from an older CRD. This cluster can have that CRD too, or a newer one.
        ref = await Discovery(client).find_served_version(ref)
    desired = _build_manifest(ref, saved, uids)
    applier = _find_only_applier(saved) if is_missing else None
    if applier:  # The manager then owns its fields again without a second write.
        applied = desired | {"metadata": without(desired["metadata"], "managedFields")}
        obj, was_reset = await client.apply(ref, _as_part_of_restore(ref, applied, None), manager=applier), True
    elif is_missing:
        obj, was_reset = await client.create(ref, _as_part_of_restore(ref, desired, None)), True
    else:
        obj, was_reset = await _create_or_reset(client, ref, saved, desired)
    uids[saved["metadata"]["uid"]] = obj["metadata"]["uid"]
    if not was_reset:
        return
    key = ObjectKey.parse(saved)._asdict()
    if ref == ZONE_UNITS:
        await client.update(ref, obj | {"status": saved["status"]}, subresource="status")
    elif status:
        patch = {"status": _with_generation(status, obj["metadata"].get("generation", 0))}
        await client.patch_merge(ref, patch, **key, subresource="status")
    if _applied_fields(saved) and not applier:
        # The writes above took over the changed fields, so server-side apply could no longer change or remove them.
        await client.patch_merge(ref, {"metadata": {"managedFields": saved["metadata"]["managedFields"]}}, **key)
    if _is_terminating(saved):
        await client.delete(ref, **key)


def _as_part_of_restore(ref: ResourceRef, desired: Manifest, live: Manifest | None) -> Manifest:
    """Mark an object that people edit, so that the history shows one restore instead of the actions in the backup."""
    has_history = ref == RECORD_SETS or (ref in (ZONES, ZONE_CLASSES) and live is not None)
    if not has_history or ((owner := find_owner(desired)) and owner.is_source):
        return desired
    return current_action().stamp(desired, live, RESTORE_CLIENT)


async def _create_or_reset(
    client: Client, ref: ResourceRef, saved: Manifest, desired: Manifest
) -> tuple[Manifest, bool]:
    """Return the stored object, and whether it now is the one from the backup."""
    try:
        obj = await client.get(ref, **ObjectKey.parse(saved)._asdict())
    except NotFound:
        return await client.create(ref, _as_part_of_restore(ref, desired, None)), True
    if _can_revive(ref, obj, saved):
        await client.update(ref, obj | {"metadata": obj["metadata"] | {"finalizers": []}})
        return await client.create(ref, _as_part_of_restore(ref, desired, None)), True
    if ref in REPLACED:
        desired = _as_part_of_restore(ref, desired, obj)
        reset = {field: desired["metadata"].get(field) for field in ("labels", "annotations", "managedFields")}
        return await client.update(ref, obj | {"metadata": obj["metadata"] | reset, "spec": desired["spec"]}), True
    if ref == ZONE_HISTORIES and (owners := desired["metadata"].get("ownerReferences")):
        # If the Zone has just been recreated, the garbage collector is about to delete the history of the old one.
        try:
            obj = await client.update(ref, obj | {"metadata": obj["metadata"] | {"ownerReferences": owners}})
        except NotFound:
            return await client.create(ref, desired), True
    if ref == SECRETS and _is_dnssec(saved):
        obj = await client.update(ref, obj | {"data": merge_keys(obj.get("data", {}), saved.get("data", {}))})
    return obj, False


def _build_manifest(ref: ResourceRef, saved: Manifest, uids: dict[str, str]) -> Manifest:
    metadata = _build_metadata(saved["metadata"], uids)
    obj: Manifest = without(saved, "status") | {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata}
    spec = obj.get("spec", {})
    # Only the manager can sign a serial, and that of a secondary zone is its primary's.
    if ref == HOSTED_ZONES and "serial" in spec and spec.keys().isdisjoint(("soaSignatures", "secondary")):
        obj["spec"] = spec | {"serial": next_serial(spec["serial"], int(system.time()) + spec.get("serialOffset", 0))}
    elif ref == RECORD_WITHDRAWAL_WAIVERS and spec["claimRef"]["uid"] in uids:
        obj["spec"] = spec | {"claimRef": spec["claimRef"] | {"uid": uids[spec["claimRef"]["uid"]]}}
    elif ref == SERVICES and spec.get("clusterIP") != "None":
        obj["spec"] = without(spec, "clusterIP", "clusterIPs")
    return obj


def _build_metadata(saved: Manifest, uids: dict[str, str]) -> Manifest:
    kept = ("namespace", "name", "labels", "annotations", "managedFields")
    metadata = {field: saved[field] for field in kept if field in saved}
    if finalizers := [name for name in saved.get("finalizers", ()) if GROUP in name]:
        metadata["finalizers"] = finalizers
    # The garbage collector would delete an object whose owner has an unknown UID.
    if owners := [owner for owner in saved.get("ownerReferences", ()) if owner["uid"] in uids]:
        metadata["ownerReferences"] = [owner | {"uid": uids[owner["uid"]]} for owner in owners]
    return metadata


def _saved_status(ref: ResourceRef, saved: Manifest) -> Manifest:
    """Return the part of a status that the controllers cannot compute again."""
    status: Manifest = saved.get("status", {})
    if ref == ZONES:  # A denied Zone must not acquire a domain whose holder was deleted.
        denials = [
            each for each in status.get("conditions", ()) if (each["type"], each["status"]) == ("Accepted", "False")
        ]
        return {"conditions": denials} if denials else {}
    return status if ref in SOURCES else {}


def _with_generation(value: Any, generation: int) -> Any:
    """Replace every observedGeneration, because a recreated object starts at generation 1."""
    if isinstance(value, dict):
        return {
            key: generation if key == "observedGeneration" else _with_generation(item, generation)
            for key, item in value.items()
        }
    return [_with_generation(item, generation) for item in value] if isinstance(value, list) else value


def _merge_units(backup: Objects, live: Objects, removed: set[ObjectKey]) -> Iterator[tuple[ObjectKey, Manifest]]:
    """Yield the ZoneUnits of the restored zones, with the backed-up owners and the newest provider state.

    The live items of the `removed` RecordSets request their deletion.
    """
    live_by_place = _group_by_place(live[ZONE_UNITS])
    for place, saved_parts in _group_by_place(backup[ZONE_UNITS]).items():
        live_parts = live_by_place.get(place, {})
        saved_items = _SavedItems(saved_parts.values())
        states = _provider_states([*saved_parts.values(), *live_parts.values()])
        # The name of a pruned part can be in use again. Its deletion must not be repeated on the new part.
        reused = {key: unit for key, unit in live_parts.items() if key in saved_parts and _is_pruned(saved_parts[key])}
        for key, unit in (live_parts | saved_parts | reused).items():
            current = live_parts.get(key, {"spec": {}})
            items = items_of(saved_parts[key]) if key in saved_parts else []
            items += saved_items.select_later(items_of(current), removed)
            spec = unit["spec"] | {"recordSets": items, "withdrawals": current["spec"].get("withdrawals")}
            newest = current.get("status") or without(unit.get("status", {}), "withdrawals")
            if needs_new_zone(unit, current):
                newest = without(newest, "zone", "provider")
            status = _without_conditions(newest) | {"recordSets": _take_states(states, items)}
            yield key, unit | {"spec": spec, "status": status}


def _group_by_place(units: dict[ObjectKey, Manifest]) -> dict[ObjectKey, dict[ObjectKey, Manifest]]:
    groups: dict[ObjectKey, dict[ObjectKey, Manifest]] = {}
    for key, unit in units.items():
        name = place_name(zone_of_unit(unit).name, unit["spec"]["zone"].get("place"))
        groups.setdefault(key._replace(name=name), {})[key] = unit
    return groups


class _SavedItems:
    """The items of one zone in the backup."""

    def __init__(self, parts: Iterable[Manifest]) -> None:
        self._owners: set[ObjectKey] = set()
        self._types_by_name: dict[str, set[str]] = {}
        for part in parts:
            for item in items_of(part):
                self._owners.add(owner_of(item))
                self._types_by_name.setdefault(item["name"], set()).add(item["type"])

    def select_later(self, live_items: Iterable[Manifest], removed: set[ObjectKey]) -> Iterator[Manifest]:
        """Yield the items that were added after the backup and stay, so that the provider can still delete them."""
        for item in live_items:
            saved_types = self._types_by_name.get(item["name"], set())
            if owner_of(item) in self._owners or item["type"] in saved_types:
                continue  # A restored item takes its place.
            conflicts_with_cname = bool(saved_types) and "CNAME" in {item["type"], *saved_types}
            if owner_of(item) in removed:
                yield item | {"deletionRequested": True}
            elif not conflicts_with_cname:
                yield item


def _provider_states(parts: Iterable[Manifest]) -> dict[tuple[str, str], Manifest]:
    """Return the last status entry with provider state for each name and type.

    The key is not the owner, so that a restored RecordSet takes over the record IDs of the one that replaced it.
    """
    states = {}
    for part in parts:
        results = results_of(part)
        for item in sorted(items_of(part), key=is_being_deleted):
            result = results.get(owner_of(item), {})
            if result.get("provider") and not result.get("deletionCompleted"):
                states[item["name"], item["type"]] = without(result, "conditions", "cause")
    return states


def _take_states(states: dict[tuple[str, str], Manifest], items: Iterable[Manifest]) -> list[Manifest]:
    """Return status entries for `items`, and remove them from `states` so that each has one owner."""
    entries = []
    # During a replacement, two items have the same record. The one that is being deleted keeps its state.
    for item in sorted(items, key=is_being_deleted, reverse=True):
        state = states.pop((item["name"], item["type"]), None)
        if state:
            owner = {field: item[field] for field in ("recordSetNamespace", "recordSetName")}
            entries.append(state | owner)
    return entries


def _without_conditions(status: Manifest) -> Manifest:
    """Remove what describes the earlier spec, so that nothing counts as programmed until the provider has run."""
    status = without(status, "conditions", "observedGeneration")
    if "zone" in status:
        status["zone"] = without(status["zone"], "conditions")
    return status


def _can_revive(ref: ResourceRef, current: Manifest, saved: Manifest) -> bool:
    """Return whether a terminating object can be recreated at once. Its records stay, because the ZoneUnits do."""
    if ref not in _IDENTIFYING_FIELDS or not _is_terminating(current) or _is_terminating(saved):
        return False
    has_only_our_finalizers = _REVIVABLE_FINALIZERS.issuperset(current["metadata"].get("finalizers", ()))
    is_same = all(current["spec"][field] == saved["spec"][field] for field in _IDENTIFYING_FIELDS[ref])
    return has_only_our_finalizers and is_same


def _is_terminating(obj: Manifest) -> bool:
    return "deletionTimestamp" in obj["metadata"]


def _is_pruned(unit: Manifest) -> bool:
    return _is_terminating(unit) and bool(unit["spec"].get("part")) and not items_of(unit)
