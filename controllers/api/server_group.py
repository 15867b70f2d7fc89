"""The server group of a hosted zone. Each group has its own name servers, so a domain can have one Zone in each."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from zonemodel.hosted_zone import DEFAULT_SERVER_GROUP

SERVER_GROUP_FIELD: Final = "serverGroup"
"""The name of the group in a ZoneClass's parameters and in a Zone's provider data."""
ZONE_TYPE_FIELD: Final = "zoneType"
PRIVATE_GROUP: Final = "Private"
"""The group of the cloud zones that have this `zoneType`. No group of hosted zones can have a capital letter.

They are a view like any other group, but have no name servers that could be queried or delegated to.
"""


def group_of_class(zone_class: ZoneClass | None) -> str:
    """Return the group that a ZoneClass names, even if its other parameters are invalid."""
    return group_in(zone_class.spec.parameters if zone_class is not None else None)


def group_of_zone(zone: Zone) -> str:
    """Return the group in a Zone's status. It is the default group until the provider has reported another."""
    provider = zone.status.provider
    return group_in(provider.data if provider is not None else None)


def group_in(fields: Mapping[str, Any] | None) -> str:
    """Return the group in the parameters of a ZoneClass or the provider data of a Zone."""
    if (fields or {}).get(ZONE_TYPE_FIELD) == PRIVATE_GROUP:
        return PRIVATE_GROUP
    return str((fields or {}).get(SERVER_GROUP_FIELD) or DEFAULT_SERVER_GROUP)


def is_private(fields: Mapping[str, Any] | None) -> bool:
    """Return whether the parameters of a ZoneClass, or the provider data of a Zone, describe a private cloud zone."""
    return group_in(fields) == PRIVATE_GROUP
