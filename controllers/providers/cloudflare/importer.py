"""Conversion of Cloudflare's records and export files for `dns-api zone import` and `dns-api zone export`.

The file format is described in "Import and export records" in the Cloudflare DNS documentation. Cloudflare writes an
automatic TTL as 1, which other name servers would read as one second. So our own export has the TTL that Cloudflare
serves, and adds `cf_ttl=auto` to the comment.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.proxy import PROXIABLE_TYPES
from controllers.providers.cloudflare.codec import AUTO_TTL, CloudflareRecord
from controllers.providers.cloudflare.config import BINDING
from controllers.providers.shared.source_zone import SkipError, SkipReason, SourceZone, to_name, type_code, type_name
from lib.zonemodel.name import WireName
from lib.zonemodel.records.txt import encode_text
from lib.zonemodel.rrset import ZoneData

AUTO_TTL_S: Final = 300
"""The TTL that Cloudflare serves for "Auto"."""

_DOMAIN_HEADER: Final = re.compile(r"^;; Domain:[ \t]+(\S+)", re.MULTILINE)
_SOA_OWNER: Final = re.compile(r"^[^\s;]+(?=[ \t]+\d+[ \t]+IN[ \t]+SOA[ \t])", re.MULTILINE)
_EXPORT_MARK: Final = re.compile(r"^;; (SOA Record|NS Records)", re.MULTILINE)
_PLACEHOLDER_NS: Final = re.compile(r"^.*[ \t]NS[ \t]+REPL?ACE&ME\$WITH\^YOUR@NAMESERVER\.", re.MULTILINE)
_TTL_SETTING: Final = re.compile(r"(?:^| )cf_ttl=(auto|fixed)$")
_TAG: Final = re.compile(r'([^\s:,]+)(?::(?:"((?:\\.|[^"\\])*)"|([^,]*)))?')


@dataclass(frozen=True, slots=True)
class Settings:
    """What Cloudflare stores for a record besides its data.

    `proxied` is None if the source does not say. `tags` are name:value pairs. `others` has the names of any further
    settings that are turned on, such as CNAME flattening, in the source's spelling.
    """

    ttl_s: int = AUTO_TTL_S
    proxied: bool | None = None
    tags: tuple[str, ...] = ()
    comment: str = ""
    others: tuple[str, ...] = ()
    auto_ttl: bool = False


def add_settings(source: SourceZone, owner: WireName, kind: str, records: Sequence[Settings]) -> int:
    """Store the settings of the records of one set, and return the TTL in seconds that the set is served with.

    The readers of all formats only parse the settings, and leave their meaning to this function. A setting that a
    RecordSet cannot keep becomes an assumption, so a strict import fails.
    """
    key, name = (owner, "CNAME" if kind == "ALIAS" else kind), source.relative(owner)
    source.provider = BINDING.provider_name
    source.add_comments(*key, (each.comment for each in records))
    options: dict[str, Any] = {}
    problems = []

    proxy_choices = {each.proxied for each in records} - {None} if key[1] in PROXIABLE_TYPES else set()
    if True in proxy_choices:  # Cloudflare then proxies every record at the name.
        options["proxied"] = True
    elif proxy_choices:
        source.unproxied_sets.add((name, key[1]))
    if len(proxy_choices) > 1:
        problems.append("only some of the records are marked as proxied; using the proxy for all")

    ttls = {AUTO_TTL if each.auto_ttl or "proxied" in options else each.ttl_s for each in records}
    ttl_s = min(ttls)
    if ttl_s == AUTO_TTL:
        options["ttl"], ttl_s = "Auto", AUTO_TTL_S
    if len(ttls) > 1:
        problems.append(f"the records have several TTLs; using {options.get('ttl', ttl_s)}")

    if len({each.tags for each in records}) > 1:
        problems.append("tags are not imported, because they differ between the records")
    elif records[0].tags:
        options["tags"] = list(records[0].tags)
    others = {setting for each in records for setting in each.others}
    if owner == source.origin:  # Cloudflare flattens a CNAME at the apex without being asked.
        others = {each for each in others if "flatten" not in each.lower()}
    if others:
        problems.append(f"Cloudflare settings not imported: {', '.join(sorted(others))}")

    source.assumptions += (f"{name} {kind}: {each}" for each in problems)
    if options:
        source.provider_fields[key] = {"ttl": None, "options": options} if "ttl" in options else {"options": options}
    return ttl_s


def _add_set(source: SourceZone, owner: WireName, kind: str, rdatas: Sequence[bytes], records: list[Settings]) -> None:
    ttl_s = add_settings(source, owner, kind, records)
    if kind == "CNAME" and owner == source.origin:  # Cloudflare always flattens this one.
        source.add_alias(owner, ttl_s, to_name(rdatas[0]))
    else:
        source.add(owner, type_code(kind), ttl_s, rdatas)


def convert_records(domain: str, records: Iterable[CloudflareRecord], zone_id: str) -> SourceZone:
    """Convert the records of a zone as the API returns them."""
    source = SourceZone.for_domain(domain, BINDING.provider_name, zone_id)
    groups: dict[tuple[str, str], list[CloudflareRecord]] = {}
    for record in records:
        groups.setdefault((f"{record.name}.", record.type), []).append(record)
    for (name, kind), group in groups.items():
        with source.skip_on_error(name, kind):
            _add_group(source, name, group)
    return source


def _add_group(source: SourceZone, name: str, group: Sequence[CloudflareRecord]) -> None:
    if any(each.is_read_only for each in group):
        raise SkipError(SkipReason.UNMANAGED, "read-only at Cloudflare, for a product such as Workers or Email Routing")
    if not all(each.values for each in group):
        raise ValueError("the content cannot be parsed")
    owner, kind = source.parse_owner(name), group[0].type
    rdatas = [encode_text(each.values[0]) if kind == "TXT" else each.values[0] for each in group]
    settings = [Settings(each.ttl_s, each.proxied, each.tags, each.comment, each.settings) for each in group]
    _add_set(source, owner, kind, rdatas, settings)
    # Adoption by ID requires records that equal the RecordSet. Records that differ from each other need an update.
    adoption: dict[str, Any] = {"recordIDs": sorted(each.id for each in group)}
    if len({each.proxied for each in group}) > 1:
        adoption = {"enabled": True, "match": "Any"}
    elif len({each.ttl_s for each in group}) > 1:
        adoption = {"enabled": True, "match": "Targets"}
    source.provider_fields.setdefault((owner, kind), {})["adoption"] = adoption


def is_export(text: str) -> bool:
    """Return whether a master file was exported by Cloudflare. Users often remove the header."""
    has_header = _DOMAIN_HEADER.search(text) and _EXPORT_MARK.search(text)
    return bool(has_header) or any(mark in text for mark in ("cf-proxied:", "cf_tags=", "cf_ttl="))


def repair_export(text: str) -> str:
    """Make an export a valid master file, without changing its line numbers.

    The SOA owner lacks its trailing dot. Older exports put it at the root, and have a placeholder for the NS records.
    """
    header = _DOMAIN_HEADER.search(text)

    def absolute(owner: re.Match[str]) -> str:
        if owner[0] != "@":
            return f"{owner[0].removesuffix('.')}."
        return f"{header[1].removesuffix('.')}." if header else "@"

    return _PLACEHOLDER_NS.sub("", _SOA_OWNER.sub(absolute, text, count=1))


def add_exported_records(source: SourceZone, zone: ZoneData) -> None:
    """Add the record sets of a parsed export, with the settings in their comments."""
    for rrset in zone.rrsets:
        comments = zone.comments.get((rrset.owner, rrset.rdtype), ())
        comments += ("",) * (len(rrset.rdatas) - len(comments))  # A line without a comment has no tags.
        records = [replace(parse_comment(each), ttl_s=rrset.ttl_s) for each in comments]
        _add_set(source, rrset.owner, type_name(rrset.rdtype), rrset.rdatas, records)
    source.assumptions += zone.warnings  # The parser has already given the records of a set one TTL.


def parse_comment(text: str) -> Settings:
    """Parse `COMMENT cf_ttl=auto cf_tags=NAME:VALUE,...`. All parts are optional, and the last `cf_tags=` counts."""
    comment, found, listed = text.rpartition("cf_tags=")
    if not found:
        comment, listed = text, ""
    ttl_setting = _TTL_SETTING.search(comment.rstrip())
    if ttl_setting:
        comment = comment[: ttl_setting.start()]
    tags = {name: re.sub(r"\\(.)", r"\1", quoted) or plain.strip() for name, quoted, plain in _TAG.findall(listed)}
    return Settings(
        auto_ttl=ttl_setting is not None and ttl_setting[1] == "auto",
        proxied={"true": True, "false": False}.get(tags.get("cf-proxied", "").lower()),
        tags=normalize_tags([f"{name}:{value}" for name, value in tags.items() if not name.startswith("cf-")]),
        comment=comment.strip(),
        others=tuple(name for name in tags if name.startswith("cf-") and name != "cf-proxied"),
    )


def format_comment(settings: Settings) -> str:
    """Return the comment of a line in an export, which `parse_comment` reads."""
    # A user's comment can look like a setting. The last occurrence counts, so the real setting must then follow.
    words = [settings.comment]
    if (settings.auto_ttl and not settings.proxied) or "cf_ttl=" in settings.comment:
        words.append("cf_ttl=auto" if settings.auto_ttl else "cf_ttl=fixed")
    tags = list(map(_format_tag, settings.tags))
    if settings.proxied is not None:
        tags.append(f"cf-proxied:{str(settings.proxied).lower()}")
    if tags or "cf_tags=" in settings.comment:
        words.append(f"cf_tags={','.join(tags)}")
    return " ".join(filter(None, words))


def _format_tag(tag: str) -> str:
    name, _, value = tag.partition(":")
    if re.fullmatch(r"[\w.-]*", value):
        return tag
    # Besides quotes, escape the two things that would not be read back: a second space, and the text `cf_tags=`.
    escaped = re.sub(r'["\\]|(?<= ) |(?<=cf_tags)=', r"\\\g<0>", value)
    return f'{name}:"{escaped}"'


def normalize_tags(tags: Collection[str]) -> tuple[str, ...]:
    """Sort tags, and give those without a value the colon that `options.tags` requires."""
    return tuple(sorted(each if ":" in each else f"{each}:" for each in tags))
