"""Disabling, finding, renumbering and pasting records, confirmed with DNS queries."""

import json
from collections.abc import Callable
from typing import Any

import pytest

from tests.dns_api.cli.command import Cli, printed_restore
from tests.dns_api.cli.queries import resolve
from tests.product.product import Up
from tests.support.objects import to_yaml, zone_class
from tools.polling import poll_until


@pytest.fixture
def run(cli: Cli) -> Callable[[str], str]:
    return lambda line: cli.ok(*line.split())


@pytest.mark.slow
def test_disabled_record_is_kept_but_not_served(up: Up, cli: Cli, run: Callable[[str], str], served_zone: str) -> None:
    www = f"www.{served_zone}"

    def listed() -> Any:
        return json.loads(run(f"record list {www} A -o json"))

    run(f"record add {www} A 192.0.2.1 --comment kept")
    run("zone history zone")  # It waits until the change is recorded.
    assert "is disabled" in run(f"record set {www} A --disable")
    assert resolve(up, www, "A") == []
    (disabled,) = listed()
    assert (disabled["status"], disabled["values"], disabled["comment"]) == ("Disabled", ["192.0.2.1"], "kept")
    exported = run("zone export zone")
    assert [line for line in exported.splitlines() if "www" in line] == ["; disabled: www 300 IN A 192.0.2.1 ; kept"]
    assert "0 to create, 0 to change, 0 to delete" in cli.ok(
        "zone", "import", "-", "--apply", "--prune", stdin=exported
    )

    run("zone rollback zone --yes")
    assert resolve(up, www, "A") == ["300 192.0.2.1"]
    run("zone rollback zone --yes")
    assert listed() == [disabled]

    run(f"record add {www} CNAME other.example.net")
    assert "cannot be enabled" in cli.fails("record", "set", www, "A", "--enable")
    run(f"record delete {www} CNAME")
    run(f"record set {www} A --enable")
    assert resolve(up, www, "A") == ["300 192.0.2.1"]


@pytest.mark.slow
def test_lines_are_added_only_to_an_existing_zone(
    up: Up, cli: Cli, run: Callable[[str], str], served_zone: str
) -> None:
    lines, command = "www A 192.0.2.2\nfiles 1h CNAME www\n", ("zone", "import", "-")
    run(f"record add www.{served_zone} A 192.0.2.1")
    run(f"record add kept.{served_zone} A 192.0.2.3")
    run(f"record set www.{served_zone} A --disable")
    assert "--origin" in cli.fails(*command, stdin=lines)
    assert "zone create" in cli.fails(*command, "--apply", "--origin", f"no-{served_zone}", stdin=lines)
    assert "cannot prune" in cli.fails(*command, "--apply", "--prune", "--origin", served_zone, stdin=lines)
    assert "kind: Zone" not in cli.ok(*command, "--origin", served_zone, stdin=lines)
    cli.ok(*command, "--apply", stdin=f"$ORIGIN {served_zone}.\n{lines}")
    assert resolve(up, f"files.{served_zone}", "A") == ["300 192.0.2.2", f"3600 www.{served_zone}."]
    assert resolve(up, f"kept.{served_zone}", "A") == ["300 192.0.2.3"]


@pytest.mark.slow
def test_network_is_renumbered(up: Up, cli: Cli, run: Callable[[str], str], domain: str) -> None:
    def find(value: str) -> dict[str, Any]:
        """Return the records with an address, except automatic PTR records, which follow a moment later."""
        records = json.loads(run(f"record list --value {value} -o json"))
        written = (each for each in records if "an address in" not in each.get("managedBy", ""))
        return {f"{each['name']} {each['type']}": each for each in written}

    run(f"zone create {domain} --name-server ns.{domain}=10.91.0.53 --yes")
    run("zone create 10.91.0.0/24 --yes")
    run(f"record add nas.{domain} A 10.91.0.5 10.91.1.5")
    run(f"record add www.{domain} A 10.91.0.50 --weight 10.91.0.50=80 --health-check tcp://:80 --backup 10.91.0.9")
    run(f"record add {domain} TXT v=spf1 ip4:10.91.0.5 ip4:10.91.0.0/23 -all")
    run(f"record add 10.91.0.5 PTR nas.{domain} --comment basement")
    assert find("10.91.0.5").keys() == {f"nas.{domain} A", f"{domain} TXT", "5.0.91.10.in-addr.arpa PTR"}

    command = ("record", "replace", "10.91.0.0/24", "10.92.0.0/24")
    assert "zone create 10.92.0.0/24" in cli.run(*command, "--dry-run").stdout
    run("zone create 10.92.0.0/24 --yes")
    cli.fails(*command, stdin="n\n")
    assert find("10.92.0.0/24") == {}
    result = cli.run(*command, "--yes")
    assert (result.code, f"skipped {domain} TXT" in result.stdout) == (3, True), result
    assert find("10.91.0.0/24").keys() == {f"{domain} TXT"}
    assert resolve(up, domain, "TXT") == ['300 "v=spf1 ip4:10.92.0.5 ip4:10.91.0.0/23 -all"']
    assert resolve(up, f"nas.{domain}", "A") == ["300 10.91.1.5", "300 10.92.0.5"]
    assert resolve(up, f"ns.{domain}", "A")[0].endswith(" 10.92.0.53")
    assert resolve(up, "5.0.92.10.in-addr.arpa", "PTR") == [f"300 nas.{domain}."]
    found = find("10.92.0.0/24")
    routing = found[f"www.{domain} A"]["routing"]
    assert (routing["backup"], routing["weighted"][0]["value"]) == (["10.92.0.9"], "10.92.0.50")
    assert found["5.0.92.10.in-addr.arpa PTR"]["comment"] == "basement"
    poll_until(lambda: resolve(up, "53.0.92.10.in-addr.arpa", "PTR") == [f"300 ns.{domain}."], "the new PTR record")
    poll_until(lambda: not resolve(up, "53.0.91.10.in-addr.arpa", "PTR"), "the old PTR record to go")


@pytest.mark.slow
def test_deleted_zone_returns_with_its_records_and_history(
    up: Up, cli: Cli, cluster_cli: Cli, run: Callable[[str], str], domain: str
) -> None:
    run(f"zone create {domain} --name-server ns.{domain}=192.0.2.53")
    run(f"record add www.{domain} A 192.0.2.1")
    run(f"record set www.{domain} A 192.0.2.2 --comment kept")
    run(f"record add old.{domain} TXT off")
    run(f"record set old.{domain} TXT --disable")
    run(f"zone history {domain}")
    before = run(f"record list www.{domain} -o json"), run(f"record list old.{domain} -o json")
    restore = printed_restore(run(f"zone delete {domain} --yes"))
    assert "192.0.2.2" in cluster_cli.ok(*restore, "--dry-run")
    assert resolve(up, f"www.{domain}", "A") == []
    cluster_cli.ok(*restore)
    cli.ok("wait", f"zone/{domain}")
    cli.ok("wait", "recordsets")
    assert resolve(up, f"www.{domain}", "A") == ["300 192.0.2.2"]
    assert (run(f"record list www.{domain} -o json"), run(f"record list old.{domain} -o json")) == before
    assert "192.0.2.1" in run(f"zone history {domain}")
    assert cli.object("secrets")["items"] == []

    cli.ok("delete", f"zone/{domain}", "--no-wait")
    run(f"zone undelete {domain}")
    assert "192.0.2.1" in run(f"zone history {domain}")
    assert cli.object(f"zonehistory/{domain}")["metadata"]["ownerReferences"]


@pytest.mark.slow
def test_change_guard_blocks_disabling(up: Up, cli: Cli, run: Callable[[str], str], served_zone: str) -> None:
    www, guarded = f"www.{served_zone}", zone_class()
    run(f"record add {www} A 192.0.2.1")
    guarded["spec"]["changeGuard"] = {"maxPercent": 1, "minRecords": 0}
    cli.ok("apply", "-f", "-", stdin=to_yaml(guarded))
    run("wait zoneclass/class --for=condition=Accepted")
    assert "needs confirmation" in cli.fails("record", "set", www, "A", "--disable")
    assert resolve(up, www, "A") == ["300 192.0.2.1"]
    run("zone rollback zone --yes")
    assert "disabled" not in run(f"record list {www} -o json")
    run("wait zone/zone")
    cli.fails("record", "set", www, "A", "--disable")
    run("zone confirm zone --yes")
    assert resolve(up, www, "A") == []
