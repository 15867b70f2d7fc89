"""Tests for `dns-api verify`."""

import json

import pytest

from controllers.providers.route53.contract import provider_manifest
from dns_api.cli.main import COMMANDS
from dns_api.operations.diagnose.comparison import strip_final_dots
from lib.zonemodel.records import RecordType
from tests.controllers.probe.reference_servers import blackhole_server
from tests.dns_api.cli.command import Cli
from tests.product.product import Up
from tests.support.objects import manifest, record_set, to_yaml

pytestmark = pytest.mark.slow


def address(up: Up) -> str:
    return f"{up.dns.host}:{up.dns.port}"


def rows(output: str) -> list[list[str]]:
    return [line.split() for line in output.splitlines()]


def test_verify_succeeds_when_all_answers_match(cli: Cli, up: Up, served_zone: str) -> None:
    text_spec = {
        "zoneRef": {"name": "zone"},
        "provider": {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"},
        "type": "TXT",
        "name": "*.note",
        "ttl": 60,
        "txt": {"values": ["a b"]},
    }
    delegation_spec = {**text_spec, "type": "NS", "name": "lab", "ns": {"nameServers": [f"ns.lab.{served_zone}"]}}
    del delegation_spec["txt"]
    claims = [record_set("www", "192.0.2.7"), record_set("ns.lab", "192.0.2.53")]
    claims += [manifest("RecordSet", "note", text_spec), manifest("RecordSet", "lab", delegation_spec)]
    cli.ok("apply", "-f", "-", stdin=to_yaml(*claims))
    cli.ok("wait", "rrset")
    output = cli.ok("verify", "zone", "--server", address(up))
    lines = rows(output)
    assert lines[0] == ["SERVER", "NAME", "TYPE", "RESULT", "EXPECTED", "ACTUAL"]
    assert lines[1] == [address(up), f"*.note.{served_zone}", "TXT", "ok", "a", "b", "a", "b"]
    assert lines[3][1:] == [
        f"ns.lab.{served_zone}",
        "A",
        "ok",
        "192.0.2.53",
        "192.0.2.53",
        *f"with the delegation of lab.{served_zone}".split(),
    ]
    assert lines[4] == [address(up), f"www.{served_zone}", "A", "ok", "192.0.2.7", "192.0.2.7"]
    assert output.splitlines()[-1] == "4 answers from 1 server: 4 matched, 0 failed"
    assert (
        cli.ok("verify", "zone", "-s", address(up), "--differences") == "4 answers from 1 server: 4 matched, 0 failed\n"
    )


def test_verify_fails_when_one_server_times_out(cli: Cli, up: Up, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7")))
    cli.ok("wait", "rrset/www")
    with blackhole_server() as unreachable:
        result = cli.run("verify", "zone", "-s", address(up), "-s", str(unreachable), "--timeout", "1", "-d")
    assert result.code == 1
    lines = rows(result.stdout)
    assert lines[1] == [str(unreachable), f"www.{served_zone}", "A", "no", "answer", "192.0.2.7", "TIMEOUT"]
    assert result.stdout.splitlines()[-1] == "2 answers from 2 servers: 1 matched, 1 failed"


def test_verify_fails_when_a_server_name_does_not_resolve(cli: Cli, up: Up, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7")))
    cli.ok("wait", "rrset/www")
    with blackhole_server() as resolver:
        args = ["--server", "ns1.nowhere.test", "--resolver", str(resolver), "--timeout", "1"]
        result = cli.run("verify", "zone", "-s", address(up), *args)
    assert result.code == 1
    assert result.stderr == "warning: could not resolve all addresses of name server ns1.nowhere.test\n"
    lines = rows(result.stdout)
    assert lines[1][:4] == [address(up), f"www.{served_zone}", "A", "ok"]
    assert lines[2] == ["ns1.nowhere.test", f"www.{served_zone}", "A", "no", "answer", "192.0.2.7", "UNRESOLVED"]


def test_verify_reports_missing_zone_and_invalid_servers(cli: Cli, up: Up, served_zone: str) -> None:
    assert "no Zones match" in cli.fails("verify", "nothing", "-s", address(up))
    assert "must be an IP address or hostname" in cli.fails("verify", "zone", "-s", "a b", code=2)
    assert "must be an IP address" in cli.fails("verify", "zone", "--resolver", "dns.example", code=2)
    stderr = cli.fails("verify", "zone", "--resolver", address(up), "--timeout", "1")
    assert f"no name servers found for {served_zone}; specify one with --server\n  " in stderr


def test_hosted_zone_defaults_to_the_cluster_name_servers(cli: Cli, up: Up, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7")))
    cli.ok("wait", "rrset/www")
    document = json.loads(cli.ok("verify", "zone", "-o", "json"))
    assert document == {
        "zone": served_zone,
        "servers": [{"name": "dns-api-up", "addresses": [address(up)]}],
        "answers": [
            {
                "server": document["answers"][0]["server"],
                "name": f"www.{served_zone}",
                "type": "A",
                "result": "ok",
                "want": {"values": ["192.0.2.7"], "ttl": 60},
                "got": {"values": ["192.0.2.7"], "ttl": 60},
                "answer": "192.0.2.7",
            }
        ],
        "warnings": [],
        "serverProblems": [],
        "summary": {"answers": 1, "asWanted": 1, "not": 0},
    }
    assert json.loads(cli.ok("verify", "zone", "-o", "json", "-d"))["answers"] == []


def test_route53_alias_is_skipped_with_a_warning(cli: Cli, up: Up, domain: str) -> None:
    provider = {"name": "route53.dns.appthrust.io", "version": "v1alpha1"}
    zone_spec = {"domainName": domain, "zoneClassRef": {"name": "class"}, "provider": provider}
    base_spec = {"zoneRef": {"name": "alias-zone"}, "provider": provider, "type": "A"}
    target = {"dnsName": "lb.example.net.", "hostedZoneID": "Z14GRHDCWA56QT", "evaluateTargetHealth": False}
    plain = {**base_spec, "name": "www", "ttl": 60, "a": {"addresses": ["192.0.2.7"]}}
    cli.ok(
        "apply",
        "-f",
        "-",
        stdin=to_yaml(
            provider_manifest(),
            manifest("Zone", "alias-zone", zone_spec),
            manifest("RecordSet", "aliased", {**base_spec, "name": "@", "options": {"alias": target}}),
            manifest("RecordSet", "plain", plain),
        ),
    )
    result = cli.run("verify", "alias-zone", "-s", address(up), "--timeout", "1")
    assert result.code == 1
    warning = f"warning: not verified, because the provider derives the records from spec.options: {domain} A"
    provider_off, skipped = result.stderr.splitlines()
    assert "dns-api up --route53" in provider_off
    assert skipped == warning
    assert rows(result.stdout)[1] == [address(up), f"www.{domain}", "A", "lame", "192.0.2.7", "REFUSED"]
    assert result.stdout.splitlines()[-1] == "1 answer from 1 server: 0 matched, 1 failed"
    cli.ok("delete", "rrset/plain")
    result = cli.run("verify", "alias-zone", "-s", address(up), "--timeout", "1")
    assert (result.code, result.stderr) == (0, f"{provider_off}\n{warning}\n")


def test_verify_and_withdrawal_commands_are_registered() -> None:
    assert {"verify", "withdrawal"} <= COMMANDS.keys()


def test_names_are_printed_without_a_trailing_dot() -> None:
    values = frozenset({'1 svc.example. key9="a. b"', "1 ."})
    assert strip_final_dots(RecordType.HTTPS, values) == {'1 svc.example key9="a. b"', "1 ."}
    assert strip_final_dots(RecordType.TXT, values) == values


def test_large_answers_are_compared_or_named_as_too_large(cli: Cli, up: Up, served_zone: str) -> None:
    texts = [f"t{n} 60 TXT {n}-{part}-{'x' * 240}" for n in range(48) for part in range(40)]
    addresses = [f"pool 60 AAAA 2001:db8::{n + 1:x}" for n in range(513)]
    imported = cli.run("zone", "import", "-", "--origin", served_zone, "--apply", stdin="\n".join([*texts, *addresses]))
    assert imported.code == 0, imported.output

    result = cli.run("verify", "zone", "--server", address(up))

    assert (result.code, "48 matched, 0 failed" in result.stdout) == (0, True), result.output
    assert f"too large to compare: pool.{served_zone} AAAA" in result.stderr
