"""Decide whose each record set in a provider's listing is. The import, the export and the move share this answer.

Suppose that external-dns maintains `k8s A` in a zone that also has hand-made MX records. If an import adopted `k8s`,
the next drift check would revert each change that external-dns makes. The listing itself reveals such writers, because
they keep TXT records about the records that they own. This module does no I/O.
"""

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from controllers.api.condition import ConditionType
from controllers.api.group import GROUP
from controllers.providers.shared.source_zone import SourceZone, type_name
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.store import Record
from lib.base.text import format_list
from lib.zonemodel.hostname import is_challenge
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.records.txt import join_strings
from ownership.backends.protocol import TxtRecord
from ownership.external_dns import RegistrySearch, parse_txt_value
from ownership.naming import is_ownership_name, quote
from ownership.view import list_owned

_MAX_LISTED: Final = 10
_WEBHOOK: Final = f"webhook.{GROUP}"
type SetName = tuple[str, str]
"""The absolute name and the type of a record set."""


class Origin(Enum):
    OURS = auto()
    """A RecordSet declares the record set."""
    BOOKKEEPING = auto()
    """The record set stores ownership entries. No RecordSet can have such a name."""
    OTHER_WRITER = auto()
    HAND_MADE = auto()


@dataclass(frozen=True, slots=True)
class Writer:
    """Who maintains a record set. `takeover` tells the user how to get another writer's records."""

    origin: Origin
    name: str = ""
    takeover: str = ""
    owner_id: str = ""
    """The ID in the writer's ownership entries, if it is a dns-api or dnsweaver."""


OURS: Final = Writer(Origin.OURS)
HAND_MADE: Final = Writer(Origin.HAND_MADE)
_BOOKKEEPING: Final = Writer(Origin.BOOKKEEPING, "ownership tracking")
REGISTRY: Final = Writer(Origin.OTHER_WRITER, "the registry of external-dns")
_ACME_CLIENT: Final = Writer(Origin.OTHER_WRITER, "an ACME client", "if the client has forgotten them, delete them")
_FROM_EXTERNAL_DNS: Final = (
    "to take them over, start with `dns-api migrate external-dns`; "
    "if external-dns is gone, delete its TXT records and import the zone again"
)


def find_writers(source: SourceZone, records: Sequence[Record], owner_id: str | None) -> dict[SetName, Writer]:
    """Return the writer of each record set in a zone's listing, including the sets that cannot be imported.

    `records` are the zone's RecordSets, and `owner_id` is the ID under which dns-api tracks them, if any. A record set
    that only this ID's entries list counts as hand-made, because nobody else writes it and an import may adopt it.
    """
    domain = Fqdn(name_text(source.origin))
    listed = list(_list_sets(source, domain))
    own_texts = set(_list_published_texts(records))
    texts = [each for each in _list_texts(source) if each not in own_texts]
    writers = dict(_find_external_dns(source, listed, texts))
    for owner, name, owned_type in list_owned(domain, texts):
        if owner != owner_id:
            # An old marker of dnsweaver names no type, and covers the whole name.
            keys = [(name, owned_type)] if owned_type else [each for each in listed if each[0] == name]
            writers |= dict.fromkeys(_with_flattened(keys, domain), _describe_owner(source, owner))
    declared = _with_flattened([(each.fqdn, each.type) for each in records if not each.disabled], domain)
    writers |= dict.fromkeys(declared, OURS)

    def find_writer(name: str, kind: str) -> Writer:
        if is_ownership_name(Fqdn(name), domain):
            return _BOOKKEEPING
        # A CNAME or NS record at such a name is a lasting setting, which sends the challenges to another zone.
        is_token = kind == RecordType.TXT and is_challenge(name)
        return writers.get((name, kind), _ACME_CLIENT if is_token else HAND_MADE)

    return {key: find_writer(*key) for key in listed}


def _with_flattened(keys: Collection[SetName], domain: str) -> list[SetName]:
    """Add the types under which Cloudflare lists a CNAME at the apex."""
    return [*keys, (domain, "A"), (domain, "AAAA")] if (domain, "CNAME") in keys else list(keys)


def _list_sets(source: SourceZone, domain: Fqdn) -> Iterator[SetName]:
    yield from ((name_text(each.owner), type_name(each.rdtype)) for each in source.rrsets)
    yield from ((name_text(each.owner), each.type) for each in source.aliases)
    yield from ((name_text(each.owner), each.type) for each in source.routed)
    yield from ((owner_fqdn(OwnerName(each.name), domain), each.type) for each in source.skipped)


def _list_texts(source: SourceZone) -> Iterator[TxtRecord]:
    for rrset in (each for each in source.rrsets if each.rdtype == RecordType.TXT.code):
        yield from (TxtRecord(Fqdn(name_text(rrset.owner)), join_strings(each)) for each in rrset.rdatas)
    yield from (TxtRecord(Fqdn(name_text(owner)), text.encode()) for owner, text in source.routed_texts)


def _list_published_texts(records: Sequence[Record]) -> Iterator[TxtRecord]:
    """Yield the TXT values that dns-api has published for RecordSets. These values are no evidence of another writer.

    A tenant can publish a value that looks like a registry entry for someone else's name. A tenant can also declare a
    copy of a real entry. That RecordSet conflicts with the entry and is never programmed, so the entry still counts.
    """
    for record in records:
        if record.type is RecordType.TXT and record.conditions.is_true(ConditionType.PROGRAMMED):
            yield from (TxtRecord(record.fqdn, join_strings(each)) for each in record.rdatas)


def _find_external_dns(
    source: SourceZone, listed: Sequence[SetName], texts: Sequence[TxtRecord]
) -> Iterator[tuple[SetName, Writer]]:
    """Yield the entries of external-dns's registry, and the record sets that the entries stand for."""
    entries: dict[str, set[str]] = defaultdict(set)
    for name, value in texts:
        if (fields := parse_txt_value(value.decode(errors="replace"))) is not None:
            entries[fields.get("owner", "")].add(name)
    aliases = [(name_text(each.owner), each.type) for each in source.aliases]
    aliases += ((name_text(each.owner), each.type) for each in source.routed if not each.values)
    search = RegistrySearch(listed, aliases)
    for owner, names in entries.items():
        writer = Writer(Origin.OTHER_WRITER, f"external-dns with the owner ID {quote(owner)}", _FROM_EXTERNAL_DNS)
        yield from (((name, RecordType.TXT), REGISTRY) for name in names)
        yield from ((key, writer) for key in search.find(names))


def _describe_owner(source: SourceZone, owner: str) -> Writer:
    """Return the writer for an ID in the ownership entries, which dns-api and dnsweaver share."""
    place = f"--zone {name_text(source.origin)} --server ADDRESS --tsig-keys FILE"
    if source.zone_id and source.provider:
        place = f"--{source.provider.partition('.')[0]} {source.zone_id}"
    elif source.provider == _WEBHOOK:
        place = f"--webhook {name_text(source.origin)}@URL"
    release = f"`dns-api ownership release {place} --owner {shlex.quote(owner)}`"
    takeover = f"if that owner has stopped, as an earlier installation has, run {release} and import the zone again"
    return Writer(Origin.OTHER_WRITER, f"the dns-api or dnsweaver with the owner ID {quote(owner)}", takeover, owner)


def describe_by_writer(writers: Mapping[SetName, Writer]) -> Iterator[tuple[str, Writer]]:
    """Yield each writer once, with a clause that names the writer and its record sets."""
    names: dict[Writer, list[str]] = defaultdict(list)
    # Lists are cut short, so the many TXT records of a registry come last.
    for name, kind in sorted(writers, key=lambda each: (each[1] == RecordType.TXT, each)):
        names[writers[name, kind]].append(f"{name} {kind}")
    for writer, own in names.items():
        yield escape_line(f"{writer.name} writes {format_list(own, _MAX_LISTED)}"), writer
