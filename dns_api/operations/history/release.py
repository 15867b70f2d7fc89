"""Taking back an adoption: the RecordSet goes, and its records stay at the provider as they were before.

Suppose that an import has adopted the production zone. Its entry in the history creates every RecordSet. Undoing that by
deleting the records would erase the zone, although the records existed before the import.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, override

from controllers.api.group import KEEP_RECORDS, RECORD_SETS
from controllers.api.release import AdoptionOutcome, read_adoption_outcome, trial_value
from controllers.api.traits import traits_of
from controllers.api.zone_history import Content
from controllers.api.zone_unit import ZoneUnitSpec
from dns_api.operations.change.bulk import MAX_CONCURRENT_WRITES, write_all
from dns_api.operations.change.diff import Row, Section
from dns_api.operations.change.proposal import Effect, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, announce_deletion, is_served, wait_until_deleted
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.history.reading import History
from dns_api.operations.history.targets import Target
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.ordering import name_order
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, list_units
from dns_api.operations.read.waiting import wait_for
from lib.base.ratelimit import map_concurrently
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import Conflict, Forbidden, NotFound
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import owner_fqdn
from lib.zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from lib.zonemodel.records.rdata import parse_rdata

_ACKNOWLEDGEMENT_DELAYS_S: Final = (0.1, 0.2, 0.5, 0.5, 1, 1, 2, 2, 3, 5, 5, 10, 10, 10, 10)


@dataclass(frozen=True, slots=True)
class Adoptions:
    """How to take back the creation of RecordSets that have adopted their records.

    Attributes:
        targets: The state that such a RecordSet must have before it is released, or None if it is to be left alone.
    """

    targets: dict[ObjectKey, Target | None]
    skipped: list[CommandError]

    @property
    def contents(self) -> dict[ObjectKey, Content]:
        """The content with which each RecordSet is released."""
        return {key: target.content for key, target in self.targets.items() if target and target.content}


def find_adoptions(
    zone: StoredZone,
    targets: Mapping[ObjectKey, Target],
    records: Mapping[ObjectKey, Record],
    history: History,
    revision: int,
) -> Adoptions:
    found, traits = Adoptions({}, []), traits_of(zone.spec.provider.name)
    was_disabled = history.disabled_at(revision)
    adopted, proxied = history.adopted_after(revision), history.proxied_after(revision)
    for key, target in targets.items():
        record, item = records.get(key), history.items.get(key)
        content = target.first_content and adopted.get(key, target.first_content)
        if target.content is not None or content is None or (record and record.owner and record.owner.is_source):
            continue
        if key in was_disabled:  # Enabling a RecordSet looks like its creation.
            target = replace(target, has_unknown_origin=False)
        if not may_have_adopted(zone, target, record):
            continue
        outcome, is_known = _outcome_of(record), target.adopts or bool(record and record.adoption)
        subject = f"{owner_fqdn(content['name'], zone.domain)} {content['type']}"
        may_release = item.may_adopt_in(zone.key.namespace) if item else key.namespace == zone.key.namespace
        if not (traits.releases_records and may_release):
            cause = "its provider cannot release it" if may_release else "no grant lets its namespace release it"
            found.skipped.append(
                CommandError(f"{subject}: it {'was' if is_known else 'may have been'} adopted, and {cause}")
            )
            found.targets[key] = None
            continue
        if record and not is_known:
            problem = f"{subject} stays at the provider, because the history does not say whether dns-api created it"
            found.skipped.append(CommandError(problem, "if it did, delete the records there"))
        elif outcome is not None and outcome.values is None:
            found.skipped.append(
                CommandError(f"{subject}: the adoption has changed it, and its earlier values are not known")
            )
        found.targets[key] = replace(
            target, content=_before_adoption(content, outcome), is_absent=False, proxied=proxied.get(key)
        )
    return found


def may_have_adopted(zone: StoredZone, target: Target, record: Record | None) -> bool:
    """Return whether the provider may have had the records of a RecordSet before the creation that `target` takes back."""
    traits = traits_of(zone.spec.provider.name)
    if traits.has_only_declared_records or traits.is_written_by_hand or target.content or not target.first_content:
        return False
    if target.adopts or (record and record.adoption):
        outcome = _outcome_of(record)
        return outcome is None or not outcome.created
    return target.has_unknown_origin


def _outcome_of(record: Record | None) -> AdoptionOutcome | None:
    provider = (record.manifest.get("status") or {}).get("provider") if record else None
    return read_adoption_outcome(provider.get("data") if provider else None)


def _before_adoption(content: Content, outcome: AdoptionOutcome | None) -> Content:
    if outcome is None or outcome.values is None:
        return content
    kind = RecordType(content["type"])
    body = decode_rrset(kind, [parse_rdata(kind.code, each) for each in outcome.values])
    rest = {name: value for name, value in content.items() if name not in BODY_FIELDS}
    return rest | body | ({"ttl": outcome.ttl} if outcome.ttl else {})


@dataclass(frozen=True, slots=True)
class ReleaseRecords(Step):
    """A step that deletes RecordSets and leaves their records. The preceding step writes those in `restored`."""

    zone: StoredZone
    unchanged: Sequence[Record]
    restored: Sequence[Record]
    manager: str

    @property
    def records(self) -> list[Record]:
        return sorted([*self.unchanged, *self.restored], key=lambda each: (name_order(each.fqdn), each.type))

    @property
    @override
    def is_empty(self) -> bool:
        return not (self.unchanged or self.restored)

    @override
    def deeds(self) -> Sequence[Deed]:
        return [] if self.is_empty else [Deed(Verb.RELEASE, pluralize(len(self.records), "record set"))]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone)]

    @override
    def sections(self) -> Sequence[Section]:
        remark = "stays at the provider, and is no longer managed"
        return [Section([Row(each.fqdn, each.type, (), (), [remark]) for each in self.records])]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        for record in {each.key.namespace: each for each in self.unchanged}.values():
            await _ask_to_keep(client, record, is_trial=True, dry_run=True)
            await client.delete(RECORD_SETS, **record.key._asdict(), dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait:
        client = context.client

        async def read(record: Record) -> Record:
            return replace(record, manifest=await client.get(RECORD_SETS, **record.key._asdict()))

        restored = await map_concurrently(read, self.restored, MAX_CONCURRENT_WRITES)
        if unserved := await wait_for(
            client, RECORD_SETS, [each.manifest for each in restored], is_served, context.timeout_s
        ):
            raise CommandError(f"nothing was released, because {unserved[0]}", "try again when that is solved")
        released, on_progress = [*self.unchanged, *restored], context.on_progress
        marked = await write_all(
            partial(_ask_to_keep, client, is_trial=True), released, "record sets marked", on_progress
        )
        await self._wait_for_acknowledgement(client, {each.key for each in marked})
        await write_all(partial(self._delete, client), marked, "record sets released", on_progress)
        manifests = [each.manifest for each in marked]
        return as_wait(partial(wait_until_deleted, client, manifests, on_progress=on_progress))

    async def _wait_for_acknowledgement(self, client: Client, keys: set[ObjectKey]) -> None:
        """Wait until the ZoneUnit says that the records will stay. An older manager or CRD would delete them."""
        for delay_s in _ACKNOWLEDGEMENT_DELAYS_S:
            await asyncio.sleep(delay_s)
            parts = (ZoneUnitSpec.model_validate(each["spec"]) for each in await list_units(client, self.zone.key))
            if not (
                open_keys := [
                    item.key for part in parts for item in part.record_sets if item.key in keys and not item.kept
                ]
            ):
                return
        problem = (
            f"nothing was released, because the manager has not agreed to keep the records of RecordSet {open_keys[0]}"
        )
        raise CommandError(problem, "check the RecordSet, the manager and its CRDs with `dns-api doctor`")

    async def _delete(self, client: Client, record: Record) -> None:
        with suppress(NotFound):
            record = await _ask_to_keep(client, record, is_trial=False)
            with suppress(Conflict, Forbidden):  # The annotations only serve the history.
                await announce_deletion(client, record, self.manager)
            await client.delete(RECORD_SETS, **record.key._asdict(), uid=record.meta.uid)


async def _ask_to_keep(client: Client, record: Record, *, is_trial: bool, dry_run: bool = False) -> Record:
    uid = record.meta.uid
    patch = {"metadata": {"uid": uid, "annotations": {KEEP_RECORDS: trial_value(uid) if is_trial else uid}}}
    return replace(
        record, manifest=await client.patch_merge(RECORD_SETS, patch, **record.key._asdict(), dry_run=dry_run)
    )
