"""Conversion of ListResourceRecordSets results for `dns-api zone import`."""

from __future__ import annotations

import re
from collections.abc import Iterable

import dns.name

from controllers.providers.route53 import codec
from controllers.providers.route53.config import PROVIDER_NAME
from controllers.providers.shared.source_zone import ALIAS_TTL_S, SkipError, SkipReason, SourceZone, type_code
from zonemodel.records import RecordType
from zonemodel.records.rdata import parse_rdata


def convert_record_sets(domain: str, record_sets: Iterable[codec.ApiRecordSet], zone_id: str | None) -> SourceZone:
    """Convert ResourceRecordSets as the API and the AWS CLI return them. Raises ZoneFileError for an invalid domain."""
    source = SourceZone.for_domain(domain, PROVIDER_NAME, zone_id)
    for raw in record_sets:
        name = decimal_escapes(f"{str(raw.get('Name')).removesuffix('.')}.")
        with source.skip_on_error(name, str(raw.get("Type"))):
            _add_record_set(source, name, codec.parse_record(raw))
    return source


def _add_record_set(source: SourceZone, name: str, record: codec.Route53Record) -> None:
    owner, content = source.parse_owner(name), record.content
    if content is None:
        raise SkipError(SkipReason.ROUTING, "routing policies and health checks are not imported")
    if isinstance(content, codec.Alias):
        target = dns.name.from_text(decimal_escapes(content.dns_name))
        settings = {"hostedZoneID": content.hosted_zone_id, "evaluateTargetHealth": content.evaluate_target_health}
        source.add_alias(owner, ALIAS_TTL_S, target, [RecordType(record.type)], settings)
        return
    code = type_code(record.type)
    texts = (decimal_escapes(each["Value"]) for each in record.raw["ResourceRecords"])
    source.add(owner, code, content.ttl_s, (parse_rdata(code, text, dns.name.root) for text in texts))


def decimal_escapes(text: str) -> str:
    """Convert Route 53's octal escapes to those of a master file."""
    return re.sub(r"\\(?:([0-7]{3})|.)", lambda match: f"\\{int(match[1], 8):03}" if match[1] else match[0], text)
