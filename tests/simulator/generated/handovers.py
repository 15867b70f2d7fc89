"""Moves hostnames from Ingresses and Services to routes, in views with random selectors.

Each step takes a new hostname through a whole move. After each change, the answers and the warning `HandoverUnsafe`
must be those of `handover_model`.
"""

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Final

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.runtime.recorder import EVENTS
from tests.simulator import faults
from tests.simulator.cluster import Cluster, Features, Object
from tests.simulator.exact.installation import OUTSIDE_PROVIDERS
from tests.simulator.exact.run import PROMPT_S, QUIET_S, BrokenPromiseError
from tests.simulator.generated.coverage import Situation
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.handover_model import ALL, ROUTE, Hostname, Selector, Settings, Source
from tests.simulator.paths import HOSTNAMES
from tests.simulator.site import HOSTED, PLATFORM, SHOP, Site, View, create_namespaces, only
from tests.support.events import is_shown_for
from tests.support.gateway_move import EDGE, gateway, ingress, route, without
from tests.support.objects import new_namespace

PROMISE: Final = "unsafe_handover_is_announced"
_REASON: Final = "HandoverUnsafe"
_GATEWAY_ADDRESSES: Final = {"public": "198.18.0.1", "internal": "198.18.0.2"}
_INGRESS_ADDRESS, _SERVICE_ADDRESS = "198.18.0.3", "198.18.0.4"
_PUBLIC_INGRESSES: Final = Selector("Ingress", "public")
_SELECTORS: Final = {
    ALL: 2.0,
    _PUBLIC_INGRESSES: 3.0,
    Selector("Ingress", "internal"): 1.0,
    Selector("Ingress"): 1.0,
    Selector("Service"): 1.0,
    Selector(ROUTE, "public"): 2.0,
    Selector(ROUTE, "internal"): 1.0,
    Selector(ROUTE): 1.0,
}
"""The selectors that are drawn, with their weights."""
_ZONE_IN_MESSAGE: Final = re.compile(rf"Zone {PLATFORM}/([a-z-]+)")


@dataclass(frozen=True, slots=True)
class Installation:
    """A public Zone at `provider`, and perhaps an internal view."""

    provider: str
    has_view: bool

    @property
    def features(self) -> Features:
        providers = () if self.provider == HOSTED else (self.provider,)
        return Features(providers, frozenset({"service", "ingress", "gateway"}))


def draw_installation(dice: Dice) -> Installation:
    return Installation(dice.pick("provider", (HOSTED, *OUTSIDE_PROVIDERS)), dice.chance("view", 0.75))


class Handovers:
    """One cluster, and the model of the hostname that is being moved.

    Attributes:
        situations: How often each situation was checked.
        cleanup: What ends with the run.
    """

    def __init__(self, cluster: Cluster, installation: Installation) -> None:
        self.transcript: list[str] = []
        self.situations: Counter[Situation] = Counter()
        self.cleanup = ExitStack()
        self._cluster = cluster
        self._installation = installation
        self._site = Site(cluster, "example", installation.provider, internal=installation.has_view)
        self._model = Hostname()
        self._label = ""
        self._resolving: list[View] = []
        """The views that answered for the hostname at the last check."""
        self._interrupted: set[str] = set()
        """The Zones of those views that have had no answer at some time since then."""
        self._warned: set[str] = set()
        """The routes for which the model has expected a warning at any time."""

    def set_up(self) -> None:
        cluster = self._cluster
        self._note(f"handovers in {self._installation}")
        create_namespaces(cluster)
        cluster.apply(new_namespace(EDGE))
        self._site.create()
        if self._site.internal is not None:
            # Copies of the public records would hide that the view has lost its own.
            cluster.patch(self._site.internal.zone(), {"spec": {"include": None}})
        for name, address in _GATEWAY_ADDRESSES.items():
            self._create(gateway(address, name))
        cluster.zone_listeners.append(self._look_for_gaps)
        for provider in cluster.backends:
            self.cleanup.enter_context(faults.after_provider_write(cluster, provider, self._look_for_gaps))

    def take_step(self, dice: Dice, number: int) -> None:
        """Move one hostname. Raises BrokenPromiseError."""
        self._label = f"host-{number}"
        self._note(f"step {number}: hand over {self._hostname}")
        for view in self._site.views:
            self._edit_zone(view, dice.about("first settings"))
        self._cluster.world.sleep(2.0)  # The watch of the Zones can lag behind those of the sources.

        waiting = _draw_sources(dice, self._label)
        while waiting:
            source = dice.pick("next source", waiting)
            waiting.remove(source)
            self._add(source)
        if dice.chance("edit", 0.5):
            views = {each.name: each for each in self._site.views}
            self._edit_zone(views[dice.pick("Zone", views)], dice.about("edit"))
            self._check()

        self._count_handover()
        for source in self._model.other_sources:
            self._release(source, dice.about(source.name))
        for source in self._model.routes:
            self._model.sources.remove(source)
            self._cluster.delete(self._manifest_of(source))
        self._check()

    # Changes

    @property
    def _hostname(self) -> str:
        return f"{self._label}.{self._site.domain}"

    def _note(self, text: str) -> None:
        self.transcript.append(f"{self._cluster.world.now:.3f} {text}")

    def _edit_zone(self, view: View, dice: Dice) -> None:
        # Two Zones without selectors would be ambiguous, so the internal view always has some.
        settings = _draw_settings(dice.about(view.name), needs_selectors=view is self._site.internal)
        self._note(f"  set the Zone {view.name} to {settings}")
        self._model.zones[view.name] = settings
        grants = [{"namespaces": {"from": "All"}}]
        self._cluster.patch(view.zone(), {"spec": {"allowedRecordSets": grants, "sources": _format_settings(settings)}})

    def _add(self, source: Source) -> None:
        self._note(f"  create {source}")
        self._model.sources.append(source)
        self._create(self._manifest_of(source))
        self._check()

    def _release(self, source: Source, dice: Dice) -> None:
        """Let a source give up the hostname, in one of the ways that the guide describes."""
        manifest = self._manifest_of(source)
        self._model.sources.remove(source)
        if source.kind == "Ingress" and dice.chance("annotate", 0.5):
            self._note(f"  annotate {source.name} with controller: none")
            annotations = {"external-dns.kubernetes.io/controller": "none"}
            self._cluster.patch(manifest, {"metadata": {"annotations": annotations}})
        else:
            self._note(f"  delete {source.name}")
            self._cluster.delete(manifest)
        self._check()

    def _create(self, manifest: Object) -> None:
        self._cluster.apply(without(manifest, "status"))
        self._cluster.apply(without(manifest, "spec"), subresource="status")

    def _manifest_of(self, source: Source) -> Object:
        metadata = {"namespace": SHOP, "name": source.name}
        if source.is_route:
            assert source.traffic is not None
            return route(metadata, self._hostname, gateways=(source.traffic,))
        if source.kind == "Ingress":
            manifest = ingress(metadata, self._hostname, address=source.address)
            manifest["spec"]["ingressClassName"] = source.traffic
            return manifest
        return {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata | {"annotations": {HOSTNAMES: self._hostname}},
            "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]},
            "status": {"loadBalancer": {"ingress": [{"ip": source.address}]}},
        }

    def _confirm_frozen_names(self) -> None:
        """An edit that leaves a source out freezes its records. The model has only the state after the confirmation."""
        for view in self._site.views:
            if self._has_frozen_names(view):
                self._note(f"  confirm the removal from {view.name}")
                self._cluster.cli.run("zone", "confirm", f"{PLATFORM}/{view.name}", "--yes", "--no-wait")

    # Checks

    def _count_handover(self) -> None:
        model = self._model
        if not any(map(model.publishes_other_source, model.zones)):
            return  # No Zone has anything to hand over.
        if any(model.zones_in_warning(each) for each in model.routes):
            self.situations[Situation.UNSAFE_HANDOVER] += 1
        elif any(model.serves_only_other_views(each) for each in model.routes):
            self.situations[Situation.ROUTE_IN_OTHER_VIEW] += 1
        else:
            self.situations[Situation.SAFE_HANDOVER] += 1

    def _check(self) -> None:
        """Wait until the answers and the warnings are those of the model. Raises BrokenPromiseError."""
        world = self._cluster.world
        self._warned.update(each.name for each in self._model.routes if self._model.zones_in_warning(each))
        deadline = world.now + PROMPT_S + world.propagation_s
        while True:
            world.sleep(QUIET_S)
            problem = next(self._problems(), None)
            if problem is None and not any(map(self._has_frozen_names, self._site.views)):
                break
            if world.now > deadline:
                raise BrokenPromiseError(problem or "change_has_its_exact_result: a Zone still has frozen names")
            self._confirm_frozen_names()

        self._resolving = [each for each in self._site.views if self._model.addresses_in(each.name)]
        for view in self._resolving:
            if view.name in self._interrupted:
                raise BrokenPromiseError(f"requested_name_resolves: {self._hostname} had a gap in {view.name}")
        self._interrupted.clear()
        if errors := world.logged_errors():
            raise BrokenPromiseError(f"nothing_crashes: {errors}")

    def _has_frozen_names(self, view: View) -> bool:
        return "blockedChange" in (self._cluster.get(view.zone()) or {})["status"]

    def _look_for_gaps(self, *_cause: object) -> None:
        self._interrupted.update(each.name for each in self._resolving if frozenset() in each.answers(self._label))

    def _problems(self) -> Iterator[str]:
        for view in self._site.views:
            found, expected = view.answers(self._label), only(*self._model.addresses_in(view.name))
            if found != expected:
                yield f"change_has_its_exact_result: {view.name} has {found} for {self._hostname}, and not {expected}"
        for source in self._model.sources:
            expected_zones = self._model.zones_in_warning(source) if source.is_route else set()
            for problem in self._wrong_warnings(source, expected_zones):
                yield f"{PROMISE}: {source.name} {problem}"

    def _wrong_warnings(self, source: Source, expected_zones: set[str]) -> Iterator[str]:
        """Compare the status and the Events of a source with the Zones that its warning must name."""
        publication = self._publication_of(source)
        has_warning = publication.get("reason") == _REASON
        named_zones = set(_ZONE_IN_MESSAGE.findall(publication["message"])) if has_warning else set()
        if has_warning != bool(expected_zones) or named_zones != expected_zones:
            yield f"must be warned of the Zones {sorted(expected_zones)}, but its status is {publication}"

        stored = self._cluster.get(self._manifest_of(source)) or {}
        events = [each for each in self._cluster.list(EVENTS) if is_shown_for(each, stored)]
        warnings = [each["message"] for each in events if each["type"] == "Warning" and _REASON in each["message"]]
        if has_warning and not any(publication["message"] in each for each in warnings):
            yield f"has no warning Event for its status {publication}"
        if warnings and source.name not in self._warned:
            yield f"was never unsafe, but has the Events {warnings}"

    def _publication_of(self, source: Source) -> Object:
        """Return the state of the hostname in a source's EndpointRecordSet. It is empty if there is none."""
        for endpoint in self._cluster.list(ENDPOINT_RECORD_SETS):
            if source.name in endpoint["metadata"]["name"]:
                for entry in endpoint.get("status", {}).get("hostnames", ()):
                    return dict(entry.get("publication", {}))
        return {}


def _draw_sources(dice: Dice, label: str) -> list[Source]:
    """Return at least one route, and at least one source of another kind."""
    # Sometimes one proxy serves both the Ingress and a Gateway.
    ingress_address = _GATEWAY_ADDRESSES["public"] if dice.chance("one proxy", 0.15) else _INGRESS_ADDRESS
    ingress_class = dice.pick_weighted("class", {"public": 3, "internal": 1})
    an_ingress = Source(f"{label}-ingress", "Ingress", ingress_class, ingress_address)
    a_service = Source(f"{label}-service", "Service", None, _SERVICE_ADDRESS)
    others = dice.pick_weighted("other kinds", {(an_ingress,): 4, (a_service,): 1, (an_ingress, a_service): 1})
    gateways = dice.pick_weighted("Gateways", {("public",): 3, ("internal",): 2, ("public", "internal"): 1})
    routes = [Source(f"{label}-{each}", ROUTE, each, _GATEWAY_ADDRESSES[each]) for each in gateways]
    return [*others, *routes]


def _draw_settings(dice: Dice, *, needs_selectors: bool) -> Settings:
    excluded_address = None
    if dice.chance("exclude", 0.2):
        excluded_address = dice.pick("address", (*_GATEWAY_ADDRESSES.values(), _INGRESS_ADDRESS))
    if not needs_selectors and dice.chance("no selectors", 0.3):
        return Settings(excluded_address=excluded_address)
    select = [dice.pick_weighted("selector", _SELECTORS)]
    # Before a move, a Zone typically selects the class of its Ingresses.
    if _PUBLIC_INGRESSES not in select and dice.chance("public Ingresses", 0.5):
        select.append(_PUBLIC_INGRESSES)
    fallback = (dice.pick_weighted("fallback", _SELECTORS),) if dice.chance("has fallback", 0.25) else ()
    return Settings(tuple(select), fallback, excluded_address)


def _format_settings(settings: Settings) -> Object:
    """Return a merge patch for `spec.sources`, in which None removes a field."""
    return {
        "select": [_format_selector(each) for each in settings.select] or None,
        "fallback": [_format_selector(each) for each in settings.fallback] or None,
        "excludeNetworks": [f"{settings.excluded_address}/32"] if settings.excluded_address else None,
    }


def _format_selector(selector: Selector) -> Object:
    if selector == ALL:
        return {}
    if selector.traffic is None:
        return {"kinds": [selector.kind]}
    if selector.kind == ROUTE:
        return {"gateways": [{"namespace": EDGE, "name": selector.traffic}]}
    return {"ingressClasses": [selector.traffic]}
