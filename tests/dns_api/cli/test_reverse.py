"""Automatic PTR records through the commands, confirmed with DNS queries."""

import json
from collections.abc import Callable
from ipaddress import ip_address

import pytest

from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.queries import resolve
from tests.product.product import Up
from tools.polling import poll_until

pytestmark = pytest.mark.slow

type Run = Callable[[str], str]
type Expect = Callable[[str, str | None], None]


@pytest.fixture
def run(cli: Cli) -> Run:
    return lambda line: cli.ok(*line.split())


@pytest.fixture
def expect(up: Up, domain: str) -> Expect:
    """Wait until an address, or a reverse name, points to a label of the domain or to nothing."""

    def wait(address: str, label: str | None) -> None:
        name = address if address.endswith(".arpa") else ip_address(address).reverse_pointer
        wanted = [f"{label}.{domain}."] if label else []
        poll_until(lambda: [each.split()[-1] for each in resolve(up, name, "PTR")] == wanted, f"{address} -> {label}")

    return wait


def test_pointer_follows_its_address_and_gives_way(cli: Cli, run: Run, expect: Expect, domain: str) -> None:
    assert "all zones of this view" in run(f"zone create 10.61.0.0/24 --name-server ns.{domain}")
    run(f"zone create {domain} --name-server ns.{domain}=10.61.0.53 --yes")
    expect("10.61.0.53", "ns")
    preview = run(f"record add nas.{domain} A 10.61.0.5 --dry-run")
    assert f"+ 5.0.61.10.in-addr.arpa 300 PTR nas.{domain}., from an address in Zone {cli.namespace}/" in preview
    run(f"record add nas.{domain} A 10.61.0.5")
    expect("10.61.0.5", "nas")
    assert "managed by an address in Zone" in cli.fails("record", "delete", "10.61.0.5", "PTR")

    run(f"record add 10.61.0.5 PTR own.{domain}")
    expect("10.61.0.5", "own")
    run("record set 10.61.0.5 PTR --disable")
    expect("10.61.0.5", "nas")
    run(f"record set nas.{domain} A --disable")
    expect("10.61.0.5", None)


def test_choice_is_stable_and_visible(cli: Cli, run: Run, expect: Expect, domain: str) -> None:
    run(f"zone create {domain} --name-server ns.example.net")
    run(f"record add a.{domain} A 10.62.0.1")
    run("zone create 10.62.0.0/24")
    run(f"record add z.{domain} A 10.62.0.5")
    expect("10.62.0.5", "z")
    run(f"record set a.{domain} A 10.62.0.5")
    poll_until(lambda: f"Chosen over a.{domain}" in run("record list 10.62.0.5"), "the comment")
    expect("10.62.0.5", "z")
    assert "automatic PTR: prefer" in run(f"record set a.{domain} A --ptr prefer")
    expect("10.62.0.5", "a")
    run(f"record set a.{domain} A --ptr never")
    expect("10.62.0.5", "z")
    assert "only A and AAAA" in cli.fails("record", "add", f"t.{domain}", "TXT", "text", "--ptr", "never")
    poll_until(lambda: "an address in Zone" in run("zone history 10.62.0.0/24"), "the history")

    assert "is not a zone" in cli.fails("zone", "set", "10.62.0.0/24", "--reverse-from", "missing.test", "--yes")
    assert "not a reverse zone" in cli.fails("zone", "set", domain, "--reverse-from", "all", "--yes")
    run("zone set 10.62.0.0/24 --reverse-from none --yes")
    expect("10.62.0.5", None)
    run(f"zone set 10.62.0.0/24 --reverse-from {domain} --yes")
    expect("10.62.0.5", "z")
    assert json.loads(run("zone show 10.62.0.0/24 -o json"))["reverseFrom"] == [domain]
    run("zone delete 10.62.0.0/24 --with-records")


def test_export_import_and_renumbering_make_no_duplicates(cli: Cli, run: Run, expect: Expect, domain: str) -> None:
    run(f"zone create {domain} --name-server ns.example.net")
    run("zone create 10.63.0.0/16")
    run(f"record add nas.{domain} A 10.63.0.5")
    run(f"record add web.{domain} A 10.63.0.6")
    run(f"record add web2.{domain} A 10.63.1.6")
    run(f"record add 10.63.0.6 PTR own.{domain}")
    expect("10.63.0.5", "nas")
    exported = run("zone export 63.10.in-addr.arpa")
    assert exported.count("derived by dns-api from an address in Zone") == 2
    assert "marks 2 record sets as derived" in cli.run("zone", "import", "-", stdin=exported).stderr

    assert "not changed" not in run("record replace 10.63.0.0/24 10.63.1.0/24 --yes")
    expect("10.63.1.5", "nas")
    expect("10.63.1.6", "own")
    expect("10.63.0.5", None)
    cli.ok("zone", "import", "-", "--apply", stdin=exported)
    records = json.loads(run("record list 63.10.in-addr.arpa PTR -o json"))
    assert [each["name"][:3] for each in records if "managedBy" not in each] == ["6.0", "6.1"]
    assert "no reverse zone of its view" in cli.run("record", "replace", "10.63.1.5", "10.64.0.5", "--dry-run").stderr


def test_classless_zone_follows_a_plan_a_move_and_a_deletion(cli: Cli, run: Run, expect: Expect, domain: str) -> None:
    network, name = "10.65.0.128/25", "131.128/25.0.65.10.in-addr.arpa"
    run(f"zone create {domain} --name-server ns.example.net")
    run(f"zone create {network}")
    manifest = run(f"record add nas.{domain} A 10.65.0.131 --dry-run -o yaml")
    assert f"+ {name} 300 PTR nas.{domain}., from an address" in cli.run("plan", "-f", "-", stdin=manifest).stdout
    cli.ok("apply", "-f", "-", stdin=manifest)
    expect(name, "nas")

    run(f"zone move {network} --name-server ns2.example.net --yes")
    run(f"zone move {network} --finish --yes")
    expect(name, "nas")
    run(f"zone delete {domain} --with-records")
    expect(name, None)


def test_classless_zone_takes_over_through_the_cnames_of_its_parent(
    cli: Cli, up: Up, run: Run, expect: Expect, domain: str
) -> None:
    parent = "0.66.10.in-addr.arpa"
    run(f"zone create {domain} --name-server ns.example.net")
    run(f"record add nas.{domain} A 10.66.0.129")
    run("zone create 10.66.0.0/24")
    expect("10.66.0.129", "nas")
    created = run("zone create 10.66.0.128/30")
    assert "delegates the zone automatically" in created
    assert f"only if {parent} has a CNAME" in created

    cli.ok("zone", "import", "-", "--origin", parent, "--apply", stdin="$GENERATE 128-131 $ 300 CNAME $.128/30\n")
    target = f"129.128/30.{parent}"
    poll_until(lambda: [each.split()[-1] for each in resolve(up, f"129.{parent}", "CNAME")] == [f"{target}."], "CNAME")
    expect(target, "nas")
