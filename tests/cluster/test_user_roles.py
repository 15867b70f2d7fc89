"""The CLI and the console for users who have a built-in role in one namespace."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest
import yaml
from aiohttp.test_utils import TestServer as AppServer

from dns_api.cli.connection import connect
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import Console
from tests.cluster.installation import DNSSEC, WITH_UPDATE_GATEWAY, Installation
from tests.cluster.product import ClusterProduct
from tests.dns_api.cli.command import TIMEOUT_S, Cli
from tests.dns_api.cli.console.session import Session, form_value, sign_in
from tests.dns_api.standalone.kubectl.command import Command
from tests.support.objects import to_yaml, zone, zone_class
from tools.chart import BIN
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

ROLES = {"owner": ("web", "admin"), "viewer": ("web", "view"), "tenant": ("shop", "edit"), "guest": ("shop", "view")}
type Users = dict[str, Cli]


@pytest.fixture(scope="module")
def users(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Users]:
    """Install the chart, with a shared ZoneClass that only the administrator can read."""
    folder, settings = (
        tmp_path_factory.mktemp("roles"),
        (*WITH_UPDATE_GATEWAY, DNSSEC, "people.aggregateClusterRoles=true"),
    )
    product = ClusterProduct(folder, programs, installation=partial(Installation, settings=settings))
    try:
        product.start()
        kubectl, shared = Command(BIN / "kubectl", product.data_dir), zone_class()
        shared["spec"]["allowedZones"] = {"namespaces": {"from": "All"}}
        kubectl.ok("apply", "-f", "-", stdin=to_yaml(shared))
        for namespace in ("web", "shop"):
            kubectl.ok("create", "namespace", namespace)
        found = {}
        for user, (namespace, role) in ROLES.items():
            scope, path = f"--namespace={namespace}", folder / user
            kubectl.ok("create", "serviceaccount", user, scope)
            kubectl.ok(
                "create", "rolebinding", user, scope, f"--clusterrole={role}", f"--serviceaccount={namespace}:{user}"
            )
            product.plane.write_kubeconfig(path, product.plane.account_token(namespace, user))
            config = yaml.safe_load(path.read_text())
            config["contexts"][0]["context"]["namespace"] = namespace
            path.write_text(json.dumps(config))
            found[user] = Cli({"KUBECONFIG": str(path), "HOME": str(folder)})
        poll_until(lambda: all(each.run("get", "zones").code == 0 for each in found.values()), "the roles to apply")
        yield found
    finally:
        product.stop()


def share_zone(owner: Cli, name: str) -> None:
    """Create the Zone web/NAME for NAME.test with a record at www, and grant the name shop."""
    manifest, selector = zone(f"{name}.test", name), {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}
    records = [{"name": {"pattern": "shop"}, "types": ["A", "CNAME"]}]
    manifest["spec"]["zoneClassRef"]["namespace"] = "default"
    manifest["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": records}]
    owner.ok("apply", "-f", "-", stdin=to_yaml(manifest))
    owner.ok("record", "add", f"www.{name}.test", "A", "192.0.2.1")


def test_owner_and_viewer(users: Users) -> None:
    owner, viewer = users["owner"], users["viewer"]
    create = ("zone", "create", "own.test", "--zone-class=default/class")
    assert "set --provider" in owner.fails(*create)
    owner.ok(*create, "--provider=hosted")
    owner.ok("record", "add", "own.test", "A", "192.0.2.1")
    poll_until(lambda: "192.0.2.1" in viewer.ok("zone", "history", "own.test"), "the history")
    assert "ask an administrator" in viewer.fails("zone", "rollback", "own.test", "--yes")
    assert "ask an administrator" in viewer.fails("record", "delete", "own.test", "A")
    assert "ZoneClass default/class, which you cannot read" in owner.fails("dnssec", "enable", "own.test")
    assert "your own namespace" in owner.fails("zone", "list", "-n", "default")
    owner.ok("zone", "rollback", "own.test", "--yes")
    owner.ok("zone", "delete", "own.test")


def test_tenant(users: Users) -> None:
    owner, tenant, add = users["owner"], users["tenant"], ("record", "add", "shop.cli.test", "A", "192.0.2.2")
    share_zone(owner, "cli")
    assert "NAMESPACE/NAME" in tenant.fails(*add)
    assert "does not exist" in tenant.fails(*add, "--zone=web/absent")
    assert "shop.cli.test A is served" in tenant.ok(*add, "--zone=web/cli")
    assert "NotAllowedByZone" in tenant.fails("record", "add", "mail.cli.test", "A", "192.0.2.2")
    grant = ("zone", "grant", "cli.test", "shop", "mail")
    assert "ask its owner" in tenant.fails(*grant)
    owner.ok(*grant)
    tenant.ok("record", "add", "mail.cli.test", "A", "192.0.2.3")
    assert "freezes mail.cli.test A of namespace shop" in owner.run(*grant, "--remove", "--dry-run").output
    tenant.ok("record", "delete", "mail.cli.test", "A")
    assert "ask its owner" in tenant.fails("zone", "history", "cli.test")
    assert "Shared" in tenant.ok("zone", "list")
    tenant.ok("key", "create", "shop", "--zone=web/cli")
    poll_until(lambda: "GatewayNotAllowed" in tenant.ok("key", "list"), "the gateway to be denied the Secret")
    tenant.ok("key", "delete", "shop")
    for user in users.values():
        assert "192.0.2.2" in user.ok("record", "list")
    assert "192.0.2.2" in owner.ok("zone", "export", "--zone=cli")
    assert "managed by namespace shop" in owner.fails("zone", "delete", "cli.test", "--with-records", "--force")
    tenant.ok("record", "set", "shop.cli.test", "CNAME", "www")
    assert "ask its owner" in tenant.fails("zone", "evict", "cli.test", "other")
    assert "1 to delete" in owner.ok("zone", "evict", "cli.test", "shop", "--yes")
    tenant.ok("record", "delete", "shop.cli.test", "CNAME")


def test_plan_with_a_role_in_one_namespace(users: Users) -> None:
    owner, guest = users["owner"], users["guest"]
    share_zone(owner, "plan")
    add = ("record", "add", "shop.plan.test", "A", "192.0.2.2", "--zone=web/plan", "--dry-run", "-o", "yaml")
    manifest = users["tenant"].ok(*add)

    good = guest.run("plan", "-f", "-", stdin=manifest)
    assert (good.code, "assumed: Zone web/plan accepts the changes" in good.output) == (2, True), good.output
    bad = guest.run("plan", "-f", "-", stdin=manifest.replace("192.0.2.2", "192.0.2.256"))
    assert (bad.code, "192.0.2.256" in bad.output) == (1, True), bad.output
    foreign = guest.run("plan", "-f", "-", stdin=manifest.replace("namespace: shop", "namespace: web"))
    assert (foreign.code, "not one in which you have a role" in foreign.output) == (1, True), foreign.output


@asynccontextmanager
async def open_console(user: Cli) -> AsyncIterator[Session]:
    connection = connect(Path(user.environment["KUBECONFIG"]), None)
    cluster = Cluster(connection, None, "dns-api-system")
    async with connection.client, AppServer(Console(cluster, "t", VIEWS).app) as server:
        try:
            async with sign_in(str(server.make_url("/?token=t"))) as session:
                yield session
        finally:
            await cluster.close()


async def test_console(users: Users, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dns_api.cli.console.review.WAIT_S", TIMEOUT_S)
    await asyncio.to_thread(share_zone, users["owner"], "ui")
    path = "/zones/web/ui"
    async with open_console(users["tenant"]) as session:
        assert "only your own records" in (await session.send("/?zone=web/ui"))[1]
        for name, outcome in (("mail", "NotAllowedByZone"), ("shop", "The change is live")):
            form = {"name": name, "values": "192.0.2.3"}
            form["confirm"] = form_value((await session.send(f"{path}/record", form))[1], "confirm")
            assert outcome in (await session.send(f"{path}/record", form))[1]
    for name, (namespace, role) in ROLES.items():
        async with open_console(users[name]) as session:
            assert path in (await session.send("/"))[1]
            assert "192.0.2.3" in (await session.send(path))[1]
            assert (await session.send(f"{path}/withdrawals"))[0] == 200
            for page in ("history", "export"):
                assert (await session.send(f"{path}/{page}"))[0] == (200 if namespace == "web" else 403)
            text = (await session.send(f"{path}/import", {"text": "new 60 A 192.0.2.4"}))[1]
            assert ("Ask an administrator" if role == "view" else "1 record set will change") in text


def test_history_has_one_entry_for_each_action_and_hides_a_tenants_comments(users: Users) -> None:
    owner, tenant = users["owner"], users["tenant"]
    share_zone(owner, "undo")
    tenant.ok("record", "add", "shop.undo.test", "A", "192.0.2.2", "--zone=web/undo", "--comment", "a secret")
    text = "".join(f"h{n} 60 A 192.0.2.{n + 10} ; host {n}\n" for n in range(30))
    owner.ok("zone", "import", "-", "--origin=undo.test", "--name=undo", "--apply", "--yes", stdin=text)
    exported = owner.ok("zone", "import", "-", "--origin=undo.test", "--name=undo", stdin=text)
    record_sets = [each for each in yaml.safe_load_all(exported) if each and each["kind"] == "RecordSet"]
    for each in record_sets:
        each["metadata"]["namespace"] = "web"
    assert owner.ok("apply", "-f", "-", stdin=to_yaml(*record_sets)).count("unchanged") == 30
    owner.ok("delete", "-f", "-", stdin=to_yaml(*record_sets))
    owner.ok("zone", "undo", "undo.test", "--yes")

    history = owner.ok("zone", "history", "undo.test", "-o", "json")
    assert [each["summary"] for each in json.loads(history)["revisions"]] == [
        "Created www A",
        "Created shop A",
        *(f"{verb} 30 record sets" for verb in ("Created", "Deleted", "Created")),
    ]
    assert "a secret" not in history
    assert "host 29" in owner.ok("record", "list", "undo.test")
