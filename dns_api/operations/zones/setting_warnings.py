"""What a change of settings means for people outside dns-api: the registrar, and whoever can copy the zone."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_network
from typing import Final

from controllers.api.zone_tree import are_private_servers, declared_reach
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.store import dnssec_status
from dns_api.operations.zones.parent import has_automatic_delegation
from dns_api.operations.zones.setting import ALLOW_TRANSFER, DNSSEC, NAME_SERVERS
from lib.kube.objects import Manifest

_WIDEST_OWN_PREFIX: Final = {4: 16, 6: 32}
"""By IP version. A public network with a shorter prefix is rarely one organization's."""


def find_setting_warnings(zone: StoredZone, old: Manifest, new: Manifest) -> Iterator[str]:
    """Compare two specs of a zone's ZoneClass."""
    added = (each for each in ALLOW_TRANSFER.texts(new) if each not in ALLOW_TRANSFER.texts(old))
    if wide := [each for each in added if _is_wide_open(each)]:
        who = "anyone on the Internet" if any(each.endswith("/0") for each in wide) else "a large part of the Internet"
        yield (
            f"allowing transfers from {', '.join(wide)} lets {who} copy every record of {zone.domain}; "
            "allow only the addresses or the TSIG key of your secondaries"
        )
    if is_secondary_or_catalog(zone) or has_automatic_delegation(zone):
        return
    if _changes_delegation(zone, old, new):
        yield (
            f"if {zone.domain} is delegated, change its name servers and their addresses at your registrar too; "
            "keep the old ones running until the parent's TTL has passed, which is often two days"
        )
    if DNSSEC.stored(old) and not DNSSEC.stored(new) and dnssec_status(zone.manifest).get("ds"):
        yield (
            f"remove the DS records of {zone.domain} at your registrar; the zone stays signed until they have "
            "expired, and resolvers can then no longer detect forged answers"
        )


def find_setting_notes(zone: StoredZone, old: Manifest, new: Manifest) -> Iterator[str]:
    """Yield the sentences about such a change that need no warning."""
    was_signed, is_signed = bool(DNSSEC.stored(old)), bool(DNSSEC.stored(new))
    if was_signed == is_signed or is_secondary_or_catalog(zone):
        return
    if has_automatic_delegation(zone):
        yield f"The DS record of {zone.domain} in its parent zone follows automatically."
    elif is_signed:
        yield (
            f"The DS record for your registrar is offered when the unsigned answers of {zone.domain} have left all "
            "caches. With the default TTLs, that takes 65 minutes."
        )
    elif not dnssec_status(zone.manifest).get("ds"):
        yield f"No DS record is offered for {zone.domain}. If your registrar has one, the zone stays signed until it is gone."


def _is_wide_open(entry: str) -> bool:
    with suppress(ValueError):  # It names a key.
        network = ip_network(entry)
        # Python calls a network private if both of its ends are, as those of 0.0.0.0/0 are.
        is_private = network.is_private and network[network.num_addresses // 2].is_private
        return network.prefixlen < _WIDEST_OWN_PREFIX[network.version] and not is_private
    return False


def _changes_delegation(zone: StoredZone, old: Manifest, new: Manifest) -> bool:
    before, after = (
        {each["name"]: sorted(each.get("addresses", ())) for each in NAME_SERVERS.stored(spec) or ()}
        for spec in (old, new)
    )
    stays_private = declared_reach(zone) is not None and are_private_servers(before) and are_private_servers(after)
    return before != after and not stays_private
