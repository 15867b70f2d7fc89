"""Tests for `dns-api migrate external-dns`."""

from __future__ import annotations

import re
import threading
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingUDPServer
from typing import Any, ClassVar, cast

import dns.flags
import dns.message
import dns.rcode
import dns.rrset
import pytest
import yaml

from controllers.providers.shared.ownership import OWNER_PATTERN, OwnershipParameter
from operations.imports.external_dns import Affix, parse_txt_name, parse_txt_value, txt_names
from tests.cli.command import ROOT, Cli, Result, spawn, with_defaults
from zonemodel.records import RecordType

REGISTRY = "heritage=external-dns,external-dns/owner=prod,external-dns/resource"
ZONE = f"""
$ORIGIN example.com.
$TTL 300
@ SOA ns1 host 1 3600 600 86400 300
@ NS ns1
ns1 A 192.0.2.53
www A 192.0.2.10
www AAAA 2001:db8::10
a-www TXT "{REGISTRY}=service/default/www"
aaaa-www TXT "{REGISTRY}=service/default/www"
shop CNAME lb.cloud.test.
cname-shop TXT "{REGISTRY}=ingress/default/shop"
alias A 192.0.2.99
cname-alias TXT "{REGISTRY}=ingress/default/alias"
a-team A 192.0.2.11
a-team TXT "heritage=external-dns,external-dns/owner=other,external-dns/resource=service/default/old"
hand A 192.0.2.12
hand TXT "v=spf1 -all"
a-gone TXT "{REGISTRY}=service/default/gone"
"""


def run(*arguments: str) -> Result:
    return Cli({}).run("migrate", "external-dns", *with_defaults(arguments, {"--zone": "example.com"}))


@pytest.fixture
def zone_file(tmp_path: Path) -> str:
    path = tmp_path / "zone"
    path.write_text(ZONE, encoding="ascii")
    return str(path)


def record_sets(result: Result) -> dict[tuple[str, str], dict[str, Any]]:
    manifests = [each for each in yaml.safe_load_all(result.stdout) if each["kind"] == "RecordSet"]
    return {(each["spec"]["name"], each["spec"]["type"]): each["spec"] for each in manifests}


def test_plan_adopts_only_registered_record_sets(zone_file: str) -> None:
    result = run("--plan", "--zone-file", zone_file, "--adopt-zone", "Z123")
    found = record_sets(result)
    assert set(found) == {("www", "A"), ("www", "AAAA"), ("shop", "CNAME"), ("a-team", "A")}
    assert found["www", "A"]["a"] == {"addresses": ["192.0.2.10"]}
    assert all(each["adoption"] == {"enabled": True} for each in found.values())
    zone = next(each for each in yaml.safe_load_all(result.stdout) if each["kind"] == "Zone")
    assert zone["spec"]["adoption"] == {"hostedZoneId": "Z123"}
    assert zone["metadata"]["annotations"] == {"endpoint.dns.appthrust.io/route53-recordset-adoption": "enabled"}


@pytest.mark.parametrize(
    ("provider", "identifier"), [("route53", "Z0123456789"), ("cloudflare", "0123456789abcdef0123456789abcdef")]
)
def test_zone_adoption_matches_the_provider_schema(zone_file: str, provider: str, identifier: str) -> None:
    arguments = ("--provider", f"{provider}.dns.appthrust.io/v1alpha1", "--adopt-zone", identifier)
    plan = yaml.safe_load_all(run("--plan", "--zone-file", zone_file, *arguments).stdout)
    zone = next(each for each in plan if each["kind"] == "Zone")
    manifest = yaml.safe_load((ROOT / f"helm/files/{provider}/provider.yaml").read_text(encoding="utf-8"))
    (version,) = manifest["spec"]["versions"]
    schema = version["zone"]["schemas"]["adoption"]["openAPIV3Schema"]
    assert set(zone["spec"]["adoption"]) == set(schema["required"])


def test_upsert_only_policy_adds_a_class_that_retains_records(zone_file: str) -> None:
    arguments = ("--plan", "--zone-file", zone_file, "--policy", "upsert-only")
    assert run(*arguments).code == 2
    zone_class, zone, *_ = yaml.safe_load_all(run(*arguments, "--identity", "aws", "-n", "dns").stdout)
    assert zone_class["metadata"] == {"name": zone["spec"]["zoneClassRef"]["name"], "namespace": "dns"}
    assert zone_class["spec"]["identityRef"] == {"name": "aws"}
    ownership = {"mode": "Snapshot", "ownerID": "other-prod"}
    assert zone_class["spec"]["parameters"] == {"recordDeletionPolicy": "Retain", "ownership": ownership}


@pytest.mark.parametrize("owner", ["default", "prod"])
def test_owner_id_that_every_cluster_has_gets_a_note(zone_file: str, owner: str) -> None:
    arguments = ("--plan", "--zone-file", zone_file, "--policy", "upsert-only", "--identity", "aws")
    assert ("its own ownerID" in run(*arguments, "--txt-owner-id", owner).stderr) == (owner == "default")


@pytest.mark.parametrize("owner", ["other", "a=b", "x" * 100, "größe"])
def test_generated_class_has_a_valid_and_stable_owner_id(zone_file: str, owner: str) -> None:
    def generate(owner: str) -> OwnershipParameter:
        arguments = ("--plan", "--zone-file", zone_file, "--policy", "upsert-only", "--identity", "aws")
        zone_class = next(yaml.safe_load_all(run(*arguments, "--txt-owner-id", owner).stdout))
        return OwnershipParameter.model_validate(zone_class["spec"]["parameters"]["ownership"])

    ownership = generate(owner)
    assert not ownership.validation_error
    assert re.fullmatch(OWNER_PATTERN, ownership.owner or "")
    assert generate(owner) == ownership != generate(f"{owner}2")


def test_skipped_records_are_reported_with_reasons(zone_file: str) -> None:
    result = run("--plan", "--zone-file", zone_file)
    assert result.code == 3
    assert "alias.example.com CNAME: this is an alias record" in result.stderr
    assert "gone.example.com A: the registry entry at a-gone.example.com has no matching record set" in result.stderr
    assert "4 others are not affected" in result.stderr


def test_owner_id_and_leave_to_sources_filter_the_plan(zone_file: str) -> None:
    found = record_sets(run("--plan", "--zone-file", zone_file, "--txt-owner-id", "other"))
    assert set(found) == {("a-team", "A")}
    result = run("--plan", "--zone-file", zone_file, "--leave-to-sources")
    assert set(record_sets(result)) == set()
    assert "www.example.com A: skipped; published from service/default/www" in result.stderr


def test_namespaces_are_granted_exactly_their_names(zone_file: str) -> None:
    resources = {f"host-{number}.team": "ingress/team/web" for number in range(60)}
    resources |= {"*.apps": "httproute/shop/web", "own": "service/dns/web", "node": "node/one"}
    lines = (f'{name} A 192.0.2.1\na-{name} TXT "{REGISTRY}={each}"\n' for name, each in resources.items())
    Path(zone_file).write_text(ZONE.partition("www A")[0] + "".join(lines), encoding="ascii")
    flags = ("--leave-to-sources", "-n", "dns", "--gateway-namespace", "edge", "--apex-namespace", "shop")
    result = run("--plan", "--zone-file", zone_file, *flags)
    assert (result.code, set(record_sets(result))) == (0, {("node", "A")})
    granted = {
        grant["namespaces"]["selector"]["matchLabels"]["kubernetes.io/metadata.name"]: {
            name
            for name in (*resources, "@", "x.apps", "host-1xteam")
            if any(re.fullmatch(each["name"]["pattern"], name) for each in grant["records"])
        }
        for grant in next(yaml.safe_load_all(result.stdout))["spec"]["allowedRecordSets"]
    }
    assert granted == {"edge": {"*.apps"}, "shop": {"*.apps", "@"}, "team": set(list(resources)[:60])}


def test_hosted_provider_manifests_have_no_adoption(zone_file: str) -> None:
    arguments = ("--provider", "hosted.dns.appthrust.io/v1alpha1", "--zone-class", "hosted")
    found = record_sets(run("--plan", "--zone-file", zone_file, *arguments))
    assert all("adoption" not in each for each in found.values())


def test_plan_flag_is_required(zone_file: str) -> None:
    result = run("--zone-file", zone_file)
    assert (result.code, result.stdout) == (2, "")


def test_unreadable_zone_fails_without_output(tmp_path: Path) -> None:
    result = run("--plan", "--zone-file", str(tmp_path / "missing"))
    assert (result.code, result.stdout) == (1, "")


class Authority(BaseRequestHandler):
    """A name server that has only `www` and its registry entry."""

    answers: ClassVar = {
        ("www.example.com.", "A"): "192.0.2.10",
        ("a-www.example.com.", "TXT"): f'"{REGISTRY}=service/default/www"',
    }

    def handle(self) -> None:
        packet, socket = self.request
        query = dns.message.from_wire(packet)
        reply = dns.message.make_response(query)
        reply.flags |= dns.flags.AA
        question = query.question[0]
        kind = question.rdtype.name
        found = self.answers.get((question.name.to_text(), kind))
        if found is not None:
            reply.answer.append(dns.rrset.from_text(question.name, 60, "IN", kind, found))
        elif question.name.to_text().startswith("refused"):
            reply.set_rcode(dns.rcode.REFUSED)
        socket.sendto(reply.to_wire(), self.client_address)


@pytest.fixture
def authority() -> Any:
    with ThreadingUDPServer(("127.0.0.1", 0), Authority) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
        thread.start()
        yield f"127.0.0.1:{cast(tuple[str, int], server.server_address)[1]}"
        server.shutdown()
        thread.join()


def test_name_flag_reads_records_by_query(authority: str) -> None:
    result = run("--plan", "--server", authority, "--name", "www.example.com")
    assert set(record_sets(result)) == {("www", "A")}
    rejected = run("--plan", "--server", authority, "--name", "refused.example.com")
    assert (rejected.code, rejected.stdout) == (1, "")
    outside = run("--plan", "--server", authority, "--name", "www.elsewhere.com")
    assert outside.code == 2


def test_server_flag_reads_the_zone_by_transfer(zone_file: str) -> None:
    args = ("server", "--listen", "127.0.0.1:0", "--zonefile", zone_file, "--allow-transfer", "127.0.0.0/8")
    with spawn(*args, environment={}) as process:
        line = process.stderr.read_until("Name server started")
        address = re.search(r"127\.0\.0\.1:\d+", line)
        assert address is not None, line
        result = run("--plan", "--server", address[0])
        assert set(record_sets(result)) == {("www", "A"), ("www", "AAAA"), ("shop", "CNAME"), ("a-team", "A")}
        rejected = Cli({}).run("migrate", "external-dns", "--zone", "example.net", "--plan", "--server", address[0])
        assert (rejected.code, rejected.stdout) == (1, "")
        assert "rejected the transfer of example.net" in rejected.stderr


@pytest.mark.parametrize(
    ("txt_name", "affix", "found"),
    [
        ("a-www.example.com", Affix(), ("www.example.com", RecordType.A)),
        ("aaaa-www.example.com", Affix(), ("www.example.com", RecordType.AAAA)),
        ("www.example.com", Affix(), ("www.example.com", None)),
        ("x.a-www.example.com", Affix(prefix="x."), ("www.example.com", RecordType.A)),
        ("y.a-www.example.com", Affix(prefix="x."), None),
        ("a-www-x.example.com", Affix(suffix="-x"), ("www.example.com", RecordType.A)),
        ("cname-r.www.example.com", Affix(prefix="%{record_type}-r."), ("www.example.com", RecordType.CNAME)),
        ("a-any.example.com", Affix(wildcard="any"), ("*.example.com", RecordType.A)),
    ],
)
def test_registry_names_match_the_external_dns_format(
    txt_name: str, affix: Affix, found: tuple[str, RecordType | None] | None
) -> None:
    assert parse_txt_name(txt_name, affix) == found
    if found is not None:
        assert txt_name in txt_names(found[0], affix)


def test_unrelated_txt_values_are_not_registry_entries() -> None:
    assert parse_txt_value("heritage=dnsweaver,owner=x") is None
    assert parse_txt_value("v=spf1 -all") is None
    assert parse_txt_value(f'"{REGISTRY}=crd/a/b"') == {"owner": "prod", "resource": "crd/a/b"}
