"""The ownership tracking that commands turn on in a ZoneClass."""

import re
from contextlib import suppress
from typing import Final

from controllers.api.group import NAMESPACES, ZONE_CLASSES
from controllers.api.zone_class import ZoneClass
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.objects import StoredZone
from lib.base import system
from lib.base.field import Field
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest
from ownership.naming import MAX_OWNER_OCTETS, OwnerID, owner_hash

_UNSAFE: Final = re.compile(r"[^A-Za-z0-9._/:@-]")


def track_ownership(owner_id: OwnerID) -> Manifest:
    """Return the ZoneClass parameter `ownership` that turns tracking on."""
    return {"mode": "Snapshot", "ownerID": owner_id}


def is_tracking(class_spec: Manifest) -> bool:
    ownership = Field("", class_spec).at("parameters.ownership")
    return ownership.child("mode").text == "Snapshot" and bool(ownership.child("ownerID").text)


async def choose_owner_id(client: Client, namespace: str) -> OwnerID:
    """Return an owner ID that no other installation has. It is the same each time, if the user may read the namespace.

    Names do not qualify: installations often share that of a TSIG key, and each would take the other's records for its own.
    """
    return OwnerID(f"dns-api-{owner_hash(OwnerID(await _read_seed(client, namespace)))}")


async def choose_secret_owner_id(client: Client, namespace: str) -> OwnerID:
    """Like `choose_owner_id`, but avoid an ID that a zone on a DNS UPDATE server uses.

    Anyone can read the owner ID there, and could then list the names of a cloud zone with the same ID.
    """
    owner_id, classes = await choose_owner_id(client, namespace), []
    with suppress(Forbidden):
        classes = (await client.list(ZONE_CLASSES, namespace=namespace)).items
    for spec in (Field("", each).child("spec") for each in classes):
        is_public = spec.at("provider.name").text == RFC2136.name
        if is_public and spec.at("parameters.ownership.ownerID").text == owner_id:
            return derive_owner_id("dns-api", await _read_seed(client, namespace))
    return owner_id


async def _read_seed(client: Client, namespace: str) -> str:
    """Return a random value that strangers cannot know: the namespace's UID, or a new UID if it cannot be read."""
    try:
        return str((await client.get(NAMESPACES, name=namespace))["metadata"]["uid"])
    except Forbidden, NotFound:
        return system.new_uid()


async def read_owner_id(client: Client, zone: StoredZone, zone_class: ZoneClass | None = None) -> str:
    """Return the ID under which this installation's entries are in a zone. A new Zone has the ID only in its class.

    A zone without tracking can still have the entries of an earlier Zone that `zone create` made.
    """
    if zone.status.ownership is not None:
        return zone.status.ownership.owner_id
    configured = Field("", zone_class.spec.parameters if zone_class is not None else None).at("ownership.ownerID").text
    choose = choose_owner_id if zone.spec.provider.name == RFC2136.name else choose_secret_owner_id
    return configured or await choose(client, zone.key.namespace)


def derive_owner_id(name: str, cluster_uid: str) -> OwnerID:
    """Return a valid owner ID for a name from another system. It differs for each name and for each cluster."""
    suffix = "-" + owner_hash(OwnerID(f"{cluster_uid}/{name}"))
    return OwnerID(_UNSAFE.sub("-", name)[: MAX_OWNER_OCTETS - len(suffix)] + suffix)
