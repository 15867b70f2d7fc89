"""A fake API server for HostedZones, and builders for HostedZone objects."""

from collections.abc import Mapping, Sequence
from typing import Any

from aiohttp import web

from lib.zonemodel.hosted_zone import SOA, HostedRecordSet, HostedZoneSpec, NameServer, Page, PageRef, Source, Transfer
from lib.zonemodel.name import Fqdn
from lib.zonemodel.snapshot import page_name, record_sets_digest, snapshot_digest
from server.sources.hosted.manifest import HOSTED_ZONES
from tests.lib.kube.fake_api import FakeApi, Json, Request, error_response
from tests.lib.zonemodel.pages import paginate

COLLECTION = HOSTED_ZONES.path()
NAMESPACE = "team"
SOA_VALUES = SOA(mname="ns1.example.net", rname="admin.example.net", minimum=60)
NAME_SERVERS = (NameServer(name="ns1.example.net"),)


class FakeHostedApi(FakeApi):
    """A fake API that supports server-side apply and JSON patch on `status.servers`."""

    def _handle_object(self, request: Request, collection: str, namespace: str, name: str) -> web.Response:
        old = self._objects.get(collection, {}).get((namespace, name))
        kind = request.headers.get("Content-Type", "")
        if request.method != "PATCH" or old is None:
            return super()._handle_object(request, collection, namespace, name)
        assert request.path.endswith("/status"), f"{request.path}: the name server must only write status"
        servers = list(old.get("status", {}).get("servers", ()))
        try:
            changed = (_server_side_apply if "apply-patch" in kind else _apply_json_patch)(servers, request.body)
        except LookupError as error:
            return error_response(422, "Invalid", str(error), name=name)
        if changed == servers:
            return web.json_response(old)
        return web.json_response(self.put(collection, {**old, "status": {"servers": changed}}))

    def write(self, obj: Json) -> Json:
        return self.put(COLLECTION, obj)

    def delete(self, name: str) -> None:
        self.remove(COLLECTION, NAMESPACE, name)

    def servers(self, name: str) -> dict[str, Json]:
        """Return a HostedZone's status entries by server name."""
        found = self.stored(COLLECTION, NAMESPACE, name).get("status", {}).get("servers", ())
        return {entry["name"]: entry for entry in found}

    def reported(self, name: str, field: str) -> object:
        """Return a field of the status entry of pod-a, or None before its first report."""
        return self.servers(name).get("pod-a", {}).get(field)

    @property
    def writes(self) -> list[Request]:
        return [request for request in self.requests if request.method != "GET"]


def _server_side_apply(servers: list[Json], body: Mapping[str, Any]) -> list[Json]:
    (entry,) = body["status"]["servers"]
    others = [each for each in servers if each["name"] != entry["name"]]
    if len(others) == len(servers):
        return [*servers, entry]
    return [entry if each["name"] == entry["name"] else each for each in servers]


def _apply_json_patch(servers: list[Json], operations: Sequence[Mapping[str, Any]]) -> list[Json]:
    changed = list(servers)
    for operation in operations:
        index = int(operation["path"].removeprefix("/status/servers/"))
        if operation["op"] == "test" and changed[index] != operation["value"]:
            raise LookupError("test failed")
        if operation["op"] == "remove":
            del changed[index]
    return changed


def a(name: str, *addresses: str, ttl: int = 300) -> HostedRecordSet:
    return HostedRecordSet.model_validate({"name": name, "type": "A", "ttl": ttl, "a": {"addresses": addresses}})


def txt(name: str, *values: str) -> HostedRecordSet:
    return HostedRecordSet.model_validate({"name": name, "type": "TXT", "ttl": 300, "txt": {"values": values}})


def cname(name: str, target: str) -> HostedRecordSet:
    return HostedRecordSet.model_validate({"name": name, "type": "CNAME", "ttl": 300, "cname": {"target": target}})


def manifest(
    name: str,
    *record_sets: HostedRecordSet,
    domain: str | None = None,
    serial: int = 1,
    created: str = "2026-01-01T00:00:00Z",
    name_servers: tuple[NameServer, ...] = NAME_SERVERS,
    digest: str | None = None,
) -> Json:
    """Build a HostedZone with inline record sets. `digest` overrides the computed digest."""
    apex = Fqdn(domain or f"{name}.example")
    pages = [record_sets_digest(record_sets)] if record_sets else []
    spec = _spec(
        apex, serial, name_servers, digest or snapshot_digest(apex, SOA_VALUES, name_servers, Transfer(), pages)
    )
    return _object(name, spec.model_copy(update={"record_sets": record_sets}), serial, created)


def paged_manifest(
    name: str, *record_sets: HostedRecordSet, count: int = 2, serial: int = 1
) -> tuple[Json, list[Json]]:
    """Build a HostedZone manifest and the pages that contain its record sets."""
    apex = Fqdn(f"{name}.example")
    chunks = {record_sets_digest(chunk): chunk for chunk in paginate(record_sets, count)}
    spec = _spec(apex, serial, NAME_SERVERS, snapshot_digest(apex, SOA_VALUES, NAME_SERVERS, Transfer(), chunks))
    refs = tuple(PageRef(name=page_name(name, digest), digest=digest) for digest in chunks)
    pages = [
        _object(page_name(name, digest), HostedZoneSpec(page=Page(zone=name, digest=digest, record_sets=chunk)), 1)
        for digest, chunk in chunks.items()
    ]
    return _object(name, spec.model_copy(update={"pages": refs}), serial), pages


def _spec(apex: Fqdn, serial: int, name_servers: tuple[NameServer, ...], digest: str) -> HostedZoneSpec:
    source = Source(name="unit", uid="unit-uid", generation=serial)
    return HostedZoneSpec(
        domain_name=apex,
        source=source,
        serial=serial,
        soa=SOA_VALUES,
        name_servers=name_servers,
        transfer=Transfer(),
        digest=digest,
    )


def _object(name: str, spec: HostedZoneSpec, generation: int, created: str = "2026-01-01T00:00:00Z") -> Json:
    return {
        "apiVersion": HOSTED_ZONES.api_version,
        "kind": HOSTED_ZONES.kind,
        "metadata": {"namespace": NAMESPACE, "name": name, "generation": generation, "creationTimestamp": created},
        "spec": spec.dump(),
    }
