"""The authority rule inside a zone: a new record neither hides another namespace's records nor is hidden by them.

A zone cut hides everything at and below it (RFC 1034 section 4.2.1). An empty non-terminal stops a wildcard from matching
(RFC 4592 section 2.2.2). Records that are already in the ZoneUnit are never evicted.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from controllers.api.reason import Reason
from controllers.api.verdict import ACCEPTED, Verdict, refused
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.grant import judge_granted
from controllers.core.inputs import ZoneInputs
from zonemodel.name import ancestors, is_at_or_below
from zonemodel.record import RecordType


class Occlusion:
    """The name tree of one zone, with its delegations and child zones."""

    def __init__(self, zone: Zone, inputs: ZoneInputs, items: Iterable[UnitRecordSet]) -> None:
        self._zone = zone
        self._inputs = inputs
        self._children = inputs.authority.children
        self._subtrees: dict[str, list[UnitRecordSet]] = defaultdict(list)
        self._cuts: dict[str, UnitRecordSet] = {}
        for item in items:
            self.add(item)

    def add(self, item: UnitRecordSet) -> None:
        """Add an admitted record set."""
        for name in (item.name, *ancestors(item.name)):
            self._subtrees[name].append(item)
        if item.type is RecordType.NS:
            self._cuts[item.name] = item

    def check(self, item: UnitRecordSet) -> Verdict:
        """Return RecordSetConflict if a new record set would hide, or be hidden by, another namespace's data."""
        for conflicts in (self._cuts_above, self._data_below, self._masked_wildcards):
            for message in conflicts(item):
                return refused(Reason.RECORD_SET_CONFLICT, message)
        return ACCEPTED

    def _cuts_above(self, item: UnitRecordSet) -> Iterator[str]:
        namespace = item.record_set_namespace
        for name in (item.name, *ancestors(item.name)):
            cut = self._cuts.get(name)
            if cut is not None and self._is_glue(item, cut):
                continue
            if cut is not None and cut.record_set_namespace != namespace:
                yield f"RecordSet {cut.key} delegates {name}, which would hide this record. Create it in the child zone."
            delegates = item.type is RecordType.NS and name == item.name and namespace == self._zone.meta.namespace
            if self._children.get(name, namespace) != namespace and not delegates:
                yield f"A Zone in namespace {self._children[name]} holds {name}. Create the record in that Zone."

    def _data_below(self, item: UnitRecordSet) -> Iterator[str]:
        if item.type is not RecordType.NS:
            return
        namespace = item.record_set_namespace
        exempt = (namespace, self._children.get(item.name))
        for other in self._subtrees.get(item.name, ()):
            revoked = not other.allowed and namespace == self._zone.meta.namespace
            if other.record_set_namespace not in exempt and not revoked:
                yield f"The delegation would hide RecordSet {other.key} at {other.name}. Ask its owner to delete it first."
        for name, holder in sorted(self._children.items()):
            if holder != namespace and name != item.name and is_at_or_below(name, item.name):
                yield f"The delegation would hide the Zone of namespace {holder} at {name}. Delegate another name."

    def _masked_wildcards(self, item: UnitRecordSet) -> Iterator[str]:
        namespace = item.record_set_namespace
        created = [name for name in ancestors(item.name) if name not in self._subtrees]
        if not created or namespace == self._zone.meta.namespace:
            return
        top, labels = created[-1], self._inputs.labels_of(namespace) or {}
        for wildcard in self._subtrees.get(".".join(("*", *top.split(".")[1:])), ()):
            if wildcard.record_set_namespace == namespace:
                continue
            if not judge_granted(self._zone, labels, top, wildcard.type).accepted:
                yield (
                    f"The wildcard RecordSet {wildcard.key} would no longer answer for {top}. "
                    f"Ask the Zone's owner to create a record at {top} or to grant type {wildcard.type} for it."
                )

    def _is_glue(self, item: UnitRecordSet, cut: UnitRecordSet) -> bool:
        servers = cut.ns.name_servers if cut.ns is not None else ()
        return item.type in (RecordType.A, RecordType.AAAA) and f"{item.name}.{self._zone.spec.domain_name}" in servers
