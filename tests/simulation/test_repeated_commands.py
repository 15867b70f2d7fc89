"""A command reports success only if DNS answers accordingly, also when an earlier run has saved everything."""

import json
import shlex

import pytest

from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import PLATFORM, Change, View, create_namespaces

pytestmark = pytest.mark.slow

DOMAIN = "again.test"


@pytest.fixture
def view():
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        view = View(cluster, DOMAIN, DOMAIN)
        run(view, f"zone create {DOMAIN} --name-server ns.{DOMAIN}=192.0.2.53")
        run(view, f"record add www.{DOMAIN} A 192.0.2.1 192.0.2.2")
        yield view


def run(view, line):
    result = view.cluster.cli.run(*shlex.split(line), "-n", PLATFORM, "-o", "json")
    return result.code, json.loads(result.stdout)["result"]["status"]


@pytest.mark.parametrize(
    "line",
    [
        f"record delete www.{DOMAIN} A --ignore-not-found",
        f"record delete www.{DOMAIN} A 192.0.2.1 --ignore-not-found",
        "record replace 192.0.2.1 192.0.2.9 --yes",
        f"zone rollback {DOMAIN} --to 0 --yes",
        f"zone undo {DOMAIN} --revision 1 --yes",
    ],
)
def test_repeating_a_blocked_change_is_no_success(view, line):
    run(view, f"zone set {DOMAIN} --change-guard 1% --change-guard-min-records 0 --yes")
    assert [run(view, f"{line} --timeout 20s") for _ in range(2)] == [(1, "pending")] * 2
    view.wait_for("www", "192.0.2.1", "192.0.2.2")
    run(view, f"zone confirm {DOMAIN} --yes")
    assert run(view, line) == (0, "unchanged")
    assert all("192.0.2.1" not in each for each in view.answers("www"))


def test_deleted_address_that_the_settings_still_serve_is_a_leftover(view):
    view.cluster.apply(view.record_set(Change(PLATFORM, "ns", "192.0.2.53")))
    view.cluster.world.sleep(10)
    assert run(view, f"record delete ns.{DOMAIN} A --force")[0] == 3
    view.wait_for("ns", "192.0.2.53")


def test_plan_reads_subdirectories_or_says_that_it_does_not(view, tmp_path):
    (tmp_path / "team/deep").mkdir(parents=True)
    (tmp_path / "api.json").write_text(json.dumps(view.record_set(Change(PLATFORM, "api", "192.0.2.3"))))
    (tmp_path / "team/bad.json").write_text(json.dumps(view.record_set(Change(PLATFORM, "bad", "192.0.2.888"))))
    flat = view.cluster.cli.run("plan", "-f", str(tmp_path))
    assert (flat.code, "add --recursive" in flat.stderr) == (2, True)
    assert view.cluster.cli.run("plan", "--recursive", "-f", str(tmp_path)).code == 1
