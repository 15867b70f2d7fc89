"""Tests for `dns-api record` and the commands that create, sign and delete zones."""

import json
import shlex
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
import yaml

from controllers.api.endpoint_group import ENDPOINT_GROUP, RETIREMENT_ANNOTATION
from controllers.api.group import RECORD_SETS
from dns_api.cli.record.command import group_values
from dns_api.operations.change.predict.state import PARSERS
from dns_api.operations.change.records import apply_changes, wait_for_changes
from dns_api.operations.input.values import parse_value
from dns_api.operations.output.errors import StalePlanError
from dns_api.operations.read.store import get_zone, list_records
from dns_api.operations.records.editor import ZoneEditor
from lib.base import system
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.errors import Forbidden, KubeError, Unavailable
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from tests.dns_api.cli.command import TIMEOUT_S, Cli
from tests.dns_api.cli.queries import resolve
from tests.dns_api.operations.record_editing import WWW
from tests.product.product import Up
from tests.support.objects import manifest, record_set, to_yaml, zone_class
from tools.polling import poll_until


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("AAAA 2001:DB8:0::1 ::2", ["2001:db8::1", "::2"]),
        ("CNAME Straße.Example", ["xn--strae-oqa.example."]),
        ("MX '10 mail' '20 @'", ["10 mail.z.test.", "20 z.test."]),
        ("HINFO 'a b' 'c d'", ['"a b" "c d"']),
        ("MX 0 .", ["0 ."]),
        ("HTTPS 1 . alpn=h2 port=8443", ['1 . alpn="h2" port="8443"']),
        ("CAA 0 issue 'ca.test; a=b'", ['0 issue "ca.test; a=b"']),
        ("NAPTR 1 2 S SIP '' a.test", ['1 2 "S" "SIP" "" a.test.']),
        ("TXT 'v=DMARC1; p=none'", ['"v=DMARC1; p=none"']),
        ("""TXT '"a" "b"'""", ['"a" "b"']),
        (f"""TXT '"{"x" * 256}"'""", [f'"{"x" * 255}" "x"']),
        (r"TYPE65280 '\#' 1 ff", [r"\# 1 ff"]),
    ],
)
def test_values_are_read_as_typed_in_a_shell(line: str, expected: list[str]) -> None:
    name, *args = shlex.split(line)
    kind = RecordType(name)
    assert [format_rdata(kind.code, parse_value(kind, each, "z.test")) for each in group_values(kind, args)] == expected


def test_each_command_returns_when_its_change_is_served(cli: Cli, up: Up, domain: str) -> None:
    typed, name = f"Büro.{domain.upper()}.", f"xn--bro-hoa.{domain}"
    cli.ok("zone", "create", f"{domain.upper()}.")
    cli.ok("record", "add", typed, "a", "192.0.2.5", "--ttl", "1h")
    cli.ok("record", "add", name, "A", "192.0.2.6", "192.0.2.5")
    assert resolve(up, name, "A") == ["3600 192.0.2.5", "3600 192.0.2.6"]
    assert "no such value" in cli.fails("record", "delete", name, "A", "192.0.2.7")
    cli.ok("record", "delete", name, "A", "192.0.2.5")
    cli.ok("record", "set", name, "A", "--ttl", "60")
    assert resolve(up, name, "A") == ["60 192.0.2.6"]
    cli.ok("record", "add", "@", "TXT", "v=spf1", "-all", "--zone", domain)
    assert resolve(up, domain, "TXT") == ['300 "v=spf1 -all"']
    listed = cli.ok("record", "list", typed).split()[7:]
    assert listed == [name, "A", "60", "Live", "-", "192.0.2.6", ";", f"büro.{domain}"]
    poll_until(lambda: cli.ok("zone", "list").split()[-3:] == ["2", "-", "Live"], "the Zone's status")
    cli.ok("record", "delete", name, "A")
    assert resolve(up, name, "A") == []
    assert "--yes" in cli.fails("zone", "delete", domain)
    cli.ok("zone", "delete", domain, "--with-records")
    poll_until(lambda: not cli.object("zones,recordsets,zoneclasses")["items"], "all objects to be deleted")


@pytest.mark.real_process
@pytest.mark.slow
def test_addresses_become_a_cname_without_an_outage(cli: Cli, up: Up, served_zone: str) -> None:
    name = f"www.{served_zone}"
    cli.ok("record", "add", name, "A", "192.0.2.5")
    cli.ok("record", "add", name, "AAAA", "2001:db8::5")
    assert "record set" in cli.fails("record", "add", name, "CNAME", "other.invalid")
    assert f"- {name} 300 A " in cli.ok("record", "set", name, "CNAME", "other.invalid", "--dry-run")
    with ThreadPoolExecutor() as pool:
        command = pool.submit(cli.ok, "record", "set", name, "CNAME", "other.invalid")
        while not wait([command], 0.005).done:
            assert all(resolve(up, name, kind) for kind in ("A", "AAAA"))
        command.result()
    assert resolve(up, name, "A") == ["300 other.invalid."]


def test_record_of_a_service_names_its_source(cli: Cli, namespace: str, served_zone: str) -> None:
    name = f"web.{served_zone}"
    metadata = {"name": "web", "annotations": {f"{ENDPOINT_GROUP}/hostnames": name, RETIREMENT_ANNOTATION: "disabled"}}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}], "externalIPs": ["192.0.2.9"]}
    cli.ok(
        "apply", "-f", "-", stdin=to_yaml({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    )
    poll_until(lambda: "Live" in cli.ok("record", "list", name), "the record of the Service")
    for args in (("record", "set", name, "A", "192.0.2.5", "--force"), ("zone", "delete", served_zone, "--yes")):
        assert f"managed by Service {namespace}/web" in cli.fails(*args)
    cli.ok("delete", "service/web")


@pytest.mark.slow
def test_dry_run_prints_manifests_that_apply_accepts(cli: Cli, up: Up) -> None:
    for kind, *args in (("zone", "create", "10.77.1.0/24"), ("record", "add", "10.77.1.5", "PTR", "nas.test")):
        manifests = cli.ok(kind, *args, "--dry-run", "-o", "yaml")
        assert json.loads(cli.ok("get", "zones" if kind == "zone" else "recordsets", "-o", "json"))["items"] == []
        cli.ok("apply", "-f", "-", stdin=manifests)
        cli.ok("wait", "zones,recordsets")
    assert resolve(up, "5.1.77.10.in-addr.arpa", "PTR") == ["300 nas.test."]
    assert yaml.safe_load(cli.ok("record", "list", "-o", "yaml", "--objects"))["items"][0]["spec"]["name"] == "5"


@pytest.mark.slow
def test_other_namespaces_are_refused_and_leave_nothing_behind(cli: Cli, served_zone: str) -> None:
    other, add = cli.in_namespace("default"), ("record", "add", served_zone, "A", "192.0.2.5")
    assert "NotAllowedByZone" in other.fails(*add, "--dry-run")
    assert "was rejected" in other.fails(*add)
    assert "NotAllowedByZone" not in other.ok("record", "list", served_zone)
    assert "belongs to namespace" in other.fails("zone", "delete", served_zone)


@pytest.mark.real_process
@pytest.mark.slow
def test_zone_with_unreadable_records_is_kept(cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch) -> None:
    zone, selector = cli.object("zone/zone"), {"matchLabels": {"kubernetes.io/metadata.name": "default"}}
    grant = {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": "www"}, "types": ["A"]}]}
    cli.ok("apply", "-f", "-", stdin=to_yaml(manifest("Zone", "zone", zone["spec"] | {"allowedRecordSets": [grant]})))
    cli.ok("wait", "zone/zone")
    tenant, record = cli.in_namespace("default"), (f"www.{served_zone}", "A", "192.0.2.5")
    send, readable = Client._request, "default"

    async def authorize(client: Client, method: str, path: str, *args: Any, **kwargs: Any) -> Any:
        if f"/namespaces/{readable}/" not in path:
            raise Forbidden("denied by RBAC", code=403)
        return await send(client, method, path, *args, **kwargs)

    monkeypatch.setattr(Client, "_request", authorize)
    tenant.ok("record", "add", *record, f"--zone={cli.namespace}/zone")
    readable = str(cli.namespace)
    assert "managed by namespace default" in cli.fails("zone", "delete", served_zone, "--with-records", "--force")
    readable = "default"
    tenant.ok("record", "delete", *record)


@pytest.mark.parametrize("error", [Unavailable("failed calling webhook"), Forbidden("denied by a policy")])
@pytest.mark.real_process
@pytest.mark.slow
def test_failed_lookup_of_a_shared_zone_does_not_affect_own_zones(
    cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch, error: KubeError
) -> None:
    shared, send = record_set("shared"), Client._request
    shared["spec"]["zoneRef"]["namespace"] = "platform"
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www"), shared))

    async def authorize(client: Client, method: str, path: str, *args: Any, **kwargs: Any) -> Any:
        if f"/namespaces/{cli.namespace}/" not in path:
            raise Forbidden("denied by RBAC", code=403)
        return await send(client, method, path, *args, **kwargs)

    with monkeypatch.context() as patch:
        patch.setattr(Client, "_request", authorize)
        patch.setattr(Client, "create", AsyncMock(side_effect=error))
        result = cli.run("record", "list", served_zone)
    cli.ok("delete", "recordset/shared")
    assert f"www.{served_zone}" in result.stdout, result
    assert "platform/zone" in result.stderr


@pytest.mark.slow
def test_preview_evaluates_only_related_records(cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www"), record_set("other")))
    cli.ok("wait", "recordsets")
    monkeypatch.setitem(PARSERS, RECORD_SETS, parse := Mock(wraps=PARSERS[RECORD_SETS]))
    cli.ok("record", "add", f"www.{served_zone}", "TXT", "text", "--dry-run")
    assert [call.args[0]["spec"]["name"] for call in parse.call_args_list] == ["www", "www"]


@pytest.mark.slow
def test_dry_run_prints_the_manifest_of_a_gitops_record(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("git", labels={"kustomize.toolkit.fluxcd.io/name": "dns"})))
    cli.ok("wait", "recordsets")
    edit = ("record", "set", f"git.{served_zone}", "A", "192.0.2.77", "-o", "yaml")
    assert "managed by Flux" in cli.fails(*edit)
    assert "192.0.2.77" in cli.ok(*edit, "--dry-run")


@pytest.mark.slow
def test_dnssec_never_changes_other_zones_unasked(cli: Cli, up: Up, served_zone: str) -> None:
    shared, signed = f"a-{served_zone}", f"b-{served_zone}"
    offline = zone_class()
    offline["spec"]["parameters"]["resolvers"] = [f"{up.dns.host}:{up.dns.port}"]
    cli.ok("apply", "-f", "-", stdin=to_yaml(offline))
    assert "/class" in cli.ok("zone", "create", shared)
    cli.ok("zone", "create", signed, "--dnssec")
    assert resolve(up, signed, "DNSKEY")
    assert "--whole-class" in cli.fails("dnssec", "enable", shared)
    assert not resolve(up, shared, "DNSKEY")
    cli.ok("dnssec", "enable", shared, "--whole-class")
    assert resolve(up, shared, "DNSKEY")
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class("second")))
    assert "several ZoneClasses" in cli.fails("zone", "create", f"c-{served_zone}")
    for each in (served_zone, shared, signed):
        cli.ok("zone", "delete", each)


def test_only_a_concurrent_spec_change_is_a_conflict(up: Up, namespace: str, served_zone: str) -> None:
    async def run() -> None:
        async with connect(up.kubeconfig) as client:
            zone = await get_zone(client, served_zone, namespace)
            created = await apply_changes(client, ZoneEditor(zone, [], namespace).add(WWW, RecordType.A, ["192.0.2.1"]))
            assert await wait_for_changes(client, created, TIMEOUT_S) == []
            stale = ZoneEditor(zone, [created[0].record], namespace)
            await apply_changes(client, stale.set(WWW, RecordType.A, ["192.0.2.2"]))
            for changes in (stale.add(WWW, RecordType.A, ["192.0.2.3"]), stale.set(WWW, RecordType.CNAME, ["a.test"])):
                with pytest.raises(StalePlanError):
                    await apply_changes(client, changes)
            assert [each.values for each in await list_records(client, [zone], namespace)] == [("192.0.2.2",)]

    system.run(run())


@pytest.mark.parametrize("verb", ["add", "set", "delete"])
@pytest.mark.parametrize(
    "arguments",
    ["A nas.example 192.0.2.5", "nas.example 192.0.2.5 A", "home.example nas A 192.0.2.5", "nas 300 IN A 192.0.2.5"],
)
def test_arguments_in_the_wrong_order_get_an_example(cli: Cli, verb: str, arguments: str) -> None:
    assert "NAME TYPE VALUE, as in `dns-api record add" in cli.fails("record", verb, *arguments.split())


@pytest.mark.parametrize(
    ("verb", "label", "tag"),
    [
        ("set", "_dmarc", "v=DMARC1"),
        ("add", "s._domainkey", "v=DKIM1"),
        ("set", "s._domainkey", "k=rsa"),
        ("set", "_mta-sts", "v=STSv1"),
    ],
)
def test_policy_that_the_shell_cut_is_refused(cli: Cli, served_zone: str, verb: str, label: str, tag: str) -> None:
    name = f"{label}.{served_zone}"
    assert f'"{tag}; ' in cli.fails("record", verb, name, "TXT", tag)
    assert tag not in cli.ok("record", "list", served_zone)


def test_dmarc_report_authorization_needs_only_the_version(cli: Cli, served_zone: str) -> None:
    cli.ok("record", "add", f"shop.example._report._dmarc.{served_zone}", "TXT", "v=DMARC1", "--dry-run")
