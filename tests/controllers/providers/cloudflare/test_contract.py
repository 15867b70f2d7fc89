"""Tests for RecordSet admission under the Cloudflare Provider."""

from typing import Any

import pytest

from controllers.api.provider import parse_provider
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.claims import validate_record_set
from controllers.core.webhook.provider import validate_provider
from controllers.providers.cloudflare.config import BINDING
from controllers.providers.cloudflare.contract import provider_manifest
from tests.controllers.providers.cloudflare.harness import a, cname, txt
from tests.support.objects import Object

IDS = ["0" * 32, "1" * 32]


@pytest.fixture(scope="module")
def contract() -> Contract:
    found = ContractCache().resolve(parse_provider(provider_manifest()), BINDING.provider)
    assert isinstance(found, Contract)
    return found


def auto(owner: str, **options: Any) -> Object:
    return a(owner, ttl=None, options={"ttl": "Auto", **options})


def test_provider_manifest_is_valid() -> None:
    assert validate_provider(provider_manifest()) == []


@pytest.mark.parametrize(
    "claim",
    [
        a("www"),
        auto("www"),
        auto("www", proxied=True),
        a("www", options={"proxied": False}),
        cname("@", "example.net"),
        cname("www", "example.net", ttl=None, options={"ttl": "Auto", "proxied": True}),
        a("www", options={"comment": "x" * 100, "tags": ["a:", "b:c:d", "A_-9:Ä"]}),
        a("www", options={"tags": ["team:a", "team:b"]}),
        a("www", adoption={"recordIDs": IDS}),
        a("www", options={"tags": ["production", "production:eu", "team"]}),
        txt("www", "hello", ttl=30),
        txt("www", "hello", ttl=86400),
    ],
)
def test_supported_record_set_is_admitted(contract: Contract, claim: Object) -> None:
    assert validate_record_set(claim, None, contract, None) == []


@pytest.mark.parametrize(
    ("claim", "message"),
    [
        (a("www", ttl=None), "spec.ttl"),
        (a("www", ttl=29), "between 60 and 86400"),
        (a("www", ttl=86401), "between 60 and 86400"),
        (a("www", options={"ttl": "Auto"}), "must not be set when options.ttl is Auto"),
        (a("www", ttl=None, options={"ttl": "Never"}), "spec.options.ttl"),
        (a("www", options={"proxied": True}), "requires options.ttl: Auto"),
        (txt("www", "x", ttl=None, options={"ttl": "Auto", "proxied": True}), "requires type A, AAAA or CNAME"),
        (a("www", options={"comment": "x" * 101}), "spec.options.comment"),
        (a("www", options={"comment": "two\nlines"}), "spec.options.comment"),
        (a("www", options={"tags": ["cf-a:b"]}), "cf-"),
        (a("www", options={"tags": [":nothing"]}), "spec.options.tags[0]"),
        (a("www", options={"tags": [f"{'x' * 33}:b"]}), "spec.options.tags[0]"),
        (a("www", options={"tags": ["a:b", "A:b"]}), "must be unique"),
        (a("www", options={"tags": ["a", "A:"]}), "must be unique"),
        (a("www", options={"tags": [f"t{number}:x" for number in range(21)]}), "spec.options.tags"),
        (a("www", options={"colour": "red"}), "spec.options.colour"),
        (a("www", adoption={"recordIDs": ["Z" * 32]}), "spec.adoption.recordIDs[0]"),
        (a("www", adoption={"recordIDs": [*IDS, *IDS]}), "spec.adoption.recordIDs"),
        (a("www", adoption={}), "spec.adoption.recordIDs"),
        (a("www", adoption={"recordIDs": []}), "spec.adoption.recordIDs"),
    ],
)
def test_unsupported_record_set_is_rejected(contract: Contract, claim: Object, message: str) -> None:
    errors = validate_record_set(claim, None, contract, None)
    assert any(message in str(error) for error in errors), errors
