"""Waiting for a new Zone."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from controllers.api.group import ZONES
from kube.client import Client
from kube.objects import ObjectKey
from operations.change.records import is_served
from operations.change.waiting import wait_error, with_progress
from operations.read.conditions import WaitState
from operations.read.manifests import Manifest
from operations.read.store import is_rejected
from operations.read.waiting import wait_for
from operations.zones.connection import is_turned_away
from operations.zones.deletion import Deletion, delete_zone, finish_deletion


async def wait_for_new_zone(
    client: Client, zone: Manifest, check: Callable[[Manifest | None], WaitState], timeout_s: float
) -> Manifest:
    """Return the Zone once it passes `check`. Raises CommandError otherwise, after deleting it if it was rejected."""

    def check_unless_turned_away(obj: Manifest | None) -> WaitState:
        return replace(is_served(obj), terminal=True) if obj and is_turned_away(obj) else check(obj)

    problems = await with_progress(wait_for(client, ZONES, [zone], check_unless_turned_away, timeout_s))
    zone = await client.get(ZONES, **ObjectKey.parse(zone)._asdict())
    if not problems:
        return zone
    is_discarded = is_rejected(zone) or is_turned_away(zone)
    if is_discarded:
        # There is nothing to undelete, and a copy would keep the TSIG key.
        await delete_zone(client, Deletion(zone, unsaved=[zone["metadata"]["namespace"]]))
        problems += await finish_deletion(client, zone, timeout_s)
    raise wait_error(problems, discarded=is_discarded)
