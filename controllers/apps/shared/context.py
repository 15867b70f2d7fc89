"""The dependencies that the manager passes to the controllers in `apps/`, which must not import core controllers."""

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
from controllers.api.zone_tree import Servers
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
from controllers.apps.shared.nodes import NodeSettings
from controllers.derived.clearance import Clearances
from controllers.derived.writes import Admit, leave_to_api_server
from controllers.runtime.controller import Blocked, Channel, Controller
from controllers.runtime.recorder import EventRecorder
from lib.base import system
from lib.base.fairness import FairScheduler
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.informer import Informer, ObjectCache
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef


class GrantEvaluator(Protocol):
    """The check whether a Zone grants a name and type to a namespace with these labels."""

    def __call__(
        self, zone: Zone, labels: Mapping[str, str], name: str, record_type: str, *, adopts: bool = False
    ) -> ConditionResult: ...


@dataclass(frozen=True, slots=True)
class EndpointWarning:
    """An Event for the source of the EndpointRecordSet `endpoint`."""

    endpoint: ObjectKey
    reason: str
    message: str


@dataclass(frozen=True, slots=True)
class AppContext:
    """The API client, shared informers and policy checks that the controllers in `apps/` use.

    Attributes:
        count_withdrawals: Returns the number of RecordWithdrawals of a Zone.
        is_denied: Returns whether a Zone is forbidden to use its domain.
        children_in_other_views: Returns the child Zones that a Zone's hostnames move to although the Zone's clients
            cannot reach those children, such as an internal lab.example.com below a public example.com.
        record_sets_of: Returns the RecordSets of a Zone.
        units_of: Returns the ZoneUnits of a Zone.
        scheduler: Shares the CPU fairly between the namespaces whose objects are being planned.
        local_conversions: The endpoint conversions of built-in providers that are called in this process, and not
            through a conversion API.
        admit: Validates an object that is generated from a tenant's source. It must pass before the object is written.
        disabled_managers: The managed-by labels of the EndpointRecordSets whose source controller is disabled.
        backlogs: For each running source controller, the objects that it has not processed yet.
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
    """The EndpointRecordSets whose RecordSets or status cannot be written.

    The endpoint controller publishes them here, so that the source controller can emit an Event on the source object.
    """
    endpoint_warnings: Channel[EndpointWarning] = field(default_factory=Channel)
    """Warnings about generated records, which the source controller emits as Events on the source object."""
    clearances: Clearances = field(default_factory=Clearances)
    backlogs: list[SourceBacklog] = field(default_factory=list)

    def class_of(self, zone: Zone) -> ZoneClass | None:
        return self.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))

    def servers_of(self, zone: Zone) -> Servers:
        """Return which name servers serve a Zone. The server group is unknown while the Zone's ZoneClass is missing."""
        return Servers.of_zone_in(zone, self.class_of(zone))

    def is_published(self, record_set: RecordSet) -> bool:
        """Return whether a RecordSet has an item in its zone's ZoneUnit.

        This scans all items of the zone, so check cheaper conditions first.
        """
        units = self.units_of(record_set.spec.zone_ref.resolve_key(record_set.meta.namespace))
        return is_published(record_set, items_of(units))

    def is_refused(self, record_set: RecordSet) -> bool:
        """Return whether the provider has rejected a RecordSet, and certainly has no records for that RecordSet.

        This can scan all items of the zone, so check cheaper conditions first.
        """
        key = record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
        zone, units = self.zones.get(key), self.units_of(key)
        if not is_rejected(record_set.status.conditions) or zone is None:
            return False
        if other_place(zone) is not None:
            return False  # During a zone move, the zone's other ZoneClass may have published the records.
        at_name = [item for item in items_of(units) if item.name == record_set.spec.name]
        return any(
            each.key == record_set.key and is_rejected_without_records(each, units, at_name)
            for each in results_of(units)
        )

    def invalid_zones_by_domain(self) -> dict[str, ObjectKey]:
        """Return the keys of the Zones that cannot be decoded, by domain.

        The domain is read from the Zone's ZoneUnit, because after a restart the cache has no earlier version of the
        Zone.
        """
        return {unit.spec.zone.domain_name: key for key in self.zones.undecodable for unit in self.units_of(key)[:1]}


type ControllerFactory = Callable[[], AbstractContextManager[Sequence[Controller[Any]]]]
"""A context manager factory that yields the controllers for one leader term and removes their watches on exit."""


@dataclass(frozen=True, slots=True)
class AttachedApp:
    """The controllers and informers that an app hands to the manager.

    Attributes:
        lead: Creates the app's controllers for one leader term.
        informers: The informers that must sync before the controllers start.
        optional_informers: Informers for resources that may not be installed. They do not block startup.
        preview: Returns the EndpointRecordSets that a source controller would write for the objects in its informers.
    """

    lead: ControllerFactory
    informers: tuple[Informer[Any], ...] = ()
    optional_informers: tuple[Informer[Any], ...] = ()
    preview: Callable[[], Sequence[dict[str, Any]]] = tuple


@dataclass(frozen=True, slots=True)
class SourceContext:
    """The informers and settings that all source controllers share. `enabled` has the names of the enabled sources."""

    app: AppContext
    endpoints: Informer[EndpointRecordSet]
    acceptance_grace_s: float
    no_targets_grace_s: float
    enabled: frozenset[str]
    deletion_delay: DeletionDelay
    istio_namespaces: frozenset[str] = frozenset()
    nodes: NodeSettings | None = None


@dataclass(frozen=True, slots=True)
class SourceRegistration:
    """The description of a source controller, which generates EndpointRecordSets from the resources in `watches`.

    Attributes:
        help: The help text of the flag `--<name>-source-enabled`.
        attach: Creates the controller. Sources with the same `attach` function share one controller.
        enabled: The default of that flag. The chart sets the flag from `endpoint.<name>Source.enabled`, with the name
            in camel case.
        custom_kinds: The kinds of source object that are defined by a CRD.
    """

    name: str
    help: str
    watches: tuple[ResourceRef, ...]
    attach: Callable[[SourceContext], AttachedApp]
    enabled: bool = False
    custom_kinds: tuple[ResourceRef, ...] = ()
