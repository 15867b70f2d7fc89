"""Tests for `dns-api zone import`."""

import asyncio
import json
from pathlib import Path
from typing import Any
from unittest.mock import ANY

import pytest
import yaml

from controllers.api.meta import NamespacedRef
from controllers.api.record_set import RecordSetSpec
from controllers.api.zone import ZoneSpec
from controllers.providers.shared.source_zone import SkipReason
from dns_api.operations.imports.importer import import_zone
from lib.zonemodel.records import CORE_TYPES
from lib.zonemodel.zonefile.codec import read_zone_file
from tests.dns_api.cli.command import documents, run_import
from tests.dns_api.operations.zone_files import HEAD, TARGET, ZONES, imported, specs
from tests.ownership.primary import KINDS, ZONE, ZONE_TEXT, run_primary
from tests.server.transfer.daemon import ALGORITHM, KEY_NAME, SECRET
from tests.support.data import ZONE_NAMES, find_zone_file
from tests.support.name_servers import HOST


def test_import_supports_all_record_types() -> None:
    result = run_import(ZONES / "small.zone")
    assert result.code == 0
    assert "skipped" not in result.stderr
    _, zone, *record_sets = documents(result)
    assert zone == {
        "apiVersion": "dns.appthrust.io/v1alpha1",
        "kind": "Zone",
        "metadata": {"name": "small.example"},
        "spec": {
            "domainName": "small.example",
            "zoneClassRef": {"name": "small.example"},
            "provider": {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"},
        },
    }
    assert {each["spec"]["type"] for each in record_sets} == set(CORE_TYPES)
    assert len({each["metadata"]["name"] for each in record_sets}) == len(record_sets)


def test_imported_manifests_match_the_api_models() -> None:
    _, zone, *record_sets = documents(run_import(ZONES / "small.zone"))
    assert ZoneSpec.model_validate(zone["spec"]).domain_name == "small.example"
    for each in record_sets:
        spec = RecordSetSpec.model_validate(each["spec"])
        assert spec.dump() == each["spec"]
        assert spec.zone_ref == NamespacedRef(name="small.example")


def test_record_data_is_converted_to_spec_fields() -> None:
    by_name = {each["metadata"]["name"]: each["spec"] for each in documents(run_import(ZONES / "small.zone"))[2:]}
    assert by_name["apex-a.small.example"]["a"] == {"addresses": ["192.0.2.10", "192.0.2.11"]}
    assert by_name["ns1-aaaa.small.example"]["aaaa"] == {"addresses": ["2001:db8::53"]}
    assert by_name["apex-mx.small.example"]["mx"]["records"] == [
        {"preference": 10, "exchange": "mx1.example.net"},
        {"preference": 20, "exchange": "mx2.example.net"},
    ]
    assert by_name["nomail-mx.small.example"]["mx"]["records"] == [{"preference": 0, "exchange": "."}]
    assert by_name["apex-caa.small.example"]["caa"]["records"][0] == {
        "flags": 0,
        "tag": "issue",
        "value": "ca.example.net; account=1",
    }
    assert by_name["apex-txt.small.example"]["txt"]["values"] == ['quotes " and \\ ; semicolons', "v=spf1 -all"]
    assert by_name["www-cname.small.example"]["cname"] == {"target": "web.small.example"}
    assert by_name["child-ns.small.example"]["ns"] == {"nameServers": ["ns.child.small.example", "ns.example.net"]}
    assert by_name["wildcard.app-a.small.example"]["name"] == "*.app"
    (dkim,) = (spec for spec in by_name.values() if spec["name"] == "dkim._domainkey")
    assert dkim["txt"]["values"] == ["x" * 255 + "tail"]


def test_numeric_looking_strings_are_quoted() -> None:
    assert '- "1e3"\n' in run_import(ZONES / "small.zone").stdout


def test_soa_and_apex_ns_are_printed_as_zone_class_parameters() -> None:
    result = run_import(ZONES / "small.zone", "--zone-class", "existing")
    comment = "".join(line[2:] + "\n" for line in result.stdout.splitlines() if line.startswith("# "))
    parameters = yaml.safe_load(comment[comment.index("  parameters:") :])["parameters"]
    assert parameters == {
        "nameServers": [
            {"name": "ns.backup.example.net"},
            {"name": "ns1.small.example", "addresses": ["192.0.2.53", "2001:db8::53"]},
        ],
        "soa": {
            "mname": "ns1.small.example",
            "rname": "hostmaster.small.example",
            "refresh": 7200,
            "retry": 900,
            "expire": 1209600,
            "ttl": 3600,
            "minSerial": 2030010101,
        },
        "negativeTTL": 60,
    }
    assert "serial 2030010100" in result.stderr
    assert "name: ns1.small.example" in result.stderr


def test_with_zone_class_generates_a_zone_class() -> None:
    zone_class, zone, *_ = documents(
        run_import(ZONES / "small.zone", "--with-zone-class", "--zone-class", "ours", "-n", "dns")
    )
    assert zone_class["kind"] == "ZoneClass"
    assert zone_class["metadata"] == {"name": "ours", "namespace": "dns", "annotations": ANY}
    assert zone_class["metadata"]["annotations"] == {"dns.appthrust.io/created-for": zone["spec"]["domainName"]}
    assert zone_class["spec"]["controllerName"] == "hosted.dns.appthrust.io/controller"
    assert zone_class["spec"]["parameters"]["negativeTTL"] == 60
    assert zone["spec"]["zoneClassRef"] == {"name": "ours"}


def test_conversion_says_that_nothing_was_changed() -> None:
    result = run_import(ZONES / "small.zone")
    assert "imported" not in result.output
    assert "nothing was changed; to import the records, add --apply\n" in result.stderr


def test_manifests_include_a_class_only_for_a_hosted_zone_that_names_none() -> None:
    assert documents(run_import(ZONES / "small.zone")) == documents(
        run_import(ZONES / "small.zone", "--with-zone-class")
    )
    assert documents(run_import(ZONES / "small.zone", "--zone-class", "existing"))[0]["kind"] == "Zone"
    at_provider = run_import(ZONES / "small.zone", "--provider", "route53")
    assert documents(at_provider)[0]["kind"] == "Zone"
    assert "the manifests need ZoneClass route53" in at_provider.stderr


def test_with_zone_class_requires_the_hosted_provider() -> None:
    result = run_import(ZONES / "small.zone", "--with-zone-class", "--provider", "route53.dns.appthrust.io/v1alpha1")
    assert result.code == 1
    assert "got route53.dns.appthrust.io" in result.stderr


def test_with_zone_class_rejects_an_invalid_apex(tmp_path: Path) -> None:
    (tmp_path / "bare.zone").write_text("t.example. 1 SOA . . 1 2 3 4 5\n")
    result = run_import(tmp_path / "bare.zone", "--with-zone-class")
    assert result.code == 1
    assert (
        "cannot build a ZoneClass from the SOA and NS records of t.example: spec.parameters.soa.mname: found"
        in result.stderr
    )


def test_flags_set_names_and_references() -> None:
    options = ("-n", "team", "--name", "mine", "--zone-class", "c", "--zone-class-namespace", "infra")
    zone, first, *_ = documents(run_import(ZONES / "small.zone", *options, "--provider", "p.example/v2"))
    assert zone["metadata"] == {"name": "mine", "namespace": "team"}
    assert zone["spec"]["zoneClassRef"] == {"name": "c", "namespace": "infra"}
    assert first["metadata"] == {"name": "ns1-a.mine", "namespace": "team"}
    assert first["spec"]["zoneRef"] == {"name": "mine"}
    assert first["spec"]["provider"] == zone["spec"]["provider"] == {"name": "p.example", "version": "v2"}


def test_skipped_records_are_listed_and_exit_with_code_3() -> None:
    result = run_import(ZONES / "odd.zone")
    assert result.code == 3
    assert "skipped: under.old A: occluded by a delegation or DNAME" in result.stderr
    assert "below the DNAME of old.odd.example" in result.stderr
    assert "odd.example: 16 record sets converted\nskipped: 11 record sets\n" in result.stderr
    assert f"        4  {SkipReason.OCCLUDED}\n" in result.stderr
    assert f"#         4  {SkipReason.OCCLUDED}\n" in result.stdout
    assert len(documents(result)) == 18


def import_text(path: Path, text: str, provider: str) -> tuple[dict[str, Any], str]:
    """Return the specs by name and type, and the report."""
    path.write_text(text)
    result = run_import(path, "--provider", f"{provider}.dns.appthrust.io/v1alpha1")
    assert result.code == (3 if "skipped" in result.stderr else 0), result
    found = [each["spec"] for each in documents(result) if each["kind"] == "RecordSet"]
    return {"{name} {type}".format(**spec): spec for spec in found}, result.stderr


def test_cloudflare_rules_are_applied(tmp_path: Path) -> None:
    body = 'www 1 A 192.0.2.1\n@ 1 CNAME lb.example.net.\n@ 5 MX 0 .\nt TXT "a" "b"\nh HINFO a b\n'
    found, report = import_text(tmp_path / "z", HEAD + body, "cloudflare")
    assert list(found) == ["www A", "@ CNAME", "@ MX", "t TXT"]
    assert (found["www A"].get("ttl"), found["www A"]["options"]) == (None, {"ttl": "Auto"})
    assert "changed: @ MX: TTL 5 becomes 60" in report
    assert "skipped: h HINFO: unsupported record type" in report


@pytest.mark.parametrize(
    ("provider", "expected"), [("hosted", ["@ A", "@ AAAA"]), ("cloudflare", ["@ CNAME"]), ("route53", [])]
)
def test_alias_is_mapped_to_the_provider(tmp_path: Path, provider: str, expected: list[str]) -> None:
    found, report = import_text(tmp_path / "z", HEAD + "@ 120 IN ALIAS lb\n", provider)
    assert list(found) == expected
    assert all(each["ttl"] == 120 and "lb.t.example" in str(each) for each in found.values())
    assert (SkipReason.ZONE_ID in report) == (not expected)


@pytest.mark.parametrize(
    "line", ["a AAAA x", "a MX 10", "a", "a CH TXT x", "a URL ( x\n y )", "a ALIAS", "a ALIAS b..c"]
)
def test_unreadable_record_does_not_affect_the_next(tmp_path: Path, line: str) -> None:
    found, report = import_text(tmp_path / "z", f"{HEAD}{line}\n  A 192.0.2.1\n", "hosted")
    assert list(found) == ["a A"]
    assert "skipped: 1 record set\n" in report


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize(
    "lines",
    [
        "a..b A 192.0.2.1\n  TXT orphan",
        "bücher TXT ( x\n y )",
        '"x A 192.0.2.1\n  TXT orphan',
        "$DATE 20300101",
        "$x A 192.0.2.1\n  TXT orphan",
        "$GENERATE 254-256 h$ A 192.0.2.$",
        'x TXT "open',
        'x TXT ( "open )',
        'x ALIAS "open',
        "x 9z ALIAS lb",
        "x A 192.0.2.1 )",
        "x LOC 1 N 1 E -200000m",
        "@ SOA a b 1 2 3 4 5",
        "x SOA a b 1 2 3 4 5",
    ],
)
def test_invalid_line_is_skipped_and_reported(tmp_path: Path, lines: str, newline: str) -> None:
    path, before, after = tmp_path / "z", f"{HEAD}a CNAME first\n", 'z TXT "last"\n'
    expected, _ = import_text(path, before + after, "hosted")
    found, report = import_text(path, f"{before}{lines}\n{after}".replace("\n", newline), "hosted")
    assert found == expected
    assert f"{path}:6: " in report
    assert (f"{path}:7: " in report) == ("orphan" in lines)
    assert "(serial 7)" in report
    strict = run_import(path, "--strict")
    assert (strict.code, strict.stdout) == (3, "")


@pytest.mark.parametrize(
    "lines",
    [
        "$ORIGIN a..b",
        "$ORGIN sub",
        " $ORIGIN sub",
        "$TTL x",
        "$INCLUDE absent",
        "x TXT ( open",
        'x TXT ( "open\nb A 192.0.2.1\n)',
        'x TXT "open\nb A 192.0.2.1\nclosed"',
        "x TXT \\",
        "other. SOA a b 1 2 3 4 5",
    ],
)
def test_line_that_affects_others_rejects_the_file(tmp_path: Path, lines: str) -> None:
    (tmp_path / "z").write_text(f"{HEAD}{lines}\nz A 192.0.2.1\n")
    result = run_import(tmp_path / "z")
    assert (result.code, result.stdout) == (1, "")
    assert "z:5: " in result.stderr


@pytest.mark.parametrize(("line", "ttls"), [("", [5]), ("a..b 60 TXT x", [60]), ("a 9z TXT x", []), (" 60 )", [])])
def test_skipped_soa_and_records_pass_on_their_origin_and_ttl(tmp_path: Path, line: str, ttls: list[int]) -> None:
    found, report = import_text(tmp_path / "z", f"t.example. 5 SOA x\n{line}\nz A 192.0.2.1\n", "hosted")
    assert [each["ttl"] for each in found.values()] == ttls
    assert "skipped: @ SOA" in report
    assert "soa.minSerial" in report


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.real_process
async def test_signed_transfer_matches_the_zone_file(tmp_path: Path, kind: str) -> None:
    text = ZONE_TEXT + "".join(f"t{each} TXT {f'{each:0255} ' * 8}\n" for each in range(40))  # Spans several messages.
    (keys := tmp_path / "keys").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET} {ALGORITHM}:unknown:{SECRET}")
    (wrong := tmp_path / "wrong").write_text(f"{ALGORITHM}:{KEY_NAME}:AAAA")
    async with run_primary(kind, tmp_path, text) as primary:
        axfr = ("--axfr", f"{HOST}:{primary.port}", "--origin", ZONE, "--with-zone-class")
        result = await asyncio.to_thread(run_import, *axfr, "--tsig-keys", keys, "--tsig-key", KEY_NAME)
        assert result.code == 0, result
        expected = documents(run_import(primary.zone_file, "--with-zone-class"))
        assert sorted(documents(result), key=str) == sorted(expected, key=str)
        for flags in ((), ("--tsig-keys", wrong), ("--tsig-keys", keys, "--tsig-key", "unknown")):
            result = await asyncio.to_thread(run_import, *axfr, *flags)
            assert (result.code, result.stdout) == (1, "")
            assert "rejected the transfer" in result.stderr


@pytest.mark.real_process
async def test_transfer_decompresses_old_types_and_is_bounded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (keys := tmp_path / "keys").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}")
    async with run_primary("knot", tmp_path, f"{ZONE_TEXT}x MINFO a b\n") as primary:  # dnspython cannot decompress it.
        axfr = ("--axfr", f"{HOST}:{primary.port}", "--origin", ZONE, "--tsig-keys", keys)
        result = await asyncio.to_thread(run_import, *axfr)
        monkeypatch.setattr("dns_api.operations.imports.zone_transfer.MAX_TRANSFER_BYTES", 500)
        too_large = await asyncio.to_thread(run_import, *axfr)
    assert (result.code, len(documents(result))) == (0, 6)
    assert (too_large.code, "would exceed" in too_large.stderr) == (1, True)


def test_octodns_file_matches_the_equivalent_zone_file(tmp_path: Path) -> None:
    text = r"""
'':
- {type: MX, values: [{preference: 1, exchange: a.test.}, {priority: 2, value: b.test.}]}
- {type: CAA, value: {tag: issue, value: ca.test}}
- {type: HTTPS, value: {svcpriority: 1, targetname: ., svcparams: {alpn: [h2, h3], no-default-alpn: null}}}
- {type: ALIAS, value: lb.test., octodns: {cloudflare: {proxied: true}}}
010: {type: TXT, ttl: 60, value: a\; b}
no: {type: SRV, value: {priority: 1, weight: 2, port: 3, target: a.test.}}
geo: {type: A, value: 192.0.2.1, dynamic: {}}
bad: [{type: SRV, value: {}}, 1]
"""
    body = """$TTL 3600
@ MX 1 a.test.
@ MX 2 b.test.
@ CAA 0 issue ca.test
@ HTTPS 1 . alpn=h2,h3 no-default-alpn
@ 300 ALIAS lb.test.
010 60 TXT "a; b"
no SRV 1 2 3 a.test.
"""
    found, report = import_text(tmp_path / "t.example.yaml", text, "hosted")
    assert found == import_text(tmp_path / "z", HEAD + body, "hosted")[0]
    assert "7 record sets converted\nskipped: 3 record sets" in report
    assert "changed: @ A: no longer proxied" in report


def test_limit_imports_the_first_record_sets_and_counts_the_rest() -> None:
    found = imported("c A 192.0.2.1\nb A 192.0.2.1\na SRV 1 1 1 x\na A 192.0.2.1\n", limit=2)
    assert [spec["name"] for spec in specs(found)] == ["c", "b"]
    assert found.over_limit == 2
    result = run_import(ZONES / "small.zone", "--limit", "3")
    assert result.code == 0
    assert len(documents(result)) == 5
    assert "omitted because of --limit: 15 record sets" in result.stderr


def test_strict_writes_nothing_when_records_are_skipped(tmp_path: Path) -> None:
    output = tmp_path / "manifests.yaml"
    result = run_import(ZONES / "odd.zone", "--strict", "--output-file", output)
    assert (result.code, result.stdout, output.exists()) == (3, "", False)
    assert "no manifests written because of --strict" in result.stderr
    assert run_import(ZONES / "small.zone", "--strict", "--output-file", output).code == 0
    assert len(list(yaml.safe_load_all(output.read_text()))) == 20


def test_json_output_is_a_kubernetes_list() -> None:
    written = json.loads(run_import(ZONES / "small.zone", "-o", "json").stdout)
    assert (written["apiVersion"], written["kind"]) == ("v1", "List")
    assert written["items"] == documents(run_import(ZONES / "small.zone"))


def test_import_is_deterministic() -> None:
    assert run_import(ZONES / "small.zone").stdout == run_import(ZONES / "small.zone").stdout


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("@ A 1.2.3.4", "to add records to an existing zone, set --origin"),
        (". 1 SOA a. b. 1 2 3 4 5\n", "cannot import zone .: "),
        ("x-.example. 1 SOA a. b. 1 2 3 4 5\n", "zone x-.example: spec.domainName has an invalid label 'x-'"),
        ("t.. 1 SOA x", "bad.zone:1: cannot parse 't.. 1 SOA x'"),
    ],
)
def test_invalid_zone_file_is_reported(tmp_path: Path, text: str, message: str) -> None:
    (tmp_path / "bad.zone").write_text(text)
    result = run_import(tmp_path / "bad.zone")
    assert (result.code, result.stdout) == (1, "")
    assert message in result.stderr
    assert result.stderr.startswith("error: ")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--provider", "p.example"), "Provider name and version, such as hosted.dns.appthrust.io/v1alpha1"),
        (("--zone-class", "Big"), "an object name"),
        (("--name", "a_b"), "an object name"),
        (("--limit", "0"), "must be at least 1"),
        (("-o", "xml"), "xml"),
    ],
)
def test_invalid_flag_error_states_the_expected_value(options: tuple[str, str], message: str) -> None:
    result = run_import(ZONES / "small.zone", *options)
    assert result.code == 2
    assert message in " ".join(result.stderr.replace("│", " ").split())


def test_invalid_origin_is_rejected() -> None:
    result = run_import(ZONES / "small.zone", "--origin", "a..b")
    assert result.code == 1
    assert "invalid origin 'a..b'" in result.stderr


def test_missing_file_is_reported() -> None:
    result = run_import(ZONES / "absent.zone")
    assert result.code == 1
    assert "absent.zone: No such file or directory" in result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("name", ZONE_NAMES)
def test_real_zones_are_imported_except_the_root(name: str) -> None:
    path = find_zone_file(name)
    zone = read_zone_file(path, None)
    if zone.origin == b"\0":
        assert "cannot import zone .: " in run_import(path).stderr
        return
    found = import_zone(zone, TARGET)
    apex_sets = sum(each.owner == zone.origin and each.rdtype in {2, 6} for each in zone.rrsets)
    assert len(zone.rrsets) == len(found.record_sets) + len(found.skipped) + apex_sets
    names = [each["metadata"]["name"] for each in found.record_sets]
    assert len(set(names)) == len(names)
