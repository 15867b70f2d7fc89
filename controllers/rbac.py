"""The RBAC permissions of the manager and the name server.

The chart's roles are generated from this module, and `dns-api doctor` checks a cluster against it.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_RECORD_SETS
from controllers.api.group import (
    CRDS,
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
from controllers.api.pause import LEASE_NAME
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.update_key import UPDATE_KEYS
from controllers.api.zone_history import ZONE_HISTORIES
from controllers.apps.endpoint.conversion_api import AUTH_CONFIG_NAME, AUTH_CONFIG_NAMESPACE, CONFIG_MAPS
from controllers.apps.registry import SOURCES
from controllers.apps.shared.context import SourceRegistration
from controllers.apps.update.future_signatures import REPLAY_LEASE_NAME
from controllers.manager import UPDATE_LEASE_NAME
from controllers.providers.registration import ProviderRegistration
from controllers.registry import REGISTRATIONS
from controllers.runtime.rbac import OWN_NAMESPACE, READ_VERBS, WATCH_VERBS, WRITE_VERBS, Permission, allow
from controllers.runtime.recorder import EVENTS


@dataclass(frozen=True, slots=True)
class ManagerFeatures:
    """The names of the providers, endpoint conversion APIs and sources that a manager runs."""

    providers: frozenset[str]
    conversion_providers: frozenset[str]
    sources: frozenset[str]
    dnssec_namespace: str = ""


def manager_permissions(features: ManagerFeatures, namespace: str) -> frozenset[Permission]:
    """Return the permissions of a manager that runs in `namespace` with the given features."""
    required = set(core_permissions())
    for provider in REGISTRATIONS:
        if provider.name in features.providers:
            required.update(provider_permissions(provider))
        if provider.name in features.conversion_providers:
            required.update(conversion_permissions(provider))
    for source in SOURCES:
        if source.name in features.sources:
            required.update(source_permissions(source))
    if features.dnssec_namespace:
        required |= dnssec_permissions(features.dnssec_namespace)
    if features.conversion_providers:  # The chart binds the built-in extension-apiserver-authentication-reader Role.
        required |= allow(CONFIG_MAPS, READ_VERBS, namespace=AUTH_CONFIG_NAMESPACE, name=AUTH_CONFIG_NAME)
    return frozenset(
        replace(rule, namespace=namespace) if rule.namespace == OWN_NAMESPACE else rule for rule in required
    )


def dnssec_permissions(namespace: str) -> frozenset[Permission]:
    """Return the manager's permissions in the namespace that holds DNSSEC keys."""
    return allow(SECRETS, (*WATCH_VERBS, "create", "update", "delete"), namespace=namespace)


def server_permissions(namespace: str = "") -> frozenset[Permission]:
    """Return the permissions of a name server that watches `namespace`, or all namespaces if it is empty."""
    read = allow(HOSTED_ZONES, READ_VERBS, namespace=namespace)
    return frozenset({*read, *allow(HOSTED_ZONES, ("patch",), "status", namespace=namespace)})


def update_gateway_permissions() -> Iterator[Permission]:
    """Yield the permissions that the update gateway has wherever it is used. They change no record and read no Secret."""
    for ref in (PROVIDERS, ZONE_CLASSES, ZONES, ZONE_UNITS, RECORD_SETS, NAMESPACES, UPDATE_KEYS):
        yield from allow(ref, WATCH_VERBS)
    for ref in (UPDATE_KEYS, HOSTED_ZONES):
        yield from allow(ref, ("get",))
    yield from allow(UPDATE_KEYS, ("patch",), "status")
    yield from allow(LEASES, ("create",), namespace=OWN_NAMESPACE)
    yield from allow(LEASES, ("get", "update"), namespace=OWN_NAMESPACE, name=UPDATE_LEASE_NAME)
    yield from allow(LEASES, ("get", "patch"), namespace=OWN_NAMESPACE, name=REPLAY_LEASE_NAME)


def update_gateway_opt_in_permissions(namespace: str) -> frozenset[Permission]:
    """Return the update gateway's permissions in a namespace that opts in. The chart limits the Secrets by name."""
    return allow(SECRETS, ("get",), namespace=namespace) | allow(RECORD_SETS, WRITE_VERBS, namespace=namespace)


def core_permissions() -> Iterator[Permission]:
    """Yield the permissions that every manager needs, whichever providers and sources are enabled."""
    for ref in (PROVIDERS, ZONES):
        yield from allow(ref, READ_VERBS)  # Admission uses `get` on a cache miss.
    for ref in (
        ZONE_CLASSES,
        RECORD_WITHDRAWAL_WAIVERS,
        ENDPOINT_RECORD_SETS,
        ENDPOINT_PROVIDER_CAPABILITIES,
        NAMESPACES,
    ):
        yield from allow(ref, WATCH_VERBS)
    for ref in (ZONE_UNITS, RECORD_SETS):
        yield from allow(ref, (*WATCH_VERBS, *WRITE_VERBS))
    yield from allow(RECORD_WITHDRAWALS, (*WATCH_VERBS, "create"))
    yield from allow(ZONES, ("patch",))
    # Deletion protection asks the API server whether a deletion is part of a larger one, because caches may lag.
    yield from allow(NAMESPACES, ("get",))
    yield from allow(CRDS, ("get",), name=f"{RECORD_SETS.plural}.{RECORD_SETS.group}")
    yield from allow(ZONE_HISTORIES, ("get", "create", "patch"))
    for ref in (ZONES, RECORD_SETS, RECORD_WITHDRAWALS, RECORD_WITHDRAWAL_WAIVERS, ENDPOINT_RECORD_SETS):
        yield from allow(ref, ("patch",), "status")
    yield from allow(LEASES, ("create",), namespace=OWN_NAMESPACE)
    yield from allow(LEASES, ("get", "update"), namespace=OWN_NAMESPACE, name=LEASE_NAME)
    yield from allow(EVENTS, ("create", "patch"))


def provider_permissions(provider: ProviderRegistration) -> Iterator[Permission]:
    """Yield the permissions that a provider's controllers need."""
    for ref in (ZONE_CLASSES, ZONE_UNITS):
        yield from allow(ref, ("patch",), "status")
    if provider.identity is not None:
        yield from allow(provider.identity.ref, WATCH_VERBS)
        yield from allow(provider.identity.ref, ("patch",), "status")
    yield from provider.permissions


def conversion_permissions(provider: ProviderRegistration) -> Iterator[Permission]:
    """Yield the permission to call a provider's endpoint conversion API."""
    if provider.endpoint is not None:
        yield from allow(provider.endpoint.resource, ("create",))


def source_permissions(source: SourceRegistration) -> Iterator[Permission]:
    """Yield the permissions that a source's controller needs."""
    yield from allow(ENDPOINT_RECORD_SETS, WRITE_VERBS)
    for ref in source.watches:
        yield from allow(ref, WATCH_VERBS)
    # An object that is deleted together with its CRD keeps its records.
    for ref in source.custom_kinds:
        yield from allow(CRDS, ("get",), name=f"{ref.plural}.{ref.group}")
