"""Whether a managed parent still sends resolvers to a place that is given up. This module does no I/O."""

from collections.abc import Iterator, Sequence
from typing import Final

from controllers.api.condition import Reason
from controllers.api.record_set import RecordSet, is_live
from controllers.api.traits import traits_of
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.core.delegation.plan import has_records
from controllers.core.state.delegation_records import MissingGlueError, build_referral
from controllers.core.state.family import Child, Family
from controllers.core.state.inputs import ZoneInputs, zone_key_of
from controllers.core.state.places import name_servers_of
from lib.zonemodel.records import RecordType

_ZONE_IS_GONE: Final = (Reason.EXTERNAL_RESOURCE_NOT_FOUND, Reason.PROVIDER_ACCESS_DENIED)
"""Some servers deny the transfer of a zone that they do not have."""


def find_manual_delegations(
    family: Family, child: Child, leaving: Sequence[ZoneUnit], staying: Sequence[ZoneUnit]
) -> Iterator[str]:
    """Yield the NS records that someone must change before the `leaving` place can go."""
    wanted = name_servers_of(staying)
    abandoned = set(name_servers_of(leaving)).difference(wanted)
    for parent in filter(child.trusts, family.parents):
        is_delegated = any(each is child for each in family.children_of(parent))
        if is_delegated and parent.manual_ns is not None and abandoned & parent.manual_servers:
            yield (
                f"{parent.manual_ns.title} in Zone {parent.key} delegates to servers that will stop answering. "
                f"Change it to {', '.join(wanted)}."
            )


def find_shadowing_servers(family: Family, child: Child, leaving: ZoneInputs) -> Iterator[str]:
    """Yield why the `leaving` place would go on answering in spite of the delegation.

    A server that has both a parent and its child answers from the child, and RFC 2136 cannot remove a zone.
    """
    status = leaving.units[0].status.zone
    traits = traits_of(leaving.units[0].spec.provider.name)
    if not traits.may_shadow_delegation or status is None or not status.name_servers:
        return
    if any(each.reason in _ZONE_IS_GONE for each in status.conditions):
        return
    abandoned = set(status.name_servers) - child.name_servers
    for parent in filter(child.trusts, family.parents):
        has_common_server = not abandoned.isdisjoint(name_servers_of([parent.unit]))
        if has_common_server or _have_same_identity(parent.zone_class, leaving.zone_class):
            yield (
                f"The servers of Zone {parent.key} answer from their own copy of the zone instead of delegating. "
                "Remove the zone from their configuration. It is kept up to date until then."
            )


def _have_same_identity(first: ZoneClass | None, second: ZoneClass | None) -> bool:
    if first is None or second is None or first.spec.provider.name != second.spec.provider.name:
        return False
    return (first.meta.namespace, first.spec.identity_ref) == (second.meta.namespace, second.spec.identity_ref)


def find_missing_glue(family: Family, destination: Child) -> Iterator[str]:
    """Yield the reason why an automatic delegation could not follow the zone."""
    if destination.zone.spec.delegation is None:
        return
    try:
        for parent in filter(destination.is_in_view_of, family.parents):
            build_referral(destination, parent)
    except MissingGlueError as error:
        yield str(error)


def is_referral_current(family: Family, child: Child, generated: Sequence[RecordSet]) -> bool:
    """Return whether every parent publishes the NS and glue records of the child's active place."""
    # The garbage collector would delete these RecordSets with the old ZoneUnit.
    if any(child.units[0].meta.uid not in each.meta.owner_uids for each in generated):
        return False
    for parent in family.parents:
        existing = [each for each in generated if zone_key_of(each) == parent.key]
        is_published = parent.generated_ns is not None and any(each.spec.type is RecordType.NS for each in existing)
        if not is_published:
            continue
        try:
            referral = build_referral(child, parent)
        except MissingGlueError:
            return False
        live = list(filter(is_live, existing))
        if not all(any(has_records(each, spec) for each in live) for spec in referral):
            return False
    return True
