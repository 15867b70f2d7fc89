"""A seeded sequence of ordinary changes to the applications of a cluster. This module does no I/O."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from itertools import count
from random import Random

from lib.kube.objects import Manifest
from tests.interop.external_dns import workloads as make
from tests.interop.external_dns.workloads import DOMAIN

SECOND_DOMAIN = "example.org"
"""Its apex gets an application only after the switch."""
NAMESPACES = ("shop", "blog", "edge")
SHARED_NAME = f"shared.{DOMAIN}"
"""A weighted name in which another cluster has a member."""
AVOIDED_DIFFERENCES = (
    "One name in several namespaces",
    "New delegations, weighted names that other clusters or namespaces share, and other types at someone else's hostname",
    "Changed type under `upsert-only`",
    "One of several weighted members deleted under `upsert-only`",
)
"""The rows of the reference's table of differences that the sequence stays clear of."""


class Kind(StrEnum):
    INGRESS = "Ingress"
    SERVICE = "Service"
    TXT = "TXT"
    WEIGHTED = "weighted"


class Balancer(StrEnum):
    """The form of a target. At Route 53, an ELB gets aliases."""

    IPV4 = "IPv4"
    DUAL_STACK = "dual-stack"
    ELB = "ELB"
    HOSTNAME = "hostname"


@dataclass(frozen=True, slots=True)
class Application:
    """The objects for one name. `serials` has a number for each weighted member, or one, that makes its target unique."""

    name: str
    hostname: str
    kind: Kind
    namespace: str
    balancer: Balancer
    serials: tuple[int, ...]

    @property
    def manifests(self) -> list[Manifest]:
        return [self._build(index, serial) for index, serial in enumerate(self.serials)]

    def _build(self, index: int, serial: int) -> Manifest:
        key, targets = f"{self.namespace}/{self.name}-{index}", self._targets(serial)
        rules = {"rules": [{"host": self.hostname}]}
        match self.kind:
            case Kind.INGRESS:
                return make.ingress(key, *targets, spec=rules)
            case Kind.SERVICE:
                return make.service(key, *targets, hostname=self.hostname)
            case Kind.TXT:
                return make.endpoint(key, "TXT", f'"token={serial}"', dnsName=self.hostname)
            case Kind.WEIGHTED:
                return make.ingress(key, *targets, spec=rules, set_identifier=f"m{index}", aws_weight=str(10 + index))

    def _targets(self, serial: int) -> list[str]:
        match self.balancer:
            case Balancer.IPV4:
                return [f"192.0.2.{serial}"]
            case Balancer.DUAL_STACK:
                return [f"192.0.2.{serial}", f"2001:db8::{serial}"]
            case Balancer.ELB:
                return [f"web-{serial}.eu-central-1.elb.amazonaws.com"]
            case Balancer.HOSTNAME:
                return [f"lb-{serial}.example.net"]


@dataclass(frozen=True, slots=True)
class Step:
    """Objects to apply, and then objects to delete."""

    title: str
    applied: Sequence[Manifest] = ()
    deleted: Sequence[Manifest] = ()


class Changes:
    """The applications of a cluster. A method that returns a step assumes that it is carried out."""

    def __init__(self, seed: int, *, has_weights: bool, may_change_types: bool) -> None:
        self._random = Random(seed)
        self._has_weights = has_weights
        self._may_change_types = may_change_types
        self._serials = count(1)
        self._installed: dict[str, Application] = {}
        self._removed: dict[str, Application] = {}

    def before_switch(self) -> Iterator[Step]:
        """Yield the first applications, and the deletion of one, whose records may stay."""
        names = [(DOMAIN, Kind.INGRESS), (f"*.apps.{DOMAIN}", Kind.SERVICE), (f"_dmarc.{DOMAIN}", Kind.TXT)]
        names += [(f"{label}.{DOMAIN}", Kind.INGRESS) for label in ("www", "docs", "gone")]
        names += [(f"db.{DOMAIN}", Kind.SERVICE), (f"www.{SECOND_DOMAIN}", Kind.INGRESS)]
        if self._has_weights:
            names += [(f"api.{DOMAIN}", Kind.WEIGHTED), (SHARED_NAME, Kind.WEIGHTED)]
        yield Step("install", [obj for each in names for obj in self._add(*each).applied])
        yield self._delete(next(each for each in self._installed.values() if each.hostname == f"gone.{DOMAIN}"))

    def after_switch(self) -> Iterator[Step]:
        """Yield every kind of change at least once, in a random order and for random applications."""
        names = [(SECOND_DOMAIN, Kind.SERVICE), (f"*.pr-1.{DOMAIN}", Kind.INGRESS), (f"new.{DOMAIN}", Kind.INGRESS)]
        names += [(DOMAIN, Kind.TXT), (f"s1._domainkey.{SECOND_DOMAIN}", Kind.TXT)]
        actions: list[Callable[[], Step]] = [self._delete_any, self._reinstall_any, self._move_any] * 5
        actions += [self._rebalance_any] * 5
        if self._has_weights:
            names.append((f"cdn.{DOMAIN}", Kind.WEIGHTED))
            actions += [self._add_member] * 2
        actions += [partial(self._add, *each) for each in names]
        self._random.shuffle(actions)
        for action in actions:
            yield action()

    def rebalance_all(self) -> Step:
        """Give every application a new target of the same form."""
        changed = [self._install(self._renumber(each)) for each in list(self._installed.values())]
        return Step("change all load balancers", [obj for each in changed for obj in each.manifests])

    @property
    def requested(self) -> set[tuple[str, bool]]:
        """The hostname of each installed application, and whether it is for a TXT record."""
        return {(each.hostname, each.kind is Kind.TXT) for each in self._installed.values()}

    def _add(self, hostname: str, kind: Kind) -> Step:
        serial, namespace = next(self._serials), self._random.choice(NAMESPACES)
        app = Application(f"app-{serial}", hostname, kind, namespace, self._choose_balancer(hostname), (serial,))
        return Step(f"add {kind} {hostname} in {namespace}", self._install(app).manifests)

    def _delete(self, app: Application) -> Step:
        self._removed[app.name] = self._installed.pop(app.name)
        return Step(f"delete {app.kind} {app.hostname}", deleted=app.manifests)

    def _delete_any(self) -> Step:
        return self._delete(self._random.choice(list(self._installed.values())))

    def _reinstall_any(self) -> Step:
        if not self._removed:
            return self._delete_any()
        old = self._removed.pop(self._random.choice(list(self._removed)))
        namespace = old.namespace if old.hostname == SHARED_NAME else self._random.choice(NAMESPACES)
        new = self._install(replace(self._rebalance(old), namespace=namespace))
        return Step(f"reinstall {old.kind} {old.hostname} of {old.namespace} in {namespace}", new.manifests)

    def _move_any(self) -> Step:
        old = self._random.choice([each for each in self._installed.values() if each.hostname != SHARED_NAME])
        namespace = self._random.choice([each for each in NAMESPACES if each != old.namespace])
        new = self._install(replace(self._rebalance(old), namespace=namespace))
        return Step(f"move {old.kind} {old.hostname} from {old.namespace} to {namespace}", new.manifests, old.manifests)

    def _rebalance_any(self) -> Step:
        old = self._random.choice(list(self._installed.values()))
        new = self._install(self._rebalance(old))
        return Step(f"change the target of {old.kind} {old.hostname}", new.manifests)

    def _add_member(self) -> Step:
        weighted = [each for each in self._installed.values() if each.kind is Kind.WEIGHTED]
        if not weighted:
            return self._add(f"weighted-{next(self._serials)}.{DOMAIN}", Kind.WEIGHTED)
        old = self._random.choice(weighted)
        new = self._install(replace(old, serials=(*old.serials, next(self._serials))))
        return Step(f"add a member to {old.hostname}", new.manifests)

    def _install(self, app: Application) -> Application:
        self._installed[app.name] = app
        return app

    def _renumber(self, app: Application) -> Application:
        return replace(app, serials=tuple(next(self._serials) for _ in app.serials))

    def _rebalance(self, app: Application) -> Application:
        balancer = self._choose_balancer(app.hostname) if self._may_change_types else app.balancer
        return replace(self._renumber(app), balancer=balancer)

    def _choose_balancer(self, hostname: str) -> Balancer:
        if hostname == SHARED_NAME:
            return Balancer.IPV4  # Like the member of the other cluster.
        if hostname in (DOMAIN, SECOND_DOMAIN):
            return self._random.choice([Balancer.IPV4, Balancer.DUAL_STACK])  # An apex has other types beside it.
        return self._random.choice(list(Balancer))
