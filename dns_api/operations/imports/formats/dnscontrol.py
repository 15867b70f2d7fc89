"""The output of `dnscontrol print-ir`.

Up to version 4, a record has a `target` and a field for each further part of its data. A field that is zero or empty
is omitted. Newer versions also, or only, give the data in zone file syntax.
"""

import struct
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

import dns.name

from controllers.providers.cloudflare.live_zone import Settings, add_settings
from controllers.providers.shared.source_zone import UNKNOWN_NAME, SkipError, SkipReason, SourceZone, type_code
from dns_api.operations.imports.formats import cloudflare
from dns_api.operations.input.values import parse_name
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import join_fields, parse_rdata
from lib.zonemodel.records.txt import encode_text

type Document = Mapping[str, Any]

DEFAULT_TTL_S: Final = 300
_LAYOUTS: Final = {
    "CAA": ("irq", "caaflag caatag target"),
    "DNSKEY": ("iiir", "dnskeyflags dnskeyprotocol dnskeyalgorithm dnskeypublickey"),
    "DS": ("iiir", "dskeytag dsalgorithm dsdigesttype dsdigest"),
    "HTTPS": ("irr", "svcpriority target svcparams"),
    "MX": ("ir", "mxpreference target"),
    "NAPTR": ("iiqqqr", "naptrorder naptrpreference naptrflags naptrservice naptrregexp target"),
    "SMIMEA": ("iiir", "smimeausage smimeaselector smimeamatchingtype target"),
    "SOA": ("nniiiii", "target soambox soaserial soarefresh soaretry soaexpire soaminttl"),
    "SRV": ("iiir", "srvpriority srvweight srvport target"),
    "SSHFP": ("iir", "sshfpalgorithm sshfpfingerprint target"),
    "SVCB": ("irr", "svcpriority target svcparams"),
    "TLSA": ("iiir", "tlsausage tlsaselector tlsamatchingtype target"),
}
"""The layout for `join_fields`, and the names of the fields."""
_LOC_FIELDS: Final = (
    "locversion",
    "locsize",
    "lochorizpre",
    "locvertpre",
    "loclatitude",
    "loclongitude",
    "localtitude",
)
_TEXT_FIELDS: Final = ("comparablev3", "zonefilepartial", "zonfefilepartial")  # One release has the misspelling.
_ROUTING_KEYS: Final = ("r53_weight", "r53_set_identifier", "r53_health_check_id")
_IGNORE_FIELDS: Final = ("keepunknown", "unmanaged", "ignore_external_dns", "ignored_names", "ignored_targets")
_PROXIED: Final = {"on": True, "full": True, "off": False}


def read_domain(domain: Document) -> SourceZone:
    """Read one entry of `domains`. Raises ZoneFileError or InputError if its name is invalid."""
    meta = domain.get("meta") or {}
    name, _, view = str(domain["name"]).partition("!")
    source = SourceZone.for_domain(parse_name(name))
    source.view = view or domain.get("tag") or meta.get("dnscontrol_tag", "")

    ns_ttl_s = int(meta.get("ns_ttl", DEFAULT_TTL_S))
    servers = [f"{each['name'].removesuffix('.')}." for each in domain.get("nameservers") or ()]
    apex_ns: list[Document] = [{"name": "@", "type": "NS", "ttl": ns_ttl_s, "target": each} for each in servers]
    groups: dict[tuple[str, str], list[Document]] = defaultdict(list)
    for record in (*apex_ns, *(domain.get("records") or ())):
        with source.skip_on_error(str(record.get("name", UNKNOWN_NAME)), str(record.get("type"))):
            groups[record["name"].lower(), record["type"].upper()].append(record)
    for (owner, kind), records in groups.items():
        with source.skip_on_error(owner, kind):
            _add_group(source, source.parse_owner(owner), kind, records, meta)

    source.gap = "" if domain.get("records") else "the domain has no records"
    if domain.get("rawrecords"):
        source.gap = "some records are not converted yet"
        source.assumptions.append("some records are not converted yet; repeat `dnscontrol print-ir` without --raw")
    if any(map(domain.get, _IGNORE_FIELDS)):
        source.gap = "NO_PURGE or IGNORE is set, so the live zone may have records that this file lacks"
        source.assumptions.append(source.gap)
    if domain.get("auto_dnssec") == "on":
        source.warnings.append("AUTODNSSEC_ON is not imported; see `dns-api dnssec enable`")
    return source


def _add_group(source: SourceZone, owner: WireName, kind: str, records: Sequence[Document], meta: Document) -> None:
    if any(key in (each.get("meta") or {}) for each in records for key in _ROUTING_KEYS):
        raise SkipError(SkipReason.ROUTING, "routing policies and health checks are not imported")
    ttl_s = add_settings(source, owner, kind, [_cloudflare_settings(each, meta) for each in records])
    if kind == "R53_ALIAS":
        for each in records:
            _add_route53_alias(source, owner, ttl_s, each)
    elif kind == "ALIAS":
        (record,) = records
        target = record.get("comparablev3") or record["target"]
        source.add_alias(owner, ttl_s, dns.name.from_text(target, source.origin_name))
    else:
        code = type_code(kind)
        source.add(owner, code, ttl_s, [_rdata(kind, code, each, source.origin_name) for each in records])


def _add_route53_alias(source: SourceZone, owner: WireName, ttl_s: int, record: Document) -> None:
    old, new = record.get("r53_alias") or {}, record.get("rdata") or {}
    health = new.get("EvalTargetHealth") or old.get("evaluate_target_health")
    settings: dict[str, Any] = {"evaluateTargetHealth": health == "true"}
    if zone_id := new.get("ZoneID") or old.get("zone_id"):
        settings["hostedZoneID"] = zone_id
    target = dns.name.from_text(new.get("Target") or record["target"], source.origin_name)
    source.add_alias(owner, ttl_s, target, [RecordType(new.get("AliasType") or old["type"])], settings)


def _cloudflare_settings(record: Document, domain_meta: Document) -> Settings:
    meta = record.get("meta") or {}
    proxy = meta.get("cloudflare_proxy") or domain_meta.get("cloudflare_proxy_default")
    return Settings(
        ttl_s=int(record.get("ttl") or DEFAULT_TTL_S),
        proxied=_PROXIED.get(str(proxy).lower()),
        tags=cloudflare.normalize_tags([each for each in meta.get("cloudflare_tags", "").split(",") if each]),
        comment=meta.get("cloudflare_comment", ""),
        others=("CF_CNAME_FLATTEN_ON",) if meta.get("cloudflare_cname_flatten", "").lower() == "on" else (),
    )


def _rdata(kind: str, code: int, record: Document, origin: dns.name.Name) -> bytes:
    if code == rdtype.SOA and "soambox" in record:
        return parse_rdata(code, _join(kind, {**record, "soambox": record["soambox"].replace("@", ".")}))
    for name in _TEXT_FIELDS:
        if record.get(name):
            return parse_rdata(code, record[name], origin)
    if kind == "TXT":
        strings = record.get("txtstrings") or [record["target"]]
        return b"".join(map(encode_text, strings))
    if kind == "LOC":
        try:
            return struct.pack("!4B3I", *(record.get(each, 0) for each in _LOC_FIELDS))  # RFC 1876 section 2
        except struct.error as error:
            raise ValueError(f"invalid LOC field: {error}") from error
    return parse_rdata(code, _join(kind, record) if kind in _LAYOUTS else record["target"], origin)


def _join(kind: str, record: Document) -> str:
    layout, names = _LAYOUTS[kind]
    defaults = [0 if each == "i" else "" for each in layout]
    values = {name: record.get(name, default) for name, default in zip(names.split(), defaults, strict=True)}
    if kind == "NAPTR":
        values["target"] = values["target"] or "."
    return join_fields(layout, values.values())
