"""Files from cli53, octoDNS's automatic PTR records, and encodings other than plain UTF-8."""

import json
from pathlib import Path

import pytest
import yaml

from controllers.providers.shared.source_zone import SkipReason
from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.imports.formats.sources import read_zones
from tests.dns_api.cli.command import Cli
from tests.dns_api.operations.zone_files import HEAD, import_files

PRIMARY = '; AWS routing="FAILOVER" failover="PRIMARY" identifier="a"\n'
STANDBY = '; AWS routing="FAILOVER" failover="SECONDARY" identifier="b"\n'
ALIAS = "www 86400 AWS ALIAS A lb.test. Z2FDTNDATAQYW2 false "


@pytest.mark.parametrize("head", ["", HEAD])
@pytest.mark.parametrize(
    ("body", "kind"),
    [
        (f"www 60 IN A 192.0.2.1 {PRIMARY}www 60 IN A 192.0.2.2 {STANDBY}", "A"),
        (f"www 60 IN CNAME a.test. {PRIMARY}www 60 IN CNAME b.test. {STANDBY}", "CNAME"),
        (f"{ALIAS}{PRIMARY}www 60 IN A 192.0.2.2 {STANDBY}", "A"),
        (f"{ALIAS}{PRIMARY}{ALIAS}{STANDBY}", "A"),
        (f"{ALIAS}\n", "A"),
    ],
)
def test_routing_and_aliases_of_cli53_are_skipped(head: str, body: str, kind: str) -> None:
    source = read_pasted_text(head + body, "t.example", "text")
    assert all(each.owner == source.origin for each in source.rrsets)
    (skipped,) = source.skipped
    assert (skipped.name, skipped.type, skipped.reason) == ("www", kind, SkipReason.ROUTING)
    assert "--route53" in skipped.detail


def test_other_records_of_cli53_are_imported(tmp_path: Path) -> None:
    files = {"z": f"{HEAD}www A 192.0.2.1 {PRIMARY}www TXT a ; AWS account\n"}
    found = import_files(tmp_path, files)
    assert (found.code, found.lines) == (3, ['www.t.example 300 TXT "a"'])
    assert import_files(tmp_path, files, "--strict").lines == []


def auto_arpa_files(setting: object, zones: object) -> dict[str, str]:
    providers = {"files": {"class": "octodns.provider.yaml.YamlProvider", "directory": "./zones"}}
    config = yaml.safe_dump({"manager": {"auto_arpa": setting}, "providers": providers, "zones": zones})
    return {"config.yaml": config, "zones/t.example.yaml": "www: {type: A, value: 192.0.2.1}"}


@pytest.mark.parametrize("setting", [True, {"ttl": 60}])
@pytest.mark.parametrize("zone", ["t.example.", "*"])
def test_auto_arpa_source_is_left_out_with_a_warning(tmp_path: Path, setting: object, zone: str) -> None:
    found = import_files(tmp_path, auto_arpa_files(setting, {zone: {"sources": ["files", "auto-arpa"]}}), "--strict")
    assert (found.code, found.lines) == (0, ["www.t.example 3600 A 192.0.2.1"])
    assert "no PTR records are generated" in found.report


@pytest.mark.parametrize(("setting", "flags", "code"), [(True, (), 0), (True, ("--strict",), 3), (False, (), 1)])
def test_reverse_zone_of_auto_arpa_is_incomplete(
    tmp_path: Path, setting: bool, flags: tuple[str, ...], code: int
) -> None:
    files = auto_arpa_files(setting, {"2.0.192.in-addr.arpa.": {"sources": ["auto-arpa"]}})
    assert import_files(tmp_path, files, *flags).code == code


ZONE = f'{HEAD}www TXT "café"\n'.replace("\n", "\r\n")
AWS = {"Name": "www.t.example.", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.1"}]}
ENCODINGS = ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("text", [ZONE, json.dumps({"ResourceRecordSets": [AWS]}, indent=2)])
def test_encoding_of_a_file_does_not_matter(tmp_path: Path, text: str, encoding: str) -> None:
    (tmp_path / "plain").write_bytes(text.encode())
    (tmp_path / "other").write_bytes(text.encode(encoding))
    plain, other = (read_zones(tmp_path / each, "t.example") for each in ("plain", "other"))
    assert plain.zones[0].rrsets
    assert other == plain


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_encoding_of_standard_input_does_not_matter(encoding: str) -> None:
    plain, other = (Cli({}).ok("zone", "import", "-", stdin=ZONE.encode(each)) for each in ("utf-8", encoding))
    assert "kind: RecordSet" in plain
    assert other == plain


def test_damaged_file_is_reported_with_its_encoding(tmp_path: Path) -> None:
    (tmp_path / "z").write_bytes(ZONE.encode("utf-16")[:-1])
    (error,) = read_zones(tmp_path / "z").errors
    assert "not valid UTF-16" in error
