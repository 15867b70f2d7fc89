"""The switch from two instances of external-dns to one release, and back, as the migration guide describes it.

external-dns is real, and runs as pods. Cloudflare is our fake, and the LAN's router is a fake behind a sidecar.
"""

import asyncio
import json
import os
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from bench.external_dns import binary_path
from lib.kube.objects import Manifest
from tests.cluster.site import new_object, object_path
from tests.controllers.apps.gateway_api import definitions
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.controllers.providers.webhook.services import FakeWebhook
from tests.helm.rbac_proxy import background_loop
from tests.interop.external_dns import workloads as make
from tests.pods.__main__ import image_name
from tests.pods.cloud_install import environment_flag, eventually, succeeds, wait_for_state
from tests.pods.cluster import Cluster, namespace
from tools import node
from tools.chart import CHART, NAMESPACE

pytestmark = pytest.mark.skipif(not os.environ.get("DNS_API_PODS_CAN_ADD_NODE"), reason="the fakes run on the node")

SHOP, EDGE = "shop", "edge"
TUNNEL: Final = "0a1b.cfargotunnel.com"
RELAY: Final = """
import asyncio, os

async def copy(reader, writer):
    while data := await reader.read(65536):
        writer.write(data)
    writer.close()

async def relay(reader, writer):
    from_router, to_router = await asyncio.open_connection(*os.environ["ROUTER"].split(":"))
    await asyncio.gather(copy(reader, to_router), copy(from_router, writer))

async def main():
    await (await asyncio.start_server(relay, "127.0.0.1", 8888)).serve_forever()

asyncio.run(main())
"""
"""The sidecar. Like a real webhook, it keeps no records, and finds its router through its environment."""

type Answers = dict[tuple[str, str], tuple[Any, ...]]
"""The targets, TTL and any proxy setting, by view and first label."""


class Providers:
    """Both zones, each with a hand-made record. `history` has the answers before each write."""

    def __init__(self, folder: Path) -> None:
        self.history: list[Answers] = []
        self.cloudflare = FakeCloudflare(host=node.ADDRESS)
        self.cloudflare.before_write = lambda _: self.history.append(self.answers())
        state = self.cloudflare.state
        account = state.add_account()
        state.add_token(TOKEN, account)
        self._zone_id = state.add_zone(account, make.DOMAIN, status="active")
        state.add_record(self._zone_id, type="A", name=make.hosts("mail"), content="192.0.2.25", ttl=300)

        self.router = RawTestServer(self._handle, host="0.0.0.0")  # The sandbox has its own network.
        self._lan = FakeWebhook(folder, ExitStack())
        self._lan.add_zone(make.DOMAIN)
        self._lan.set_records(make.DOMAIN, make.hosts("printer"), "A", 300, "10.0.0.9")

    async def _handle(self, request: web.BaseRequest) -> web.Response:
        body: Any = await request.json() if request.can_read_body else None
        # external-dns omits empty lists, and a TTL that is not set.
        if request.path == "/adjustendpoints":
            body = [{"recordTTL": 0, **each} for each in body or ()]
        elif request.method == "POST":
            self.history.append(self.answers())
            lists = ("create", "updateNew", "delete")
            body = {key: [{"recordTTL": 0, **each, "labels": {}} for each in body.get(key, ())] for key in lists}
        status, answer = await self._lan.handle(request.method, request.path, body)
        headers = {"Content-Type": "application/external.dns.webhook+json;version=1"}
        return web.Response(status=status, body=json.dumps(answer).encode(), headers=headers)

    def answers(self) -> Answers:
        found: Answers = {}
        for each in list(self.cloudflare.state.records[self._zone_id].values()):
            if each["type"] != "TXT":
                key = ("public", each["name"].partition(".")[0])
                found[key] = (*found.get(key, ()), each["content"], each["ttl"], each["proxied"])
        for each in list(self._lan.rrsets.values()):
            if each["recordType"] not in ("TXT", "NS"):
                key = ("lan", each["dnsName"].partition(".")[0])
                found[key] = (*found.get(key, ()), *each["targets"], each["recordTTL"])
        return found

    def registry(self) -> set[str]:
        records = [*self.cloudflare.state.records[self._zone_id].values(), *self._lan.rrsets.values()]
        return {text for text in map(json.dumps, records) if "heritage=external-dns" in text}


@pytest.fixture
def providers(tmp_path: Path) -> Iterator[Providers]:
    made = Providers(tmp_path)
    with background_loop() as loop:
        asyncio.run_coroutine_threadsafe(made.cloudflare.__aenter__(), loop).result(30)
        asyncio.run_coroutine_threadsafe(made.router.start_server(), loop).result(30)
        yield made
        asyncio.run_coroutine_threadsafe(made.router.close(), loop).result(30)
        asyncio.run_coroutine_threadsafe(made.cloudflare.__aexit__(), loop).result(30)


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """A cluster with the Gateway API and without dns-api."""
    made = Cluster.connect()
    with made.api.pool:
        made.reset(SHOP, EDGE, NAMESPACE)
        apply(made, *definitions(), namespace(SHOP), namespace(EDGE))
        made.kubectl.ok("wait", "--for=condition=Established", "crd", "--all")
        yield made


def apply(cluster: Cluster, *objects: Manifest) -> None:
    for each in objects:
        cluster.api.apply({key: value for key, value in each.items() if key != "status"})
        if "status" in each:
            cluster.api.patch(f"{object_path(each)}/status", {"status": each["status"]})


def instance(name: str, flags: list[str], variables: dict[str, str], *sidecars: Manifest) -> Manifest:
    common = [
        "--source=gateway-httproute",
        "--policy=sync",
        "--interval=5s",
        "--txt-prefix=k8s.",
        "--annotation-prefix=external-dns.alpha.kubernetes.io/",
        f"--domain-filter={make.DOMAIN}",
    ]
    container = {
        "name": "external-dns",
        "image": image_name("server"),  # The binary is static, so any image can run it.
        "command": ["/host/external-dns"],
        "args": [*common, *flags],
        "env": [{"name": key, "value": value} for key, value in variables.items()],
        "volumeMounts": [{"name": "binary", "mountPath": "/host/external-dns"}],
    }
    pod = {
        "volumes": [{"name": "binary", "hostPath": {"path": str(binary_path())}}],
        "terminationGracePeriodSeconds": 1,
    }
    return make.deployment(f"{EDGE}/external-dns-{name}", container, *sidecars, **pod)


def install_external_dns(cluster: Cluster, providers: Providers) -> None:
    rbac = "rbac.authorization.k8s.io"
    role = {"apiGroup": rbac, "kind": "ClusterRole", "name": "cluster-admin"}
    account = {"kind": "ServiceAccount", "namespace": EDGE, "name": "default"}
    binding = new_object(f"{rbac}/v1", "ClusterRoleBinding", None, "external-dns", roleRef=role, subjects=[account])
    public = instance(
        "cloudflare",
        ["--provider=cloudflare", "--cloudflare-proxied", "--gateway-name=external"],
        {"CF_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": providers.cloudflare.url},
    )
    sidecar = {
        "name": "webhook",
        "image": image_name("server"),
        "command": ["python", "-c", RELAY],
        "env": [{"name": "ROUTER", "value": f"{node.ADDRESS}:{providers.router.port}"}],
    }
    lan = instance("lan", ["--provider=webhook", "--gateway-name=internal", "--txt-owner-id=main"], {}, sidecar)
    apply(cluster, binding, public, lan)
    scale_external_dns(cluster, 1)


def scale_external_dns(cluster: Cluster, replicas: int) -> None:
    cluster.kubectl.with_namespace(EDGE).ok("scale", "deployments", "--all", f"--replicas={replicas}")
    pods = f"/api/v1/namespaces/{EDGE}/pods"
    eventually(cluster, lambda: len(cluster.api.get(pods)["items"]) == 2 * replicas, "external-dns to scale")


def move_gateways(cluster: Cluster, providers: Providers, tunnel: str, address: str) -> None:
    """Give both Gateways another target, and wait for whichever program owns the records to follow."""
    apply(cluster, make.gateway("edge/external", "10.0.0.2", target=tunnel), make.gateway("edge/internal", address))

    def have_followed() -> bool:
        answers = providers.answers()
        public = {answers.get(("public", each)) for each in ("www", "both")}
        lan_targets = {answers.get(("lan", each), ())[:-1] for each in ("vault", "both")}
        return public == {(tunnel, 1, True)} and lan_targets == {(address,)}

    eventually(cluster, have_followed, f"{tunnel} and {address}")


def test_public_and_lan_instances_switch_and_return(cluster: Cluster, providers: Providers) -> None:
    routes = {"www": ["external"], "vault": ["internal"], "both": ["external", "internal"]}
    apply(cluster, *(make.route(name, *gateways) for name, gateways in routes.items()))
    install_external_dns(cluster, providers)
    move_gateways(cluster, providers, TUNNEL, "10.0.0.1")
    workloads = cluster.kubectl.json("get", "gateways,httproutes", "--all-namespaces")

    token = {"CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": providers.cloudflare.url}
    forwarded = (f"{EDGE}/external-dns-lan", f"--webhook-provider-url=http://127.0.0.1:{providers.router.port}")
    trial = cluster.cli.run("migrate", "external-dns", "-o", "values", "--", *forwarded, environment=token)
    succeeds(trial)
    print(trial.stdout, trial.stderr)
    scale_external_dns(cluster, 0)
    before, registry = providers.answers(), providers.registry()
    providers.history.clear()

    to_fake = environment_flag(CLOUDFLARE_API_URL=providers.cloudflare.url)
    install = ("install", "dns-api", str(CHART), "--create-namespace", "--values=-", to_fake)
    succeeds(cluster.helm.run(*install, stdin=trial.stdout))
    cluster.kubectl.ok("create", "secret", "generic", "cloudflare", f"--from-literal=token={TOKEN}")
    wait_for_state(cluster, "Live")
    assert [each for each in (*providers.history, providers.answers()) if each != before] == []
    assert cluster.kubectl.json("get", "gateways,httproutes", "--all-namespaces") == workloads
    manager = f"--as=system:serviceaccount:{NAMESPACE}:dns-api-manager"
    assert cluster.kubectl.run("auth", "can-i", "get", "secrets/other", manager).stdout.strip() == "no"

    apply(cluster, make.route("meals", "external"), make.route("nas", "internal"))
    # dns-api always sends a TTL, whereas external-dns left that to the router.
    added: Answers = {("public", "meals"): (TUNNEL, 1, True), ("lan", "nas"): ("10.0.0.1", 300)}
    eventually(cluster, lambda: added.keys() <= providers.answers().keys(), "the new routes")
    wait_for_state(cluster, "Live")
    assert providers.answers() == before | added
    move_gateways(cluster, providers, f"second-{TUNNEL}", "10.0.0.3")
    wait_for_state(cluster, "Live")
    assert providers.registry() == registry

    before = providers.answers()
    cluster.helm.ok("uninstall", "dns-api")
    cluster.cli.ok("uninstall")
    providers.history.clear()
    scale_external_dns(cluster, 1)
    # These records show that both instances have completed a run.
    apply(cluster, make.route("back", "external", "internal"))
    eventually(cluster, lambda: {("public", "back"), ("lan", "back")} <= providers.answers().keys(), "external-dns")
    assert all(before.items() <= each.items() for each in (*providers.history, providers.answers()))
    move_gateways(cluster, providers, TUNNEL, "10.0.0.1")
    cluster.delete_namespaces(EDGE)
