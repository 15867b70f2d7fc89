"""Decodes the ownership records at a provider, as docs/reference/ownership.md describes them.

It shares no code with the product, and so sees what anyone who queries the zone can see.
"""

import gzip
import hashlib
import json
from base64 import urlsafe_b64decode
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from tests.simulator.cluster import Cluster, Object
from tests.simulator.exact.content import Key
from tests.simulator.exact.model import Zone
from tests.simulator.exact.tenancy import AUTOMATIC_TTL

SNAPSHOT_DELAY_S: Final = 60.0
"""How long the snapshot may lag behind the zone."""
_MANIFEST_PREFIX: Final = "dnsweaver-state=v1:"
_PAGE_PREFIX: Final = "dnsweaver-page=v1:"
_LONG_VALUE_CHARS: Final = 800
"""A longer value is stored as a digest."""


@dataclass(frozen=True, slots=True)
class Entry:
    """`value` is the digest of a long value, and empty if the entry hides the value."""

    key: Key
    value: str


@dataclass(frozen=True, slots=True)
class Page:
    name: str
    entries: tuple[Entry, ...]


@dataclass
class Snapshots:
    """The manifests of all owners, and all pages by their digest."""

    manifests: list[Object] = field(default_factory=list)
    pages: dict[str, Page] = field(default_factory=dict)

    def all_entries(self) -> list[Entry]:
        return [each for page in self.pages.values() for each in page.entries]

    def pages_of(self, owner_id: str) -> list[Page]:
        return [self.pages[each] for each in self._digests_of(owner_id) if each in self.pages]

    def entries_of(self, owner_id: str) -> list[Entry]:
        return [each for page in self.pages_of(owner_id) for each in page.entries]

    def is_complete(self, owner_id: str) -> bool:
        return all(each in self.pages for each in self._digests_of(owner_id))

    def _digests_of(self, owner_id: str) -> list[str]:
        return [digest for each in self.manifests if each["owner"] == owner_id for digest in each["pages"]]


def read_snapshots(cluster: Cluster, zone: Zone) -> Snapshots:
    snapshots = Snapshots()
    for name, rdtype, _, text in sorted(dict(cluster.backends[zone.provider].zones())[zone.domain]):
        value = text.replace('"', "").replace(" ", "") if rdtype == "TXT" else ""
        if value.startswith(_MANIFEST_PREFIX):
            snapshots.manifests.append(json.loads(_decode(value.removeprefix(_MANIFEST_PREFIX))))
        elif value.startswith(_PAGE_PREFIX):
            markers = json.loads(gzip.decompress(_decode(value.removeprefix(_PAGE_PREFIX))))
            digest = hashlib.sha256(value.encode()).hexdigest()
            snapshots.pages[digest] = Page(name, tuple(_parse_entry(zone, each) for each in markers))
    return snapshots


def _parse_entry(zone: Zone, marker: Object) -> Entry:
    fields = dict(each.split("=", 1) for each in marker["value"].split(","))
    name = zone.relative(marker["name"].removeprefix("_dnsweaver."))
    substitute = fields.get("dns-api-value", "")
    value = substitute if substitute.startswith("sha256:") else _decode(fields.get("record-target", "")).decode()
    return Entry((name, fields["record-type"]), value)


def _decode(text: str) -> bytes:
    return urlsafe_b64decode(f"{text}==")


def wrong_entries(snapshots: Snapshots, zone: Zone) -> Iterator[str]:
    """Compare our snapshot with the records that are published or orphaned."""
    assert zone.owner_id is not None
    if not snapshots.is_complete(zone.owner_id):
        yield "a page is missing"
    listed: dict[Key, set[str]] = {}
    for entry in snapshots.entries_of(zone.owner_id):
        listed.setdefault(entry.key, set()).add(entry.value)
    tenancy = zone.tenancy
    ours = {*tenancy.orphans, *(each.key for each in tenancy.published)}
    # A record that the provider has rejected can have an entry, because that is written first.
    rejected = {*zone.at_provider, *(each.key for each in tenancy.claims if each.is_refused)} - zone.content.keys()
    for key in sorted((ours | listed.keys()) - rejected):
        wanted = _listed_values(zone, key) if key in ours else set()
        found = listed.get(key, set())
        if found != wanted:
            yield f"it lists {sorted(found)} for {' '.join(key)}, and not {sorted(wanted)}"


def _listed_values(zone: Zone, key: Key) -> set[str]:
    # Cloudflare proxies all addresses of a name if it proxies one.
    at_name = (records for (name, _), records in zone.content.items() if name == key[0])
    if any(each.ttl_s == AUTOMATIC_TTL for each in at_name):
        return {""}
    return {_shown(each.removesuffix(".")) for each in zone.content[key].values}


def _shown(value: str) -> str:
    return f"sha256:{hashlib.sha256(value.encode()).hexdigest()[:32]}" if len(value) > _LONG_VALUE_CHARS else value
