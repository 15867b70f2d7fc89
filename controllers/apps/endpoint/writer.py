"""Addresses that names give up: a RecordWithdrawal is left behind for each, so that nobody reuses one that DNS still points at.

Owns which claims are needed and their making. They are made before the records change, and never changed or deleted here: a person
archives them.

Makes RecordSets as planned: applies those that differ, deletes those that are no longer needed, and nobody else's.

Owns the order: claims to withdrawn addresses first, then what is wanted, then what is left over. A refusal by the API server is told
of the hostname and keeps what was there.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any, Final

import structlog

from controllers.api.condition import ConditionType, Reason, find_condition
from controllers.api.endpoint import (
    ENDPOINT_MANAGER,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
    RETIREMENT_ANNOTATION,
    EndpointReason,
)
from controllers.api.group import CORE_FINALIZER, RECORD_SETS
from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSet, RecordSetSpec
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    MAX_WITHDRAWALS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    address_label,
)
from controllers.api.zone import Zone
from controllers.apps.endpoint.inputs import RECORD_KEY_INDEX, EndpointInputs, absolute_name, record_key
from controllers.apps.endpoint.plan import GeneratedRecordSet, HostnamePlan, find_orphans, hashed_name
from controllers.apps.shared.context import AppContext
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import run_concurrently
from kube.client import Client
from kube.errors import AlreadyExists, BadRequest, Forbidden, Invalid, KubeError, NotFound, TooLarge
from kube.informer import Change
from kube.objects import ObjectKey, ObjectReference

_log = structlog.get_logger(__name__)

OWNER_LABELS: Final = (MANAGED_BY_LABEL, OWNER_NAMESPACE_LABEL, OWNER_NAME_LABEL)
ACTIVE_REASONS: Final = (Reason.ACCEPTED, Reason.RECORD_SET_CONFLICT)
"""Reasons of a RecordSet that holds its name, or takes it over once the one that holds it goes."""


@dataclass(frozen=True, slots=True)
class RetiredAddress:
    """One address that the name of a RecordSet gives up."""

    record_set: RecordSet
    zone: Zone
    address: str


class AddressRetirer:
    """Leaves claims behind; use one for each leadership."""

    def __init__(self, context: AppContext) -> None:
        self._context = context
        self._uncached: dict[ObjectKey, set[ObjectKey]] = {}
        """Claims on each Zone that are made but not in the cache yet: past the limit all claims on a Zone would be refused."""

    async def create_withdrawals(
        self, inputs: EndpointInputs, changes: Iterable[GeneratedRecordSet], removals: Iterable[RecordSet]
    ) -> None:
        """Make the claims for what is about to change. Raises KubeError, and then nothing may change yet."""
        for retired in self._find_retired(inputs, list(changes), list(removals)):
            await self._create_withdrawal(retired)

    def _find_retired(
        self, inputs: EndpointInputs, changes: Sequence[GeneratedRecordSet], removals: Sequence[RecordSet]
    ) -> Iterator[RetiredAddress]:
        """Names count as they are in DNS: one that moves to another zone gives up nothing that it has there, too."""
        retained = {
            (self._name(each.key.namespace, each.spec), text) for each in changes for text in _addresses(each.spec)
        }
        affected_keys = {each.key for each in changes} | {each.key for each in removals}
        updated = [each.existing for each in changes if each.existing is not None]
        for existing in (*updated, *removals):
            zone = inputs.zone_for(existing)
            if zone is None or not self._needs_withdrawal(inputs, existing, zone):
                continue
            name = absolute_name(existing.spec.name, zone)
            for address in _addresses(existing.spec):
                if (name, address) not in retained and not self._is_still_published(existing, address, affected_keys):
                    yield RetiredAddress(existing, zone, address)

    def _name(self, namespace: str, spec: RecordSetSpec) -> str | None:
        zone = self._context.zones.get(spec.zone_ref.resolve_key(namespace))
        return absolute_name(spec.name, zone) if zone is not None else None

    def _is_still_published(self, existing: RecordSet, address: str, affected_keys: Container[ObjectKey]) -> bool:
        """Say whether somebody else's RecordSet of the same name goes on with an address, or will once it is its turn.

        In the same Zone only: what somebody has in a Zone of their own, of the same domain, says nothing about the servers of this one.
        """
        found = self._context.record_sets.by_index(RECORD_KEY_INDEX, record_key(existing))
        others = (each for each in found if each.key not in affected_keys and not each.deleting)
        return any(_accepted_reason(each) in ACTIVE_REASONS and address in _addresses(each.spec) for each in others)

    def _needs_withdrawal(self, inputs: EndpointInputs, existing: RecordSet, zone: Zone) -> bool:
        """A Zone that is going would wait for its claims for ever; and not every provider can prove anything."""
        annotations = inputs.endpoint.meta.annotations if inputs.endpoint is not None else existing.meta.annotations
        if zone.deleting or "disabled" in (
            annotations.get(RETIREMENT_ANNOTATION),
            zone.meta.annotations.get(RETIREMENT_ANNOTATION),
        ):
            return False
        return (
            self._supports_withdrawal(zone.spec.provider)
            and not _lost_conflict(existing)
            and self._is_granted(existing, zone)
        )

    def _is_granted(self, existing: RecordSet, zone: Zone) -> bool:
        """What the Zone does not grant it never published, and a claim on it would count against the Zone all the same.

        A namespace that has gone since took its endpoint along, whose records were granted.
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
        """Note that the cache has a claim, or has had it. Concerns no endpoint."""
        for claim in (change.old, change.new):
            if claim is not None:
                zone = claim.spec.zone_ref.resolve_key(claim.meta.namespace)
                self._uncached.get(zone, set()).discard(change.key)
        return ()

    async def _create_withdrawal(self, retired: RetiredAddress) -> None:
        """Make a claim unless it is in the cache. One that was made before may have been archived since, unseen."""
        claim = _withdrawal_manifest(retired)
        key = ObjectKey.parse(claim)
        context = self._context
        if context.withdrawals.get(key) is not None:
            return
        uncached = self._uncached.setdefault(retired.zone.key, set())
        if context.count_withdrawals(retired.zone.key) + len(uncached - {key}) >= MAX_WITHDRAWALS:
            self._warn(
                retired, f"Zone {retired.zone.key} has {MAX_WITHDRAWALS} RecordWithdrawals, no more are allowed."
            )
            return
        uncached.add(key)
        try:
            await context.client.create(RECORD_WITHDRAWALS, claim)
        except AlreadyExists:
            return
        except (Invalid, Forbidden, NotFound) as error:
            uncached.discard(key)
            _log.warning("withdrawal claim refused", key=str(key), message=error.message)
            self._warn(retired, "The API server refuses a RecordWithdrawal for it.")
        except KubeError:
            uncached.discard(key)
            raise

    def _warn(self, retired: RetiredAddress, detail: str) -> None:
        self._context.recorder.event(
            ObjectReference.from_meta(RECORD_SETS, retired.record_set.meta),
            EventType.WARNING,
            "EndpointWithdrawalNotClaimed",
            f"Nobody proves that {retired.address} is given up: {detail}",
        )


def _lost_conflict(existing: RecordSet) -> bool:
    """Say whether somebody else has the name, so that these records never were in DNS."""
    return _accepted_reason(existing) == Reason.RECORD_SET_CONFLICT and CORE_FINALIZER not in existing.meta.finalizers


def _accepted_reason(record_set: RecordSet) -> str | None:
    accepted = find_condition(record_set.status.conditions, ConditionType.ACCEPTED)
    return accepted.reason if accepted is not None else None


def _addresses(spec: RecordSetSpec) -> list[str]:
    found = [*(spec.a.addresses if spec.a is not None else ()), *(spec.aaaa.addresses if spec.aaaa is not None else ())]
    return [str(ip_address(each)) for each in found]


def _withdrawal_manifest(retired: RetiredAddress) -> dict[str, Any]:
    existing, zone = retired.record_set, retired.zone
    name = hashed_name(
        f"withdrawal-{existing.spec.name.replace('*', 'any').replace('@', 'apex')}",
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


REJECTION_ERRORS = (BadRequest, Forbidden, Invalid, NotFound, TooLarge)


class RecordSetWriter:
    """Carries plans out; use one for each leadership."""

    def __init__(self, client: Client, retirement: AddressRetirer) -> None:
        self._client = client
        self._retirement = retirement

    async def apply(
        self, inputs: EndpointInputs, plans: dict[str, HostnamePlan]
    ) -> tuple[dict[str, HostnamePlan], bool]:
        """Return the plans with what the API server said to them, and whether it refused a RecordSet of a former zone.

        Raises KubeError when a later attempt may do better.
        """
        to_delete = list(find_orphans(inputs, plans))
        desired = [each for plan in plans.values() for each in plan.desired]
        previous = _retained([each for plan in plans.values() for each in plan.previous], to_delete)
        await self._retirement.create_withdrawals(inputs, [*desired, *previous], to_delete)
        after = dict(plans)

        async def apply_all(plan: HostnamePlan) -> None:
            after[plan.hostname] = await self._apply_hostname(plan)

        await run_concurrently(
            apply_all(plan) for plan in plans.values() if not all(each.up_to_date for each in plan.desired)
        )
        rejected: list[GeneratedRecordSet] = []
        await run_concurrently(self._apply_previous(each, rejected) for each in previous if not each.up_to_date)
        await run_concurrently(self._delete(each) for each in list(find_orphans(inputs, after)))
        return after, bool(rejected)

    async def _apply_previous(self, previous: GeneratedRecordSet, rejected: list[GeneratedRecordSet]) -> None:
        """What has been published elsewhere stays as it was where the API server refuses a change: the hostname is judged by its zone."""
        try:
            await self._apply(previous)
        except REJECTION_ERRORS as error:
            _log.warning("record set of a former zone refused", record_set=str(previous.key), message=error.message)
            rejected.append(previous)

    async def _apply_hostname(self, plan: HostnamePlan) -> HostnamePlan:
        for record_set in plan.desired:
            if record_set.up_to_date or (record_set.existing is not None and record_set.existing.deleting):
                continue  # a new one follows once the old one has gone
            try:
                await self._apply(record_set)
            except REJECTION_ERRORS as error:
                plan = plan.with_failure(EndpointReason.RECORD_SET_REJECTED, _rejection_message(record_set, error))
        return plan

    async def _apply(self, desired: GeneratedRecordSet) -> None:
        """One that nobody has seen yet must not be forced: it may be somebody else's by now."""
        forced = desired.existing is not None
        await self._client.apply(RECORD_SETS, desired.manifest(), manager=ENDPOINT_MANAGER, force=forced)

    async def _delete(self, existing: RecordSet) -> None:
        """Only in the very state in which it was seen to be ours."""
        try:
            await self._client.delete(
                RECORD_SETS,
                namespace=existing.meta.namespace,
                name=existing.meta.name,
                uid=existing.meta.uid,
                resource_version=existing.meta.resource_version,
            )
        except NotFound:
            return
        _log.info("record set no longer needed", record_set=str(existing.key))


def _retained(previous: Iterable[GeneratedRecordSet], to_delete: Iterable[RecordSet]) -> list[GeneratedRecordSet]:
    gone = {each.key for each in to_delete}
    return [
        each for each in previous if each.key not in gone and each.existing is not None and not each.existing.deleting
    ]


def _rejection_message(desired: GeneratedRecordSet, error: KubeError) -> str:
    causes: Iterable[str] = (f"{each.field}: {each.message}" for each in error.causes[:3])
    return f"RecordSet {desired.key} was refused: {'; '.join(causes) or error.message}"
