"""Cache keys for names that are not in their zone, so that a flood of names that never repeat needs no lookups.

A lookup of a missing name reads only its closest encloser (RFC 4592 section 3.3.1) and what that leads to. So
`abc.example.com` and `x.y.example.com` get the same denial, wildcard answer or referral. Both names are equally long,
so the compression pointers and the point of truncation are the same too. One cache entry serves all such names.

This module decides only which names may share an entry. The response always comes from an ordinary lookup in `responder.py`.
"""

from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import MAX_LABEL_OCTETS, MAX_NAME_OCTETS, WireName
from server.answer.cache import KEY_NAME_OFFSET, CachedResponse, ResponseCache
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex, parent
from server.zone.lookup import LookupResult

_PREFIXES: Final = tuple(bytes((0xFF, size)) for size in range(MAX_NAME_OCTETS))
"""The start of a shared key, by the size of the QNAME without its root label. No other key starts with 0xFF."""

_MAX_MENTIONS_BYTES: Final = 4096
"""Bounds the size of a shared entry. A response with more data is stored only for its own name."""


def find_shared(cache: ResponseCache, catalog: Catalog, key: bytes, name: bytes) -> CachedResponse | None:
    """Return the entry of another missing name that also answers the query with `key`.

    `name` is the lowercase QNAME up to its first zero byte. It is not validated yet, so this checks each label that
    the shared key leaves out.
    """
    size = len(name)
    if size >= MAX_NAME_OCTETS:
        return None
    head, start = _PREFIXES[size] + key[:KEY_NAME_OFFSET], 0
    while start < size and name[start] <= MAX_LABEL_OCTETS and (end := start + name[start] + 1) <= size:
        shared_key = head + key[KEY_NAME_OFFSET + end :]
        entry = cache.recent.get(shared_key) or cache.revive(shared_key)
        if entry is not None:
            qname = WireName(name + b"\0")
            if not _is_ordinary(catalog, entry[4], qname, qname[start:], entry[6]):
                return None
            cache.put(key, entry)  # Many missing names do repeat, and their own key needs none of these checks.
            return entry
        start = end
    return None


def share(
    catalog: Catalog, index: ZoneIndex, key: bytes, qname: WireName, result: LookupResult, *, dnssec_ok: bool
) -> tuple[bytes, bytes] | None:
    """Return the shared key for a lookup's result and the data that it mentions, or None if it suits only `qname`."""
    if index.exists(qname):
        return None
    if dnssec_ok and index.has(index.origin, rdtype.RRSIG):
        return None  # The proof that a name is missing depends on its place in the NSEC or NSEC3 chain.
    if result.answer and result.answer[0].rdtype == rdtype.DNAME:
        return None  # The synthesized CNAME repeats the labels of the QNAME.
    next_closer = qname
    while not index.exists(encloser := parent(next_closer)):
        next_closer = encloser
    mentions = _join_mentions(qname, result)
    if len(mentions) > _MAX_MENTIONS_BYTES or not _is_ordinary(catalog, index.origin, qname, next_closer, mentions):
        return None
    left_out = len(qname) - len(encloser)
    return _PREFIXES[len(qname) - 1] + key[:KEY_NAME_OFFSET] + key[KEY_NAME_OFFSET + left_out :], mentions


def _is_ordinary(catalog: Catalog, apex: WireName, qname: WireName, next_closer: bytes, mentions: bytes) -> bool:
    """Return whether `qname` is answered like the other missing names below the parent of `next_closer`.

    The next closer name is the QNAME's ancestor, or the QNAME itself, directly below the encloser (RFC 5155 section 1.3).
    If it exists, the QNAME has other records or another encloser. If the response mentions it, as in
    `* CNAME lost.example.com`, a chain can loop back to the QNAME, and names are compressed against more of the question.
    A nested zone can be served without a delegation, so the QNAME can also belong to another zone.
    """
    return (
        next_closer not in mentions
        and not catalog.zones[apex].index.exists(WireName(next_closer))
        and catalog.find(qname) == apex
    )


def _join_mentions(qname: WireName, result: LookupResult) -> bytes:
    """Return all owners and record data in lowercase, without the owners that stand for the QNAME.

    A search of these bytes finds every name in the response, and its suffixes. A chance match costs only a lookup.
    """
    parts: list[bytes] = []
    for rrset in (*result.answer, *result.authority, *result.glue, *result.additional):
        if rrset.owner != qname:
            parts.append(rrset.owner)
        parts += rrset.rdatas
    return b"".join(parts).lower()
