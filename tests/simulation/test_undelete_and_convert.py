"""`zone undelete` returns the records that are already gone, and `zone convert` takes the primary's newest zone."""

import re
import shlex
from collections.abc import Iterator
from typing import Final

import pytest

from controllers.api.action import notes_in
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.zone_history import ZONE_HISTORIES
from dns_api.cli.console.command import VIEWS
from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.imports.conversion import StageRecords
from dns_api.operations.zones import removed_records
from tests.simulation.console_pages import request
from tests.simulator.cluster import PRIMARY_PORT, Cluster, Features, run_cluster
from tests.simulator.site import PLATFORM, SHOP, Change, View, create_namespaces

pytestmark = pytest.mark.slow

HOSTED: Final = "--provider hosted --name-server ns.example.net"
LAB: Final = "lab.example.test"
COPY: Final = "copy.test"
HEAD: Final = "@ 60 SOA ns.example.net. admin 5 36000 600 864000 60\n@ 60 NS ns.example.net.\n"
ROUTE: Final = next(each for each in VIEWS if each.endswith("/undelete")).removesuffix("/undelete")


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with run_cluster(Features()) as running:
        create_namespaces(running)
        yield running


def run(cluster: Cluster, line: str, code: int = 0, stdin: str = "") -> str:
    result = cluster.cli.in_namespace(PLATFORM).run(*shlex.split(line), stdin=stdin)
    assert result.code == code, result.output
    return result.output


def addresses(cluster: Cluster, name: str) -> set[str]:
    return {each.to_text() for rrset in cluster.query("ns-0", name, "A").answer for each in rrset}


def post(cluster: Cluster, domain: str, page: str) -> list[str]:
    """Submit a page of the console, and confirm its plan if it shows one. Return the responses."""
    view = View(cluster, domain, domain)
    texts = [cluster.user.run(request(view, f"{ROUTE}/{page}", {}, is_post=True))]
    if token := re.search(r'name="confirm" value="(\w+)"', texts[0]):
        form = {"confirm": token[1], "typed-name": domain}
        texts.append(cluster.user.run(request(view, f"{ROUTE}/{page}", form, is_post=True)))
    return texts


@pytest.fixture
def child(cluster: Cluster) -> Cluster:
    """A child zone, which stays terminating until resolvers have forgotten its delegation."""
    run(cluster, f"zone create example.test {HOSTED}")
    run(cluster, f"zone create {LAB} {HOSTED}")
    run(cluster, f"record add www.{LAB} A 192.0.2.1 --comment 'the shop'")
    run(cluster, f"record add old.{LAB} A 192.0.2.2")
    cluster.world.sleep(2)
    run(cluster, f"record delete old.{LAB} A")
    return cluster


def declared(cluster: Cluster) -> dict[str, object]:
    own = (each for each in cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == LAB)
    return {each["metadata"]["name"]: (each["spec"], notes_in(each["metadata"].get("annotations", {}))) for each in own}


@pytest.mark.parametrize("wait_s", [0, 30])
@pytest.mark.parametrize("in_console", [False, True])
def test_undelete_returns_whole_record_sets(child: Cluster, in_console: bool, wait_s: int) -> None:
    run(child, f"record add off.{LAB} A 192.0.2.3")
    run(child, f"record set off.{LAB} A --disable")
    before = declared(child)
    if in_console:
        post(child, LAB, "delete")
    else:
        run(child, f"zone delete {LAB} --with-records --no-wait")
    child.world.sleep(wait_s)

    output = post(child, LAB, "undelete")[-1] if in_console else run(child, f"zone undelete {LAB}")

    assert "2 deleted record sets" in output
    assert addresses(child, f"www.{LAB}") == {"192.0.2.1"}
    assert declared(child) == before
    assert "removed-records" not in str(child.list(ZONES))


def delete_with_another_tool(cluster: Cluster) -> None:
    run(cluster, f"zone set {LAB} --no-deletion-protection --yes")
    cluster.world.sleep(2)
    run(cluster, f"delete zone {LAB} --no-wait")
    run(cluster, f"delete recordset {' '.join(declared(cluster))}")
    cluster.world.sleep(10)


def test_undelete_takes_the_records_from_the_history_after_another_tool(child: Cluster) -> None:
    delete_with_another_tool(child)
    output = run(child, f"zone undelete {LAB}")
    assert (output.count("warning"), "the history lacks rejected record sets" in output) == (1, True)
    assert (addresses(child, f"www.{LAB}"), addresses(child, f"old.{LAB}")) == ({"192.0.2.1"}, set())


@pytest.mark.parametrize("has_history", [True, False])
def test_undelete_of_a_zone_too_large_to_copy(
    child: Cluster, monkeypatch: pytest.MonkeyPatch, has_history: bool
) -> None:
    monkeypatch.setattr(removed_records, "_MAX_ANNOTATION_BYTES", 10)
    child.world.sleep(2)
    run(child, f"zone delete {LAB} --with-records --no-wait")
    child.world.sleep(10)
    if has_history:
        run(child, f"zone undelete {LAB}")
        assert addresses(child, f"www.{LAB}") == {"192.0.2.1"}
    else:
        child.delete(*child.list(ZONE_HISTORIES))
        assert "1 record set that the history lacks" in run(child, f"zone undelete {LAB}", 1)


def test_undelete_returns_a_name_to_its_holder_and_not_to_one_that_waited(child: Cluster) -> None:
    run(child, f"zone set {LAB} --allow-all-namespaces --yes")
    view = View(child, LAB, LAB)
    for namespace, address in ((SHOP, "192.0.2.4"), (PLATFORM, "192.0.2.5")):
        child.apply(view.record_set(Change(namespace, "cart", address)))
        child.world.sleep(5)
    run(child, f"zone delete {LAB} --with-records --no-wait")
    child.world.sleep(30)

    assert "3 deleted record sets" in run(child, f"zone undelete {LAB}")

    child.world.sleep(30)
    assert addresses(child, f"cart.{LAB}") == {"192.0.2.4"}


@pytest.fixture
def behind(cluster: Cluster) -> Cluster:
    """A secondary zone whose primary has changed an hour after the transfer, without a NOTIFY."""
    cluster.primary.add_zone(COPY, f"{HEAD}www 60 A 192.0.2.1\nold 60 A 192.0.2.2\n")
    run(cluster, f"zone create {COPY} {HOSTED} --primary 127.0.0.1:{PRIMARY_PORT}")
    cluster.world.wall_offset_s += 3600
    cluster.primary.set_records(COPY, f"new.{COPY}", "A", 60, "192.0.2.3")
    cluster.primary.set_records(COPY, f"www.{COPY}", "A", 60, "192.0.2.4")
    cluster.primary.set_records(COPY, f"old.{COPY}", "A", 60)
    return cluster


def secondary_spec(cluster: Cluster) -> object:
    return cluster.list(ZONES)[0]["spec"].get("secondary")


@pytest.mark.parametrize("in_console", [False, True])
def test_convert_takes_the_newest_zone(behind: Cluster, in_console: bool) -> None:
    assert "60m old" in run(behind, f"zone convert {COPY} --dry-run")

    plan = post(behind, COPY, "convert")[0] if in_console else run(behind, f"zone convert {COPY}")

    assert (f"new.{COPY}" in plan, f"old.{COPY}" in plan, "cannot be asked" in plan) == (True, False, False)
    assert secondary_spec(behind) is None
    served = [addresses(behind, f"{label}.{COPY}") for label in ("new", "www", "old")]
    assert served == [{"192.0.2.3"}, {"192.0.2.4"}, set()]


@pytest.mark.parametrize("fault", ["refusal", "lower serial", "no manager"])
def test_convert_asks_if_the_primary_cannot_confirm_the_copy(behind: Cluster, fault: str) -> None:
    before = secondary_spec(behind)
    behind.primary.remove_zone(COPY)
    if fault == "lower serial":
        behind.primary.add_zone(COPY, HEAD.replace(" 5 ", " 1 "))
    if fault == "no manager":
        behind.remove_managers()

    output = run(behind, f"zone convert {COPY} --accept-losses --timeout 20s", 1)

    assert re.search(r"serial 5 and is 60m old.*\n.*cannot be asked", output)
    assert (secondary_spec(behind), behind.list(RECORD_SETS)) == (before, [])
    if fault == "refusal":
        plan, done = post(behind, COPY, "convert")
        assert ("60m old" in plan, "Convert anyway" in plan, f"converted {COPY}" in done.lower()) == (True, True, True)
    elif fault == "lower serial":
        run(behind, f"zone convert {COPY}", stdin="y\n")
    assert addresses(behind, f"old.{COPY}") == {"192.0.2.2"}


def test_convert_stops_if_the_primary_changes_meanwhile(behind: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    write = StageRecords.write

    async def write_and_change(step: StageRecords, context: WriteContext) -> None:
        await write(step, context)
        behind.primary.set_records(COPY, f"www.{COPY}", "A", 60, "192.0.2.5")

    with monkeypatch.context() as patch:
        patch.setattr(StageRecords, "write", write_and_change)
        assert "still a secondary" in run(behind, f"zone convert {COPY}", 1)
    run(behind, f"zone convert {COPY}")
    assert addresses(behind, f"www.{COPY}") == {"192.0.2.5"}


def test_conversion_by_manifest_notices_a_name_that_only_the_primary_has(behind: Cluster) -> None:
    view = View(behind, COPY, COPY)
    behind.apply(*(view.record_set(Change(PLATFORM, label, "192.0.2.1")) for label in ("www", "old")))
    behind.world.sleep(5)

    behind.patch(behind.list(ZONES)[0], {"spec": {"secondary": None}})

    behind.world.sleep(10)
    assert addresses(behind, f"new.{COPY}") == {"192.0.2.3"}
    assert "No RecordSet declares 1 record set of it: new A" in str(behind.list(ZONES)[0]["status"])
