"""Checks for deletions that do not take effect, and for changes that cannot be taken back."""

from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from typing import Final

from controllers.api.group import GROUP
from controllers.api.traits import traits_of
from dns_api.operations.change.checks.evidence import MAX_LISTED, Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.history_size import fits_in_history
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.change.records import ADDRESSES, Change
from dns_api.operations.read.glue import read_standby_class, read_zone_class, retains_records
from dns_api.operations.read.store import Record
from lib.base.text import format_list
from lib.zonemodel.records import RecordType

_RFC2136: Final = f"rfc2136.{GROUP}"
_RETAINED: Final = "because the zone's record deletion policy is Retain"


async def retained_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the provider will keep serving deleted records, for example because the deletion policy is Retain.

    Disabling a record under that policy is rejected. The record would be shown as disabled while it is still served.
    """
    for effect in evidence.having(Fate.KEPT, Fate.DELETED):
        removals = _removals(effect)
        if removals and retains_records(await read_standby_class(evidence.reader.client, effect.zone)):
            problem = f"the zone is moving, and the other provider keeps serving {_list_changes(removals)}"
            yield Concern(f"{problem}, because the record deletion policy there is Retain")
        if traits_of(effect.zone.spec.provider.name).has_only_declared_records or not removals:
            continue
        deleted = [each for each in removals if each.new is None]
        ownership = effect.zone.status.ownership
        if deleted and ownership is not None and ownership.has_duplicate_owner:
            cause = "because another cluster has this zone's owner ID"
            yield Concern(f"the provider may keep serving deleted records, {cause}: {_list_changes(deleted)}")
        if not retains_records(effect.zone_class or await read_zone_class(evidence.reader.client, effect.zone)):
            continue
        if deleted:
            yield Concern(f"the provider keeps serving deleted records, {_RETAINED}: {_list_changes(deleted)}")
        for disabled in (each.new for each in removals if each.new):
            problem = f"{disabled} cannot be disabled, {_RETAINED}"
            yield Concern(f"{problem}; change that in the zone's settings", Severity.REJECTION, disabled.key)


async def name_server_addresses(evidence: Evidence) -> AsyncIterator[Concern]:
    """Report the removal of the last address of one of the zone's name servers, in a zone that uses RFC 2136.

    A server such as BIND refuses that update, so the address stays published. Deleting the RecordSet gives a warning,
    and disabling the RecordSet is rejected.
    """
    for effect in evidence.having(Fate.KEPT, Fate.DELETED):
        if effect.zone.spec.provider.name != _RFC2136:
            continue
        for change in _removals(effect):
            record = change.record
            is_glue = record.type in ADDRESSES and record.fqdn in (effect.zone.status.name_servers or ())
            if not is_glue or await _keeps_address(evidence, effect, record.fqdn):
                continue
            text = f"{record.fqdn} is a name server of the zone, so its last address stays on the server"
            yield Concern(text) if change.new is None else Concern(text, Severity.REJECTION, record.key)


async def _keeps_address(evidence: Evidence, effect: Effect, name: str) -> bool:
    removed = {each.record.key for each in effect.changes if each.removes_records}
    remaining = (each for each in await evidence.read_records(effect.zone) if each.key not in removed)
    return any(each.fqdn == name and each.type in ADDRESSES for each in remaining)


def _removals(effect: Effect) -> list[Change]:
    """Return the changes that delete or disable records without putting other records in their place.

    If a CNAME replaces an A record, the deletion of the A record is left out. The provider does remove replaced
    records, even if it would keep deleted records.
    """
    successors: dict[str, set[RecordType]] = defaultdict(set)
    for change in effect.changes:
        if change.new and not change.new.disabled:
            successors[change.new.name].add(change.new.type)

    def is_replaced(record: Record) -> bool:
        return any(kind is record.type or RecordType.CNAME in (kind, record.type) for kind in successors[record.name])

    return [each for each in effect.changes if each.removes_records and not is_replaced(each.record)]


def _list_changes(changes: Sequence[Change]) -> str:
    return format_list([str(each.record) for each in changes], MAX_LISTED)


async def guarded_zones(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the change guard is predicted to block the change until the user confirms it separately."""
    for domain in evidence.prediction.guarded:
        yield Concern(f"the change guard will block this change to {domain} until you confirm it")


async def beyond_undo(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the history will not have all that is needed to undo a change."""
    for effect in evidence.having(Fate.KEPT, Fate.CREATED):
        if not fits_in_history(effect.changes):
            problem = f"this change is too large for the history of {effect.zone.domain}, so it cannot be undone"
            loss = "the earlier entries of that history may be lost too"
            yield Concern(f"{problem}, and {loss}; save a backup first, or make it in parts", Severity.IRREVERSIBLE)
        hidden = [
            each
            for each in effect.changes
            if each.old and each.old.disabled and each.old.key.namespace != effect.zone.key.namespace
            if each.new is None or (each.new.disabled and each.new.manifest != each.old.manifest)
        ]
        if hidden:
            cause = "because the history does not keep disabled records outside the Zone's namespace"
            yield Concern(f"the change to {_list_changes(hidden)} cannot be undone, {cause}", Severity.IRREVERSIBLE)
