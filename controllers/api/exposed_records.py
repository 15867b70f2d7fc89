"""Find the Zones whose records reach more clients than their authors had in mind.

Suppose that an internal zone has `nas A 10.0.0.5`. Everyone learns the name if a public Zone includes that zone, and the
address too if the zone moves to a cloud. Commands, admission and doctor all ask this module. It does no I/O.
"""

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from controllers.api.addresses import list_targets
from controllers.api.zone import Zone
from controllers.api.zone_tree import Servers, is_moving_to_cloud, may_widen_audience
from lib.base.private import is_private_target
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.classless import is_private_reverse_zone
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn

if TYPE_CHECKING:  # Building the model would slow the record commands.
    from controllers.api.record_set import RecordSet

_MAX_LISTED: Final = 10


def include_widens_audience(zone: Zone, servers: Servers, included: Servers) -> bool:
    """Return whether a Zone shows the names of the Zone that it includes to further clients."""
    return not included.is_certainly_public and (is_moving_to_cloud(zone) or may_widen_audience(servers, included))


def describe_wider_audience(zone: ObjectKey, included: ObjectKey) -> str:
    return f"Zone {zone} includes Zone {included}, whose present and future names then reach a wider audience"


def list_private_data(zone: Zone, record_sets: Iterable[RecordSet]) -> list[str]:
    """Return the name, type and value of each private address or host in the RecordSets of a Zone."""
    return [
        f"{owner_fqdn(OwnerName(spec.name), Fqdn(zone.spec.domain_name))} {spec.type} {target}"
        for spec in (each.spec for each in record_sets if not each.spec.disabled)
        for target in filter(is_private_target, list_targets(spec))
    ]


def describe_private_data(zone: ObjectKey, records: Sequence[str]) -> str:
    listed = format_list(records, _MAX_LISTED)
    return f"the public Zone {zone} gets private addresses, which anyone can then look up: {listed}"


def describe_public_reverse_zone(domain: str, servers: Servers, internal_group: str) -> tuple[str, str] | None:
    """Return a problem and its fix if a zone has the names of private addresses, and is not on the internal servers."""
    if not servers.is_hosted or not servers.may_be_public or not is_private_reverse_zone(domain):
        return None
    fix = f"if those are public, move it to the server group {internal_group}"
    return f"the private reverse zone {domain} stays on the default name servers", fix
