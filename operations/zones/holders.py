"""The client's side of the undeletion rule: listing who holds which name, and waiting until they have it again."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from controllers.api.condition import Reason
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.undeletion import (
    FORMER_HOLDERS,
    MAX_FORMER_HOLDERS,
    holder_digest,
    must_be_listed,
    read_former_holders,
)
from kube.client import Client
from operations.change.records import is_served
from operations.output.errors import NotInEffectError
from operations.output.notices import warn
from operations.read.conditions import WaitState, find_condition
from operations.read.manifests import Manifest
from operations.read.objects import StoredZone
from operations.read.reader import is_partial
from operations.read.store import Record, is_rejected, list_records
from operations.read.waiting import wait_for

_SOURCE_POLLS: Final = 10
"""How often to look for the RecordSets of sources, once a second. A source that was deleted never brings its own back."""
_UNDECIDED: Final = (Reason.RECONCILING, Reason.ZONE_NOT_ACCEPTED)


def list_holders(records: Iterable[Record]) -> list[str]:
    """Return the digests of the RecordSets that have their name. Only those get a Programmed condition."""
    guests = (each for each in records if must_be_listed(each.meta, each.zone_key.namespace) and not each.disabled)
    return sorted({_digest(each) for each in guests if find_condition(each.manifest, "Programmed")})


def _digest(record: Record) -> str:
    return holder_digest(record.meta, record.name, record.type)


def with_holders(zone: Manifest, holders: Sequence[str]) -> Manifest:
    """Return a Zone that admits no other tenants' names until `end_undeletion`."""
    if len(holders) > MAX_FORMER_HOLDERS:
        warn(f"only {MAX_FORMER_HOLDERS:,} names of tenants can be reserved; the others go to the oldest RecordSet")
    annotations = zone["metadata"]["annotations"] | {FORMER_HOLDERS: " ".join(holders[:MAX_FORMER_HOLDERS])}
    return zone | {"metadata": zone["metadata"] | {"annotations": annotations}}


def is_being_undeleted(zone: StoredZone) -> bool:
    return not zone.deleting and read_former_holders(zone.meta) is not None


async def end_undeletion(client: Client, zone: StoredZone, timeout_s: float) -> None:
    """Open a Zone to all tenants once its former holders are back. Raises NotInEffectError on timeout."""
    if zone.spec.allowed_record_sets or read_former_holders(zone.meta):  # Otherwise there is no rival.
        returned = await _await_sources(client, zone, read_former_holders(zone.meta) or ())
        readable = [each.manifest for each in returned if not is_partial(each.manifest)]
        if problems := await wait_for(client, RECORD_SETS, readable, _is_decided, timeout_s):
            # A tenant can keep its own RecordSet undecided. That must not close a working zone to the others.
            if not is_served(await client.get(ZONES, **zone.key._asdict())).reached:
                raise NotInEffectError(f"the zone is not live yet; undelete it again to finish\n  {problems[0]}")
            warn(f"names that are not back yet are no longer reserved: {problems[0]}")
    await client.patch_merge(ZONES, {"metadata": {"annotations": {FORMER_HOLDERS: None}}}, **zone.key._asdict())


async def _await_sources(client: Client, zone: StoredZone, holders: Collection[str]) -> list[Record]:
    """Return the RecordSets that the Zone admits now, once controllers have stopped bringing back theirs."""
    fewest_missing = len(holders)
    idle_polls = 0
    while True:
        records = await list_records(client, [zone], zone.key.namespace)
        missing = len(set(holders).difference(map(_digest, records)))
        idle_polls = 0 if missing < fewest_missing else idle_polls + 1
        fewest_missing = min(fewest_missing, missing)
        if not missing or idle_polls >= _SOURCE_POLLS:
            break
        await asyncio.sleep(1)
    return select_returning(records, zone, holders)


def select_returning(records: Iterable[Record], zone: StoredZone, holders: Collection[str]) -> list[Record]:
    """Return the RecordSets of the Zone's owner, and those of others that had their name before the deletion."""
    return [each for each in records if _digest(each) in holders or not must_be_listed(each.meta, zone.key.namespace)]


def _is_decided(record_set: Manifest | None) -> WaitState:
    if record_set is None or record_set["metadata"].get("deletionTimestamp"):
        return WaitState(True)
    # The provider must have answered too, because a former holder can adopt its records only until the end.
    condition = find_condition(record_set, "Accepted" if is_rejected(record_set) else "Programmed")
    is_decided = condition is not None and condition["reason"] not in _UNDECIDED
    return WaitState(is_decided, is_served(record_set).message)
