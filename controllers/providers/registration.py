"""Types for registering a provider in `controllers.registry`.

CLI flags, CRDs, admission and the manager's controllers are all derived from each `ProviderRegistration`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field, replace
from datetime import datetime
from importlib.util import find_spec
from typing import Any

from controllers.api.endpoint import EndpointConversion
from controllers.api.zone_history import Revert
from controllers.core.providercontract.conversion import ConversionClient
from controllers.core.providercontract.conversion_queue import ConversionQueue, Converter, ZoneClassConverter
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ControllerContext, SharedInformers
from controllers.providers.shared.health.monitor import HealthMonitor
from controllers.providers.shared.health.tracker import ProviderHealth
from controllers.providers.shared.record_style import RecordStyle
from controllers.runtime.controller import Channel, Controller
from controllers.runtime.rbac import Permission
from controllers.runtime.recorder import EventRecorder
from lib.base import system
from lib.base.extras import missing_extra_message
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ResourceRef

type FlagValue = str | int | float | bool


@dataclass(frozen=True, slots=True)
class ProviderContext:
    """Dependencies that the manager passes to a provider."""

    client: Client
    informers: SharedInformers
    recorder: EventRecorder
    wall_clock: Callable[[], datetime] = utc_now
    clock: Callable[[], float] = system.monotonic
    health: HealthMonitor = field(default_factory=HealthMonitor)
    is_absent: Callable[[str], bool] = lambda _: False
    reverts: Channel[tuple[ObjectKey, Revert]] = field(default_factory=Channel)

    def for_controllers(self, binding: ProviderBinding, converter: Converter | None = None) -> ControllerContext:
        """Create the context for one leadership term. `converter` calls the Provider's conversion webhook."""
        converted: Channel[ObjectKey] = Channel()
        classes = ZoneClassConverter(
            ConversionQueue(converter or ConversionClient(), converted.publish), binding.provider
        )
        return ControllerContext(
            self.informers,
            self.recorder,
            binding,
            classes,
            converted,
            self.wall_clock,
            self.clock,
            ProviderHealth(self.health),
            self.is_absent,
            self.reverts,
        )


@dataclass(frozen=True, slots=True)
class RunningProvider:
    """A provider's controllers and conversion queue for one leadership term."""

    controllers: Sequence[Controller[Any]]
    conversions: ConversionQueue


@dataclass(frozen=True, slots=True)
class AttachedProvider:
    """A provider attached to a manager.

    `informers` run on every replica. The `lead` context is entered once the manager is the leader and its caches
    have synced, and is exited when leadership ends.
    """

    lead: Callable[[], AbstractAsyncContextManager[RunningProvider]]
    informers: tuple[Informer[Any], ...] = ()


@dataclass(frozen=True, slots=True)
class EnabledProvider:
    """A configured provider. `attach` is called once per manager, before informers start."""

    attach: Callable[[ProviderContext], AttachedProvider]
    kinds: tuple[ExtensionKind, ...] = ()
    endpoint: EndpointConversion | None = None
    local_endpoint: EndpointConversion | None = None
    """Set instead of `endpoint` if the conversion API is switched off. The manager then converts in its own process."""
    name: str = ""
    """The name of its registration, which `ProviderRegistration.enable` fills in."""


@dataclass(frozen=True, slots=True)
class ProviderFlag:
    """A provider-specific flag, exposed as `--<provider>-<name>` and the variable `<PROVIDER>_<NAME>`.

    `name` is snake_case, and the type of `default` is the flag's type. `manager_only` omits it from `dns-api up`.
    """

    name: str
    default: FlagValue
    help: str
    manager_only: bool = False
    up_value: str = ""
    """Replaces the default of a `manager_only` flag in `dns-api up`."""


@dataclass(frozen=True, slots=True)
class ProviderOptions:
    """Startup options. `namespace` is the manager's; `endpoint_conversion` enables serving endpoint conversions."""

    namespace: str
    binding: ProviderBinding
    flags: Mapping[str, FlagValue] = field(default_factory=dict)
    endpoint_conversion: bool = True


class MissingLibraryError(Exception):
    """A provider needs a library that is not installed."""


class FlagError(Exception):
    """A provider flag has an invalid value."""

    def __init__(self, flag: str, message: str) -> None:
        super().__init__(message)
        self.flag = flag


@dataclass(frozen=True, slots=True)
class IdentityKind:
    """A provider's identity resource and its valid reasons, keyed by condition type and status."""

    ref: ResourceRef
    reasons: Mapping[tuple[Any, Any], Iterable[str]]
    secret_ref: tuple[str, ...] = ()
    """The path from `spec` to the reference to a Secret in the identity's namespace, which `dns-api backup` includes."""


@dataclass(frozen=True, slots=True)
class ProviderRegistration:
    """The static description of a provider.

    `name` is used in flags, environment variables and the package extra that installs `libraries`. `title` is the
    display name, and `enabled` is the default. `configure` may raise FlagError. Optional libraries must not be
    imported before `EnabledProvider.attach` runs.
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
    zone_id_path: tuple[str, ...] = ()
    """Where a Zone's `status.provider.data` has that ID."""
    record_adoption: Mapping[str, Any] | None = None
    """A RecordSet's `spec.adoption`, if records can be adopted without knowing their IDs."""
    records: RecordStyle = field(default_factory=RecordStyle)

    @property
    def finds_zones_by_domain(self) -> bool:
        """Whether its zones already exist and need no ID, so that imported records may exist too."""
        return self.record_adoption is not None and self.zone_adoption_key is None

    def adoption_of(self, provider_data: Mapping[str, Any]) -> dict[str, Any] | None:
        """Return the `spec.adoption` for the zone in a Zone's `status.provider.data`, or None if it has no ID."""
        if self.zone_adoption_key is None or not self.zone_id_path:
            return None
        value: Any = provider_data
        for name in self.zone_id_path:
            value = value.get(name, {})
        return {self.zone_adoption_key: value} if value else None

    def enable(self, options: ProviderOptions) -> EnabledProvider:
        """Configure the provider. Raises MissingLibraryError or FlagError."""
        if any(find_spec(name) is None for name in self.libraries):
            raise MissingLibraryError(missing_extra_message(f"The {self.title} provider is enabled and", self.name))
        enabled = replace(self.configure(options), name=self.name)
        if options.endpoint_conversion:
            return replace(enabled, endpoint=self.endpoint)
        return replace(enabled, local_endpoint=self.endpoint)
