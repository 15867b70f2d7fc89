"""Conversion of the records that Cloudflare's API lists to a SourceZone, for the commands that read a live zone.

Other tools' files state the same settings, so their readers call `add_settings` too.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.group import CLOUDFLARE
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.providers.cloudflare.codec import AUTO_TTL, CloudflareRecord, comparable_tags
from controllers.providers.shared.source_zone import SkipError, SkipReason, SourceZone, to_name, type_code
from lib.zonemodel.name import WireName
from lib.zonemodel.records.model import name_text

AUTO_TTL_S: Final = 300
"""The TTL that Cloudflare serves for "Auto"."""


@dataclass(frozen=True, slots=True)
class Settings:
    """What Cloudflare stores for a record besides its data.

    `proxied` is None if the source does not say. `others` has the names of any further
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
    source.provider = CLOUDFLARE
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

    if len({comparable_tags(each.tags) for each in records}) > 1:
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


def add_set(source: SourceZone, owner: WireName, kind: str, rdatas: Sequence[bytes], records: list[Settings]) -> None:
    """Add a record set with the settings of its records."""
    ttl_s = add_settings(source, owner, kind, records)
    if kind == "CNAME" and owner == source.origin:  # Cloudflare always flattens this one.
        source.add_alias(owner, ttl_s, to_name(rdatas[0]))
    else:
        source.add(owner, type_code(kind), ttl_s, rdatas)


def convert_records(domain: str, records: Iterable[CloudflareRecord], zone_id: str) -> SourceZone:
    """Convert the records of a zone as the API returns them."""
    source = SourceZone.for_domain(domain, CLOUDFLARE, zone_id)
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
    rdatas = [(each.txt_rdatas or each.values)[0] for each in group]
    if (owner, kind) == (source.origin, "NS"):  # Often left from an earlier provider, so not the zone's name servers.
        servers = ", ".join(sorted(map(name_text, rdatas)))
        ignored = "Cloudflare ignores them unless multi-provider DNS is on"
        source.warnings.append(f"the NS records at the apex ({servers}) are not imported or changed; {ignored}")
        return
    settings = [Settings(each.ttl_s, each.proxied, each.tags, each.comment, each.settings) for each in group]
    add_set(source, owner, kind, rdatas, settings)
    source.provider_fields.setdefault((owner, kind), {})["adoption"] = {"recordIDs": sorted(each.id for each in group)}
