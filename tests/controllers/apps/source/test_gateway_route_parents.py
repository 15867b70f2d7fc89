"""What a route's hostname has in a public and an internal Zone while its parents change, on a manual clock."""

from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import pytest

from controllers.api.endpoint import MAX_ORIGINS, EndpointRecordSet
from controllers.apps.endpoint.selection import SourceRequest, place
from controllers.apps.shared.hostnames import read_skipped_hostnames
from controllers.apps.source.gateway import RoutePlanner
from controllers.apps.source.gateway_plan import HTTP_ROUTES, parse_gateway, parse_route
from controllers.apps.source.writer import EndpointWriter
from lib.kube.objects import ObjectKey
from tests.controllers.apps.caches import HOSTNAME, Caches, store
from tests.controllers.apps.source_objects import LISTENER, gateway, manifest, source_context

A, B, NEW, LAN, LAN2 = "192.0.2.1", "192.0.2.2", "192.0.2.3", "10.0.0.1", "10.0.0.2"
OTHER = "other.example.test"
UNDECIDED = ("stale", "Unknown", "missing")
LOSSES = ("rejection", "deletion", "address", "listener", "hostname")


class Scene:
    """One route. The internal Zone selects the Gateways `lan` and `lan2` by their label."""

    def __init__(self, **parents: str) -> None:
        self.now_s = 0.0
        self.hostnames = [HOSTNAME]
        self.gateways = {name: gateway(name, each) for name, each in {"a": A, "b": B, "lan": LAN, "lan2": LAN2}.items()}
        self.endpoint: EndpointRecordSet | None = None
        self._since: dict[tuple[str, str], str] = {}
        caches = Caches()
        sources = {"select": [{"gatewayLabels": {"matchLabels": {"traffic": "lan"}}}]}
        self._zones = [caches.zone("public"), caches.zone("internal", spec={"sources": sources})]
        caches.context = replace(caches.context, clock=lambda: self.now_s, wall_clock=self._wall_clock)
        self.context = source_context(caches, "gateway")
        self.restart()
        self.attach(**parents)

    def restart(self) -> None:
        self._writer = EndpointWriter(self.context, HTTP_ROUTES)

    def attach(self, **parents: str) -> tuple[str, ...]:
        """Set the references and their statuses. `a_http` stands for the listener `http` of Gateway `a`."""
        self._since = {each: self._since.get(each, self._wall_clock().isoformat()) for each in parents.items()}
        return self.after(0)

    def lose(self, name: str, loss: str) -> tuple[str, ...]:
        if loss == "rejection":
            return self.attach(**dict(list(self._since)) | {name: "False"})
        if loss == "deletion":
            del self.gateways[name]
        elif loss == "address":
            self.gateways[name]["status"] = {}
        else:
            self.gateways[name]["spec"]["listeners"] = [] if loss == "listener" else [LISTENER | {"hostname": OTHER}]
        return self.after(0)

    def after(self, seconds: float, hostname: str = HOSTNAME) -> tuple[str, ...]:
        """Let time pass, and return the public and the internal answer."""
        self.now_s += seconds
        first, second = self._reconcile(), self._reconcile()
        assert first.spec.by_hostname == second.spec.by_hostname
        requests = [SourceRequest.of(second, hostname)] if hostname in second.spec.hostnames else []
        specs = [place(each, self._zones, requests).spec for each in self._zones]
        return tuple(" ".join(each.value for each in spec.targets or ()) if spec else "" for spec in specs)

    @property
    def problems(self) -> str:
        assert self.endpoint is not None
        return " ".join(each.message for each in read_skipped_hostnames(self.endpoint))

    def _wall_clock(self) -> datetime:
        return datetime.fromtimestamp(self.now_s, UTC)

    def _reconcile(self) -> EndpointRecordSet:
        planner = RoutePlanner(self.context)
        for name, each in self.gateways.items():
            each["metadata"]["labels"] = {"traffic": name[:3]}
        planner._gateways.assume({ObjectKey.parse(each): parse_gateway(each) for each in self.gateways.values()})
        planner._gateways.synced.set()
        route = parse_route(self._route())
        desired = planner.plan(route, self.endpoint.spec.by_hostname if self.endpoint else {})
        obj = self._writer.preview(route.meta, desired, self.endpoint)
        self.endpoint = store(self.context.endpoints, "route", obj, annotations=obj["metadata"]["annotations"])
        return self.endpoint

    def _route(self) -> dict[str, Any]:
        refs, statuses = [], []
        for (parent, status), since in self._since.items():
            name, _, section = parent.partition("_")
            refs.append({"name": name, "sectionName": section})
            condition: dict[str, Any] = {"type": "Accepted", "status": status, "lastTransitionTime": since}
            if status == "stale":
                condition |= {"status": "True", "observedGeneration": 1}
            if status != "missing":
                statuses.append({"parentRef": refs[-1], "conditions": [condition]})
        return manifest({"hostnames": self.hostnames, "parentRefs": refs}, {"parents": statuses})


@pytest.mark.parametrize("status", ["False", *UNDECIDED])
@pytest.mark.parametrize("other", ["a_removed", "b", "lan", "absent"])
def test_reference_that_never_served_changes_nothing(other: str, status: str) -> None:
    scene = Scene(**{other: status}, a_http="True")
    assert (scene.after(0), scene.problems, scene.after(999)) == ((A, ""), "", (A, ""))


def test_status_counts_only_for_the_listener_of_its_reference() -> None:
    scene = Scene()
    scene.hostnames = []
    listeners = [LISTENER | {"hostname": HOSTNAME}, LISTENER | {"name": "other", "hostname": OTHER}]
    scene.gateways["a"]["spec"]["listeners"] = listeners
    assert scene.attach(a_http="False", a_other="True") == ("", "")
    assert scene.attach(a_http="True", a_other="True") == (A, "")
    scene.attach(a_http="False", a_other="True")
    assert (scene.after(299), scene.after(1), scene.after(0, OTHER)) == ((A, ""), ("", ""), (A, ""))


@pytest.mark.parametrize("status", UNDECIDED)
def test_undecided_parent_keeps_its_hostnames_and_gets_no_more(status: str) -> None:
    scene = Scene(a="True", lan="True")
    scene.hostnames.append(OTHER)
    scene.attach(a="True", lan=status)
    scene.restart()
    assert (scene.after(999), scene.after(999, OTHER)) == ((A, LAN), (A, ""))
    scene.gateways["lan"] = gateway("lan", LAN2)
    scene.gateways["a"] = gateway("a", NEW)
    assert (scene.after(0), scene.after(999)) == ((NEW, LAN), (NEW, LAN))
    assert "new addresses" in scene.problems
    assert scene.attach(lan=status) == ("", LAN)
    assert (scene.attach(lan="True"), scene.problems) == (("", LAN2), "")


@pytest.mark.parametrize(("address", "target"), [(NEW, B), (A, "lb.example.net")])
def test_undecided_parent_gains_nothing_through_or_behind_a_target_annotation(address: str, target: str) -> None:
    scene = Scene()
    scene.gateways["a"] = gateway("a", A, target=B)
    scene.attach(a="True")
    assert (scene.attach(a="stale"), scene.problems) == ((B, ""), "")
    scene.gateways["a"] = gateway("a", address, target=target)
    assert scene.after(0) == (B, "")
    assert "new addresses" in scene.problems


@pytest.mark.parametrize("loss", LOSSES)
def test_undecided_parent_can_still_be_lost(loss: str) -> None:
    scene = Scene(a="True")
    scene.gateways["a"] = gateway("a", NEW)
    scene.attach(a="stale")
    scene.after(999)
    assert (scene.lose("a", loss), scene.after(299), scene.after(1)) == ((A, ""), (A, ""), ("", ""))


@pytest.mark.parametrize("loss", LOSSES)
def test_lost_parent_stays_for_five_minutes_and_delays_no_other(loss: str) -> None:
    scene = Scene(a="True", lan="True")
    scene.lose("lan", loss)
    assert "Gateway default/lan" in scene.problems
    scene.gateways["a"] = gateway("a", NEW)
    assert (scene.after(299), scene.after(1), scene.problems) == ((NEW, LAN), (NEW, ""), "")


@pytest.mark.parametrize("first", LOSSES)
@pytest.mark.parametrize("second", LOSSES)
def test_each_parent_has_its_own_grace_period(first: str, second: str) -> None:
    scene = Scene(a="True", lan="True", b="missing")
    scene.lose("lan", first)
    scene.after(200)
    scene.lose("a", second)
    assert "Gateway default/a" in scene.problems
    assert [scene.after(each) for each in (99, 1, 199, 1)] == [(A, LAN), (A, ""), (A, ""), ("", "")]
    assert not scene.context.deletion_delay.awaiting_targets


def test_rejecting_parent_gains_nothing_and_a_restart_gives_it_no_more_time() -> None:
    scene = Scene(a="True", lan="True")
    scene.lose("lan", "rejection")
    scene.gateways["lan"] = gateway("lan", LAN2)
    scene.hostnames.append(OTHER)
    scene.restart()
    assert (scene.after(299), scene.after(0, OTHER), scene.after(1)) == ((A, LAN), (A, ""), (A, ""))
    assert scene.attach(a="True", lan="stale") == (A, "")


@pytest.mark.parametrize("loss", LOSSES)
def test_lost_parent_goes_at_once_where_another_parent_serves_the_name(loss: str) -> None:
    scene = Scene(a="True", b="True", lan="True")
    assert (scene.lose("a", loss), scene.problems) == ((B, LAN), "")
    assert (scene.lose("b", loss), scene.after(299), scene.after(1)) == ((B, LAN), (B, LAN), ("", LAN))


def test_lost_parent_stays_beside_a_parent_of_another_address_family() -> None:
    scene = Scene()
    scene.gateways["b"] = gateway("b", "2001:db8::1")
    scene.attach(a="True", b="True")
    assert (scene.lose("a", "deletion"), scene.after(300)) == ((f"{A} 2001:db8::1", ""), ("2001:db8::1", ""))


def test_lost_dual_stack_parent_leaves_the_name_with_an_ipv4_address() -> None:
    scene = Scene()
    scene.gateways["a"] = gateway("a", A, target=f"{A},2001:db8::1")
    scene.attach(a="True", b="True")
    assert (scene.lose("a", "deletion"), scene.after(300)) == ((f"{A} 2001:db8::1", ""), (B, ""))


def test_parent_with_an_invalid_address_keeps_only_its_own() -> None:
    scene = Scene(a="True", lan="True")
    scene.gateways["lan"] = gateway("lan", "invalid")
    scene.lose("a", "rejection")
    assert "five minutes" in scene.problems
    assert scene.after(999) == ("", LAN)


@pytest.mark.parametrize("status", ["False", "True", *UNDECIDED])
def test_move_in_one_view_has_its_grace_period(status: str) -> None:
    scene = Scene(a="True", lan="True")
    if status == "True":
        scene.lose("b", "address")
    scene.attach(b=status, lan="True")
    assert (scene.after(299), scene.after(1)) == ((A, LAN), ("", LAN))


def test_move_to_a_gateway_that_accepts_only_another_hostname_has_its_grace_period() -> None:
    scene = Scene(a="True")
    scene.hostnames.append(OTHER)
    scene.lose("b", "hostname")
    assert (scene.attach(b="True"), scene.after(299), scene.after(1)) == ((A, ""), (A, ""), ("", ""))


def test_each_view_moves_when_its_own_gateway_is_ready() -> None:
    scene = Scene(a="True", lan="True")
    assert scene.attach(b="missing", lan2="missing") == (A, LAN)
    scene.restart()
    assert scene.attach(b="True", lan2="missing") == (B, LAN)
    assert scene.attach(b="True", lan2="True") == (B, LAN2)


@pytest.mark.parametrize("status", ["True", "stale"])
def test_parent_that_is_removed_without_a_successor_goes_at_once(status: str) -> None:
    assert Scene(a="True", lan="True").attach(lan=status) == ("", LAN)


@pytest.mark.parametrize("hostnames", [[], [OTHER], ["*.example.test"]])
def test_hostname_that_the_route_drops_goes_at_once(hostnames: list[str]) -> None:
    scene = Scene(a="True")
    scene.hostnames = hostnames
    assert scene.after(0) == ("", "")


def test_kept_parents_do_not_exceed_the_limit_on_origins() -> None:
    scene = Scene(a="True")
    names = [f"g{number}" for number in range(MAX_ORIGINS)]
    scene.gateways |= {each: gateway(each) for each in names}
    assert (scene.attach(**dict.fromkeys(names, "True")), scene.after(300)) == ((A, ""), ("", ""))


@pytest.mark.parametrize(
    ("subject", "status", "expected"),
    [("gateway", "False", f"{A} {B}"), ("https", "False", f"{A} {B}"), ("other", "False", B), ("gateway", "True", B)],
)
def test_unprogrammed_parent_ends_no_grace_period(subject: str, status: str, expected: str) -> None:
    scene = Scene(a="True", b="True")
    scene.gateways["b"]["spec"]["listeners"] += [
        LISTENER | {"name": "https"},
        LISTENER | {"name": "other", "hostname": OTHER},
    ]
    report = {"conditions": [{"type": "Programmed", "status": status}]}
    scene.gateways["b"]["status"] |= report if subject == "gateway" else {"listeners": [{"name": subject, **report}]}
    assert (scene.lose("a", "address"), scene.after(300)) == ((expected, ""), (B, ""))
