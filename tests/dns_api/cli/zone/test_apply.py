"""Tests for `dns-api zone import --apply`, and for plans that involve a name server's address."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.dns_api.cli.command import Cli, Result, with_defaults
from tests.dns_api.cli.queries import resolve
from tests.product.product import Up
from tests.support.objects import record_set, to_yaml, zone_class

pytestmark = pytest.mark.slow

type Import = Callable[..., Result]


@pytest.fixture
def run_import(cli: Cli, domain: str, tmp_path: Path) -> Import:
    def run(records: str, *flags: str, serial: int = 1, server: str = "ns.example.net.") -> Result:
        head = f"$ORIGIN {domain}.\n$TTL 300\n@ SOA {server} admin {serial} 7200 900 86400 60\n@ NS {server}\n"
        (tmp_path / "zone").write_text(head + records.replace(", ", "\n") + "\n")
        return cli.run("zone", "import", str(tmp_path / "zone"), "--apply", *with_defaults(flags, {"--timeout": "60s"}))

    return run


def diff(output: str, domain: str) -> list[str]:
    lines = (each.strip().replace(f".{domain}", "") for each in output.splitlines())
    return [each for each in lines if each.startswith(("+", "-"))]


def test_repeated_import_converges(cli: Cli, up: Up, domain: str, run_import: Import) -> None:
    assert run_import("www A 192.0.2.1, old A 192.0.2.9, mail TXT x").code == 0
    assert resolve(up, domain, "NS") == ["300 ns.example.net."]
    assert "the new ZoneClass" in cli.ok("zone", "create", f"other-{domain}", "--dry-run")

    source = "www A 192.0.2.2, mail CNAME www, old 0 A 192.0.2.9"  # A TTL of 0 is skipped, but is no reason to prune.
    assert run_import(source, "--strict").code == 3
    assert diff(run_import(source, "--dry-run").stdout, domain) == ["- www 300 A 192.0.2.1", "+ www 300 A 192.0.2.2"]
    assert resolve(up, f"www.{domain}", "A") == ["300 192.0.2.1"]
    second = run_import(source, serial=3_000_000_000)
    assert (second.code, "delete it first" in second.stderr, "--prune" in second.stdout) == (3, True, True), second
    assert resolve(up, f"www.{domain}", "A") == ["300 192.0.2.2"]
    assert int(resolve(up, domain, "SOA")[0].split()[3]) > 3_000_000_000

    assert diff(run_import(source, "--prune").stdout, domain) == ['- mail 300 TXT "x"', "+ mail 300 CNAME www."]
    assert resolve(up, f"old.{domain}", "A") == ["300 192.0.2.9"]

    assert "cannot prune" in run_import("o..ld A 192.0.2.9", "--prune").stderr

    assert "zone import --with-zone-class" in run_import("", server="new.example.net.").stderr
    assert resolve(up, domain, "NS") == ["300 ns.example.net."]
    assert (
        f"+ {domain} 300 NS new.example.net." in run_import("", "--with-zone-class", server="new.example.net.").stdout
    )
    assert resolve(up, domain, "NS") == ["300 new.example.net."]


def test_printed_manifests_give_a_served_zone(cli: Cli, up: Up, domain: str) -> None:
    text = f"$ORIGIN {domain}.\n$TTL 300\n@ SOA ns.example.net. admin 1 7200 900 86400 60\n@ NS ns.example.net.\n"
    converted = cli.run("zone", "import", "-", stdin=f"{text}www A 192.0.2.1\n")
    cli.ok("apply", "-f", "-", stdin=converted.stdout)
    cli.ok("wait", "recordsets")
    assert resolve(up, f"www.{domain}", "A") == ["300 192.0.2.1"]


def test_pasted_policy_is_served_beside_other_values(cli: Cli, up: Up, served_zone: str) -> None:
    cli.ok("record", "add", served_zone, "TXT", "site-verification=abc", "--ttl", "900")
    for policy in ("v=spf1 a -all", "v=spf1 mx -all"):
        cli.ok("zone", "import", "-", "--origin", served_zone, "--apply", stdin=f'@ TXT "{policy}"\n')
        assert resolve(up, served_zone, "TXT") == ['900 "site-verification=abc"', f'900 "{policy}"']


def test_nothing_is_written_if_the_import_cannot_succeed(cli: Cli, run_import: Import) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class("shared")))
    for flags, message in (
        (["--zone-class=missing"], "does not exist"),
        (["--provider=route53.dns.appthrust.io/v1alpha1"], "dns-api up --route53"),
        (["--provider=webhook"], "no ZoneClass of webhook"),
        (["--with-zone-class", "--zone-class=shared"], "already exists"),
    ):
        result = run_import("www A 192.0.2.1", *flags)
        assert (result.code, message in result.stderr, "imported" in result.stderr) == (1, True, False), result
    assert cli.object("zones,recordsets")["items"] == []


def test_import_leaves_what_others_manage(cli: Cli, up: Up, served_zone: str, run_import: Import) -> None:
    flux = {"kustomize.toolkit.fluxcd.io/name": "dns"}
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("git", labels=flux), record_set("kept", labels=flux)))
    cli.ok("wait", "recordsets")
    result = run_import("git A 192.0.2.7, new A 192.0.2.8", "--prune")
    assert (result.code, diff(result.stdout, served_zone)) == (3, ["+ new 300 A 192.0.2.8"]), result
    assert "managed by Flux" in result.stderr
    assert resolve(up, f"git.{served_zone}", "A") == resolve(up, f"kept.{served_zone}", "A") == ["60 192.0.2.1"]
    cli.ok("zone", "create", f"other-{served_zone}")
    assert "also used by Zone" in run_import("", "--with-zone-class").stderr


def test_plans_show_the_address_of_a_name_server(cli: Cli, up: Up, domain: str) -> None:
    name, glue = f"ns1.{domain}", "ns1 3600 A 192.0.2.53"
    cli.ok("zone", "create", domain, "--name-server", f"{name}=192.0.2.53")
    manifest = record_set("ns1")
    manifest["spec"]["zoneRef"]["name"] = domain
    assert f"replaces {name} 3600 A 192.0.2.53" in cli.run("plan", "-f", "-", stdin=to_yaml(manifest)).stdout
    assert "is a name server" in cli.fails("record", "set", name, "CNAME", "other.example")
    assert "managed by ZoneClass" in cli.fails("record", "delete", name, "A")
    assert diff(cli.ok("record", "set", name, "A", "192.0.2.1", "--dry-run"), domain) == [
        f"- {glue}",
        "+ ns1 3600 A 192.0.2.1",
    ]
    assert diff(cli.ok("record", "add", name, "A", "192.0.2.1"), domain) == ["+ ns1 3600 A 192.0.2.1"]
    assert resolve(up, name, "A") == ["3600 192.0.2.1", "3600 192.0.2.53"]
    assert diff(cli.ok("zone", "rollback", domain, "--dry-run"), domain) == ["- ns1 3600 A 192.0.2.1"]
    deleted = cli.run("record", "delete", name, "A")
    assert (deleted.code, diff(deleted.stdout, domain)) == (3, ["- ns1 3600 A 192.0.2.1"])
    assert resolve(up, name, "A") == ["3600 192.0.2.53"]


def test_zones_without_name_servers_converge(cli: Cli, up: Up, domain: str, tmp_path: Path) -> None:
    flags = ("zone", "import", str(tmp_path), "--apply", "--strict", "--with-zone-class", "--timeout=60s")
    for name in ("a", "b"):
        (tmp_path / f"{name}.{domain}.yaml").write_text("www: {type: A, ttl: 60, value: 192.0.2.1}")
    (tmp_path / f"c.{domain}.yaml").write_text("www: {type: A, value: 192.0.2.1}")
    assert cli.run(*flags).code == 3  # The last zone lacks a TTL, so not even the first is written.
    assert cli.object("zones")["items"] == []
    cli.ok(*flags, "--default-ttl=600")
    assert resolve(up, f"www.c.{domain}", "A") == ["600 192.0.2.1"]
    assert diff(cli.ok(*flags, "--default-ttl=600", "--prune"), domain) == []
    cli.ok(*flags, f"--origin=a.{domain}", "--name-server=ns.example.net")
    assert resolve(up, f"a.{domain}", "NS") == ["3600 ns.example.net."]


def test_dead_alias_does_not_use_up_the_timeout(
    up: Up, domain: str, run_import: Import, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dns_api.operations.change.records.ALIAS_GRACE_S", 2)
    result = run_import("www A 192.0.2.1, @ ALIAS absent", "--timeout=1h")
    assert (result.code, f"apex-a.{domain}" in result.stderr) == (1, True), result
    assert resolve(up, f"www.{domain}", "A") == ["300 192.0.2.1"]


@pytest.mark.parametrize("child", ["0", "z"], ids=["child-first", "parent-first"])
def test_zones_of_one_import_are_judged_together(cli: Cli, up: Up, domain: str, tmp_path: Path, child: str) -> None:
    servers = f"NS ns1.{domain}.\n NS ns2.{domain}.\n"
    head = f"$TTL 300\n@ SOA ns1.{domain}. admin.{domain}. 1 7200 900 86400 60\n@ {servers}"
    parent = f"ns1 A 192.0.2.1\nns2 A 192.0.2.2\ncorp {servers}app CNAME pc.corp\n"
    (tmp_path / "m").write_text(f"$ORIGIN {domain}.\n{head}{parent}")
    (tmp_path / child).write_text(f"$ORIGIN corp.{domain}.\n{head}pc A 192.0.2.3\n")
    (tmp_path / "a").write_text(f"$ORIGIN other-{domain}.\n{head}www CNAME app.{domain}.\n")

    def run(path: Path, *flags: str) -> str:
        result = cli.run("zone", "import", str(path), "--apply", "--timeout", "60s", *flags)
        assert result.code == 0, result
        return result.stderr

    assert "have no zone corp." in run(tmp_path / "m", "--dry-run")
    assert "previous provider" in run(tmp_path / "a", "--dry-run")
    assert "warning" not in run(tmp_path, "--dry-run")
    assert "warning" not in run(tmp_path)
    assert resolve(up, f"pc.corp.{domain}", "A") == ["300 192.0.2.3"]
    (tmp_path / "later").write_text(f"$ORIGIN later-{domain}.\n{head}")
    assert "warning" not in run(tmp_path / "later", "--dry-run")


def test_clipboard_characters_are_reported_before_the_writes(cli: Cli, domain: str, run_import: Import) -> None:
    printed = run_import("@ TXT \u201cMS=ms1\u201d").stderr
    assert printed.count("curly quote U+201C") == 1
    assert printed.index("curly quote") < printed.index("imported")
    added = cli.run("record", "add", f"mail.{domain}", "TXT", "\u201cv=spf1 mx -all\u201d", "--dry-run")
    assert "curly quote U+201C" in added.stderr
