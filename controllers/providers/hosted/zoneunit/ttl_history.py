"""The TTL history of a hosted zone. It is an annotation of the manifest, so it is committed with each snapshot."""

import math
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Final

from pydantic import ValidationError

from controllers.api.group import GROUP
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.layout import SnapshotLayout
from controllers.providers.hosted.zoneunit.snapshot import SnapshotEntries, SnapshotEntry, changed_keys
from controllers.providers.hosted.zoneunit.view import ManifestObject
from controllers.providers.shared.ttl_history import (
    ANY_ADDRESS,
    BINDING_TYPES,
    RESOLVING_TYPES,
    TtlHistory,
    address_hints,
)
from lib.zonemodel.hosted_zone import HostedRecordSet, HostedZoneSpec
from lib.zonemodel.records import encode_bodies
from lib.zonemodel.records.address import format_address
from lib.zonemodel.records.rdata import load_rdata

TTL_HISTORY: Final = f"{GROUP}/ttl-history"
UNSIGNED_UNTIL: Final = f"{GROUP}/unsigned-cached-until"
"""The Unix time until which resolvers may cache unsigned answers that are no longer served."""
MAX_CACHE_TTL_S: Final = 7 * 86400  # RFC 8767 section 4


def read_ttl_history(manifest: ManifestObject | None, now: datetime) -> TtlHistory:
    """Return the stored history, or one that starts now if it is missing or invalid."""
    if manifest is None:
        return TtlHistory(since_s=int(now.timestamp()))
    try:
        history = TtlHistory.model_validate_json(manifest.meta.annotations.get(TTL_HISTORY, ""))
    except ValidationError:
        return TtlHistory(since_s=int(now.timestamp()))
    if not manifest.meta.creation_timestamp:
        return history
    created = datetime.fromisoformat(manifest.meta.creation_timestamp)
    if created.timestamp() > history.since_s:  # Recreated from a backup, which lacks the later changes.
        return TtlHistory(since_s=int(created.timestamp()), expiries=history.expiries).retire((), created)
    return history


def build_annotations(
    manifest: ManifestObject | None,
    published: SnapshotEntries | None,
    layout: SnapshotLayout,
    now: datetime,
    *,
    restored: bool,
    signed: bool,
) -> dict[str, str]:
    """Return the manifest's annotations once `layout` replaces `published`, which is None if unknown."""
    history = read_ttl_history(manifest, now)
    if published is None or restored:  # Addresses may have been served without being recorded.
        history = TtlHistory(since_s=int(now.timestamp()), expiries=history.expiries)
    old = published or {}
    changed = changed_keys(old, layout.entries)
    old_entries = [old[key] for key in changed if key in old]
    retired = list(_addresses_of(old_entries))

    annotations: dict[str, str] = {}
    if manifest is not None:
        annotations |= manifest.meta.annotations
        retired += _changed_glue(manifest.spec, layout.header)
        if not manifest.spec.soa_signatures:
            # Signing replaces every answer, whereas an edit replaces only the changed ones.
            unsigned = old.values() if signed else old_entries
            annotations[UNSIGNED_UNTIL] = str(_cached_until_s(manifest, unsigned, now))
    annotations[TTL_HISTORY] = history.retire(retired, now).model_dump_json(by_alias=True)
    return annotations


def _cached_until_s(manifest: ManifestObject, entries: Iterable[SnapshotEntry], now: datetime) -> int:
    """Return the Unix time until which resolvers may cache `entries`, or earlier unsigned answers of the zone."""
    ttls_s = [entry.record.ttl for entry in entries]
    if manifest.spec.soa is not None:
        ttls_s.append(manifest.spec.soa.ttl)  # It also bounds negative answers and the name servers' records.
    # Round up, because the name servers serve these answers for a moment longer, until they have loaded the snapshot.
    until_s = math.ceil(now.timestamp()) + min(max(ttls_s, default=0), MAX_CACHE_TTL_S)
    return max(until_s, manifest.time_s(UNSIGNED_UNTIL))


def _addresses_of(entries: Iterable[SnapshotEntry]) -> Iterator[tuple[str, int]]:
    """Yield each address that the entries lead to, with its TTL in seconds."""
    for entry in entries:
        if entry.key.type in RESOLVING_TYPES:
            record = entry.record
            addresses = record_addresses(record) or (ANY_ADDRESS,)  # A CNAME can lead to any address.
            yield from ((address, record.ttl) for address in addresses)


def _changed_glue(old: HostedZoneSpec, new: ZoneHeader) -> Iterator[tuple[str, int]]:
    """Yield ANY_ADDRESS with the old TTL for each name server whose address records change."""
    if old.soa is None:
        return
    for server in old.name_servers:
        is_unchanged = server in new.name_servers and old.soa.ttl == new.soa.ttl
        if server.addresses and not is_unchanged:
            yield ANY_ADDRESS, old.soa.ttl


def binding_hints(record: HostedRecordSet) -> Iterator[tuple[str, str]]:
    """Yield the target name and address of each hint in an SVCB or HTTPS record set."""
    for wire in encode_bodies(record):
        binding = load_rdata(record.type.code, wire)
        target = binding.target.to_text(omit_final_dot=True).lower()
        yield from ((target, address) for address in address_hints(binding.to_text()))


def record_addresses(record: HostedRecordSet) -> frozenset[str]:
    if record.type in BINDING_TYPES:
        return frozenset(address for _, address in binding_hints(record))
    texts = record.a.addresses if record.a is not None else record.aaaa.addresses if record.aaaa is not None else ()
    return frozenset(format_address(text) for text in texts)
