"""Whoever is called finds something to do about every reason."""

from __future__ import annotations

from controllers.api.condition import Reason
from controllers.api.endpoint import EndpointReason
from controllers.api.record_withdrawal import WithdrawalReason
from controllers.providers.cloudflare.identity.resource import IdentityReason as CloudflareReason
from controllers.providers.route53.identity.resource import IdentityReason as Route53Reason
from tools.runbook import conditions_by_reason, load_entries

ENUMS = (Reason, WithdrawalReason, EndpointReason, CloudflareReason, Route53Reason)


def test_every_reason_has_words_and_no_words_are_for_a_reason_that_is_gone() -> None:
    assert set(load_entries()) == set(conditions_by_reason())


def test_every_reason_of_the_code_stands_somewhere() -> None:
    assert {str(reason) for enum in ENUMS for reason in enum} - set(conditions_by_reason()) == set()


def test_every_reason_that_is_no_success_has_something_to_do() -> None:
    for reason, places in conditions_by_reason().items():
        succeeds = all(place.endswith("=True") for place in places)
        assert (load_entries()[reason][1] == "Nothing.") == succeeds, reason
