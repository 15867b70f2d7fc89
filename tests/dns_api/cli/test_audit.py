"""The audit in the commands, in Events and in the metric."""

import asyncio
import json
import shlex
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import dns.flags
import dns.message
import dns.rcode
import dns.rrset
import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.audit.controller import EVENTS_PER_HOUR, HOUR_S, SETTLE_S
from controllers.audit.findings import Answers, AuditFinding, CheckResult, Directory
from controllers.probe.answer import Question
from controllers.probe.client import NetworkDnsClient
from controllers.runtime.metrics import AUDIT_FINDINGS
from dns_api.operations.change.audit import find_change_warnings
from dns_api.operations.change.records import Change
from dns_api.operations.diagnose.audit import list_findings
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from lib.base import system
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey, ResourceRef
from lib.zonemodel.audit import Cause
from lib.zonemodel.name import Fqdn
from tests.dns_api.cli.command import Cli
from tests.product.claim import claim
from tests.product.product import Up
from tests.product.run import Products
from tests.support.objects import new_namespace, to_yaml, zone, zone_class


@pytest.fixture
def up(products: Products) -> Iterator[Up]:
    with products.run() as product:
        yield product


@pytest.fixture
def run(cli: Cli, served_zone: str) -> Callable[[str], str]:
    """Run a command in which ZONE stands for the domain, and return its warnings."""

    def run(line: str) -> str:
        result = cli.run(*shlex.split(line.replace("ZONE", served_zone)))
        assert result.code == 0, result
        return result.stderr.replace(served_zone, "ZONE")

    return run


def sleep(duration_s: float) -> None:
    system.run(asyncio.sleep(duration_s))


def findings(up: Up, namespace: str) -> list[AuditFinding]:
    async def read() -> list[AuditFinding]:
        async with connect(up.kubeconfig) as client:
            return [each for each in await list_findings(Reader(client, namespace)) if not each.is_dismissed]

    return [each for each in system.run(read()) if each.record.owner.namespace == namespace]


def events(cli: Cli) -> list[tuple[str, int]]:
    listed = cli.object("events")["items"]
    return sorted((each["reason"], each["count"]) for each in listed if each["reason"] in set(Cause))


def metric(namespace: str) -> float:
    samples = (each for family in AUDIT_FINDINGS.collect() for each in family.samples)
    return sum(each.value for each in samples if each.labels["owner"] == namespace)


@pytest.mark.slow
def test_each_command_repairs_its_finding(run: Callable[[str], str], up: Up, cluster_cli: Cli, namespace: str) -> None:
    cluster_cli.in_namespace(namespace).ok("apply", "-f", "-", stdin=to_yaml(zone(f"c.{namespace}.test", "child")))
    for line in (
        "host.ZONE A 192.0.2.1",
        "www.ZONE CNAME host",
        "*.old.ZONE CNAME gone",
        "ZONE MX '10 www' '20 gone' '30 host'",
        "ZONE TXT 'v=spf1 inlcude:a.example -all' \"it's other\"",
        "_dmarc.ZONE TXT 'v=DMARC1; p=rejct'",
        "ZONE CAA '0 issue \"https://ca.example\"' '0 issuewild \";\"'",
        "_sip._tcp.ZONE SRV 0 0 5060 www",
        "alias.ZONE ALIAS gone --no-wait",
        "lame.ZONE NS ns1.example.net ns2.example.net",
        "c.ZONE NS ns.other.example --zone zone",
        f"c.ZONE DS 1 13 2 {'ab' * 32} --zone zone",
    ):
        run(f"record add {line}")
    repaired: list[Cause] = []
    while found := findings(up, namespace):
        assert len(repaired) < 15, found
        for command in found[0].command.split(" && "):
            cluster_cli.ok(*shlex.split(command)[1:])
        repaired.append(found[0].problem.cause)
    assert set(repaired) == set(Cause) - {Cause.LOOP, Cause.INVALID_DKIM, Cause.LIKELY_TYPO}
    listed = cluster_cli.ok("record", "list", f"{namespace}.test")
    assert all(each in listed for each in ("it's other", "p=reject", "10 host.", '"ca.example"', "issuewild"))


@pytest.mark.slow
def test_commands_warn_before_a_change(run: Callable[[str], str], cli: Cli, served_zone: str) -> None:
    assert "gone.ZONE does not exist" in run("record add www.ZONE CNAME gone --dry-run")
    assert run("record add _dmarc.ZONE TXT 'v=DMARC1; p=rejct' --dry-run").count("p must be") == 1
    assert "warning: _dmarc.ZONE TXT: " in run("record add _dmarc.ZONE TXT 'v=DMARC1; p=rejct' --dry-run")
    assert run("record add host.ZONE A 192.0.2.1") + run("record add www.ZONE CNAME host") == ""
    for line in ("record delete host.ZONE A --dry-run", "record set host.ZONE A --disable --dry-run"):
        assert "breaks www.ZONE CNAME" in run(line)
    assert "loop" in run("record set host.ZONE CNAME www --dry-run")
    assert run("record set host.ZONE CNAME elsewhere.example --dry-run") == ""
    assert run("record add *.app.ZONE A 192.0.2.1") + run("record add shop.ZONE CNAME a.b.app.ZONE") == ""
    assert "breaks shop.ZONE CNAME" in run("record add b.app.ZONE A 192.0.2.2 --dry-run")

    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(f"other-{served_zone}", "other")))
    run("record add other-ZONE MX 10 host.ZONE")
    warnings = run("zone delete ZONE --dry-run")
    assert ("breaks other-ZONE MX" in warnings, "breaks www" in warnings) == (True, False)
    host = next(each for each in cli.object("recordsets")["items"] if each["spec"]["name"] == "host")
    assert "breaks www.ZONE CNAME" in run(f"delete recordset {host['metadata']['name']}")


@pytest.mark.slow
def test_import_rollback_and_child_deletion_warn_too(cli: Cli, served_zone: str, tmp_path: Path) -> None:
    cli.ok("record", "add", f"www.{served_zone}", "CNAME", "host")
    sleep(SETTLE_S)  # The history merges changes that follow each other closely.
    cli.ok("record", "add", f"host.{served_zone}", "A", "192.0.2.1")
    assert f"breaks www.{served_zone} CNAME" in cli.run("zone", "rollback", served_zone, "--dry-run").stderr

    kept = [line for line in cli.ok("zone", "export", served_zone).splitlines() if "192.0.2.1" not in line]
    (source := tmp_path / "source.zone").write_text("\n".join([*kept, ""]))
    command = ("zone", "import", str(source), "--apply", "--dry-run")
    assert "breaks" not in cli.run(*command).stderr
    source.write_text("\n".join([*kept, '_dmarc 60 TXT "v=DMARC1; p=rejct"', ""]))
    assert cli.run(*command).stderr.count("p must be") == 1
    assert f"breaks www.{served_zone} CNAME" in cli.run(*command, "--prune").stderr

    for label, flag, is_broken in (("auto", "--delegate", False), ("manual", "--no-delegate", True)):
        child = f"{label}.{served_zone}"
        cli.ok("zone", "create", child, "--zone-class", "class", flag)
        if is_broken:
            cli.ok("record", "add", child, "NS", "ns1.example.net.", "--zone", "zone")
        assert (f"breaks {child} NS" in cli.run("zone", "delete", child, "--dry-run").stderr) == is_broken


@pytest.mark.slow
def test_failure_of_the_audit_blocks_no_edit(cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> None:
        raise IndexError

    for name in (
        "controllers.audit.records.check_alone",
        "dns_api.operations.change.audit.audit_change",
    ):
        monkeypatch.setattr(name, fail)
    manifests = to_yaml(claim("b", "CNAME", "gone.example").manifest())
    for command, code in (
        (("record", "add", f"a.{served_zone}", "CNAME", "gone"), 0),
        (("record", "delete", f"a.{served_zone}", "CNAME"), 0),
        (("plan", "-f", "-"), 2),
        (("apply", "-f", "-"), 0),
    ):
        result = cli.run(*command, stdin=manifests)
        assert (result.code, "the audit failed with IndexError" in result.output) == (code, True), result


@pytest.mark.slow
def test_plan_warns_about_a_new_zone(cli: Cli, domain: str) -> None:
    claims = [claim("a", "CNAME", f"b.{domain}"), claim("b", "A", "192.0.2.1"), claim("c", "CNAME", f"gone.{domain}")]
    manifests = to_yaml(zone_class(), zone(domain), *(each.manifest() for each in claims))
    result = cli.run("plan", "-f", "-", "-o", "json", stdin=manifests)
    assert result.code == 2
    (warning,) = json.loads(result.stdout)["warnings"]
    assert warning.startswith(f"c.{domain} CNAME: ")
    assert f"gone.{domain} does not exist" in warning
    assert "its manifest" in warning


@pytest.mark.slow
def test_lasting_finding_is_reported_once_until_it_is_dismissed(
    run: Callable[[str], str], cli: Cli, up: Up, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for line in ("early.ZONE CNAME host", "www.ZONE CNAME gone", "host.ZONE A 192.0.2.1"):
        run(f"record add {line}")
    sleep(SETTLE_S + 5)
    assert (events(cli), metric(namespace)) == ([("TargetMissing", 1)], 1)
    assert "TargetMissing: www." in cli.run("doctor").stdout

    checked, check = list[str](), Directory.check

    def count_check(directory: Directory, key: ObjectKey, answers: Answers) -> CheckResult:
        if key.namespace == namespace:
            checked.append(key.name)
        return check(directory, key, answers)

    monkeypatch.setattr(Directory, "check", count_check)
    before = cli.object("recordsets")["items"]
    sleep(5 * SETTLE_S)
    assert (checked, cli.object("recordsets")["items"]) == ([], before)
    run("record set host.ZONE A 192.0.2.2")
    sleep(SETTLE_S + 5)
    assert len(set(checked)) == 1
    monkeypatch.undo()
    assert events(cli) == [("TargetMissing", 1)]

    assert "TargetMissing" in cli.fails("record", "set", f"www.{namespace}.test", "CNAME", "--dismiss", "x")
    for cause, expected in (("loop", 1), ("TargetMissing", 0), ("off", 1)):
        run(f"record set www.ZONE CNAME --dismiss {cause}")
        sleep(SETTLE_S + 5)
        assert (len(findings(up, namespace)), metric(namespace)) == (expected, expected)


@pytest.mark.slow
def test_guest_gets_no_false_alarm_for_records_that_it_cannot_read(
    cluster_cli: Cli, up: Up, namespace: str, domain: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    shared = zone(domain)
    selector = {"matchLabels": {"team": "guest"}}
    records = [{"name": {"pattern": ".*"}, "types": ["A", "CNAME", "TXT"]}]
    shared["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": records}]
    guest = new_namespace("guest", labels={"team": "guest"})
    cluster_cli.in_namespace(namespace).ok("apply", "-f", "-", stdin=to_yaml(guest, zone_class(), shared))
    cluster_cli.ok("record", "add", f"host.{domain}", "A", "192.0.2.1")
    for name, kind, value in (("www", "CNAME", "host"), ("bad", "TXT", "v=spf1 -al"), ("old", "CNAME", "gone")):
        cluster_cli.in_namespace("guest").ok("record", "add", f"{name}.{domain}", kind, value)
    assert len(findings(up, "guest")) == 2

    def limit(method: Callable[..., Any]) -> Callable[..., Any]:
        def call(client: Client, ref: ResourceRef, **options: Any) -> Any:
            if ref in (ZONES, RECORD_SETS) and options.get("namespace") != "guest" and is_guest.get(False):
                raise Forbidden("denied", code=403)
            return method(client, ref, **options)

        return call

    async def read_as_guest() -> list[AuditFinding]:
        is_guest.set(True)
        async with connect(up.kubeconfig) as client:
            return await list_findings(Reader(client, "guest"))

    is_guest = ContextVar[bool]("is_guest")
    for name in ("get", "list", "list_pages"):
        monkeypatch.setattr(Client, name, limit(getattr(Client, name)))
    (finding,) = system.run(read_as_guest())
    monkeypatch.undo()
    cluster_cli.ok(*shlex.split(finding.command)[1:])
    assert [each.record.name for each in findings(up, "guest")] == [f"old.{domain}"]


@pytest.mark.parametrize(("generated", "expected"), [([], 0), ([{"metadata": {}}], 1)])
async def test_tenant_gets_no_false_alarm_if_its_sources_publish_elsewhere(
    generated: list[object], expected: int
) -> None:
    own = zone("t.test") | {"status": {"nameServers": ["ns.example"]}}
    own["metadata"] |= {"namespace": "team", "uid": "1", "resourceVersion": "1"}
    host, www = claim("host", "A", "192.0.2.1").manifest(), claim("www", "CNAME", "ingress.t.test").manifest()
    for each in (host, www):
        each["metadata"]["namespace"] = "team"

    async def list_own(ref: ResourceRef, *, namespace: str, label_selector: str = "", **_: object) -> SimpleNamespace:
        if namespace != "team" or ref is ZONE_UNITS:
            raise Forbidden("denied", code=403)
        stored = {ZONES: [own], RECORD_SETS: [host], ENDPOINT_RECORD_SETS: [{"metadata": {}}]}
        return SimpleNamespace(items=generated if label_selector else stored.get(ref, []))

    change = Change(None, Record(www, Fqdn("t.test")))
    client = Mock(list=list_own, create=AsyncMock(side_effect=Forbidden("denied", code=403)))
    warnings = await find_change_warnings(Reader(client, "team"), [change])
    assert ["does not exist" in each for each in warnings] == [True] * expected


class Resolver:
    """A stand-in for the network. The first label of a name selects the response."""

    def __init__(self) -> None:
        self.asked: list[str] = []

    async def query(self, server: object, question: Question, *_: object, **__: object) -> dns.message.Message:
        self.asked.append(question.name)
        reply = dns.message.make_response(dns.message.make_query(question.name, "A"), True)
        if question.name.startswith("ok"):
            reply.answer.append(dns.rrset.from_text(f"{question.name}.", 60, "IN", "A", "192.0.2.1"))
        else:
            reply.set_rcode(dns.rcode.NXDOMAIN if question.name.startswith("gone") else dns.rcode.SERVFAIL)
        return dns.message.from_wire(reply.to_wire())


@pytest.mark.slow
def test_outside_names_need_a_resolver_and_have_a_budget(
    products: Products, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolver, network, limit = Resolver(), NetworkDnsClient.query, EVENTS_PER_HOUR + 5

    async def query(self: NetworkDnsClient, server: Any, question: Question, *args: Any, **kwargs: Any) -> Any:
        if self._provider == "audit":
            return await resolver.query(server, question)
        return await network(self, server, question, *args, **kwargs)

    monkeypatch.setattr(NetworkDnsClient, "query", query)
    targets = {"audited": ["ok.example", "gone.example", "fail.example", "gone.svc", "gone.invalid"]}
    targets["flooded"] = [f"gone{n}.example" for n in range(limit + 5)]
    with products.run("--audit-lookup-limit", str(limit)) as up:
        cli = Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(home)})
        for name, listed in targets.items():
            namespace = new_namespace(name)
            records = [claim(f"c{n}", "CNAME", each).manifest() for n, each in enumerate(listed)]
            manifests = to_yaml(namespace, zone_class(), zone(f"{name}.test"), *records)
            cli.in_namespace(name).ok("apply", "-f", "-", stdin=manifests)
        sleep(SETTLE_S + 10)
        assert (findings(up, "audited"), resolver.asked) == ([], [])

        (up.data_dir / "config.toml").write_text('audit-resolver = "127.0.0.1:5399"\n')
        up.stop()
        up.start()
        sleep(SETTLE_S + 10)
        assert HOUR_S / limit > SETTLE_S + 10, "the budget must not have grown"
        assert len(resolver.asked) == limit + 3
        assert (metric("audited"), events(cli.in_namespace("audited"))) == (1, [("TargetMissing", 1)])
        assert (metric("flooded"), len(events(cli.in_namespace("flooded")))) == (limit, EVENTS_PER_HOUR)
        # A command has the same budget, and adds the manager's findings for the names that it has left out.
        assert (len(findings(up, "audited")), len(findings(up, "flooded"))) == (1, limit + 5)
        assert len(resolver.asked) == 3 * (limit + 3)
