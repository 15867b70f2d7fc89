"""What the programs of an installation must be allowed to do, by what is switched on (rbac.authorization.k8s.io/v1).

Owns the list, which the chart's roles are held equal to by a test. Never asks whether anybody has a right.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from controllers.api.endpoint import ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_RECORD_SETS
from controllers.api.group import (
    ENDPOINT_SLICES,
    HOSTED_ZONES,
    LEASES,
    NAMESPACES,
    PROVIDERS,
    RECORD_SETS,
    SECRETS,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.apps.endpoint import conversion_api
from controllers.apps.gateway.plan import GATEWAYS, HTTP_ROUTES
from controllers.apps.service.controller import SERVICES
from controllers.manager import LEASE_NAME
from controllers.providers.cloudflare.registration import CLOUDFLARE
from controllers.providers.hosted.registration import HOSTED
from controllers.registry import REGISTRATIONS
from controllers.runtime.recorder import EVENTS
from kube.objects import ResourceRef

WATCH_VERBS: Final = ("list", "watch")
WRITE_VERBS: Final = ("create", "patch", "delete")


@dataclass(frozen=True, slots=True, order=True)
class Permission:
    """One verb on one resource, or on its subresource as in `zones/status`; `namespace` "" means all, `name` "" any object."""

    group: str
    resource: str
    verb: str
    namespace: str = ""
    name: str = ""

    def __str__(self) -> str:
        resource = f"{self.resource}.{self.group}" if self.group else self.resource
        name = f" {self.name}" if self.name else ""
        return f"{self.verb} {resource}{name}{f' in {self.namespace}' if self.namespace else ''}"


@dataclass(frozen=True, slots=True)
class ManagerFeatures:
    """What a manager runs: names of providers, those of them whose conversion it serves, and what it publishes of the cluster."""

    providers: frozenset[str]
    conversion_providers: frozenset[str]
    services: bool
    gateways: bool


def manager_permissions(features: ManagerFeatures, namespace: str) -> frozenset[Permission]:
    """Return what a manager in a namespace needs."""
    return frozenset(_manager_permissions(features, namespace))


def server_permissions(namespace: str = "") -> frozenset[Permission]:
    """Return what a name server needs that serves the zones of one namespace, or of all."""
    read = _permissions(HOSTED_ZONES, ("get", *WATCH_VERBS), namespace=namespace)
    return frozenset({*read, *_permissions(HOSTED_ZONES, ("patch",), "status", namespace=namespace)})


def _manager_permissions(features: ManagerFeatures, namespace: str) -> Iterator[Permission]:
    yield from _core_permissions()
    yield from _permissions(LEASES, ("create",), namespace=namespace)
    yield from _permissions(LEASES, ("get", "update"), namespace=namespace, name=LEASE_NAME)
    if features.services or features.gateways:
        yield from _permissions(ENDPOINT_RECORD_SETS, WRITE_VERBS)
    if features.services:
        yield from _permissions(SERVICES, WATCH_VERBS)
    if features.gateways:
        for ref in (GATEWAYS, HTTP_ROUTES):
            yield from _permissions(ref, WATCH_VERBS)
    if features.providers:
        for ref in (ZONE_CLASSES, ZONE_UNITS):
            yield from _permissions(ref, ("patch",), "status")
    for name in features.providers:
        yield from _provider_permissions(name, namespace)
    for registration in REGISTRATIONS:
        if registration.name in features.conversion_providers and registration.endpoint is not None:
            yield from _permissions(registration.endpoint.resource, ("create",))
    if features.conversion_providers:
        yield from _permissions(
            conversion_api.CONFIG_MAPS,
            ("get", *WATCH_VERBS),
            namespace=conversion_api.AUTH_CONFIG_NAMESPACE,
            name=conversion_api.AUTH_CONFIG_NAME,
        )


def _core_permissions() -> Iterator[Permission]:
    """Yield what every manager needs: it reads claims, and writes their status, ledgers and what endpoints become."""
    for ref in (PROVIDERS, ZONES):
        yield from _permissions(ref, ("get", *WATCH_VERBS))  # admission asks for one that the cache does not have yet
    for ref in (
        ZONE_CLASSES,
        RECORD_WITHDRAWAL_WAIVERS,
        ENDPOINT_RECORD_SETS,
        ENDPOINT_PROVIDER_CAPABILITIES,
        NAMESPACES,
    ):
        yield from _permissions(ref, WATCH_VERBS)
    for ref in (ZONE_UNITS, RECORD_SETS):
        yield from _permissions(ref, (*WATCH_VERBS, *WRITE_VERBS))
    yield from _permissions(RECORD_WITHDRAWALS, (*WATCH_VERBS, "create"))
    yield from _permissions(ZONES, ("patch",))
    for ref in (ZONES, RECORD_SETS, RECORD_WITHDRAWALS, RECORD_WITHDRAWAL_WAIVERS, ENDPOINT_RECORD_SETS):
        yield from _permissions(ref, ("patch",), "status")
    yield from _permissions(EVENTS, ("create", "patch"))


def _provider_permissions(name: str, namespace: str) -> Iterator[Permission]:
    if name == HOSTED.name:
        yield from _permissions(HOSTED_ZONES, ("get", *WATCH_VERBS, *WRITE_VERBS))  # their status is the name servers'
        yield from _permissions(ENDPOINT_SLICES, WATCH_VERBS, namespace=namespace)
        return
    for extension in (
        extension for registration in REGISTRATIONS if registration.name == name for extension in registration.kinds
    ):
        yield from _permissions(extension.kind.ref, WATCH_VERBS)
        yield from _permissions(extension.kind.ref, ("patch",), "status")
    if name == CLOUDFLARE.name:
        yield from _permissions(SECRETS, ("get", *WATCH_VERBS))


def _permissions(
    ref: ResourceRef, verbs: Iterable[str], subresource: str = "", *, namespace: str = "", name: str = ""
) -> Iterator[Permission]:
    resource = f"{ref.plural}/{subresource}" if subresource else ref.plural
    return (Permission(ref.group, resource, verb, namespace, name) for verb in verbs)
