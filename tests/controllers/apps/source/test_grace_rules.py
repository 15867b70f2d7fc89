"""Tables for the targets that a hostname keeps during a grace period, without a cluster."""

import math
from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.endpoint import MAX_TARGETS, HostnameSpec, Origin
from controllers.apps.source.grace import GracePeriods
from controllers.apps.source.plan import DesiredHostname, LostParent, classify_targets, skip_without_targets
from controllers.apps.source.zones import SourceZones
from tests.controllers.apps.caches import HOSTNAME, Caches

OLD, ANNOTATED = "192.0.2.1", "192.0.2.2"
EARLIER, NOW = "2027-01-01T00:00:00Z", "2027-01-01T00:01:00Z"
GRACE_S = 300
ADDRESS = classify_targets([OLD]).valid


def origin(**fields: Any) -> Origin:
    return Origin.model_validate({"kind": "HTTPRoute" if fields.get("gateway") else "Ingress", **fields})


def wanted(*targets: str, **fields: Any) -> DesiredHostname:
    return DesiredHostname(classify_targets(targets), origins=(origin(**fields),))


def published(*targets: str, restored: bool | None = None, **fields: Any) -> HostnameSpec:
    valid = classify_targets(targets).valid
    return HostnameSpec(hostname=HOSTNAME, targets=valid, restored=restored, origins=(origin(**fields),))


def resolve(
    desired: DesiredHostname, before: HostnameSpec | None, after_s: float = 0, **sources: Any
) -> tuple[Any, GracePeriods]:
    """Start the timers in one reconcile, and return the result of a second one. `sources` are the Zone's settings."""
    caches = Caches()
    caches.zone(spec={"sources": sources or None})
    zones = SourceZones(caches.context)
    first = GracePeriods(zones, lambda _: (), {}, GRACE_S, now=0, timestamp=NOW, previous={})
    first.resolve(HOSTNAME, desired, before)
    second = GracePeriods(zones, lambda _: (), {}, GRACE_S, now=after_s, timestamp=NOW, previous=first.timers)
    return second.resolve(HOSTNAME, desired, before), second


@pytest.mark.parametrize(
    ("desired", "before", "after_s", "expected"),
    [
        pytest.param(wanted(), published(OLD), 0, published(OLD, lostAt=NOW), id="just lost"),
        pytest.param(wanted(), published(OLD, lostAt=EARLIER), 60, published(OLD, lostAt=EARLIER), id="lost earlier"),
        pytest.param(wanted(), published(OLD), GRACE_S, None, id="expired"),
        pytest.param(wanted(), published(), 0, None, id="never had an address"),
        pytest.param(wanted("192.0.2.999"), published(OLD), GRACE_S, published(OLD), id="invalid target"),
        pytest.param(wanted(), published(OLD, restored=True), GRACE_S, published(OLD, restored=True), id="restored"),
    ],
)
def test_hostname_without_targets(
    desired: DesiredHostname, before: HostnameSpec, after_s: float, expected: HostnameSpec | None
) -> None:
    assert resolve(desired, before, after_s)[0] == expected


@pytest.mark.parametrize(("desired", "expected"), [(wanted(), published()), (wanted("192.0.2.999"), None)])
def test_default_targets_do_not_hide_an_invalid_target(desired: DesiredHostname, expected: HostnameSpec | None) -> None:
    assert resolve(desired, None, defaults={"targets": [OLD]})[0] == expected


@pytest.mark.parametrize(
    ("keep_s", "after_s", "expected"), [(None, 60, {HOSTNAME: GRACE_S}), (None, GRACE_S, {}), (math.inf, 0, {})]
)
def test_wait_for_first_targets_is_limited(keep_s: float | None, after_s: float, expected: dict[str, float]) -> None:
    _, periods = resolve(replace(wanted(), keep_s=keep_s), None, after_s)
    assert periods.awaiting_targets == expected


@pytest.mark.parametrize(("after_s", "is_reported"), [(GRACE_S - 1, False), (GRACE_S, True)])
def test_undecided_parent_is_reported_after_the_grace_period(after_s: float, is_reported: bool) -> None:
    _, periods = resolve(replace(wanted(OLD), undecided=skip_without_targets(HOSTNAME)), None, after_s)
    assert (HOSTNAME in periods.notices.undecided) is is_reported


@pytest.mark.parametrize(
    ("before", "after_s", "expected"),
    [
        ({"discovered": ADDRESS}, 0, origin(discovered=ADDRESS, discoveredLostAt=NOW)),
        (
            {"discovered": ADDRESS, "discoveredLostAt": EARLIER},
            60,
            origin(discovered=ADDRESS, discoveredLostAt=EARLIER),
        ),
        ({"discovered": ADDRESS}, GRACE_S, origin(discovered=())),
        ({"discovered": ADDRESS, "restored": True}, GRACE_S, origin(discovered=ADDRESS)),
        ({"discovered": ()}, 0, origin(discovered=())),
    ],
)
def test_lost_address_behind_a_target_annotation(before: dict[str, Any], after_s: float, expected: Origin) -> None:
    spec, _ = resolve(wanted(ANNOTATED, discovered=()), published(ANNOTATED, **before), after_s)
    assert spec.origins == (expected,)


def test_new_address_behind_a_target_annotation_applies_at_once() -> None:
    desired = wanted(ANNOTATED, discovered=classify_targets(["192.0.2.3"]).valid)
    spec, _ = resolve(desired, published(ANNOTATED, discovered=ADDRESS))
    assert spec.origins == desired.origins


@pytest.mark.parametrize(
    ("target", "gateway", "ignores", "subjects"),
    [
        (ANNOTATED, None, False, []),
        (ANNOTATED, None, True, ["The source"]),
        (ANNOTATED, "default/blue", True, ["Gateway default/blue"]),
        pytest.param("192.0.2.999", None, True, [], id="frozen by an invalid annotation"),
    ],
)
def test_lost_address_is_reported_if_a_zone_ignores_the_annotation(
    target: str, gateway: str | None, ignores: bool, subjects: list[str]
) -> None:
    before = published(ANNOTATED, gateway=gateway, discovered=ADDRESS)
    _, periods = resolve(wanted(target, gateway=gateway, discovered=()), before, ignoreTargetAnnotations=ignores)
    assert [each.message.partition(" has no address")[0] for each in periods.notices.losses.values()] == subjects


@pytest.mark.parametrize(("new_count", "total"), [(MAX_TARGETS - 1, MAX_TARGETS), (MAX_TARGETS, 1)])
def test_route_stays_unchanged_if_a_lost_parent_exceeds_the_target_limit(new_count: int, total: int) -> None:
    desired = wanted(*(f"10.0.0.{each}" for each in range(new_count)), gateway="default/green")
    lost = LostParent(origin(gateway="default/blue"), skip_without_targets(HOSTNAME))
    spec, _ = resolve(replace(desired, lost=(lost,)), published(OLD, gateway="default/blue"))
    assert len(spec.targets) == total
    assert ADDRESS[0] in spec.targets


@pytest.mark.parametrize(("after_s", "delay_s"), [(60, GRACE_S - 60), (GRACE_S, math.inf)])
def test_source_is_requeued_for_the_end_of_the_grace_period(after_s: float, delay_s: float) -> None:
    assert resolve(wanted(), published(OLD), after_s)[1].delay_s == delay_s


@pytest.mark.parametrize(("targets", "is_kept"), [([ANNOTATED], False), ([], True)])
def test_replaced_parent_is_dropped_only_while_the_route_has_targets(targets: list[str], is_kept: bool) -> None:
    lost = LostParent(origin(gateway="default/blue"), skip_without_targets(HOSTNAME))
    desired = replace(wanted(*targets, gateway="default/green"), lost=(lost,))
    zones = SourceZones(Caches().context)
    periods = GracePeriods(zones, lambda _: [lost.origin], {}, GRACE_S, now=0, timestamp=NOW, previous={})
    spec = periods.resolve(HOSTNAME, desired, published(OLD, gateway="default/blue"))
    assert spec is not None
    assert (ADDRESS[0] in (spec.targets or ())) is is_kept


def test_expired_parent_is_not_compared_with_the_zones() -> None:
    lost = LostParent(origin(gateway="default/blue"), skip_without_targets(HOSTNAME))
    desired = replace(wanted(ANNOTATED, gateway="default/green"), lost=(lost,))
    find_replaced, started = Mock(return_value=()), {(HOSTNAME, lost.origin.parent_key): 0.0}
    zones = SourceZones(Caches().context)
    periods = GracePeriods(zones, find_replaced, {}, GRACE_S, now=GRACE_S, timestamp=NOW, previous=started)
    periods.resolve(HOSTNAME, desired, published(OLD, gateway="default/blue"))
    find_replaced.assert_not_called()
