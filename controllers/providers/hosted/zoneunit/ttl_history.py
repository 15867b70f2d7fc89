"""The TTL history of a hosted zone. It is an annotation of the manifest, so it is committed with each snapshot."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Final

from pydantic import ValidationError

from controllers.api.group import GROUP
from controllers.providers.hosted.zoneunit.layout import SnapshotLayout
from controllers.providers.hosted.zoneunit.snapshot import SnapshotEntries, changed_keys
from controllers.providers.hosted.zoneunit.view import ManifestObject
from controllers.providers.shared.ttl_history import (
    ANY_ADDRESS,
    BINDING_TYPES,
    RESOLVING_TYPES,
    TtlHistory,
    address_hints,
)
from zonemodel.hosted_zone import HostedRecordSet, HostedZoneSpec
from zonemodel.records import encode_bodies
from zonemodel.records.address import format_address
from zonemodel.records.rdata import load_rdata

TTL_HISTORY: Final = f"{GROUP}/ttl-history"
UNSIGNED_UNTIL: Final = f"{GROUP}/unsigned-cached-until"
"""The Unix time until which resolvers may cache unsigned answers that are no longer served."""
MAX_CACHE_TTL_S: Final = 7 * 86400  # RFC 8767 section 4


def read_ttl_history(manifest: ManifestObject | None, now: datetime) -> TtlHistory:
    """Return the stored history, or one that starts now if it is missing or invalid."""
    try:
        history = TtlHistory.model_validate_json(manifest.meta.annotations.get(TTL_HISTORY, "") if manifest else "")
    except ValidationError:
        return TtlHistory(since_s=int(now.timestamp()))
    if manifest is not None and manifest.meta.creation_timestamp:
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
    history = history.retire(_replaced(manifest.spec if manifest else None, published or {}, layout), now)
    annotations = dict(manifest.meta.annotations) if manifest else {}
    if manifest and manifest.spec.soa and not manifest.spec.soa_signatures:
        old = published or {}
        ttls_s = (old[key].record.ttl for key in (old if signed else changed_keys(old, layout.entries)) if key in old)
        # The SOA's TTL also bounds negative answers and the name servers' records.
        until_s = int(now.timestamp()) + min(max((manifest.spec.soa.ttl, *ttls_s)), MAX_CACHE_TTL_S)
        annotations[UNSIGNED_UNTIL] = str(max(until_s, manifest.time_s(UNSIGNED_UNTIL)))
    return annotations | {TTL_HISTORY: history.model_dump_json(by_alias=True)}


def _replaced(
    spec: HostedZoneSpec | None, published: SnapshotEntries, layout: SnapshotLayout
) -> Iterator[tuple[str, int]]:
    for key in changed_keys(published, layout.entries):
        if (entry := published.get(key)) is not None and key.type in RESOLVING_TYPES:
            # An alias can lead to any address.
            yield from ((address, entry.record.ttl) for address in record_addresses(entry.record) or (ANY_ADDRESS,))
    if spec is not None and spec.soa is not None:
        for server in spec.name_servers:
            if server not in layout.header.name_servers or spec.soa.ttl != layout.header.soa.ttl:
                yield from ((ANY_ADDRESS, spec.soa.ttl) for _ in server.addresses)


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
