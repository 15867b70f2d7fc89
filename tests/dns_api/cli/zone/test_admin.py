"""Running a zone from the command line alone, confirmed with DNS queries."""

import json
from pathlib import Path

import dns.query
import dns.xfr
import pytest

from tests.dns_api.cli.command import TIMEOUT_S, Cli
from tests.dns_api.cli.queries import resolve
from tests.product.product import Up
from tests.support.objects import to_yaml, zone
from tools.polling import poll_until

pytestmark = pytest.mark.slow


def test_settings_are_shown_planned_and_served(cli: Cli, cluster_cli: Cli, up: Up, domain: str) -> None:
    cli.ok("zone", "create", domain)
    servers = ("--name-server", f"ns1.{domain}=192.0.2.53", "--name-server", "ns2.example.net")
    change = ("zone", "set", domain, *servers, "--allow-transfer=127.0.0.1", "--soa-contact=dns@example.net")
    assert f"+ {domain} 3600 NS ns2.example.net." in cli.ok(*change, "--dry-run")
    assert "Nothing was changed" in cli.fails(*change, stdin="n\n")
    with pytest.raises(dns.xfr.TransferError):
        list(dns.query.xfr(up.dns.host, domain, port=up.dns.port, lifetime=TIMEOUT_S))

    assert "registrar" in cli.ok(*change, stdin="y\n")
    assert resolve(up, domain, "NS") == [f"3600 ns1.{domain}.", "3600 ns2.example.net."]
    assert resolve(up, f"ns1.{domain}", "A") == ["3600 192.0.2.53"]
    assert list(dns.query.xfr(up.dns.host, domain, port=up.dns.port, lifetime=TIMEOUT_S))
    assert "unchanged" in cli.ok(*change)
    rows = [line.split() for line in cli.ok("record", "list", domain).splitlines()[1:]]
    assert [row[1] for row in rows] == ["SOA", "NS", "NS", "A"]
    assert [" ".join(["3600", *rows[0][-7:]])] == resolve(up, domain, "SOA")

    cli.ok("record", "set", f"ns1.{domain}", "A", "192.0.2.54")
    cli.ok("zone", "set", domain, "--add", "--name-server", f"ns1.{domain}=192.0.2.55", "--yes")
    assert resolve(up, f"ns1.{domain}", "A") == ["3600 192.0.2.55"]
    shown = json.loads(cli.ok("zone", "show", domain, "-o", "json"))
    assert shown["settings"]["allow-transfer"] == ["127.0.0.1"]
    assert {"name": f"ns1.{domain}", "type": "A", "value": "192.0.2.55"} in shown["delegation"]

    for kind, value, advice in (("NS", "a.test", "zone set"), ("CNAME", "a.test", "AAAA"), ("SOA", "x", "zone set")):
        error = cli.fails("record", "add", domain, kind, value)
        assert advice in error
        assert "spec." not in error

    # These find the zone and the server without a namespace or an address.
    assert "192.0.2.55" in cluster_cli.ok("zone", "export", domain)
    assert "192.0.2.55" in cluster_cli.ok("verify", domain)
    assert "is not signed" in cluster_cli.fails("dnssec", "status", domain)

    assert "1 record set" in cli.fails("zone", "delete", domain, stdin="n\n")
    assert resolve(up, domain, "SOA")
    cli.ok("zone", "delete", domain, stdin="y\n")
    assert not cli.object("zones,zoneclasses")["items"]


def test_shared_class_is_changed_only_with_consent(cli: Cli, up: Up, served_zone: str) -> None:
    other = f"other-{served_zone}"
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(other, "other")))
    cli.ok("wait", "zone/other")
    assert f"shared with {other}" in cli.ok("zone", "show", served_zone)
    assert other in cli.fails("zone", "set", served_zone, "--ns-ttl=1m", "--yes")
    assert resolve(up, other, "NS") == ["3600 ns1.example.net."]
    cli.ok("zone", "set", served_zone, other, "--ns-ttl=1m", "--yes")
    assert resolve(up, other, "NS") == ["60 ns1.example.net."]
    assert f"+ {other} 120 NS" in cli.ok("zone", "set", served_zone, "--ns-ttl=2m", "--whole-class", "--yes")
    error = cli.fails("zone", "set", served_zone, "--name-server", f"ns.{other}", "--whole-class", "--yes")
    assert "needs an address" in error


def test_blocked_change_is_listed_and_confirmed(cli: Cli, up: Up, served_zone: str) -> None:
    name = f"www.{served_zone}"
    cli.ok("record", "add", name, "A", "192.0.2.1")
    cli.ok("zone", "set", "zone", "--change-guard=10%", "--change-guard-min-records=0", "--yes")
    assert "no change" in cli.ok("zone", "confirm", "zone")
    assert "dns-api zone confirm" in cli.fails("record", "set", name, "A", "192.0.2.2")
    listed = cli.run("zone", "list")
    assert "NeedsConfirmation" in listed.stdout
    assert "dns-api zone confirm" in listed.stderr
    assert f"+ {name} 300 A 192.0.2.2" in cli.ok("zone", "confirm", "zone", "--dry-run")
    assert resolve(up, name, "A") == ["300 192.0.2.1"]
    cli.ok("zone", "confirm", "zone", "--yes")
    assert resolve(up, name, "A") == ["300 192.0.2.2"]


def test_reverse_zones_of_any_prefix(cli: Cli, up: Up) -> None:
    refused = cli.run("zone", "create", "10.78.2.0/23", stdin="n\n")
    assert (refused.code, "3.78.10.in-addr.arpa" in refused.stdout) == (1, True)
    cli.ok("zone", "create", "10.78.2.0/23", stdin="y\n")
    assert resolve(up, "3.78.10.in-addr.arpa", "SOA")
    cli.ok("zone", "create", "10.78.2.128/25")
    inner = "131.128/25.2.78.10.in-addr.arpa"
    cli.ok("record", "add", "10.78.2.131", "PTR", "host.example.com")
    cli.ok("record", "add", "10.78.2.131", "CNAME", inner)
    cli.ok("record", "add", "10.78.2.5", "PTR", "low.example.com")
    assert resolve(up, inner, "PTR") == ["300 host.example.com."]
    assert resolve(up, "131.2.78.10.in-addr.arpa", "CNAME") == [f"300 {inner}."]
    assert resolve(up, "5.2.78.10.in-addr.arpa", "PTR") == ["300 low.example.com."]


def test_history_hides_automated_changes(cli: Cli, served_zone: str) -> None:
    cli.ok("record", "add", f"hand.{served_zone}", "A", "192.0.2.1")
    spec = {"hostnames": [f"app.{served_zone}"], "targets": [{"type": "IPAddress", "value": "192.0.2.9"}]}
    source = {"apiVersion": "endpoint.dns.appthrust.io/v1alpha1", "kind": "EndpointRecordSet", "spec": spec}
    cli.ok("apply", "-f", "-", stdin=to_yaml(source | {"metadata": {"name": "app"}}))
    poll_until(lambda: "app." in cli.ok("zone", "history", "zone"), "the generated record")
    manual = cli.ok("zone", "history", "zone", "--hide-automated")
    assert "hand." in manual
    assert "app." not in manual


def test_restore_preview_changes_nothing(cli: Cli, cluster_cli: Cli, up: Up, served_zone: str, tmp_path: Path) -> None:
    name, file = f"www.{served_zone}", str(tmp_path / "backup.json")
    cli.ok("record", "add", name, "A", "192.0.2.1")
    cluster_cli.ok("backup", file)
    cli.ok("record", "set", name, "A", "192.0.2.2")
    cli.ok("record", "add", name, "TXT", "later")
    preview = ("restore", file, "--dry-run", "--zone", served_zone)
    assert "--prune" in cluster_cli.fails(*preview)
    assert cluster_cli.ok(*preview, "--prune").splitlines() == [
        f'- {name} 300 TXT "later"',
        f"- {name} 300 A 192.0.2.2",
        f"+ {name} 300 A 192.0.2.1",
        "Plan: 0 to create, 1 to reset, 1 to delete",
        f"would restore Zone {cli.namespace}/zone",
    ]
    assert resolve(up, name, "A") == ["300 192.0.2.2"]
    assert "no Zone in the backup" in cluster_cli.fails("restore", file, "--zone", "absent.test")


def test_help_of_up_starts_with_the_common_options() -> None:
    text = Cli({}).ok("up", "--help-all")
    common = text.partition("Common options:")[2].partition("Web console:")[0]
    assert "--dns " in common
    assert "--rate-limit" not in common
    assert "--rate-limit" in text.partition("Limits:")[2]
    assert "Other options" not in text
