"""Test harness that runs one ZoneUnit reconciler with a simulated API server, core controller and clock."""

import copy
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime, timedelta
from functools import partial
from typing import Any, cast

from controllers.api.group import CORE_FINALIZER, PROVIDER_FINALIZER, PROVIDERS, ZONE_UNITS
from controllers.api.provider import Provider, parse_provider
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from controllers.providers.registration import ProviderContext
from controllers.providers.route53.backend import describe_provider
from controllers.providers.route53.config import Intervals, Route53Config
from controllers.providers.route53.contract import provider_manifest
from controllers.providers.route53.identity.resource import Route53Identity, parse_identity
from controllers.providers.route53.session import SessionCache
from controllers.providers.shared.context import CLASS_INDEX, DOMAIN_INDEX, ZONE_INDEX, SharedInformers
from controllers.providers.shared.lifecycle.reconciler import Lifecycle
from controllers.runtime.recorder import EventRecorder
from controllers.runtime.writes import send_patches
from dns_api.standalone.patch.json_patch import json_patch
from dns_api.standalone.status import ApiError
from lib.base import system
from lib.base.ratelimit import KeyedRateLimiter, RateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.errors import Invalid
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey
from tests.controllers.providers.route53 import harness
from tests.controllers.providers.route53.fake.server import FakeAws

KEY = ObjectKey(harness.TEAM, "zone")
INTERVALS = Intervals(change_poll_s=1.0, rejection_retry_s=60.0, retry_s=1.0, max_retry_s=10.0, outage_s=1.0)
CREATED = "2026-01-01T00:00:00Z"

type Object = dict[str, Any]


def item(owner: str, address: str, *, generation: int = 1) -> Object:
    """Build a ZoneUnit item of type A whose RecordSet is named `owner`."""
    return {
        "recordSetNamespace": harness.TEAM,
        "recordSetName": owner,
        "observedGeneration": generation,
        "name": owner,
        "type": "A",
        "ttl": 60,
        "a": {"addresses": [address]},
    }


class InMemoryHarness:
    """A single ZoneUnit and its reconciler. Use it inside `running()`."""

    def __init__(self, aws: FakeAws, **parameters: Any) -> None:
        self.domain = harness.DOMAIN
        self.released = False
        self.events: list[tuple[str, str, str]] = []
        self._aws = aws
        self._generations: dict[str, int] = {}
        self._ahead_s = 0.0
        self._class = parse_zone_class(_ready(harness.zone_class(**parameters), ("Accepted", "Accepted")))
        self._identity = parse_identity(_ready(harness.identity(), ("Accepted", "Accepted"), ("Ready", "Ready")))
        self._provider = parse_provider({**provider_manifest(), "apiVersion": PROVIDERS.api_version})
        self.unit: Object = {
            "apiVersion": ZONE_UNITS.api_version,
            "kind": ZONE_UNITS.kind,
            "metadata": {
                "namespace": KEY.namespace,
                "name": KEY.name,
                "uid": "unit",
                "generation": 1,
                "resourceVersion": "1",
                "finalizers": [CORE_FINALIZER],
                "annotations": {},
                "creationTimestamp": CREATED,
            },
            "spec": {
                "provider": harness.PROVIDER,
                "zone": {
                    "ref": {"namespace": KEY.namespace, "name": KEY.name},
                    "observedGeneration": 1,
                    "domainName": self.domain,
                    "zoneClassRef": {"namespace": harness.TEAM, "name": "class"},
                },
                "part": 0,
                "recordSets": [],
            },
            "status": {},
        }

    @contextmanager
    def running(self) -> Iterator[None]:
        """Start the worker threads and the reconciler."""
        with ThreadPoolExecutor(4) as self._threads:
            self.restart()
            yield

    def restart(self) -> None:
        """Replace the reconciler, keeping only the ZoneUnit."""
        informers = SharedInformers(
            providers=cast("Informer[Provider]", _Cache(lambda _: self._provider)),
            zone_classes=cast("Informer[ZoneClass]", _Cache(lambda _: self._class)),
            zone_units=cast("Informer[ZoneUnit]", _Cache(lambda _: self._parsed(), self._index)),
        )
        context = ProviderContext(
            cast("Client", self), informers, cast("EventRecorder", _Recorder(self.events)), self.wall_clock, self.clock
        )
        binding = Route53Config().binding
        controller_context = context.for_controllers(binding)
        identities: Callable[[ObjectKey], Route53Identity | None] = lambda _: self._identity  # noqa: E731
        sessions, limiters = SessionCache(self._aws.url, self.wall_clock), _NoopLimiters(RateLimitPolicy(2000.0))
        provider = describe_provider(identities, sessions, limiters, self._threads, INTERVALS, self.clock)
        self._reconciler = Lifecycle(provider, controller_context, partial(send_patches, context.client))

    def clock(self) -> float:
        return system.monotonic() + self._ahead_s

    def wall_clock(self) -> datetime:
        return utc_now() + timedelta(seconds=self._ahead_s)

    def fqdn(self, owner: str) -> str:
        name = f"{owner}.{self.domain}." if owner != "@" else f"{self.domain}."
        return name.replace("*", "\\052")

    def put(self, entry: Object) -> None:
        """Add or update an item, unless it is being deleted."""
        key = entry["recordSetName"]
        known = self._item(key)
        if known is not None and known.get("deletionRequested"):
            return
        generation = self._generations.get(key, 0) + 1
        self._generations[key] = generation
        others = [each for each in self._items if each["recordSetName"] != key]
        self._compose([*others, {**entry, "observedGeneration": generation}])

    def request_deletion(self, owner: str) -> None:
        if self._item(owner) is not None:
            self._compose(
                [
                    {**each, "deletionRequested": True} if each["recordSetName"] == owner else each
                    for each in self._items
                ]
            )

    def delete(self) -> None:
        """Mark the ZoneUnit as terminating."""
        self.unit["metadata"]["deletionTimestamp"] = CREATED
        self._bump_version(generation=True)
        self.released = PROVIDER_FINALIZER not in self.unit["metadata"]["finalizers"]

    def desired(self) -> dict[str, list[str]]:
        """Return the desired addresses by name."""
        return {
            self.fqdn(each["name"]): each["a"]["addresses"] for each in self._items if not each.get("deletionRequested")
        }

    def is_owned(self, owner: str) -> bool:
        """Return whether the provider state records confirmed ownership of the record set."""
        for entry in self.unit["status"].get("recordSets", ()):
            if entry["recordSetName"] == owner:
                state = entry.get("provider", {}).get("state")
                return state is not None and "intent" not in state
        return False

    async def reconcile(self) -> None:
        """Reconcile once, prune deleted items as core would, and advance the clock towards the requeue time."""
        requeue = await self._reconciler.reconcile(KEY)
        self._prune_deleted()
        if requeue is not None:
            self._ahead_s += min(requeue.after_s, 60.0)

    async def reconcile_until(self, predicate: Callable[[], bool], rounds: int) -> None:
        for _ in range(rounds):
            if predicate():
                return
            await self.reconcile()
        raise AssertionError(f"condition not met after {rounds} reconciles: {self.unit['status']}")

    async def reconcile_until_programmed(self, rounds: int) -> None:
        await self.reconcile_until(self._is_programmed, rounds)

    async def request_reconcile(self) -> None:
        """Change the reconcile-request annotation and reconcile."""
        annotations = self.unit["metadata"]["annotations"]
        annotations["dns.appthrust.io/reconcile-request"] = str(len(annotations)) + str(self.clock())
        self._bump_version()
        await self.reconcile()

    # The subset of the API client that the reconciler uses.

    async def patch_json(
        self,
        ref: object,
        ops: Sequence[Mapping[str, Any]],
        *,
        name: str,
        namespace: str,
        subresource: str | None = None,
    ) -> Object:
        try:
            patched = json_patch(copy.deepcopy(self.unit), [dict(each) for each in ops])
        except ApiError as error:
            raise Invalid(str(error)) from error
        if subresource == "status":
            self.unit["status"] = patched["status"]
        else:
            self.unit["metadata"]["finalizers"] = patched["metadata"]["finalizers"]
        self._bump_version()
        self.released = "deletionTimestamp" in self.unit["metadata"] and (
            PROVIDER_FINALIZER not in self.unit["metadata"]["finalizers"]
        )
        return self.unit

    @property
    def _items(self) -> list[Object]:
        found: list[Object] = self.unit["spec"]["recordSets"]
        return found

    def _item(self, key: str) -> Object | None:
        return next((each for each in self._items if each["recordSetName"] == key), None)

    def _compose(self, items: list[Object]) -> None:
        if items != self._items:
            self.unit["spec"] = {**self.unit["spec"], "recordSets": items}
            self._bump_version(generation=True)

    def _bump_version(self, *, generation: bool = False) -> None:
        metadata = self.unit["metadata"]
        metadata["resourceVersion"] = str(int(metadata["resourceVersion"]) + 1)
        if generation:
            metadata["generation"] += 1

    def _prune_deleted(self) -> None:
        results = self.unit["status"].get("recordSets", ())
        deleted = {each["recordSetName"] for each in results if each.get("deletionCompleted")}
        self._compose(
            [each for each in self._items if not each.get("deletionRequested") or each["recordSetName"] not in deleted]
        )

    def _is_programmed(self) -> bool:
        status = self.unit["status"]
        if status.get("observedGeneration") != self.unit["metadata"]["generation"]:
            return False
        results = [status.get("zone", {}), *status.get("recordSets", ())]
        conditions = [
            each for result in results for each in result.get("conditions", ()) if each["type"] == "Programmed"
        ]
        return len(conditions) == len(results) == len(self._items) + 1 and all(
            each["status"] == "True" for each in conditions
        )

    def _parsed(self) -> ZoneUnit:
        return parse_zone_unit(copy.deepcopy(self.unit))

    def _index(self, name: str, value: object) -> list[ZoneUnit]:
        assert name in {ZONE_INDEX, CLASS_INDEX, DOMAIN_INDEX}
        return [self._parsed()]


class _Cache:
    def __init__(
        self, get: Callable[[ObjectKey], Any], index: Callable[[str, object], list[Any]] | None = None
    ) -> None:
        self.get = get
        self.by_index = index


class _Recorder:
    def __init__(self, events: list[tuple[str, str, str]]) -> None:
        self._events = events

    def event(self, regarding: Any, type: str, reason: str, message: str, related: object = None) -> None:  # noqa: A002
        self._events.append((regarding.name, reason, message))

    def step_event(self, regarding: Any, reason: str, message: str, related: object = None) -> None:
        self.event(regarding, "Normal", reason, message, related)


class _NoopLimiter(RateLimiter):
    async def acquire(self) -> None:
        return


class _NoopLimiters(KeyedRateLimiter):
    def for_key(self, key: object) -> RateLimiter:
        return _NoopLimiter(self.policy)


def _ready(manifest: Object, *conditions: tuple[str, str]) -> Object:
    """Add metadata and True conditions to a manifest."""
    found = [
        {"type": kind, "status": "True", "reason": reason, "observedGeneration": 1, "lastTransitionTime": CREATED}
        for kind, reason in conditions
    ]
    metadata = {"namespace": harness.TEAM, "uid": manifest["kind"], "generation": 1, **manifest["metadata"]}
    return {**manifest, "metadata": metadata, "status": {"conditions": found, "observedGeneration": 1}}
