"""Tests for parsing the targets of Services and Gateways."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.group import SERVICES
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.gateway_plan import GATEWAYS
from controllers.apps.source.plan import parse_targets
from controllers.runtime.recorder import EVENTS
from tests.controllers.apps.conftest import NAMESPACE, Harness
from tests.support.events import is_shown_for_name
from tools.control_plane import binary_dir
from tools.polling import wait_until

RECORD = ("shop", "A", "192.0.2.1")


@pytest.mark.parametrize(
    ("addresses", "names", "found", "error_count"),
    [
        pytest.param(["192.0.2.1"], ["lb.test"], ["192.0.2.1"], 0, id="addresses win"),
        pytest.param(["2001:DB8:0::1", "2001:db8::1"], [], ["2001:db8::1"], 0, id="canonical, once"),
        pytest.param(
            ["192.0.2.2", "2001:db8::1", "192.0.2.1"], [], ["192.0.2.1", "192.0.2.2", "2001:db8::1"], 0, id="ordered"
        ),
        pytest.param(["nonsense", "192.0.2.1"], [], ["192.0.2.1"], 1, id="invalid address dropped"),
        pytest.param(["fe80::1%eth0"], [], [], 1, id="scope ID"),
        pytest.param([], ["LB.Cloud.test."], ["lb.cloud.test"], 0, id="hostname normalized"),
        pytest.param(["nonsense"], ["lb.test"], ["lb.test"], 1, id="falls back to hostname"),
        pytest.param([], ["bad..test", "*.test"], [], 2, id="invalid hostnames"),
        pytest.param([], [], [], 0, id="empty"),
    ],
)
def test_parse_targets_normalizes_and_validates(
    addresses: list[str], names: list[str], found: list[str], error_count: int
) -> None:
    targets = parse_targets(addresses, names)
    assert [each.value for each in targets.valid] == found
    assert len(targets.errors) == error_count
    assert targets.unknown is (not found and error_count > 0)


def test_excess_targets_are_dropped_deterministically() -> None:
    addresses = [f"10.0.{number}.1" for number in range(103)]
    targets = parse_targets(addresses, ())
    assert targets == parse_targets(reversed(addresses), ())
    assert (len(targets.valid), len(targets.errors)) == (100, 3)


@given(st.lists(st.ip_addresses().map(str), max_size=300), st.lists(st.text(max_size=300), max_size=5))
def test_targets_are_unique_and_within_limit(addresses: list[str], names: list[str]) -> None:
    targets = parse_targets(addresses, names).valid
    assert len(targets) == len(set(targets)) <= 100


@pytest.mark.skipif(binary_dir() is not None, reason="kube-apiserver rejects this address in a Service status")
@pytest.mark.slow
async def test_invalid_address_emits_event_and_keeps_records(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test,www.example.test", "192.0.2.1")
    await harness.until_records(RECORD, ("www", "A", "192.0.2.1"))
    await harness.status(SERVICES, "shop", {"loadBalancer": {"ingress": [{"ip": "999.0.2.1"}]}})
    await wait_until(lambda: has_event(harness, "shop", "'999.0.2.1' must be an IPv4 or IPv6 address"))
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "shop.example.test"})
    await harness.until_records(RECORD)
    await harness.set_load_balancer("shop", "192.0.2.2")
    await harness.until_records(("shop", "A", "192.0.2.2"))


@pytest.mark.slow
async def test_gateway_publishes_only_valid_addresses(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "nonsense", "192.0.2.1")
    await harness.route("one", "edge", "shop.example.test")
    await harness.until_records(RECORD)
    await wait_until(lambda: has_event(harness, "one", "'nonsense' must be an IPv4 or IPv6 address"))
    addresses = [{"type": "NamedAddress", "value": "some-name"}, {"type": "Hostname", "value": "lb.test"}]
    await harness.status(GATEWAYS, "edge", {"addresses": addresses})
    await harness.until_records(("shop", "CNAME", "lb.test"))


async def has_event(harness: Harness, name: str, message: str) -> bool:
    events = (await harness.client.list(EVENTS, namespace=NAMESPACE)).items
    found = [each for each in events if is_shown_for_name(each, name) and each["reason"] == "EndpointTargetUnusable"]
    return any(message in each["message"] for each in found)
