"""The provider's controllers as the manager runs them, and which keys a change of any object concerns.

Owns event mapping and registration only.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, Self

from controllers.core.providercontract.conversion_queue import ConversionQueue
from controllers.providers.cloudflare.config import CloudflareConfig
from controllers.providers.cloudflare.contract import Parameters
from controllers.providers.cloudflare.identity.controller import IdentityReconciler
from controllers.providers.cloudflare.identity.resource import CloudflareIdentity
from controllers.providers.cloudflare.session import AccountRegistry
from controllers.providers.cloudflare.zoneclass.rules import ZoneClassResolver
from controllers.providers.cloudflare.zoneunit.controller import ZoneUnitReconciler
from controllers.providers.cloudflare.zoneunit.state import (
    CLASSES_BY_IDENTITY,
    IDENTITIES_BY_SECRET,
    CloudflareInformers,
)
from controllers.providers.shared.context import ProviderContext
from controllers.providers.shared.controllers import ProviderControllers
from controllers.providers.shared.registration import AttachedProvider
from controllers.runtime.controller import Controller, Watches
from kube.informer import Change
from kube.objects import ObjectKey, ObjectMeta
from kube.ratelimit import KeyedRateLimiter

NAME: Final = "cloudflare"


def attach(config: CloudflareConfig, context: ProviderContext) -> AttachedProvider:
    """Make the provider a part of a manager."""
    informers = CloudflareInformers.create(context)
    return AttachedProvider(
        lambda: CloudflareProvider(context, informers, config), (informers.identities, informers.secrets)
    )


class CloudflareProvider:
    """The three controllers of one leadership; an asynchronous context manager, at whose end connections are closed."""

    def __init__(
        self, provider_context: ProviderContext, informers: CloudflareInformers, config: CloudflareConfig
    ) -> None:
        self._classes = provider_context.informers.zone_classes
        self._informers = informers
        self._accounts = AccountRegistry(self._enqueue_identity_classes)
        rule: ZoneClassResolver = ZoneClassResolver(informers.identities.get)
        self._controllers: ProviderControllers[Parameters] = ProviderControllers(
            NAME,
            provider_context,
            config.binding,
            rule,
            lambda context: ZoneUnitReconciler(context, informers, self._accounts, config),
        )
        reconciler = IdentityReconciler(
            provider_context,
            informers.identities,
            self._accounts,
            KeyedRateLimiter(config.rate_limit, provider_context.clock),
            config,
        )
        self.identities: Controller[ObjectKey] = Controller(f"{NAME}-identity", reconciler.reconcile, workers=2)
        self._reconciler = reconciler
        self._accounts.on_token_rejected = self._recheck_identity
        self._events = Watches()
        self._events.watch(informers.identities, self._keys_for_identity, self.identities)
        self._events.watch(informers.secrets, self._keys_for_secret, self.identities)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._events.close()
        self._controllers.close()
        await self._accounts.close()

    @property
    def controllers(self) -> Sequence[Controller[Any]]:
        return (self.identities, *self._controllers.controllers)

    @property
    def conversions(self) -> ConversionQueue:
        return self._controllers.conversions

    def _keys_for_identity(self, change: Change[CloudflareIdentity]) -> Iterator[ObjectKey]:
        """The identity itself; the classes and zones that use it look again."""
        self._enqueue_identity_classes(change.key)
        yield change.key

    def _keys_for_secret(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        """The identities that name the Secret."""
        yield from (each.key for each in self._informers.identities.by_index(IDENTITIES_BY_SECRET, change.key))

    def _enqueue_identity_classes(self, identity: ObjectKey) -> None:
        for zone_class in self._classes.by_index(CLASSES_BY_IDENTITY, identity):
            self._controllers.enqueue_class(zone_class.key)

    def _recheck_identity(self, identity: ObjectKey) -> None:
        self._reconciler.expire_check(identity)
        self.identities.enqueue(identity)
