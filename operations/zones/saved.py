"""The copy that `zone delete` keeps of a zone, so that `zone undelete` can bring it back.

Each namespace's objects are stored in Secrets of that namespace. The Zone's namespace also has its generated ZoneClass,
its TSIG key and its history. DNSSEC keys are not copied, because deleting a Zone leaves them where they are.

Whoever can write a namespace's Secrets can forge a copy, so one is trusted only with its own zone and namespace.
Its ID is bound to the Zone's key, and the part in the Zone's namespace has the digests of the other parts.
That part has the Zone and its ZoneClass, so its own digest is kept out of reach (see `seal`).
"""

from __future__ import annotations

import gzip
import hashlib
import zlib
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from itertools import count
from typing import Any, Final

import orjson

from controllers.api.condition import Reason
from controllers.api.delegation import DELEGATION_EXPIRES_ANNOTATION, DELEGATION_TTL_ANNOTATION
from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.group import (
    CONFIRM_CHANGE,
    DELETED_BY_ANNOTATION,
    GROUP,
    KEEP_RECORDS,
    MOVE_TO,
    RECORD_SETS,
    SECRETS,
    UNDELETE,
    ZONE_CLASSES,
    ZONES,
)
from controllers.api.managed_by import find_tool
from controllers.api.move import MoveStep
from controllers.api.record_set import RecordSetSpec
from controllers.api.translation import translate_exactly
from controllers.api.undeletion import FORMER_HOLDERS
from controllers.api.zone import count_switched, pending_move
from controllers.api.zone_history import ZONE_HISTORIES, archive_name
from controllers.core.providercontract.field import is_subdomain
from kube.client import Client
from kube.errors import AlreadyExists, Forbidden, NotFound, ResourceNotServed
from kube.objects import ObjectKey, ResourceRef
from kube.timestamp import format_now, parse_time, utc_now
from operations.change.builder import DEDICATED_ANNOTATION
from operations.output.errors import CommandError
from operations.output.notices import warn
from operations.read.connection import RFC2136_IDENTITIES
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.objects import StoredZone
from operations.read.store import Record
from operations.zones.connection import uses_own_server
from operations.zones.holders import list_holders
from operations.zones.seal import read_seal, seal_annotation, write_seal
from operations.zones.tsig import secret_key_of
from zonemodel.name import validate_domain_name

RETENTION: Final = timedelta(days=7)
SAVED_LABEL: Final = f"{GROUP}/deleted-zone"
"""Marks the Secrets of a copy. The value is the copy's ID."""
PART_BYTES: Final = 700 * 1024
"""The compressed data in one Secret. The API server allows 1 MiB."""
MAX_EXPANDED_BYTES: Final = 128 * 1024 * 1024
_NAME: Final = f"{GROUP}/zone-name"
_UID: Final = f"{GROUP}/zone-uid"
_DOMAIN: Final = f"{GROUP}/zone-domain"
_DELETED_AT: Final = f"{GROUP}/deleted-at"
_ENTRY: Final = "objects.json.gz"


@dataclass(frozen=True, slots=True)
class SavedZone:
    """A deleted zone that can still be restored."""

    key: ObjectKey
    domain: str
    id: str
    deleted_at: datetime

    @property
    def expires_at(self) -> datetime:
        return self.deleted_at + RETENTION


@dataclass(frozen=True, slots=True)
class SavedObjects:
    """The manifests of a copy. `dependencies` are created before the Zone, and `problems` say what is missing.

    Attributes:
        holders: The result of `list_holders` at the deletion.
        is_sealed: Whether the copy is known to be unaltered.
    """

    zone: StoredZone
    dependencies: Sequence[tuple[ResourceRef, Manifest]]
    record_sets: Sequence[Manifest]
    histories: Sequence[Manifest]
    namespaces: Sequence[str]
    problems: Sequence[str]
    holders: Sequence[str]
    is_sealed: bool


def copy_id(zone: StoredZone) -> str:
    """Return the ID of a Zone's copy. It differs for each Zone that has had the name."""
    return _build_id(zone.key, zone.meta.uid)


def _build_id(key: ObjectKey, uid: str) -> str:
    return _digest(f"{key}/{uid}".encode())[:16]


def _digest(text: bytes) -> str:
    return hashlib.sha256(text).hexdigest()


def as_new(ref: ResourceRef, obj: Mapping[str, Any]) -> Manifest:
    """Return an object without its status, server-set metadata and the annotations that concern its deletion."""
    old = obj["metadata"]
    metadata = {name: old[name] for name in ("namespace", "name", "labels", "ownerReferences") if name in old}
    dropped: tuple[str, ...] = (UNDELETE, CONFIRM_CHANGE, KEEP_RECORDS, MOVE_TO, DELETED_BY_ANNOTATION)
    dropped += (DELEGATION_TTL_ANNOTATION, DELEGATION_EXPIRES_ANNOTATION, FORMER_HOLDERS)
    metadata["annotations"] = {name: text for name, text in old.get("annotations", {}).items() if name not in dropped}
    body = "data" if ref == SECRETS else "spec"
    return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, body: obj[body]}


async def read_histories(client: Client, zone: ObjectKey) -> list[Manifest]:
    """Return a Zone's ZoneHistories without their owner, as far as the user can read them."""
    found = []
    for name in (archive_name(zone.name), zone.name):
        with suppress(Forbidden, NotFound, ResourceNotServed):
            found.append(as_new(ZONE_HISTORIES, await client.get(ZONE_HISTORIES, namespace=zone.namespace, name=name)))
            found[-1]["metadata"].pop("ownerReferences", None)
    return found


async def find_unsaved_namespaces(client: Client, zone: StoredZone, records: Sequence[Record]) -> list[str]:
    """Return the namespaces in which the user cannot store a copy."""
    unsaved = []
    for namespace in _by_namespace(zone, records):
        try:
            await client.create(SECRETS, _build_secret(namespace, "check", 0, b"", {}), dry_run=True)
        except AlreadyExists:
            continue  # The request was authorized, which is all that it was to show.
        except Forbidden:
            unsaved.append(namespace)
    return unsaved


def _by_namespace(zone: StoredZone, records: Sequence[Record]) -> dict[str, list[Record]]:
    """Group the records to save, oldest first. Sources write theirs again, and the loser of a conflict must not win."""
    groups: dict[str, list[Record]] = {zone.meta.namespace: []}
    for each in sorted(records, key=lambda each: each.meta.creation_timestamp):
        if not (each.owner and each.owner.is_source) and each.status != Reason.RECORD_SET_CONFLICT:
            groups.setdefault(each.key.namespace, []).append(each)
    return groups


async def save_zone(
    client: Client, zone: StoredZone, records: Sequence[Record], unsaved: Sequence[str], *, keeps_records: bool
) -> None:
    """Store a copy in all namespaces but the `unsaved` ones, and delete expired copies. Raises KubeError.

    `keeps_records` means that the provider will still have the records, so that they must be adopted.
    """
    key, identifier = zone.key, copy_id(zone)
    if key.namespace in unsaved:
        return
    is_saved = any(each.id == identifier for each in await list_saved_zones(client, key.namespace, prune=True))
    if is_saved and zone.deleting:
        return  # This continues an earlier deletion, whose copy has the records that are gone by now.

    adoption = _find_adoption(zone) if keeps_records else None
    contents: dict[str, Manifest] = {}
    for namespace, own in _by_namespace(zone, records).items():
        if namespace not in unsaved:
            contents[namespace] = {"recordSets": [_saved_record(zone, each, adoption, keeps_records) for each in own]}
    destination = _at_destination(zone)
    main = contents.pop(key.namespace) | {
        "zone": _saved_zone(zone, adoption),
        "holders": list_holders(records),
        **await _read_dependencies(client, zone),
        "destination": await _read_dependencies(client, destination) if destination else None,
        "histories": await read_histories(client, key),
        "digests": {namespace: _digest(orjson.dumps(content)) for namespace, content in contents.items()},
    }
    now = {_DELETED_AT: format_now()}
    for namespace, content in contents.items():
        try:
            await _write(client, namespace, identifier, content, now)
        except (AlreadyExists, Forbidden) as error:  # A tenant's Secrets or quota must not prevent the deletion.
            warn(f"the records of namespace {namespace} cannot be undeleted: {error.message}")
    marks = {_NAME: key.name, _UID: zone.meta.uid, _DOMAIN: zone.domain}
    await write_seal(client, key, _digest(orjson.dumps(main)), utc_now() + RETENTION)
    await _write(client, key.namespace, identifier, main, now | marks)


def _at_destination(zone: StoredZone) -> StoredZone | None:
    move = pending_move(zone)
    return replace(zone, spec=zone.spec.at(move)) if move and move.step is not MoveStep.CANCEL else None


async def _read_dependencies(client: Client, zone: StoredZone) -> Manifest:
    """Return the generated objects that a Zone needs at one place."""
    has_identity = uses_own_server(zone)
    has_key = has_identity or zone.spec.secondary is not None
    return {
        "zoneClass": await _read_generated(client, ZONE_CLASSES, zone.class_key),
        "tsig": await _read_generated(client, SECRETS, _tsig_key(zone)) if has_key else None,
        "identity": await _read_generated(client, RFC2136_IDENTITIES, zone.class_key) if has_identity else None,
    }


def _load_dependencies(content: Manifest, zone: StoredZone) -> Iterator[tuple[ResourceRef, Manifest]]:
    """Yield the result of `_read_dependencies` in the order of creation. Raises ValueError if it has other objects."""
    for name, ref, key in (
        ("tsig", SECRETS, _tsig_key(zone)),
        ("identity", RFC2136_IDENTITIES, zone.class_key),
        ("zoneClass", ZONE_CLASSES, zone.class_key),
    ):
        if content.get(name) and key.namespace == zone.key.namespace:
            yield ref, _require_key(as_new(ref, content[name]), key)


def _find_adoption(zone: StoredZone) -> Manifest | None:
    from operations.read.providers import find_registration  # The registry is slow to import.

    provider = find_registration(zone.spec.provider.name)
    if provider is None:
        return None
    if provider.record_adoption:
        return dict(provider.record_adoption)
    # Cloudflare takes a rule for matching in place of the records' IDs.
    return {"enabled": True, "match": "Targets"} if provider.zone_adoption_key else None


def _saved_zone(zone: StoredZone, adoption: Manifest | None) -> Manifest:
    manifest = as_new(ZONES, zone.manifest)
    if _at_destination(zone):  # With Finish, a new Zone would start at a destination that it has never reached.
        *earlier, last = manifest["spec"]["moves"]
        manifest["spec"] = manifest["spec"] | {"moves": [*earlier, last | {"step": MoveStep.PREPARE.value}]}
    if adoption:  # Generated RecordSets are not saved. Their successors will find the records at the provider.
        manifest["metadata"]["annotations"][ADOPTION_ANNOTATION] = "enabled"
        manifest["spec"] = _with_zone_adoption(zone, manifest["spec"])
    return manifest


def _with_zone_adoption(zone: StoredZone, spec: Manifest) -> Manifest:
    """Return a Zone's spec with the ID of the kept zone at its active place, if the provider has such IDs."""
    from operations.read.providers import find_registration  # The registry is slow to import.

    provider, reported = find_registration(zone.spec.provider.name), zone.status.provider
    adoption = provider.adoption_of(reported.data or {}) if provider and reported else None
    if adoption is None:
        return spec
    switched = count_switched(zone.spec, zone.status)
    if not switched:
        return {"adoption": adoption} | spec
    moves = list(spec["moves"])
    moves[switched - 1] = {"adoption": adoption} | moves[switched - 1]
    return spec | {"moves": moves}


def _saved_record(zone: StoredZone, record: Record, adoption: Manifest | None, keeps_records: bool) -> Manifest:
    manifest = as_new(RECORD_SETS, record.manifest)
    spec = dict(manifest["spec"])
    if not keeps_records:
        spec.pop("adoption", None)  # Nothing will be left to adopt.
    elif adoption and not record.disabled:
        spec = _with_adoption(zone, record, adoption)
    return manifest | {"spec": spec}


def _with_adoption(zone: StoredZone, record: Record, adoption: Manifest) -> Manifest:
    """Return a spec that adopts the kept records. Only a RecordSet that names the active provider can do that."""
    spec: Manifest = record.manifest["spec"]
    if record.provider_name == zone.spec.provider.name:
        return {"adoption": adoption} | spec
    translated = translate_exactly(RecordSetSpec.model_validate(spec), zone.spec.provider)
    if translated is None or find_tool(record.manifest["metadata"]):  # The tool could not apply its manifest again.
        return spec
    return translated.dump() | {"adoption": adoption}


async def _read_generated(client: Client, ref: ResourceRef, key: ObjectKey) -> Manifest | None:
    """Return an object that `zone create` made for the Zone, and that is therefore deleted with it."""
    with suppress(Forbidden, NotFound):
        found = await client.get(ref, **key._asdict())
        if DEDICATED_ANNOTATION in found["metadata"].get("annotations", {}):
            return as_new(ref, found)
    return None


def _tsig_key(zone: StoredZone) -> ObjectKey:
    return secret_key_of(zone.class_key if uses_own_server(zone) else zone.key)


def _secret_name(identifier: str, part: int) -> str:
    return f"deleted-zone-{identifier}-{part}"


def _build_secret(namespace: str, identifier: str, part: int, data: bytes, annotations: Mapping[str, str]) -> Manifest:
    name, labels = _secret_name(identifier, part), {SAVED_LABEL: identifier}
    return {
        "apiVersion": SECRETS.api_version,
        "kind": SECRETS.kind,
        "metadata": {"namespace": namespace, "name": name, "labels": labels, "annotations": annotations},
        "data": {_ENTRY: b64encode(data).decode()},
    }


async def _write(client: Client, namespace: str, identifier: str, content: Manifest, marks: Mapping[str, str]) -> None:
    await discard_copy(client, identifier, [namespace])
    data = gzip.compress(orjson.dumps(content), mtime=0)
    for part, start in enumerate(range(0, len(data), PART_BYTES)):
        await client.create(
            SECRETS, _build_secret(namespace, identifier, part, data[start : start + PART_BYTES], marks)
        )


async def discard_copy(client: Client, identifier: str, namespaces: Sequence[str]) -> None:
    """Delete a copy's Secrets, as far as the user may."""
    for namespace in namespaces:
        with suppress(Forbidden, NotFound):
            listed = await client.list(SECRETS, namespace=namespace, label_selector=f"{SAVED_LABEL}={identifier}")
            for each in listed.items:
                await client.delete(SECRETS, **ObjectKey.parse(each)._asdict())


async def list_saved_zones(client: Client, namespace: str, *, prune: bool = False) -> list[SavedZone]:
    """Return the copies that have not expired, newest first, of all namespaces or else of `namespace`.

    With `prune`, the expired ones are deleted, so that no timer is needed.
    """
    secrets: Sequence[Manifest] = ()
    for scope in ("", namespace):
        with suppress(Forbidden):
            secrets = (await client.list(SECRETS, namespace=scope, label_selector=SAVED_LABEL)).items
            break
    saved = set()
    for each in secrets:
        key, marks = ObjectKey.parse(each), each["metadata"].get("annotations", {})
        if (deleted_at := parse_time(marks.get(_DELETED_AT))) is None:
            continue
        identifier, age = each["metadata"]["labels"][SAVED_LABEL], utc_now() - deleted_at
        if age >= RETENTION and prune:
            with suppress(Forbidden, NotFound):
                await client.delete(SECRETS, **key._asdict())
        # A time in the future would never expire. A day allows for the clocks of different machines.
        if -timedelta(days=1) < age < RETENTION and _is_main_part(key.namespace, identifier, marks):
            saved.add(SavedZone(key._replace(name=marks[_NAME]), marks[_DOMAIN], identifier, deleted_at))
    return sorted(saved, key=lambda each: (each.deleted_at, each.id), reverse=True)


def _is_main_part(namespace: str, identifier: str, marks: Mapping[str, str]) -> bool:
    """Return whether a Secret's annotations describe a Zone of its own namespace, and the one that its ID stands for."""
    name, uid, domain = (marks.get(each, "") for each in (_NAME, _UID, _DOMAIN))
    is_valid = is_subdomain(name) and not validate_domain_name(domain)
    return is_valid and identifier == _build_id(ObjectKey(namespace, name), uid)


_DAMAGED: Final = (NotFound, ValueError, LookupError, TypeError, AttributeError, zlib.error)
"""What reading a copy raises if it is incomplete or was edited."""


async def load_zone(client: Client, saved: SavedZone) -> SavedObjects:
    """Read a copy. Another namespace's part fails alone. Raises CommandError or KubeError."""
    key = saved.key
    try:
        main_text = await _read(client, key.namespace, saved.id)
        main = orjson.loads(main_text)
        holders = list(map(str, main.get("holders", ())))
        zone = StoredZone.parse(_require_key(as_new(ZONES, main["zone"]), key))
        if zone.domain != saved.domain:
            raise ValueError("it has another domain")
        dependencies = list(_load_dependencies(main, zone))
        if destination := _at_destination(zone):
            dependencies += _load_dependencies(main.get("destination") or {}, destination)
        archive = key._replace(name=archive_name(key.name))
        histories = [_require_key(as_new(ZONE_HISTORIES, each), key, archive) for each in main["histories"]]
        record_sets, tenants = _record_sets_of(main, key.namespace, key), dict(main["digests"].items())
        if not all(map(is_subdomain, tenants)):
            raise ValueError("it has an invalid namespace")
    except _DAMAGED as error:
        raise CommandError(f"the copy of zone {saved.domain} is damaged ({error}); restore it from a backup") from error
    is_sealed = await _verify_seal(client, saved, main_text)
    problems = []
    for namespace, digest in tenants.items():
        try:
            text = await _read(client, namespace, saved.id)
            if _digest(text) != digest:
                raise ValueError("their copy was changed after the deletion")
            record_sets += _record_sets_of(orjson.loads(text), namespace, key)
        except (Forbidden, *_DAMAGED) as error:
            problems.append(f"the records of namespace {namespace} are not restored: {error}")
    return SavedObjects(
        zone, dependencies, record_sets, histories, [*tenants, key.namespace], problems, holders, is_sealed
    )


async def _verify_seal(client: Client, saved: SavedZone, text: bytes) -> bool:
    """Return whether a copy has a seal. Raises CommandError if that is for other content."""
    seal = await read_seal(client, saved.key)
    if seal not in (None, _digest(text)):
        raise CommandError(
            f"the copy of zone {saved.domain} was changed or replaced after the deletion; restore it from a backup",
            f"to review it anyway, remove the annotation {seal_annotation(saved.key)} of namespace {saved.key.namespace}",
        )
    return seal is not None


async def _read(client: Client, namespace: str, identifier: str) -> bytes:
    decompressor, text = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS), b""
    for part in count():
        secret = await client.get(SECRETS, namespace=namespace, name=_secret_name(identifier, part))
        text += decompressor.decompress(b64decode(secret["data"][_ENTRY]), MAX_EXPANDED_BYTES + 1 - len(text))
        if len(text) > MAX_EXPANDED_BYTES:
            raise ValueError("it is too large")
        if decompressor.eof:
            break
    return text


def _require_key(manifest: Manifest, *allowed: ObjectKey) -> Manifest:
    if ObjectKey.parse(manifest) not in allowed:
        raise ValueError(f"{manifest['kind']} {ObjectKey.parse(manifest)} does not belong in it")
    return manifest


def _record_sets_of(content: Manifest, namespace: str, zone: ObjectKey) -> list[Manifest]:
    manifests = [as_new(RECORD_SETS, each) for each in content["recordSets"]]
    for each in manifests:
        if (each["metadata"]["namespace"], zone_ref_key(each)) != (namespace, zone):
            raise ValueError(f"RecordSet {ObjectKey.parse(each)} does not belong in it")
    return manifests
