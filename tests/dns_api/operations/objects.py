"""Objects for the zone `z.test` in the namespace `own`, and functions that script the fake API server."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from aiohttp import web

from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import API_VERSION, ENDPOINT_SLICES, HOSTED_ZONES, SECRETS
from controllers.api.include import INCLUDE_MANAGER
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.zone import BlockCause, BlockedChange
from controllers.api.zone_history import CONTENT_FIELDS
from dns_api.operations.change.builder import DEDICATED_ANNOTATION, ImportTarget
from dns_api.operations.imports import conversion
from dns_api.operations.imports.formats.master_file import read_master_text
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, find_owner
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn
from lib.zonemodel.rrset import ZoneData
from tests.lib.kube.fake_api import FakeApi, Request, error_response

type Run = Callable[..., Awaitable[str]]

DOMAIN = Fqdn("z.test")
HOSTED = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
ROUTE53 = {"name": "route53.dns.appthrust.io", "version": "v1alpha1"}
NS1 = {"name": "ns1.z.test", "addresses": ["192.0.2.53"]}
SECONDARY = {"primaries": ["192.0.2.9"]}

# Metadata
DEDICATED = {"annotations": {DEDICATED_ANNOTATION: DOMAIN}}
GITOPS = {"labels": {"kustomize.toolkit.fluxcd.io/name": "dns"}}
INCLUDED = {"labels": {MANAGED_BY_LABEL: INCLUDE_MANAGER}}
GENERATED = {"ownerReferences": [{"kind": "Service", "name": "web", "uid": "web", "controller": True}]}
DELETING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}

IMPORT_TARGET = ImportTarget("z", None, NamespacedRef(name="c"), ProviderRef(**HOSTED))
SECONDARY_HEAD = "@ 60 SOA ns.example.net. admin 7 1 2 3 4\n@ 60 NS ns.example.net.\n"
OLD_ORPHAN = {"name": "old.z.test", "type": "A", "values": ["192.0.2.7"]}
KEPT_ORPHAN = {"name": "kept.z.test", "type": "A", "values": ["192.0.2.8"], "retained": True}
NO_ORPHANS: Manifest = {"ownerID": "prod"}
ORPHANS = NO_ORPHANS | {"orphanCount": 2, "orphans": [OLD_ORPHAN, KEPT_ORPHAN], "removalToken": "first"}


def status(failed: str = "", reason: str = "Invalid", message: str = "no", **provider_data: Any) -> Manifest:
    """Return a status in which only the condition `failed` is false."""
    conditions = [
        {"type": each, "status": "False", "reason": reason, "message": message}
        if each == failed
        else {"type": each, "status": "True", "reason": each, "message": ""}
        for each in ("Accepted", "Programmed")
    ]
    return {"conditions": conditions, "nameServers": [NS1["name"]], "provider": {"data": provider_data}}


def blocked(change: str = "abc") -> Manifest:
    report = BlockedChange(cause=BlockCause.CHANGE_GUARD, confirmation=change, message="Too many changes.")
    return status("Programmed", message=report.with_instructions()) | {"blockedChange": report.dump()}


SERVED, REJECTED = status(), status("Accepted")


def build(kind: str, key: str, spec: Manifest, meta: Manifest | None = None, state: Manifest = SERVED) -> Manifest:
    namespace, _, name = key.rpartition("/")
    metadata = {"namespace": namespace or "own", "name": name, "uid": key, "resourceVersion": "1", "generation": 1}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata | (meta or {}), "spec": spec, "status": state}


def zone(key: str = "z", meta: Manifest | None = None, state: Manifest = SERVED, **spec: Any) -> Manifest:
    defaults = {"domainName": DOMAIN, "zoneClassRef": {"name": "c"}, "provider": HOSTED}
    return build("Zone", key, defaults | spec, meta, state)


def parsed_zone(key: str = "z", **fields: Any) -> StoredZone:
    return StoredZone.parse(zone(key, **fields))


def zone_class(key: str = "c", meta: Manifest | None = None, provider: Manifest = HOSTED, **values: Any) -> Manifest:
    """Return a class that all namespaces can use. `values` are its parameters."""
    spec = {
        "provider": provider,
        "controllerName": f"{provider['name']}/controller",
        "parameters": {"nameServers": [NS1], **values},
        "allowedZones": {"namespaces": {"from": "All"}},
    }
    return build("ZoneClass", key, spec, meta)


def content(name: str, value: str = "192.0.2.1", kind: str = "A") -> Manifest:
    body = {"A": {"addresses": [value]}, "CNAME": {"target": value}, "TXT": {"values": [value]}}[kind]
    return {"name": name, "type": kind, "ttl": 60, kind.lower(): body}


def record_set(
    key: str, fields: Manifest | None = None, meta: Manifest | None = None, state: Manifest = SERVED
) -> Manifest:
    """Return a RecordSet of `zone()`. By default, it is an A record with the name of the object."""
    spec = {"zoneRef": {"namespace": "own", "name": "z"}, "provider": HOSTED}
    return build("RecordSet", key, spec | (fields or content(key.rpartition("/")[2])), meta, state)


def record(manifest: Manifest) -> Record:
    return Record(manifest, DOMAIN, find_owner(manifest))


def unit(*record_sets: Manifest, zone_name: str = "z", **item_fields: Any) -> Manifest:
    """Return a ZoneUnit that publishes the first generation of some RecordSets."""
    items = [
        {"recordSetNamespace": each["metadata"]["namespace"], "recordSetName": each["metadata"]["name"]}
        | {name: value for name, value in each["spec"].items() if name in CONTENT_FIELDS}
        | {"observedGeneration": 1, **item_fields}
        for each in record_sets
    ]
    refs = {"ref": {"namespace": "own", "name": zone_name}, "zoneClassRef": {"namespace": "own", "name": "c"}}
    of_zone = {"domainName": DOMAIN, "observedGeneration": 1, **refs}
    return build("ZoneUnit", zone_name, {"provider": HOSTED, "zone": of_zone, "recordSets": items}, state={})


def secret(name: str = "z-tsig", meta: Manifest | None = None) -> Manifest:
    return build("Secret", name, {}, meta) | {"data": {"secret": "old"}}


def up_endpoint(group_suffix: str = "") -> Manifest:
    """Return the EndpointSlice that distinguishes `dns-api up` from a cluster."""
    endpoint = {"addresses": ["192.0.2.7"], "targetRef": {"name": f"dns-api-up{group_suffix}"}}
    fields = {"addressType": "IPv4", "endpoints": [endpoint], "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}]}
    return build("EndpointSlice", "dns-api-system/up", {}) | fields


def _collection(kind: str) -> str:
    for ref in (SECRETS, ENDPOINT_SLICES, HOSTED_ZONES):
        if ref.kind == kind:
            return ref.path()
    plural = {"ZoneClass": "zoneclasses", "ZoneHistory": "zonehistories"}.get(kind, f"{kind.lower()}s")
    return f"/apis/{API_VERSION}/{plural}"


def store(api: FakeApi, *objects: Manifest) -> list[Manifest]:
    return [api.put(_collection(each["kind"]), each) for each in objects]


def stored(api: FakeApi, kind: str) -> dict[str, Manifest]:
    return {each["metadata"]["name"]: each for each in api.all(_collection(kind))}


def requests(api: FakeApi, *, dry_run: bool = False) -> list[str]:
    """Return the attempted writes in the form `DELETE zones/z`."""
    writes = [each for each in api.requests if each.method != "GET" and each.is_dry_run == dry_run]
    writes = [each for each in writes if not each.path.endswith("reviews")]  # A review stores nothing.
    return [f"{each.method} {each.path.partition('/namespaces/')[2].partition('/')[2]}" for each in writes]


def report(api: FakeApi, method: str, plural: str, state: Manifest) -> None:
    """Give objects a status as they are written, as if the manager took no time."""

    def add_status(request: Request) -> None:
        if request.method == method and plural in request.path.split("/"):
            request.body["status"] = state

    api.intercept(add_status)


def refuse(api: FakeApi, method: str, path: str, reason: str = "Forbidden", *, dry_runs: bool = True) -> None:
    """Fail the requests whose path contains `path`."""

    def answer(request: Request) -> web.Response | None:
        is_selected = request.method == method and path in request.path and (dry_runs or not request.is_dry_run)
        return error_response(403 if reason == "Forbidden" else 409, reason) if is_selected else None

    api.intercept(answer)


def keep_deleted(api: FakeApi) -> None:
    """Accept deletions without removing anything, as if a finalizer remained."""
    api.intercept(lambda request: web.json_response({}) if request.method == "DELETE" else None)


def transfer(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    """Set the content of the published copy."""
    source = read_master_text(text, DOMAIN, "copy")

    async def read(*_: object) -> ZoneData:
        return ZoneData(source.origin, tuple(source.rrsets))

    monkeypatch.setattr(conversion, "read_published_zone", read)
