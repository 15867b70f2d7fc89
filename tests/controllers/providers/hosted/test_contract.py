"""Tests for the hosted Provider manifest."""

from collections.abc import Iterator, Mapping
from typing import Any

import pytest

from controllers.api.endpoint import ConversionInput
from controllers.api.provider import parse_provider
from controllers.core.providercontract.contract import storage_version
from controllers.providers.hosted.contract import convert_endpoint, provider_manifest

VERSION: Mapping[str, Any] = provider_manifest()["spec"]["versions"][0]


def schemas() -> Iterator[tuple[str, Mapping[str, Any]]]:
    for kind in ("zoneClass", "zone", "recordSet"):
        for name, payload in VERSION[kind]["schemas"].items():
            yield f"{kind}.{name}", payload["openAPIV3Schema"]


def test_provider_has_served_storage_version_and_no_identity() -> None:
    provider = parse_provider(provider_manifest())
    version = storage_version(provider)
    assert provider.meta.name == "hosted.dns.appthrust.io"
    assert version is not None
    assert (version.name, version.served, version.identity) == ("v1alpha1", True, None)
    assert [each.value for each in version.record_set.supported_types] == [
        "A",
        "AAAA",
        "TXT",
        "CNAME",
        "MX",
        "CAA",
        "NS",
    ]


def test_every_payload_has_a_schema() -> None:
    assert {name for name, _ in schemas()} == {
        "zoneClass.parameters",
        "zone.adoption",
        "zone.statusProviderData",
        "recordSet.options",
        "recordSet.adoption",
        "recordSet.statusProviderData",
    }


def test_every_property_is_described() -> None:
    def undescribed(path: str, schema: Mapping[str, Any]) -> Iterator[str]:
        if not schema.get("description"):
            yield path
        for name, child in schema.get("properties", {}).items():
            yield from undescribed(f"{path}.{name}", child)
        if schema.get("items", {}).get("type") == "object":
            yield from undescribed(f"{path}[]", schema["items"])

    assert [missing for name, schema in schemas() for missing in undescribed(name, schema)] == []


def test_unused_payload_schemas_are_empty() -> None:
    found = dict(schemas())
    for name in ("zone.adoption", "recordSet.adoption"):
        assert found[name]["properties"] == {}


@pytest.mark.parametrize(
    ("name", "target", "types"),
    [("@", "lb.test", ["A", "AAAA"]), ("www", "lb.test", ["CNAME"]), ("@", "192.0.2.1", ["A"])],
)
def test_only_a_hostname_at_the_apex_becomes_an_alias(name: str, target: str, types: list[str]) -> None:
    targets = [{"type": "IPAddress" if target[0].isdigit() else "Hostname", "value": target}]
    hostname = "example.test" if name == "@" else f"{name}.example.test"
    endpoint = {"hostname": hostname, "name": name, "zone": {"domainName": "example.test"}, "targets": targets}
    fragments = convert_endpoint(ConversionInput.model_validate(endpoint))
    assert isinstance(fragments, tuple)
    assert [each.type for each in fragments] == types
