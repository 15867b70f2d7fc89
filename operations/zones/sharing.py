"""The grant that lets every namespace publish in a zone, for the CLI and the web console."""

from __future__ import annotations

from typing import Final

from controllers.api.group import ZONES
from kube.client import Client
from kube.errors import Conflict
from kube.objects import ObjectKey
from operations.output.errors import CommandError
from operations.read.manifests import Manifest
from operations.read.store import find_owner, require_writable

FIELD: Final = "allow-all-namespaces"
"""The name of the flag and of the form field."""
_WRITE_ATTEMPTS: Final = 5


def allows_all_namespaces(zone: Manifest) -> bool:
    return any(map(_is_for_all, _grants_of(zone)))


def describe_sharing(zone: Manifest) -> str:
    """Return which other namespaces may publish in a Zone, or an empty string if none may."""
    if allows_all_namespaces(zone):
        return "all namespaces"
    return "the namespaces in spec.allowedRecordSets" if _grants_of(zone) else ""


async def set_all_namespaces(
    client: Client, zone: Manifest, *, allowed: bool, force: bool, dry_run: bool = False
) -> Manifest:
    """Add or remove the grant for all namespaces, and return the Zone. Other grants stay.

    Raises CommandError or KubeError.
    """
    key = ObjectKey.parse(zone)
    if allowed:
        require_writable(zone)
    for _ in range(_WRITE_ATTEMPTS):
        stored = await client.get(ZONES, **key._asdict())
        if allows_all_namespaces(stored) == allowed:
            return stored
        if owner := find_owner(stored):
            owner.require_editable(f"Zone {key}", force)
        grants = [each for each in _grants_of(stored) if not _is_for_all(each)]
        if allowed:
            grants.append({"namespaces": {"from": "All"}})
        # The patch replaces the whole list, so the version keeps it from restoring a grant that was just revoked.
        metadata = {"resourceVersion": stored["metadata"]["resourceVersion"]}
        patch = {"metadata": metadata, "spec": {"allowedRecordSets": grants or None}}
        try:
            return await client.patch_merge(ZONES, patch, **key._asdict(), dry_run=dry_run)
        except Conflict:
            continue
    raise CommandError(f"Zone {key} keeps changing; try again")


def _grants_of(zone: Manifest) -> list[Manifest]:
    return list(zone["spec"].get("allowedRecordSets") or ())


def _is_for_all(grant: Manifest) -> bool:
    return bool(grant.get("namespaces", {}).get("from") == "All")
