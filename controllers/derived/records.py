"""The one writer of derived records. `controllers.api.derived` describes them.

A controller reads what its source Zone has accepted from the ZoneUnits, and describes the result as DerivedRecords.
`plan_derived` compares them with the RecordSets that it wrote earlier, and `apply_derived` writes the difference.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from controllers.api.condition import Reason
from controllers.api.derived import TENANT_LABEL, Derivation, derivation_of, source_of, tenant_of
from controllers.api.group import API_VERSION, RECORD_SETS
from controllers.api.record_set import RecordSet, RecordSetSpec, accepted_reason
from controllers.api.translation import restate
from controllers.derived.writes import REJECTION_ERRORS, write_generated
from controllers.runtime.writes import delete_unchanged, run_concurrently
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType

type RecordKey = tuple[str, RecordType]
"""A relative name and a type."""


@dataclass(frozen=True, slots=True)
class DerivedRecord:
    """A record set that should exist in `zone`.

    Attributes:
        name: The object name, if the RecordSet must be created.
        tenant: The namespace whose record the source is.
        source: The name of the source Zone, if the derivation records it.
        owner: An owner reference, which makes the RecordSet go when that object does.
        annotations: Further annotations. One whose value is None must be absent.
    """

    derivation: Derivation
    zone: ObjectKey
    name: str
    spec: RecordSetSpec
    tenant: str
    source: str | None = None
    owner: Mapping[str, Any] | None = None
    annotations: Mapping[str, str | None] = field(default_factory=dict)

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.zone.namespace if self.derivation.is_stored_with_zone else self.tenant, self.name)

    def as_edit_of(self, existing: RecordSet) -> DerivedRecord | None:
        """Return this record as an edit of a RecordSet with the same name and type, or None if it needs a new one.

        Only a new RecordSet is checked against the records of other tenants, so one must never change its tenant.
        """
        if existing.spec.zone_ref.resolve_key(existing.meta.namespace) != self.zone:
            return None
        if tenant_of(existing) != self.tenant:
            return None
        if existing.spec.provider == self.spec.provider:
            return self
        if accepted_reason(existing) == Reason.PROVIDER_MISMATCH:
            return None  # The Zone has not moved, but was created again.
        spec = restate(self.spec, existing.spec)
        return replace(self, spec=spec) if spec is not None else None

    def is_current(self, existing: RecordSet) -> bool:
        has_owner = self.owner is None or self.owner["uid"] in existing.meta.owner_uids
        has_origin = existing.meta.labels.get(TENANT_LABEL) == self.tenant and source_of(existing) == self.source
        is_annotated = all(existing.meta.annotations.get(name) == value for name, value in self.annotations.items())
        return has_owner and has_origin and is_annotated and existing.spec == self.spec

    def manifest(self, key: ObjectKey) -> dict[str, Any]:
        label, value = self.derivation.label
        metadata: dict[str, Any] = {**key._asdict(), "labels": {label: value, TENANT_LABEL: self.tenant}}
        annotations: dict[str, str | None] = {name: text for name, text in self.annotations.items() if text is not None}
        if self.derivation.source_annotation is not None:
            annotations[self.derivation.source_annotation] = self.source
        if annotations:
            metadata["annotations"] = annotations
        if self.owner is not None:
            metadata["ownerReferences"] = [self.owner]
        return {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": self.spec.dump()}


@dataclass(frozen=True, slots=True)
class DerivedWrite:
    """A record to write. `existing` is its outdated RecordSet, if there is one."""

    record: DerivedRecord
    existing: RecordSet | None

    @property
    def key(self) -> ObjectKey:
        return self.record.key if self.existing is None else self.existing.key


@dataclass(frozen=True, slots=True)
class DerivedPlan:
    """The RecordSets to write and delete, and a message for each record set that cannot be derived."""

    writes: list[DerivedWrite] = field(default_factory=list)
    deletions: list[RecordSet] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


def plan_derived(
    derivation: Derivation,
    desired: Iterable[DerivedRecord],
    record_sets: Iterable[RecordSet],
    undecided: Collection[RecordKey] = (),
) -> DerivedPlan:
    """Plan the changes that make the derived ones among `record_sets` match `desired`. Those at `undecided` stay."""
    remaining: dict[RecordKey, list[RecordSet]] = defaultdict(list)
    for each in record_sets:
        if derivation_of(each) is derivation and not each.deleting:
            remaining[each.spec.name, each.spec.type].append(each)
    plan = DerivedPlan()
    for record in desired:
        candidates = remaining[record.spec.name, record.spec.type]
        write = _match(record, candidates)
        if write.existing is not None:
            candidates.remove(write.existing)
        if write.existing is None or not write.record.is_current(write.existing):
            plan.writes.append(write)
    for key, unwanted in remaining.items():
        if key not in undecided:
            plan.deletions.extend(unwanted)
    return plan


def _match(record: DerivedRecord, candidates: Collection[RecordSet]) -> DerivedWrite:
    for existing in candidates:
        if (edit := record.as_edit_of(existing)) is not None:
            return DerivedWrite(edit, existing)
    # Waiting for the object name to become free would leave a gap.
    if any(each.key == record.key and each.spec.provider != record.spec.provider for each in candidates):
        record = replace(record, name=f"{record.name}-moved")
    return DerivedWrite(record, None)


def plan_removal(derivations: Collection[Derivation], record_sets: Iterable[RecordSet]) -> DerivedPlan:
    """Plan the deletion of those `record_sets` that have one of the `derivations`."""
    return DerivedPlan(
        deletions=[each for each in record_sets if derivation_of(each) in derivations and not each.deleting]
    )


async def apply_derived(
    client: Client,
    plan: DerivedPlan,
    find: Callable[[ObjectKey], RecordSet | None],
    on_refusal: Callable[[ObjectKey], None] = lambda _: None,
) -> list[str]:
    """Carry out a plan, and return a message for each write that was refused. `find` looks up any RecordSet.

    Raises:
        KubeError: A request failed and can be retried.
    """
    rejections: list[str] = []

    async def write(change: DerivedWrite) -> None:
        record, key = change.record, change.key
        occupant = find(key)
        if change.existing is None and occupant is not None:  # A predecessor is re-created after it is gone.
            if derivation_of(occupant) is not record.derivation:
                rejections.append(f"RecordSet {key} has the name of a derived record. Delete it or use another name.")
                on_refusal(key)
            return
        try:
            manifest, manager = record.manifest(key), record.derivation.manager
            await write_generated(client, RECORD_SETS, manifest, change.existing, record.annotations, manager)
        except REJECTION_ERRORS as error:
            subject = f"{record.spec.type} at {record.spec.name} of namespace {record.tenant}"
            rejections.append(f"{subject} cannot be written to Zone {record.zone}: {error.message}")
            on_refusal(key)

    async def delete(record_set: RecordSet) -> None:
        await delete_unchanged(client, RECORD_SETS, record_set.meta)

    # Replacements exist before their predecessors go, so that a provider can swap them in one step.
    await run_concurrently(map(write, plan.writes))
    await run_concurrently(map(delete, plan.deletions))
    return rejections
