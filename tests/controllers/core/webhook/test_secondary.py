"""Admission of `spec.secondary` and `spec.catalog`."""

from typing import Any

import pytest

from controllers.api.provider import parse_provider
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.secondary import validate_zone_kind
from controllers.providers.external.registration import EXTERNAL
from controllers.providers.hosted.registration import HOSTED
from controllers.providers.registration import ProviderRegistration
from lib.base.field import Field

SECONDARY = {"secondary": {"primaries": ["192.0.2.1", "[2001:db8::1]:54"]}}
FORCED = {"secondary": SECONDARY["secondary"] | {"forceConversion": True}}


def errors(spec: Any, old: Any = None, contract: Contract | None = None) -> list[str]:
    old_spec = None if old is None else Field("spec", old)
    return [each.field for each in validate_zone_kind(Field("spec", spec), old_spec, contract)]


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        (SECONDARY, []),
        ({"catalog": True}, []),
        (SECONDARY | {"catalog": True}, ["spec.catalog"]),
        ({"secondary": {}}, ["spec.secondary.primaries"]),
        ({"secondary": {"primaries": [f"192.0.2.{each}" for each in range(9)]}}, ["spec.secondary.primaries"]),
        (
            {"secondary": {"primaries": ["ns.example.net", "::1", "1.1.1.1:0", "fe80::1%a", "[1.1.1.1]53"]}},
            [f"spec.secondary.primaries[{n}]" for n in (0, 2, 3, 4)],
        ),
        ({"secondary": {"primaries": ["192.0.2.1", "192.0.2.1:53"]}}, ["spec.secondary.primaries[1]"]),
        (
            {"secondary": {"primaries": ["::1"], "tsigSecretRef": {"name": "../x"}}},
            ["spec.secondary.tsigSecretRef.name"],
        ),
    ],
)
def test_fields_are_validated(spec: Any, expected: list[str]) -> None:
    assert errors(spec) == expected


def test_primary_zone_cannot_become_a_secondary() -> None:
    for old, new in ((SECONDARY, SECONDARY), (SECONDARY, FORCED), (SECONDARY, {}), (FORCED, {}), ({}, FORCED)):
        assert errors(new, old) == []
    for old in ({}, FORCED):
        assert errors(SECONDARY, old) == ["spec.secondary"]


@pytest.mark.parametrize(("provider", "is_supported"), [(HOSTED, True), (EXTERNAL, False)])
def test_provider_must_support_transfers(provider: ProviderRegistration, is_supported: bool) -> None:
    contract = ContractCache().resolve(parse_provider(provider.provider_manifest()), provider.binding.provider)
    assert isinstance(contract, Contract)
    assert errors({}, contract=contract) == []
    for spec in (SECONDARY, {"catalog": True}):
        assert errors(spec, contract=contract) == ([] if is_supported else [f"spec.{next(iter(spec))}"])
