"""Warnings about the settings of a Zone or ZoneClass. Nothing here does I/O.

Suppose that an edit allows zone transfers from 0.0.0.0/0. Admission returns the warning to kubectl and Helm, commands
put the same text in their plan, and doctor repeats it for as long as the setting lasts.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_network
from typing import Any, Final

from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.grant_access import Access, Tenant, group_access, list_access, list_named
from controllers.api.traits import traits_of
from controllers.api.zone import GrantFrom, GrantNamespaces, Zone
from controllers.api.zone_tree import are_private_servers, declared_reach, parse_name_servers
from lib.base.field import Field

type Parameters = Mapping[str, Any] | None
"""The `spec.parameters` of a ZoneClass, which may be invalid."""
UNNAMED_ZONES: Final = "each zone of this class"
"""The subject of a warning whose reader may not know the zones."""
TRANSFER_FIX: Final = "allow only the addresses or the TSIG key of your secondaries"
_WIDEST_OWN_PREFIX: Final = {4: 16, 6: 32}
"""By IP version. A public network with a shorter prefix is rarely one organization's."""


def find_setting_warnings(zone: Zone, old: Parameters, new: Parameters, *, subject: str = "") -> Iterator[str]:
    """Yield what an edit of a hosted zone's ZoneClass means for its registrar, and for whoever can copy the zone.

    `subject` replaces the zone's domain in the warnings.
    """
    if not traits_of(zone.spec.provider.name).has_server_groups:
        return
    subject = subject or zone.spec.domain_name
    if problem := describe_open_transfers(subject, new, old):
        yield f"{problem}; {TRANSFER_FIX}"
    if zone.spec.read_only_reason is not None or DELEGATION_FINALIZER in zone.meta.finalizers:
        return  # Nobody enters the delegation of such a zone by hand.
    if _changes_delegation(zone, old, new):
        yield (
            f"if {subject} is delegated, change its name servers and their addresses at your registrar too; "
            "keep the old ones running until the parent's TTL has passed, which is often two days"
        )
    offers_ds = Field("", zone.status.provider.data if zone.status.provider else None).at("dnssec.ds").size
    if offers_ds and _is_signed(old) and not _is_signed(new):
        yield (
            f"remove the DS records of {subject} at your registrar; the zone stays signed until they have "
            "expired, and resolvers can then no longer detect forged answers"
        )


def describe_open_transfers(subject: str, parameters: Parameters, earlier: Parameters = None) -> str | None:
    """Return the problem if a ZoneClass lets a large part of the Internet transfer its zones, and `earlier` did not."""
    known = _list_transfer_rules(earlier)
    wide = [each for each in _list_transfer_rules(parameters) if each not in known and _is_wide_open(each)]
    if not wide:
        return None
    who = "anyone on the Internet" if any(each.endswith("/0") for each in wide) else "a large part of the Internet"
    return f"allowing transfers from {', '.join(wide)} lets {who} copy every record of {subject}"


def _list_transfer_rules(parameters: Parameters) -> list[str]:
    return [each.text for each in Field("", parameters).at("transfer.allow").items() if each.text]


def _is_wide_open(entry: str) -> bool:
    with suppress(ValueError):  # It names a key.
        network = ip_network(entry)
        # Python calls a network private if both of its ends are, as those of 0.0.0.0/0 are.
        is_private = network.is_private and network[network.num_addresses // 2].is_private
        return network.prefixlen < _WIDEST_OWN_PREFIX[network.version] and not is_private
    return False


def _is_signed(parameters: Parameters) -> bool:
    return Field("", parameters).at("dnssec.enabled").value is True


def _changes_delegation(zone: Zone, old: Parameters, new: Parameters) -> bool:
    before, after = ({name: sorted(found) for name, found in parse_name_servers(each).items()} for each in (old, new))
    stays_private = declared_reach(zone) is not None and are_private_servers(before) and are_private_servers(after)
    return before != after and not stays_private


def list_changed_access(old: Zone, new: Zone) -> list[Access]:
    """Return what those grants of a Zone allow that an edit changes or removes."""
    return [each for each in list_access(old) if each.grant not in new.spec.allowed_record_sets]


def find_lost_grants(old: Zone, new: Zone, applies: Callable[[str, GrantNamespaces], bool]) -> Iterator[str]:
    """Yield who loses which part of a grant. A grant that is only reworded, moved or widened is no loss.

    `applies` returns whether a grant selects the namespace with a given name.
    """
    kept = list_access(new)
    for access in list_changed_access(old, new):
        for text in _describe_loss(access, kept, applies):
            yield f"this takes a grant in Zone {old.key} away from {text}"


def may_select(namespace: str, selected: GrantNamespaces) -> bool:
    """The `applies` of `find_lost_grants` for a reader who may not learn the labels of other namespaces."""
    return Tenant(namespace, None).may_be_selected(selected)


def _describe_loss(
    access: Access, kept: Sequence[Access], applies: Callable[[str, GrantNamespaces], bool]
) -> Iterator[str]:
    selected = access.grant.namespaces
    for name in list_named(selected):
        remaining = [each for each in kept if applies(name, each.grant.namespaces)]
        yield from (f"namespace {name}: {each.what}" for each in _subtract(access, remaining))
    if not list_named(selected):
        remaining = [each for each in kept if _selects_at_least(each.grant.namespaces, selected)]
        yield from map(str, _subtract(access, remaining))


def _selects_at_least(wider: GrantNamespaces, other: GrantNamespaces) -> bool:
    return wider.from_ is GrantFrom.ALL if wider.selector is None else wider.selector == other.selector


def _subtract(access: Access, remaining: Iterable[Access]) -> list[Access]:
    # An open grant does not replace one that lists the name, because it gives no right to adopt or share that name.
    equals = [each for each in remaining if access.is_open or not each.is_open]
    lost = []
    for names in access.names:
        covering = [each for each in equals if any(other.includes(names) for other in each.names)]
        lost += [(names, kind) for kind in access.types if not any(kind in each.types for each in covering)]
    return group_access(access.grant, lost)
