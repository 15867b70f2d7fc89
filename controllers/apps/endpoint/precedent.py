"""Decide, from the records that are published already, what the defaults of a Zone leave open.

A default decides only about what is new. Two defaults need to know what is not new:

- A public Zone takes no private address or host name from a source. But if `nas` has 10.0.0.5 there, for example because the zone
  was not public at the time, `nas` goes on following its source, also to another private address.
- Two Zones of one domain that have no selectors could both publish a source. The Zone that has the records keeps them,
  so that adding a view never stops the names of another view.

Neither rule is part of a Zone's source settings, so neither freezes a name, nor deletes one that is frozen.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Protocol

from controllers.api.addresses import list_targets
from controllers.api.condition import Reason
from controllers.api.record_set import RecordSet, accepted_reason
from controllers.api.zone import Zone
from controllers.api.zone_tree import Servers, find_withheld
from controllers.api.zone_unit import items_of
from controllers.apps.endpoint.defaults import defaults_of
from controllers.apps.shared.context import AppContext
from lib.base.private import is_private_target
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, relative_to


class PublishedRecords(Protocol):
    """The part of `HostnameInputs` that shows what is published for a hostname."""

    @property
    def hostname(self) -> str: ...

    @property
    def record_sets(self) -> Sequence[RecordSet]: ...

    @property
    def context(self) -> AppContext: ...

    def zone_for(self, record_set: RecordSet) -> Zone | None: ...

    def is_published(self, record_set: RecordSet) -> bool: ...

    def has_generated_records(self, zone: ObjectKey) -> bool: ...

    def record_sets_at_name(self, zone: Zone) -> list[RecordSet]: ...


@dataclass(frozen=True)
class Precedent:
    """What one Zone has published for one hostname. Without `inputs`, nothing counts as published."""

    zone: Zone
    servers: Servers
    inputs: PublishedRecords | None = None

    def find_withheld(self, targets: Iterable[str]) -> list[str]:
        """Return those of a source's addresses and host names that are private, and new to the Zone."""
        private = find_withheld(self.zone, self.servers, targets)
        if not private or self._has_private_target:
            return []
        # Two namespaces can request the same records, and the second gets the name when the first gives it up.
        return [each for each in private if each not in self._shared_targets]

    def find_holders(self, views: Collection[ObjectKey]) -> list[ObjectKey]:
        """Return the `views` that have records for the hostname or, if none has, those with records of any source."""
        if self.inputs is None:
            return []
        own = {zone.key for zone in map(self.inputs.zone_for, self.inputs.record_sets) if zone is not None}
        if holders := [each for each in views if each in own]:
            return holders
        with_sources = list(filter(self.inputs.has_generated_records, views))
        # If several views publish sources, nothing shows which of them a new hostname is meant for.
        return with_sources if len(with_sources) == 1 else []

    @cached_property
    def _has_private_target(self) -> bool:
        """Whether this namespace has given the hostname a private target that the Zone's clients can look up."""
        if self.inputs is None:
            return False
        for record_set in self.inputs.record_sets:
            zone = self.inputs.zone_for(record_set)
            if record_set.deleting or zone is None or not self._has_same_clients(zone, self.inputs):
                continue
            addresses = set(list_targets(record_set.spec)).difference(defaults_of(zone).targets or ())
            if any(map(is_private_target, addresses)) and _has_records(record_set, self.inputs):
                return True
        return False

    def _has_same_clients(self, other: Zone, inputs: PublishedRecords) -> bool:
        """Return whether `other` is this Zone, or a public Zone that the hostname is leaving, as in a split or rename."""
        if other.key == self.zone.key:
            return True
        if other.spec.domain_name == self.zone.spec.domain_name and not other.deleting:
            return False  # Another view. Its owner may have allowed private addresses only there.
        servers = inputs.context.servers_of(other)
        return servers.is_certainly_public or (servers.is_public and servers == self.servers)

    @cached_property
    def _shared_targets(self) -> Collection[str]:
        """The addresses and host names that any RecordSet publishes for the hostname in the Zone."""
        if self.inputs is None:
            return ()
        at_name = self.inputs.record_sets_at_name(self.zone)
        published = (each for each in at_name if _has_records(each, self.inputs))
        addresses = {address for each in published for address in list_targets(each.spec)}
        # An undeletion replaces the RecordSets, and for a moment only the ZoneUnit has their records.
        name = relative_to(Fqdn(self.inputs.hostname), Fqdn(self.zone.spec.domain_name))
        items = (each for each in items_of(self.inputs.context.units_of(self.zone.key)) if each.name == name)
        replaced = (each for each in items if self.inputs.context.record_sets.get(each.key) is None)
        return addresses.union(*(list_targets(each) for each in replaced if not each.deletion_requested))


def _has_records(record_set: RecordSet, inputs: PublishedRecords) -> bool:
    """Return whether a RecordSet is published, or has not been turned away.

    The ZoneUnit alone cannot show that, because it is missing for a moment while a zone is restored.
    """
    is_admitted = accepted_reason(record_set) in (None, Reason.ACCEPTED) or inputs.is_published(record_set)
    return is_admitted and not inputs.context.is_refused(record_set)
