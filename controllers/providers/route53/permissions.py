"""The IAM permissions that an existing hosted zone can do without. The role of external-dns has none of them."""

from collections.abc import Callable
from enum import StrEnum
from typing import Final

from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.runtime.recorder import EventType

DENIAL_RETRY_S: Final = 3600.0
"""Each denied request appears in CloudTrail, but a permission that is granted later must take effect without a restart."""

_CONSEQUENCES: Final = (
    "Without GetChange, a change is reported as complete once Route 53 lists it, typically up to a minute before all "
    "name servers have it. Without GetHostedZone, the name servers are taken from the apex NS records. "
    "Without ListTagsForResource and ChangeTagsForResource, the hosted zone is not tagged. "
    "To avoid this, add these actions to the IAM policy."
)


class Permission(StrEnum):
    GET_HOSTED_ZONE = "GetHostedZone"
    GET_CHANGE = "GetChange"
    TAGS = "access to the hosted zone's tags"


class Denials:
    """The permissions that one identity lacks for one Zone. An IAM policy can differ from zone to zone."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._retry_at: dict[Permission, float] = {}

    def __contains__(self, permission: Permission) -> bool:
        return permission in self._retry_at

    def should_try(self, permission: Permission) -> bool:
        return permission not in self or self._retry_at[permission] <= self._now()

    def record_denied(self, permission: Permission, events: ZoneEvents) -> None:
        """Remember a denial. Only the first causes a warning, which therefore covers all permissions."""
        if not self._retry_at:
            message = f"AWS denied {permission}. Records are still managed. {_CONSEQUENCES}"
            events.on_zone("Route53PermissionsLimited", message, EventType.WARNING)
        self._retry_at[permission] = self._now() + DENIAL_RETRY_S

    def record_allowed(self, permission: Permission) -> None:
        self._retry_at.pop(permission, None)
