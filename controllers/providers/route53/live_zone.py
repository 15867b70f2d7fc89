"""Conversion of ListResourceRecordSets results to a SourceZone, for the commands that read a live zone.

The AWS CLI prints the same results, so the reader of its output calls `convert_record_sets` too.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Any

import dns.name

from controllers.api.routing import ROUTED_TYPES
from controllers.providers.route53 import codec
from controllers.providers.route53.config import PROVIDER_NAME
from controllers.providers.shared.source_zone import (
    ALIAS_TTL_S,
    RoutedSet,
    SkipError,
    SkipReason,
    SourceZone,
    type_code,
)
from lib.zonemodel.name import WireName
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import parse_rdata


def convert_record_sets(domain: str, record_sets: Iterable[codec.ApiRecordSet], zone_id: str | None) -> SourceZone:
    """Convert ResourceRecordSets as the API and the AWS CLI return them. Raises ZoneFileError for an invalid domain."""
    source = SourceZone.for_domain(domain, PROVIDER_NAME, zone_id)
    groups: dict[tuple[str, str], list[codec.Route53Record]] = {}
    for raw in record_sets:
        name = decimal_escapes(f"{str(raw.get('Name')).removesuffix('.')}.")
        with source.skip_on_error(name, str(raw.get("Type"))):
            record = codec.parse_record(raw)
            if record.routing_id is None:
                _add_record_set(source, name, record)
            else:
                groups.setdefault((name, record.type), []).append(record)
    for (name, kind), records in groups.items():
        with source.skip_on_error(name, kind):
            if kind == RecordType.TXT:  # external-dns gives a registry entry the routing policy of its record.
                texts = (text for each in records for text in codec.raw_values(each))
                source.routed_texts += ((source.parse_owner(name), text) for text in texts)
            source.routed.append(_convert_group(source.parse_owner(name), kind, records))
    return source


def _convert_group(owner: WireName, kind: str, records: Sequence[codec.Route53Record]) -> RoutedSet:
    """Convert the record sets that share a name and type to the members of one RecordSet."""
    if kind not in ROUTED_TYPES:
        raise SkipError(SkipReason.ROUTING, "routing policies are imported only for A, AAAA and CNAME")
    ttl_s = min((each.answer.ttl_s for each in records if isinstance(each.answer, codec.RecordValues)), default=None)
    routing: dict[str, list[dict[str, Any]]] = {}
    values: list[str] = []
    for record in records:
        if record.policy is None or record.answer is None:
            raise SkipError(SkipReason.ROUTING, "geoproximity, IP-based and traffic policies are not imported")
        member = record.policy.dump_member()
        if isinstance(record.answer, codec.Alias):
            member["alias"] = {"dnsName": f"{record.answer.dns_name}.", **_alias_settings(record.answer)}
        else:
            member["values"] = [each.lower().removesuffix(".") for each in codec.raw_values(record)]
            values += member["values"]
            if record.answer.ttl_s != ttl_s:
                member["ttl"] = record.answer.ttl_s
        routing.setdefault(record.policy.kind.value, []).append(member)
    return RoutedSet(owner, RecordType(kind), ttl_s, tuple(values), routing)


def _alias_settings(alias: codec.Alias) -> dict[str, Any]:
    return {"hostedZoneID": alias.hosted_zone_id, "evaluateTargetHealth": alias.evaluate_target_health}


def _add_record_set(source: SourceZone, name: str, record: codec.Route53Record) -> None:
    owner, content = source.parse_owner(name), record.content
    if content is None:
        raise SkipError(SkipReason.ROUTING, "a health check without a routing policy is not imported")
    if isinstance(content, codec.Alias):
        target = dns.name.from_text(decimal_escapes(content.dns_name))
        source.add_alias(owner, ALIAS_TTL_S, target, [RecordType(record.type)], _alias_settings(content))
        return
    code = type_code(record.type)
    texts = (decimal_escapes(each["Value"]) for each in record.raw["ResourceRecords"])
    source.add(owner, code, content.ttl_s, (parse_rdata(code, text, dns.name.root) for text in texts))


def decimal_escapes(text: str) -> str:
    """Convert Route 53's octal escapes to those of a master file."""
    return re.sub(r"\\(?:([0-7]{3})|.)", lambda match: f"\\{int(match[1], 8):03}" if match[1] else match[0], text)
