"""Reading a zone's history, and proposing rollbacks."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import reduce
from operator import xor
from typing import Final

from controllers.api.group import API_VERSION, NAMESPACES, RECORD_SETS, ZONES
from controllers.api.proxy import declare_proxy, leaves_proxy_open
from controllers.api.traits import traits_of
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone_history import (
    CONTENT_FIELDS,
    ZONE_HISTORIES,
    Content,
    Revision,
    ZoneHistorySpec,
    archive_name,
    content_of,
    parse_history,
    record_checksum,
)
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec
from dns_api.operations.change.diff import format_values
from dns_api.operations.change.predict.record_edits import predict_changes
from dns_api.operations.change.proposal import Effect, Proposal, Wait, WriteContext
from dns_api.operations.change.records import Change, check_changes
from dns_api.operations.change.steps import WriteRecords, split_phases
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.read.glue import Glue, read_glue
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, blocks_record_changes, find_owner, list_units
from dns_api.operations.records.editor import ZoneEditor, with_suitable_provider
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta
from lib.zonemodel.name import APEX, Fqdn, owner_fqdn

FIELD_MANAGER: Final = "dns-api-rollback"
CATCH_UP_DELAYS_S: Final = (0, 0.2, 0.2, 0.5, 1, 1, 2, 3)


@dataclass(frozen=True, slots=True)
class History:
    """The stored revisions, oldest first. `is_current` is false if they lack the latest changes to `items`.

    `dropped` has the latest revision that lacks a namespace's manual changes because the history was full.
    """

    revisions: Sequence[Revision]
    latest: int
    items: Mapping[ObjectKey, UnitRecordSet]
    is_current: bool
    dropped: Mapping[str, int] = field(default_factory=dict)

    @property
    def earliest(self) -> int:
        """The oldest revision that a rollback can reach."""
        start = self.revisions[0].number - 1 if self.revisions else self.latest
        return max([start, *(each.number for each in self.revisions if each.incomplete)])

    def contents_at(self, revision: int) -> dict[ObjectKey, Content | None]:
        """Return what each RecordSet that changed after `revision` contained then. None means that it was absent."""
        contents: dict[ObjectKey, Content | None] = {}
        for later in reversed(self.revisions):
            if later.number > revision:
                contents |= {change.key: change.old for change in later.changes}
        return contents

    def disabled_at(self, revision: int) -> set[ObjectKey]:
        """Return the RecordSets whose last change up to `revision` disabled them."""
        changes = (change for each in self.revisions if each.number <= revision for change in each.changes)
        last = {change.key: change for change in changes}
        return {key for key, change in last.items() if change.disabled}

    def proxied_at(self, revision: int) -> set[ObjectKey]:
        """Return the RecordSets that had the proxy without asking for it, at their first deletion after `revision`."""
        later = (change for each in reversed(self.revisions) if each.number > revision for change in each.changes)
        first = {change.key: change for change in later if change.new is None}
        return {key for key, change in first.items() if change.proxied}

    def sources_at(self, revision: int) -> dict[ObjectKey, str]:
        """Return the source or update key of each RecordSet that had one after `revision`, even if it was deleted."""
        # If a RecordSet's oldest stored change is automated and is no creation, the source's earlier changes may have
        # been dropped. The old content of that change is then the source's, and may be newer than `revision`.
        oldest = {change.key: change for each in reversed(self.revisions) for change in each.changes}
        sources = {key: change.source for key, change in oldest.items() if change.source and change.old}
        for change in (change for each in self.revisions if each.number <= revision for change in each.changes):
            if change.source:
                sources[change.key] = change.source
            elif change.new is not None:
                # It is written by hand again, for example after a restore. A deletion may just not know its source.
                sources.pop(change.key, None)
        return sources


@dataclass(frozen=True)
class RollBack(WriteRecords):
    """Restore the records of `revision`, except in the namespaces `trimmed`, whose history no longer reaches it."""

    revision: int = 0
    trimmed: Sequence[str] = ()

    @property
    def shortfall(self) -> CommandError | None:
        """The error to report after the writes, if missing history prevents a part of the rollback."""
        if not self.trimmed:
            return None
        namespaces = pluralize(len(self.trimmed), "namespace")
        return CommandError(
            f"the rollback to revision {self.revision} is incomplete, because the history lacks changes of {namespaces}",
            "choose a later revision, or restore those records from a backup",
        )

    async def write(self, context: WriteContext) -> Wait:
        try:
            return await super().write(context)
        except StalePlanError as error:  # Some writes may have made a revision, which the default would undo.
            raise StalePlanError(error.problem, "try again", cli_fix=f"retry with --to {self.revision}") from error


def format_content(kind: str, content: Content | None) -> list[str]:
    """Like `format_values`, for the content of a revision or a ZoneUnit item."""
    return [] if content is None else format_values(Record({"spec": content | {"type": kind}}, Fqdn("")))


def select_revisions(revisions: Sequence[Revision], name: str | None = None, *, manual: bool = False) -> list[Revision]:
    """Return the revisions with only their changes to `name` and, if `manual`, without those of sources and keys.

    An incomplete revision is kept, since it may have had such changes.
    """
    selected = []
    for revision in revisions:
        at_name = (change for change in revision.changes if name in (None, change.name))
        changes = tuple(change for change in at_name if not (manual and change.source))
        if changes or revision.incomplete:
            selected.append(revision.model_copy(update={"changes": changes}))
    return selected


async def read_history(client: Client, zone: ObjectKey) -> History:
    """Read a Zone's history, waiting a few seconds for changes that are not recorded yet."""
    meta = ObjectMeta.parse(await client.get(ZONES, **zone._asdict()))
    parts = [ZoneUnitSpec.model_validate(each["spec"]) for each in await list_units(client, zone)]
    items = {item.key: item for part in parts for item in part.record_sets}
    checksum = reduce(xor, (record_checksum(key, content_of(item)) for key, item in items.items()), 0)
    spec, seen = ZoneHistorySpec(), set()
    for delay_s in CATCH_UP_DELAYS_S:
        await asyncio.sleep(delay_s)
        with suppress(NotFound):
            spec = parse_history(await client.get(ZONE_HISTORIES, **zone._asdict()), meta) or spec
        seen.add(spec.revision)
        if spec.checksum == checksum or len(seen) > 2:  # A busy zone may never match.
            break
    is_current = spec.checksum == checksum or len(seen) > 1
    if spec.archived is not None:
        with suppress(NotFound):
            archive = await client.get(ZONE_HISTORIES, namespace=zone.namespace, name=archive_name(zone.name))
            spec = spec.with_archive(parse_history(archive, meta))
    try:
        return History(spec.decode(), spec.revision, items, is_current, spec.dropped or {})
    except ValueError as error:
        raise CommandError(f"ZoneHistory {zone} is corrupt; it starts again with the next change") from error


async def propose_rollback(reader: Reader, key: ObjectKey, to: int | None) -> Proposal:
    """Propose a return to the records after revision `to`. None undoes the blocked changes, or else the last revision."""
    client = reader.client
    history = await read_history(client, key)
    if not history.is_current:
        raise CommandError(f"the history of Zone {key} lacks the latest changes; retry, or run `dns-api doctor`")
    zone = await reader.read_zone(key)
    revision = _select_revision(history, zone, to)
    targets = history.contents_at(revision)
    namespaces = {each.namespace for each in (*targets, *history.items)}
    objects, readable = await _list_record_sets(client, namespaces)
    records = {name: Record(each, zone.domain, find_owner(each)) for name, each in objects.items()}
    targets = _find_unpublished_edits(history, records) | targets

    planner = _Planner(zone, records, history, revision, await read_glue(client, zone))
    # Undoing only the changes that are left would restore a state that the user did not ask for.
    dropped = {namespace: number for namespace, number in sorted(history.dropped.items()) if number > revision}
    trimmed = {namespace: number for namespace, number in dropped.items() if not await _is_deleted(client, namespace)}
    # A namespace that contains the Zone or a RecordSet exists, so only the other namespaces need a request.
    empty = readable - {each.namespace for each in (key, *records)}
    deleted = {namespace for namespace in sorted(empty) if await _is_deleted(client, namespace)}
    for name, target in sorted(targets.items()):
        if name.namespace in dropped:
            continue
        if name.namespace in deleted:
            planner.skip(None, target, f"namespace {name.namespace} is deleted")
        elif name.namespace in readable:
            planner.restore(name, target)
        else:
            reason = f"you cannot read RecordSets in namespace {name.namespace}"
            planner.skip(content_of(history.items.get(name)), target, reason)
    changes = planner.finish()

    is_shared = bool(namespaces - {key.namespace})
    rejections = await _find_rejections(reader, changes) if is_shared else {}
    accepted = [each for each in changes if each.record.key not in rejections]
    effects = [Effect(zone, accepted)]
    return Proposal(
        [RollBack(effects, FIELD_MANAGER, discards_rejected=True, revision=revision, trimmed=tuple(trimmed))],
        title=f"Rollback of {zone.domain} to revision {revision}",
        skipped=[*planner.skipped, *map(CommandError, rejections.values())],
        warnings=[
            f"namespace {namespace} is not rolled back, because its changes up to revision {number} are no longer stored"
            for namespace, number in trimmed.items()
        ],
    )


async def _is_deleted(client: Client, namespace: str) -> bool:
    """Return whether a namespace is known to be deleted. Even a complete history could not restore its records.

    A list of namespaces cannot tell, because the embedded API server lists only those that the user has access to.
    """
    try:
        with suppress(Forbidden):
            await client.get(NAMESPACES, name=namespace)
    except NotFound:
        return True
    return False


def _find_unpublished_edits(history: History, records: Mapping[ObjectKey, Record]) -> dict[ObjectKey, Content | None]:
    """Return the published content of the RecordSets with a blocked or rejected edit. The history lacks such edits."""
    return {
        key: content_of(item)
        for key, item in history.items.items()
        if key in records and records[key].meta.generation != item.observed_generation
    }


async def _find_rejections(reader: Reader, changes: Sequence[Change]) -> dict[ObjectKey, str]:
    """Return why the manager would reject some writes, for example because another tenant now has the hostname."""
    first, _ = split_phases(changes)
    try:
        prediction = await predict_changes(reader, await check_changes(reader.client, first))
    except Forbidden:
        return {}
    written = {each.new.key for each in first if each.new}
    return {key: text for key, text in prediction.rejections.items() if key in written}


def _select_revision(history: History, zone: StoredZone, requested: int | None) -> int:
    """Return the revision to restore. Raises CommandError if the history cannot reach it."""
    if requested is not None:
        revision = requested
    elif blocks_record_changes(zone.manifest):
        revision = history.latest  # The blocked changes have no revision yet.
    else:
        revision = max(history.latest - 1, 0)
    if history.earliest <= revision <= history.latest:
        return revision
    problem = "does not exist" if revision > history.latest else "is out of reach because later changes are not stored"
    choices = f"choose one from {history.earliest} to {history.latest}"
    raise CommandError(f"revision {revision} of Zone {zone.key} {problem}; {choices}")


async def _list_record_sets(client: Client, namespaces: set[str]) -> tuple[dict[ObjectKey, Manifest], set[str]]:
    """Return the RecordSets in `namespaces`, and the namespaces that the user could read."""
    objects, readable = dict[ObjectKey, Manifest](), set[str]()
    for namespace in sorted(namespaces):
        with suppress(Forbidden):
            listed = await client.list(RECORD_SETS, namespace=namespace)
            objects |= {ObjectKey.parse(each): each for each in listed.items}
            readable.add(namespace)
    return objects, readable


class _Planner:
    """A builder of a rollback's changes. Creations come last, because they depend on which RecordSets remain."""

    def __init__(
        self, zone: StoredZone, records: Mapping[ObjectKey, Record], history: History, revision: int, glue: Glue
    ) -> None:
        self.skipped: list[CommandError] = []
        self._zone, self._records, self._revision = zone, records, revision
        # A restored RecordSet replaces a derived record, such as an included copy, so the preview must show that too.
        derived = [each for each in records.values() if each.is_overridable and each.zone_key == zone.key]
        self._without_record_sets = ZoneEditor(zone, derived, zone.key.namespace, glue=glue)
        self._sources = history.sources_at(revision) | history.sources_at(history.latest)
        self._to_disable, self._proxied = history.disabled_at(revision), history.proxied_at(revision)
        self._holders: defaultdict[str, dict[str, ObjectKey]] = defaultdict(dict)
        for key, item in history.items.items():
            gives_way = key in records and records[key].is_overridable  # A restored RecordSet overrides it.
            if not item.deletion_requested and not gives_way:
                self._holders[item.name][item.type] = key
        self._changes: list[Change] = []
        self._missing: dict[ObjectKey, Content] = {}
        self._unwanted: dict[ObjectKey, Record] = {}

    def restore(self, key: ObjectKey, target: Content | None) -> None:
        """Give a RecordSet the content `target`. None means that it published nothing."""
        record = self._find(key)
        published = record if record and not record.disabled else None
        if source := self._source_of(key):
            self.skip(_content_in(published) if published else None, target, f"managed by {source}")
        elif published and target and _can_hold(published, target):
            self._update(published, target)
        else:
            if published:
                self._unwanted[key] = published
            if target:
                self._missing[key] = target

    def skip(self, current: Content | None, target: Content | None, reason: str) -> None:
        if current != target and (content := target or current):
            name = owner_fqdn(content["name"], self._zone.domain)
            self.skipped.append(CommandError(f"{name} {content['type']}: {reason}"))

    def finish(self) -> list[Change]:
        for key, target in self._missing.items():
            self._bring_back(key, target)
        for key, record in self._unwanted.items():
            self._add(record, record.with_disabled(True) if key in self._to_disable else None)
        return self._changes

    def _find(self, key: ObjectKey) -> Record | None:
        """Return a RecordSet, unless it is terminating or its name now belongs to one of another zone."""
        record = self._records.get(key)
        return record if record and record.zone_key == self._zone.key and not record.meta.deleting else None

    def _source_of(self, key: ObjectKey) -> str | None:
        record = self._find(key)
        if record and record.owner and record.owner.is_source:
            return record.owner.name
        if record and record.owner and DYNAMIC_LABEL in record.meta.labels:
            return self._sources.get(key, record.owner.name)  # The history may have no change by the update key.
        return self._sources.get(key)

    def _bring_back(self, key: ObjectKey, target: Content) -> None:
        """Publish `target` by enabling its RecordSet, by reusing the one that replaced it, or with a new one."""
        record = self._find(key)
        disabled = record if record and _can_hold(record, target) else None
        # A disabled RecordSet still holds its name if the change guard has blocked its disabling.
        holder = self._find_lasting_holder(target, ignored=key if disabled else None)
        successor = self._holders[target["name"]].get(target["type"])
        if holder == key:
            self.skip(None, target, "its deletion is pending; roll back again once it is complete")
        elif holder:
            self.skip(None, target, f"RecordSet {holder} now holds this name")
        elif disabled:
            self._update(disabled, target)
        elif successor and successor.namespace == key.namespace and successor not in self._to_disable:
            self._update(self._unwanted.pop(successor), target)
        else:
            self._create(key, target)

    def _find_lasting_holder(self, target: Content, ignored: ObjectKey | None) -> ObjectKey | None:
        """Return a RecordSet that excludes `target`, and that the rollback does not remove."""
        for kind, key in self._holders[target["name"]].items():
            # A provider that allows a CNAME at the apex flattens it.
            is_cname_conflict = "CNAME" in (kind, target["type"]) and target["name"] != APEX
            if (kind == target["type"] or is_cname_conflict) and key != ignored and key not in self._unwanted:
                return key
        return None

    def _update(self, record: Record, target: Content) -> None:
        # Cloudflare keeps a comment when the option disappears, so only an empty comment undoes the first one.
        if "comment" in record.options and traits_of(self._zone.spec.provider.name).max_comment_chars:
            target = target | {"options": {"comment": "", **target.get("options", {})}}
        if record.disabled or _content_in(record) != target:
            kept = {name: value for name, value in record.manifest["spec"].items() if name not in CONTENT_FIELDS}
            self._add(record, replace(record, manifest=record.manifest | {"spec": kept | target}).with_disabled(False))

    def _create(self, key: ObjectKey, target: Content) -> None:
        zone = self._zone
        is_open = leaves_proxy_open(zone.spec.provider.name, target["type"], target.get("options"))
        if is_open and key in self._proxied:  # The provider would take it for a new name, and publish its origin.
            target = declare_proxy(target)
        while key in self._records:
            key = key._replace(name=f"{key.name}-{self._revision}")
        ref = {"name": zone.key.name} if key.namespace == zone.key.namespace else zone.key._asdict()
        spec = {"zoneRef": ref, "provider": zone.spec.provider.dump(), **target}
        manifest = {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": key._asdict(), "spec": spec}
        record = Record(manifest, zone.domain)
        self._add(None, record.with_comment(record.comment or self._replaced_comment(key, target)))

    def _replaced_comment(self, key: ObjectKey, target: Content) -> str:
        """Return the comment of the CNAME that restored addresses replace, or the reverse.

        The history has no local comments. But a change of type passes the comment on, so its rollback can pass it back.
        """
        for kind, holder in self._holders[target["name"]].items():
            is_swap = {kind, target["type"]} in ({"CNAME", "A"}, {"CNAME", "AAAA"})
            if is_swap and holder in self._unwanted and holder.namespace == key.namespace:
                return self._unwanted[holder].comment
        return ""

    def _add(self, old: Record | None, new: Record | None) -> None:
        new = new and with_suitable_provider(self._zone, old, new, self._records)
        record = Change(old, new).record
        self._changes.append(Change(old, new, self._without_record_sets.find_served(record.name, record.type)))


def _content_in(record: Record) -> Content:
    return {name: value for name, value in record.manifest["spec"].items() if name in CONTENT_FIELDS}


def _can_hold(record: Record, content: Content) -> bool:
    """Return whether a RecordSet can be given this content. Its name and type are immutable."""
    return (record.name, record.type) == (content["name"], content["type"])
