"""Reading a zone's history, and planning and applying rollbacks."""

from __future__ import annotations

import asyncio
import hashlib
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import reduce
from operator import xor
from typing import Final

from controllers.api.group import API_VERSION, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.routing import ROUTING
from controllers.api.zone_history import (
    CONTENT_FIELDS,
    ZONE_HISTORIES,
    Content,
    RecordChange,
    Revision,
    ZoneHistorySpec,
    archive_name,
    content_of,
    parse_history,
    record_checksum,
)
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec
from kube.client import Client
from kube.errors import Forbidden, NotFound
from kube.objects import ObjectKey, ObjectMeta
from operations.change.records import REPLACEMENT_TIMEOUT_S, Change, apply_changes, plan_changes, wait_for_changes
from operations.output.errors import CommandError
from operations.output.escaping import escape_line
from operations.read.glue import Glue, read_glue
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.reader import Reader
from operations.read.routing import flatten_options
from operations.read.store import DISABLED_MARK, Record, find_owner, guard_message, is_disabled, is_overridable
from zonemodel.hostname import hostnames_of
from zonemodel.model import encode_canonical
from zonemodel.name import Fqdn

FIELD_MANAGER: Final = "dns-api-rollback"
CATCH_UP_DELAYS_S: Final = (0, 0.2, 0.2, 0.5, 1, 1, 2, 3)


@dataclass(frozen=True, slots=True)
class History:
    """The stored revisions, oldest first. `is_current` is false if they lack the latest changes to `items`.

    `dropped` has the latest revision that lacks a namespace's changes because the namespace exceeded its share.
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

    def sources_at(self, revision: int) -> dict[ObjectKey, str]:
        """Return the source or update key of each RecordSet that had one after `revision`, even if it was deleted."""
        sources: dict[ObjectKey, str] = {}
        for change in (change for each in self.revisions if each.number <= revision for change in each.changes):
            if change.source:
                sources[change.key] = change.source
            elif change.new is not None:
                # It is written by hand again, for example after a restore. A deletion may just not know its source.
                sources.pop(change.key, None)
        return sources


@dataclass(frozen=True, slots=True)
class Step:
    change: RecordChange
    note: str = ""
    glue: Content | None = None
    """What the ZoneClass serves at this name and type while there is no RecordSet."""

    @property
    def served(self) -> RecordChange:
        """The change as clients see it."""
        return self.change.model_copy(update={"old": self.change.old or self.glue, "new": self.change.new or self.glue})


@dataclass(frozen=True, slots=True)
class RollbackPlan:
    """The steps that restore the records of `revision`, and the writes that carry them out."""

    revision: int
    steps: list[Step] = field(default_factory=list)
    skipped: list[Step] = field(default_factory=list)
    writes: list[Change] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)

    @property
    def token(self) -> str:
        """A digest that differs if the steps do."""
        return hashlib.sha256(encode_canonical([each.change.dump() for each in self.steps])).hexdigest()


def format_content(kind: str, content: Content | None) -> list[str]:
    """Return the TTL and value of each record, followed by its routing and any provider options."""
    if content is None:
        return []
    record = Record({"spec": content | {"type": kind}}, Fqdn(""))
    mark = DISABLED_MARK if record.disabled else ""
    options = {name: each for name, each in (content.get("options") or {}).items() if name != ROUTING}
    others = [escape_line(f"option {path} {text}") for path, text in flatten_options(options)]
    values = record.answer_lines if record.values else ()
    return [f"{record.ttl or '-'} {value}{mark}" for value in (*values, *record.routing_lines, *others)]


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
    units = [each["spec"] for each in (await client.list(ZONE_UNITS, namespace=zone.namespace)).items]
    parts = [ZoneUnitSpec.model_validate(each) for each in units if each["zone"]["ref"] == zone._asdict()]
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


async def plan_rollback(client: Client, zone: ObjectKey, to: int | None) -> RollbackPlan:
    """Plan a return to the records after revision `to`. None undoes the blocked changes, or else the last revision."""
    history = await read_history(client, zone)
    if not history.is_current:
        raise CommandError(f"the history of Zone {zone} lacks the latest changes; retry, or run `dns-api doctor`")
    manifest = await client.get(ZONES, **zone._asdict())
    revision = _select_revision(history, manifest, to)
    targets = history.contents_at(revision)
    objects, readable = await _list_record_sets(client, {key.namespace for key in (*targets, *history.items)})

    # Blocked and rejected edits are not in the history. They return to the content that is published.
    for key, item in history.items.items():
        has_unpublished_edit = key in objects and objects[key]["metadata"]["generation"] != item.observed_generation
        if has_unpublished_edit:
            targets.setdefault(key, content_of(item))

    planner = _Planner(manifest, objects, history.items, await read_glue(client, manifest), RollbackPlan(revision))
    planner.to_disable = history.disabled_at(revision)
    sources = history.sources_at(revision) | history.sources_at(history.latest)
    # Undoing only the changes that are left would restore a state that the user did not ask for.
    trimmed = {namespace: number for namespace, number in sorted(history.dropped.items()) if number > revision}
    for key, target in sorted(targets.items()):
        if key.namespace in trimmed:
            continue
        if key.namespace in readable:
            planner.restore(key, target, sources.get(key))
        else:
            reason = f"you cannot read RecordSets in namespace {key.namespace}"
            planner.add(key, content_of(history.items.get(key)), target, reason)
    warnings = [
        f"namespace {namespace} is not rolled back, because its changes up to revision {number} are no longer stored"
        for namespace, number in trimmed.items()
    ]
    plan = planner.finish()
    is_shared = any(key.namespace != zone.namespace for key in (*targets, *history.items))
    if is_shared:
        plan = await _skip_rejected(client, zone, plan)
    from operations.change.audit import find_change_warnings

    warnings += await find_change_warnings(Reader(client, zone.namespace), plan.writes)
    return replace(plan, warnings=warnings)


async def _skip_rejected(client: Client, zone: ObjectKey, plan: RollbackPlan) -> RollbackPlan:
    """Skip the steps that the manager would reject, for example because another tenant now has the hostname."""
    report = None
    with suppress(Forbidden):
        if first := split_phases(plan.writes)[0]:
            report = await plan_changes(Reader(client, zone.namespace), first)
    predicted = [each for result in report.plan.zones for each in result.record_sets] if report else []
    reasons = {each.key: each.result.message for each in predicted if each.result and each.result.status == "False"}
    result = replace(plan, steps=[], writes=[], skipped=list(plan.skipped))
    for step, write in zip(plan.steps, plan.writes, strict=True):
        if write.new and write.new.key in reasons:
            result.skipped.append(Step(step.change, reasons[write.new.key]))
        else:
            result.steps.append(step)
            result.writes.append(write)
    return result


def split_phases(writes: Sequence[Change]) -> tuple[list[Change], list[Change]]:
    """Return the writes that come first, and those that must wait for them.

    The Zone's namespace can add records to a tenant's hostname, but not the other way around.
    """
    created = [each for each in writes if not each.old]
    of_tenants = {name for each in created if not _is_of_zone_owner(each) for name in _hostnames(each)}
    late = [each for each in created if _is_of_zone_owner(each) and not of_tenants.isdisjoint(_hostnames(each))]
    late_keys = {each.record.key for each in late}
    return [each for each in writes if each.record.key not in late_keys], late


def _is_of_zone_owner(change: Change) -> bool:
    return change.record.key.namespace == zone_ref_key(change.record.manifest)[0]


def _hostnames(change: Change) -> tuple[str, ...]:
    return hostnames_of(change.record.name, change.record.type)


def _select_revision(history: History, zone: Manifest, requested: int | None) -> int:
    """Return the revision to restore. Raises CommandError if the history cannot reach it."""
    if requested is not None:
        revision = requested
    elif guard_message(zone):
        revision = history.latest  # The blocked changes have no revision yet.
    else:
        revision = max(history.latest - 1, 0)
    if history.earliest <= revision <= history.latest:
        return revision
    problem = "does not exist" if revision > history.latest else "is out of reach because later changes are not stored"
    choices = f"choose one from {history.earliest} to {history.latest}"
    raise CommandError(f"revision {revision} of Zone {ObjectKey.parse(zone)} {problem}; {choices}")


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
    """A builder of a RollbackPlan. Creations come last, because they depend on which RecordSets remain."""

    def __init__(
        self,
        zone: Manifest,
        objects: Mapping[ObjectKey, Manifest],
        items: Mapping[ObjectKey, UnitRecordSet],
        glue: Glue,
        plan: RollbackPlan,
    ) -> None:
        self._zone, self._objects, self._glue, self._plan = zone, objects, glue, plan
        self._key, self._domain = ObjectKey.parse(zone), zone["spec"]["domainName"]
        self._holders: defaultdict[str, dict[str, ObjectKey]] = defaultdict(dict)
        for key, item in items.items():
            gives_way = key in objects and is_overridable(objects[key])  # A restored RecordSet overrides it.
            if not item.deletion_requested and not gives_way:
                self._holders[item.name][item.type] = key
        self._missing: dict[ObjectKey, Content] = {}
        self._unwanted: dict[ObjectKey, Content] = {}
        self._to_enable: set[ObjectKey] = set()
        self.to_disable: set[ObjectKey] = set()
        """The RecordSets that existed without records at the revision. They are kept."""

    def restore(self, key: ObjectKey, target: Content | None, source: str | None) -> None:
        obj, current = self._objects.get(key), None
        if obj and zone_ref_key(obj) == self._key and "deletionTimestamp" not in obj["metadata"]:
            current = {name: value for name, value in obj["spec"].items() if name in CONTENT_FIELDS}
            if (owner := find_owner(obj)) and owner.is_source:
                source = owner.name
            if is_disabled(obj):
                if target and all(current[each] == target[each] for each in ("name", "type")):
                    self._to_enable.add(key)
                current = None
        if source:
            self.add(key, current, target, f"managed by {source}")
        elif current and target and all(current[each] == target[each] for each in ("name", "type")):
            self.add(key, current, target)
        else:
            self._unwanted |= {key: current} if current else {}
            self._missing |= {key: target} if target else {}

    def finish(self) -> RollbackPlan:
        for key, target in self._missing.items():
            holders = self._holders[target["name"]]
            same = holders.get(target["type"])
            exclusive = [each for kind, each in holders.items() if "CNAME" in (kind, target["type"])]
            candidates = [same] if target["name"] == "@" else [same, *exclusive]
            if key in self._to_enable:  # It still holds its name if the change guard has blocked its disabling.
                candidates = [each for each in candidates if each != key]
            if holder := next((each for each in candidates if each and each not in self._unwanted), None):
                note = "its deletion is pending; roll back again once it is complete"
                self.add(key, None, target, note if holder == key else f"RecordSet {holder} now holds this name")
            elif key in self._to_enable:
                self.add(key, None, target)
            elif same and same.namespace == key.namespace and same not in self.to_disable:
                self.add(same, self._unwanted.pop(same), target)
            else:
                unused = key
                while unused in self._objects:
                    unused = unused._replace(name=f"{unused.name}-{self._plan.revision}")
                self.add(unused, None, target)
        for key, current in self._unwanted.items():
            self.add(key, current, None)
        return self._plan

    def add(self, key: ObjectKey, old: Content | None, new: Content | None, skip_reason: str = "") -> None:
        if old == new:
            return
        change = RecordChange(namespace=key.namespace, record_set=key.name, old=old, new=new)
        if skip_reason:
            self._plan.skipped.append(Step(change, skip_reason))
            return
        ref = {"name": self._key.name} if key.namespace == self._key.namespace else self._key._asdict()
        base: Manifest = {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": key._asdict()}
        exists = old is not None or key in self._to_enable
        base |= self._objects[key] if exists else {"spec": {"zoneRef": ref, "provider": self._zone["spec"]["provider"]}}
        kept = {name: value for name, value in base["spec"].items() if name not in CONTENT_FIELDS}
        record, owner = Record(base, self._domain), find_owner(base)
        restored = None
        if new:
            restored = replace(record, manifest=base | {"spec": kept | new}).with_disabled(False)
        elif key in self.to_disable:
            restored = record.with_disabled(True)
        note = f"{owner.name} may revert this" if owner else ""
        glue = self._glue.get((change.name, change.type))
        self._plan.steps.append(Step(change, note, glue.manifest["spec"] if glue else None))
        self._plan.writes.append(Change(record if exists else None, restored))


async def apply_rollback(client: Client, plan: RollbackPlan) -> list[Change]:
    """Write the RecordSets of a plan, as `apply_changes` does."""
    # Updates and deletions are adjacent, so that the change guard counts them together.
    first, late = split_phases(sorted(plan.writes, key=lambda each: each.old is not None))
    written = await apply_changes(client, first, FIELD_MANAGER)
    if late:
        # With the deletions, the wait outlasts a conflict with a record that is still giving up the hostname.
        created_or_deleted = [each for each in written if not each.old or not each.new]
        await wait_for_changes(client, created_or_deleted, REPLACEMENT_TIMEOUT_S)
    return written + await apply_changes(client, late, FIELD_MANAGER)
