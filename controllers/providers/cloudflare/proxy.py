"""Decide whether Cloudflare proxies the records of a RecordSet that does not set `options.proxied`. No I/O.

Suppose that example.com has a proxied `*` record, which someone made in the dashboard, and that an Ingress requests
`admin`. An unproxied record would publish the origin's address, and take `admin` out from behind the proxy's access
rules. Only the provider sees such a wildcard, and every way of writing a record passes through it, so it decides here.

The first of these that exists decides:

1. The records of the same name and type. So an update, an adoption and a takeover keep the setting.
2. The RecordSet's earlier decision, if its records are missing, for example after failing health checks.
3. The other A, AAAA and CNAME records of the name. So a change of type keeps the setting.
4. The proxied wildcard that covers the name. Only a new name gets this far, so later edits of the wildcard do not matter.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, cast

from controllers.api.proxy import PROXIABLE_TYPES, ProxyDecision, ProxyReason, has_service_label
from controllers.providers.cloudflare.codec import AUTO_TTL, CloudflareRecord
from controllers.providers.shared.lifecycle.gate import names_above
from controllers.providers.shared.lifecycle.model import Item, Listing
from lib.base.private import is_private_address
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, Fqdn, WireName, ancestors, is_at_or_below, wire_labels
from lib.zonemodel.records import RecordType

_KEPT: Final = ProxyDecision(proxied=True, reason=ProxyReason.KEPT)
_PRIVATE: Final = ProxyDecision(proxied=False, reason=ProxyReason.PRIVATE_ADDRESS)

type Target = tuple[str, bytes]
"""The type and the comparison value of an A, AAAA or CNAME record."""


def cname_target(record: CloudflareRecord) -> str | None:
    if record.type != RecordType.CNAME or not record.values:
        return None
    return b".".join(wire_labels(WireName(record.values[0]))).decode()


def _is_undeclared(item: Item) -> bool:
    """Return whether an item has records that could be proxied, and does not say whether they should be."""
    is_live = not item.deleting and not item.error
    return is_live and item.source.type in PROXIABLE_TYPES and (item.source.options or {}).get("proxied") is None


def _enclosing_names(item: Item) -> list[str]:
    """Return the names above an item's name, from its parent up to the zone's apex."""
    return [] if item.source.name == APEX else list(ancestors(item.name))[: len(names_above(item)) + 1]


def _wants_proxy(decision: ProxyDecision | None) -> bool:
    return decision is not None and (decision.proxied or decision.reason is ProxyReason.PRIVATE_ADDRESS)


class CloudflareProxy:
    """The lifecycle's `ProxyDefaults` for Cloudflare."""

    def names_to_read(self, item: Item) -> list[str]:
        if not _is_undeclared(item):
            return []
        return [*names_above(item), *(f"*.{each}" for each in _enclosing_names(item))]

    def needs_whole_zone(self, item: Item, listing: Listing) -> bool:
        # With the common `* CNAME example.com`, the address behind the wildcard is at a name that has not been read.
        for name in self.names_to_read(item):
            for record in cast(list[CloudflareRecord], listing.at_name(name)):
                target = cname_target(record) if record.proxied and name.startswith("*.") else None
                if target is not None and is_at_or_below(Fqdn(target), Fqdn(_enclosing_names(item)[-1])):
                    return True
        return False

    def decide(
        self, items: Sequence[Item], listing: Listing, earlier: Mapping[ObjectKey, ProxyDecision | None]
    ) -> list[Item]:
        cuts = {each.name for each in items if each.source.type is RecordType.NS and not each.deleting}
        zone = _Zone(listing, earlier, defaultdict(dict), cuts)
        for item in items:
            if item.source.type in PROXIABLE_TYPES and not item.deleting and not item.error and item.source.allowed:
                zone.requested[item.name][item.key] = item
        # A name depends on the wildcards and names above it, which can be new in the same sync. So decide those first.
        decided = {}
        for item in sorted(filter(_is_undeclared, items), key=lambda each: (each.name.count("."), each.name[0] != "*")):
            decided[item.key] = _apply(item, zone.decide(item))
            if item.key in zone.requested[item.name]:
                zone.requested[item.name][item.key] = decided[item.key]
        return [decided.get(item.key, item) for item in items]


def _apply(item: Item, decision: ProxyDecision | None) -> Item:
    if decision is None or not _wants_proxy(decision):
        return item if decision is None else replace(item, proxy=decision)
    # Cloudflare cannot proxy private addresses. If public and private addresses are mixed, ask for the proxy anyway. An
    # error from Cloudflare is better than publishing a public address that the proxy was meant to hide.
    body = item.source.a or item.source.aaaa
    if body is not None and all(map(is_private_address, body.addresses)):
        return replace(item, proxy=_PRIVATE)
    desired = replace(item.desired, proxied=True, ttl_s=AUTO_TTL)
    return replace(item, desired=desired, proxy=decision if decision.proxied else _KEPT)


@dataclass(frozen=True, slots=True)
class _Zone:
    """The listed records, and the items, which may not be published yet.

    Attributes:
        requested: The valid A, AAAA and CNAME items by name.
        cuts: The names that items delegate. An address below such a name is glue, which must not be proxied.
    """

    listing: Listing
    earlier: Mapping[ObjectKey, ProxyDecision | None]
    requested: defaultdict[str, dict[ObjectKey, Item]]
    cuts: set[Fqdn]

    def decide(self, item: Item) -> ProxyDecision | None:
        """Return the decision for an item, or None if its name has nothing to do with the proxy."""
        earlier, published = self.earlier.get(item.key), self._published(item.name)
        if own := [each for each in published if each.type == item.source.type]:
            if any(each.proxied for each in own):
                return earlier if earlier is not None and earlier.proxied else _KEPT
            if self._replaces_proxied_family(item):
                return _KEPT
            return earlier if earlier is not None and not earlier.proxied else None
        if _wants_proxy(earlier):
            return earlier
        if any(each.proxied for each in published):
            return _KEPT
        if published or item.key in self.earlier:
            return earlier
        if any(each.desired.proxied and each.proxy is None for each in self.requested[item.name].values()):
            return _KEPT  # The other address family asks for the proxy, which then applies to the whole name.
        return self._decide_new_name(item)

    def _replaces_proxied_family(self, item: Item) -> bool:
        """Return whether a takeover of unproxied addresses deletes the other family, which makes Cloudflare proxy both."""
        if item.key in self.earlier or item.adoption is not None:
            return False
        requested = {each.source.type for each in self.requested[item.name].values()}
        return any(each.proxied and each.type not in requested for each in self._published(item.name))

    def _decide_new_name(self, item: Item) -> ProxyDecision | None:
        wildcard = self._find_wildcard(item)
        if wildcard is None or not self._is_proxied(wildcard):
            return None
        # The A and the AAAA records of a name get the same decision, even if the wildcard has only one of the types.
        requests = [item, *self.requested[item.name].values()]
        hidden = set(self._targets_behind(wildcard))
        is_web = any(each.source.is_http or not hidden.isdisjoint(_targets_of(each)) for each in requests)
        if is_web and not has_service_label(item.name):
            return ProxyDecision(proxied=True, reason=ProxyReason.WILDCARD, wildcard=wildcard)
        return ProxyDecision(proxied=False, reason=ProxyReason.LEAVES_WILDCARD, wildcard=wildcard)

    def _find_wildcard(self, item: Item) -> str | None:
        """Return the nearest wildcard that covers a new name.

        As in RFC 4592, a name with records ends the reach of the wildcards above it. But Cloudflare's standard name
        servers ignore empty non-terminals, so `_acme-challenge.www` does not count as a record at `www`.

        A proxied name does not end the reach either. Suppose that the wildcard serves `app` and `api.app`, and that both
        get their own records. The result for `api.app` must not depend on which of the two is published first.
        """
        for name in _enclosing_names(item):
            wildcard = f"*.{name}"
            if wildcard != item.name and (self.listing.at_name(wildcard) or self.requested[wildcard]):
                return wildcard
            if name in self.cuts or (self.listing.at_name(name) and not self._is_proxied(name)):
                return None
        return None

    def _published(self, name: str) -> list[CloudflareRecord]:
        records = cast(list[CloudflareRecord], self.listing.at_name(name))
        return [each for each in records if each.type in PROXIABLE_TYPES]

    def _is_proxied(self, name: str) -> bool:
        is_requested = any(each.desired.proxied for each in self.requested[name].values())
        return is_requested or any(each.proxied for each in self._published(name))

    def _targets_behind(self, wildcard: str) -> Iterator[Target]:
        """Yield the targets of a wildcard, and those of the names in the zone that its CNAME leads to."""
        names = [wildcard]
        for name in names:
            records, items = self._published(name), self.requested[name].values()
            yield from ((each.type, value) for each in records for value in each.values)
            for item in items:
                yield from _targets_of(item)
            aliased = [*map(cname_target, records), *(each.source.cname.target for each in items if each.source.cname)]
            names.extend({each.lower().removesuffix(".") for each in aliased if each}.difference(names))


def _targets_of(item: Item) -> list[Target]:
    return [(item.source.type, each.value) for each in item.desired.records]
