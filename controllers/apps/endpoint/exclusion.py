"""Remove from a source's request the addresses that a Zone does not publish.

A request can disclose an address in three places: its targets, the backup of its health check, and the hints of its
HTTPS or SVCB records. `spec.sources.excludeNetworks` applies to all three. That field's default also applies to private
host names, in the targets and in records such as MX and SRV.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from controllers.api.addresses import list_hints, list_hosts
from controllers.api.endpoint import EndpointRecords, EndpointTarget, HostnameSpec
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES
from controllers.apps.endpoint.defaults import defaults_of, is_of_allowed_family
from controllers.apps.endpoint.precedent import Precedent
from lib.base.address import is_address
from lib.base.text import format_list
from lib.zonemodel.records import RecordType

_MAX_LISTED: Final = 3


@dataclass(frozen=True, slots=True)
class Exclusion:
    """The addresses of one request that a Zone leaves out, by the cause.

    Attributes:
        withheld: The private addresses and host names that the Zone leaves out because the hostname has none yet.
    """

    in_networks: tuple[str, ...] = ()
    of_other_family: tuple[str, ...] = ()
    withheld: tuple[str, ...] = ()

    @classmethod
    def find(cls, zone: Zone, spec: HostnameSpec, precedent: Precedent | None) -> Exclusion:
        sources, defaults = zone.spec.sources or ALL_SOURCES, defaults_of(zone)
        values = list(dict.fromkeys(_list_values(spec)))
        # The Zone's owner has written the default targets for this Zone, so those may be private.
        from_source = (each for each in values if each not in (defaults.targets or ()))
        return cls(
            tuple(filter(sources.excludes, filter(is_address, values))) if sources.exclude_networks else (),
            tuple(each.value for each in spec.targets or () if not is_of_allowed_family(each, defaults)),
            tuple(precedent.find_withheld(from_source)) if precedent is not None else (),
        )

    def __bool__(self) -> bool:
        return bool(self.in_networks or self.of_other_family or self.withheld)

    def describe(self) -> Iterator[str]:
        """Yield a sentence for the status about each cause."""
        causes = {
            "spec.sources.excludeNetworks leaves out": self.in_networks,
            "spec.sources.defaults.addressFamilies leaves out": self.of_other_family,
            "Unless spec.sources.excludeNetworks is [], a public Zone leaves out": self.withheld,
        }
        return (f"{cause} {format_list(each, _MAX_LISTED)}." for cause, each in causes.items() if each)

    def apply(self, spec: HostnameSpec) -> HostnameSpec:
        """Return a request without these addresses. Records with such a hint or host are left out as a whole."""
        if not self:
            return spec
        hidden = {*self.in_networks, *self.withheld}
        options, routing = spec.options, spec.options.routing
        if routing is not None and routing.backup:
            routing = routing.model_copy(update={"backup": _without(routing.backup, hidden) or None})
            options = options.model_copy(update={"routing": routing})
        targets = _without(spec.targets or (), hidden.union(self.of_other_family))
        records = tuple(each for each in spec.records if hidden.isdisjoint(_list_record_values(each)))
        return spec.model_copy(update={"targets": targets, "options": options, "records": records})


def _list_values(spec: HostnameSpec) -> Iterator[str]:
    routing = spec.options.routing
    targets = (*(spec.targets or ()), *((routing.backup or ()) if routing is not None else ()))
    yield from (each.value for each in targets)
    for records in spec.records:
        yield from _list_record_values(records)


def _list_record_values(records: EndpointRecords) -> list[str]:
    hints = list_hints(" ".join(records.rdata)) if records.type in (RecordType.HTTPS, RecordType.SVCB) else []
    return [*hints, *list_hosts(records.type, records.rdata)]


def _without(targets: Iterable[EndpointTarget], values: Collection[str]) -> tuple[EndpointTarget, ...]:
    return tuple(each for each in targets if each.value not in values)
