"""Tests that conversion failures are reported and never delete records."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any

import pytest

from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_RECORD_SETS
from controllers.apps.endpoint import conversion_client
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from lib.base.ratelimit import Backoff
from lib.kube.errors import (
    BadRequest,
    Forbidden,
    KubeError,
    ResourceNotServed,
    ServerTimeout,
    Unauthorized,
    Unavailable,
)
from tests.controllers.apps.conftest import NAMESPACE, Fault, Harness
from tools.polling import wait_until

pytestmark = pytest.mark.slow

UNAVAILABLE = "Unknown/EndpointRecordSetConversionUnavailable"
DENIED = "False/EndpointRecordSetConversionDenied"
INVALID = "False/EndpointRecordSetConversionInvalid"
FAILED = "False/EndpointRecordSetConversionFailed"
UNSUPPORTED = "False/EndpointRecordSetConversionUnsupported"
APP = ("app", "A", "192.0.2.1")
FRAGMENT: dict[str, Any] = {"type": "A", "name": "app", "ttl": 60, "a": {"addresses": ["192.0.2.1"]}}


def raising(error: KubeError) -> Fault:
    async def fault(request: Mapping[str, Any]) -> dict[str, Any]:
        raise error

    return fault


def answering(change: Callable[[dict[str, Any]], None]) -> Fault:
    """Return a fault that applies `change` to a valid response."""

    async def fault(request: Mapping[str, Any]) -> dict[str, Any]:
        status = {
            "uid": request["spec"]["uid"],
            "result": {"status": "Success"},
            "output": {"fragments": [dict(FRAGMENT)]},
        }
        change(status)
        return {**request, "status": status}

    return fault


async def hang(request: Mapping[str, Any]) -> dict[str, Any]:
    await asyncio.sleep(60)
    raise AssertionError("the client should have timed out")


def wrong_uid(status: dict[str, Any]) -> None:
    status["uid"] = "another"


def no_status(status: dict[str, Any]) -> None:
    status.clear()


def no_fragments(status: dict[str, Any]) -> None:
    status["output"] = {"fragments": []}


def no_output(status: dict[str, Any]) -> None:
    del status["output"]


def with_fragment(**change: Any) -> Callable[[dict[str, Any]], None]:
    def mutate(status: dict[str, Any]) -> None:
        status["output"]["fragments"][0] |= change

    return mutate


def duplicate_fragment(status: dict[str, Any]) -> None:
    status["output"]["fragments"] *= 2


def failure(status: dict[str, Any]) -> None:
    status["result"] = {"status": "Failure", "reason": "UnknownAliasTarget", "message": "Not a load balancer."}
    del status["output"]


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        pytest.param(hang, UNAVAILABLE, id="timeout"),
        pytest.param(raising(Unavailable("down", code=503)), UNAVAILABLE, id="503"),
        pytest.param(raising(Unavailable("broken", code=500)), UNAVAILABLE, id="500"),
        pytest.param(raising(ServerTimeout("late", code=504)), UNAVAILABLE, id="504"),
        pytest.param(raising(Unavailable("no connection")), UNAVAILABLE, id="connection"),
        pytest.param(raising(ResourceNotServed("no such group", code=404)), UNAVAILABLE, id="discovery"),
        pytest.param(raising(Forbidden("rbac", code=403)), DENIED, id="403"),
        pytest.param(raising(Unauthorized("who", code=401)), DENIED, id="401"),
        pytest.param(raising(BadRequest("what", code=400)), INVALID, id="400"),
        pytest.param(answering(no_status), INVALID, id="malformed"),
        pytest.param(answering(wrong_uid), INVALID, id="uid"),
        pytest.param(answering(no_fragments), INVALID, id="no fragments"),
        pytest.param(answering(no_output), INVALID, id="no output"),
        pytest.param(answering(with_fragment(name="other")), INVALID, id="name"),
        pytest.param(answering(with_fragment(type="SRV")), INVALID, id="unknown type"),
        pytest.param(answering(with_fragment(type="MX")), INVALID, id="unsupported type"),
        pytest.param(answering(with_fragment(ttl=0)), INVALID, id="ttl"),
        pytest.param(answering(with_fragment(cname={"target": "x.test"})), INVALID, id="two bodies"),
        pytest.param(answering(with_fragment(a=None)), INVALID, id="no body"),
        pytest.param(answering(duplicate_fragment), INVALID, id="duplicate type"),
        pytest.param(answering(failure), FAILED, id="failure"),
    ],
)
async def test_conversion_failure_sets_matching_reason(harness: Harness, fault: Fault, reason: str) -> None:
    harness.converting.fault = fault
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", reason)
    assert await harness.records() == set()


async def test_conversion_failure_reports_provider_message(harness: Harness) -> None:
    harness.converting.fault = answering(failure)
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", FAILED)
    message = (await harness.hostname("one", "app.example.test"))["conditions"][0]["message"]
    assert message == "UnknownAliasTarget: Not a load balancer."


async def test_conversion_is_unsupported_without_capability(harness: Harness) -> None:
    await harness.client.delete(ENDPOINT_PROVIDER_CAPABILITIES, name=HOSTED.capability()["metadata"]["name"])
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", UNSUPPORTED)
    await harness.client.create(ENDPOINT_PROVIDER_CAPABILITIES, HOSTED.capability())
    await harness.until_records(APP)


async def test_duplicate_capabilities_report_conflict(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    second = HOSTED.capability()
    second["metadata"]["name"] = "second"
    await harness.client.create(ENDPOINT_PROVIDER_CAPABILITIES, second)
    await harness.until_reason("one", "app.example.test", "False/EndpointProviderCapabilityConflict")
    assert await harness.records() == {APP}
    await harness.client.delete(ENDPOINT_PROVIDER_CAPABILITIES, name="second")
    await harness.until_reason("one", "app.example.test", "True/Resolved")


@pytest.mark.parametrize("fault", [hang, raising(Unavailable("down", code=503)), raising(Forbidden("no", code=403))])
async def test_records_survive_conversion_outage(harness: Harness, fault: Fault) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", "True/Resolved")
    uids = {each["metadata"]["uid"] for each in (await all_record_sets(harness))}
    harness.converting.fault = fault
    spec = {"targets": [{"type": "IPAddress", "value": "192.0.2.9"}]}
    await harness.client.patch_merge(ENDPOINT_RECORD_SETS, {"spec": spec}, namespace=NAMESPACE, name="one")

    async def is_unresolved() -> bool:
        return not (await harness.reason("one", "app.example.test")).startswith("True")

    await wait_until(is_unresolved)
    status = await harness.hostname("one", "app.example.test")
    assert (await harness.records(), len(status["recordSets"])) == ({APP}, 1)
    assert "records are kept" in status["conditions"][0]["message"]
    harness.converting.fault = None
    # Trigger a reconcile, since a denied conversion is otherwise retried only after a minute.
    await harness.annotate(ENDPOINT_RECORD_SETS, "one", {"asked": "again"})
    await harness.until_records(("app", "A", "192.0.2.9"))
    assert {each["metadata"]["uid"] for each in (await all_record_sets(harness))} == uids


async def test_endpoints_share_the_backoff_of_a_conversion_api(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(conversion_client, "BACKOFF", Backoff(first_s=3600.0, base_s=3600.0, cap_s=3600.0))
    harness.converting.fault = raising(Unavailable("down", code=503))
    await harness.zone("zone", "example.test")
    for name in ("first", "second"):
        await harness.endpoint(name, [f"{name}.example.test"])
        await harness.until_reason(name, f"{name}.example.test", UNAVAILABLE)
    assert harness.converting.calls == 1


async def test_every_endpoint_recovers_from_a_conversion_outage(harness: Harness) -> None:
    harness.converting.fault = hang
    await harness.zone("zone", "example.test")
    for number in range(40):
        await harness.endpoint(f"e{number}", [f"app{number}.example.test"])
    await harness.until_reason("e39", "app39.example.test", UNAVAILABLE)
    harness.converting.fault = None
    for number in range(40):
        await harness.until_reason(f"e{number}", f"app{number}.example.test", "True/Resolved")


async def all_record_sets(harness: Harness) -> list[dict[str, Any]]:
    from controllers.api.group import RECORD_SETS

    return (await harness.client.list(RECORD_SETS)).items
