"""The records that a RecordSet asks Cloudflare to have, and their comparison with the listed records."""

import hashlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.proxy import PROXIABLE_TYPES
from controllers.providers.cloudflare.codec import CloudflareRecord, DesiredRecord, RecordFields, comparable_tags
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

_FINGERPRINT_DIGITS: Final = 16


@dataclass(frozen=True, slots=True)
class DesiredRecords:
    """The records of a RecordSet. `ttl_s` is 1 for an automatic TTL. `comment` and `tags` are None if unmanaged.

    With `allows_mixed_settings`, records for which `is_served_by` holds need no change. See `found.py`.
    """

    name: Fqdn
    type: RecordType
    records: tuple[DesiredRecord, ...]
    ttl_s: int
    proxied: bool
    comment: str | None
    tags: tuple[str, ...] | None
    allows_mixed_settings: bool = False

    def body(self, record: DesiredRecord) -> RecordFields:
        """Build the API request body for a record."""
        body: RecordFields = {"type": self.type.value, "name": self.name, "ttl": self.ttl_s, **record.fields}
        if self.type in PROXIABLE_TYPES:
            body["proxied"] = self.proxied
        if self.comment is not None:
            body["comment"] = self.comment
        if self.tags is not None:
            body["tags"] = list(self.tags)
        return body

    def matches_settings(self, record: CloudflareRecord) -> bool:
        """Return whether a record has the desired name, type and settings."""
        return (
            (record.name, record.type, record.ttl_s, record.proxied) == (self.name, self.type, self.ttl_s, self.proxied)
            and self.comment in (None, record.comment)
            and (self.tags is None or comparable_tags(self.tags) == comparable_tags(record.tags))
        )

    def is_served_by(self, records: Sequence[CloudflareRecord]) -> bool:
        """Return whether the records match as a set, which has their lowest TTL and is proxied if any of them is."""
        if len(records) != len(self.records) or not all(any(map(each.matches, records)) for each in self.records):
            return False
        ttl_s, proxied = min(each.ttl_s for each in records), any(each.proxied for each in records)
        return all(self.matches_settings(replace(each, ttl_s=ttl_s, proxied=proxied)) for each in records)

    def fingerprint(self, record: DesiredRecord) -> str:
        """Return the fingerprint that the record will have once created."""
        return fingerprint(record.value, self.ttl_s, self.proxied, self.comment or "", self.tags or ())


def fingerprint(value: bytes, ttl_s: int, proxied: bool, comment: str, tags: Iterable[str]) -> str:
    """Hash a record's value and settings. The result is persisted."""
    content = "\0".join((value.hex(), str(ttl_s), str(proxied), comment, *comparable_tags(tags)))
    return hashlib.sha256(content.encode()).hexdigest()[:_FINGERPRINT_DIGITS]
