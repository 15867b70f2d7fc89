"""Dependencies that the manager injects into apps, which must not import the core controllers."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol

from controllers.api.condition import ConditionResult
from controllers.api.endpoint import EndpointConversion, EndpointRecordSet
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.record_withdrawal import RecordWithdrawal
from controllers.api.zone import Zone, other_place
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import (
    ZoneUnit,
    is_published,
    is_rejected,
    is_rejected_without_records,
    items_of,
    results_of,
)
from controllers.apps.shared.backlog import SourceBacklog
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.generated.writes import Admit, leave_to_api_server
from controllers.runtime.controller import Blocked, Channel, Controller
from controllers.runtime.recorder import EventRecorder
from kube import system
from kube.client import Client
from kube.fairness import FairScheduler
from kube.informer import Informer, ObjectCache
from kube.objects import ObjectKey, ObjectMeta, ResourceRef
from kube.timestamp import utc_now


class GrantEvaluator(Protocol):
    """The check whether a Zone grants a name and type to a namespace with these labels."""

    def __call__(
        self, zone: Zone, labels: Mapping[str, str], name: str, record_type: str, *, adopts: bool = False
    ) -> ConditionResult: ...


@dataclass(frozen=True, slots=True)
class AppContext:
    """The API client, shared informers and policy checks available to apps.

    `count_withdrawals` counts a Zone's RecordWithdrawals. `is_denied` returns whether a Zone is forbidden to use
    its domain. `children_in_other_views` returns the Zones that take hostnames from a Zone without serving its clients.
    `record_sets_of` returns a Zone's RecordSets, and `units_of` its ZoneUnits.
    `scheduler` shares the CPU between the namespaces whose objects the apps plan.
    `local_conversions` are those of the built-in providers that run without their conversion API.
    `disabled_managers` holds the managed-by labels of the EndpointRecordSets that no enabled source updates.
    `admit` must pass before an object that is generated from a tenant's source is written.
    `backlogs` are those of the sources that are running.
    """

    client: Client
    providers: Informer[Provider]
    zone_classes: Informer[ZoneClass]
    zones: Informer[Zone]
    record_sets: Informer[RecordSet]
    namespaces: Informer[ObjectMeta]
    withdrawals: Informer[RecordWithdrawal]
    count_withdrawals: Callable[[ObjectKey], int]
    evaluate_grant: GrantEvaluator
    is_denied: Callable[[Zone], bool]
    children_in_other_views: Callable[[Zone], Sequence[Zone]]
    recorder: EventRecorder
    record_sets_of: Callable[[ObjectKey], Sequence[RecordSet]]
    zone_units: ObjectCache[ZoneUnit]
    units_of: Callable[[ObjectKey], Sequence[ZoneUnit]]
    wall_clock: Callable[[], datetime] = utc_now
    clock: Callable[[], float] = system.monotonic
    scheduler: FairScheduler = field(default_factory=FairScheduler)
    local_conversions: Sequence[EndpointConversion] = ()
    admit: Admit = leave_to_api_server
    disabled_managers: frozenset[str] = frozenset()
    blocked_endpoints: Channel[Blocked[ObjectKey]] = field(default_factory=Channel)
    """The EndpointRecordSets whose RecordSets or status cannot be written, for their sources to report."""
    backlogs: list[SourceBacklog] = field(default_factory=list)

    def is_published(self, record_set: RecordSet) -> bool:
        """Return whether a RecordSet has records in its ZoneUnit. This scans the zone, so test other things first."""
        units = self.units_of(record_set.spec.zone_ref.resolve_key(record_set.meta.namespace))
        return is_published(record_set, items_of(units))

    def is_refused(self, record_set: RecordSet) -> bool:
        """Return whether the provider has refused a RecordSet, which has no records. This scans the zone too."""
        key = record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
        zone, units = self.zones.get(key), self.units_of(key)
        if not is_rejected(record_set.status.conditions) or zone is None:
            return False
        if other_place(zone) is not None:
            return False  # A moving zone may have the records at its other place.
        at_name = [item for item in items_of(units) if item.name == record_set.spec.name]
        return any(
            each.key == record_set.key and is_rejected_without_records(each, units, at_name)
            for each in results_of(units)
        )

    def invalid_zones_by_domain(self) -> dict[str, ObjectKey]:
        """Return the Zones that hold a domain and cannot be decoded. After a restart, only their ZoneUnits are cached."""
        return {unit.spec.zone.domain_name: key for key in self.zones.undecodable for unit in self.units_of(key)[:1]}


ControllerFactory = Callable[[], AbstractContextManager[Sequence[Controller[Any]]]]
"""A context manager factory that yields the controllers for one leader term and removes their watches on exit."""


@dataclass(frozen=True, slots=True)
class AttachedApp:
    """An app registered with the manager.

    `informers` must sync before controllers start. `optional_informers` watch resources that may not be installed
    and do not block startup. `preview` returns the EndpointRecordSets that a source would write for what they hold.
    """

    lead: ControllerFactory
    informers: tuple[Informer[Any], ...] = ()
    optional_informers: tuple[Informer[Any], ...] = ()
    preview: Callable[[], Sequence[dict[str, Any]]] = tuple


@dataclass(frozen=True, slots=True)
class SourceContext:
    """The shared informers and settings of the sources. `enabled` holds source names."""

    app: AppContext
    endpoints: Informer[EndpointRecordSet]
    acceptance_grace_s: float
    no_targets_grace_s: float
    enabled: frozenset[str]
    deletion_delay: DeletionDelay
    istio_namespaces: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class SourceRegistration:
    """A controller that generates EndpointRecordSets from the resources in `watches`.

    `help` and `enabled` are the help text and default of `--<name>-source-enabled`. The chart sets that flag from
    `endpoint.<name>Source.enabled`, with the name in camel case. Sources with the same `attach` share a controller.
    `custom_kinds` are those of its own kinds that a CRD defines.
    """

    name: str
    help: str
    watches: tuple[ResourceRef, ...]
    attach: Callable[[SourceContext], AttachedApp]
    enabled: bool = False
    custom_kinds: tuple[ResourceRef, ...] = ()
