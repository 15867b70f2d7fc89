"""Less common features of the formats that `zone import` reads, and what `zone export` cannot write."""

import json
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import dns.rdatatype
import pytest

from controllers.api.meta import ProviderRef
from controllers.providers.shared.source_zone import Alias, SkipReason, SourceZone
from dns_api.operations.change.builder import ZoneImportError, record_set_object_name
from dns_api.operations.change.setting import _canonical_address
from dns_api.operations.imports.exporter import ExportOptions, ZoneExportError, export_zone
from dns_api.operations.imports.formats import octodns, sources
from dns_api.operations.imports.formats.octodns_config import is_configuration
from dns_api.operations.imports.formats.sources import FoundZones, read_zones
from dns_api.operations.imports.gather import missing_settings
from dns_api.operations.imports.importer import import_zone
from dns_api.operations.read.registrar import Delegation
from dns_api.operations.zones.source_settings import build_sources_patch
from lib.zonemodel.name import OwnerName, to_wire
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from ownership.naming import MARKER_LABEL
from tests.dns_api.cli.command import Cli
from tests.dns_api.operations.objects import (
    DOMAIN,
    HOSTED,
    IMPORT_TARGET,
    ROUTE53,
    SECONDARY,
    build,
    content,
    parsed_zone,
    record_set,
    status,
    zone,
    zone_class,
)
from tests.spy import spy

pytestmark = pytest.mark.usefixtures("own_namespace")

HEAD = "@ 60 SOA ns.example.net. admin 7 1 2 3 4\n@ 60 NS ns.example.net.\n"
ADDRESS = {"type": "A", "value": "192.0.2.1"}


def read(root: Path, files: Mapping[str, object], path: str = "") -> FoundZones:
    """Write files, as JSON unless they are text, and read `path` or else the first one."""
    for name, data in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(data if isinstance(data, str) else json.dumps(data))
    return read_zones(root / (path or next(iter(files))))


def describe(found: FoundZones) -> str:
    """Return the records of all zones, and all messages about them."""
    lines = [*found.errors, *found.notes]
    for source in found.zones:
        lines += [f"zone {source.label}", *source.warnings, *source.assumptions]
        lines += (f"skipped {each.name} {each.type}: {each.detail}" for each in source.skipped)
        lines += (f"{source.relative(each.owner)} alias {each.target}" for each in source.aliases)
        for rrset in source.rrsets:
            prefix = f"{source.relative(rrset.owner)} {dns.rdatatype.RdataType.make(rrset.rdtype).name}"
            lines += (f"{prefix} {format_rdata(rrset.rdtype, each)}" for each in rrset.rdatas)
    return "\n".join(lines) + "\n"


def a_record(**fields: Any) -> dict[str, Any]:
    return {"name": "www", "type": "A", "target": "192.0.2.1", **fields}


SOA_FIELDS = {
    "soambox": "admin@z.test.",
    "soaserial": 1,
    "soarefresh": 2,
    "soaretry": 3,
    "soaexpire": 4,
    "soaminttl": 5,
}
LOC_FIELDS = {"locsize": 18, "loclatitude": 2**31, "loclongitude": 2**31, "localtitude": 10**7}


@pytest.mark.parametrize(
    ("domain", "expected"),
    [
        ({"rawrecords": [{}]}, "without --raw"),
        ({"unmanaged": [{}]}, "NO_PURGE or IGNORE"),
        ({"ignore_external_dns": True}, "NO_PURGE or IGNORE"),
        ({"auto_dnssec": "on"}, "AUTODNSSEC_ON"),
        ({"records": [a_record(meta={"r53_weight": "1"})]}, "routing policies"),
        ({"records": [a_record(ttl=60), a_record(ttl=90, target="192.0.2.2")]}, "several TTLs; using 60"),
        ({"records": [a_record(soambox="")]}, "www A 192.0.2.1"),
        ({"records": [a_record(name="@", type="SOA", target="ns.z.test.", **SOA_FIELDS)]}, "admin.z.test. 1 2 3 4 5"),
        ({"records": [a_record(name="@", type="SOA", comparablev3="a. b. 1 2 3 4 5")]}, "@ SOA a. b. 1 2 3 4 5"),
        ({"records": [a_record(type="MX", target="mail.z.test.")]}, "www MX 0 mail.z.test."),
        ({"records": [a_record(type="LOC", target="", **LOC_FIELDS)]}, "www LOC 0 0 0.000 N"),
    ],
)
def test_dnscontrol(tmp_path: Path, domain: dict[str, Any], expected: str) -> None:
    assert expected in describe(read(tmp_path, {"ir.json": {"domains": [{"name": DOMAIN, **domain}]}}))


DIGEST = "ab" * 32


@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        (ADDRESS | {"octodns": {"ignored": True}}, "skipped www A: octodns.ignored"),
        ({"type": "Route53Provider/ALIAS"}, "skipped www Route53Provider/ALIAS"),
        ({"type": "Route53Provider/ALIAS", "value": {"type": "A"}}, "www alias z.test\n"),
        ({"type": "A", "value": {"address": "192.0.2.1"}}, "invalid A value"),
        ({"type": "TXT", "value": r"a\; b"}, 'www TXT "a; b"'),
        ({"type": "TXT", "value": '"open'}, r'www TXT "\"open"'),
        ({"type": "TXT", "value": 'close"'}, r'www TXT "close\""'),
        ({"type": "TXT", "value": '"one" "two"'}, 'www TXT "onetwo"'),
        ({"type": "DS", "value": {"flags": 1, "protocol": 13, "algorithm": 2, "public_key": DIGEST}}, "www DS 1 13 2"),
        ({"type": "DS", "value": {"key_tag": 1, "algorithm": 13, "digest_type": 2, "digest": DIGEST}}, "www DS 1 13 2"),
        (
            {"type": "URI", "value": {"priority": 1, "weight": 2, "target": "https://é.example/"}},
            "octets must be escaped",
        ),
    ],
)
def test_octodns_record(tmp_path: Path, entry: dict[str, Any], expected: str) -> None:
    assert expected in describe(read(tmp_path, {"z.test.yaml": {"www": entry}}))


@pytest.mark.parametrize(
    ("value", "is_ambiguous"),
    [
        (r'v=DKIM1\; p=one""two', True),
        ('"one""two""three"', True),
        ('"one" "two"  "three"', True),
        ('"one"\n"two"', True),
        ('one" "two', False),
        ('{"key":""}', False),
        ('key=""', False),
    ],
)
def test_octodns_quotes_that_may_divide_a_value_fail_a_strict_import(
    tmp_path: Path, value: str, is_ambiguous: bool
) -> None:
    path = tmp_path / "z.test.yaml"
    path.write_text(json.dumps({"www": {"type": "TXT", "ttl": 60, "value": value}}))
    result = Cli({}).run("zone", "import", str(path), "--strict")
    assert (result.code != 0) is is_ambiguous, result
    assert ("www TXT: assuming that the quotes" in result.stderr) is is_ambiguous


def dynamic(*values: dict[str, Any], check: dict[str, Any] | None = None) -> dict[str, Any]:
    policy = {"pools": {"one": {"values": list(values)}}, "rules": [{"pool": "one"}]}
    return {"dynamic": policy, "octodns": {"healthcheck": check or {"protocol": "TCP", "port": 80}}}


SECOND, THIRD = {"value": "192.0.2.2"}, {"value": "192.0.2.3", "weight": 5}


@pytest.mark.parametrize(
    ("fields", "key", "expected"),
    [
        (dynamic(SECOND), "backup", ["192.0.2.1"]),
        (dynamic(SECOND), "healthCheck", {"protocol": "TCP", "port": 80}),
        (
            dynamic(SECOND, check={"path": "/"}),
            "healthCheck",
            {"protocol": "HTTPS", "port": 443, "path": "/", "host": "www.z.test"},
        ),
        (
            dynamic(SECOND, THIRD),
            "weighted",
            [{"id": "192.0.2.2", "weight": 1} | SECOND, {"id": "192.0.2.3"} | THIRD],
        ),
        (
            {"geo": {"EU": ["192.0.2.2"]}},
            "geolocation",
            [
                {"id": "default", "country": "*", "values": ["192.0.2.1"]},
                {"id": "EU", "continent": "EU", "values": ["192.0.2.2"]},
            ],
        ),
    ],
)
def test_octodns_routing(tmp_path: Path, fields: dict[str, Any], key: str, expected: object) -> None:
    (source,) = read(tmp_path, {"z.test.yaml": {"www": ADDRESS | fields}}).zones
    assert source.routed[0].routing[key] == expected
    is_imported = key != "geolocation"  # The hosted provider has no such policy.
    assert [each.reason for each in import_zone(source, IMPORT_TARGET).skipped] == [SkipReason.ROUTING] * (
        not is_imported
    )


def test_pool_without_a_healthy_value_is_skipped(tmp_path: Path) -> None:
    entry = ADDRESS | dynamic(SECOND | {"status": "down"})
    assert "no value that is up" in describe(read(tmp_path, {"z.test.yaml": {"www": entry}}))


ZONE_FILES = {
    "data/z.test.yaml": {"plain": ADDRESS},
    "data/z.test./split.yaml": {"split": ADDRESS},
    "data/z.testfalse/other.yaml": {"wrong": ADDRESS},
    "data/z.test.zone": HEAD + "master 60 A 192.0.2.1\n",
    "data/.hidden.test.yaml": {},
    "data/settings.yaml": {},
}
YAML = {"class": "octodns.provider.yaml.YamlProvider", "directory": "data"}
MASTER = {"class": "octodns_bind.ZoneFileSource", "directory": "data", "file_extension": ".zone"}
SOURCES = {"sources": ["a"]}


def configuration(provider: dict[str, Any], zones: dict[str, Any] | None = None, **manager: Any) -> dict[str, Any]:
    return {"manager": manager, "providers": {"a": provider, "b": YAML}, "zones": zones or {"z.test.": SOURCES}}


@pytest.mark.parametrize(
    ("config", "owners"),
    [
        (configuration(YAML, {"*": SOURCES}), ["plain"]),
        (configuration(YAML | {"split_extension": False}), ["plain"]),
        (configuration(YAML | {"split_extension": ".", "disable_zonefile": True}), ["split"]),
        (configuration(YAML | {"class": "octodns.provider.yaml.SplitYamlProvider"}), ["split"]),
        (configuration(YAML | {"directory": "env/UNSET_VARIABLE/data"}), ["plain"]),
        (configuration(YAML | {"directory": "env/ZONE_DIRECTORY"}), ["plain"]),
        (configuration(YAML | {"ignore_missing_zones": True}, {"y.test.": SOURCES}), []),
        (configuration(MASTER), ["@", "@", "master"]),
    ],
)
def test_octodns_configuration_selects_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, config: dict[str, Any], owners: list[str]
) -> None:
    monkeypatch.setenv("ZONE_DIRECTORY", "data")
    found = read(tmp_path, {"config.yaml": config, **ZONE_FILES})
    assert found.errors == []
    (source,) = found.zones
    assert sorted(source.relative(each.owner) for each in source.rrsets) == owners


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        (configuration(YAML, {"y.test.": {"alias": "x.test."}}), "which is not configured"),
        (configuration(YAML, {"z.test.": {}}), "has no sources"),
        (configuration(YAML, {"z.test.": {"sources": ["c"]}}), "not among the providers"),
        (configuration(MASTER, {"z.test.": {"sources": ["a", "b"]}}), "cannot be combined"),
        (configuration(YAML | {"directory": "env/UNSET_VARIABLE"}), "UNSET_VARIABLE must be set"),
        (configuration(YAML, auto_arpa=True), "auto_arpa is not imported"),
        (configuration(YAML, include_meta=True), "octodns-meta"),
    ],
)
def test_octodns_configuration_problem(tmp_path: Path, config: dict[str, Any], expected: str) -> None:
    assert expected in describe(read(tmp_path, {"config.yaml": config, **ZONE_FILES}))


@pytest.mark.parametrize("setting", ["directory", "shared_filename", "default_ttl"])
@pytest.mark.parametrize("secret", ["s3cret", "/s3cret", "123456789012", "s3cret" * 50])
def test_octodns_error_does_not_quote_a_variable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, setting: str, secret: str
) -> None:
    monkeypatch.setenv("TOKEN", secret)
    report = describe(read(tmp_path, {"config.yaml": configuration(YAML | {setting: "env/TOKEN"}), **ZONE_FILES}))
    assert f"{setting}: env/TOKEN" in report
    assert secret not in report


def test_directories_are_relative_to_the_working_directory_first(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    files = {"config/a.yaml": configuration(YAML), "config/data/z.test.yaml": {}, **ZONE_FILES}
    read(tmp_path, files)
    assert "plain A" in describe(read_zones(tmp_path / "config/a.yaml", allowed=[tmp_path]))
    assert not is_configuration({"providers": {}})


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"a.yaml": configuration(YAML), "b.yaml": configuration(YAML)}, "several octoDNS configurations"),
        ({"z.test./a.yaml": {"split": ADDRESS}}, "split A"),
        ({".hidden": ""}, "contains no zones"),
        ({"old/z.test.zone": HEAD}, "old is not read"),
        ({"z.test.zone": "$ORIGIN y.test.\nwww 60 A 192.0.2.1\n"}, "no SOA record"),
        ({"z.test.yaml": "www: !include .empty\n", ".empty": ""}, "must contain one document"),
    ],
)
def test_directory(tmp_path: Path, files: dict[str, Any], expected: str) -> None:
    assert expected in describe(read(tmp_path, files, "."))


def test_cloud_export_without_an_soa_record_takes_the_origin(tmp_path: Path) -> None:
    record = {"Name": "www.z.test.", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.1"}]}
    assert "--origin" in describe(read(tmp_path, {"a.json": {"ResourceRecordSets": [record]}}))
    assert "www A 192.0.2.1" in describe(read_zones(tmp_path / "a.json", DOMAIN))


def test_alias_of_another_type_copies_only_its_target() -> None:
    source = SourceZone.for_domain(DOMAIN)
    source.add(to_wire("target.z.test"), RecordType.A.code, 60, [bytes(4)])
    for name in ("other", "target"):
        source.add(to_wire(f"{name}.z.test"), RecordType.TXT.code, 60, [to_wire(name)[:-1]])
    source.aliases.append(Alias(to_wire("copy.z.test"), RecordType.TXT, 60, "target.z.test"))
    assert import_zone(source, IMPORT_TARGET).record_sets[-1]["spec"]["txt"] == {"values": ["target"]}

    source.add(to_wire("copy.z.test"), RecordType.TXT.code, 60, [b"\1a"])
    assert "the type is repeated" in import_zone(source, IMPORT_TARGET).skipped[0].detail


@pytest.mark.parametrize("line", ["a.*.b CNAME example.net.", "a.*.b NS example.net.", "a.*.b A 192.0.2.1"])
def test_invalid_name_is_not_reported_as_a_special_case(tmp_path: Path, line: str) -> None:
    (source,) = read(tmp_path, {"a.zone": f"$ORIGIN z.test.\n{HEAD}{line}\n"}).zones
    assert [each.reason for each in import_zone(source, IMPORT_TARGET).skipped] == [SkipReason.NAME]


ROUTING = {"routing": {"backup": ["192.0.2.2"], "healthCheck": {"protocol": "TCP", "port": 80}}}
WITHOUT_VALUES = {"name": "www", "type": "A"}


@pytest.mark.parametrize(
    ("member", "exported", "skipped"),
    [
        (record_set("www", state=status("Programmed")), 1, []),
        (record_set("www", content("www") | {"options": ROUTING}), 1, ["its routing"]),
        (record_set("www", WITHOUT_VALUES | {"options": ROUTING | {"alias": {"dnsName": "a.b"}}}), 1, ["its routing"]),
        (record_set("www", WITHOUT_VALUES | {"options": ROUTING}), 0, ["its routing between aliases"]),
    ],
)
def test_export_says_what_it_leaves_out(member: dict[str, Any], exported: int, skipped: list[str]) -> None:
    result = export_zone([zone(), zone_class(), member], ExportOptions(), 1)
    assert result.format_file().count("\nwww") == exported
    assert [each.partition("cannot express ")[2] for each in result.skipped] == skipped


@pytest.mark.parametrize(
    ("manifests", "options", "error"),
    [
        ([zone(secondary=SECONDARY)], ExportOptions(), "HostedZone is not available"),
        ([zone(catalog=True)], ExportOptions(server_names=("ns.example.net",)), "exported as it is served"),
        (
            [zone(), record_set("www", WITHOUT_VALUES | {"options": {"alias": {"dnsName": "a\n$INCLUDE b"}}})],
            ExportOptions(),
            "a zone file cannot contain",
        ),
    ],
)
def test_export_is_refused(manifests: list[dict[str, Any]], options: ExportOptions, error: str) -> None:
    with pytest.raises(ZoneExportError, match=error):
        export_zone(manifests, options, 1)


def test_export_notes_an_unreadable_class() -> None:
    gathered = [zone(), build("HostedZone", "z", {})]
    assert (len(missing_settings(gathered)), missing_settings([*gathered, zone_class()])) == (1, [])


def test_glue_has_the_type_of_its_address() -> None:
    delegation = Delegation(DOMAIN, [], [("ns", "192.0.2.1"), ("ns", "2001:db8::1")], [])
    assert [kind for _, kind, _ in delegation.records] == ["A", "AAAA"]


def test_ownership_records_are_not_imported(tmp_path: Path) -> None:
    (source,) = read(tmp_path, {"a.zone": f'$ORIGIN z.test.\n{HEAD}{MARKER_LABEL}.www TXT "a"\n'}).zones
    result = import_zone(source, IMPORT_TARGET)
    assert list(result.left_alone) == [(f"{MARKER_LABEL}.www.z.test", "TXT")]
    assert result.skipped == ()
    assert [each for each in result.manifests if MARKER_LABEL in str(each)] == []


@pytest.mark.parametrize(("fields", "ttl_s"), [({}, 60), ({"ttl": 120}, 120)])
def test_route53_alias_gets_a_short_ttl_unless_it_has_one(tmp_path: Path, fields: dict[str, int], ttl_s: int) -> None:
    entry = {"type": "Route53Provider/ALIAS", "value": {"type": "A"}, **fields}
    assert read(tmp_path, {"z.test.yaml": {"www": entry}}).zones[0].aliases[0].ttl_s == ttl_s


def test_origin_selects_one_zone_and_ignores_the_errors_of_others(tmp_path: Path) -> None:
    read(tmp_path, {"z.test.zone": HEAD, "y.test.zone": HEAD, "broken.zone": "("})
    found = read_zones(tmp_path, DOMAIN)
    assert ([each.label for each in found.zones], found.errors) == ([DOMAIN], [])
    assert len(read_zones(tmp_path / "broken.zone").errors) == 1


def test_alias_of_one_family_is_exported_with_its_type() -> None:
    alias = record_set("www", WITHOUT_VALUES | {"options": {"alias": {"dnsName": "a.b"}}})
    assert "ALIAS a.b. type=A" in export_zone([zone(), zone_class(), alias], ExportOptions(), 1).format_file()


def test_object_names_of_the_core_types_are_stable() -> None:
    assert record_set_object_name("z", OwnerName("www"), RecordType.A) == "www-a.z"
    assert record_set_object_name("z", OwnerName("a-sshfp.b"), RecordType.A) == "a-sshfp.b-a.z"


def test_zone_is_adopted_only_by_its_own_provider() -> None:
    source = SourceZone.for_domain(DOMAIN, ROUTE53["name"], "Z1")
    targets = [replace(IMPORT_TARGET, provider=ProviderRef(**each)) for each in (ROUTE53, HOSTED)]
    assert ["adoption" in import_zone(source, each).zone_manifests[-1]["spec"] for each in targets] == [True, False]


def test_name_with_a_valid_wildcard_and_an_invalid_label_is_no_wildcard_delegation(tmp_path: Path) -> None:
    (source,) = read(tmp_path, {"a.zone": f"$ORIGIN z.test.\n{HEAD}*.a.*.b A 192.0.2.1\n"}).zones
    assert [each.reason for each in import_zone(source, IMPORT_TARGET).skipped] == [SkipReason.NAME]


@pytest.mark.parametrize(
    ("name", "zone_id", "in_zone", "in_records"),
    [
        ("route53", "Z1", True, True),
        ("route53", None, False, False),
        ("cloudflare", "Z1", True, False),
        ("rfc2136", "Z1", False, True),
    ],
)
def test_provider_decides_what_is_adopted(name: str, zone_id: str | None, in_zone: bool, in_records: bool) -> None:
    provider = ProviderRef(name=f"{name}.dns.appthrust.io", version="v1alpha1")
    source = SourceZone.for_domain(DOMAIN, provider.name, zone_id)
    source.add(to_wire("www.z.test"), RecordType.A.code, 60, [bytes(4)])
    result = import_zone(source, replace(IMPORT_TARGET, provider=provider))
    manifests = (result.zone_manifests[-1], result.record_sets[0])
    assert ["adoption" in each["spec"] for each in manifests] == [in_zone, in_records]


def test_unknown_version_of_a_built_in_provider_is_refused() -> None:
    with pytest.raises(ZoneImportError, match="v9"):
        import_zone(
            SourceZone.for_domain(DOMAIN), replace(IMPORT_TARGET, provider=ProviderRef(**HOSTED | {"version": "v9"}))
        )


def test_only_ds_records_have_the_old_field_names() -> None:
    fields = {"flags": 128, "tag": "issue", "value": "a", "public_key": ""}
    assert octodns._format_fields("CAA", fields).startswith("128 issue")


def test_null_file_name_in_a_configuration_names_no_file(tmp_path: Path) -> None:
    found = read(
        tmp_path,
        {"config.yaml": configuration(YAML | {"shared_filename": None}), "data/null": {"wrong": ADDRESS}, **ZONE_FILES},
    )
    assert (found.errors, "wrong" in describe(found)) == ([], False)


def test_file_that_resembles_a_configuration_needs_its_suffix(tmp_path: Path) -> None:
    files = {"config.txt": configuration(YAML), "y.test.zone": HEAD, **ZONE_FILES}
    assert "zone y.test" in describe(read(tmp_path, files, "."))


def test_included_file_is_not_read_as_a_zone(tmp_path: Path) -> None:
    found = read(tmp_path, {"z.test.zone": HEAD + "$INCLUDE hosts.zone\n", "hosts.zone": "www A 192.0.2.1\n"}, ".")
    assert ([each.label for each in found.zones], found.errors) == ([DOMAIN], [])


def test_broken_file_with_an_origin_is_read_once(tmp_path: Path) -> None:
    with spy(sources, "read_master_text") as parse:
        assert read(tmp_path, {"z.test.zone": "$ORIGIN y.test.\n("}, ".").errors
    parse.assert_called_once()


def test_export_takes_only_record_sets_and_allows_any_txt_character() -> None:
    other = record_set("other") | {"kind": "Other"}
    text = export_zone([zone(), zone_class(), other, record_set("www", content("www", "é", "TXT"))], ExportOptions(), 1)
    assert ("other" in text.format_file(), "www" in text.format_file()) == (False, True)


def test_networks_are_compared_and_patched_as_networks() -> None:
    assert _canonical_address("2001:DB8:0::/32") == "2001:db8::/32"
    excluded = {"excludeNetworks": ["10.0.0.0/8"]}
    assert build_sources_patch(parsed_zone(), excluded) == {"sources": excluded}


def test_octodns_type_in_lower_case_has_the_same_value(tmp_path: Path) -> None:
    found = read(tmp_path, {"z.test.yaml": "www: {type: txt, ttl: 60, value: 'a b\\; c'}\n"}, "z.test.yaml")
    assert [each.rdatas for each in found.zones[0].rrsets] == [(b"\x06a b; c",)]
