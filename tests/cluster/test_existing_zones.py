"""The RFC 2136 and webhook providers on kube-apiserver, with the chart's RBAC rules and aggregated conversion APIs."""

import json
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from tests.cluster.product import ClusterProduct
from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET, Bind
from tests.controllers.providers.webhook.services import FakeWebhook, Service
from tests.dns_api.standalone.kubectl.command import Command
from tests.product.existing_zones import provider, serving, zone_class
from tests.support.name_servers import HOST
from tests.support.objects import manifest
from tools.chart import BIN
from tools.polling import poll_until

ADDRESS = "192.0.2.1"
TIMEOUT_S = 60


def bind_class(bind: Bind) -> list[dict[str, Any]]:
    """Return a ZoneClass with its identity and Secret."""
    server = f"{HOST}:{bind.port}"
    tsig = {"keyName": KEY_NAME, "secretRef": {"name": "tsig", "key": "secret"}}
    identity = manifest("RFC2136Identity", "bind", {"server": server, "tsig": tsig})
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tsig"}, "stringData": {"secret": SECRET}},
        identity | {"apiVersion": "rfc2136.dns.appthrust.io/v1alpha1"},
        zone_class("rfc2136", identityRef={"name": "bind"}, parameters={"nameServers": [server]}),
    ]


def has_address(backend: Bind | Service, domain: str) -> bool:
    return any((owner, text) == (f"shop.{domain}", ADDRESS) for owner, _, _, text in backend.records(domain))


def test_endpoint_is_published_to_bind_and_a_webhook(programs: Path, tmp_path: Path) -> None:
    with ExitStack() as stack:
        bind, webhook = Bind(tmp_path / "bind"), FakeWebhook(tmp_path, stack)
        stack.callback(bind.stop)
        url = stack.enter_context(serving(webhook))
        endpoints = [{"name": "main", "url": url, "namespaces": ["default"], "types": ["A"]}]
        product = ClusterProduct(tmp_path, programs, options=[f"--webhook-endpoints={json.dumps(endpoints)}"])
        stack.callback(product.stop)
        product.start()
        kubectl = Command(BIN / "kubectl", product.plane.folder).with_namespace("default")

        backends: dict[str, Bind | Service] = {"rfc2136": bind, "webhook": webhook}
        manifests = [*bind_class(bind), zone_class("webhook", parameters={"endpoint": "main"})]
        for name, backend in backends.items():
            backend.add_zone(f"{name}.test")
            spec = {"domainName": f"{name}.test", "zoneClassRef": {"name": name}, "provider": provider(name)}
            manifests.append(manifest("Zone", name, spec))
        hostnames = [f"shop.{name}.test" for name in backends]
        targets = [{"type": "IPAddress", "value": ADDRESS}]
        endpoint = manifest(ENDPOINT_RECORD_SETS.kind, "shop", {"hostnames": hostnames, "targets": targets})
        manifests.append(endpoint | {"apiVersion": ENDPOINT_RECORD_SETS.api_version})
        kubectl.ok("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))

        for name, backend in backends.items():
            poll_until(partial(has_address, backend, f"{name}.test"), f"the address at {name}", TIMEOUT_S)
        kubectl.ok("wait", "--for=condition=Programmed", "recordsets", "--all", f"--timeout={TIMEOUT_S}s")

        kubectl.ok("delete", "endpointrecordset", "shop", f"--timeout={TIMEOUT_S}s")
        poll_until(lambda: not kubectl.json("get", "recordsets")["items"], "the RecordSets to be deleted", TIMEOUT_S)
        assert [name for name, backend in backends.items() if has_address(backend, f"{name}.test")] == []
    assert product.logged_errors() == ""


def test_tenant_cannot_take_over_a_zone_on_bind(programs: Path, tmp_path: Path) -> None:
    with ExitStack() as stack:
        bind, product = Bind(tmp_path / "bind"), ClusterProduct(tmp_path, programs)
        stack.callback(bind.stop)
        stack.callback(product.stop)
        product.start()
        bind.add_zone("corp.test")
        before = bind.records("corp.test")
        kubectl = Command(BIN / "kubectl", product.plane.folder)
        platform, tenant = kubectl.with_namespace("default"), kubectl.with_namespace("tenant")

        manifests = bind_class(bind)
        manifests[-1]["spec"]["allowedZones"] = {"namespaces": {"from": "All"}, "adoption": {"from": "Same"}}
        platform.ok("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))
        platform.ok("create", "namespace", "tenant")
        shared = {"namespace": "default", "name": "rfc2136"}
        spec = {"domainName": "corp.test", "zoneClassRef": shared, "provider": provider("rfc2136")}
        tenant.ok("apply", "-f", "-", stdin=json.dumps(manifest("Zone", "corp", spec)))

        def is_denied() -> bool:
            return "NotAllowedByZoneClass" in json.dumps(tenant.json("get", "zone", "corp").get("status"))

        poll_until(is_denied, "the Zone to be denied", TIMEOUT_S)
        assert tenant.json("get", "zoneunits")["items"] == []
        assert bind.records("corp.test") == before
