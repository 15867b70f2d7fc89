"""Tests that credentials, account IDs, ARNs and AWS error text do not leak into logs, Events or status.

Only the log has the text of a refused change.
"""

import json
import secrets
import traceback
from collections.abc import Iterator

import pytest
import structlog

from controllers.api.group import PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from controllers.providers.shared.lifecycle.throttling import MAX_ATTEMPTS
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.harness import (
    ACCOUNT,
    OTHER_ACCOUNT,
    TEAM,
    Harness,
    a,
    cname,
    identity,
    zone,
    zone_class,
)
from tests.support.objects import Object

pytestmark = pytest.mark.slow

ROLE = f"arn:aws:iam::{OTHER_ACCOUNT}:role/planted-role"
EXTERNAL_ID = "planted-external-id"
KINDS = (ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS, ROUTE53_IDENTITIES)
AWS_ERROR_TEXT = ("not authorized", "security token", "Rate exceeded")
REFUSAL_TEXT = "is not permitted"


@pytest.fixture
def log() -> Iterator[list[str]]:
    """Capture all log lines, including tracebacks."""
    lines: list[str] = []

    def keep(_: object, __: str, event: structlog.types.EventDict) -> str:
        error = event.get("exc_info")
        lines.append(repr(event))
        if isinstance(error, BaseException):
            lines.append("".join(traceback.format_exception(error)))
        raise structlog.DropEvent

    before = structlog.get_config()
    structlog.configure(processors=[keep], cache_logger_on_first_use=False)
    yield lines
    structlog.configure(**before)


async def objects_and_messages(env: Harness) -> tuple[list[Object], list[str]]:
    """Return all objects, and all condition and Event messages."""
    objects = [each for ref in KINDS for each in (await env.client.list(ref, namespace=TEAM)).items]
    messages = [condition["message"] for each in objects for condition in _conditions(each)]
    messages += [event["message"] for event in await env.events()]
    return objects, messages


def _conditions(obj: Object) -> Iterator[Object]:
    status = obj.get("status", {})
    yield from status.get("conditions", ())
    yield from status.get("zone", {}).get("conditions", ())
    for entry in status.get("recordSets", ()):
        yield from entry.get("conditions", ())


async def test_secrets_do_not_leak_to_objects_events_or_logs(env: Harness, log: list[str]) -> None:
    identities = env.aws.identities
    identities.add_role(ROLE, EXTERNAL_ID)
    chain = [{"roleARN": ROLE, "externalID": EXTERNAL_ID}]
    await env.restart_manager()
    await env.apply(identity(accountID=ACCOUNT, assumeRoleChain=chain), zone_class(zoneDeletionPolicy="Delete"), zone())
    await env.wait_for_condition(ROUTE53_IDENTITIES, "identity", "Ready", "False", "AccountMismatch")
    await env.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{**chain[0], "externalID": "wrong"}]))
    await env.wait_for_condition(ROUTE53_IDENTITIES, "identity", "Ready", "False", "AssumeRoleFailed")
    await env.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=chain))
    await env.wait_until_programmed(ZONES, "zone")

    marker = secrets.token_hex(8)
    for fault_kind, operation in (
        (FaultKind.DENIED, "ListResourceRecordSets"),
        (FaultKind.DENIED, "ChangeResourceRecordSets"),
        (FaultKind.THROTTLING, "ListResourceRecordSets"),
        (FaultKind.HALF_ANSWER, "ListResourceRecordSets"),
        (FaultKind.NO_XML, "GetHostedZone"),
    ):
        env.aws.faults.inject(
            Fault(fault_kind, operation, times=MAX_ATTEMPTS if fault_kind is FaultKind.THROTTLING else 1)
        )
        await env.request_reconcile(f"{fault_kind}-{operation}-{marker}")
        await env.apply(a(f"r-{secrets.token_hex(3)}"))
    await env.apply(cname("deep", "x.example.net"), a("www"))
    with env.aws.lock:
        env.zone.apply(
            [
                (
                    "CREATE",
                    {
                        "Name": "bad.example.test.",
                        "Type": "A",
                        "TTL": "60",
                        "ResourceRecords": [{"Value": "192.0.2.1"}],
                    },
                )
            ]
        )
    await env.apply(cname("bad", "x.example.net"))
    await env.wait_for_condition(RECORD_SETS, "bad", "Programmed", "False", "ProviderConflict")
    await env.wait_until_programmed(RECORD_SETS, "www")

    objects, messages = await objects_and_messages(env)
    logged = "\n".join(log)
    assert messages
    assert "Provider request failed" in logged, "logs must be captured"
    assert REFUSAL_TEXT in logged
    assert not any(REFUSAL_TEXT in text for text in (json.dumps(objects), *messages))
    private = [*identities.secrets, EXTERNAL_ID]
    assert len(identities.secrets) > 4, "roles must have been assumed"
    for secret in identities.secrets:
        assert secret not in json.dumps(objects)
    for text in (logged, *messages):
        for secret in (*private, ACCOUNT, OTHER_ACCOUNT, "arn:", "planted-role"):
            assert secret not in text, f"{secret[:4]}… leaked in: {text[:200]}"
    sign_ins = [each for each in log if "Cannot sign in to AWS" in each]
    assert "not authorized" in sign_ins[0]
    for text in (*(each for each in log if each not in sign_ins), *messages):
        assert not any(each in text for each in AWS_ERROR_TEXT), text[:200]


async def test_caller_reference_appears_only_in_provider_state(env: Harness) -> None:
    await env.set_up(a("www"))
    reference = env.zone.reference
    for ref in (ZONE_CLASSES, ZONES, RECORD_SETS, ROUTE53_IDENTITIES, PROVIDERS):
        listing = await env.client.list(ref, namespace=TEAM if ref.namespaced else "")
        assert reference not in json.dumps(listing.items)
    (unit,) = (await env.client.list(ZONE_UNITS, namespace=TEAM)).items
    assert unit["status"]["provider"]["state"].pop("callerReference") == reference
    assert reference not in json.dumps(unit["spec"])
    unit["metadata"].pop("managedFields", None)
    assert reference not in json.dumps(unit)
    assert all(reference not in event["message"] for event in await env.events())
