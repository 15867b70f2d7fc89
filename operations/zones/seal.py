"""The digest that vouches for the copy of a deleted zone.

It is an annotation of the Zone's Namespace. No role within a namespace can write that, whereas many can write Secrets.
It is found by the Zone's name, so a copy cannot avoid the comparison by having another ID.
"""

from __future__ import annotations

import hashlib
from contextlib import suppress
from datetime import datetime
from typing import Final

from controllers.api.group import GROUP, NAMESPACES
from kube.client import Client
from kube.errors import BadRequest, Forbidden, Invalid, NotFound
from kube.objects import ObjectKey
from kube.timestamp import format_time, parse_time, utc_now

MAX_SEALS: Final = 64
"""The manager ignores a Namespace with too many annotations, so the oldest seals make room."""
_PREFIX: Final = f"{GROUP}/deleted-zone-"


def seal_annotation(zone: ObjectKey) -> str:
    return _PREFIX + hashlib.sha256(zone.name.encode()).hexdigest()[:16]


async def write_seal(client: Client, zone: ObjectKey, digest: str, expires: datetime) -> None:
    """Store the digest of a Zone's copy and remove old ones, if the user may. Raises KubeError."""
    seals = await _read_seals(client, zone.namespace)
    current = sorted(text for text in seals.values() if not _has_expired(text))
    kept = set(current[1 - MAX_SEALS :])
    changes: dict[str, str | None] = {name: None for name, text in seals.items() if text not in kept}
    changes[seal_annotation(zone)] = f"{format_time(expires)} {digest}"
    await _annotate(client, zone.namespace, changes)


async def read_seal(client: Client, zone: ObjectKey) -> str | None:
    """Return the digest that a Zone's copy must have, or None if the user can find none. Raises KubeError."""
    text = (await _read_seals(client, zone.namespace)).get(seal_annotation(zone), "")
    return None if _has_expired(text) else text.partition(" ")[2]


async def remove_seal(client: Client, zone: ObjectKey) -> None:
    await _annotate(client, zone.namespace, {seal_annotation(zone): None})


def _has_expired(seal: str) -> bool:
    expires = parse_time(seal.partition(" ")[0])
    return expires is None or expires <= utc_now()


async def _read_seals(client: Client, namespace: str) -> dict[str, str]:
    with suppress(Forbidden, NotFound):
        annotations = (await client.get(NAMESPACES, name=namespace))["metadata"].get("annotations", {})
        return {name: text for name, text in annotations.items() if name.startswith(_PREFIX)}
    return {}


async def _annotate(client: Client, namespace: str, annotations: dict[str, str | None]) -> None:
    with suppress(BadRequest, Forbidden, Invalid, NotFound):  # An admission policy can deny it with any of these.
        await client.patch_merge(NAMESPACES, {"metadata": {"annotations": annotations}}, name=namespace)
