"""Read a zone's server group from its ZoneClass or its status.

Each server group has its own name servers, so a domain can have one Zone in each group.
"""

from collections.abc import Mapping
from typing import Any, Final

from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP

SERVER_GROUP_FIELD: Final = "serverGroup"
"""The field that names the server group, in a ZoneClass's parameters and in a Zone's provider data."""
ZONE_TYPE_FIELD: Final = "zoneType"
PRIVATE_GROUP: Final = "Private"
"""The server group of all private cloud zones, which have `zoneType: Private`.

Private zones count as a view, like a group of hosted zones. But they have no name servers that dns-api could query or
delegate to. The name cannot collide with a group of hosted zones, because those names are lowercase.
"""


def group_of_class(zone_class: ZoneClass | None) -> str:
    """Return the server group that a ZoneClass names, even if its other parameters are invalid."""
    return group_in(zone_class.spec.parameters if zone_class is not None else None)


def group_of_zone(zone: Zone) -> str:
    """Return the server group in a Zone's status, or the default group if the provider has not reported a group."""
    provider = zone.status.provider
    return group_in(provider.data if provider is not None else None)


def group_in(fields: Mapping[str, Any] | None) -> str:
    """Return the server group that a ZoneClass's parameters or a Zone's provider data name, or the default group."""
    if (fields or {}).get(ZONE_TYPE_FIELD) == PRIVATE_GROUP:
        return PRIVATE_GROUP
    return str((fields or {}).get(SERVER_GROUP_FIELD) or DEFAULT_SERVER_GROUP)


def is_private(fields: Mapping[str, Any] | None) -> bool:
    """Return whether the parameters of a ZoneClass, or the provider data of a Zone, describe a private cloud zone."""
    return group_in(fields) == PRIVATE_GROUP
