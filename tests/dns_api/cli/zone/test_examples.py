"""Tests that the files in examples/ are valid."""

from pathlib import Path

from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.provider import parse_provider
from controllers.core.providercontract.contract import Contract, UnresolvedVersion, compile_contract, resolve_version
from controllers.core.webhook.claims import validate_record_set, validate_zone, validate_zone_class
from controllers.providers.hosted.config import PROVIDER_NAME, PROVIDER_VERSION
from controllers.providers.hosted.contract import provider_manifest
from controllers.providers.hosted.parameters import Parameters, parse_parameters
from dns_api.operations.change.builder import ImportTarget
from dns_api.operations.imports.exporter import ExportOptions, export_zone
from dns_api.operations.imports.importer import import_zone
from dns_api.operations.input.manifests import load_manifests
from lib.zonemodel.name import to_wire
from lib.zonemodel.records import CORE_TYPES
from lib.zonemodel.zonefile.codec import read_zone_file
from tests.dns_api.cli.command import Cli

EXAMPLES = Path(__file__).parents[4] / "examples"


def test_hosted_example_covers_all_record_types() -> None:
    manifests = load_manifests([str(EXAMPLES / "hosted")])
    found = export_zone(manifests, ExportOptions(), 0)
    assert found.skipped == ()
    assert {each["spec"]["type"] for each in manifests if each["kind"] == "RecordSet"} == set(CORE_TYPES)
    owners = {each.owner for each in found.zone.rrsets}
    assert {to_wire(f"{name}.example.com") for name in ("www", "*.app", "lab", "ns1.lab", "ns1")} <= owners


def test_hosted_example_survives_export_and_import() -> None:
    zone = export_zone(load_manifests([str(EXAMPLES / "hosted")]), ExportOptions(), 0).zone
    target = ImportTarget("z", None, NamespacedRef(name="c"), ProviderRef(name="p", version="v"))
    assert import_zone(zone, target).is_exact


def test_zone_file_example_imports_completely() -> None:
    path = EXAMPLES / "zonefile" / "example.org.zone"
    assert read_zone_file(path, None).warnings == ()
    result = Cli({}).run("zone", "import", str(path))
    assert result.code == 0
    assert "example.org: 8 record sets converted\n" in result.stderr


def test_hosted_example_passes_admission() -> None:
    provider = parse_provider(provider_manifest())
    version = resolve_version(provider, ProviderRef(name=PROVIDER_NAME, version=PROVIDER_VERSION))
    assert not isinstance(version, UnresolvedVersion)
    contract = compile_contract(PROVIDER_NAME, version)
    assert isinstance(contract, Contract)
    for each in load_manifests([str(EXAMPLES / "hosted")]):
        match each["kind"]:
            case "ZoneClass":
                assert validate_zone_class(each, None, contract) == []
                assert isinstance(parse_parameters(each["spec"]["parameters"]), Parameters)
            case "Zone":
                assert validate_zone(each, None, contract) == []
            case "RecordSet":
                assert validate_record_set(each, None, contract, "example.com") == []
            case other:
                raise AssertionError(other)
