"""The Zones and records that the user can read, as the clients of one view see them. Nothing here does I/O."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from controllers.api.condition import Reason
from kube.objects import ObjectKey
from operations.diagnose.doctor.finding import load_runbook
from operations.diagnose.zone_servers import published_names
from operations.read.apex import is_hosted
from operations.read.conditions import get_conditions
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.reader import is_partial
from operations.read.store import Record, find_owner, guard_message, is_unpublished, short_name, summarize_status
from operations.read.views import server_group_of
from zonemodel.name import Fqdn, NameTree, OwnerName, ancestors, owner_fqdn, relative_to
from zonemodel.spelling import is_one_edit_away

_DIGITS: Final = re.compile("[0-9]")
_MIN_SUGGESTED_CHARS: Final = 3


class ZoneRecords:
    """The readable RecordSets of one Zone, by absolute name."""

    def __init__(self, zone: Manifest, records: Iterable[Record]) -> None:
        self.zone = zone
        self.key = ObjectKey.parse(zone)
        self.domain = Fqdn(zone["spec"]["domainName"])
        self._by_name: dict[str, list[Record]] = {}
        for record in records:
            self._by_name.setdefault(record.fqdn, []).append(record)
        self._tree: NameTree | None = None

    @property
    def is_complete(self) -> bool:
        """Whether these are all records. At other providers, a zone can have records without a RecordSet."""
        return is_hosted(self.zone) and not is_partial(self.zone)

    def declared(self, name: str) -> list[Record]:
        """Return the RecordSets with exactly this name, including rejected and disabled ones."""
        return self._by_name.get(name, [])

    def published(self, name: str) -> list[Record]:
        return [each for each in self.declared(name) if not is_unpublished(each.manifest)]

    def find(self, name: str, record_type: str) -> Record | None:
        return next((each for each in self.published(name) if each.type == record_type), None)

    def answering(self, name: str) -> list[Record]:
        """Return the records that answer for a name: its own, those of a wildcard, or a DNAME above it."""
        for above in reversed(ancestors(name)):
            if dname := self.find(above, "DNAME"):
                return [dname]
        if self._tree is None:
            names = [*filter(self.published, self._by_name), *published_names(self.zone)]
            self._tree = NameTree.from_owners(filter(None, (relative_to(Fqdn(each), self.domain) for each in names)))
        owner = self._tree.matching_owner(relative_to(Fqdn(name), self.domain) or "")
        return self.published(owner_fqdn(OwnerName(owner), self.domain)) if owner else []

    def find_similar(self, name: str, types: Collection[str]) -> str | None:
        """Return a name with one of `types` or a CNAME, of which `name` is probably a misspelling."""
        for other in sorted(each for each in self._by_name if is_one_edit_away(name, each)):
            # Numbered hosts and very short names differ by one character on purpose.
            is_numbered = _DIGITS.sub("", name) == _DIGITS.sub("", other)
            is_short = len(other.partition(".")[0]) < _MIN_SUGGESTED_CHARS
            if not is_numbered and not is_short and any(self.find(other, each) for each in (*types, "CNAME")):
                return other
        return None

    def command(self, verb: str, *arguments: str) -> str:
        """Return a `dns-api record` command for this Zone, in backticks."""
        return f"`{shlex.join(['dns-api', 'record', verb, *arguments, '--zone', short_name(self.key)])}`"


class Directory:
    """All Zones that the user can read."""

    def __init__(self, zones: Sequence[Manifest], records: Iterable[Record]) -> None:
        members: dict[tuple[str, str], list[Record]] = {}
        for record in records:
            members.setdefault(zone_ref_key(record.manifest), []).append(record)
        self._by_domain: dict[str, list[ZoneRecords]] = {}
        for zone in zones:
            indexed = ZoneRecords(zone, members.get(ObjectKey.parse(zone), ()))
            self._by_domain.setdefault(indexed.domain, []).append(indexed)

    def views_of(self, domain: str) -> list[ZoneRecords]:
        return self._by_domain.get(domain, [])

    def choose(self, domain: str, start: Manifest | None) -> ZoneRecords | None:
        """Return the Zone for a domain that the clients of `start` get: that of its server group, or a public one."""
        if start is None:
            return next((each for each in self.views_of(domain) if not server_group_of(each.zone)), None)
        group = server_group_of(start)

        def likeness(candidate: ZoneRecords) -> tuple[bool, ...]:
            zone = candidate.zone
            return (
                candidate.key == ObjectKey.parse(start),
                server_group_of(zone) == group,
                bool(published_names(zone)),
                zone["spec"]["provider"]["name"] == start["spec"]["provider"]["name"],
                candidate.key.namespace == start["metadata"]["namespace"],
            )

        candidates = [each for each in self.views_of(domain) if server_group_of(each.zone) in (group, "")]
        return max(candidates, key=likeness, default=None)


def owner_of(record: Record) -> str:
    """Name the object, and so the team, that has a record."""
    if record.owner is None:
        return f"RecordSet {record.key}"
    return record.owner.name if is_partial(record.manifest) else f"RecordSet {record.key} from {record.owner.name}"


def advise(record: Record | None, fix: str) -> str:
    """Return `fix`, unless something manages the record and would undo it."""
    return fix if record is None or record.owner is None else record.owner.hint


def explain_status(obj: Mapping[str, Any], zone: Manifest) -> tuple[str, str]:
    """Return why a Zone or RecordSet is not live, and the fix."""
    if guard_message(zone):
        command = f"dns-api zone confirm {short_name(ObjectKey.parse(zone))}"
        return "a change to the zone needs confirmation", f"review it with `{command}`"
    reason = summarize_status(obj)
    meaning, action = load_runbook().get(reason, ("", "Run `dns-api doctor`."))
    message = next((each.get("message") for each in get_conditions(obj) if each.get("reason") == reason), "")
    explanation = ": ".join(filter(None, (reason, (message or meaning).removesuffix("."))))
    is_conflict = reason in (Reason.RECORD_SET_CONFLICT, Reason.PROVIDER_CONFLICT)  # The message says with what.
    if is_conflict and obj is not zone and find_owner(obj) is None:
        key = ObjectKey.parse(obj)
        command = f"dns-api delete recordset {key.name} -n {key.namespace}"
        return explanation, f"resolve that, or give up this RecordSet with `{command}`"
    return explanation, action[:1].lower() + action[1:].removesuffix(".")
