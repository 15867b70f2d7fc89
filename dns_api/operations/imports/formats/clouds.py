"""The output of `aws route53 list-resource-record-sets` and `gcloud dns record-sets export`."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import dns.name

from controllers.providers.route53.live_zone import convert_record_sets
from controllers.providers.shared.source_zone import SkipError, SkipReason, SourceZone, type_code
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.imports.formats.documents import is_true
from lib.zonemodel.records.rdata import parse_rdata

type Document = Mapping[str, Any]

_NO_SOA: Final = "a list without the SOA record is not a whole zone"


def read_route53(pages: Sequence[Document], origin: str | None) -> SourceZone:
    """Read one or more pages of ListResourceRecordSets. Raises ZoneImportError or ZoneFileError."""
    # Importing a part of a zone, and then pruning, would delete the rest.
    if _is_truncated(pages[-1]):
        raise ZoneImportError("the list of record sets is incomplete; repeat the AWS command without --max-items")
    record_sets = _require_mappings(each for page in pages for each in page["ResourceRecordSets"])
    soa_owners = [each.get("Name") for each in record_sets if each.get("Type") == "SOA"]
    source = convert_record_sets(_find_origin(soa_owners, origin), record_sets, None)
    source.gap = "" if soa_owners else _NO_SOA
    return source


def _is_truncated(page: Document) -> bool:
    return bool(page.get("NextToken") or page.get("NextRecordName") or is_true(page.get("IsTruncated")))


def read_google(documents: Iterable[object], origin: str | None) -> SourceZone:
    """Read ResourceRecordSets of the Cloud DNS API. Raises ZoneImportError or ZoneFileError."""
    record_sets = _require_mappings(documents)
    soa_owners = [each.get("name") for each in record_sets if each.get("type") == "SOA"]
    source = SourceZone.for_domain(_find_origin(soa_owners, origin))
    source.gap = "" if soa_owners else _NO_SOA
    for each in record_sets:
        with source.skip_on_error(str(each.get("name")), str(each.get("type"))):
            _add_google_record_set(source, each)
    return source


def _add_google_record_set(source: SourceZone, record_set: Document) -> None:
    if record_set.get("routingPolicy"):
        raise SkipError(SkipReason.ROUTING, "the routing policies of Cloud DNS are not imported")
    owner = source.parse_owner(f"{record_set['name'].removesuffix('.')}.")
    ttl_s, values = int(record_set["ttl"]), record_set["rrdatas"]
    values = values if isinstance(values, list) else [values]
    if record_set["type"] == "ALIAS":
        (target,) = values
        source.add_alias(owner, ttl_s, dns.name.from_text(target))
    else:
        code = type_code(record_set["type"])
        source.add(owner, code, ttl_s, (parse_rdata(code, each, dns.name.root) for each in values))


def _require_mappings(items: Iterable[object]) -> list[Document]:
    record_sets: list[Document] = []
    for number, item in enumerate(items, 1):
        if not isinstance(item, dict):
            raise ZoneImportError(f"record set {number} must be a mapping, got {item!r:.60}")
        record_sets.append(item)
    return record_sets


def _find_origin(soa_owners: Sequence[object], origin: str | None) -> str:
    if len(soa_owners) > 1:
        raise ZoneImportError("the file has several SOA records; put each zone in a file of its own")
    if not soa_owners and not origin:
        raise ZoneImportError("the file has no SOA record; give the zone's domain in --origin")
    return str(soa_owners[0] if soa_owners else origin)
