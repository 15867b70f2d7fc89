"""Planning the manifests of a directory: those of Zones, classes and other objects, and the validation of RecordSets.

`fields.py` decides which fields of a stored object to write. A sync deletes none of these objects.
"""

import copy
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Final, override

from controllers.api.condition import ConditionStatus
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, SECRETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from dns_api.operations.change.action import current_action
from dns_api.operations.change.diff import Row, Section
from dns_api.operations.change.manifests import ApplyOptions, Write, apply_documents, overlay
from dns_api.operations.change.proposal import Effect, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, is_served
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.change.writes import read_effects
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import find_owner
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.sync.fields import NO_DIGEST, compare_fields, content_of, digest_fields
from dns_api.operations.sync.state import FIELD_MANAGER, State
from dns_api.standalone.patch.merge_patch import merge_patch
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.documents import Document, DocumentError, select_definitions
from lib.kube.errors import Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

if TYPE_CHECKING:
    from dns_api.operations.plan.simulated_apply import DryRun

_SIMULATED: Final = (NAMESPACES, PROVIDERS, ZONE_CLASSES, ZONES)
_RECREATED: Final = (NAMESPACES, ZONE_CLASSES, ZONES)
"""The kinds that the records need. Any other object, such as a revoked update key, stays deleted."""


@dataclass(frozen=True, slots=True)
class Declared:
    """A manifest with its namespace, and the stored object.

    Attributes:
        is_readable: Whether the user may get the stored object.
        patch: The merge patch for `live`. Without a stored object, the manifest is applied instead.
    """

    document: Document
    ref: ResourceRef
    live: Manifest | None
    is_readable: bool = True
    patch: Manifest = field(default_factory=dict)

    @property
    def key(self) -> ObjectKey:
        return ObjectKey.parse(self.document.content)

    @property
    def subject(self) -> str:
        """What the object's lines in the SyncState start with."""
        return f"{self.ref.api_version} {self.ref.kind} {self.key.namespace}/{self.key.name}"

    @override
    def __str__(self) -> str:
        return f"{self.ref.kind} {self.key}"


@dataclass(frozen=True, slots=True)
class ApplyObjects(Step):
    """Apply manifests. `writes` has the result of each, and `zone_effects` what that means for the zones."""

    declared: Sequence[Declared]
    writes: Sequence[Write]
    zone_effects: Sequence[Effect] = ()
    new_namespaces: frozenset[str] = frozenset()

    @property
    @override
    def is_empty(self) -> bool:
        return not self.declared

    def _list_changed(self) -> Iterator[tuple[Declared, list[Row]]]:
        for declared, write in zip(self.declared, self.writes, strict=True):
            if rows := list(_compare(declared, write)):
                yield declared, rows

    @override
    def deeds(self) -> Sequence[Deed]:
        changed = (each for each, _ in self._list_changed())
        return [Deed(Verb.SAVE if each.live or not each.is_readable else Verb.CREATE, str(each)) for each in changed]

    @override
    def effects(self) -> Sequence[Effect]:
        return self.zone_effects

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(rows, each.document.location) for each, rows in self._list_changed()]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [each.manifest for each in self.writes if each.ref != SECRETS]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await _apply(client, [each for each in self.declared if each.key.namespace not in self.new_namespaces], True)
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait | None:
        applied = await _apply(context.client, self.declared, False)
        zones = [each.manifest for each in applied if each.ref == ZONES]
        return as_wait(partial(wait_for, context.client, ZONES, zones, is_served)) if zones else None


async def _apply(client: Client, declared: Sequence[Declared], is_dry_run: bool) -> list[Write]:
    """Write the objects in the order of their dependencies."""
    options, writes = ApplyOptions("", dry_run=is_dry_run, force=True), []
    for each in sorted(declared, key=lambda each: each.document.stage):
        if each.live:
            writes.append(Write(each.ref, each.live, await _patch(client, each, each.live, is_dry_run)))
            continue
        async for result in apply_documents(client, [copy.deepcopy(each.document)], options):
            if isinstance(result, DocumentError):
                raise CommandError(str(result))
            writes.append(result.write)
    return writes


async def _patch(client: Client, declared: Declared, live: Manifest, is_dry_run: bool) -> Manifest:
    patch = declared.patch
    if declared.ref in (ZONES, ZONE_CLASSES) and "spec" in patch and not is_dry_run:
        stamp = current_action().stamp_patch({}, live["metadata"]["generation"], FIELD_MANAGER)
        patch = overlay(patch, stamp)
    return await client.patch_merge(declared.ref, patch, **declared.key._asdict(), dry_run=is_dry_run)


def _compare(declared: Declared, write: Write) -> Iterator[Row]:
    from controllers.core.preview.zone_diff import diff_fields  # Slow to import.

    if declared.ref == SECRETS or not declared.is_readable:
        yield Row(str(declared), "", (), (), ["its content is not shown"])
        return
    changes = list(diff_fields(content_of(write.old or {}), content_of(write.manifest)))
    for change in changes:
        old, new = ([] if each is None else [json.dumps(each)] for each in (change.before, change.after))
        yield Row(f"{declared} {change.field}", "", old, new)
    if not changes and write.old is None:
        yield Row(declared.ref.kind, "", (), [str(declared.key)])


@dataclass(slots=True)
class ObjectPlan:
    """What a sync does with the manifests of a directory.

    Attributes:
        applied: The manifests to apply, each with its result.
        zones: The declared Zones as they will be stored. `classes` has the same for the ZoneClasses that change.
        record_sets: The RecordSet manifests, with the defaults of the API server.
        differing: The objects that a sync takes over although they differ from their manifests.
        unchecked: The objects that the user may not read.
        abandoned: A leftover for each object that still exists although its manifest has left the directory.
    """

    applied: list[tuple[Declared, Write]] = field(default_factory=list)
    zones: dict[ObjectKey, Manifest] = field(default_factory=dict)
    classes: dict[ObjectKey, Manifest] = field(default_factory=dict)
    record_sets: list[Document] = field(default_factory=list)
    digests: dict[str, str] = field(default_factory=dict)
    differing: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)
    leftovers: list[CommandError] = field(default_factory=list)
    abandoned: dict[tuple[ResourceRef, ObjectKey], CommandError] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)

    def list_written(self, ref: ResourceRef) -> dict[ObjectKey, Write]:
        return {declared.key: write for declared, write in self.applied if declared.ref == ref}

    @property
    def new_namespaces(self) -> frozenset[str]:
        return frozenset(key.name for key, write in self.list_written(NAMESPACES).items() if write.old is None)

    async def build_steps(self, reader: Reader) -> list[Step]:
        """Return the step for the Namespaces, which all others may need, and the step for the rest."""
        steps: list[Step] = []
        for is_namespace in (True, False):
            applied = [each for each in self.applied if (each[0].ref == NAMESPACES) is is_namespace]
            writes = [write for _, write in applied]
            effects = (
                await read_effects(reader, writes) if any(each.ref in (ZONES, ZONE_CLASSES) for each in writes) else ()
            )
            steps.append(ApplyObjects([each for each, _ in applied], writes, effects, self.new_namespaces))
        return steps


async def plan_objects(
    reader: Reader, documents: Sequence[Document], state: State, *, overwrite: bool, is_dry_run: bool
) -> ObjectPlan:
    """Validate the manifests, and decide which to apply. Raises KubeError."""
    documents, conflicts = select_definitions(documents, reader.namespace)
    plan, discovery, pending = ObjectPlan(errors=list(map(str, conflicts))), Discovery(reader.client), list[Declared]()
    record_sets = [
        each for each in documents if each.kind == RECORD_SETS.kind and each.api_version == RECORD_SETS.api_version
    ]
    locations, synced = {each.location for each in record_sets}, _group_digests(state)
    for document in (each for each in documents if each.location not in locations):
        try:
            declared = await _read_live(reader, discovery, document)
        except (ResourceNotServed, CommandError) as error:
            plan.errors.append(f"{document.location}: {error}")
            continue
        digests = digest_fields(declared.document.content)
        plan.digests |= {f"{declared.subject} {path}": each for path, each in ({"[]": NO_DIGEST} | digests).items()}
        if declared.ref == ZONES and declared.live:
            plan.zones[declared.key] = declared.live
        last = synced.pop(declared.subject, None)
        if written := _decide(plan, declared, last, overwrite=overwrite, is_dry_run=is_dry_run):
            pending.append(written)
    if pending or record_sets:
        await _simulate(reader, plan, pending, record_sets)
    plan.abandoned = await _find_abandoned(reader.client, discovery, list(synced))
    return plan


def _group_digests(state: State) -> dict[str, dict[str, str]]:
    """Return the digests of each object's fields. The empty path is there for an object that declares no field."""
    by_object: dict[str, dict[str, str]] = {}
    for line, digest in state.digests.items():
        subject, _, path = line.partition(" [")
        by_object.setdefault(subject, {}).update({} if path == "]" else {f"[{path}": digest})
    return by_object


async def _read_live(reader: Reader, discovery: Discovery, document: Document) -> Declared:
    known = (
        each
        for each in (*_SIMULATED, SECRETS)
        if (each.api_version, each.kind) == (document.api_version, document.kind)
    )
    ref = next(known, None) or await discovery.resolve_kind(document.api_version, document.kind)
    document = copy.deepcopy(document)
    if problem := ApplyOptions(reader.namespace).resolve_namespace(ref, document.content["metadata"]):
        raise CommandError(problem)
    try:
        return Declared(document, ref, await reader.client.get(ref, **ObjectKey.parse(document.content)._asdict()))
    except NotFound:
        return Declared(document, ref, None)
    except Forbidden:
        return Declared(document, ref, None, is_readable=False)


def _decide(
    plan: ObjectPlan, declared: Declared, last: Mapping[str, str] | None, *, overwrite: bool, is_dry_run: bool
) -> Declared | None:
    """Return a manifest with its patch if it is to be written, and note in `plan` what stays different.

    `last` has the digests of its fields at the last sync.
    """
    content, location = declared.document.content, declared.document.location
    is_unchanged, is_secret = last == digest_fields(content), declared.ref == SECRETS
    if not declared.is_readable:
        if is_unchanged and is_secret and is_dry_run:
            plan.unchecked.append(str(declared))
        return None if is_unchanged and (is_dry_run or not is_secret) else declared
    if declared.live is None:
        if not is_unchanged or overwrite or declared.ref in _RECREATED:
            return declared
        plan.leftovers.append(
            CommandError(f"{declared} was deleted, and stays so", f"remove {location}, or use --overwrite")
        )
        return None
    fields = compare_fields(content, declared.live, last or {}, overwrite=overwrite)
    if fields.edited:
        problem = f"{declared} was changed in {', '.join(fields.edited)}, and stays so"
        plan.leftovers.append(CommandError(problem, f"commit that to {location}, or use --overwrite"))
    if fields.patch and (owner := find_owner(declared.live)):
        plan.errors.append(f"{location}: {declared} is managed by {owner.name}; {owner.hint}")
    if fields.patch and last is None:
        plan.differing.append(str(declared))
    return replace(declared, patch=fields.patch) if fields.patch else None


def _as_patched(declared: Declared) -> Document:
    """Return a manifest of the object as its patch leaves it."""
    if declared.live is None:
        return declared.document
    given, patched = declared.document.content, merge_patch(content_of(declared.live), declared.patch)
    metadata = {name: given["metadata"][name] for name in ("name", "namespace") if name in given["metadata"]}
    type_meta = {name: given[name] for name in ("apiVersion", "kind")}
    return replace(declared.document, content=type_meta | patched | {"metadata": patched["metadata"] | metadata})


def _only_removals(patch: Manifest) -> Manifest:
    inner = {name: _only_removals(each) if isinstance(each, dict) else each for name, each in patch.items()}
    return {name: each for name, each in inner.items() if each is None or (isinstance(each, dict) and each)}


async def _simulate(
    reader: Reader, plan: ObjectPlan, pending: Sequence[Declared], record_sets: Sequence[Document]
) -> None:
    """Validate manifests without the API server, which would need the right to write, and add them to `plan`."""
    from dns_api.operations.plan.simulated_apply import DryRun  # Slow to import, and zone files need neither.
    from dns_api.operations.plan.visible_objects import list_visible_objects

    documents = [*(_as_patched(each) for each in pending if each.ref in _SIMULATED and each.is_readable), *record_sets]
    named = (each.content["metadata"].get("namespace") for each in documents)
    has_zones = any(each.ref in (ZONES, ZONE_CLASSES) for each in pending)
    kinds = (*_SIMULATED, ZONE_UNITS) if has_zones else _SIMULATED
    objects = await list_visible_objects(reader.client, [reader.namespace, *filter(None, named)], kinds)
    for each in (each for each in pending if each.live and each.key in objects.get(each.ref, ())):
        # The simulation applies manifests, which would leave the fields that another field manager has set.
        objects[each.ref][each.key] = merge_patch(objects[each.ref][each.key], _only_removals(each.patch))
    options = ApplyOptions(reader.namespace, dry_run=True, force=True)
    dry_run = DryRun(objects, options, format_now(), is_filtered=not await reader.can_list_all(ZONES))
    plan.errors += (str(each) for each in await dry_run.run(documents) if isinstance(each, DocumentError))

    for declared in pending:
        write = dry_run.writes.get((declared.ref, declared.key))
        patched = merge_patch(declared.live, declared.patch) if declared.live else declared.document.content
        plan.applied.append((declared, Write(declared.ref, declared.live, write.manifest if write else patched)))
    plan.zones |= {key: each.manifest for key, each in plan.list_written(ZONES).items()}
    plan.classes = {key: each.manifest for key, each in plan.list_written(ZONE_CLASSES).items()}
    for document in record_sets:
        identity = document.identity(reader.namespace)
        if write := dry_run.writes.get((RECORD_SETS, ObjectKey(identity.namespace, identity.name))):
            metadata = document.content["metadata"] | {"namespace": identity.namespace}
            content = document.content | {"metadata": metadata, "spec": write.manifest["spec"]}
            plan.record_sets.append(replace(document, content={k: v for k, v in content.items() if k != "status"}))
    if has_zones:
        plan.errors += _find_refused_zones(dry_run, {each.key: each for each in pending if each.ref == ZONES})


def _find_refused_zones(dry_run: DryRun, zones: Mapping[ObjectKey, Declared]) -> Iterator[str]:
    """Yield an error for each written Zone that the manager would not accept, as far as the user can see its class."""
    from controllers.core.preview.zone_diff import make_plan

    after = dry_run.after
    judged = [
        key
        for key, zone in after.zones.items()
        if key in zones
        and ObjectKey("", zone.spec.zone_class_ref.resolve_key(key.namespace).namespace) in after.namespaces
    ]
    for diff in make_plan(dry_run.before, after, named_zones=judged).zones:
        if diff.key in judged and diff.result and diff.result.status is not ConditionStatus.TRUE:
            yield f"{zones[diff.key].document.location}: Zone {diff.key} would be refused: {diff.result.message}"


async def _find_abandoned(
    client: Client, discovery: Discovery, subjects: Sequence[str]
) -> dict[tuple[ResourceRef, ObjectKey], CommandError]:
    found = {}
    for subject in subjects:
        api_version, kind, path = subject.split(" ", 2)
        key = ObjectKey(*path.split("/", 1))
        with suppress(NotFound, ResourceNotServed):
            ref = await discovery.resolve_kind(api_version, kind)
            with suppress(Forbidden):
                await client.get(ref, **key._asdict())
            command = f"dns-api delete {ref.plural} {key.name} -n {key.namespace or 'default'}"
            if ref == ZONES:
                command = format_zone_deletion(key)
            problem = f"{kind} {key} stays, although its manifest is gone"
            found[ref, key] = CommandError(problem, f"to delete it, run `{command}`")
    return found


def format_zone_deletion(zone: ObjectKey) -> str:
    return f"dns-api zone delete {zone}"
