"""Conversion between record sets and the JSON of the webhook protocol, which calls a record set an endpoint."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Annotated, Any, Final, override

import dns.name
from pydantic import BeforeValidator, Field

from controllers.api.pattern import Pattern, PatternError
from controllers.api.proxy import turns_proxy_on
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.api import parse_payload
from controllers.providers.shared.lifecycle.rrset import Edit, RRset, RRsetCodec
from controllers.providers.webhook.config import TxtFormat, WebhookEndpoint
from controllers.providers.webhook.contract import Options
from lib.base.model import Model
from lib.zonemodel.name import is_at_or_below
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata, parse_rdata
from lib.zonemodel.records.txt import encode_text, join_strings

HAS_SET_IDENTIFIER: Final = "The existing records with this name and type have a routing policy, which is not managed."
IS_UNREADABLE: Final = "The existing records with this name and type are an alias or are otherwise not standard data."
IS_AMBIGUOUS: Final = "The webhook lists different record sets with this name and type. Limit it to one zone per name."
_WITHOUT_FINAL_DOT: Final = frozenset({RecordType.CNAME, RecordType.NS, RecordType.MX, RecordType.PTR})
"""The types whose targets external-dns sends without a trailing dot."""

_NEEDLESS_QUOTES: Final = re.compile(r'( (?:mandatory|alpn|port|ipv4hint|ipv6hint)=)"([\w,.:/-]+)"')
"""PowerDNS accepts these parameters only in the form in which it prints them."""

_NULL_IS_EMPTY: Final = BeforeValidator(lambda value: value or ())


class WireProperty(Model):
    name: str = ""
    value: str = ""


class WireRecordSet(Model):
    """The protocol's `Endpoint`. A TTL of 0 means that it is not set."""

    dns_name: str
    record_type: str
    targets: Annotated[tuple[str, ...], _NULL_IS_EMPTY] = ()
    record_ttl: Annotated[int, Field(alias="recordTTL")] = 0
    set_identifier: str = ""
    labels: dict[str, str] | None = None
    provider_specific: Annotated[tuple[WireProperty, ...], _NULL_IS_EMPTY] = ()

    @property
    def name(self) -> str:
        return self.dns_name.lower().removesuffix(".")


class DomainFilter(Model):
    """The names that a webhook manages, as it reports them. An empty filter matches everything."""

    include: Annotated[tuple[str, ...], _NULL_IS_EMPTY] = ()
    exclude: Annotated[tuple[str, ...], _NULL_IS_EMPTY] = ()
    regex_include: str = ""
    regex_exclude: str = ""

    def matches(self, name: str) -> bool:
        if self.regex_include or self.regex_exclude:
            return self._matches_expressions(name)
        is_included = not self.include or any(_is_covered(name, each) for each in self.include)
        return is_included and not any(_is_covered(name, each) for each in self.exclude)

    def overlaps(self, domain: str) -> bool:
        """Return whether any name in the domain may match."""
        roots = [each.strip(".").lower() for each in self.include]
        return not roots or any(is_at_or_below(domain, root) or is_at_or_below(root, domain) for root in roots)

    def _matches_expressions(self, name: str) -> bool:
        """Match with RE2, which has the syntax of Go."""
        try:
            is_excluded = bool(self.regex_exclude and Pattern(self.regex_exclude).search(name))
            return not is_excluded and Pattern(self.regex_include).search(name)
        except PatternError:
            return True  # It exceeds our limits. Reading back still shows what the webhook ignored.


def _is_covered(name: str, entry: str) -> bool:
    """An entry with a leading dot covers only the names below it."""
    entry = entry.lower().removesuffix(".")
    return name.endswith(entry) if entry.startswith(".") else is_at_or_below(name, entry)


def _is_proxied(records: RRset) -> bool:
    """Recognize Cloudflare behind a webhook. A listed record set also has properties that the endpoint does not allow."""
    properties = dict(records.properties)
    if isinstance(records.raw, WireRecordSet):
        properties |= {each.name: each.value for each in records.raw.provider_specific}
    return any(turns_proxy_on(name, value) for name, value in properties.items())


class WebhookCodec(RRsetCodec):
    abilities = replace(RRsetCodec.abilities, is_proxied=_is_proxied)

    @override
    def properties(self, source: UnitRecordSet) -> tuple[tuple[str, str], ...]:
        options = parse_payload(Options, source.options, "options")
        if isinstance(options, str):
            raise ValueError(options)
        properties = {each.name: each.value for each in options.provider_specific}
        if len(properties) < len(options.provider_specific):
            raise ValueError("options.providerSpecific: must not repeat a name")
        return tuple(sorted(properties.items()))


def decode_listing(listed: Iterable[WireRecordSet], domain: str, endpoint: WebhookEndpoint) -> list[RRset]:
    """Return the record sets at or below `domain`, one for each name and type."""
    groups: dict[tuple[str, str], list[RRset]] = {}
    for each in listed:
        if is_at_or_below(each.name, domain) and (rrset := decode(each, endpoint)) is not None:
            groups.setdefault(rrset.name_and_type, []).append(rrset)
    return [_combine(group) for group in groups.values()]


def _combine(group: Sequence[RRset]) -> RRset:
    """Combine repeated entries. Some webhooks list each record separately, and some list several zones with one name."""
    first = group[0]
    if all(each == first for each in group):
        return first
    is_one_set = all(replace(each, rdatas=()) == replace(first, rdatas=()) for each in group)
    if not is_one_set or any(len(each.rdatas) != 1 for each in group):
        return replace(first, unmanageable=first.unmanageable or IS_AMBIGUOUS)
    rdatas = tuple(sorted({each.rdatas[0] for each in group}))
    raw = first.raw.model_copy(update={"targets": tuple(each.raw.targets[0] for each in group)})
    return replace(first, rdatas=rdatas, raw=raw)


def decode(wire: WireRecordSet, endpoint: WebhookEndpoint) -> RRset | None:
    """Convert a record set, or return None if a RecordSet cannot declare its type."""
    record_type = RecordType.parse(wire.record_type)
    if record_type is None:
        return None
    if record_type is not RecordType.TXT and any(each.endswith(" ") for each in wire.targets):
        # external-dns removes a final dot even if it is the whole name, as in a null MX record. A deletion needs it.
        targets = tuple(f"{each}." if each.endswith(" ") else each for each in wire.targets)
        wire = wire.model_copy(update={"targets": targets})
    properties = sorted((each.name, each.value) for each in wire.provider_specific if each.name in endpoint.properties)
    rrset = RRset(wire.name, record_type, wire.record_ttl or None, (), tuple(properties), raw=wire)
    if wire.set_identifier:
        return replace(rrset, unmanageable=HAS_SET_IDENTIFIER)
    try:
        rdatas = {_parse_target(record_type, target, endpoint.txt_format) for target in wire.targets}
    except ValueError:
        return replace(rrset, unmanageable=IS_UNREADABLE)
    return replace(rrset, rdatas=tuple(sorted(rdatas)))


def _parse_target(record_type: RecordType, target: str, txt_format: TxtFormat) -> bytes:
    if record_type is RecordType.TXT:
        is_quoted = txt_format is TxtFormat.QUOTED and target.startswith('"')
        return parse_rdata(record_type.code, target) if is_quoted else encode_text(target)
    return parse_rdata(record_type.code, target, dns.name.root)


def encode(rrset: RRset, txt_format: TxtFormat) -> WireRecordSet:
    """Convert a record set. One that came from the webhook is returned as it was, with properties that we do not know."""
    if isinstance(rrset.raw, WireRecordSet):
        return rrset.raw
    return WireRecordSet(
        dns_name=rrset.name,
        record_type=rrset.type,
        targets=tuple(_format_target(rrset.type, rdata, txt_format) for rdata in rrset.rdatas),
        record_ttl=rrset.ttl_s or 0,
        provider_specific=tuple(WireProperty(name=name, value=value) for name, value in rrset.properties),
    )


def _format_target(record_type: RecordType, rdata: bytes, txt_format: TxtFormat) -> str:
    if record_type is RecordType.TXT and txt_format is TxtFormat.PLAIN:
        return join_strings(rdata).decode(errors="replace")
    text = format_rdata(record_type.code, rdata)
    if record_type in (RecordType.HTTPS, RecordType.SVCB):
        return _NEEDLESS_QUOTES.sub(r"\1\2", text)
    is_root = text.rpartition(" ")[2] == "."
    return text.removesuffix(".") if record_type in _WITHOUT_FINAL_DOT and not is_root else text


def encode_changes(edits: Iterable[Edit], txt_format: TxtFormat) -> dict[str, list[dict[str, Any]]]:
    """Build the body of `POST /records`. The two lists of updates are paired by position."""
    body: dict[str, list[dict[str, Any]]] = {"create": [], "updateOld": [], "updateNew": [], "delete": []}
    for edit in edits:
        if edit.old is not None:
            body["delete" if edit.new is None else "updateOld"].append(encode(edit.old, txt_format).dump())
        if edit.new is not None:
            body["create" if edit.old is None else "updateNew"].append(encode(edit.new, txt_format).dump())
    return body
