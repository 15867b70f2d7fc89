"""Deletion protection for `dns-api delete`, which deletes objects without showing a plan of their records.

The command asks before a deletion that the manager would hold, and then marks the RecordSets as confirmed. If the user
cannot read enough to tell, nothing is asked or marked, and the manager decides.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from controllers.api.action import DELETION
from controllers.api.deletion_protection import (
    CONFIRM_DELETION,
    MIN_DELETED,
    has_same_values,
    is_hand_written,
    is_mass_deletion,
)
from controllers.api.derived import has_endpoint_label
from controllers.api.group import RECORD_SETS
from controllers.api.replacement import can_replace
from dns_api.operations.change.action import current_action
from dns_api.operations.change.bulk import write_all
from dns_api.operations.output.progress import ignore_progress
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import named
from dns_api.operations.read.store import StoredRecordSet
from lib.kube.client import Client
from lib.kube.errors import Conflict, Forbidden, Invalid, NotFound
from lib.kube.objects import ObjectKey

_MANAGER: Final = "dns-api-delete"


async def read_zones_of(reader: Reader, record_sets: Sequence[StoredRecordSet]) -> list[StoredZone]:
    """Return the Zones of these RecordSets that the user can read."""
    keys = {each.zone_key for each in record_sets}
    with suppress(Forbidden):
        listed = await reader.list_zones(named(key.name for key in keys)) if keys else []
        return [each for each in listed if each.key in keys and each.is_readable]
    return []


async def describe_mass_deletions(reader: Reader, deleted: Sequence[StoredRecordSet]) -> list[str]:
    """Return a sentence for each protected zone that would lose too many of its hand-written record sets."""
    sentences: list[str] = []
    if len(deleted) < MIN_DELETED:
        return sentences
    keys = {each.key for each in deleted}
    for zone in await read_zones_of(reader, deleted):
        zone_class = await read_zone_class(reader.client, zone)
        if zone_class is None or not zone_class.spec.deletion_protection:
            continue
        with suppress(Forbidden):
            members = [StoredRecordSet(each) for each in await reader.list_record_sets([zone.key], complete=True)]
            lost, total = _count(members, keys)
            if is_mass_deletion(lost, total):
                sentences.append(f"This deletes {lost:,} of the {total:,} hand-written record sets of {zone.domain}.")
    return sentences


def _count(members: Sequence[StoredRecordSet], deleted: Collection[ObjectKey]) -> tuple[int, int]:
    """Return how many hand-written record sets a zone would lose without a replacement, and how many it has."""
    waiting: dict[tuple[str, str], list[StoredRecordSet]] = {}
    for each in members:
        if each.is_rejected and each.key not in deleted:
            waiting.setdefault((each.key.namespace, each.name), []).append(each)

    def is_replaced(old: StoredRecordSet) -> bool:
        return any(_replaces(each, old) for each in waiting.get((old.key.namespace, old.name), ()))

    published = [each for each in members if _is_counted(each)]
    return sum(each.key in deleted and not is_replaced(each) for each in published), len(published)


def _replaces(new: StoredRecordSet, old: StoredRecordSet) -> bool:
    if has_endpoint_label(new.meta.labels):
        return has_same_values(old.parsed.spec, new.parsed.spec)
    return can_replace(new.type, old.type)


def _is_counted(record: StoredRecordSet) -> bool:
    if record.is_unpublished or record.meta.deleting:
        return False
    is_local = record.key.namespace == record.zone_key.namespace
    return is_hand_written(record.name, record.type, record.meta.labels, is_local=is_local)


async def announce_deletions(
    client: Client, record_sets: Sequence[StoredRecordSet], confirmed: Collection[str]
) -> None:
    """Mark RecordSets that are about to be deleted as one action. Deletion protection skips the `confirmed` UIDs."""
    await write_all(partial(_announce, client, confirmed), record_sets, "record sets marked", ignore_progress)


async def _announce(client: Client, confirmed: Collection[str], record: StoredRecordSet) -> None:
    uid = record.meta.uid
    annotations = current_action().annotation(_MANAGER, DELETION) | (
        {CONFIRM_DELETION: uid} if uid in confirmed else {}
    )
    with suppress(Conflict, Forbidden, Invalid, NotFound):  # Without the mark, the manager may hold the deletion.
        await client.patch_merge(
            RECORD_SETS, {"metadata": {"uid": uid, "annotations": annotations}}, **record.key._asdict()
        )
