"""Create, update and delete a hostname's RecordSets, as a `Decision` requires."""

from collections.abc import Awaitable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby

import structlog

from controllers.api.endpoint import EndpointReason
from controllers.api.endpoint_group import (
    ENDPOINT_MANAGER,
    FROZEN_BY_ANNOTATION,
    LEAVING_ANNOTATION,
    RELEASED,
    SELECTED_BY_ANNOTATION,
)
from controllers.api.group import RECORD_SETS
from controllers.api.record_set import RecordSet
from controllers.api.zone import has_duplicate_owner
from controllers.apps.endpoint.freezing import Annotations, find_outdated_annotations
from controllers.apps.endpoint.inputs import HostnameInputs, has_conflict, record_key, waiting_for
from controllers.apps.endpoint.plan import OPTIONAL_ANNOTATIONS, GeneratedRecordSet, HostnamePlan, Plans
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.retirement import AddressRetirer
from controllers.derived.writes import REJECTION_ERRORS, Admit, leave_to_api_server, write_generated
from controllers.runtime.writes import delete_unchanged, run_concurrently
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.records import RecordType

_log = structlog.get_logger(__name__)


class RecordSetWriter:
    """Writer that applies hostname plans. Create one for each leader term."""

    def __init__(self, client: Client, retirement: AddressRetirer, admit: Admit = leave_to_api_server) -> None:
        self._admit = admit
        self._client = client
        self._retirement = retirement

    async def apply(self, decision: Decision) -> tuple[Decision, bool]:
        """Create RecordWithdrawals, write the planned RecordSets, and then delete the RecordSets that no rule keeps.

        Returns the decision, in which a plan is marked as failed if one of its RecordSets was rejected. The second
        result is whether any other write was rejected: an annotation, or a RecordSet in a Zone that the hostname is
        leaving. Raises KubeError for retryable errors.
        """
        desired = [each for plan in decision.plans for each in plan.desired]
        previous = decision.previous
        await self._retirement.create_withdrawals(decision.inputs, [*desired, *previous], decision.deleted)
        # If a write is rejected, its plan is marked as failed. `decision.deleted` is computed from the new plans, so an
        # old RecordSet is not deleted when its replacement could not be written.
        decision = replace(decision, plans=[await self._apply_plan(each) for each in decision.plans])
        accepted = [await _try_write(each.key, self._apply(each)) for each in previous if not each.up_to_date]
        for _, in_zone in groupby(sorted(decision.deleted, key=record_key), key=record_key):
            await self._delete_together(list(in_zone), decision.inputs, decision.plans)
        for existing, values in find_outdated_annotations(decision.plans, decision.frozen.values()):
            accepted.append(await _try_write(existing.key, self._annotate(existing.meta, values)))
        return decision, not all(accepted)

    async def _annotate(self, meta: ObjectMeta, annotations: Annotations) -> None:
        body = {"metadata": {"uid": meta.uid, "annotations": dict(annotations)}}
        with suppress(NotFound):
            await self._client.patch_merge(RECORD_SETS, body, **meta.key._asdict(), field_manager=ENDPOINT_MANAGER)

    async def _delete_together(self, record_sets: Sequence[RecordSet], inputs: HostnameInputs, plans: Plans) -> None:
        """Delete the RecordSets that have one name in one Zone, or first announce their deletion with an annotation.

        Each RecordSet is deleted by a separate API request. Suppose that `shop` gives up the A and AAAA records of
        `www`, while `blog` waits for the name. If the provider has `atomicReplacement`, the leaving annotation on both
        RecordSets lets the core controller hand over both types together. The deletions are also announced if a second
        cluster with the same owner ID may still need the name.

        The annotation has the value `released` if the provider needs to know that the sources have given up the
        records. Writing the annotation causes another reconcile, which deletes the RecordSets.
        """
        own = {each.key for each in record_sets}
        has_successor = any(each.key not in own for each in waiting_for(record_sets[0], inputs.context))
        must_go_together = has_successor or has_duplicate_owner(inputs.zone_for(record_sets[0]))
        without_conflict = [each for each in record_sets if not has_conflict(each)]
        is_released = all(_releases_records(each, inputs, plans, has_successor=has_successor) for each in record_sets)
        value = RELEASED if is_released else "true"
        unannounced = [each for each in without_conflict if each.meta.annotations.get(LEAVING_ANNOTATION) != value]
        # An earlier reconcile may have written `released`, and the source may have come back since, still without an
        # address. Correct the annotation before deleting, so that the hostname is not released.
        is_outdated = any(LEAVING_ANNOTATION in each.meta.annotations for each in unannounced)
        if unannounced and (is_released or is_outdated or (must_go_together and len(without_conflict) > 1)):
            await run_concurrently(self._announce_deletion(each, value) for each in unannounced)
        else:
            await run_concurrently(map(self._delete, record_sets))

    async def _announce_deletion(self, existing: RecordSet, value: str) -> None:
        try:
            await self._annotate(existing.meta, {LEAVING_ANNOTATION: value})
        except REJECTION_ERRORS:
            # Delete the RecordSet without the annotation. Otherwise, a RecordSet that cannot be edited would stay
            # published.
            await self._delete(existing)

    async def _apply_plan(self, plan: HostnamePlan) -> HostnamePlan:
        for record_set in plan.desired:
            if record_set.up_to_date or (record_set.existing is not None and record_set.existing.deleting):
                continue  # Nothing to write now. A terminating RecordSet is created again once it is gone.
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
        """Delete a RecordSet, unless it has changed since it was read, and so may have another owner now."""
        if await delete_unchanged(self._client, RECORD_SETS, existing.meta):
            _log.info("orphaned RecordSet deleted", record_set=str(existing.key))


async def _try_write(key: ObjectKey, write: Awaitable[None]) -> bool:
    """Await a write, and return False if it is rejected.

    A rejection is only logged, so use this for writes whose failure should not appear in the hostname's status.
    """
    try:
        await write
    except REJECTION_ERRORS as error:
        _log.warning("RecordSet update rejected", record_set=str(key), message=error.message)
        return False
    return True


def _releases_records(existing: RecordSet, inputs: HostnameInputs, plans: Plans, *, has_successor: bool) -> bool:
    """Return whether a RecordSet must be marked as `released` before it is deleted.

    The mark says that the sources have given up the records, and have not merely lost their address. It is needed in
    two cases. With `recordDeletionPolicy: Retain`, the mark lets other namespaces have the retained records. With
    `importRegistries`, the mark lets some providers delete the hostname's entries in external-dns's TXT registry.
    """
    zone = inputs.zone_for(existing)
    if zone is None or zone.deleting:
        return False
    parameters, version = inputs.parameters_of(zone), inputs.provider_version(zone.spec.provider)
    # A provider without `atomicReplacement` cannot distinguish a final deletion from a deletion that a new RecordSet
    # will follow. It needs the mark to know when the hostname's registry entries can be deleted.
    sees_replacements = version is not None and version.zone_unit.atomic_replacement
    cleans_registry = bool(parameters.get("importRegistries")) and not sees_replacements and not has_successor
    retains_records = parameters.get("recordDeletionPolicy") == "Retain"
    if not retains_records and not cleans_registry:
        return False
    if retains_records and _is_dropped_family(existing, plans, inputs):
        return True
    return not inputs.is_requested()


def _is_dropped_family(existing: RecordSet, plans: Plans, inputs: HostnameInputs) -> bool:
    """Return whether a RecordSet is the A or AAAA of a hostname that stays published with only the other type.

    Suppose that a source loses its IPv6 address, and that the provider retains the AAAA record. That record must be
    released now. When the source is deleted later, there will be no AAAA RecordSet left to mark as released.
    """
    for kept in filter(None, (each.existing for plan in plans for each in plan.desired)):
        is_other_family = {existing.spec.type, kept.spec.type} == {RecordType.A, RecordType.AAAA}
        if is_other_family and record_key(kept) == record_key(existing) and inputs.is_published(kept):
            return True
    return False


def _rejection_message(desired: GeneratedRecordSet, error: KubeError) -> str:
    causes: Iterable[str] = (f"{each.field}: {each.message}" for each in error.causes[:3])
    return f"RecordSet {desired.key} was rejected: {'; '.join(causes) or error.message}"
