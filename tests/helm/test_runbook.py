"""The runbook covers every condition reason."""

from controllers.api.condition import Reason
from controllers.api.endpoint import EndpointReason
from controllers.api.record_withdrawal import WithdrawalReason
from controllers.providers.cloudflare.identity.resource import IdentityReason as CloudflareReason
from controllers.providers.route53.identity.resource import IdentityReason as Route53Reason
from dns_api.operations.diagnose.runbook import load_runbook
from tools.runbook import conditions_by_reason

ENUMS = (Reason, WithdrawalReason, EndpointReason, CloudflareReason, Route53Reason)


def test_runbook_entries_match_condition_reasons() -> None:
    assert set(load_runbook()) == set(conditions_by_reason())


def test_every_reason_belongs_to_a_condition() -> None:
    assert {str(reason) for enum in ENUMS for reason in enum} - set(conditions_by_reason()) == set()


def test_every_failure_reason_has_an_action() -> None:
    for reason, conditions in conditions_by_reason().items():
        succeeds = all(condition.endswith("=True") and " Warning=" not in condition for condition in conditions)
        assert (load_runbook()[reason][1] == "None.") == succeeds, reason
