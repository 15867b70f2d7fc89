"""The checks behind `health.py`, repeated only for the records that a change can affect.

The console shows a zone's health after every edit. Suppose that the edit deletes `nas`, in a zone of 3,000 records. Only
the checks that have looked up that name, such as that of `www CNAME nas`, can have another result now.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from controllers.api.condition import AdvisoryType, Reason
from controllers.audit.findings import AuditedRecord, AuditedZone, AuditFinding, CheckResult, Directory, Impact
from dns_api.operations.diagnose.audit import read_audited_record
from dns_api.operations.diagnose.hidden import Barrier, find_barriers
from dns_api.operations.output.ordering import name_order
from dns_api.operations.read.store import Record
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors


@dataclass(frozen=True, slots=True)
class Faults:
    """The faults by RecordSet.

    Attributes:
        suspects: The checked records that have one of these faults, a warning from a controller, or a health check
            that does not pass.
        behind_unhealthy: For each CNAME or alias that leads to a name whose servers are all down, that name.
        domains: The domains of the zones that can change or explain the faults.
        names: The names that the checks have looked up.
    """

    broken: Mapping[ObjectKey, AuditFinding]
    hidden: Mapping[ObjectKey, Barrier]
    behind_unhealthy: Mapping[ObjectKey, str]
    suspects: Sequence[Record]
    domains: frozenset[str]
    names: frozenset[str]


class Checker:
    """Checks the records of the `listed` Zones. `zones` are all Zones that the checks may use, without their records."""

    def __init__(self, zones: Mapping[ObjectKey, AuditedZone], listed: Collection[ObjectKey]) -> None:
        self.zones, self.listed = zones, listed
        self._index = Directory(zones.values())
        self._by_identity: dict[int, Record] = {}
        self._audited: dict[ObjectKey, dict[ObjectKey, AuditedRecord]] = {key: {} for key in zones}
        self._checked: dict[ObjectKey, Record] = {}
        self._warned: set[ObjectKey] = set()
        self._unhealthy: dict[ObjectKey, Record] = {}
        self._results: dict[ObjectKey, CheckResult] = {}
        """Only those with a finding or a looked-up name, which most records do not have."""

    def check(self, records: Iterable[Record]) -> Faults:
        """Check the present records of `zones`. One that is the same object as in the last call counts as unchanged."""
        old, new = self._by_identity, {id(each): each for each in records}
        self._by_identity = new
        impacts = [impact for each in old.keys() - new.keys() for impact in self._remove(old[each])]
        added = [record for identity, record in new.items() if identity not in old]
        impacts += (impact for each in added for impact in self._add(each))
        for key in self._find_affected(impacts) | {each.key for each in added if each.zone_key in self.listed}:
            result = self._results[key] = self._index.check(key)
            if not result.findings and not result.names:
                del self._results[key]
        return self._summarize()

    def _remove(self, record: Record) -> list[Impact]:
        for by_key in (self._checked, self._results, self._unhealthy, self._audited.get(record.zone_key, {})):
            by_key.pop(record.key, None)
        self._warned.discard(record.key)
        return self._index.remove(record.key)

    def _add(self, record: Record) -> list[Impact]:
        if record.zone_key in self.listed:
            self._checked[record.key] = record
            if record.conditions.find(AdvisoryType.WARNING) or record.health_reason:
                self._warned.add(record.key)
        if (audited := read_audited_record(record, self.zones)) is None:
            return []
        if record.health_reason == Reason.ALL_UNHEALTHY:
            self._unhealthy[record.key] = record
        self._audited[record.zone_key][record.key] = audited
        return self._index.put(record.zone_key, audited)

    def _find_affected(self, impacts: Sequence[Impact]) -> set[ObjectKey]:
        """The advice for a finding can name any similar record, so a record with a finding is always affected."""
        if not impacts or not self._results:
            return set()
        names, subtrees = {each.name for each in impacts}, {each.name for each in impacts if each.is_subtree}
        names.update([each for each in self._looked_up() if not subtrees.isdisjoint(ancestors(each))])
        return {key for key, each in self._results.items() if each.findings or not names.isdisjoint(each.names)}

    def _looked_up(self) -> set[str]:
        return {name for each in self._results.values() for name in each.names}

    def _find_behind_unhealthy(self) -> dict[ObjectKey, str]:
        down = {(self.zones[each.zone_key].view, each.fqdn) for each in self._unhealthy.values()}
        behind = {}
        for key, result in self._results.items() if down else ():
            zone = self._checked[key].zone_key
            record = self._audited[zone][key]
            # With several targets, as with routing or MX records, clients may still reach another one.
            if not (record.alias or record.type == "CNAME") or len(record.targets) > 1:
                continue
            if names := [name for name in result.names if (self.zones[zone].view, name) in down]:
                behind[key] = min(names)
        return behind

    def _summarize(self) -> Faults:
        hidden = find_barriers(
            [replace(each, records=list(self._audited[key].values())) for key, each in self.zones.items()]
        )
        broken = {}
        for key, result in self._results.items():
            if result.findings and (found := next((each for each in result.findings if not each.is_dismissed), None)):
                broken[key] = found
        behind = self._find_behind_unhealthy()
        suspects = [self._checked[key] for key in {*hidden, *broken, *behind, *self._warned} if key in self._checked]
        suspects.sort(key=lambda each: (name_order(each.fqdn), each.type, each.key))
        names = self._looked_up() | {each.name for each in hidden.values()}
        closest = (next(filter(self._index.zones_at, (name, *ancestors(name))), "") for name in names)
        return Faults(broken, hidden, behind, suspects, frozenset(closest), frozenset(names))
