"""The histories of all zones that the user can read, as one list of actions."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any, Final

from controllers.api.action import read_stamp
from controllers.api.group import RECORD_SETS, ZONE_UNITS
from controllers.api.zone_history import ZONE_HISTORIES, ZoneHistorySpec, archive_name, parse_history
from dns_api.operations.history.entries import Entry, EntryFilter, summarize
from dns_api.operations.history.reading import History, checksum_of, hide_notes, index_items, read_history
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.objects import StoredZone, select_active_units
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import StoredRecordSet
from lib.base.timestamp import format_micro_time
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import Fqdn, relative_to

_LONGEST_ACTION: Final = timedelta(hours=6)
"""The revisions from this long before a period are read too, for the actions that began before it."""


@dataclass(frozen=True, slots=True)
class Action:
    """What one command or click has done in each zone. Any other entry is an action of its own."""

    parts: Sequence[tuple[StoredZone, Entry]]

    @property
    def latest(self) -> Entry:
        return max((entry for _, entry in self.parts), key=lambda each: each.time)

    @property
    def has_manual_records(self) -> bool:
        return any(entry.is_manual and entry.steps for _, entry in self.parts)

    @property
    def summary(self) -> str:
        return summarize([entry for _, entry in self.parts])

    def dump(self) -> dict[str, Any]:
        latest = self.latest
        zones = [{"zone": str(zone.key), "domainName": zone.domain, **entry.dump()} for zone, entry in self.parts]
        head = {"action": latest.id, "time": latest.time, "by": latest.changed_by, "message": latest.message}
        return head | {"summary": self.summary, "zones": zones}


@dataclass(frozen=True, slots=True)
class _Stored:
    zone: StoredZone
    recent: ZoneHistorySpec
    archive: ZoneHistorySpec | None

    def mentions(self, action: str) -> bool:
        with suppress(ValueError):  # A corrupt log has no action.
            return any(each.mentions(action) for each in (self.recent, self.archive) if each)
        return False


async def _list_stored(reader: Reader, zones: Sequence[StoredZone]) -> list[_Stored]:
    """Raises Forbidden if the user can read no history at all."""
    zones = [each for each in zones if each.is_readable]
    listed = await reader.list_visible(ZONE_HISTORIES, *sorted({each.key.namespace for each in zones}))
    histories = {ObjectKey.parse(each): each for each in listed}
    found = []
    for zone in zones:
        if recent := parse_history(histories.get(zone.key), zone.meta):
            archive = histories.get(zone.key._replace(name=archive_name(zone.key.name)))
            found.append(_Stored(zone, recent, parse_history(archive, zone.meta)))
    return found


async def list_actions(
    reader: Reader, where: EntryFilter, fqdn: Fqdn | None = None, namespace: str | None = None
) -> list[Action]:
    """Return the actions that match, oldest first. `fqdn` selects the changes to one name, and `namespace` the Zones."""
    zones = await reader.list_zones()
    if fqdn and all(relative_to(fqdn, each.domain) is None for each in zones):
        warn(f"{fqdn} is in none of your zones; give the full name, such as www.example.com")
    if zones and not any(each.is_readable for each in zones):
        warn("you cannot read the history of the zones that are shared with you; ask their owner")
    start = where.since and format_micro_time(datetime.fromisoformat(where.since) - _LONGEST_ACTION)
    parts: defaultdict[object, list[tuple[StoredZone, Entry]]] = defaultdict(list)
    readable: dict[str, bool] = {}
    for stored in await _list_stored(reader, zones):
        zone, name = stored.zone, relative_to(fqdn, stored.zone.domain) if fqdn else None
        if stored.recent.time < where.since or namespace not in (None, zone.key.namespace) or (fqdn and name is None):
            continue
        try:
            history = await _read_since(reader, stored, start)
        except ValueError, CommandError:
            warn(f"ZoneHistory {zone.key} is corrupt; it starts again with the next change")
            continue
        history = await hide_notes(reader.client, zone.key, history, readable)
        for entry in replace(where, name=name).select(history.entries):
            parts[entry.id or (zone.key, entry.number, id(entry))].append((zone, entry))
    return sorted(map(Action, parts.values()), key=lambda each: each.latest.time)


async def _read_since(reader: Reader, stored: _Stored, start: str) -> History:
    if stored.zone.status.blocked_change:  # Only the ZoneUnits tell which deletions are held.
        return await read_history(reader.client, stored.zone.key)
    archive = stored.archive if stored.archive and stored.archive.time >= start else None
    return History(stored.recent.decode_with(archive, start), stored.recent.revision, {}, is_current=True)


async def list_zones_in_history_of(reader: Reader, action: str) -> set[ObjectKey]:
    """Return the zones whose stored history has an action."""
    with suppress(Forbidden):
        return {
            each.zone.key for each in await _list_stored(reader, await reader.list_zones()) if each.mentions(action)
        }
    return set()


async def find_zones_of_action(
    reader: Reader, action: str, namespace: str | None = None
) -> tuple[list[ObjectKey], list[CommandError]]:
    """Return the zones that an action may have changed, and an error for each that is unknown or outside `namespace`.

    A history can lack the action's latest writes, so the RecordSets and ZoneUnits are asked too.
    """
    stored = await _list_stored(reader, await reader.list_zones())
    namespaces = sorted({each.zone.key.namespace for each in stored})
    record_sets = await reader.list_visible(RECORD_SETS, *namespaces)
    found = {each.zone.key for each in stored if each.mentions(action)} | set(_find_stamped(record_sets, action))
    readable = {each.zone.key for each in stored}
    left_out = [
        CommandError(f"you cannot read the history of Zone {key}, which the action has changed too", "ask its owner")
        for key in sorted(found - readable)
    ]
    units: defaultdict[ObjectKey, list[Manifest]] = defaultdict(list)
    for unit in select_active_units(await reader.list_visible(ZONE_UNITS, *namespaces)):
        units[ObjectKey(**unit["spec"]["zone"]["ref"])].append(unit)
    for key, checksum in ((each.zone.key, each.recent.checksum) for each in stored if each.zone.key not in found):
        if checksum != checksum_of(index_items(units[key])):
            history = await read_history(reader.client, key)
            if history.entries_of(action):
                found.add(key)
            elif not history.is_current:
                problem = f"the history of Zone {key} lacks the latest changes, which may be of this action"
                left_out.append(CommandError(problem, "try again later"))
    outside = {key for key in found & readable if namespace not in (None, key.namespace)}
    left_out += (CommandError(f"the action has also changed Zone {key}", "omit -n") for key in sorted(outside))
    return sorted(found & readable - outside), left_out


def _find_stamped(record_sets: Iterable[Manifest], action: str) -> Iterator[ObjectKey]:
    for each in record_sets:
        if (stamp := read_stamp(each["metadata"].get("annotations") or {})) and stamp.action == action:
            yield StoredRecordSet(each).zone_key
