"""The provider's controllers as the manager runs them, and which classes and zones a change of an identity concerns.

Owns event mapping, worker threads and sessions of one leadership.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final, Self

from controllers.core.providercontract.conversion_queue import ConversionQueue, Converter
from controllers.providers.route53.config import Route53Config
from controllers.providers.route53.identity.controller import IdentityReconciler
from controllers.providers.route53.identity.resource import ACCEPTED_TYPE, Route53Identity
from controllers.providers.route53.session import SessionCache
from controllers.providers.route53.zoneclass.rules import ZoneClassResolver
from controllers.providers.route53.zoneunit.controller import AwsClientFactory, ZoneUnitReconciler
from controllers.providers.shared.api import READY, current_condition
from controllers.providers.shared.context import ControllerContext, ProviderContext
from controllers.providers.shared.controllers import ProviderControllers
from controllers.runtime.controller import Controller, Watches
from kube.informer import Change, Informer
from kube.objects import ObjectKey
from kube.ratelimit import KeyedRateLimiter, RateLimitPolicy

THREADS: Final = 16
UNIT_WORKERS: Final = 8
IDENTITY_WORKERS: Final = 4


class Route53Provider:
    """All three controllers; `controllers` and `conversions` are what the manager runs while it leads."""

    def __init__(
        self,
        context: ProviderContext,
        identities: Informer[Route53Identity],
        config: Route53Config,
        *,
        converter: Converter | None = None,
    ) -> None:
        self._shared = context.informers
        self._executor = ThreadPoolExecutor(THREADS, thread_name_prefix="route53")
        sessions = SessionCache(config.endpoint_url, context.wall_clock)
        self._clients = AwsClientFactory(
            sessions, KeyedRateLimiter(RateLimitPolicy(config.requests_per_s), context.clock), self._executor
        )
        self._config = config
        self._rule = ZoneClassResolver(identities.get)
        self._controllers = ProviderControllers(
            "route53",
            context,
            config.binding,
            self._rule,
            self._make_reconciler,
            converter=converter,
            workers=UNIT_WORKERS,
        )
        reconciler = IdentityReconciler(context, identities, config, sessions, self._executor)
        self.identities: Controller[ObjectKey] = Controller(
            "route53-identity", reconciler.reconcile, workers=IDENTITY_WORKERS
        )
        self._events = Watches()
        self._events.watch(identities, self._keys_for_identity, self.identities)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._events.close()
        self._controllers.close()
        # A request that hangs in a thread ends by its own time limit; leadership does not wait for it.
        self._executor.shutdown(wait=False, cancel_futures=True)

    @property
    def controllers(self) -> Sequence[Controller[Any]]:
        return (self.identities, *self._controllers.controllers)

    @property
    def conversions(self) -> ConversionQueue:
        return self._controllers.conversions

    def _keys_for_identity(self, change: Change[Route53Identity]) -> Iterator[ObjectKey]:
        """The identity itself; its classes and their zones too, when it means something else to them."""
        if change.old is None or change.new is None or _identity_state(change.old) != _identity_state(change.new):
            for key, zone_class in self._shared.zone_classes.items():
                ref = zone_class.spec.identity_ref
                if ref is not None and ObjectKey(key.namespace, ref.name) == change.key:
                    self._controllers.enqueue_class(key)
        yield change.key

    def _make_reconciler(self, context: ControllerContext) -> ZoneUnitReconciler:
        return ZoneUnitReconciler(context, self._rule, self._clients, self._config.intervals)


def _identity_state(identity: Route53Identity) -> tuple[object, ...]:
    accepted, ready = current_condition(identity, ACCEPTED_TYPE), current_condition(identity, READY)
    return (
        identity.meta.generation,
        accepted.status if accepted is not None else None,
        ready.status if ready is not None else None,
    )
