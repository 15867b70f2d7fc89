"""The ownership tracking that commands turn on in a ZoneClass."""

from __future__ import annotations

import re
from typing import Final

from operations.zone.manifests import Manifest
from ownership.naming import MAX_OWNER_OCTETS, OwnerID, owner_hash

_UNSAFE: Final = re.compile(r"[^A-Za-z0-9._/:@-]")


def track_ownership(owner_id: OwnerID) -> Manifest:
    """Return the ZoneClass parameter `ownership` that turns tracking on."""
    return {"mode": "Snapshot", "ownerID": owner_id}


def derive_owner_id(name: str) -> OwnerID:
    """Return a valid owner ID for a name from another system. Different names get different IDs."""
    if len(name) <= MAX_OWNER_OCTETS and not _UNSAFE.search(name):
        return OwnerID(name)
    suffix = f"-{owner_hash(OwnerID(name))}"
    return OwnerID(_UNSAFE.sub("-", name)[: MAX_OWNER_OCTETS - len(suffix)] + suffix)
