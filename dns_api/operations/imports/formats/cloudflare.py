"""Cloudflare's dialect of master files, which keeps the settings of each record in its comment.

The format is described in "Import and export records" in the Cloudflare DNS documentation. Cloudflare writes an
automatic TTL as 1, which other name servers would read as one second. So our own export has the TTL that Cloudflare
serves, and adds `cf_ttl=auto` to the comment.
"""

import re
from collections.abc import Collection
from dataclasses import replace
from typing import Final

from controllers.providers.cloudflare.live_zone import Settings, add_set
from controllers.providers.shared.source_zone import SourceZone, type_name
from lib.zonemodel.rrset import ZoneData

_DOMAIN_HEADER: Final = re.compile(r"^;; Domain:[ \t]+(\S+)", re.MULTILINE)
_SOA_OWNER: Final = re.compile(r"^[^\s;]+(?=[ \t]+\d+[ \t]+IN[ \t]+SOA[ \t])", re.MULTILINE)
_EXPORT_MARK: Final = re.compile(r"^;; (SOA Record|NS Records)", re.MULTILINE)
_PLACEHOLDER_NS: Final = re.compile(r"^.*[ \t]NS[ \t]+REPL?ACE&ME\$WITH\^YOUR@NAMESERVER\.", re.MULTILINE)
_TTL_SETTING: Final = re.compile(r"(?:^| )cf_ttl=(auto|fixed)$")
_TAG: Final = re.compile(r'([^\s:,]+)(?::(?:"((?:\\.|[^"\\])*)"|([^,]*)))?')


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
        add_set(source, rrset.owner, type_name(rrset.rdtype), rrset.rdatas, records)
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
    tags = [*map(_format_tag, settings.tags), *settings.others]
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
    """Sort tags, and give those without a value a colon, so that every format gives the same spelling."""
    return tuple(sorted(each if ":" in each else f"{each}:" for each in tags))
