"""Tests for external ZoneClass parameters."""

from typing import Any

import pytest

from controllers.api.condition import ConditionResult
from controllers.api.provider import parse_provider
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import ContractCache
from controllers.probe.address import Address, ServerName
from controllers.providers.external.config import BINDING
from controllers.providers.external.contract import provider_manifest
from controllers.providers.external.parameters import DeletionPolicy, ProbeSettings, evaluate_parameters, parse_duration
from lib.base.field import Field
from lib.zonemodel.name import Fqdn

PROVIDER = {"name": BINDING.provider_name, "version": BINDING.provider_version}
CONTRACT = ContractCache().resolve(parse_provider(provider_manifest()), BINDING.provider)


def zone_class(parameters: dict[str, Any] | None, **spec: Any) -> ZoneClass:
    body = {"provider": PROVIDER, "controllerName": BINDING.controller_name, "parameters": parameters, **spec}
    return parse_zone_class({"metadata": {"namespace": "team", "name": "c"}, "spec": body})


@pytest.mark.parametrize("parameters", [None, {}])
def test_empty_parameters_use_defaults(parameters: dict[str, Any] | None) -> None:
    assert evaluate_parameters(zone_class(parameters)) == ProbeSettings()


def test_parameters_are_parsed() -> None:
    found = evaluate_parameters(
        zone_class(
            {
                "nameServers": ["192.0.2.1:5300", "ns1.example.com"],
                "resolvers": ["2001:db8::1"],
                "probeInterval": "1h1m1s",
                "probeTimeout": "2s",
                "requireAllServers": False,
                "deletionPolicy": "Forget",
            }
        )
    )
    assert found == ProbeSettings(
        (Address("192.0.2.1", 5300), ServerName(Fqdn("ns1.example.com"))),
        (Address("2001:db8::1"),),
        3661,
        2,
        False,
        DeletionPolicy.FORGET,
    )


def test_all_errors_are_reported_with_field_paths() -> None:
    found = evaluate_parameters(
        zone_class(
            {
                "nameServers": ["192.0.2.1", "192.0.2.1:53", "a b"],
                "resolvers": ["dns.example"],
                "probeInterval": "9s",
                "probeTimeout": "31s",
            }
        )
    )
    assert isinstance(found, ConditionResult)
    assert (found.status, found.reason) == ("False", "InvalidParameters")
    for part in (
        'spec.parameters.nameServers[1]: found "192.0.2.1:53"',
        'spec.parameters.nameServers[2]: found "a b", expected an IP address or hostname',
        'spec.parameters.resolvers[0]: found "dns.example", expected an IP address with an optional :port',
        'spec.parameters.probeInterval: found "9s", expected a duration of 10 s to 86400 s',
        'spec.parameters.probeTimeout: found "31s"',
    ):
        assert part in found.message


@pytest.mark.parametrize("parameters", [{"nameServer": []}, {"probeInterval": 60}, {"deletionPolicy": "Delete"}])
def test_schema_violation_is_rejected_by_controller_and_admission(parameters: dict[str, Any]) -> None:
    found = evaluate_parameters(zone_class(parameters))
    assert isinstance(found, ConditionResult)
    assert found.reason == "InvalidParameters"
    spec = Field("spec", {"parameters": parameters})
    assert list(CONTRACT.validate_payload(ClaimKind.ZONE_CLASS, "parameters", spec))  # type: ignore[union-attr] # it compiles


def test_identity_ref_is_rejected() -> None:
    found = evaluate_parameters(zone_class({}, identityRef={"name": "me"}))
    assert isinstance(found, ConditionResult)
    assert found.reason == "InvalidIdentityRef"


@pytest.mark.parametrize(("text", "seconds"), [("60s", 60), ("5m", 300), ("1h", 3600), ("1h30m", 5400), ("0s", 0)])
def test_duration_is_parsed_to_seconds(text: str, seconds: int) -> None:
    assert parse_duration(text) == seconds


@pytest.mark.parametrize("text", ["", "60", "s", "1.5s", "-1s", "30s1m", "1d", " 1s"])
def test_invalid_duration_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="a duration"):
        parse_duration(text)
