"""Named tokens, and the roles of groups that sign in through a proxy.

Each is one Secret in the system namespace. It has the role, the scope and a digest of the token, but not the token.
"""

import re
from base64 import b64decode, b64encode
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, override

from controllers.api.group import DNSSEC_NAMESPACE, GROUP, SECRETS
from lib.base import system
from lib.base.timestamp import parse_time
from lib.kube.objects import ObjectKey
from server.credential import DIGEST_ENTRY
from server.service import NAMESPACE

SECRET_TYPE: Final = f"{GROUP}/token"
RESERVED_NAMESPACES: Final = frozenset({NAMESPACE, DNSSEC_NAMESPACE, "kube-system"})
"""The namespaces that no token can have."""
NAME_PATTERN: Final = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")

PROXY_USER: Final = "dns-api-console"
"""The user that the console impersonates. In a cluster, permission to impersonate any user would include controllers."""
PERSON_HEADER: Final = "Impersonate-Extra-Person"
GROUP_PREFIX: Final = "dns-api:"
"""Keeps the groups of an identity provider apart from those of Kubernetes, such as system:masters."""

_TOKEN_PREFIX: Final = "dns-api."
_SECRET_PREFIX: Final = "token."
_TOKEN_BYTES: Final = 32


class Role(StrEnum):
    """What a user can do within a scope. Each role includes the earlier ones."""

    VIEW = "view"
    EDIT = "edit"
    ADMIN = "admin"

    def includes(self, other: Role) -> bool:
        order = list(Role)
        return order.index(self) >= order.index(other)


@dataclass(frozen=True, slots=True)
class Binding:
    """A role for the objects of a namespace or, with `zone`, for those of them that belong to that Zone."""

    role: Role
    namespace: str
    zone: ObjectKey | None = None

    @override
    def __str__(self) -> str:
        return f"{self.role} in {self.scope}"

    @property
    def scope(self) -> str:
        if self.zone is None:
            return f"namespace {self.namespace}"
        if self.zone.namespace == self.namespace:
            return f"zone {self.zone}"
        return f"namespace {self.namespace}'s part of zone {self.zone}"


@dataclass(frozen=True, slots=True)
class Token:
    """A named token, which has a `digest`, or the role of a `group`. Times are RFC 3339, and empty if there is none."""

    name: str
    binding: Binding
    digest: str = field(default="", repr=False)
    group: str = ""
    expires: str = ""
    created: str = ""

    @property
    def remaining_s(self) -> float:
        """The time until it expires. An unreadable time has passed."""
        if not self.expires:
            return float("inf")
        expiry = parse_time(self.expires)
        return 0.0 if expiry is None else expiry.timestamp() - system.time()

    @property
    def is_expired(self) -> bool:
        return self.remaining_s <= 0

    def to_secret(self) -> dict[str, Any]:
        binding = self.binding
        texts = {"role": binding.role, "namespace": binding.namespace, "zone": str(binding.zone or "")}
        texts |= {"group": self.group, "expires": self.expires}
        data = {name: b64encode(text.encode()).decode() for name, text in texts.items()}
        return {
            "apiVersion": SECRETS.api_version,
            "kind": SECRETS.kind,
            "metadata": secret_key(self.name)._asdict(),
            "type": SECRET_TYPE,
            "data": data | {DIGEST_ENTRY: self.digest},
        }


def parse_secret(secret: Mapping[str, Any]) -> Token | None:
    """Return the token that a Secret stands for, or None if it is another Secret, malformed or being deleted."""
    metadata, data = secret["metadata"], secret.get("data") or {}
    if secret.get("type") != SECRET_TYPE or "deletionTimestamp" in metadata:
        return None
    try:
        role, namespace, zone, group, expires = (
            b64decode(data[name]).decode() for name in ("role", "namespace", "zone", "group", "expires")
        )
        zone_namespace, _, zone_name = zone.partition("/")
        binding = Binding(Role(role), namespace, ObjectKey(zone_namespace, zone_name) if zone else None)
    except KeyError, ValueError:
        return None
    # An empty namespace would stand for all of them.
    if not namespace or namespace in RESERVED_NAMESPACES or not metadata["name"].startswith(_SECRET_PREFIX):
        return None
    name = metadata["name"].removeprefix(_SECRET_PREFIX)
    return Token(name, binding, data.get(DIGEST_ENTRY, ""), group, expires, metadata.get("creationTimestamp", ""))


def secret_key(name: str) -> ObjectKey:
    return ObjectKey(NAMESPACE, f"{_SECRET_PREFIX}{name}")


def generate_token(name: str) -> str:
    return f"{_TOKEN_PREFIX}{name}.{system.token_hex(_TOKEN_BYTES)}"


def name_of_token(token: str) -> str | None:
    """Return the name that a token claims to have, or None if it is another kind of token."""
    return token.removeprefix(_TOKEN_PREFIX).partition(".")[0] if token.startswith(_TOKEN_PREFIX) else None


def token_user(name: str) -> str:
    """Return the name under which the history and the log show a token."""
    return f"token:{name}"


SHARED_ZONES_EXTRA: Final = f"{GROUP}/shared-zones"
"""In a SelfSubjectReview, the Zones of other namespaces that the user has a part in.

Each is a JSON object with `namespace`, `name`, `domainName` and `provider`.
"""
KEY_COVERS_OTHER_ZONES: Final = "KeyCoversOtherZones"
"""The reason in `details.causes` if the admin of one zone may not revoke a key, because other zones use it too."""
NAMESPACES_EXTRA: Final = f"{GROUP}/namespaces"
"""In a SelfSubjectReview, the namespaces in which the user has a role."""
ROLES_EXTRA: Final = f"{GROUP}/roles"
"""In a SelfSubjectReview, the user's roles, in the same order as the namespaces."""
ZONES_EXTRA: Final = f"{GROUP}/zones"
"""In a SelfSubjectReview, the Zone to which each of those roles is limited, or `*`."""
