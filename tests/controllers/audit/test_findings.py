"""Tests for the audit of all zones."""

from collections.abc import Mapping
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.audit.controller import Dependents
from controllers.audit.findings import (
    MAX_NAMES_PER_RECORD,
    AuditedRecord,
    AuditedZone,
    AuditFinding,
    Directory,
    Lookup,
    audit,
    audit_change,
)
from controllers.audit.records import read_manifest
from lib.kube.objects import ObjectKey
from lib.zonemodel.chain import ChainEnd, Outcome


def record(domain: str, line: str, namespace: str = "team") -> AuditedRecord:
    """Build a record set from `NAME TYPE [VALUE[|VALUE]]`. The value of an A record is its alias."""
    name, kind, *rest = line.split(" ", 2)
    values = tuple(rest[0].split("|")) if rest else ()
    fqdn = domain if name == "@" else f"{name}.{domain}"
    key = ObjectKey(namespace, f"{fqdn}-{kind}")
    if kind == "A" and values:
        return AuditedRecord(fqdn, kind, alias=values[0], owner=key)
    return AuditedRecord(fqdn, kind, values, owner=key)


def zone(domain: str, *lines: str, namespace: str = "team") -> AuditedZone:
    records = [record(domain, each, namespace) for each in lines]
    return AuditedZone(ObjectKey(namespace, domain), domain, records, name_servers=(f"ns.{domain}",))


def causes(*zones: AuditedZone) -> list[str]:
    return [each.problem.cause for each in audit(zones)]


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["a CNAME b.t.test"], "TargetMissing"),
        (["a CNAME t.test"], None),
        (["a CNAME b.t.test", "x.b A"], "TargetMissing"),
        (["a CNAME b.t.test", "* A"], None),
        (["a CNAME x.b.t.test", "* A", "b TXT"], "TargetMissing"),
        (["a CNAME x.b.t.test", "b NS ns.other.test"], None),
        (["a CNAME x.b.t.test", "b DNAME c.t.test", "x.c A"], None),
        (["a CNAME x.b.t.test", "b DNAME c.t.test"], "TargetMissing"),
        (["a.b CNAME gone.t.test", "b NS ns.other.test"], None),
        (["_acme-challenge CNAME gone.t.test"], None),
        (["_id._acme-challenge.a CNAME gone.t.test", f"_{'0f' * 16} CNAME gone.t.test"], None),
        (["_dmarc CNAME gone.t.test"], "TargetMissing"),
        (["a MX 1 192.0.2.1"], "TargetMissing"),
        (["a CNAME 1.0.2.0.192.in-addr.arpa"], None),
        (["a CNAME x.b.t.test", "b DNAME long.long.long.long.c.t.test", "c DNAME long.long.long.b.t.test"], "Loop"),
        (["a CNAME a.t.test"], "Loop"),
        (["a A b.t.test", "b CNAME a.t.test"], "Loop"),
        (["a A b.t.test", "b TXT"], "TargetMissing"),
        (["a MX 0 .", "b SRV 0 0 0 .", "c MX 1 ns.t.test", "d MX 1 other.test"], None),
        (["a MX 1 b.t.test", "b TXT"], "TargetMissing"),
        (["a MX 1 b.t.test", "b CNAME other.test"], "TargetIsCNAME"),
        (["a MX 1 b.t.test", "b A other.test"], None),
        (["a NS ns.t.test"], "LameDelegation"),
        (["a NS ns.a.t.test"], "LameDelegation"),
        (["a NS ns.a.t.test", "ns.a A"], None),
        (["a TXT v=spf1 a/24 mx:b.test//64 ip6:2001:db8::/32 exists:%{i}.b.test -all"], None),
        (["a TXT v=spf1 ptr ?ptr:b.test exists:%{ir}.%{l1r+-}._spf.%{d2} exp=%{d}%_x redirect=%{o}.b.test"], None),
        (["a TXT spf2.0/pra ?all|v=spf2.0/mfrom -all|v=spf10"], None),
        (["a TXT v=spf1 exists:%(i).b.test"], "InvalidSPF"),
        (["a TXT v=spf1 include:b.test,c.test"], "InvalidSPF"),
        (["a TXT v=spf1 include:https://b.test"], "InvalidSPF"),
        (["a TXT v=spf1 ip4:192.0.2.300"], "InvalidSPF"),
        (["a TXT v=spf1 include:b.t.test"], "InvalidSPF"),
        (["a TXT v=spf1 include:a.t.test"], "InvalidSPF"),
        (["a TXT v=spf1 include:b.t.test", "b TXT v=spf1" + " a" * 9], None),
        (["a TXT v=spf1 include:b.t.test", "b TXT v=spf1" + " a" * 10], "InvalidSPF"),
        (["_dmarc TXT v=DMARC1; p=reject; rua=mailto:a@t.test;|verification=1"], None),
        (["_dmarc TXT v=DMARC1; p=rejct"], "InvalidDMARC"),
        (["_dmarc TXT v=DMARC1; p=none|v=DMARC1; p=reject"], "InvalidDMARC"),
        (["_dmarc TXT v=DMARC1; pct=100"], "InvalidDMARC"),
        (["_dmarc TXT v=DMARC1; rua=mailto:a@t.test"], None),
        (["s._domainkey TXT v=DKIM1; p=|v=DKIM1; k=rsa; p="], "InvalidDKIM"),
        (["a TXT v=spf1" + " a" * 10 + " include:gone.t.test"], "InvalidSPF"),
        (["_dmarc TXT v=DMARC1; p=none; np=reject; t=y; psd=n; new=1", "u.test._report._dmarc TXT v=DMARC1"], None),
        (["_dmarc TXT v=DMARC1; p=none; t=yes"], "InvalidDMARC"),
        ([f"s._domainkey TXT v=DKIM1; k=ed25519; p={'A' * 43}="], None),
        (["s._domainkey TXT v=DKIM1; p="], None),
        (["s._domainkey TXT v=DKIM1; p=a!"], "InvalidDKIM"),
        (["s._domainkey TXT v=DKIM1; p=MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8A"], "InvalidDKIM"),
        (["a CAA 0 issue ;|0 issuemail ca.test|0 custom x"], None),
        (["a CAA 0 issue https://ca.test"], "InvalidCAA"),
        (['a TXT "quoted"', "t.test A"], None),
    ],
    ids=str,
)
def test_records_of_one_zone(lines: list[str], expected: str | None) -> None:
    assert causes(zone("t.test", *lines)) == ([expected] if expected else [])


@pytest.mark.parametrize(
    ("line", "corrected"),
    [
        ("a TXT v=spf1 inlcude:b.test mx -al", "v=spf1 include:b.test mx -all"),
        ("a TXT v=spf1 include:a.testinclude:b.test mx-all", "v=spf1 include:a.test include:b.test mx -all"),
        ("a TXT v=spf1include:b.test -all", "v=spf1 include:b.test -all"),
        ('a TXT "v=spf1 mx -all"', "v=spf1 mx -all"),
        ("a TXT  v=spf 1; mx -all", "v=spf1 mx -all"),
        ("a TXT spf1 mx -all", "v=spf1 mx -all"),
        ("a TXT v=spf1 a -all|v=spf1 mx -all", "v=spf1 a mx -all"),
        ("a TXT v=spf1 a -all|v=spf1 mx ~all", ""),
        ("a TXT v=spf1 redirect=b.test|v=spf1 mx", ""),
        ("a TXT v=spf1 ip4:192.0.2.300 -all", ""),
        ("_dmarc TXT v=dmarc1 p=rejct; rua=a@t.test", "v=DMARC1; p=reject; rua=mailto:a@t.test"),
        ("_dmarc TXT v=DMARC1; p=block", ""),
        ("a CAA 0 isue https://ca.test/", "0 issue ca.test"),
    ],
)
def test_correction_is_offered_only_if_it_is_evident(line: str, corrected: str) -> None:
    finding = audit([zone("t.test", line)])[0]
    assert finding.problem.add == (corrected,)
    assert ("<value>" in finding.command) == (not corrected)


def test_other_tenants_views_and_incomplete_zones_are_unknown() -> None:
    source, other = zone("t.test", "a CNAME gone.u.test"), zone("u.test")
    assert causes(source, other) == ["TargetMissing"]
    assert causes(source, zone("u.test", namespace="rival")) == []
    assert causes(source, replace(other, view="internal")) == []
    assert causes(source, replace(other, is_complete=False)) == []
    assert causes(zone("t.test", "a CNAME x.c.t.test"), zone("c.t.test", namespace="rival")) == []


def test_guest_learns_neither_other_records_nor_other_zones_of_the_owner() -> None:
    shared = zone("t.test", "b CNAME secret.t.test", "c CNAME secret.test", "d TXT v=spf1 include:secret.t.test")
    lines = ("g CNAME b.t.test", "g2 MX 1 c.t.test", "g3 TXT v=spf1 include:d.t.test", "g4 CNAME gone.u.test")
    shared = replace(shared, records=[*shared.records, *(record("t.test", each, "guest") for each in lines)])
    texts = [str(each) for each in audit([shared, zone("u.test")]) if each.record.owner.namespace == "guest"]
    assert len(texts) == 3
    assert "secret" not in "".join(texts)


NAMES = st.sampled_from(["a", "b", "a.b", "c", "a.c", "*", "*.b"])
TARGETS = st.builds("{}.{}".format, NAMES.filter(lambda name: "*" not in name), st.sampled_from(["t.test", "u.test"]))
LINES = st.one_of(
    st.builds("{} A".format, NAMES),
    st.builds("{} {}{}".format, NAMES, st.sampled_from(["CNAME ", "MX 1 ", "NS ", "DNAME ", "A "]), TARGETS),
    st.builds("{} TXT v=spf1 include:{}".format, NAMES, TARGETS),
)


@settings(max_examples=50)
@given(st.lists(LINES, max_size=8), st.lists(LINES, max_size=8))
def test_findings_do_not_depend_on_other_tenants_or_views(own: list[str], others: list[str]) -> None:
    mine = zone("t.test", *own)
    views = [replace(zone(each, *others, namespace="other"), view="internal") for each in ("t.test", "b.t.test")]
    found = audit([mine, zone("u.test", *others, namespace="rival"), *views])
    assert [each for each in found if each.zone == mine.key] == audit([mine])


@settings(max_examples=100)
@given(st.lists(st.tuples(st.sampled_from(["t.test", "u.test"]), LINES, st.booleans()), max_size=25))
def test_checking_only_dependents_equals_a_full_audit(edits: list[tuple[str, str, bool]]) -> None:
    zones = {each: zone(each) for each in ("t.test", "u.test")}
    directory, dependents = Directory(zones.values()), Dependents()
    records: dict[str, dict[ObjectKey, AuditedRecord]] = {each: {} for each in zones}
    found: dict[ObjectKey, list[AuditFinding]] = {}
    for domain, line, deletes in edits:
        edited = record(domain, line)
        if deletes and edited.owner in records[domain]:
            del records[domain][edited.owner]
            impacts = directory.remove(edited.owner)
        else:
            records[domain][edited.owner] = edited
            impacts = directory.put(zones[domain].key, edited)
        for key in {edited.owner, *(key for each in impacts for key in dependents.find(each))}:
            result = directory.check(key)
            dependents.track(key, result.names)
            found[key] = result.findings
        expected = audit([replace(each, records=list(records[name].values())) for name, each in zones.items()])
        assert {each for listed in found.values() for each in listed} == set(expected)


@pytest.mark.parametrize("size", [10, 500])
def test_edit_affects_only_its_dependents(size: int) -> None:
    lines = [line for n in range(size) for line in (f"h{n} A", f"c{n} CNAME h{n}.t.test")]
    large = zone("t.test", *lines)
    directory, dependents = Directory([large]), Dependents()
    for each in large.records:
        dependents.track(each.owner, directory.check(each.owner).names)

    def count_affected(line: str) -> int:
        impacts = directory.put(large.key, record("t.test", line))
        return len({key for each in impacts for key in dependents.find(each)})

    edits = ("new A", "@ A", "* CNAME h1.t.test", "sub NS ns.other.test", "h1 A", "h1 TXT x")
    assert list(map(count_affected, edits)) == [0, 0, 0, 0, 0, 1]


def test_hostile_chains_are_bounded() -> None:
    chain = [f"c{n} CNAME c{n + 1}.t.test" for n in range(500)]
    hostile = zone("t.test", "m MX " + "|".join(f"1 c{n * 5}.t.test" for n in range(100)), *chain)
    result = Directory([hostile]).check(hostile.records[0].owner)
    assert len(result.names) <= 2 * MAX_NAMES_PER_RECORD
    assert len(result.findings) <= 5


def test_long_names_do_not_multiply_the_cost() -> None:
    deep = "a." * 115
    chain = [f"{deep}c{n} CNAME {deep}c{n + 1}.t.test" for n in range(40)]
    growing = [f"d DNAME {deep}e.t.test", f"e DNAME {deep}d.t.test"]
    for target, lines in ((f"{deep}c0", chain), ("x.d", growing)):
        hostile = zone("t.test", f"m MX 1 {target}.t.test", *lines)
        names = Directory([hostile]).check(hostile.records[0].owner).names
        assert sum(name.count(".") for name in names) <= 16 * MAX_NAMES_PER_RECORD


def test_command_is_safe_for_a_shell() -> None:
    for text in ("v=spf1 $(reboot)", "v=spf1 inlcude:`reboot`.test", "v=spf1 \x1b[2J'"):
        spec = {"name": "*", "type": "TXT", "txt": {"values": [text, "other"]}}
        hostile = read_manifest({"metadata": {"namespace": "team", "name": "x"}, "spec": spec}, "t.test")
        (finding,) = audit([replace(zone("t.test"), records=[hostile])])
        assert str(finding).isprintable()
        assert "`" not in finding.command
        assert " '*.t.test' " in finding.command


def test_delegation_is_compared_with_the_child() -> None:
    child = replace(zone("c.t.test"), key_tags=frozenset({"1"}), ds=("1 13 2 AB",))
    assert causes(zone("t.test", "c NS ns.other.test"), child) == ["LameDelegation"]
    assert causes(zone("t.test", "c NS ns.c.t.test", "c DS 1 13 2 ab"), child) == []
    for ds in ("1 13 2 cd", "2 13 2 ab", "1 8 2 ab"):
        parent = zone("t.test", "c NS ns.c.t.test", f"c DS {ds}")
        assert causes(parent, child) == ["DSMismatch"]
        assert causes(replace(parent, view="cloud", is_hosted=False), child) == ["DSMismatch"]
    assert causes(replace(zone("t.test", "c NS ns.t.test"), are_children_known=False)) == []


def test_delegation_of_a_moving_zone_can_lead_to_either_provider() -> None:
    cloud = replace(zone("c.t.test"), key=ObjectKey("team", "cloud"), view="cloud", is_hosted=False)
    children = zone("c.t.test"), replace(cloud, name_servers=("ns.cloud.test",))
    assert causes(zone("t.test", "c NS ns.cloud.test"), *children) == []
    assert causes(zone("t.test", "c NS ns.c.t.test"), *children) == []
    assert causes(zone("t.test", "c NS ns.other.test"), *children) == ["LameDelegation"]


def with_resolver(audited: AuditedZone, answers: Mapping[tuple[str, str], ChainEnd]) -> list[str]:
    def find(_: str, lookup: Lookup) -> ChainEnd | None:
        return answers.get(lookup)

    return [each.problem.cause for each in audit([audited], find)]


def test_resolver_decides_only_about_what_it_can_see() -> None:
    outside, gone = zone("t.test", "a CNAME x.test"), {("x.test", "A"): ChainEnd(Outcome.MISSING, "x.test")}
    assert with_resolver(outside, gone) == ["TargetMissing"]
    assert with_resolver(outside, {}) == []
    assert with_resolver(replace(outside, uses_resolver=False), gone) == []

    cloud = replace(zone("t.test", "a CNAME b.t.test"), is_complete=False)
    answers = {("b.t.test", "A"): ChainEnd(Outcome.MISSING, "b.t.test")}
    for server, expected in (("ns.t.test", ["TargetMissing"]), ("ns.public.test", [])):
        answers["t.test", "NS"] = ChainEnd(Outcome.EXISTS, "t.test", {"NS": [server]})
        assert with_resolver(cloud, answers) == expected


@pytest.mark.parametrize("is_complete", [True, False])
def test_deletion_reports_only_what_it_breaks(is_complete: bool) -> None:
    before = replace(zone("t.test", "a CNAME b.t.test", "old CNAME gone.t.test", "b A"), is_complete=is_complete)
    other = zone("u.test", "m MX 1 b.t.test", namespace="other")
    written, broken = audit_change([before, other], [replace(before, records=before.records[:2]), other])
    assert (written, [each.record.name for each in broken]) == ([], ["a.t.test", "m.u.test"])
    _, broken = audit_change([before, other], [replace(before, records=()), other], [before.key])
    assert [each.record.name for each in broken] == ["m.u.test"]


@pytest.mark.parametrize("domain", ["u.test", "c.t.test"])
def test_deletion_is_followed_across_providers(domain: str) -> None:
    source = zone("t.test", f"a CNAME b.{domain}", "c NS ns.cloud.test")
    cloud = replace(zone(domain, "b A"), view="cloud", is_hosted=False, is_complete=False)

    def find_broken(target: AuditedZone) -> list[str]:
        return [each.record.name for each in audit_change([source, target], [source, replace(target, records=())])[1]]

    assert find_broken(cloud) == ["a.t.test"]
    assert find_broken(replace(cloud, uses_resolver=False)) == []


@pytest.mark.parametrize("is_hosted", [True, False])
def test_deleting_a_child_zone_breaks_its_delegation(is_hosted: bool) -> None:
    child = replace(zone("c.t.test"), is_hosted=is_hosted, view="" if is_hosted else "cloud")
    for server, expected in (("ns.c.t.test", ["LameDelegation"]), ("ns.other.test", [])):
        zones = [zone("t.test", f"c NS {server}", "ns.c A"), child]
        assert [each.problem.cause for each in audit_change(zones, zones, [child.key])[1]] == expected


def test_flattened_and_routed_records_are_read_as_clients_see_them() -> None:
    def read(name: str, kind: str, **spec: object) -> AuditedRecord:
        manifest = {"metadata": {"namespace": "team", "name": name}, "spec": {"name": name, "type": kind, **spec}}
        return read_manifest(manifest, "t.test")

    mail = record("t.test", "m MX 1 t.test|1 p.t.test")
    flattened = [read(name, "CNAME", cname={"target": "x.test"}, options={"proxied": name == "p"}) for name in "@p"]
    routed = read("r", "TXT", txt={"values": ["v=spf1 a", "v=spf1 mx"]}, options={"routing": {"latency": []}})
    assert causes(replace(zone("t.test"), records=[mail, *flattened, routed])) == []
    failover = read("f", "CNAME", cname={"target": "x.test"}, options={"routing": {"backup": ["gone.t.test"]}})
    assert causes(replace(zone("t.test"), records=[failover])) == ["TargetMissing"]
