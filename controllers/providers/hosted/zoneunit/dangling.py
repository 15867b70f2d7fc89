"""Detection of a CNAME that would replace working records but leads nowhere.

Only targets inside the zone are checked. The manager's resolver may not see other zones as clients do.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from controllers.providers.hosted.zoneunit.snapshot import (
    DesiredRecordSets,
    NameServerHosts,
    RecordKey,
    SnapshotEntries,
    desired_entries,
)
from zonemodel.name import APEX, Fqdn, NameTree, ancestors, relative_to
from zonemodel.records import RecordType

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
DANGLING_TARGET: Final = (
    "cname.target: must resolve in order to replace the existing records; correct it, or create records for it"
)


def reject_dangling_replacements(
    parts: tuple[DesiredRecordSets, ...], published: SnapshotEntries, domain: Fqdn, hosts: NameServerHosts
) -> tuple[DesiredRecordSets, ...]:
    """Mark each such CNAME as invalid, which keeps the published records at its name."""
    vacated = {item.source.name for items in parts for item in items if item.source.deletion_requested}
    candidates = [
        item
        for items in (parts if vacated else ())
        for item in items
        if item.source.name in vacated
        and item.source.cname is not None
        and not item.source.deletion_requested
        and item.entry != published.get(item.record_key)
        and relative_to(Fqdn(item.source.cname.target), domain) is not None
    ]
    if not candidates:
        return parts
    before, after = _Zone(published, domain, hosts), _Zone(desired_entries(parts), domain, hosts)
    rejected = {}
    for item in candidates:
        name = item.source.name
        types = ADDRESS_TYPES if before.has(name, *ADDRESS_TYPES) else tuple(RecordType)
        if before.resolves(name, types) and not after.resolves(name, types):
            rejected[item.key] = replace(item, entry=None, error=DANGLING_TARGET)
    return tuple(tuple(rejected.get(item.key, item) for item in items) for items in parts) if rejected else parts


class _Zone:
    def __init__(self, entries: SnapshotEntries, domain: Fqdn, hosts: NameServerHosts) -> None:
        self._entries = entries
        self._domain = domain
        self._hosts = hosts
        self._tree = NameTree.from_owners([*hosts, *(key.name for key in entries)])

    def has(self, name: str, *types: RecordType) -> bool:
        return any(RecordKey(name, each) in self._entries for each in types)

    def resolves(self, name: str | None, types: tuple[RecordType, ...]) -> bool:
        """Return whether the CNAME chain from `name` reaches one of `types`, or may do so in another zone."""
        seen = set()
        while name is not None and not self._is_redirected(name):
            owner = self._tree.matching_owner(name)
            if owner is None or owner in seen:
                return False
            seen.add(owner)
            alias = self._entries.get(RecordKey(owner, RecordType.CNAME))
            if alias is None or alias.record.cname is None:
                return alias is not None or owner in self._hosts or self.has(owner, *types)
            name = relative_to(Fqdn(alias.record.cname.target), self._domain)
        return True

    def _is_redirected(self, name: str) -> bool:
        above = (self.has(each, RecordType.NS, RecordType.DNAME) for each in ancestors(name))
        return name != APEX and (self.has(name, RecordType.NS) or self.has(APEX, RecordType.DNAME) or any(above))
