"""Writes of generated RecordSets, and of RecordWithdrawals for the addresses removed from them.

A RecordWithdrawal tracks when a removed address has left DNS and is safe to reuse. Withdrawals are created first,
then RecordSets are applied, then orphans are deleted. Withdrawals are never updated or deleted here.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any, Final

import structlog

from controllers.api.condition import Reason
from controllers.api.endpoint import EndpointReason
from controllers.api.endpoint_group import (
    ENDPOINT_MANAGER,
    FROZEN_BY_ANNOTATION,
    LEAVING_ANNOTATION,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
    RELEASED,
    RETIREMENT_ANNOTATION,
    SELECTED_BY_ANNOTATION,
)
from controllers.api.group import HOSTED_ZONES, RECORD_SETS
from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSet, RecordSetSpec
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    MAX_WITHDRAWALS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    address_label,
)
from controllers.api.zone import Zone, has_duplicate_owner
from controllers.apps.endpoint.freezing import Annotations
from controllers.apps.endpoint.inputs import (
    RECORD_KEY_INDEX,
    EndpointInputs,
    absolute_name,
    accepted_reason,
    has_conflict,
    lost_conflict,
    record_key,
    waiting_for,
)
from controllers.apps.endpoint.plan import OPTIONAL_ANNOTATIONS, GeneratedRecordSet, HostnamePlan, Plans, find_orphans
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.names import hashed_name
from controllers.generated.writes import REJECTION_ERRORS, Admit, leave_to_api_server, write_generated
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import delete_unchanged, run_concurrently
from kube.client import Client
from kube.errors import AlreadyExists, Forbidden, Invalid, KubeError, NotFound
from kube.informer import Change
from kube.objects import ObjectKey, ObjectMeta, ObjectReference
from zonemodel.records import RecordType
from zonemodel.records.address import format_address

_log = structlog.get_logger(__name__)

OWNER_LABELS: Final = (MANAGED_BY_LABEL, OWNER_NAMESPACE_LABEL, OWNER_NAME_LABEL)
ACTIVE_REASONS: Final = (Reason.ACCEPTED, Reason.RECORD_SET_CONFLICT)
"""Accepted reasons of a RecordSet that owns its name or is waiting to take it over."""


@dataclass(frozen=True, slots=True)
class RetiredAddress:
    """An address that is being removed from a RecordSet."""

    record_set: RecordSet
    zone: Zone
    address: str


class AddressRetirer:
    """Creator of RecordWithdrawals for removed addresses. Create one for each leader term."""

    def __init__(self, context: AppContext) -> None:
        self._context = context
        self._uncached: dict[ObjectKey, set[ObjectKey]] = {}
        """Withdrawals not yet in the cache, by Zone. They are counted because exceeding a Zone's limit rejects all
        its withdrawals.
        """

    async def create_withdrawals(
        self, inputs: EndpointInputs, changes: Iterable[GeneratedRecordSet], removals: Iterable[RecordSet]
    ) -> None:
        """Create withdrawals for the pending changes. If this raises KubeError, the changes must not be applied."""
        for retired in self._find_retired(inputs, list(changes), list(removals)):
            await self._create_withdrawal(retired)

    def _find_retired(
        self, inputs: EndpointInputs, changes: Sequence[GeneratedRecordSet], removals: Sequence[RecordSet]
    ) -> Iterator[RetiredAddress]:
        """Yield the removed addresses. Names are compared in absolute form, so moving between Zones retires nothing."""
        updated = [each.existing for each in changes if each.existing is not None]
        zones = ((existing, inputs.zone_for(existing)) for existing in (*updated, *removals))
        retiring = [(each, zone) for each, zone in zones if zone and self._needs_withdrawal(inputs, each, zone)]
        if not retiring:
            return
        retained = {
            (self._name(each.key.namespace, each.spec), text) for each in changes for text in _addresses(each.spec)
        }
        removed_keys = {each.key for each in removals}
        affected_keys = {each.key for each in changes} | removed_keys
        for existing, zone in retiring:
            name = absolute_name(existing.spec.name, zone)
            # A RecordSet that waits for the name gets it only if this one goes.
            reasons = ACTIVE_REASONS if existing.key in removed_keys else (Reason.ACCEPTED,)
            remaining = self._find_remaining(existing, reasons, affected_keys)
            for address in _addresses(existing.spec):
                if (name, address) not in retained and address not in remaining:
                    yield RetiredAddress(existing, zone, address)

    def _name(self, namespace: str, spec: RecordSetSpec) -> str | None:
        zone = self._context.zones.get(spec.zone_ref.resolve_key(namespace))
        return absolute_name(spec.name, zone) if zone is not None else None

    def _find_remaining(
        self, existing: RecordSet, reasons: Sequence[Reason], affected_keys: Container[ObjectKey]
    ) -> set[str]:
        """Return the addresses of the other RecordSets with the same name and one of these Accepted `reasons`.

        Only the same Zone counts, because another Zone for the same domain may use different name servers.
        """
        found = self._context.record_sets.by_index(RECORD_KEY_INDEX, record_key(existing))
        others = (each for each in found if each.key not in affected_keys and not each.deleting)
        return {address for each in others if accepted_reason(each) in reasons for address in _addresses(each.spec)}

    def _needs_withdrawal(self, inputs: EndpointInputs, existing: RecordSet, zone: Zone) -> bool:
        """Return whether removed addresses need a withdrawal. On a terminating Zone, one would block deletion
        forever.
        """
        annotations = inputs.endpoint.meta.annotations if inputs.endpoint is not None else existing.meta.annotations
        if zone.deleting or not _wants_withdrawals(zone, annotations):
            return False
        return (
            self._supports_withdrawal(zone.spec.provider)
            and not lost_conflict(existing, self._context)
            and self._is_granted(existing, zone)
        )

    def _is_granted(self, existing: RecordSet, zone: Zone) -> bool:
        """Return whether the Zone grants the record. Ungranted records must not use up the Zone's withdrawal limit.

        If the endpoint's namespace has been deleted, assume that it had the grant.
        """
        owner = existing.meta.labels.get(OWNER_NAMESPACE_LABEL, "")
        for name in {existing.meta.namespace, owner} - {zone.meta.namespace}:
            namespace = self._context.namespaces.get(ObjectKey("", name))
            if namespace is None and name == existing.meta.namespace:
                return False
            labels = namespace.labels if namespace is not None else None
            spec = existing.spec
            if labels is not None and not self._context.evaluate_grant(zone, labels, spec.name, spec.type).accepted:
                return False
        return True

    def _supports_withdrawal(self, ref: ProviderRef) -> bool:
        provider = self._context.providers.get(ObjectKey("", ref.name))
        versions = provider.spec.versions if provider is not None else ()
        relevant = [each for each in versions if each.name == ref.version or each.storage]
        return bool(relevant) and all(each.record_withdrawal is not None for each in relevant)

    def observe_withdrawal(self, change: Change[RecordWithdrawal]) -> tuple[()]:
        """Record that a withdrawal has reached the cache. Enqueues nothing."""
        for claim in (change.old, change.new):
            if claim is not None:
                zone = claim.spec.zone_ref.resolve_key(claim.meta.namespace)
                self._uncached.get(zone, set()).discard(change.key)
        return ()

    async def _create_withdrawal(self, retired: RetiredAddress) -> None:
        """Create a withdrawal unless it is cached. One created earlier may have been deleted before reaching the
        cache.
        """
        claim = _withdrawal_manifest(retired)
        key = ObjectKey.parse(claim)
        context = self._context
        if context.withdrawals.get(key) is not None:
            return
        uncached = self._uncached.setdefault(retired.zone.key, set())
        if context.count_withdrawals(retired.zone.key) + len(uncached - {key}) >= MAX_WITHDRAWALS:
            self._warn(
                retired, f"Zone {retired.zone.key} has reached the limit of {MAX_WITHDRAWALS} RecordWithdrawals."
            )
            return
        uncached.add(key)
        try:
            await context.client.create(RECORD_WITHDRAWALS, claim)
        except AlreadyExists:
            return
        except (Invalid, Forbidden, NotFound) as error:
            uncached.discard(key)
            _log.warning("RecordWithdrawal rejected", key=str(key), message=error.message)
            self._warn(retired, "The API server rejected the RecordWithdrawal.")
        except KubeError:
            uncached.discard(key)
            raise

    def _warn(self, retired: RetiredAddress, detail: str) -> None:
        self._context.recorder.event(
            ObjectReference.from_meta(RECORD_SETS, retired.record_set.meta),
            EventType.WARNING,
            "EndpointWithdrawalNotClaimed",
            f"Removal of {retired.address} from DNS will not be verified: {detail}",
        )


def _wants_withdrawals(zone: Zone, endpoint_annotations: Mapping[str, str]) -> bool:
    """Return whether the Zone and the endpoint ask for withdrawals. Either one can refuse them."""
    choices = (zone.meta.annotations.get(RETIREMENT_ANNOTATION), endpoint_annotations.get(RETIREMENT_ANNOTATION))
    if "disabled" in choices:
        return False
    # Each withdrawal must be deleted by hand. In a hosted zone, Programmed already shows that a removal is served.
    is_default = zone.spec.provider.name != HOSTED_ZONES.group
    return is_default or "enabled" in choices


def _addresses(spec: RecordSetSpec) -> list[str]:
    found = [*(spec.a.addresses if spec.a is not None else ()), *(spec.aaaa.addresses if spec.aaaa is not None else ())]
    return [format_address(each) for each in found]


def _withdrawal_manifest(retired: RetiredAddress) -> dict[str, Any]:
    existing, zone = retired.record_set, retired.zone
    name = hashed_name(
        f"withdrawal-{existing.spec.name.replace('*', 'any').replace('@', 'apex').replace('_', 'x')}",
        (str(zone.key), zone.spec.domain_name, existing.spec.name, retired.address),
    )
    return {
        "apiVersion": RECORD_WITHDRAWALS.api_version,
        "kind": RECORD_WITHDRAWALS.kind,
        "metadata": {
            "namespace": existing.meta.namespace,
            "name": name,
            "labels": {
                **{label: existing.meta.labels[label] for label in OWNER_LABELS},
                ADDRESS_LABEL: address_label(retired.address),
            },
        },
        "spec": {
            "zoneRef": {"namespace": zone.meta.namespace, "name": zone.meta.name},
            "provider": zone.spec.provider.dump(),
            "name": existing.spec.name,
            "address": retired.address,
        },
    }


class RecordSetWriter:
    """Writer that applies hostname plans. Create one for each leader term."""

    def __init__(self, client: Client, retirement: AddressRetirer, admit: Admit = leave_to_api_server) -> None:
        self._admit = admit
        self._client = client
        self._retirement = retirement

    async def apply(self, inputs: EndpointInputs, plans: Plans) -> tuple[Plans, bool]:
        """Apply the plans and delete orphaned RecordSets.

        Returns the plans with API rejections recorded as failures, and whether a write to a previous Zone was
        rejected. Raises KubeError for retryable errors.
        """
        after = {hostname: list(each) for hostname, each in plans.items()}
        plans = {hostname: each for hostname, each in plans.items() if inputs.is_writer(hostname)}
        to_delete = list(find_orphans(inputs, plans))
        own = list(chain.from_iterable(plans.values()))
        desired = [each for plan in own for each in plan.desired]
        previous = _retained([each for plan in own for each in plan.previous], to_delete)
        await self._retirement.create_withdrawals(inputs, [*desired, *previous], to_delete)

        async def apply_all(hostname: str) -> None:
            after[hostname] = [await self._apply_hostname(plan) for plan in plans[hostname]]

        outdated = dict.fromkeys(plan.hostname for plan in own if not all(each.up_to_date for each in plan.desired))
        await run_concurrently(map(apply_all, outdated))
        rejected: list[GeneratedRecordSet] = []
        await run_concurrently(self._apply_previous(each, rejected) for each in previous if not each.up_to_date)
        await run_concurrently(
            self._delete_together(each, inputs, after) for each in _by_name(find_orphans(inputs, after))
        )
        return after, bool(rejected)

    async def annotate(self, changes: Iterable[tuple[RecordSet, Annotations]]) -> bool:
        """Change only the annotations of RecordSets. Return whether any was rejected. Raises KubeError if retryable."""
        rejected = []

        async def patch(meta: ObjectMeta, annotations: Annotations) -> None:
            body = {"metadata": {"uid": meta.uid, "annotations": dict(annotations)}}
            try:
                await self._client.patch_merge(RECORD_SETS, body, **meta.key._asdict(), field_manager=ENDPOINT_MANAGER)
            except NotFound:
                return
            except REJECTION_ERRORS as error:
                _log.warning("RecordSet annotations rejected", record_set=str(meta.key), message=error.message)
                rejected.append(meta.key)

        await run_concurrently(patch(existing.meta, annotations) for existing, annotations in changes)
        return bool(rejected)

    async def _delete_together(self, record_sets: Sequence[RecordSet], inputs: EndpointInputs, plans: Plans) -> None:
        """Delete RecordSets that have the same name in one Zone.

        If another request waits for the name, or a second cluster may still need it, announce all deletions first. The
        core controller then passes them on together. The announcement causes another reconcile, which deletes them.
        It also tells a provider that retains the records whether their source has given them up.
        """
        own = {each.key for each in record_sets}
        has_successor = any(each.key not in own for each in waiting_for(record_sets[0], inputs.context))
        must_go_together = has_successor or has_duplicate_owner(inputs.zone_for(record_sets[0]))
        held = [each for each in record_sets if not has_conflict(each)]
        is_released = all(_releases_records(each, inputs, plans, has_successor=has_successor) for each in record_sets)
        value = RELEASED if is_released else "true"
        unannounced = [each for each in held if each.meta.annotations.get(LEAVING_ANNOTATION) != value]
        # The source may have returned without an address since a release was announced.
        is_outdated = any(LEAVING_ANNOTATION in each.meta.annotations for each in unannounced)
        if unannounced and (is_released or is_outdated or (must_go_together and len(held) > 1)):
            await run_concurrently(self._announce_deletion(each, value) for each in unannounced)
        else:
            await run_concurrently(map(self._delete, record_sets))

    async def _announce_deletion(self, existing: RecordSet, value: str) -> None:
        meta = existing.meta
        patch = {"metadata": {"uid": meta.uid, "annotations": {LEAVING_ANNOTATION: value}}}
        try:
            await self._client.patch_merge(RECORD_SETS, patch, namespace=meta.namespace, name=meta.name)
        except REJECTION_ERRORS:
            await self._delete(existing)  # A RecordSet that cannot be edited must not stay published.

    async def _apply_previous(self, previous: GeneratedRecordSet, rejected: list[GeneratedRecordSet]) -> None:
        """Update a RecordSet in a previous Zone. A rejection does not affect the hostname's status."""
        try:
            await self._apply(previous)
        except REJECTION_ERRORS as error:
            _log.warning("RecordSet in previous zone rejected", record_set=str(previous.key), message=error.message)
            rejected.append(previous)

    async def _apply_hostname(self, plan: HostnamePlan) -> HostnamePlan:
        for record_set in plan.desired:
            if record_set.up_to_date or (record_set.existing is not None and record_set.existing.deleting):
                continue  # A terminating RecordSet is recreated after it is gone.
            try:
                await self._apply(record_set)
            except REJECTION_ERRORS as error:
                plan = plan.with_failure(EndpointReason.RECORD_SET_REJECTED, _rejection_message(record_set, error))
        return plan

    async def _apply(self, desired: GeneratedRecordSet) -> None:
        manifest = desired.manifest()
        await self._admit(RECORD_SETS, manifest)
        optional = (*OPTIONAL_ANNOTATIONS, SELECTED_BY_ANNOTATION, FROZEN_BY_ANNOTATION)
        await write_generated(self._client, RECORD_SETS, manifest, desired.existing, optional)

    async def _delete(self, existing: RecordSet) -> None:
        """Delete a RecordSet unless it has changed since its ownership was checked."""
        if await delete_unchanged(self._client, RECORD_SETS, existing.meta):
            _log.info("orphaned RecordSet deleted", record_set=str(existing.key))


def _releases_records(existing: RecordSet, inputs: EndpointInputs, plans: Plans, *, has_successor: bool) -> bool:
    """Return whether the sources have given up a RecordSet's records, and its provider needs to know that."""
    zone = inputs.zone_for(existing)
    if zone is None or zone.deleting:
        return False
    parameters, version = inputs.parameters_of(zone), inputs.provider_version(zone.spec.provider)
    # A provider that sees no replacements could not tell when the hostname's registry entries may go.
    sees_replacements = version is not None and version.zone_unit.atomic_replacement
    cleans_registry = bool(parameters.get("importRegistries")) and not sees_replacements and not has_successor
    retains_records = parameters.get("recordDeletionPolicy") == "Retain"
    if not retains_records and not cleans_registry:
        return False
    hostname = absolute_name(existing.spec.name, zone)
    if retains_records and _is_dropped_family(existing, plans.get(hostname, ()), inputs):
        return True
    return not inputs.is_requested(hostname)


def _is_dropped_family(existing: RecordSet, plans: Sequence[HostnamePlan], inputs: EndpointInputs) -> bool:
    """Return whether a source keeps its hostname through the other address family.

    When that source leaves, no RecordSet remains that could release the family that it has dropped.
    """
    for kept in filter(None, (each.existing for plan in plans for each in plan.desired)):
        is_other_family = {existing.spec.type, kept.spec.type} == {RecordType.A, RecordType.AAAA}
        if is_other_family and record_key(kept) == record_key(existing) and inputs.is_published(kept):
            return True
    return False


def _by_name(record_sets: Iterable[RecordSet]) -> list[list[RecordSet]]:
    groups = defaultdict(list)
    for each in record_sets:
        groups[record_key(each)].append(each)
    return list(groups.values())


def _retained(previous: Iterable[GeneratedRecordSet], to_delete: Iterable[RecordSet]) -> list[GeneratedRecordSet]:
    gone = {each.key for each in to_delete}
    return [each for each in previous if each.key not in gone and (each.existing is None or not each.existing.deleting)]


def _rejection_message(desired: GeneratedRecordSet, error: KubeError) -> str:
    causes: Iterable[str] = (f"{each.field}: {each.message}" for each in error.causes[:3])
    return f"RecordSet {desired.key} was rejected: {'; '.join(causes) or error.message}"
