"""Connecting a zone to an existing primary server, such as BIND, through the RFC 2136 provider.

A connected zone has its own ZoneClass, an identity of the same name, and a Secret. To connect one, set
`ZoneRequest.connection`, and pass the result of `build_zone` and that connection to `create_zone`.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import Reason
from controllers.api.group import SECRETS, ZONE_CLASSES
from controllers.probe.address import parse_server
from kube.client import Client
from kube.errors import NotFound
from kube.objects import Manifest, ObjectKey
from operations.change.builder import DEDICATED_ANNOTATION
from operations.output.errors import CommandError
from operations.read.conditions import ConditionGoal
from operations.read.connection import RFC2136, RFC2136_IDENTITIES
from operations.read.objects import StoredZone
from operations.read.store import summarize_status
from operations.read.tracking import choose_owner_id, track_ownership
from operations.read.waiting import wait_for
from operations.zones.tsig import (
    PrimaryKey,
    build_generated,
    build_secret,
    delete_generated,
    secret_key_of,
    store_generated,
)

# The provider's own modules are slow to import.
_KEY_LOAD_TIMEOUT_S: Final = 10
_TURNED_AWAY: Final = (Reason.EXTERNAL_RESOURCE_NOT_FOUND, Reason.PROVIDER_ACCESS_DENIED, Reason.PROVIDER_UNAVAILABLE)


@dataclass(frozen=True, slots=True)
class ServerConnection:
    """A primary server as HOST[:PORT], and the key that may transfer and update the zone."""

    address: str
    key: PrimaryKey


def parse_connection(address: str, key: PrimaryKey | None) -> ServerConnection:
    """Validate what the user entered. Raises CommandError."""
    if key is None:  # A forgotten key must not turn signing off.
        raise CommandError(f"connecting the server {address} needs a TSIG key", cli_fix="set --tsig-keys")
    return ServerConnection(_parse_address(address), key)


def _parse_address(text: str) -> str:
    try:
        return str(parse_server(text.strip()))
    except ValueError as error:
        raise CommandError(f"the server {error}") from error


async def build_connected_class(client: Client, key: ObjectKey, domain: str, connection: ServerConnection) -> Manifest:
    """Return the ZoneClass of a connected zone. Raises CommandError if the name is taken."""
    with suppress(NotFound):
        await client.get(ZONE_CLASSES, **key._asdict())
        raise CommandError(f"ZoneClass {key} already exists", "choose another name for the zone")
    spec = {
        "provider": RFC2136.dump(),
        "controllerName": f"{RFC2136.name}/controller",
        "identityRef": {"name": key.name},
        "parameters": {
            # This repeats the default for `verify` and `trace`, whose users may not be able to read the identity.
            "nameServers": [connection.address],
            "ownership": track_ownership(await choose_owner_id(client, key.namespace)),
        },
        "deletionProtection": True,
    }
    return build_generated(ZONE_CLASSES, key, domain, spec=spec)


async def store_connection(client: Client, zone: StoredZone, connection: ServerConnection, *, dry_run: bool) -> None:
    """Write the Secret and the identity for the ZoneClass of a connected Zone. Raises CommandError or KubeError."""
    key, domain = zone.class_key, zone.domain
    await store_generated(client, SECRETS, build_secret(key, domain, connection.key), dry_run=dry_run)
    spec = {"server": connection.address, "tsig": _build_tsig(key, connection.key)}
    identity = build_generated(RFC2136_IDENTITIES, key, domain, spec=spec)
    stored = await store_generated(client, RFC2136_IDENTITIES, identity, dry_run=dry_run)
    if not dry_run:  # Until then, the Zone would be rejected. If the key is never loaded, the Zone reports why.
        await wait_for(client, RFC2136_IDENTITIES, [stored], ConditionGoal("Ready").evaluate, _KEY_LOAD_TIMEOUT_S)


def _build_tsig(identity: ObjectKey, key: PrimaryKey) -> Manifest:
    secret_ref = {"name": secret_key_of(identity).name, "key": "secret"}
    return {"keyName": key.name, "algorithm": key.algorithm, "secretRef": secret_ref}


async def change_connection(
    client: Client, zone: StoredZone, address: str | None, key: PrimaryKey | None, *, dry_run: bool
) -> str:
    """Replace a connected zone's server, its key or both, and return the server. Raises CommandError or KubeError."""
    name, domain = zone.class_key, zone.domain
    zone_class = await client.get(ZONE_CLASSES, **name._asdict())
    if zone_class["metadata"].get("annotations", {}).get(DEDICATED_ANNOTATION) != domain:
        identity = zone_class["spec"]["identityRef"]["name"]
        raise CommandError(
            f"the server of {domain} is set in {RFC2136_IDENTITIES.kind} {identity}; change its manifest"
        )
    spec = (await client.get(RFC2136_IDENTITIES, **name._asdict()))["spec"]
    if address is not None:
        spec["server"] = _parse_address(address)
        patch = {"spec": {"parameters": {"nameServers": [spec["server"]]}}}
        await client.patch_merge(ZONE_CLASSES, patch, **name._asdict(), dry_run=dry_run)
    if key is not None:
        spec["tsig"] = _build_tsig(name, key)
        await store_generated(client, SECRETS, build_secret(name, domain, key), dry_run=dry_run)
    await client.patch_merge(RFC2136_IDENTITIES, {"spec": spec}, **name._asdict(), dry_run=dry_run)
    return str(spec["server"])


async def delete_connection(client: Client, zone: StoredZone) -> None:
    """Delete the identity and the Secret that were generated for a Zone. Its ZoneClass must be gone."""
    if uses_own_server(zone):
        key, domain = zone.class_key, zone.domain
        await delete_generated(client, RFC2136_IDENTITIES, key, domain)
        await delete_generated(client, SECRETS, secret_key_of(key), domain)


def uses_own_server(zone: StoredZone) -> bool:
    """Return whether a Zone is published through the RFC 2136 provider."""
    return bool(zone.spec.provider.name == RFC2136.name)


def is_turned_away(zone: StoredZone) -> bool:
    """Return whether the server of a Zone is unreachable, refuses the key or does not have the zone."""
    return uses_own_server(zone) and summarize_status(zone.manifest) in _TURNED_AWAY
