"""The content of a record in a form that ignores order and case, and the digests that a sync stores of it."""

import hashlib

import orjson

from dns_api.operations.read.store import Record
from lib.zonemodel.records.rdata import canonical_rdata


def canonical_values(record: Record) -> set[bytes]:
    return {canonical_rdata(record.type.code, each) for each in record.rdatas}


def canonical_alias(record: Record) -> dict[str, object]:
    alias = record.options.get("alias", {})
    return {**alias, "dnsName": record.alias.removesuffix(".")}


def digest_of(value: object) -> str:
    return hashlib.sha256(orjson.dumps(value, option=orjson.OPT_SORT_KEYS)).hexdigest()[:12]


def digest_record(record: Record) -> str:
    """Return the digest of everything that decides a record's answer, which its comment does not."""
    answer = [record.ttl, canonical_alias(record), sorted(each.hex() for each in canonical_values(record))]
    options = {name: value for name, value in record.options.items() if name != "comment"}
    return digest_of([answer, record.disabled, options])


def digest_written(record: Record) -> str:
    """Return the shorter digest that is `SyncMark.written`."""
    return digest_record(record)[:8]
