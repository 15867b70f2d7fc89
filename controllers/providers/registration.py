"""How a provider is built into the product: one `Registration` for each, made by its package, listed in `controllers.registry`.

Everything else follows from it: options of the commands, definitions and Provider among the manifests, admission of the provider's own
kinds, and what the manager runs.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field, replace
from datetime import datetime
from importlib.util import find_spec
from typing import Any

from controllers.api.endpoint import EndpointConversion
from controllers.core.providercontract.conversion import ConversionClient
from controllers.core.providercontract.conversion_queue import ConversionQueue, Converter, ZoneClassConverter
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ControllerContext, SharedInformers
from controllers.runtime.controller import Channel, Controller
from controllers.runtime.rbac import Permission
from controllers.runtime.recorder import EventRecorder
from kube.client import Client
from kube.informer import Informer
from kube.objects import ObjectKey, ResourceRef
from kube.timestamp import utc_now
from zonemodel.extras import missing_extra_message

FlagValue = str | int | float | bool


@dataclass(frozen=True, slots=True)
class ProviderContext:
    """Given to a provider when it is attached to a manager."""

    client: Client
    informers: SharedInformers
    recorder: EventRecorder
    wall_clock: Callable[[], datetime] = utc_now
    clock: Callable[[], float] = time.monotonic

    def for_controllers(self, binding: ProviderBinding, converter: Converter | None = None) -> ControllerContext:
        """Create the context for one leadership term. `converter` calls the Provider's conversion webhook."""
        converted: Channel[ObjectKey] = Channel()
        classes = ZoneClassConverter(
            ConversionQueue(converter or ConversionClient(), converted.publish), binding.provider
        )
        return ControllerContext(
            self.informers, self.recorder, binding, classes, converted, self.wall_clock, self.clock
        )


@dataclass(frozen=True, slots=True)
class RunningProvider:
    """What the manager runs for a provider during one leadership term."""

    controllers: Sequence[Controller[Any]]
    conversions: ConversionQueue


@dataclass(frozen=True, slots=True)
class AttachedProvider:
    """A provider in a manager's process, leading or not.

    `informers` are its own caches, which run all the time; their indexes are there already. `lead` is called at each beginning of a
    leadership, when all caches are complete; the context is left at its end.
    """

    lead: Callable[[], AbstractAsyncContextManager[RunningProvider]]
    informers: tuple[Informer[Any], ...] = ()


@dataclass(frozen=True, slots=True)
class EnabledProvider:
    """A provider with its configuration. `attach` is called once for each manager, before any cache runs."""

    attach: Callable[[ProviderContext], AttachedProvider]
    kinds: tuple[ExtensionKind, ...] = ()
    endpoint: EndpointConversion | None = None


@dataclass(frozen=True, slots=True)
class ProviderFlag:
    """An option of the provider's own: `--<provider>-<name>` and `<PROVIDER>_<NAME>`, of the type that its default has.

    `name` is in lower case with underscores. One that is `fixed_in_up` is no option of `dns-api up`.
    """

    name: str
    default: FlagValue
    help: str
    manager_only: bool = False


@dataclass(frozen=True, slots=True)
class ProviderOptions:
    """What a provider is told at its start; `namespace` is the manager's, `settings` has a value for each setting by its name.

    `endpoint_conversion` says whether its conversion of endpoints is served.
    """

    namespace: str
    binding: ProviderBinding
    flags: Mapping[str, FlagValue] = field(default_factory=dict)
    endpoint_conversion: bool = True


class MissingLibraryError(Exception):
    """A provider needs a library that is not installed."""


class FlagError(Exception):
    """The value of a setting is not allowed; the message says what was found and what is allowed."""

    def __init__(self, flag: str, message: str) -> None:
        super().__init__(message)
        self.flag = flag


@dataclass(frozen=True, slots=True)
class IdentityKind:
    """A provider's identity resource and its valid reasons, keyed by condition type and status."""

    ref: ResourceRef
    reasons: Mapping[tuple[Any, Any], Iterable[str]]


@dataclass(frozen=True, slots=True)
class ProviderRegistration:
    """One provider.

    `name` stands in options, environment variables and the name of the extra that installs its `libraries`. `title` is what people call
    it. `enabled` says whether the manager runs it unless told otherwise. `endpoint` is how it converts endpoints, if it does.
    `configure` may raise SettingError; it and everything that this object refers to must not import a library that is not always
    there: `EnabledProvider.attach` is the first to do so.
    """

    name: str
    title: str
    binding: ProviderBinding
    provider_manifest: Callable[[], dict[str, Any]]
    configure: Callable[[ProviderOptions], EnabledProvider]
    kinds: tuple[ExtensionKind, ...] = ()
    flags: tuple[ProviderFlag, ...] = ()
    enabled: bool = True
    libraries: tuple[str, ...] = ()
    endpoint: EndpointConversion | None = None
    identity: IdentityKind | None = None
    permissions: frozenset[Permission] = frozenset()
    """RBAC permissions in addition to those on ZoneClasses, ZoneUnits and the identity."""
    egress_ports: tuple[int, ...] = ()
    """TCP ports of the provider's API, which the chart's NetworkPolicy opens."""
    zone_adoption_key: str | None = None
    """The field of a Zone's `spec.adoption` that holds the ID of an existing zone."""
    record_adoption: Mapping[str, Any] | None = None
    """A RecordSet's `spec.adoption`, if records can be adopted without knowing their IDs."""

    def enable(self, options: ProviderOptions) -> EnabledProvider:
        """Return the provider, ready to be attached. Raises MissingLibraryError, SettingError."""
        if any(find_spec(name) is None for name in self.libraries):
            raise MissingLibraryError(missing_extra_message(f"The {self.title} provider is enabled and", self.name))
        enabled = self.configure(options)
        return replace(enabled, endpoint=self.endpoint) if options.endpoint_conversion else enabled
