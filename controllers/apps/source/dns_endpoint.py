"""The source for the DNSEndpoint kind of external-dns."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.endpoint import CONVERTED_TYPES, EndpointRecords, TargetType, merge_options
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.source.annotations import (
    OPTION_NAMES,
    Annotations,
    normalize_hostname,
    parse_annotations,
    parse_settings,
)
from controllers.apps.source.controller import Source
from controllers.apps.source.plan import (
    KEEP,
    DesiredEndpoint,
    DesiredHostname,
    Published,
    SourceWarning,
    Targets,
    classify_targets,
)
from kube.informer import Informer
from kube.objects import ObjectMeta, ResourceRef
from zonemodel.records import RecordType
from zonemodel.records.rdata import format_rdata

DNS_ENDPOINTS: Final = ResourceRef("externaldns.k8s.io", "v1alpha1", "dnsendpoints", "DNSEndpoint")


@dataclass(frozen=True, slots=True)
class Entry:
    """An item of `spec.endpoints`."""

    type: str
    targets: tuple[str, ...]
    settings: Annotations


@dataclass(frozen=True, slots=True)
class DnsEndpoint:
    """A DNSEndpoint's entries by hostname."""

    meta: ObjectMeta
    entries: Mapping[str, Sequence[Entry]]


def parse_dns_endpoint(obj: Mapping[str, Any]) -> DnsEndpoint:
    entries: dict[str, list[Entry]] = {}
    for item in filter(None, (obj.get("spec") or {}).get("endpoints") or ()):
        pairs = [(each.get("name", ""), each.get("value", "")) for each in item.get("providerSpecific") or ()]
        fields = {"ttl": item.get("recordTTL"), "setIdentifier": item.get("setIdentifier")}
        pairs += [(name, str(value)) for name, value in fields.items() if value]
        settings = parse_settings(pairs, OPTION_NAMES | {"ttl"})
        entry = Entry(item.get("recordType", ""), tuple(map(str, item.get("targets") or ())), settings)
        entries.setdefault(normalize_hostname(item.get("dnsName") or "."), []).append(entry)
    return DnsEndpoint(ObjectMeta.parse(obj), entries)


def plan_dns_endpoint(obj: DnsEndpoint, published: Published) -> DesiredEndpoint:
    """Compute a DNSEndpoint's endpoint. An unusable entry freezes only its own hostname."""
    hostnames: dict[str, DesiredHostname] = {}
    warnings: list[SourceWarning] = []
    skipped: list[SkippedHostname] = []
    for hostname, entries in obj.entries.items():
        warnings += (warning for each in entries for warning in each.settings.warnings())
        blocked = [item for each in entries if each.settings.blockers for item in each.settings.skip([hostname])]
        skipped += blocked
        try:
            hostnames[hostname] = KEEP if blocked else _plan_hostname(entries)
        except ValueError as error:
            hostnames[hostname] = DesiredHostname(Targets(errors=(f"{hostname}: {error}",)))
    return parse_annotations(obj.meta.annotations, ()).apply(DesiredEndpoint(hostnames, skipped, warnings), published)


def _plan_hostname(entries: Sequence[Entry]) -> DesiredHostname:
    records, converted = [], []
    for entry in entries:
        kind = RecordType.parse(entry.type)
        if kind is None:
            raise ValueError(f"recordType must be a type such as A or TXT, got {entry.type!r}")
        if not entry.targets:
            continue
        if kind in CONVERTED_TYPES:
            _validate_targets(entry)
            converted.append(entry)
        else:
            rdata = tuple(map(_quote_text, entry.targets)) if kind is RecordType.TXT else entry.targets
            records.append(EndpointRecords(type=kind, ttl=entry.settings.options.ttl, rdata=rdata))
            records[-1].body()  # Report invalid data on the DNSEndpoint.
    targets = classify_targets(target for each in converted for target in each.targets)
    return DesiredHostname(
        targets, merge_options(each.settings.options for each in converted), tuple(records), keep_s=0
    )


def _validate_targets(entry: Entry) -> None:
    for text in entry.targets:
        targets = classify_targets([text])
        if targets.errors:
            raise ValueError(targets.errors[0])
        actual = "CNAME" if targets.valid[0].type is TargetType.HOSTNAME else "AAAA" if ":" in text else "A"
        if actual != entry.type and not (actual == "CNAME" and entry.settings.options.alias):
            raise ValueError(f"target {text!r} requires recordType {actual}, got {entry.type}")


def _quote_text(text: str) -> str:
    """Convert a TXT target to zone file syntax, unless it is already quoted."""
    return text if text.startswith('"') else format_rdata(RecordType.TXT.code, RecordType.TXT.model.to_rdata(text))


def _attach(context: SourceContext) -> AttachedApp:
    objects = Informer(context.app.client, DNS_ENDPOINTS, parse_dns_endpoint)
    return Source(DNS_ENDPOINTS, objects, plan_dns_endpoint).attach(context)


DNS_ENDPOINT_SOURCE: Final = SourceRegistration(
    "dnsendpoint", "Publish DNSEndpoints. Requires the external-dns CRD.", (DNS_ENDPOINTS,), _attach
)
