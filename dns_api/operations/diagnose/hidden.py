"""The rule for a record that is published but never answered. It needs no query."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.audit.findings import AuditedRecord, AuditedZone
from dns_api.operations.diagnose.directory import Directory, ZoneRecords, advise, owner_of
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors
from lib.zonemodel.occlusion import Occlusion

HIDDEN: Final = "Hidden"


@dataclass(frozen=True, slots=True)
class Barrier:
    """The delegation or child zone at `name`, which hides `record`. A DNAME that would hide one is not accepted."""

    record: AuditedRecord
    name: str


def find_barriers(zones: Sequence[AuditedZone]) -> dict[ObjectKey, Barrier]:
    """Return what hides each hidden RecordSet (RFC 1034 section 4.2.1)."""
    # A server answers from the closest zone that it has, even without a delegation.
    children: dict[tuple[Hashable, str], list[AuditedZone]] = {}
    for zone in zones:
        for above in ancestors(zone.domain) if zone.is_hosted and zone.name_servers else ():
            children.setdefault((zone.view, above), []).append(zone)
    return {
        each.record.owner: each
        for zone in zones
        for each in _find_in_zone(zone, children.get((zone.view, zone.domain), ()))
    }


def _find_in_zone(zone: AuditedZone, children: Sequence[AuditedZone]) -> Iterator[Barrier]:
    occlusion = Occlusion(zone.domain)
    for record in zone.records:
        if record.type == "NS":
            occlusion.add(*record.entry)
    for child in children:
        occlusion.add_child(child.domain, child.name_servers)
    for record in zone.records if occlusion else ():
        if barrier := occlusion.find_hiding(record.name, record.type):
            yield Barrier(record, barrier.name)


def explain_barrier(record: Record, barrier: Barrier, zone: StoredZone, directory: Directory) -> Finding:
    """Report a hidden record. The directory must have its `zone`."""
    home, child = directory.choose(zone.domain, zone), directory.choose(barrier.name, zone)
    assert home is not None
    return report_hidden(record, home, barrier.name, child if child and child.is_editable else None)


def report_hidden(record: Record, zone: ZoneRecords, cut: str, child: ZoneRecords | None) -> Finding:
    """Report a record of `zone` for whose name the zone `cut` answers. `child` is that zone, if commands can edit it."""
    message = f"{record} is in the zone {zone.domain}, but {cut} answers for that name"
    return _report(record, message, _advise_move(record, zone, cut, child))


def _report(record: Record, message: str, fix: str) -> Finding:
    return Finding(Status.PROBLEM, message, owner_of(record), fix, check="audit", subject=str(record), cause=HIDDEN)


def _advise_move(record: Record, zone: ZoneRecords, cut: str, child: ZoneRecords | None) -> str:
    if child is None or not record.values:
        return f"create it in {cut} instead"
    removal = zone.command("delete", record.fqdn, record.type)
    if child.find(record.fqdn, record.type):
        return advise(record, f"{cut} has its own, so compare the two and remove this one with {removal}")
    if record.options:  # A command with only the values would lose the health check, weights or proxy setting.
        return f"create it in {cut}, with the same options"
    ttl = ["--ttl", str(record.ttl)] if record.ttl else []
    creation = child.command("set", record.fqdn, record.type, *record.values, *ttl)
    delegation = zone.find(cut, "NS")
    is_glue = delegation is not None and f"{record.fqdn}." in delegation.values
    if is_glue or record.owner is not None:
        return f"create it there too, with {creation}"
    return f"move it there with {creation} and {removal}"
