"""The source for the DNSEndpoint kind of external-dns."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.endpoint import (
    CONVERTED_TYPES,
    EXPECTED_RECORDS_SIZE,
    EndpointRecords,
    TargetType,
    first_of_each_scope,
    merge_options,
)
from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.source.annotations import (
    MAX_LIST_ITEMS,
    OPTION_NAMES,
    Annotations,
    normalize_hostname,
    parse_annotations,
    parse_settings,
)
from controllers.apps.source.controller import Source
from controllers.apps.source.plan import (
    KEEP,
    AllAnnotations,
    DesiredEndpoint,
    DesiredHostname,
    Published,
    SourceWarning,
    Targets,
    build_origin,
    classify_targets,
    read_all_annotations,
)
from lib.kube.informer import Informer
from lib.kube.objects import ObjectMeta, ResourceRef
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import MAX_PARTS, format_rdata, is_too_large
from lib.zonemodel.records.txt import TEXT_TYPES, parse_text

DNS_ENDPOINTS: Final = ResourceRef("externaldns.k8s.io", "v1alpha1", "dnsendpoints", "DNSEndpoint")


@dataclass(frozen=True, slots=True)
class Entry:
    """An item of `spec.endpoints`."""

    type: str
    targets: tuple[str, ...]
    settings: Annotations


@dataclass(frozen=True, slots=True)
class DnsEndpoint:
    """The items of a DNSEndpoint's `spec.endpoints`, grouped by hostname.

    If the object exceeds the size limits, `too_large` is true and `entries` is empty.
    """

    meta: ObjectMeta
    entries: Mapping[str, Sequence[Entry]]
    too_large: bool = False
    all_annotations: AllAnnotations = None


def parse_dns_endpoint(obj: Mapping[str, Any]) -> DnsEndpoint:
    meta = ObjectMeta.parse(obj)
    items = [item for item in (obj.get("spec") or {}).get("endpoints") or () if item]
    if _is_too_large(items):
        return DnsEndpoint(meta, {}, too_large=True, all_annotations=read_all_annotations(obj))
    entries: dict[str, list[Entry]] = {}
    for item in items:
        entries.setdefault(normalize_hostname(item.get("dnsName") or "."), []).append(_parse_entry(item))
    return DnsEndpoint(meta, entries, all_annotations=read_all_annotations(obj))


def _is_too_large(items: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether a DNSEndpoint has so many entries or values that parsing them would take too long.

    Every DNSEndpoint is parsed, even in a namespace without a grant. So without a limit, any tenant could stall the
    manager.
    """
    if len(items) > MAX_LIST_ITEMS:
        return True
    values = sum(len(item.get("targets") or ()) + len(item.get("providerSpecific") or ()) for item in items)
    if values > MAX_PARTS:
        return True
    texts = []
    for item in items:
        if item.get("recordType") in CONVERTED_TYPES:
            continue
        for text in map(str, item.get("targets") or ()):
            is_plain_text = item.get("recordType") in TEXT_TYPES and not text.startswith(('"', "\\# "))
            texts.append(json.dumps(text) if is_plain_text else text)
    return is_too_large(texts)


def _parse_entry(item: Mapping[str, Any]) -> Entry:
    pairs = [(each.get("name", ""), each.get("value", "")) for each in item.get("providerSpecific") or ()]
    fields = {"ttl": item.get("recordTTL"), "set-identifier": item.get("setIdentifier")}
    pairs += [(name, str(value)) for name, value in fields.items() if value]
    settings = parse_settings(pairs, OPTION_NAMES | {"ttl"})
    return Entry(item.get("recordType", ""), tuple(map(str, item.get("targets") or ())), settings)


def plan_dns_endpoint(obj: DnsEndpoint, published: Published) -> DesiredEndpoint:
    """Plan the hostnames of a DNSEndpoint. An invalid entry freezes only the hostname of that entry."""
    annotations = parse_annotations(obj.meta.annotations, ())
    if obj.too_large:
        problem = f"spec.endpoints must have at most {MAX_LIST_ITEMS} entries, and {EXPECTED_RECORDS_SIZE}"
        annotations = annotations.blocked_by(problem)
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
    origin = build_origin(SourceKind.DNS_ENDPOINT, inferred=False)
    return annotations.apply(DesiredEndpoint(hostnames, skipped, warnings).with_origin(origin), published)


def _plan_hostname(entries: Sequence[Entry]) -> DesiredHostname:
    records, converted, without_targets = [], [], []
    for entry in entries:
        kind = RecordType.parse(entry.type)
        if kind is None:
            raise ValueError(f"recordType must be a type such as A or TXT, got {entry.type!r}")
        if not entry.targets:
            if kind in CONVERTED_TYPES:
                without_targets.append(entry)
            continue
        if kind in CONVERTED_TYPES:
            _validate_targets(entry)
            converted.append(entry)
        elif entry.settings.options.routing is not None:
            raise ValueError(f"routing and health checks require recordType A, AAAA or CNAME, got {entry.type}")
        else:
            rdata = tuple(map(_format_text, entry.targets)) if kind in TEXT_TYPES else entry.targets
            records.append(EndpointRecords(type=kind, ttl=entry.settings.options.ttl, rdata=rdata))
            # Parse the record data now. A ValueError is then reported on the DNSEndpoint, where users look.
            records[-1].body()
    targets = classify_targets(target for each in converted for target in each.targets)
    options = merge_options(
        each.settings.options.for_targets(classify_targets(each.targets).valid) for each in converted or without_targets
    )
    has_sets = options.routing is not None and bool(options.routing.sets)
    # Entries with different set identifiers can have targets that cannot be merged, such as an address and a hostname.
    # That is no error, because each routing set stores its own targets. An unusable setting counts too, because it may
    # be the reason why an entry has no routing set.
    if (has_sets or options.unusable) and targets.valid:
        targets = _representative_targets(targets)
    # `options` so far comes only from A, AAAA and CNAME entries. An unusable setting on an entry of another type, such
    # as TXT, must freeze the hostname too, so collect these settings from all entries.
    unusable = first_of_each_scope(setting for each in entries for setting in each.settings.options.unusable or ())
    options = options.model_copy(update={"unusable": unusable})
    return DesiredHostname(targets, options, tuple(records), keep_s=0, takes_default=bool(without_targets))


def _representative_targets(targets: Targets) -> Targets:
    """Reduce the combined targets of a hostname's routing sets to a list that is valid for one hostname.

    The result has all IP addresses, or the first hostname target if there is no address. Parsing errors are dropped.
    """
    addresses = tuple(each for each in targets.valid if each.type is TargetType.IP_ADDRESS)
    return Targets(addresses or targets.valid[:1])


def _validate_targets(entry: Entry) -> None:
    for text in entry.targets:
        targets = classify_targets([text])
        if targets.errors:
            raise ValueError(targets.errors[0])
        if targets.valid[0].type is TargetType.IP_ADDRESS:
            actual = "AAAA" if ":" in text else "A"
        elif entry.settings.options.alias:
            # An alias has a hostname as its target, but may have the record type A or AAAA.
            continue
        else:
            actual = "CNAME"
        if actual != entry.type:
            raise ValueError(f"target {text!r} requires recordType {actual}, got {entry.type}")


def _format_text(text: str) -> str:
    """Convert a TXT or SPF target to zone file syntax. Raises ValueError."""
    return format_rdata(RecordType.TXT.code, parse_text(text))


def _attach(context: SourceContext) -> AttachedApp:
    objects = Informer(context.app.client, DNS_ENDPOINTS, parse_dns_endpoint)
    return Source(DNS_ENDPOINTS, objects, plan_dns_endpoint).attach(context)


DNS_ENDPOINT_SOURCE: Final = SourceRegistration(
    "dnsendpoint",
    "Publish DNSEndpoints. Requires the external-dns CRD.",
    (DNS_ENDPOINTS,),
    _attach,
    custom_kinds=(DNS_ENDPOINTS,),
)
