"""The zone data of octoDNS's YamlProvider. See "Records" in the octoDNS documentation."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import dns.name

from controllers.providers.cloudflare.live_zone import Settings, add_settings
from controllers.providers.shared.source_zone import (
    ADDRESS_TYPES,
    ALIAS_TTL_S,
    SkipError,
    SkipReason,
    SourceZone,
    type_code,
)
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.imports.formats import cloudflare
from dns_api.operations.imports.formats.documents import is_null, is_true
from dns_api.operations.imports.formats.input_files import InputFiles
from dns_api.operations.imports.formats.octodns_routing import add_routed
from dns_api.operations.input.values import parse_name
from lib.base.text import pluralize
from lib.zonemodel.name import WireName
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import parse_rdata
from lib.zonemodel.records.txt import encode_text

DEFAULT_TTL_S: Final = 3600
ROUTE53_ALIAS: Final = "Route53Provider/ALIAS"
_DUMPED_ALIAS_TTL_S: Final = 942942942
"""The placeholder that `octodns-dump` writes, because a Route 53 alias has no TTL. It would be 30 years."""

_FORMATS: Final = {
    "CAA": '{flags} {tag} "{value}"',
    "DS": "{key_tag} {algorithm} {digest_type} {digest}",
    "HTTPS": "{svcpriority} {targetname}",
    "LOC": "{lat_degrees} {lat_minutes} {lat_seconds} {lat_direction} {long_degrees} {long_minutes} {long_seconds} "
    "{long_direction} {altitude} {size} {precision_horz} {precision_vert}",
    "MX": "{preference} {exchange}",
    "NAPTR": '{order} {preference} "{flags}" "{service}" "{regexp}" {replacement}',
    "SRV": "{priority} {weight} {port} {target}",
    "SSHFP": "{algorithm} {fingerprint_type} {fingerprint}",
    "SVCB": "{svcpriority} {targetname}",
    "TLSA": "{certificate_usage} {selector} {matching_type} {certificate_association_data}",
    "URI": '{priority} {weight} "{target}"',
}
_OLD_MX_FIELDS: Final = {"priority": "preference", "value": "exchange"}
_OLD_DS_FIELDS: Final = {
    "flags": "key_tag",
    "protocol": "algorithm",
    "algorithm": "digest_type",
    "public_key": "digest",
}
_KNOWN_SETTINGS: Final = frozenset({"cloudflare", "healthcheck", "ignored", "lenient"})
_TARGET_FILTERS: Final = frozenset({"included", "excluded"})
_TEXT_TYPES: Final = ("TXT", "SPF")
_UNJOINED_STRINGS: Final = re.compile(r'[^"]+(?:"\s*"[^"]+)+')
"""Text whose only quotes look like the end of one string and the start of the next."""


@dataclass(frozen=True, slots=True)
class YamlSettings:
    """The settings of a YamlProvider that affect records. `default_ttl_s` is None if the configuration is unknown."""

    default_ttl_s: int | None
    escaped_semicolons: bool = True
    replaces: bool = False


@dataclass(frozen=True, slots=True)
class Entry:
    """One record set as written in a file."""

    name: str
    data: Mapping[str, Any]
    settings: YamlSettings

    @property
    def type(self) -> str:
        """The type in upper case. A provider's own type, such as ROUTE53_ALIAS, keeps its spelling."""
        if "type" not in self.data:
            return "record"
        text = str(self.data["type"])
        return text if "/" in text else text.upper()

    @property
    def values(self) -> list[Any]:
        given = self.data["values"] if "values" in self.data else self.data["value"]
        return given if isinstance(given, list) else [given]

    @property
    def ttl_s(self) -> int:
        if self.type == ROUTE53_ALIAS:  # Route 53 ignores this TTL, so a default would only delay address changes.
            ttl_s = int(self.data.get("ttl", _DUMPED_ALIAS_TTL_S))
            return ALIAS_TTL_S if ttl_s == _DUMPED_ALIAS_TTL_S else ttl_s
        default = DEFAULT_TTL_S if self.settings.default_ttl_s is None else self.settings.default_ttl_s
        return int(self.data.get("ttl", default))

    @property
    def is_ttl_guessed(self) -> bool:
        return "ttl" not in self.data and self.settings.default_ttl_s is None and self.type != ROUTE53_ALIAS


def read_entries(path: Path, settings: YamlSettings, files: InputFiles) -> Iterator[Entry]:
    """Yield the record sets in one file. Raises ZoneImportError."""
    return list_entries(files.load_yaml(path), str(path), settings)


def list_entries(documents: Sequence[object], file: str, settings: YamlSettings) -> Iterator[Entry]:
    """Yield the record sets in the documents of one file. Raises ZoneImportError."""
    if not documents:  # A command that failed to write the file leaves it like this.
        raise ZoneImportError(f"{file} is empty; if it is meant to have no records, write {{}} in it")
    for document in documents:
        if not isinstance(document, dict):
            raise ZoneImportError(f"{file}: an octoDNS zone must be a mapping from names to records")
        for name, records in document.items():
            for each in records if isinstance(records, list) else [records]:
                yield Entry(str(name), each if isinstance(each, dict) else {}, settings)


def build_zone(domain: str, entries: Iterable[Entry], targets: Collection[str] | None = None) -> SourceZone:
    """Convert entries. `targets` are the providers that octoDNS writes the zone to, if they are known."""
    source = SourceZone.for_domain(parse_name(domain))
    chosen: dict[tuple[str, str], Entry] = {}
    for entry in entries:
        key = entry.name.lower(), entry.type
        with source.skip_on_error(entry.name or "@", entry.type):
            if key in chosen and not entry.settings.replaces:
                raise SkipError(SkipReason.CONFLICT, "it is defined twice")
            chosen[key] = entry
    for entry in chosen.values():
        # An alias is reported under the types that it would have, which protects them from pruning.
        for kind in _served_types(entry):
            with source.skip_on_error(entry.name or "@", kind):
                if _is_published(source, entry, targets):
                    _add_entry(source, entry, kind)

    source.gap = "" if source.rrsets or source.aliases or source.routed else "the source has no records"
    if ignored := next((each for each in source.skipped if each.reason is SkipReason.UNMANAGED), None):
        source.gap = f"octoDNS ignores {ignored.name} {ignored.type}, so the source is not the whole zone"
    if guessed := sum(each.is_ttl_guessed for each in chosen.values()):
        source.assumptions.append(
            f"assuming a default_ttl of {DEFAULT_TTL_S} for {pluralize(guessed, 'record set')}; "
            "import the octoDNS configuration file instead, or set --default-ttl"
        )
    source.warnings = list(dict.fromkeys(source.warnings))
    return source


def _served_types(entry: Entry) -> list[str]:
    if entry.type == "ALIAS":
        return list(ADDRESS_TYPES)
    if entry.type == ROUTE53_ALIAS and (entry.data.get("values") or entry.data.get("value")):
        types = [str(each.get("type")) if isinstance(each, dict) else entry.type for each in entry.values]
        return list(dict.fromkeys(types))
    return [entry.type]


def _is_published(source: SourceZone, entry: Entry, targets: Collection[str] | None) -> bool:
    """Apply the `octodns` settings of a record. Raises SkipError."""
    settings, subject = dict(entry.data.get("octodns", {})), f"{entry.name or '@'} {entry.type}"
    if is_true(settings.get("ignored")):
        raise SkipError(SkipReason.UNMANAGED, "octodns.ignored")
    if targets:
        receivers = set(targets).intersection(settings.get("included") or targets)
        receivers.difference_update(settings.get("excluded") or ())
        if not receivers:
            source.warnings.append(f"{subject}: not imported, because octoDNS publishes it to none of its targets")
            return False
        if receivers == set(targets):
            settings = {name: value for name, value in settings.items() if name not in _TARGET_FILTERS}
    if unused := sorted(settings.keys() - _KNOWN_SETTINGS):
        source.warnings.append(f"{subject}: octodns settings not imported: {', '.join(unused)}")
    return True


def _add_entry(source: SourceZone, entry: Entry, kind: str) -> None:
    owner = source.parse_owner(entry.name)
    if entry.data["type"] == ROUTE53_ALIAS:
        (value,) = [each for each in entry.values if each["type"] == kind]
        _add_route53_alias(source, owner, entry.ttl_s, value)
        return
    ttl_s = add_settings(source, owner, entry.type, [_cloudflare_settings(entry)])
    if "dynamic" in entry.data or "geo" in entry.data:
        add_routed(source, owner, ttl_s, entry.data, entry.values)
    elif entry.type == "ALIAS":
        (target,) = entry.values
        source.add_alias(owner, ttl_s, dns.name.from_text(target), [RecordType(kind)])
    else:
        code = type_code(kind)
        source.add(owner, code, ttl_s, (_rdata(kind, code, each, entry.settings) for each in entry.values))
        if kind in _TEXT_TYPES:
            _report_unjoined_strings(source, entry)


def _cloudflare_settings(entry: Entry) -> Settings:
    options = dict(dict(entry.data.get("octodns", {})).get("cloudflare", {}))
    return Settings(
        ttl_s=entry.ttl_s,
        auto_ttl=is_true(options.get("auto-ttl")),
        proxied=None if is_null(options.get("proxied")) else is_true(options["proxied"]),
        tags=cloudflare.normalize_tags(options.get("tags", ())),
        comment=options.get("comment", ""),
        others=tuple(options.keys() - {"auto-ttl", "proxied", "tags", "comment"}),
    )


def _add_route53_alias(source: SourceZone, owner: WireName, ttl_s: int, value: Mapping[str, Any]) -> None:
    """Add an alias to an AWS service, which has a hosted zone ID, or else to a name relative to the zone."""
    settings: dict[str, Any] = {"evaluateTargetHealth": is_true(value.get("evaluate-target-health"))}
    name, zone_id = value.get("name"), value.get("hosted-zone-id")
    if is_null(zone_id):
        target = dns.name.from_text("@" if is_null(name) else str(name), source.origin_name)
    else:
        target, settings["hostedZoneID"] = dns.name.from_text(value["name"]), zone_id
    source.add_alias(owner, ttl_s, target, [RecordType(value["type"])], settings)


def _rdata(kind: str, code: int, value: object, settings: YamlSettings) -> bytes:
    if isinstance(value, dict) and kind in _FORMATS:
        return parse_rdata(code, _format_fields(kind, value), dns.name.root)
    if not isinstance(value, str):
        raise ValueError(f"invalid {kind} value {value!r:.60}")
    if kind in _TEXT_TYPES:
        text = _join_strings(value)
        return encode_text(text.replace("\\;", ";") if settings.escaped_semicolons else text)
    return parse_rdata(code, _ascii_name(value), dns.name.root)


def _join_strings(value: str) -> str:
    """Join quoted strings as octoDNS does: only where exactly one space separates them."""
    is_quoted = value.startswith('"') and value.endswith('"')
    return (value[1:-1] if is_quoted else value).replace('" "', "")


def _report_unjoined_strings(source: SourceZone, entry: Entry) -> None:
    # octoDNS hands these quotes to its provider, so the file does not show whether they are served or divide the value.
    if any(_UNJOINED_STRINGS.fullmatch(_join_strings(each)) for each in entry.values):
        source.assumptions.append(
            f'{entry.name or "@"} {entry.type}: assuming that the quotes ("") inside the value are to be served; '
            "if they only divide a long value, delete them"
        )


def _format_fields(kind: str, value: Mapping[str, Any]) -> str:
    renamed: Mapping[str, str] = {}
    if kind == "MX":
        renamed = _OLD_MX_FIELDS
    elif kind == "DS" and "public_key" in value:
        renamed = _OLD_DS_FIELDS
    fields = {"flags": 0} if kind == "CAA" else {}
    fields |= {renamed.get(name, name): each for name, each in value.items()}
    domain_fields = () if kind == "URI" else ("exchange", "target")  # The target of a URI record is not a domain.
    names = {name: _ascii_name(str(fields[name])) for name in domain_fields if name in fields}
    text = _FORMATS[kind].format_map(fields | names)
    for name, each in dict(value.get("svcparams", {})).items():
        joined = ",".join(each) if isinstance(each, list) else each
        text += f" {name}" if is_null(joined) else f' {name}="{joined}"'
    return text


def _ascii_name(text: str) -> str:
    """octoDNS allows targets in Unicode."""
    return text if text.isascii() else dns.name.from_text(text).to_text()
