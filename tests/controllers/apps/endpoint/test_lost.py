"""Tests for the choice between a source that has lost its address, or is its own target, and the other sources."""

from typing import Any

import pytest

from tests.controllers.apps.caches import HOSTNAME, Caches, store
from tests.controllers.apps.endpoint.views import as_targets, weighted

LOST, LOST_V6, OTHER, OTHER_V6 = "192.0.2.11", "2001:db8::1", "192.0.2.12", "2001:db8::2"
BLUE, GREEN, DEFAULT = "blue.example.net", "green.example.net", "192.0.2.99"
EARLIER, LATER = "2027-01-01T00:00:00Z", "2027-01-01T00:01:00Z"
BY_OLD, BY_NEW = [{"ingressClasses": ["old"]}], [{"ingressClasses": ["new"]}]


class Sources(Caches):
    """Ingresses whose class is their name. The one named `old` has had the hostname first."""

    def ingress(self, name: str, *targets: str, origin: dict[str, Any] | None = None, **override: Any) -> None:
        origins = [{"kind": "Ingress", "ingressClass": name, "inferred": True, **(origin or {})}]
        self.source(name, {"targets": as_targets(*targets), "origins": origins, **override})

    def lost(self, *targets: str, **override: Any) -> None:
        self.ingress("old", *targets, origin={"lostAt": EARLIER}, **override)

    def source(self, name: str, override: dict[str, Any]) -> None:
        spec = {"hostnames": [HOSTNAME], "overrides": [{"hostname": HOSTNAME, **override}]}
        store(self.informers.endpoints, name, {"spec": spec}, creationTimestamp=EARLIER if name == "old" else LATER)

    def published(self, **sources: Any) -> list[str]:
        """Return the targets of a Zone with these settings."""
        spec = self.placement(sources).spec
        return [each.value for each in spec.targets or ()] if spec is not None else []

    def placement(self, sources: dict[str, Any]) -> Any:
        zone = self.zone(spec={"sources": sources or None})
        return self.inputs().placement(zone)


@pytest.fixture
def sources() -> Sources:
    return Sources()


@pytest.mark.parametrize(
    ("lost", "other", "expected"),
    [
        ([BLUE], [GREEN], [GREEN]),
        ([BLUE], [OTHER], [OTHER]),
        ([BLUE], [OTHER_V6], [BLUE]),
        ([LOST], [OTHER], [OTHER]),
        ([LOST], [OTHER_V6], [LOST, OTHER_V6]),
        ([LOST, LOST_V6], [OTHER], [OTHER, LOST_V6]),
        ([LOST, LOST_V6], [GREEN], [GREEN]),
        ([LOST], [], [LOST]),
    ],
)
def test_lost_target_is_replaced_by_its_family_or_a_hostname(
    sources: Sources, lost: list[str], other: list[str], expected: list[str]
) -> None:
    sources.lost(*lost)
    sources.ingress("new", *other)
    assert sources.published() == expected


def test_declared_target_that_is_lost_gives_way_to_an_inferred_one(sources: Sources) -> None:
    sources.ingress("old", BLUE, origin={"lostAt": EARLIER, "inferred": None})
    sources.ingress("new", GREEN)
    assert sources.published(defaults={"targets": [DEFAULT]}) == [GREEN]


@pytest.mark.parametrize(
    ("targets", "override", "settings"),
    [
        pytest.param([GREEN], {"standby": True}, {}, id="solver"),
        pytest.param([GREEN], {"origin": {"unprogrammed": True}}, {}, id="unprogrammed"),
        pytest.param([GREEN], {"restored": True}, {}, id="restored"),
        pytest.param([GREEN], {}, {"select": BY_OLD, "fallback": BY_NEW}, id="fallback"),
        pytest.param([GREEN], {}, {"select": BY_OLD}, id="not-selected"),
        pytest.param([], {}, {"defaults": {"targets": [DEFAULT]}}, id="default-target"),
        pytest.param(["10.0.0.1"], {}, {"excludeNetworks": ["private"]}, id="excluded"),
        pytest.param([HOSTNAME], {}, {}, id="own-target"),
    ],
)
def test_lost_target_stays_beside_a_source_that_does_not_serve_the_name(
    sources: Sources, targets: list[str], override: dict[str, Any], settings: dict[str, Any]
) -> None:
    sources.lost(BLUE)
    sources.ingress("new", *targets, **override)
    assert sources.published(**settings) == [BLUE]


def test_lost_fallback_is_replaced_by_another_fallback(sources: Sources) -> None:
    sources.lost(BLUE)
    sources.ingress("new", GREEN)
    assert sources.published(fallback=BY_OLD + BY_NEW) == [GREEN]


@pytest.mark.parametrize(("set_identifier", "expected"), [("one", [OTHER]), ("two", [LOST, OTHER])])
def test_lost_member_is_replaced_only_under_its_own_set_identifier(
    sources: Sources, set_identifier: str, expected: list[str]
) -> None:
    sources.lost(LOST, **weighted("one"))
    sources.ingress("new", OTHER, **weighted(set_identifier))
    assert sources.published() == expected


@pytest.mark.parametrize(("lost_at", "expected"), [(LATER, [OTHER]), (EARLIER, [LOST, OTHER])])
def test_replaced_target_does_not_return_when_its_replacement_is_lost_too(
    sources: Sources, lost_at: str, expected: list[str]
) -> None:
    sources.lost(LOST)
    sources.ingress("new", OTHER, origin={"lostAt": lost_at})
    assert sources.published() == expected


@pytest.mark.parametrize(("gateways", "expected"), [(["blue", "green"], [GREEN]), (["blue"], [BLUE])])
def test_each_zone_replaces_a_lost_parent_only_with_one_that_it_selects(
    sources: Sources, gateways: list[str], expected: list[str]
) -> None:
    origins = [
        {"kind": "HTTPRoute", "gateway": "default/blue", "targets": [BLUE], "lostAt": EARLIER},
        {"kind": "HTTPRoute", "gateway": "default/green", "targets": [GREEN]},
    ]
    sources.source("old", {"targets": as_targets(BLUE, GREEN), "origins": origins})
    assert sources.published(select=[{"gateways": [{"name": each} for each in gateways]}]) == expected


@pytest.mark.parametrize(("ignores_annotations", "expected"), [(True, [OTHER]), (False, [BLUE])])
def test_address_that_is_lost_behind_an_annotation_is_replaced_only_where_it_is_published(
    sources: Sources, ignores_annotations: bool, expected: list[str]
) -> None:
    sources.ingress("old", BLUE, origin={"inferred": None, "discovered": as_targets(LOST), "discoveredLostAt": EARLIER})
    sources.ingress("new", OTHER)
    assert sources.published(ignoreTargetAnnotations=ignores_annotations) == expected


@pytest.mark.parametrize("settings", [{}, {"select": BY_OLD, "fallback": BY_NEW}])
@pytest.mark.parametrize("override", [{}, {"standby": True}, {"origin": {"lostAt": EARLIER}}])
def test_source_that_is_its_own_target_gives_way_to_any_other(
    sources: Sources, settings: dict[str, Any], override: dict[str, Any]
) -> None:
    sources.ingress("old", HOSTNAME, origin={"inferred": None})
    sources.ingress("new", OTHER, **override)
    assert sources.published(**settings) == [OTHER]
    assert sources.report("new").hostnames[0].conditions[0].reason == "Resolved"


def test_source_that_is_its_own_target_deletes_nothing_when_it_is_alone(sources: Sources) -> None:
    sources.zone()
    sources.ingress("old", HOSTNAME, origin={"inferred": None})
    sources.record_set()
    assert sources.decide().deleted == []
    assert sources.report("old").hostnames[0].conditions[0].reason == "InvalidHostname"


def test_target_that_gives_way_to_a_declared_one_replaces_nothing(sources: Sources) -> None:
    """The lost IPv6 address stays and displaces the inferred address, so the name would have no IPv4 address."""
    sources.ingress("old", LOST, LOST_V6, origin={"lostAt": EARLIER, "inferred": None})
    sources.ingress("new", OTHER)
    assert sources.published() == [LOST, LOST_V6]


def test_hostname_target_that_cannot_be_merged_replaces_nothing(sources: Sources) -> None:
    sources.lost(LOST)
    sources.ingress("second", OTHER_V6)
    sources.ingress("third", GREEN)
    assert sources.published() == [LOST, OTHER_V6]


@pytest.mark.parametrize("origin", [{}, {"lostAt": LATER}])
@pytest.mark.parametrize(
    ("proxied", "other", "expected"),
    [
        (True, LOST, (True, 30)),
        (True, OTHER, (True, 30)),
        (False, OTHER, (False, 30)),
        (True, GREEN, (True, None)),
        (None, GREEN, (None, None)),
    ],
)
def test_settings_of_a_replaced_source_last_through_its_grace_period(
    sources: Sources, origin: dict[str, Any], proxied: bool | None, other: str, expected: tuple[object, object]
) -> None:
    sources.lost(LOST, options={"proxied": proxied, "ttl": 30})
    sources.ingress("new", other, origin=origin)
    options = sources.placement({}).spec.options
    assert (sources.published(), (options.proxied, options.ttl)) == ([other], expected)


def test_replaced_member_leaves_no_routing_set_behind(sources: Sources) -> None:
    sources.lost(LOST, **weighted("one"))
    sources.ingress("new", OTHER, **weighted("one"))
    assert LOST not in sources.placement({}).spec.model_dump_json()
