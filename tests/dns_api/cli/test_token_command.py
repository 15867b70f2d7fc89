"""The everyday commands of a colleague who has a named token."""

from dataclasses import replace
from pathlib import Path

import orjson
import pytest

from controllers.api.group import DELETED_BY_ANNOTATION
from tests.dns_api.cli.command import Cli, printed_restore
from tests.support.objects import record_set, to_yaml, zone


def sign_in(owner: Cli, folder: Path, name: str, *options: str) -> Cli:
    (folder / name).write_text(owner.ok("token", "create", name, *options))
    return replace(owner, environment={**owner.environment, "KUBECONFIG": str(folder / name)})


def authors(cli: Cli, domain: str) -> list[str]:
    return [line.split()[2] for line in cli.ok("zone", "history", domain).splitlines()[1:] if line[0] != " "]


def test_token_for_a_zone(cluster_cli: Cli, cli: Cli, served_zone: str, namespace: str, tmp_path: Path) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(f"other-{served_zone}", "other")))
    alice = sign_in(cluster_cli, tmp_path, "alice", "--role", "edit", "--zone", served_zone, "--expires", "90d")
    alice.ok("record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    assert "192.0.2.1" in alice.ok("record", "list", served_zone)
    assert "other" not in alice.ok("zone", "list") + alice.ok("get", "zones", "-A", "-o", "name")

    manifest = to_yaml(record_set("api"))
    planned = alice.run("plan", "-f", "-", stdin=manifest)
    assert (planned.code, f"Zone {namespace}/zone ({served_zone})" in planned.stdout) == (2, True), planned
    alice.ok("apply", "-f", "-", stdin=manifest)
    alice.ok("wait", "recordset/api")
    assert alice.run("plan", "-f", "-", stdin=manifest).code == 0
    cli.ok("record", "set", f"www.{served_zone}", "A", "192.0.2.2")
    alice.ok("record", "delete", f"api.{served_zone}", "A")
    assert authors(alice, served_zone) == [
        "token:alice",
        "token:alice",
        "dns-api-record",
        "token:alice",
    ]
    for name, author in {"spaced": " token:bob", "lookalike": "token\ua789bob"}.items():
        cli.ok("apply", "-f", "-", stdin=to_yaml(record_set(name, annotations={DELETED_BY_ANNOTATION: author})))
        cli.ok("wait", f"recordset/{name}")
        assert authors(alice, served_zone)[-1] != "unknown"
        cli.ok("delete", "recordset", name)
        assert authors(alice, served_zone)[-1] == "unknown"

    diagnosis = alice.ok("doctor")
    assert ("SKIPPED  installation" in diagnosis, "webhook" in diagnosis, "other" in diagnosis) == (True, False, False)

    assert f"has the role edit in zone {namespace}/zone" in alice.fails("backup", str(tmp_path / "backup"))
    assert "only the owner" in alice.fails("token", "create", "mine", "--role", "admin")
    (listed,) = (
        each for each in orjson.loads(cluster_cli.ok("token", "list", "-o", "json"))["items"] if each["name"] == "alice"
    )
    assert (listed["role"], listed["zone"]) == ("edit", f"{namespace}/zone")
    cluster_cli.ok("token", "delete", "alice")
    assert "was revoked" in alice.fails("record", "list", served_zone)


@pytest.mark.slow
def test_token_for_a_share_of_a_zone(
    cluster_cli: Cli, cli: Cli, served_zone: str, namespace: str, tmp_path: Path
) -> None:
    shop, shared = f"{namespace}-shop", zone(served_zone)
    early = cluster_cli.run("token", "create", "early", "--role", "view", "--zone", served_zone, "-n", shop)
    assert "grants no names" in early.stderr
    selector = {"matchLabels": {"kubernetes.io/metadata.name": shop}}
    grant = {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": "shop.*"}, "types": ["A"]}]}
    shared["spec"]["allowedRecordSets"] = [grant]
    cli.ok("apply", "-f", "-", stdin=to_yaml(shared))
    cli.ok("record", "add", f"private.{served_zone}", "A", "192.0.2.9")

    bob = sign_in(cluster_cli, tmp_path, "bob", "--role", "edit", "-n", shop)
    bob.ok("record", "add", f"shop.{served_zone}", "A", "192.0.2.1")
    denial = bob.fails("record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    assert ("NotAllowedByZone" in denial, "Ask the Zone's owner" in denial) == (True, True)
    assert "ask the owner of the installation" in bob.fails("zone", "create", "shop.test")
    listed = bob.ok("record", "list", served_zone)
    assert ("192.0.2.1" in listed, "private" in listed) == (True, False)
    assert "ask its owner" in bob.fails("zone", "history", served_zone)
    assert authors(cli, served_zone) == ["dns-api-apply", "dns-api-record", "token:bob"]

    wanted = record_set("shop2")
    wanted["spec"]["zoneRef"]["namespace"] = namespace
    planned = bob.run("plan", "-f", "-", stdin=to_yaml(wanted))
    assert (planned.code, "1 to create" in planned.stdout, "assumed: Zone" in planned.stdout) == (2, True, True)
    assert "have a role" in bob.run("plan", "-f", "-", stdin=to_yaml(record_set("a", namespace=namespace))).stdout

    # The owner's namespace sees what others publish in its zone, so that an export is complete.
    viewer = sign_in(cluster_cli, tmp_path, "viewer", "--role", "view", "--zone", served_zone)
    assert "192.0.2.1" in viewer.ok("zone", "export", served_zone)
    assert "has the role view" in viewer.fails("record", "add", f"a.{served_zone}", "A", "192.0.2.1")


@pytest.mark.slow
def test_administrator_of_a_namespace(cluster_cli: Cli, served_zone: str, namespace: str, tmp_path: Path) -> None:
    admin, domain = sign_in(cluster_cli, tmp_path, "carol", "--role", "admin", "-n", namespace), f"new.{served_zone}"
    assert "ZoneClass" in admin.fails("dnssec", "enable", served_zone)
    admin.ok("zone", "create", domain, "--zone-class", "class")
    grant = {
        "namespaces": {"selector": {"matchLabels": {"a": "b"}}},
        "records": [{"name": {"pattern": "a"}, "types": ["A"]}],
    }
    admin.ok("apply", "-f", "-", stdin=to_yaml(zone(domain, domain) | {"spec": {"allowedRecordSets": [grant]}}))
    (tmp_path / "zone").write_text(f"$ORIGIN {domain}.\n@ 60 SOA ns1.example.net. a 1 1 1 1 1\nwww 60 A 192.0.2.1\n")
    admin.ok("zone", "import", str(tmp_path / "zone"), "--apply")
    admin.ok("record", "set", f"www.{domain}", "A", "192.0.2.2")
    admin.ok("zone", "rollback", domain, "--yes")
    assert "has the role admin" in admin.fails("key", "create", "router", "--zone", domain)

    owner, history = cluster_cli.in_namespace(namespace), authors(admin, domain)
    restore = printed_restore(admin.ok("zone", "delete", domain, "--yes"))
    replace(admin, namespace=None).fails(*restore)
    cluster_cli.ok(*restore)
    owner.ok("wait", f"zone/{domain}")
    assert "192.0.2.1" in admin.ok("record", "list", domain)
    assert authors(admin, domain)[: len(history)] == history


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (("Alice",), "lowercase"),
        (("a", "-n", "dns-api-keys"), "reserved"),
        (("a", "--expires", "2001-01-01"), "not in the future"),
        (("a", "--expires", "99999999999d"), "is invalid"),
        (("a", "--group", "a,b"), "one group"),
        (("a", "--api", "https://a"), "HOST:PORT"),
        (("a", "--zone", "missing.test"), "no Zones match"),
    ],
)
def test_invalid_request_is_rejected(cluster_cli: Cli, options: tuple[str, ...], problem: str) -> None:
    assert problem in cluster_cli.fails("token", "create", "--role", "view", *options)
