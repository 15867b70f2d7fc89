"""Tables for the weighted members that the namespaces `default` and `canary` request for one hostname."""

from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.endpoint import EndpointReason, Unconvertible
from controllers.api.routing import MAX_CHECKED_VALUES
from controllers.apps.endpoint.conversion_client import EndpointConversionResult, EndpointFailure
from controllers.apps.endpoint.decide import decide
from controllers.apps.endpoint.plan import EndpointConversionRequest, HostnamePlan, report_unused_targets
from controllers.apps.endpoint.routing import convert_endpoint
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from tests.controllers.apps.caches import HOSTNAME, NAMESPACE, Caches, store
from tests.controllers.apps.endpoint.views import as_targets

type Fields = dict[str, Any]
OWN, OTHER = "192.0.2.1", "192.0.2.2"
MANY = [f"198.18.0.{each}" for each in range(MAX_CHECKED_VALUES)]
OPEN_GRANT = {"namespaces": {"from": "All"}}
CHECKED: Fields = {"healthChecks": ["http://"]}


def member(name: str, *targets: str, **routing: Any) -> Fields:
    return {"targets": as_targets(*targets), "options": {"routing": {"sets": [{"id": name, "weight": 1}], **routing}}}


def grant(namespace: str, types: str = "A AAAA CNAME") -> Fields:
    records = [{"name": {"pattern": "app"}, "types": types.split()}]
    return {"namespaces": {"selector": {"matchLabels": {"team": namespace}}}, "records": records}


BLUE, GREEN = member("blue", OWN), member("green", OTHER)


class SharedName(Caches):
    """A Zone of `platform` that lists the name for both namespaces, unless `zone` says otherwise."""

    def __init__(self, own: Fields = BLUE, other: Fields = GREEN, **zone: Any) -> None:
        super().__init__()
        self.zone(spec={"allowedRecordSets": [grant(NAMESPACE), grant("canary")], **zone}, namespace="platform")
        for namespace, override in ((NAMESPACE, own), ("canary", other)):
            store(self.context.namespaces, namespace, {}, namespace="", labels={"team": namespace})
            self.endpoint(override=override, namespace=namespace)
        self.conversion_count = 0
        self.results: dict[str, EndpointConversionResult] = {}

    async def convert(self, request: EndpointConversionRequest) -> EndpointConversionResult:
        """Convert like the hosted provider, unless `results` has an entry for the first target."""
        assert request.input is not None
        self.conversion_count += 1
        found = self.results.get(request.input.targets[0].value, convert_endpoint(HOSTED, request.input))
        if isinstance(found, Unconvertible):
            return EndpointFailure(EndpointReason.CONVERSION_FAILED, found.message)
        return found

    async def joined(self) -> HostnamePlan:
        return (await decide(self.inputs(), self.convert, DeletionDelay(0))).plans[0]

    async def members(self) -> list[str] | EndpointReason:
        """Return the identifiers of the planned members, or why the plan has failed."""
        plan = await self.joined()
        if plan.failure is not None:
            return plan.failure.reason
        routings = ((each.spec.options or {}).get("routing", {}) for each in plan.desired)
        return [each["id"] for routing in routings for each in routing.get("weighted", ())]


@pytest.mark.parametrize(
    ("own", "other", "expected"),
    [
        pytest.param(BLUE, GREEN, ["blue", "green"], id="same form"),
        pytest.param(BLUE, BLUE, ["blue"], id="same member"),
        pytest.param(BLUE, member("blue", OTHER), ["canary/blue", "default/blue"], id="same identifier"),
        pytest.param(BLUE, member("green", "lb.example.net"), ["blue"], id="CNAME beside addresses"),
        pytest.param(BLUE, member("green", OTHER, **CHECKED), ["blue"], id="other health check"),
        pytest.param(member("blue", "lb.example.net"), member("green", HOSTNAME), ["blue"], id="loop"),
        pytest.param({}, GREEN, [], id="own request has no weight"),
        pytest.param(BLUE, member("green", *MANY), ["blue", "green"], id="many targets"),
        pytest.param(member("blue", OWN, **CHECKED), member("green", *MANY, **CHECKED), ["blue"], id="too many checks"),
    ],
)
async def test_members_are_joined_if_they_fit_one_record_set(own: Fields, other: Fields, expected: list[str]) -> None:
    assert await SharedName(own, other).members() == expected


@pytest.mark.parametrize(
    "zone",
    [
        {"allowedRecordSets": [grant(NAMESPACE), OPEN_GRANT]},
        {"allowedRecordSets": [OPEN_GRANT, grant("canary")]},
        {"evictions": [{"namespace": "canary"}]},
    ],
)
async def test_namespace_that_may_not_share_the_name_causes_no_conversion(zone: Fields) -> None:
    name = SharedName(**zone)
    assert await name.members() == ["blue"]
    assert name.conversion_count == 1


@pytest.mark.parametrize(("types", "expected"), [("A", ["blue", "green"]), ("AAAA", ["blue"])])
async def test_member_needs_a_grant_for_its_type(types: str, expected: list[str]) -> None:
    assert await SharedName(allowedRecordSets=[grant(NAMESPACE), grant("canary", types=types)]).members() == expected


async def test_overridden_member_does_not_bring_in_a_source_without_weight() -> None:
    name = SharedName(other=GREEN | {"standby": True})
    name.endpoint("plain", "192.0.2.3", namespace="canary")
    assert await name.members() == ["blue"]
    assert name.conversion_count == 1


@pytest.mark.parametrize(
    ("result", "expected"),
    [
        ((), ["blue"]),
        (EndpointFailure(EndpointReason.CONVERSION_FAILED, ""), ["blue"]),
        (EndpointFailure(EndpointReason.CONVERSION_UNAVAILABLE, ""), EndpointReason.CONVERSION_UNAVAILABLE),
    ],
)
async def test_member_is_left_out_only_if_it_is_known_to_be_unusable(
    result: EndpointConversionResult, expected: object
) -> None:
    name = SharedName()
    name.results[OTHER] = result
    assert await name.members() == expected


@pytest.mark.parametrize(
    ("zone", "is_published", "expected"), [("zone", True, "green"), ("zone", False, "blue"), ("other", True, "blue")]
)
async def test_published_form_stays_while_a_namespace_requests_it(zone: str, is_published: bool, expected: str) -> None:
    name = SharedName(member("blue", OWN, **CHECKED))
    ref = {"zoneRef": {"namespace": "platform", "name": zone}}
    options = {"routing": {"weighted": [{"id": "blue", "weight": 1, "values": [OWN]}]}}
    name.record_set(spec={**ref, "options": options}, published=is_published)
    assert await name.members() == [expected]
    reported = report_unused_targets(await name.joined(), name.cached_endpoint().key, name.inputs())
    assert reported.resolved is (expected == "blue")


async def test_record_set_without_weights_prescribes_no_form() -> None:
    name = SharedName(member("blue", OWN, **CHECKED))
    name.record_set(spec={"zoneRef": {"namespace": "platform", "name": "zone"}})
    assert await name.members() == ["blue"]


@pytest.mark.parametrize(("set_options", "ttl_s"), [({}, 30), ({"alias": False}, 300)])
async def test_hostname_options_apply_only_to_sets_without_options(set_options: Fields, ttl_s: int) -> None:
    options = {"ttl": 30, "routing": {"sets": [{"id": "green", "weight": 1, **set_options}]}}
    plan = await SharedName(other=GREEN | {"options": options}).joined()
    assert [each.spec.ttl for each in plan.desired] == [ttl_s]


async def test_hostname_without_other_members_needs_one_grant_check() -> None:
    name = SharedName(other={})
    evaluate_grant = Mock(wraps=name.context.evaluate_grant)
    name.context = replace(name.context, evaluate_grant=evaluate_grant)
    assert await name.members() == ["blue"]
    assert evaluate_grant.call_count == 1
