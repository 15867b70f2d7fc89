"""The pause of the controllers during `dns-api restore`, and the tokens that a restore cannot bring back."""

import asyncio
import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
from aiohttp import ClientSession, CookieJar, web
from prometheus_client import REGISTRY

from controllers.api.group import RECORD_SETS, RESTORE_HOLDER, ZONE_UNITS
from controllers.api.pause import BRIEF_PAUSE_S
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import Console
from dns_api.operations.backup import restore
from dns_api.operations.backup.restore_scope import Scope
from dns_api.operations.read.manifests import without
from lib.kube.client import Client
from tests.dns_api.cli.command import Cli
from tests.simulation.console_pages import open_reader
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.kills import Killer
from tests.support.advice import follow_advice

pytestmark = pytest.mark.slow


@dataclass(frozen=True)
class Saved:
    """A cluster with the zones a.test and b.test, and its backup."""

    cluster: Cluster
    killer: Killer
    file: str

    def ok(self, line: str) -> str:
        result = self.killer.run(line)
        assert result is not None
        assert result.code == 0, result.output
        return result.output

    def kill_restore(self, at_write: str) -> None:
        self.ok("record set www.a.test A 192.0.2.2")

        def is_due(writes: Sequence[str]) -> bool:
            return any(at_write in each for each in writes)

        assert self.killer.run(f"restore {self.file} --zone a.test", is_due) is None

    def check_manager(self) -> dict[str, str]:
        findings = json.loads(self.cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
        return dict(next(each for each in findings if each["check"] == "manager"))


@pytest.fixture
def saved() -> Iterator[Saved]:
    with run_cluster(Features()) as cluster:
        found = Saved(cluster, Killer(cluster), str(cluster.folder / "saved.json"))
        for domain in ("a.test", "b.test"):
            found.ok(f"zone create {domain} --provider hosted --name-server ns.example.net")
        found.ok("record add www.a.test A 192.0.2.1")
        cluster.world.sleep(5)
        found.ok(f"backup {found.file}")
        yield found


@pytest.mark.parametrize("option", ["", "--zone a.test", "--prune"])
def test_empty_plan_writes_nothing(saved: Saved, option: str) -> None:
    assert "nothing was changed" in saved.ok(f"restore {saved.file} {option}")
    assert saved.killer.writes == []

    saved.ok("record set www.a.test A 192.0.2.2")
    assert "restored" in saved.ok(f"restore {saved.file} {option}")
    saved.cluster.world.sleep(10)
    assert "nothing was changed" in saved.ok(f"restore {saved.file} {option}")


def test_plan_is_not_empty_if_only_a_comment_or_the_controllers_state_differs(saved: Saved) -> None:
    cluster = saved.cluster
    saved.ok("record set www.a.test A --comment later")
    assert "1 to reset" in saved.ok(f"restore {saved.file} --zone a.test")
    assert "later" not in str(cluster.list(RECORD_SETS))

    cluster.remove_managers()
    for unit in cluster.list(ZONE_UNITS):
        cluster.patch(unit, {"metadata": {"finalizers": None}})
        cluster.delete(unit)
    assert "reset ZoneUnit default/a.test" in saved.ok(f"restore {saved.file} --zone a.test")
    assert len(cluster.list(ZONE_UNITS)) == 1


def test_pause_ends_by_itself_before_the_first_write(saved: Saved) -> None:
    saved.kill_restore("/leases/")
    saved.cluster.world.sleep(1)
    assert saved.check_manager()["result"] == "warning"

    saved.cluster.world.sleep(BRIEF_PAUSE_S + 5)

    assert saved.check_manager()["result"] == "ok"
    saved.ok("record add new.b.test A 192.0.2.3 --timeout 5s")


@pytest.mark.parametrize("about", ["restore", "delete lease"])
def test_half_written_restore_is_reported_with_the_commands_that_end_it(saved: Saved, about: str) -> None:
    cluster = saved.cluster
    saved.kill_restore("/recordsets/")
    cluster.world.sleep(400)

    finding, listed = saved.check_manager(), saved.ok("zone list")
    logged = [each.fields["fix"] for each in cluster.world.log if "unfinished restore" in each.message]
    assert (finding["result"], cluster.leader) == ("failed", RESTORE_HOLDER)
    assert (listed.count("Paused"), "Live" in listed, finding["remedy"] in listed) == (2, False, True)
    assert set(logged) == {finding["remedy"]}
    assert len(logged) == 2 * len(cluster.features.managers)
    assert REGISTRY.get_sample_value("dns_api_restore_paused") == 1

    follow_advice(cluster.cli, listed, about)

    saved.ok("record add new.b.test A 192.0.2.3 --timeout 30s")
    assert (saved.check_manager()["result"], "Paused" in saved.ok("zone list")) == ("ok", False)
    assert REGISTRY.get_sample_value("dns_api_restore_paused") == 0


def test_teams_and_the_console_see_the_pause(saved: Saved) -> None:
    cluster, kubeconfig = saved.cluster, saved.cluster.folder / "team"
    kubeconfig.write_text(cluster.cli.ok("token", "create", "alice", "--role", "view", "--zone", "a.test"))
    kubeconfig.chmod(0o600)
    team = Cli({**cluster.cli.environment, "KUBECONFIG": str(kubeconfig)})
    saved.kill_restore("/recordsets/")
    cluster.world.sleep(5)

    assert "Paused" in team.ok("zone", "list")
    assert "unfinished restore" in team.run("doctor").stdout
    team.fails("get", "leases", "-n", "dns-api-system")
    team.fails("delete", "lease", "dns-api-manager", "-n", "dns-api-system")

    async def show_zones() -> str:
        async with open_reader(cluster) as reader, ClientSession(cookie_jar=CookieJar(unsafe=True)) as browser:
            runner, port = web.AppRunner(Console(reader, "token", VIEWS).app), cluster.world.network.free_port()
            await runner.setup()
            await web.TCPSite(runner, "127.0.0.1", port).start()
            text = await (await browser.post(f"http://127.0.0.1:{port}/", data={"token": "token"})).text()
            await runner.cleanup()
            return text

    page = cluster.user.run(show_zones())
    assert f"<code>dns-api restore {saved.file} --zone default/a.test</code>" in page
    assert page.count(">Paused<") == 2


@pytest.mark.parametrize("is_suspended", [False, True])
def test_slow_check_keeps_the_pause_or_writes_nothing(
    saved: Saved, monkeypatch: pytest.MonkeyPatch, is_suspended: bool
) -> None:
    cluster, check = saved.cluster, restore.check_restore
    saved.ok("record set www.a.test A 192.0.2.2")
    leaders = []

    async def check_slowly(client: Client, request: restore.RestoreRequest) -> Scope:
        scope = await check(client, request)
        if is_suspended:
            cluster.world.sleep(3 * BRIEF_PAUSE_S)  # The command's own process does not run meanwhile.
        else:
            await asyncio.sleep(3 * BRIEF_PAUSE_S)
        leaders.append(cluster.leader)
        return scope

    monkeypatch.setattr(restore, "check_restore", check_slowly)
    result = cluster.cli.run("restore", saved.file)

    assert (result.code, leaders == [RESTORE_HOLDER]) == (int(is_suspended), not is_suspended)
    assert ("192.0.2.2" in str(cluster.list(RECORD_SETS))) == is_suspended
    saved.ok("record add new.b.test A 192.0.2.3 --timeout 30s")


def test_restore_names_each_missing_token_with_the_command_that_issues_it(saved: Saved) -> None:
    cluster = saved.cluster
    saved.ok("token create alice --role edit --zone a.test --expires 30d")
    saved.ok("token create shop --role admin -n shop")
    saved.ok("token create sso --role view --group 'dns team'")
    saved.ok("token create brief --role view --expires 10s")
    cluster.world.sleep(20)
    before = json.loads(saved.ok("token list -o json"))["items"]
    assert "tokens are not saved (alice, shop" in saved.ok(f"backup {saved.file}")
    assert "token" not in saved.ok(f"restore {saved.file}")
    cluster.replace_state()
    assert "alice" not in saved.ok(f"restore {saved.file} --zone b.test --dry-run")

    output = saved.ok(f"restore {saved.file}")

    assert "brief" not in output
    for name in ("alice", "shop", "sso"):
        follow_advice(cluster.cli, output, f"token create {name}")
    after = json.loads(saved.ok("token list -o json"))["items"]
    assert [each | {"created": ""} for each in after] == [
        each | {"created": ""} for each in before if each["name"] != "brief"
    ]


def test_backup_of_an_earlier_release_says_that_it_lists_no_tokens(saved: Saved) -> None:
    file = Path(saved.file)
    file.write_text(json.dumps(without(json.loads(file.read_text()), "tokens")))
    assert "did not list tokens" in saved.ok(f"restore {saved.file}")
