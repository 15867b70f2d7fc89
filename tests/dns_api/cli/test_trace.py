"""Tests for `dns-api trace`. tests/interop/check_faults.py has delegations and DNSSEC, behind a real resolver."""

import json
import re
import shlex
from typing import Any

import dns.message
import dns.rcode
import pytest

from controllers.probe.address import Address
from controllers.probe.answer import Question
from dns_api.operations.diagnose.trace.run import TIME_LIMIT_S
from dns_api.operations.diagnose.zone_servers import DiagnosticClient
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from tests.dns_api.cli.command import Cli

pytestmark = pytest.mark.slow


def conclusion(cli: Cli, *args: str, code: int = 0) -> str:
    result = cli.run("trace", *args)
    assert result.code == code, result
    return result.stdout.splitlines()[-1]


def run_command(cli: Cli, advice: str, index: int = 0) -> None:
    command = re.findall(r"`dns-api ([^`]+)`", advice)[index]
    cli.ok(*shlex.split(command.replace("ADDRESS", "192.0.2.9")), stdin="y\n")


def test_dangling_cname_is_explained_and_the_advice_repairs_it(cli: Cli, served_zone: str) -> None:
    cli.ok("record", "add", f"www.{served_zone}", "CNAME", f"gone.{served_zone}.")
    advice = conclusion(cli, f"www.{served_zone}", code=1)
    assert f"points to gone.{served_zone}, which does not exist (owner: RecordSet {cli.namespace}/www" in advice
    run_command(cli, advice)
    assert f"get A 192.0.2.9 through gone.{served_zone}" in conclusion(cli, f"www.{served_zone}")


@pytest.mark.parametrize(
    ("records", "cause"),
    [
        (["x CNAME y.@.", "y CNAME x.@."], "makes a loop"),
        (["x MX 10 y.@.", "y CNAME z.@.", "z A 192.0.2.1"], "which is a CNAME"),
        (["x MX 10 y.@.", "y TXT text"], "has no A or AAAA record"),
        (["x CNAME y.@.", "y MX 0 ."], "has no A or AAAA record"),
        (["x A 192.0.2.1", "x A --disable"], "is disabled"),
        (["* A 192.0.2.1", "y.x TXT text"], "a closer name exists"),
        (["x NS ns.x.@."], r"no address \(glue\)"),
        (["x TXT 'v=spf1 ip4:1 -all'"], "SPF term"),
    ],
)
def test_fault_is_named(cli: Cli, served_zone: str, records: list[str], cause: str) -> None:
    for each in records:
        cli.ok("record", "set", *shlex.split(each.replace("@", served_zone)), "--zone", "zone", "--yes")
    assert re.search(cause, conclusion(cli, f"x.{served_zone}", code=1))


def test_working_names_raise_no_alarm(cli: Cli, domain: str) -> None:
    cli.ok("zone", "create", domain)
    cli.ok("zone", "create", f"lab.{domain}")
    for each in ("*.apps A 192.0.2.1", "none MX 0 .", "new DNAME apps.@.", "mail CNAME none.@.", "lb ALIAS a.apps.@."):
        cli.ok("record", "set", *each.replace("@", domain).split(), "--zone", domain)
    cli.ok(
        "record",
        "set",
        f"w.lab.{domain}",
        "A",
        "192.0.2.1",
        "192.0.2.2",
        "--weight=192.0.2.1=1",
        "--weight=192.0.2.2=1",
    )
    for name in ("", "ns1.", "a.b.apps.", "*.apps.", "none.", "a.new.", "lb.", "lab.", "w.lab."):
        trace = json.loads(cli.ok("trace", f"{name}{domain}", "-o", "json"))
        assert trace["status"] == "ok", trace
    assert json.loads(cli.ok("trace", f"me@mail.{domain}", "-o", "json"))["status"] == "ok"


def test_challenge_may_lead_nowhere(cli: Cli, served_zone: str) -> None:
    cli.ok("record", "add", f"_acme-challenge.{served_zone}", "CNAME", f"token.{served_zone}.")
    assert "which is normal" in conclusion(cli, f"_acme-challenge.{served_zone}")


def test_everyday_mistakes(cli: Cli, served_zone: str) -> None:
    records = ["nas A 192.0.2.1", "nas TXT text", "web1 A 192.0.2.2", "www CNAME nsa.@.", "mail MX 10 nas.@."]
    for each in [*records, "_dmarc.mail TXT 'v=DMARC1; p=rejct'", "off A 192.0.2.3", "off A --disable"]:
        cli.ok("record", "set", *shlex.split(each.replace("@", served_zone)), "--zone", "zone")
    nas = f"nas.{served_zone}"
    assert f"{nas} get A 192.0.2.1 (and TXT records), if" in conclusion(cli, nas)
    for pasted in (f"https://user@{nas}:8443/a?b=c", f"{nas}:22", f"{nas}/login", f" {nas.upper()}. "):
        assert conclusion(cli, pasted) == conclusion(cli, nas)
    assert re.search(
        r"get MX 10 nas.*, but in _dmarc.*'rejct' .*; correct it: `", conclusion(cli, f"me@mail.{served_zone}")
    )
    assert "get no address, only MX" in conclusion(cli, f"mail.{served_zone}")
    assert nas in cli.fails("trace", "nas")
    assert "name first" in cli.fails("trace", "A", nas)
    assert "record add" not in cli.run("trace", f"off.{served_zone}").stdout

    assert f"you may mean {nas};" in conclusion(cli, f"nass.{served_zone}", code=1)
    assert "may mean" not in conclusion(cli, f"web2.{served_zone}", code=1)
    run_command(cli, conclusion(cli, f"www.{served_zone}", code=1))
    assert f"get A 192.0.2.1 through {nas}" in conclusion(cli, f"www.{served_zone}")


def test_names_for_documentation_need_not_exist(cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The example zone must work on a machine whose resolver denies its mail and name servers."""
    query = DiagnosticClient.query

    async def deny(client: DiagnosticClient, server: Address, question: Question, *args: Any, **kwargs: Any) -> Any:
        if not kwargs.get("recursion"):
            return await query(client, server, question, *args, **kwargs)
        if question.name.partition(".")[0] in ("good", "bad"):  # The resolver forwards the names that are traced.
            return await query(client, next(iter(client.own)), question, *args, **kwargs)
        reply = dns.message.make_response(dns.message.make_query(question.name, "A"), recursion_available=True)
        reply.set_rcode(dns.rcode.NXDOMAIN)
        return reply

    monkeypatch.setattr(DiagnosticClient, "query", deny)
    for name, domain, code in (("good", "example.net", 0), ("bad", "notexample.net", 1)):
        cli.ok("record", "add", f"{name}.{served_zone}", "MX", f"10 mx.{domain}.")
        cli.ok("record", "add", f"sub-{name}.{served_zone}", "NS", f"ns.{domain}.")
        conclusion(cli, f"{name}.{served_zone}", "--resolver=127.0.9.99", code=code)
        conclusion(cli, f"sub-{name}.{served_zone}", "--resolver=127.0.9.99", code=code or 3)


def test_address_lists_the_records_that_use_it(cli: Cli, served_zone: str) -> None:
    address = "198.51.100.177"
    cli.ok("record", "add", f"www.{served_zone}", "A", address)
    cli.ok("record", "add", f"other.{served_zone}", "A", "198.51.100.17")
    uses = json.loads(cli.ok("trace", address, "-o", "json"))["uses"]
    assert [each["name"] for each in uses if each["zone"] == f"{cli.namespace}/zone"] == [f"www.{served_zone}"]


@pytest.mark.parametrize("text", ["a..b", ".", "https://", "x" * 64])
def test_invalid_name_is_rejected(cli: Cli, text: str) -> None:
    assert "is not a" in cli.fails("trace", text)


def test_named_resolver_must_reply(cli: Cli, served_zone: str) -> None:
    cli.ok("record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    assert "get A 192.0.2.1" in conclusion(cli, f"www.{served_zone}")
    advice = conclusion(cli, f"www.{served_zone}", "--resolver=127.0.9.99", code=1)
    assert "the resolver 127.0.9.99 does not reply" in advice


def test_dead_servers_and_resolvers_take_bounded_time(cli: Cli, domain: str) -> None:
    cli.ok("zone", "create", domain, *(f"--name-server=ns{host}.{domain}=127.0.9.{host}" for host in range(1, 9)))
    cli.ok("record", "add", f"www.{domain}", "CNAME", "www.example.net.")
    started_s = system.monotonic()
    assert "does not answer" in conclusion(cli, f"www.{domain}", "--resolver=127.0.9.99", code=1)
    assert system.monotonic() - started_s < TIME_LIMIT_S / 2
    cli.ok("zone", "delete", domain, "--with-records", "--yes")


def test_tenant_learns_nothing_of_other_namespaces(
    cli: Cli, cluster_cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = f"other-{served_zone}"
    cluster_cli.ok("zone", "create", other)
    cluster_cli.ok("record", "add", f"db.{other}", "A", "10.9.8.7")
    cli.ok("record", "add", f"www.{served_zone}", "CNAME", f"db.{other}.")
    assert "10.9.8.7" in conclusion(cli, f"www.{served_zone}")
    send, readable = Client._request, [f"/namespaces/{cli.namespace}/", "/endpointslices", "/version"]

    async def authorize(client: Client, method: str, path: str, *args: Any, **kwargs: Any) -> Any:
        if not any(each in path for each in readable):
            raise Forbidden("denied by RBAC", code=403)
        return await send(client, method, path, *args, **kwargs)

    with monkeypatch.context() as patch:
        patch.setattr(Client, "_request", authorize)
        while readable:
            result = cli.run("trace", f"www.{served_zone}")
            assert (result.code, "10.9.8.7" in result.stdout, "default/" in result.stdout) == (3, False, False)
            assert "used by 0 records" in conclusion(cli, "10.9.8.7")
            assert "SKIPPED" in cli.run("doctor").stdout or "/version" not in readable
            readable.pop()
        assert "no Zone that you can read" in conclusion(cli, f"www.{served_zone}", code=3)
    cluster_cli.ok("zone", "delete", other, "--with-records", "--yes")


def test_cname_into_a_child_zone_works_behind_a_forwarder(
    cli: Cli, domain: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    cli.ok("zone", "create", domain)
    cli.ok("zone", "create", f"lab.{domain}")
    cli.ok("record", "add", f"pi.lab.{domain}", "A", "10.0.0.9")
    cli.ok("record", "add", f"rpi.{domain}", "CNAME", f"pi.lab.{domain}.")
    assert "only a CNAME" not in conclusion(cli, f"rpi.{domain}")
    query, forwarder = DiagnosticClient.query, "127.0.9.99"

    async def forward(client: DiagnosticClient, server: Address, question: Question, *args: Any, **kwargs: Any) -> Any:
        if server.host == forwarder and question.name.endswith(domain):
            server = next(iter(client.own), server)
        return await query(client, server, question, *args, **kwargs)

    monkeypatch.setattr(DiagnosticClient, "query", forward)
    assert "get A 10.0.0.9" in conclusion(cli, f"rpi.{domain}", f"--resolver={forwarder}")
    assert "get A 10.0.0.9" in conclusion(cli, f"pi.lab.{domain}", f"--resolver={forwarder}")


def test_doctor_and_trace_accept_a_child_that_its_signed_parent_has_delegated(cli: Cli, domain: str) -> None:
    def doctor_advice() -> list[str]:
        findings = json.loads(cli.run("doctor", "-o", "json").stdout)["findings"]
        return [each["remedy"] for each in findings if (each["subject"], each["result"]) == (f"c.{domain}", "failed")]

    cli.ok("zone", "create", domain, "--dnssec")
    cli.ok("zone", "create", f"c.{domain}", "--no-delegate")
    cli.ok("record", "add", f"www.c.{domain}", "A", "192.0.2.4")
    cli.ok("trace", f"www.c.{domain}")
    assert doctor_advice() == []


def test_silent_servers_are_one_warning_and_the_cause_is_printed_once(cli: Cli, domain: str) -> None:
    cli.ok("zone", "create", domain)
    silent = [f"--name-server=ns{each}.{domain}=10.255.255.{each}" for each in (2, 3)]
    cli.ok("zone", "set", domain, "--add", *silent, "--yes")
    cli.ok("record", "add", f"app.{domain}", "A", "192.0.2.1")
    cli.ok("record", "add", f"www.{domain}", "CNAME", "apq")
    assert conclusion(cli, f"www.{domain}", code=1).startswith(
        f"Problem: the CNAME record of www.{domain} points to apq"
    )
    assert conclusion(cli, f"app.{domain}").startswith(f"Clients that look up app.{domain} get A 192.0.2.1")
    for args in (("trace", f"www.{domain}"), ("trace", f"app.{domain}"), ("doctor",)):
        output = " ".join(cli.run(*args).stdout.split())
        assert output.count(f"does not answer queries for {domain}") == 1
        assert output.count(f"apq.{domain}, which does not exist") == (args[-1] == f"www.{domain}")
    for index in (0, 1):
        run_command(cli, conclusion(cli, f"app.{domain}"))
        cli.ok("wait", f"zone/{domain}")
        assert ("does not answer" in conclusion(cli, f"app.{domain}")) == (index == 0)
