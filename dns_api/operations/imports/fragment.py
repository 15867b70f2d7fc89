"""Combining a few pasted lines with the record sets that a zone already has.

A mail service lists the records that it needs, and knows nothing of the other values at the same names. If its list
replaced whole record sets, the SPF policy at the apex would remove the verification value of another service.
"""

from collections.abc import Container, Iterator
from dataclasses import replace
from typing import Final

from dns_api.operations.imports.importer import ZoneImport
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor
from lib.zonemodel.policies import policy_kind
from lib.zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from lib.zonemodel.records.txt import join_strings

_MERGED_TYPES: Final = (RecordType.TXT, RecordType.CAA)
"""The types whose values at one name usually belong to different services."""


def merge_fragment(
    fragment: ZoneImport, default_ttl_sets: Container[tuple[str, str]], editor: ZoneEditor
) -> ZoneImport:
    """Return the fragment with the existing values and TTLs that it does not replace.

    `default_ttl_sets` has the names and types whose lines state no TTL.
    """
    merged = []
    for manifest in fragment.record_sets:
        record = Record(manifest, fragment.domain)
        existing = editor.find_served(record.name, record.type)
        if existing and record.disabled and not existing.disabled:
            existing = None  # The pasted lines become a RecordSet of their own, and the served values stay.
        if existing and (record.name, record.type) in default_ttl_sets:
            record = _keep_ttl(record, existing)
        if existing and record.type in _MERGED_TYPES:
            record = _keep_values(record, existing)
        merged.append(record.manifest)
    return replace(fragment, record_sets=tuple(merged))


def format_merge_warning(result: ZoneImport) -> Iterator[str]:
    """Warn that manifests cannot be merged, because they are written without reading the zone."""
    if result.is_fragment and any(each["spec"]["type"] in _MERGED_TYPES for each in result.record_sets):
        yield "warning: these manifests replace whole record sets; to keep existing TXT and CAA values, use --apply"


def _keep_ttl(pasted: Record, existing: Record) -> Record:
    if pasted.ttl is None:  # The provider decides the TTL of this record.
        return pasted
    spec = dict(pasted.manifest["spec"])
    if existing.ttl:
        spec["ttl"] = existing.ttl
    elif not existing.alias and not pasted.alias:  # The existing record has an automatic TTL.
        del spec["ttl"]
        spec |= {"options": {**existing.options, **pasted.options}} if existing.options else {}
    return replace(pasted, manifest=pasted.manifest | {"spec": spec})


def _keep_values(pasted: Record, existing: Record) -> Record:
    replaced = {_identify(pasted, each) for each in pasted.rdatas}
    kept = [each for each in existing.rdatas if _identify(existing, each) not in replaced]
    if not kept:
        return pasted
    spec = {name: value for name, value in pasted.manifest["spec"].items() if name not in BODY_FIELDS}
    body = decode_rrset(pasted.type, [*kept, *pasted.rdatas])
    return replace(pasted, manifest=pasted.manifest | {"spec": spec | body})


def _identify(record: Record, rdata: bytes) -> str | bytes:
    """Return a key that is equal for two values if one replaces the other: the kind of policy, or else the content."""
    if record.type is not RecordType.TXT:
        return rdata
    text = join_strings(rdata)
    return policy_kind(record.fqdn, text.decode(errors="replace")) or text
