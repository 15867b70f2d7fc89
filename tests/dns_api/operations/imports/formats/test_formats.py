"""Tests for the file formats of `dns-api zone import`."""

import json
from pathlib import Path

import pytest
import yaml

from controllers.providers.cloudflare.live_zone import Settings
from dns_api.operations.imports.exporter import ExportOptions, export_zone
from dns_api.operations.imports.formats.cloudflare import parse_comment
from dns_api.operations.imports.formats.sources import origin_from_file_name
from dns_api.operations.read.store import Record
from tests.dns_api.cli.command import run_import
from tests.dns_api.operations.zone_files import CLOUDFLARE, HEAD, import_files


@pytest.mark.parametrize("flags", [(), ("--origin", "t.example")])
def test_cloudflare_export_moves_to_the_hosted_provider(tmp_path: Path, flags: tuple[str, ...]) -> None:
    found = import_files(tmp_path, {"export.txt": CLOUDFLARE}, *flags)
    assert found.code == 0
    assert found.lines == [
        "cdn.t.example 300 A 192.0.2.2",
        't.example 120 TXT "a; b"',
        "t.example 300 A alias web.t.example.",
        "t.example 300 AAAA alias web.t.example.",
        "web.t.example 300 A 192.0.2.1",
    ]
    assert found.comments == {"cdn A": "the shop", "@ A": "home page", "@ AAAA": "home page"}
    assert "changed: cdn A: no longer proxied" in found.report
    assert "web A: options of cloudflare.dns.appthrust.io not imported: tags" in found.report


def test_cloudflare_export_keeps_its_settings_at_cloudflare(tmp_path: Path) -> None:
    found = import_files(tmp_path, {"export.txt": CLOUDFLARE}, "--strict", provider="cloudflare")
    assert {key: (spec.get("ttl"), spec.get("options")) for key, spec in found.specs.items()} == {
        "web A": (None, {"ttl": "Auto", "tags": ["team:web"]}),
        "cdn A": (None, {"ttl": "Auto", "proxied": True}),
        "@ CNAME": (None, {"ttl": "Auto"}),
        "@ TXT": (120, None),
    }


def test_older_cloudflare_export_has_its_soa_at_the_root(tmp_path: Path) -> None:
    text = """;; Domain:     t.example
$ORIGIN .
@\t3600\tIN\tSOA\tt.example.\troot.t.example.\t(
\t\t7\t; serial
\t\t7200 3600 86400 3600)\t; minimum
;; NS Records (YOU MUST CHANGE THIS)
t.example.\t1\tIN\tNS\tREPLACE&ME$WITH^YOUR@NAMESERVER.
www.t.example.\t1\tIN\tA\t192.0.2.1
"""
    found = import_files(tmp_path, {"export.txt": text}, "--strict")
    assert found.lines == ["www.t.example 300 A 192.0.2.1"]
    assert "REPLACE" not in found.report.upper()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("note", Settings(comment="note")),
        ("about cf_tags=x cf_tags=", Settings(comment="about cf_tags=x")),
        ('cf_tags=b,a:"x,\\"y",cf-flatten-cname', Settings(others=("cf-flatten-cname",), tags=('a:x,"y', "b:"))),
    ],
)
def test_cloudflare_comment(text: str, expected: Settings) -> None:
    assert parse_comment(text) == expected


def test_ttl_of_one_second_is_literal_in_other_files(tmp_path: Path) -> None:
    found = import_files(tmp_path, {"z": f";; Domain: t.example.\n{HEAD}www 1 A 192.0.2.1\n"})
    assert found.lines == ["www.t.example 1 A 192.0.2.1"]


def octodns_config(zones: object, **settings: object) -> str:
    files = {"class": "octodns.provider.yaml.YamlProvider", "directory": "./zones", **settings}
    override = {**files, "directory": "./override", "populate_should_replace": True, "shared_filename": None}
    providers = {"files": files, "override": override, "aws": {"class": "octodns_route53.Route53Provider"}}
    return yaml.safe_dump({"providers": providers, "zones": zones})


FILES_TO_AWS = {"sources": ["files"], "targets": ["aws"]}
WWW = "www: {type: A, value: 192.0.2.1}\n"
ALIASES = """
'':
  type: Route53Provider/ALIAS
  ttl: 60
  values:
  - {type: A, name: d1.cloudfront.net., hosted-zone-id: Z2FDTNDATAQYW2, evaluate-target-health: false}
  - {type: AAAA, name: www, hosted-zone-id: null, evaluate-target-health: true}
"""


@pytest.mark.parametrize("path", ["config/main.yaml", "config"])
def test_octodns_configuration(tmp_path: Path, path: str) -> None:
    zones = {
        "a.example.": {**FILES_TO_AWS, "sources": ["files", "override"]},
        "copy.example.": {"alias": "split.example."},
        "*": {**FILES_TO_AWS, "glob": "s*"},
    }
    files = {
        "config/main.yaml": octodns_config(
            zones, default_ttl=600, split_extension=".", shared_filename="all.yaml", escaped_semicolons=False
        ),
        "zones/all.yaml": "t: {type: TXT, ttl: 5, value: 'a;b\\;'}",
        "zones/a.example.yaml": WWW + "gone: {type: A, value: 192.0.2.9, octodns: {excluded: [aws]}}",
        "override/a.example.yaml": "www: {type: A, value: 192.0.2.2}",
        "zones/split.example./www.yaml": "<<: !include ../../common/www.yaml",
        "zones/split.example./mx.yaml": "'': {type: MX, value: {preference: 1, exchange: bücher.example.}}",
        "zones/other.example.yaml": WWW,
        "common/www.yaml": WWW,
    }
    found = import_files(tmp_path, files, "--strict", "--with-zone-class", f"--allow-read={tmp_path}", path=path)
    assert found.code == 0, found.report
    split = ["{} 600 MX 1 xn--bcher-kva.example.", "www.{} 600 A 192.0.2.1", 't.{} 5 TXT "a;b\\\\;"']
    expected = [each.format(domain) for each in split for domain in ("split.example", "copy.example")]
    assert found.lines == sorted([*expected, split[2].format("a.example"), "www.a.example 600 A 192.0.2.2"])
    assert "3 zones: 3 complete" in found.report
    assert "gone A: not imported" in found.report
    assert "no apex NS records" in found.report


def test_octodns_zone_fails_alone(tmp_path: Path) -> None:
    zones = {
        "a.example.": {**FILES_TO_AWS, "processors": ["filter"]},
        "absent.example.": FILES_TO_AWS,
        "live.example.": {"sources": ["aws"]},
    }
    files = {"config.yaml": octodns_config(zones), "zones/a.example.yaml": WWW}
    found = import_files(tmp_path, files)
    assert (found.code, found.lines) == (1, ["www.a.example 3600 A 192.0.2.1"])
    assert "zone absent.example: " in found.report
    assert "zone live.example: the source aws (Route53Provider) does not read files" in found.report
    assert import_files(tmp_path, files, "--strict").manifests == []
    assert import_files(tmp_path, files, "--origin=A.example.").code == 0
    assert import_files(tmp_path, files, "--origin=a.example", "--strict").code == 3  # The processor is not run.
    assert "has no zone b.example" in import_files(tmp_path, files, "--origin=b.example").report


@pytest.mark.parametrize(("name", "path"), [("t.example.yaml", ""), ("t.example./www.yaml", "t.example.")])
def test_octodns_default_ttl_is_not_guessed_silently(tmp_path: Path, name: str, path: str) -> None:
    guessed = import_files(tmp_path, {name: WWW}, "--strict", path=path)
    assert (guessed.code, "--default-ttl" in guessed.report) == (3, True)
    with_default = import_files(tmp_path, {name: WWW}, "--strict", "--default-ttl=600", path=path)
    assert with_default.lines == ["www.t.example 600 A 192.0.2.1"]


def test_octodns_route53_aliases(tmp_path: Path) -> None:
    files = {"t.example.yaml": ALIASES}
    hosted = import_files(tmp_path, files, "--strict")
    assert hosted.lines == ["t.example 60 A alias d1.cloudfront.net.", "t.example 60 AAAA alias www.t.example."]
    assert "@ AAAA: alias settings not imported: evaluateTargetHealth" in hosted.report

    adopted = import_files(tmp_path, files, "--strict", "--adopt-zone=ZOWN", provider="route53")
    assert [(spec["options"]["alias"], spec["adoption"], "ttl" in spec) for spec in adopted.specs.values()] == [
        ({"dnsName": name, "hostedZoneID": zone_id, "evaluateTargetHealth": health}, {"enabled": True}, False)
        for name, zone_id, health in (("d1.cloudfront.net.", "Z2FDTNDATAQYW2", False), ("www.t.example.", "ZOWN", True))
    ]
    assert adopted.manifests[0]["spec"]["adoption"] == {"hostedZoneId": "ZOWN"}
    new = import_files(tmp_path, files, provider="route53")
    assert (list(new.specs), "skipped: @ AAAA: alias that needs" in new.report) == (["@ A"], True)
    assert "cannot adopt" in import_files(tmp_path, files, "--adopt-zone=1").report


@pytest.mark.parametrize(("line", "ttl_s"), [("", 60), ("ttl: 942942942", 60), ("ttl: 120", 120)])
def test_route53_alias_gets_a_short_ttl_unless_it_has_its_own(tmp_path: Path, line: str, ttl_s: int) -> None:
    found = import_files(tmp_path, {"t.example.yaml": ALIASES.replace("ttl: 60", line)}, "--strict")
    assert {each.ttl for each in found.records} == {ttl_s}


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "webhook"])
def test_instance_name_is_not_sent_to_a_service_that_would_misread_it(tmp_path: Path, provider: str) -> None:
    found = import_files(tmp_path, {"z": f"{HEAD}a\\032b._ipp._tcp TXT x\nab._ipp._tcp TXT x\n"}, provider=provider)
    assert (list(found.specs), "DNS-SD" in found.report) == (["ab._ipp._tcp TXT"], True)


def test_octodns_include_cycle_is_an_error(tmp_path: Path) -> None:
    found = import_files(tmp_path, {"t.example.yaml": "www: !include t.example.yaml"})
    assert (found.code, "nested more than" in found.report) == (1, True)


def aws(name: str, kind: str, *values: str, **fields: object) -> dict[str, object]:
    data = {"TTL": 300, "ResourceRecords": [{"Value": each} for each in values]} if values else {}
    return {"Name": f"{name}t.example.", "Type": kind, **data, **fields}


def aws_alias(target: str) -> dict[str, object]:
    return {"HostedZoneId": "ZOLD", "DNSName": target, "EvaluateTargetHealth": False}


AWS_RECORDS = [
    aws("", "SOA", "ns.example.net. admin.example.net. 1 7200 900 1209600 86400"),
    aws("", "A", AliasTarget=aws_alias("lb.example.net.")),
    aws("\\052.", "TXT", '"a\\073b" "c"'),
    aws("mail.", "MX", "10 mx.example.net"),
    aws("copy.", "MX", AliasTarget=aws_alias("mail.t.example.")),
]


@pytest.mark.parametrize(
    "content",
    [
        {"ResourceRecordSets": AWS_RECORDS},
        AWS_RECORDS,
        yaml.safe_dump({"ResourceRecordSets": AWS_RECORDS}),
        json.dumps({"ResourceRecordSets": AWS_RECORDS[:2], "NextToken": "x"})
        + json.dumps({"ResourceRecordSets": AWS_RECORDS[2:]}),
    ],
)
def test_aws_cli_output(tmp_path: Path, content: object) -> None:
    found = import_files(tmp_path, {"records": content})
    assert found.code == 0, found.report
    assert found.lines == [
        '*.t.example 300 TXT "a;b" "c"',
        "copy.t.example 300 MX 10 mx.example.net.",
        "mail.t.example 300 MX 10 mx.example.net.",
        "t.example 60 A alias lb.example.net.",
    ]
    assert "changed: copy MX: the alias becomes a copy" in found.report


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ({"ResourceRecordSets": AWS_RECORDS, "NextToken": "x"}, "incomplete"),
        ({"ResourceRecordSets": AWS_RECORDS[1:]}, "--origin"),
        ({"ResourceRecordSets": AWS_RECORDS * 2}, "several SOA"),
        ({"ResourceRecordSets": [1]}, "must be a mapping"),
        ({"ResourceRecordSets": 1}, "unexpected structure"),
        ({"other": 1}, "expected the JSON output"),
        ('{"ResourceRecordSets": [', "invalid JSON"),
    ],
)
def test_unusable_json_is_rejected(tmp_path: Path, content: object, message: str) -> None:
    found = import_files(tmp_path, {"records.json": content})
    assert (found.code, found.manifests) == (1, [])
    assert message in found.report


def google(name: str, kind: str, *values: str, **fields: object) -> dict[str, object]:
    record_set = {"kind": "dns#resourceRecordSet", "name": f"{name}t.example.", "type": kind, "ttl": 300}
    return {**record_set, "rrdatas": list(values), **fields}


GOOGLE_RECORDS = [
    google("", "SOA", "ns.example.net. admin.example.net. 1 21600 3600 259200 300"),
    google("", "ALIAS", "lb.example.net."),
    google("", "TXT", '"v=spf1 " "-all"', '"b"'),
    google("geo.", "A", routingPolicy={"geo": {"items": []}}),
]


@pytest.mark.parametrize("content", [yaml.safe_dump_all(GOOGLE_RECORDS, explicit_start=True), GOOGLE_RECORDS])
def test_gcloud_output(tmp_path: Path, content: object) -> None:
    found = import_files(tmp_path, {"records": content})
    assert found.lines == [
        "t.example 300 A alias lb.example.net.",
        "t.example 300 AAAA alias lb.example.net.",
        't.example 300 TXT "b"',
        't.example 300 TXT "v=spf1 " "-all"',
    ]
    assert (found.code, "skipped: geo A: unsupported routing policy" in found.report) == (3, True)


@pytest.mark.parametrize(
    ("record", "line"),
    [
        ({"type": "A", "target": "192.0.2.1", "ttl": 60}, "60 A 192.0.2.1"),
        ({"type": "CNAME", "target": "www"}, "300 CNAME www.t.example."),
        ({"type": "MX", "target": "."}, "300 MX 0 ."),
        ({"type": "TXT", "target": 'a "b"; c'}, '300 TXT "a \\"b\\"; c"'),
        ({"type": "TXT", "target": "ab", "txtstrings": ["a", "b"]}, '300 TXT "a" "b"'),
        ({"type": "CAA", "caatag": "issue", "target": "ca.test; a=b"}, '300 CAA 0 issue "ca.test; a=b"'),
        ({"type": "SRV", "srvweight": 2, "srvport": 3, "target": "a.test."}, "300 SRV 0 2 3 a.test."),
        ({"type": "HTTPS", "svcpriority": 1, "target": ".", "svcparams": "port=1"}, '300 HTTPS 1 . port="1"'),
        ({"type": "NAPTR", "naptrorder": 1, "naptrflags": "U", "target": ""}, '300 NAPTR 1 0 "U" "" "" .'),
        ({"type": "CSYNC", "comparablev3": "1 0 NS", "rdata": {}}, "300 CSYNC 1 0 NS"),
        ({"type": "RP", "zonfefilepartial": "a.test. b.test.", "target": ""}, "300 RP a.test. b.test."),
        ({"type": "R53_ALIAS", "target": "lb.test.", "r53_alias": {"type": "A"}}, "300 A alias lb.test."),
        (
            {"type": "R53_ALIAS", "target": "Z1", "rdata": {"AliasType": "A", "Target": "b.test."}},
            "300 A alias b.test.",
        ),
    ],
)
def test_dnscontrol_record(tmp_path: Path, record: dict[str, object], line: str) -> None:
    document = {"domains": [{"name": "t.example", "records": [{"name": "x", **record}]}]}
    found = import_files(tmp_path, {"ir.json": f"2 Validation errors:\nWARNING: x\n{json.dumps(document)}"}, "--strict")
    assert found.lines == [f"x.t.example {line}"], found.report


def test_dnscontrol_domains(tmp_path: Path) -> None:
    proxied = {"name": "@", "type": "ALIAS", "target": "lb.test.", "meta": {"cloudflare_proxy": "on"}}
    redirect = {"name": "@", "type": "CF_REDIRECT", "target": "a,b"}
    soa = {"name": "@", "type": "SOA", "target": "ns.test.", "soambox": "admin.test", "soarefresh": 3600}
    soa |= {"soaretry": 900, "soaexpire": 604800, "soaminttl": 60}
    domains = [
        {"name": "a.example", "records": [proxied, redirect, soa], "nameservers": [{"name": "ns.test"}]},
        {"name": "b.example!inside", "records": [], "keepunknown": True},
        {"name": "b.example", "meta": {"dnscontrol_tag": "outside"}, "records": []},
    ]
    files = {"ir.json": {"domains": domains}}
    found = import_files(tmp_path, files, "--with-zone-class")
    assert [each["spec"]["domainName"] for each in found.manifests if each["kind"] == "Zone"] == ["a.example"]
    parameters = found.manifests[0]["spec"]["parameters"]
    assert (parameters["nameServers"], parameters["soa"]["rname"]) == ([{"name": "ns.test"}], "admin.test")
    for text in (
        "@ A: no longer proxied",
        "@ CF_REDIRECT: unsupported record type",
        "b.example!inside, b.example!outside",
    ):
        assert text in found.report
    assert import_files(tmp_path, files, "--origin=b.example!outside", "--strict").code == 0
    assert import_files(tmp_path, files, "--origin=b.example!inside", "--strict").code == 3


def test_directory_of_zone_files(tmp_path: Path) -> None:
    relative = HEAD.removeprefix("$ORIGIN t.example.\n")
    files = {
        "anything": f"{HEAD}$INCLUDE hosts\n",
        "db.b.example": f"{relative}$INCLUDE hosts\n",
        "db.b.example.jnl": "\0",
        "hosts": "www A 192.0.2.1\n",
        "db.192.0.2": relative,
    }
    found = import_files(tmp_path, files, path=".")
    assert found.lines == ["www.b.example 300 A 192.0.2.1", "www.t.example 300 A 192.0.2.1"]
    assert found.code == 1
    for text in (
        "db.192.0.2:2: ",
        "origin b.example is taken from",
        ".jnl is not read",
        "2 complete, 0 incomplete, 1 failed",
    ):
        assert text in found.report
    assert import_files(tmp_path, {}, "--name=one", path=".").code == 2
    assert "t.example is defined 2 times" in import_files(tmp_path, {"again": HEAD}, path=".").report


@pytest.mark.parametrize(
    ("name", "origin"),
    [
        ("db.a.example", "a.example"),
        ("A.example.zone.signed", "a.example"),
        ("2.0.192.in-addr.arpa.db", "2.0.192.in-addr.arpa"),
        ("db.local", None),
        ("db.192.0.2", None),
        ("a b.example", None),
    ],
)
def test_origin_from_file_name(name: str, origin: str | None) -> None:
    assert origin_from_file_name(name) == origin


KEY = "@ DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"


def test_signatures_are_not_skipped_data(tmp_path: Path) -> None:
    signatures = "@ RRSIG SOA 15 2 300 20400101000000 20300101000000 1 t.example. AAAA\n@ NSEC www SOA\n"
    text = f"{HEAD}{KEY}{signatures}@ TYPE65534 \\# 1 00\nwww A 192.0.2.1\nwww{KEY[1:]}"
    signed = import_files(tmp_path, {"z": text}, "--strict")
    assert (signed.code, list(signed.specs)) == (0, ["www A", "www DNSKEY"])
    assert "signatures are not imported" in signed.report
    unsigned = import_files(tmp_path, {"z": HEAD + KEY})
    assert (list(unsigned.specs), "signatures" in unsigned.report) == (["@ DNSKEY"], False)


def test_name_server_flag_replaces_the_apex(tmp_path: Path) -> None:
    found = import_files(tmp_path, {"z": HEAD}, "--name-server=ns.t.example=192.0.2.53")
    parameters = found.manifests[0]["spec"]["parameters"]
    assert parameters["nameServers"] == [{"name": "ns.t.example", "addresses": ["192.0.2.53"]}]
    assert "mname" not in parameters["soa"]


@pytest.mark.parametrize(
    ("provider", "aliases"),
    [
        ("hosted", "@ 60 ALIAS lb.test. ; main site\nv4 0 ALIAS www type=A\n"),
        ("route53", "@ 0 ALIAS lb.test. hostedZoneID=Z1 evaluateTargetHealth=true ; main site\n"),
    ],
)
def test_export_keeps_aliases_and_comments(tmp_path: Path, provider: str, aliases: str) -> None:
    text = f"{HEAD}{aliases}www A 192.0.2.1 ; rack 1\nwww A 192.0.2.2 ; rack 2\nt TXT plain\n"
    first = import_files(tmp_path, {"z": text}, "--strict", provider=provider)
    assert first.comments == {"@ A": "main site", "@ AAAA": "main site", "www A": "rack 1; rack 2"}
    exported = export_zone(first.manifests, ExportOptions(server_names=("ns.test",)), 0)
    assert exported.skipped == ()
    second = import_files(tmp_path, {"z": exported.format_file()}, "--strict", provider=provider)
    assert (second.specs, second.comments) == (first.specs, first.comments)


def test_comment_cannot_add_records_to_an_export(tmp_path: Path) -> None:
    _, zone, record = import_files(tmp_path, {"z": f"{HEAD}www A 192.0.2.1\n"}).manifests
    hostile = Record(record, zone["spec"]["domainName"]).with_comment("x\nevil 1 A 192.0.2.6\r\x1b(").manifest
    exported = export_zone([zone, hostile], ExportOptions(server_names=("ns.test",)), 0)
    assert import_files(tmp_path, {"z": exported.format_file()}).lines == ["www.t.example 300 A 192.0.2.1"]


OUTSIDE_ZONE = f"{HEAD}t TXT s3cret\n"
OUTSIDE_YAML = "t: {type: TXT, value: s3cret}"


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("t.example.zone", "$INCLUDE ../out/zone\n"),
        ("t.example.zone", "$INCLUDE OUT/zone\n"),
        ("t.example.zone", "$INCLUDE link/zone\n"),
        ("t.example.zone", Path("../out/zone")),
        ("t.example.yaml", "t: {type: TXT, ttl: 60, value: !include OUT/token }"),
        ("t.example.yaml", "<<: !include link/t.example.yaml"),
        ("t.example.yaml", Path("../out/t.example.yaml")),
        ("t.example.", Path("../out")),
        ("main.yaml", "{providers: {f: {class: YamlProvider, directory: OUT}}, zones: {'*': {sources: [f]}}}"),
        (
            "main.yaml",
            "{providers: {f: {class: YamlProvider, directory: ../in, shared_filename: OUT/t.example.yaml}}, zones: {a.: {sources: [f]}}}",
        ),
    ],
)
def test_import_reads_only_its_own_directory_tree(tmp_path: Path, name: str, content: str | Path) -> None:
    inside, outside = tmp_path / "in", tmp_path / "out"
    inside.mkdir()
    outside.mkdir()
    for file, text in {"zone": OUTSIDE_ZONE, "t.example.yaml": OUTSIDE_YAML, "token": "s3cret"}.items():
        (outside / file).write_text(text)
    (inside / "link").symlink_to(outside)
    if isinstance(content, Path):
        (inside / name).symlink_to(content)
    else:
        (inside / name).write_text(content.replace("OUT", str(outside)))

    for path in (inside, inside / name):
        denied = run_import(path)
        assert (denied.code, "--allow-read" in denied.stderr) == (1, True), denied.stderr
        assert "s3cret" not in denied.stdout + denied.stderr
    assert "s3cret" in run_import(inside / name, f"--allow-read={outside}").stdout


@pytest.mark.parametrize(
    ("kind", "explanation"),
    [
        ("CNMAE", "CNMAE is an unknown type; did you mean CNAME?"),
        ("BANANA", "BANANA is an unknown type; check its spelling"),
        ("URLFWD", "URLFWD is a feature of a DNS service"),
        ("Ns1Provider/POOL", "is a feature of a DNS service"),
    ],
)
def test_typing_mistake_is_told_from_a_feature_of_a_service(tmp_path: Path, kind: str, explanation: str) -> None:
    zone = f"---\nwww: {{type: {kind}, ttl: 60, value: a.example.}}\napi: {{type: A, value: 192.0.2.1}}\n"
    assert explanation in import_files(tmp_path, {"t.example.yaml": zone}).report


@pytest.mark.parametrize(
    "comment", ["\u0645\u06cc\u200c\u0634\u0648\u062f", "\U0001f469\u200d\U0001f4bb", "prix\u00a0: 5", "a\u00adb"]
)
def test_invisible_characters_of_words_stay_in_a_comment(tmp_path: Path, comment: str) -> None:
    found = import_files(tmp_path, {"t.example.zone": f"$ORIGIN t.example.\nwww 60 A 192.0.2.1 ; {comment}\n"})
    (record_set,) = (each for each in found.manifests if each["kind"] == "RecordSet")
    assert comment in record_set["metadata"]["annotations"].values()
