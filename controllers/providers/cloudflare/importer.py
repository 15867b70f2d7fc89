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

from controllers.providers.cloudflare.codec import AUTO_TTL, CloudflareRecord
from controllers.providers.cloudflare.config import BINDING
from controllers.providers.shared.source_zone import (
    SetKey,
    SkipError,
    SkipReason,
    SourceZone,
    to_name,
    type_code,
    type_name,
)
from zonemodel import rdtype
from zonemodel.records.txt import encode_text
from zonemodel.rrset import RRset, ZoneData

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

    `proxied` is None if the source does not say. `tags` are name:value pairs.
    """

    auto_ttl: bool = False
    proxied: bool | None = None
    flattened: bool = False
    tags: tuple[str, ...] = ()
    comment: str = ""


def add_settings(source: SourceZone, key: SetKey, records: Sequence[Settings]) -> None:
    """Store the settings of the records of one set."""
    source.provider = BINDING.provider_name
    source.add_comments(*key, (each.comment for each in records))
    options: dict[str, Any] = {}
    if any(each.proxied for each in records):  # Cloudflare then proxies every record at the name.
        options |= {"ttl": "Auto", "proxied": True}
        source.losses[key] = "no longer proxied, so the origin becomes public"
    if any(each.auto_ttl for each in records):
        options["ttl"] = "Auto"

    subject = f"{source.relative(key[0])} {key[1]}"
    if any(each.flattened for each in records):
        source.assumptions.append(f"{subject}: per-record CNAME flattening is not imported, so the CNAME is visible")
    if len({each.tags for each in records}) > 1:
        source.warnings.append(f"{subject}: tags are not imported, because they differ between the records")
    elif records[0].tags:
        options["tags"] = list(records[0].tags)

    if options:
        source.provider_fields[key] = {"ttl": None, "options": options} if "ttl" in options else {"options": options}


def _add_record_set(source: SourceZone, rrset: RRset, records: Sequence[Settings]) -> None:
    is_auto = rrset.ttl_s == AUTO_TTL
    ttl_s = AUTO_TTL_S if is_auto else rrset.ttl_s
    if rrset.rdtype == rdtype.CNAME and rrset.owner == source.origin:  # Cloudflare always flattens this one.
        source.add_alias(rrset.owner, ttl_s, to_name(rrset.rdatas[0]))
        records = [replace(each, flattened=False) for each in records]
    else:
        source.add(rrset.owner, rrset.rdtype, ttl_s, rrset.rdatas)
    key = rrset.owner, type_name(rrset.rdtype)
    add_settings(source, key, [replace(each, auto_ttl=is_auto or each.auto_ttl) for each in records])
    stated = {each.proxied for each in records} - {None}
    if stated == {False}:
        source.unproxied_sets.add((source.relative(rrset.owner), key[1]))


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
    if len({(each.ttl_s, each.proxied) for each in group}) > 1:
        raise ValueError("the records have different TTLs or proxy settings; make them equal")
    owner, kind = source.parse_owner(name), group[0].type
    rdatas = tuple(encode_text(each.values[0]) if kind == "TXT" else each.values[0] for each in group)
    settings = [Settings(proxied=each.proxied, tags=each.tags, comment=each.comment) for each in group]
    _add_record_set(source, RRset(owner, type_code(kind), group[0].ttl_s, rdatas), settings)
    source.provider_fields.setdefault((owner, kind), {})["adoption"] = {"recordIDs": sorted(each.id for each in group)}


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
        comments = zone.comments.get((rrset.owner, rrset.rdtype), ("",))
        _add_record_set(source, rrset, list(map(parse_comment, comments)))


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
        flattened="cf-flatten-cname" in tags,
        tags=normalize_tags([f"{name}:{value}" for name, value in tags.items() if not name.startswith("cf-")]),
        comment=comment.strip(),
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
