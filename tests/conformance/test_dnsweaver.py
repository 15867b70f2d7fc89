"""A zone that is shared with dnsweaver, which owns single values. The RFC 2136 server is BIND."""

import asyncio
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import dns.message
import dns.query
import pytest

from controllers.api.group import REMOVE_ORPHANS
from controllers.providers.shared.lifecycle.ownership import snapshot, tracker
from tests.conformance.dnsweaver import INSTANCE, Dnsweaver, marker
from tests.conformance.drivers import Object, rrset
from tests.conformance.harness import Harness, start_harness
from tests.conformance.scenario import Scenario
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli
from tests.support.name_servers import HOST

pytestmark = pytest.mark.slow

OURS, BOTH, THEIRS, LATER = "192.0.2.10", "192.0.2.11", "198.51.100.1", "198.51.100.2"
OWNERSHIP = {"mode": "Snapshot", "ownerID": "team"}
conditional = pytest.mark.parametrize("provider", ["rfc2136", "cloudflare", "route53"])
with_commands = pytest.mark.parametrize("provider", ["rfc2136", "cloudflare"])
both_storages = pytest.mark.parametrize("is_compact", [False, True], ids=["markers", "compact"])


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DNS_API_RFC2136_SERVER", "bind")
        for module in (snapshot, tracker):
            patch.setattr(module, "REVISION_DELAY_S", 0.05)
        with start_harness(tmp_path_factory.mktemp("api")) as harness:
            yield harness


@pytest.fixture
def case(harness: Harness, provider: str) -> Iterator[Scenario]:
    case = Scenario(harness, harness.drivers[provider])
    harness.apply(case.use_class("retain", ownership=OWNERSHIP))
    case.publish(case.zone)
    yield case
    case.clean_up()


def run_ownership(case: Scenario, folder: Path, *args: str) -> Any:
    """Run a command that must succeed, while the harness serves the fakes, and return its JSON."""
    driver: Any = case.driver
    if driver.name == "cloudflare":
        cli = Cli(environment={"CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": driver._api.url})
        place = ["--cloudflare", case.domain]
    else:
        (folder / "key").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n")
        cli = Cli({})
        place = ["--zone", case.domain, "--server", f"{HOST}:{driver.backend.port}", f"--tsig-keys={folder / 'key'}"]
    result = case.harness._run(asyncio.to_thread(cli.run, "ownership", *args, *place, "-o", "json"))
    assert result.code == 0, result.output
    return json.loads(result.stdout)


def wait_for_orphans(case: Scenario, *values: str) -> Object:
    def read() -> Object:
        return case.get(case.zone)["status"].get("ownership", {})

    for _ in case.harness.poll(read):
        if [value for each in read().get("orphans", ()) for value in each["values"]] == list(values):
            break
        case.reconcile()
    return read()


def confirm_removal(case: Scenario, ownership: Object) -> None:
    case.zone["metadata"]["annotations"] = {REMOVE_ORPHANS: ownership["removalToken"]}
    case.harness.apply(case.zone)
    wait_for_orphans(case)


@conditional
@both_storages
def test_deletion_removes_the_values_that_only_we_claim(case: Scenario, is_compact: bool) -> None:
    www, weaver = case.a("www", OURS, BOTH), Dnsweaver(case, is_compact)
    case.publish(www)
    weaver.add_address("www", THEIRS)
    weaver.claim(("www", marker("A", BOTH)), ("www", marker("A", THEIRS)))

    case.remove(www)

    assert case.lookup("www") == rrset("A", BOTH, THEIRS)
    wait_for_orphans(case)


@conditional
def test_disabled_record_set_leaves_only_the_other_value(case: Scenario) -> None:
    weaver = Dnsweaver(case)
    case.publish(case.a("www", OURS))
    weaver.add_address("www", THEIRS)
    weaver.claim(("www", marker("A", THEIRS)))

    case.publish(case.a("www", OURS, disabled=True))

    assert case.lookup("www") == rrset("A", THEIRS)


@pytest.mark.parametrize("provider", ["rfc2136", "route53"])
def test_value_that_is_added_during_the_deletion_stays(case: Scenario, monkeypatch: pytest.MonkeyPatch) -> None:
    www, weaver = case.a("www", OURS), Dnsweaver(case)
    case.publish(www)
    weaver.add_address("www", THEIRS)
    weaver.claim(("www", marker("A", THEIRS)), ("www", marker("A", LATER)))
    plan_removal, late = tracker.OwnershipContext.plan_removal, [LATER]

    def add_after_listing(*args: Any) -> object:
        if late:
            weaver.add_address("www", late.pop())
        return plan_removal(*args)

    monkeypatch.setattr(tracker.OwnershipContext, "plan_removal", add_after_listing)
    case.remove(www)

    assert case.lookup("www") == rrset("A", THEIRS, LATER)


@conditional
@pytest.mark.parametrize(
    ("rdtype", "body", "claimed"),
    [
        ("TXT", {"values": ["ours", 'of "both"']}, 'of "both"'),
        ("AAAA", {"addresses": ["2001:db8::1", "2001:db8::2"]}, "2001:DB8:0::2"),
        ("NS", {"nameServers": ["ours.example.net", "both.example.net"]}, "Both.example.net."),
    ],
    ids=["TXT", "AAAA", "NS"],
)
def test_deletion_keeps_the_claimed_value_of_any_type(case: Scenario, rdtype: str, body: Object, claimed: str) -> None:
    record_set, weaver = case.record_set("lab", rdtype, body), Dnsweaver(case)
    case.publish(record_set)
    weaver.claim(("lab", marker(rdtype, claimed)))

    case.remove(record_set)

    (text,) = (text for *key, _, text in weaver._records() if key == [case.fqdn("lab"), rdtype])
    assert "both" in text or text == "2001:db8::2"


@pytest.mark.parametrize("provider", ["rfc2136", "route53"])
def test_value_that_a_successor_never_got_is_an_orphan(case: Scenario) -> None:
    www, successor, weaver = case.a("www", OURS), case.a("www", OURS), Dnsweaver(case)
    successor["metadata"]["name"] = "successor"
    case.publish(www)
    weaver.add_address("www", THEIRS)
    weaver.claim(("www", marker("A", THEIRS)))
    case.harness.apply(successor)
    case.remove(www)
    assert case.lookup("www") == rrset("A", OURS, THEIRS)

    case.remove(successor)
    confirm_removal(case, wait_for_orphans(case, OURS))

    assert case.lookup("www") == rrset("A", THEIRS)


@pytest.mark.parametrize("provider", ["webhook"])
def test_value_is_an_orphan_without_a_conditional_write(case: Scenario) -> None:
    www, weaver = case.a("www", OURS), Dnsweaver(case)
    case.publish(www)
    weaver.add_address("www", THEIRS)
    weaver.claim(("www", marker("A", THEIRS)))

    case.remove(www)
    ownership = wait_for_orphans(case, OURS)
    assert case.lookup("www") == rrset("A", OURS, THEIRS)
    assert ownership["orphans"][0]["shared"]
    assert "removalToken" not in ownership

    case.set_addresses("www", OURS)
    weaver.claim()
    for _ in case.harness.poll(lambda: ownership):
        if "removalToken" in (ownership := wait_for_orphans(case, OURS)):
            break
        case.reconcile()
    confirm_removal(case, ownership)
    assert case.lookup("www") == set()


@conditional
def test_confirmed_removal_of_an_orphan_keeps_the_claimed_values(case: Scenario) -> None:
    """The RecordSet is lost with its cluster, and dnsweaver adds a value before the next one starts."""
    weaver = Dnsweaver(case)
    www = case.a("www", OURS, BOTH)
    case.publish(www)
    case.harness.apply(case.use_class("retain", ownership={"mode": "Disabled"}, recordDeletionPolicy="Retain"))
    case.reconcile()
    case.remove(www)
    weaver.add_address("www", THEIRS)
    weaver.claim(("www", marker("A", BOTH)), ("www", marker("A", THEIRS)))
    case.harness.apply(case.use_class("retain", ownership=OWNERSHIP))

    # At Cloudflare, each value is a record, and a record whose value both owners list is an orphan too.
    confirm_removal(case, wait_for_orphans(case, *([OURS, BOTH] if case.driver.name == "cloudflare" else [OURS])))

    assert case.lookup("www") == rrset("A", BOTH, THEIRS)


@with_commands
def test_mx_and_ns_markers_move_to_the_snapshot_that_dnsweaver_reads(case: Scenario, tmp_path: Path) -> None:
    weaver = Dnsweaver(case)
    mail, delegation = marker("MX", "Mail.Example.net", 10), marker("NS", "ns.example.net")
    weaver.claim(("mail", mail), ("lab", delegation), ("cert", marker("CAA", "0 issue ca.example.net")))
    case.publish(case.record_set("@", "MX", {"records": [{"preference": 5, "exchange": "mx.example.net"}]}))

    findings = run_ownership(case, tmp_path, "verify", "--markers")["findings"]
    assert {each["reason"] for each in findings} == {"NotMigrated"}
    migration = run_ownership(case, tmp_path, "migrate", "--owner", INSTANCE)

    assert weaver.read_snapshot() == {mail, delegation}
    assert sorted(each["entry"]["target"] for each in migration["moved"]) == ["10 Mail.Example.net", "ns.example.net"]
    assert [each["at"] for each in migration["kept"]] == [case.fqdn("_dnsweaver.cert")]
    assert weaver.texts(case.fqdn("_dnsweaver.cert"))
    owners = run_ownership(case, tmp_path, "show")["owners"]
    listed = {(each["owner"], each.get("extended", False)): each["entries"] for each in owners}
    assert listed == {("team", False): 0, ("team", True): 1, (INSTANCE, False): 2}


@conditional
@both_storages
def test_claimed_mx_record_outlives_our_record_set(case: Scenario, is_compact: bool) -> None:
    records = [{"preference": each, "exchange": "mx.example.net"} for each in (10, 20)]
    mail = case.record_set("mail", "MX", {"records": records})
    case.publish(mail)
    Dnsweaver(case, is_compact).claim(("mail", marker("MX", "MX.example.net.", 20)))

    case.remove(mail)

    assert [(text.split()[0]) for _, text in case.lookup("mail", "MX")] == ["20"]


@with_commands
def test_verify_names_the_wildcard_that_stops_dnsweaver(case: Scenario, tmp_path: Path) -> None:
    texts = (case.record_set(name, "TXT", {"values": ["hello"]}) for name in ("*.shop", "*.unused"))
    case.publish(case.a("shop", OURS), *texts)

    (finding,) = run_ownership(case, tmp_path, "verify")["findings"]

    assert finding["reason"] == "Incompatible"
    assert case.fqdn("*.shop") in finding["detail"]
    driver: Any = case.driver
    if driver.name == "rfc2136":
        query = dns.message.make_query(case.fqdn("_dnsweaver.shop"), "TXT")
        assert dns.query.tcp(query, HOST, 30, driver.backend.port).answer
