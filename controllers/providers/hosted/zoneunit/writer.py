"""API operations on HostedZone objects. Updates carry preconditions, so a concurrent change raises Conflict."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import orjson
import structlog

from controllers.api.group import HOSTED_ZONES, ZONE_UNITS
from controllers.api.patch import PatchOperation, resource_version_precondition
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.zoneunit.layout import PagePlan, SnapshotLayout
from controllers.providers.hosted.zoneunit.view import HostedObject, ManifestObject, PageObject, parse_hosted_object
from controllers.runtime.writes import Patch, run_concurrently, send_patch
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Conflict, KubeError, NotFound
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hosted_zone import (
    DEFAULT_SERVER_GROUP,
    HostedRecordSet,
    HostedZoneSpec,
    Page,
    SecondaryState,
    Source,
    group_labels,
)
from lib.zonemodel.snapshot import MissingPages, Snapshot, SnapshotError, assemble, record_sets_digest

_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ManifestPlan:
    """The content of a manifest. Only `layout` is covered by the snapshot's digest."""

    layout: SnapshotLayout
    serial: int
    serial_offset: int | None
    annotations: Mapping[str, str]
    soa_signatures: Sequence[str]
    group: str = DEFAULT_SERVER_GROUP
    secondary: SecondaryState | None = None


@dataclass(frozen=True, slots=True)
class DamagedSnapshot:
    """What remains of a snapshot that lacks pages or does not match its digest."""

    record_sets: tuple[HostedRecordSet, ...]

    @classmethod
    def salvage(cls, spec: HostedZoneSpec, pages: Mapping[str, Page]) -> DamagedSnapshot:
        """Collect the record sets of the pages that match their digests."""
        record_sets: list[HostedRecordSet] = []
        for ref in spec.pages:
            page = pages.get(ref.name)
            if page is not None and record_sets_digest(page.record_sets) == ref.digest:
                record_sets += page.record_sets
        return cls(tuple(record_sets))


class HostedZoneWriter:
    """API operations on HostedZones. Failures raise KubeError."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._replaced: dict[ObjectKey, ObjectMeta] = {}
        """The manifests whose spec this writer has replaced, until the event arrives. It often precedes the response."""
        self._created_pages: dict[ObjectKey, set[str]] = {}
        self._deleted_pages: dict[ObjectKey, set[str]] = {}

    def start_reconcile(self, zone: ObjectKey) -> None:
        """Forget the pages that the zone's last reconcile wrote. An event that arrives this late needs a reconcile."""
        self._created_pages.pop(zone, None)
        self._deleted_pages.pop(zone, None)

    def take_echo(self, key: ObjectKey, old: HostedObject | None, new: HostedObject | None) -> bool:
        """Return whether an event only shows this writer's change to a page or a manifest. Call this for every event."""
        replaced = self._replaced.pop(key, None)
        if old is None and isinstance(new, PageObject):
            return key.name in self._created_pages.get(new.zone_key, ())
        if new is None and isinstance(old, PageObject):
            return key.name in self._deleted_pages.get(old.zone_key, ())
        if replaced is None or not isinstance(old, ManifestObject) or not isinstance(new, ManifestObject):
            return False
        is_next_spec = (new.meta.uid, new.meta.generation) == (replaced.uid, replaced.generation + 1)
        return (
            is_next_spec and not new.meta.deleting and (new.servers, new.meta.labels) == (old.servers, old.meta.labels)
        )

    async def fetch(self, key: ObjectKey) -> dict[str, Any]:
        """Fetch a HostedZone including its record sets, or raise NotFound."""
        return await self._client.get(HOSTED_ZONES, name=key.name, namespace=key.namespace)

    async def fetch_snapshot(self, manifest: ManifestObject) -> Snapshot | DamagedSnapshot:
        """Fetch a manifest's snapshot. Raises Conflict if the manifest has changed."""
        key = manifest.meta.key
        try:
            spec = await self._fetch_spec(key)
        except NotFound as error:
            raise Conflict(f"HostedZone {key} was deleted") from error
        if spec.digest != manifest.spec.digest:
            raise Conflict(f"HostedZone {key} has changed")

        pages: dict[str, Page] = {}

        async def fetch_page(name: str) -> None:
            with suppress(NotFound):
                page = (await self._fetch_spec(ObjectKey(key.namespace, name))).page
                if page is not None:
                    pages[name] = page

        # After a restart, no change to the zone is published before this is done.
        await run_concurrently(fetch_page(ref.name) for ref in spec.pages)
        try:
            snapshot = assemble(spec, pages)
        except SnapshotError as error:
            _log.warning("Published snapshot is invalid", zone=str(key), error=str(error))
            return DamagedSnapshot.salvage(spec, pages)
        if isinstance(snapshot, MissingPages):
            _log.warning("Published snapshot is incomplete", zone=str(key), missing=len(snapshot.names))
            return DamagedSnapshot.salvage(spec, pages)
        return snapshot

    async def _fetch_spec(self, key: ObjectKey) -> HostedZoneSpec:
        return HostedZoneSpec.model_validate((await self.fetch(key))["spec"])

    async def create_page(self, key: ObjectKey, owner: ZoneUnit, page: PagePlan, group: str) -> None:
        """Create a page, or reuse an identical one. Raises KubeError if another object has its name."""
        spec = {
            "page": {
                "zone": key.name,
                "digest": page.digest,
                "recordSets": [orjson.Fragment(entry.json) for entry in page.entries],
            }
        }
        self._created_pages.setdefault(key, set()).add(page.name)
        try:
            await self._client.create(
                HOSTED_ZONES, _build_object(key.namespace, page.name, owner, spec, labels=group_labels(group))
            )
        except AlreadyExists:
            obj = await self.fetch(ObjectKey(key.namespace, page.name))
            parsed = parse_hosted_object(obj)
            if not isinstance(parsed, PageObject) or parsed.digest != page.digest:
                raise _name_conflict_error(parsed) from None

    async def publish(
        self, key: ObjectKey, owner: ZoneUnit, plan: ManifestPlan, previous: ManifestObject | None
    ) -> ManifestObject:
        """Create the manifest or replace `previous`. The snapshot's pages must already exist."""
        spec, annotations = _build_spec(owner, plan), plan.annotations
        if previous is None:
            obj = await self._create_manifest(
                key,
                _build_object(
                    key.namespace, key.name, owner, spec, annotations=annotations, labels=group_labels(plan.group)
                ),
            )
        else:
            operations = _build_replace_patch(previous, owner, spec)
            operations.append({"op": "add", "path": "/metadata/annotations", "value": annotations})
            obj = await self._replace_manifest(previous.meta, operations)
        parsed = parse_hosted_object(obj)
        assert isinstance(parsed, ManifestObject), "a manifest must not have spec.page"
        return parsed

    async def _replace_manifest(self, previous: ObjectMeta, operations: Sequence[dict[str, Any]]) -> dict[str, Any]:
        self._replaced[previous.key] = previous
        has_new_spec = False
        try:
            obj = await send_patch(self._client, Patch(HOSTED_ZONES, previous.key, operations))
            has_new_spec = obj["metadata"]["generation"] != previous.generation
        except NotFound as error:
            raise Conflict(error.message, code=error.code, reason=error.reason) from error
        finally:
            if not has_new_spec:  # The next generation will be another client's.
                self._replaced.pop(previous.key, None)
        return obj

    async def _create_manifest(self, key: ObjectKey, manifest: Mapping[str, Any]) -> dict[str, Any]:
        try:
            return await self._client.create(HOSTED_ZONES, manifest)
        except AlreadyExists:
            parsed = parse_hosted_object(await self.fetch(key))
            if isinstance(parsed, ManifestObject):
                raise
            raise _name_conflict_error(parsed) from None

    async def delete_unused_page(self, page: PageObject) -> None:
        """Like `delete`, but the event causes no reconcile, because no snapshot refers to the page."""
        self._deleted_pages.setdefault(page.zone_key, set()).add(page.meta.name)
        await self.delete(page.meta)

    async def delete(self, meta: ObjectMeta) -> None:
        """Delete a HostedZone unless it has already been deleted or recreated."""
        with suppress(NotFound, Conflict):
            await self._client.delete(HOSTED_ZONES, name=meta.name, namespace=meta.namespace, uid=meta.uid)


def _name_conflict_error(parsed: HostedObject) -> KubeError:
    kind = f"a page of {parsed.zone_key}" if isinstance(parsed, PageObject) else f"the snapshot of {parsed.zone_key}"
    return KubeError(f"HostedZone {parsed.meta.key} already exists and is {kind}")


def _build_object(
    namespace: str, name: str, owner: ZoneUnit, spec: Mapping[str, Any], **metadata: object
) -> dict[str, Any]:
    return {
        "apiVersion": HOSTED_ZONES.api_version,
        "kind": HOSTED_ZONES.kind,
        "metadata": {"namespace": namespace, "name": name, "ownerReferences": [owner_reference(owner)], **metadata},
        "spec": spec,
    }


def owner_reference(owner: ZoneUnit) -> dict[str, Any]:
    return {
        "apiVersion": ZONE_UNITS.api_version,
        "kind": ZONE_UNITS.kind,
        "name": owner.meta.name,
        "uid": owner.meta.uid,
        "controller": True,
    }


def _build_spec(owner: ZoneUnit, plan: ManifestPlan) -> dict[str, Any]:
    layout, header = plan.layout, plan.layout.header
    spec: dict[str, Any] = {
        "domainName": header.domain_name,
        "source": Source(name=owner.meta.name, uid=owner.meta.uid, generation=owner.meta.generation).dump(),
        "serial": plan.serial,
        "soa": header.soa.dump(),
        "nameServers": [server.dump() for server in header.name_servers],
        "transfer": header.transfer.dump(),
        "digest": layout.digest,
    }
    if plan.soa_signatures:
        spec["soaSignatures"] = plan.soa_signatures
    if plan.secondary is not None:
        spec["secondary"] = plan.secondary.dump()
    if plan.serial_offset is not None:
        spec["serialOffset"] = plan.serial_offset
    if layout.page_count:
        spec["pages"] = [{"name": page.name, "digest": page.digest} for page in layout.pages]
    else:
        spec["recordSets"] = [orjson.Fragment(entry.json) for entry in layout.inline]
    return spec


def _build_replace_patch(previous: ManifestObject, owner: ZoneUnit, spec: Mapping[str, Any]) -> list[PatchOperation]:
    """Build a patch conditional on digest and serial, because server status updates change the resourceVersion."""
    operations: list[PatchOperation] = [{"op": "test", "path": "/metadata/uid", "value": previous.meta.uid}]
    if previous.spec.digest is None or previous.spec.serial is None:  # not written by this controller
        operations = [resource_version_precondition(previous.meta.resource_version)]
    else:
        operations.append({"op": "test", "path": "/spec/digest", "value": previous.spec.digest})
        operations.append({"op": "test", "path": "/spec/serial", "value": previous.spec.serial})
    operations.append({"op": "replace", "path": "/spec", "value": spec})
    if owner.meta.uid not in previous.meta.owner_uids:
        operations.append({"op": "add", "path": "/metadata/ownerReferences", "value": [owner_reference(owner)]})
    return operations
