"""Master files (RFC 1035 section 5), including ALIAS lines and the dialects of dig, Cloudflare and GoDaddy."""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import dns.name

from controllers.api.ttl import DEFAULT_TTL_S
from controllers.providers.shared.source_zone import (
    ADDRESS_TYPES,
    ALIAS_TTL_S,
    UNKNOWN_NAME,
    SkippedRecordSet,
    SkipReason,
    SourceZone,
    type_name,
)
from dns_api.operations.imports.formats import cloudflare, dig
from dns_api.operations.imports.formats.mistakes import find_unreadable_lines, join_errors
from dns_api.operations.imports.formats.recovery import UNSTATED_TTL_S, UnparsedRecord, parse_fragment, parse_whole_zone
from dns_api.operations.imports.formats.unquoted import find_unquoted_policies
from dns_api.operations.imports.formats.unsupported import require_master_format
from dns_api.operations.output.notices import listen, warn
from lib.base.text import pluralize
from lib.zonemodel import rdtype
from lib.zonemodel.name import is_within
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import ZoneData
from lib.zonemodel.zonefile.budget import DISABLED_PREFIX
from lib.zonemodel.zonefile.reader import IncludedFiles, Location, ZoneFileError

_SOA_OR_INCLUDE: Final = re.compile(r'^[^;"\n]*[ \t]SOA(\(|[ \t]+[^\s;])|^\$INCLUDE\s', re.IGNORECASE | re.MULTILINE)
_NOT_EXPORTED: Final = re.compile(r"^; routing not exported: (\S+) (\S+)", re.MULTILINE)
"""The line that `dns-api zone export` writes for a record set that consists only of a routing policy."""
_DISABLED: Final = re.compile(rf"^{DISABLED_PREFIX}([^\s;$]+[ \t]+\d+[ \t]+IN[ \t]+\S+[ \t]+[^\s;].*)", re.MULTILINE)
"""A record of a disabled record set, in the full form that `dns-api zone export` writes. Other comments stay comments."""
_BELOW_AT_SIGN: Final = re.compile(r"^([\w*.-]+)\.@(?=[ \t])", re.MULTILINE)
"""An owner such as `_sip._tls.@`, which GoDaddy writes for a relative name."""
_ORIGIN: Final = re.compile(r"^\$ORIGIN[ \t]+([^\s;]+)", re.IGNORECASE | re.MULTILINE)


def is_fragment(text: str) -> bool:
    """Return whether master file text has no SOA record, and cannot include one."""
    return not _SOA_OR_INCLUDE.search(text)


def read_pasted_text(text: str, origin: str | None, name: str, default_ttl_s: int | None = None) -> SourceZone:
    """Read a whole master file, or a few records for the existing zone `origin`. Raises ZoneFileError."""
    errors = list(find_unquoted_policies(text, name))
    try:
        with listen(lambda _: None) if errors else nullcontext():  # A whole file would repeat them as warnings.
            is_whole = not is_fragment(text)
            source = (
                read_master_text(text, origin, name) if is_whole else read_fragment(text, origin, name, default_ttl_s)
            )
    except ZoneFileError as error:
        raise join_errors([*errors, error]) from error
    if errors:
        raise join_errors([*errors, *find_unreadable_lines(source.skipped, name)])
    return source


def read_fragment(
    text: str,
    origin: str | None,
    name: str,
    default_ttl_s: int | None,
    directory: Path | None = None,
    files: IncludedFiles | None = None,
) -> SourceZone:
    """Read a master file without an SOA record. `directory` and `files` are for $INCLUDE. Raises ZoneFileError."""
    require_master_format(text, name)
    if origin is None and (directive := _ORIGIN.search(text)):
        origin = directive[1]
    if origin is None:
        message = "there is no SOA record; to add records to an existing zone, set --origin"
        raise Location(name, 1).error(message, lacks_origin=True)
    unparsed: list[UnparsedRecord] = []
    source = _read_records(
        text, name, lambda standard: parse_fragment(standard, origin, name, unparsed, directory, files), unparsed
    )
    source.gap = "a source without an SOA record is not a whole zone"
    has_routing = any(each.reason is SkipReason.ROUTING for each in source.skipped)
    if not source.rrsets and not source.aliases and not has_routing and not source.disabled:
        errors = [each.error for each in unparsed]
        raise join_errors(errors) if errors else Location(name, 1).error(f"there are no records in {origin}")
    records = [each for each in source.rrsets if (each.owner, each.rdtype) != (source.origin, rdtype.NS)]
    if len(records) < len(source.rrsets):
        source.warnings.append("the zone's own NS records are not imported, because they are one of its settings")
    return _with_default_ttl(replace(source, rrsets=records, is_fragment=True), default_ttl_s or DEFAULT_TTL_S)


def _with_default_ttl(source: SourceZone, ttl_s: int) -> SourceZone:
    """Give `ttl_s` to the record sets and aliases of a fragment that have no TTL, and remember which they are."""
    defaulted: set[tuple[str, str]] = set()
    rrsets, aliases = list(source.rrsets), list(source.aliases)
    for index, rrset in enumerate(rrsets):
        if rrset.ttl_s == UNSTATED_TTL_S:
            rrsets[index] = replace(rrset, ttl_s=ttl_s)
            defaulted.add((source.relative(rrset.owner), type_name(rrset.rdtype)))
    for index, alias in enumerate(aliases):
        if alias.ttl_s == UNSTATED_TTL_S:
            aliases[index] = replace(alias, ttl_s=ttl_s)
            # A provider that flattens CNAMEs stores the alias as a CNAME.
            defaulted.update((source.relative(alias.owner), kind) for kind in (alias.type, "CNAME"))
    return replace(source, rrsets=rrsets, aliases=aliases, default_ttl_sets=frozenset(defaulted))


def read_master_text(
    text: str,
    origin: str | None,
    name: str,
    directory: Path | None = None,
    files: IncludedFiles | None = None,
) -> SourceZone:
    """Read a master file called `name`. `directory` and `files` are for $INCLUDE. Raises ZoneFileError."""
    # The file's name server has cut these values too, so they must not prevent a migration. The warnings of a
    # SourceZone are printed after the import, which is too late for this one.
    for error in find_unquoted_policies(text, name):
        warn(str(error))
    unparsed: list[UnparsedRecord] = []
    source = _read_records(
        text, name, lambda standard: parse_whole_zone(standard, origin, name, unparsed, directory, files), unparsed
    )
    if all(each.rdtype != rdtype.SOA for each in source.rrsets):
        source.warnings.append(f"{name}: the serial is unknown; if the zone has secondaries, set soa.minSerial")
    return source


def _read_records(text: str, name: str, parse: Callable[[str], ZoneData], unparsed: list[UnparsedRecord]) -> SourceZone:
    """Read a whole zone or a fragment in any dialect. `parse` reads standard text, and appends to `unparsed`."""
    gap = dig.find_transfer_gap(text, name)
    text = _BELOW_AT_SIGN.sub(r"\1", dig.without_signatures(text))
    is_export = cloudflare.is_export(text)
    try:
        zone = parse(cloudflare.repair_export(text) if is_export else text)
    except ZoneFileError as error:
        earlier = [each.error for each in unparsed if each.type not in ("ALIAS", "ANAME", "AWS")]
        raise join_errors([error, *earlier]) from error
    if is_export:
        source = _build_source(replace(zone, rrsets=(), warnings=(), comments={}), unparsed)
        cloudflare.add_exported_records(source, zone)
    else:
        source = _without_cli53_extensions(zone, unparsed)
    if gap:
        source.assumptions.append(gap)
    if zone.skipped:  # A stray dot, as in `www.`, or a mistake in $ORIGIN moves a record out of the zone.
        gap = f"{name} has {pluralize(len(zone.skipped), 'record set')} outside the zone"
        source.skipped += _list_outside(zone, source)
    source.gap = gap
    # An import reports skipped record sets, and never prunes them.
    for owner, kind in _NOT_EXPORTED.findall(text):
        detail = "the export could not express it, so an existing record set is kept"
        source.skipped.append(SkippedRecordSet(owner, kind, SkipReason.ROUTING, detail))
    if _DISABLED.search(text):
        _add_disabled(source, text, name)
    return source


def _add_disabled(source: SourceZone, text: str, name: str) -> None:
    """Read the disabled records. Name servers load the file whatever its comments say, so a mistake is not an error."""
    # The other lines become empty, so that a message has the right line number.
    lines = []
    for line in text.split("\n"):
        if record := _DISABLED.match(line):
            lines.append(record[1])
        else:
            lines.append(line if _ORIGIN.match(line) else "")
    origin = name_text(source.origin)
    unparsed: list[UnparsedRecord] = []
    try:
        disabled = _read_records(
            "\n".join(lines), name, lambda standard: parse_fragment(standard, origin, name, unparsed), unparsed
        )
    except ZoneFileError as error:
        source.assumptions.append(f"no disabled record is imported: {error}")
        return
    source.assumptions += disabled.assumptions
    source.assumptions += (
        f"the disabled {each.name} {each.type} is not imported: {each.detail}" for each in disabled.skipped
    )
    source.disabled = disabled


def _build_source(zone: ZoneData, unparsed: Iterable[UnparsedRecord]) -> SourceZone:
    """The ALIAS and ANAME lines in `unparsed` become aliases, and its other lines are reported as skipped."""
    source = SourceZone.from_zone(zone)
    for record in unparsed:
        with source.skip_on_error(source.relative(record.owner) if record.owner else UNKNOWN_NAME, record.type):
            _add_alias_line(source, record)
    return source


def _add_alias_line(source: SourceZone, record: UnparsedRecord) -> None:
    """Read `ALIAS TARGET [KEY=VALUE ...]`, which `dns-api zone export` writes."""
    is_alias = record.type in ("ALIAS", "ANAME") and record.fields
    if not is_alias or not record.owner or not is_within(record.owner, source.origin):
        raise record.error
    target, *pairs = record.fields
    settings: dict[str, Any] = {}
    for name, equals, value in (each.partition("=") for each in pairs):
        if not equals:
            raise record.error
        settings[name] = {"true": True, "false": False}.get(value, value)
    types = [RecordType(settings.pop("type"))] if "type" in settings else ADDRESS_TYPES
    # A line without a TTL gets the default. A TTL of 0 means that the alias has no TTL of its own.
    ttl_s = ALIAS_TTL_S if record.ttl_s is None else record.ttl_s or None
    source.add_alias(record.owner, ttl_s, dns.name.from_text(target, record.origin), types, settings)
    for kind in types:
        source.add_comments(record.owner, kind, [record.comment])


def _list_outside(zone: ZoneData, source: SourceZone) -> Iterator[SkippedRecordSet]:
    """Yield a skipped record set for each one that is outside the zone.

    If the zone has `www A` beside `www. A`, the stray dot has taken a value from `www`. So `www` itself is skipped.
    """
    inside = {(source.relative(each.owner), each.rdtype) for each in zone.rrsets}
    for owner, code in zone.skipped:
        if (name := name_text(owner), code) in inside:
            detail = f'one of its values has the name "{name}.", which is outside the zone; remove the dot'
            yield SkippedRecordSet(name, type_name(code), SkipReason.UNREADABLE, detail)
        else:
            detail = f"give it a name in {name_text(source.origin)}, or remove it from the source"
            yield SkippedRecordSet(source.relative(owner), type_name(code), SkipReason.OUTSIDE, detail)


def _without_cli53_extensions(zone: ZoneData, unparsed: list[UnparsedRecord]) -> SourceZone:
    """Skip cli53's aliases, and the record sets whose routing is in its comments. We would serve a standby otherwise."""
    comments = [(owner, type_name(code), each) for (owner, code), texts in zone.comments.items() for each in texts]
    keys = {(owner, kind) for owner, kind, comment in comments if comment.startswith('AWS routing="')}
    # An alias has the form `NAME TTL AWS ALIAS TYPE TARGET ...`, so the parser takes its class for the type.
    lines = [(each, each.fields[1] if each.type == "AWS" and each.fields[1:] else each.type) for each in unparsed]
    keys |= {(each.owner, kind) for each, kind in lines if each.owner and kind != each.type}
    plain = tuple(each for each in zone.rrsets if (each.owner, type_name(each.rdtype)) not in keys)
    # The parser has rejected every CNAME of such a policy but the first, which is not a mistake in the file.
    invalid = [each for each, kind in lines if (each.owner, kind) not in keys]
    source = _build_source(replace(zone, rrsets=plain), invalid)
    for owner, kind in sorted(keys):
        detail = "cli53's routing and aliases are not read; use `dns-api zone import --route53`"
        source.skipped.append(SkippedRecordSet(source.relative(owner), kind, SkipReason.ROUTING, detail))
    return source
