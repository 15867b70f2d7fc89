"""Create RecordWithdrawals for the IP addresses that are removed from generated RecordSets.

Suppose that the load balancer of `www` in a Route 53 zone changes from 192.0.2.1 to 192.0.2.2. Before the controller
edits the RecordSet, it creates a RecordWithdrawal for `www` and 192.0.2.1. That object later reports when the old
address has left DNS, so that an operator knows when the address can be released.

The endpoint controller only creates RecordWithdrawals. It never updates or deletes them.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import structlog

from controllers.api.condition import AWAITS_NAME_REASONS, Reason
from controllers.api.endpoint_group import (
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
    RETIREMENT_ANNOTATION,
)
from controllers.api.group import RECORD_SETS
from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSet, RecordSetSpec, accepted_reason
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    MAX_WITHDRAWALS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    address_label,
)
from controllers.api.traits import traits_of
from controllers.api.zone import Zone
from controllers.apps.endpoint.inputs import RECORD_KEY_INDEX, HostnameInputs, lost_conflict, record_key
from controllers.apps.endpoint.plan import GeneratedRecordSet
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.names import hashed_name
from controllers.runtime.recorder import EventType
from lib.kube.errors import AlreadyExists, Forbidden, Invalid, KubeError, NotFound
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectReference
from lib.zonemodel.records.address import format_address

_log = structlog.get_logger(__name__)

OWNER_LABELS: Final = (MANAGED_BY_LABEL, OWNER_NAMESPACE_LABEL, OWNER_NAME_LABEL)
ACTIVE_REASONS: Final = (Reason.ACCEPTED, *AWAITS_NAME_REASONS)
"""The reasons in the Accepted condition of a RecordSet that either has its name or is waiting for the name."""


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
        """The RecordWithdrawals that were created but are not in the informer cache yet, by Zone.

        They are counted against MAX_WITHDRAWALS, because a Zone that exceeds the limit rejects all its withdrawals.
        """

    async def create_withdrawals(
        self, inputs: HostnameInputs, changes: Sequence[GeneratedRecordSet], removals: Sequence[RecordSet]
    ) -> None:
        """Create a RecordWithdrawal for each address that writing `changes` and deleting `removals` will remove.

        If this raises KubeError, do not write the RecordSets. Once an address has left its RecordSet, a retry could no
        longer find the address.
        """
        for retired in self._find_retired(inputs, changes, removals):
            await self._create_withdrawal(retired)

    def _find_retired(
        self, inputs: HostnameInputs, changes: Sequence[GeneratedRecordSet], removals: Sequence[RecordSet]
    ) -> Iterator[RetiredAddress]:
        """Yield the addresses that the changes remove from the hostname, and that need a RecordWithdrawal.

        An address is not yielded if the hostname keeps it in another Zone, or if another RecordSet at the same name has
        it.
        """
        updated = [each.existing for each in changes if each.existing is not None]
        zones = ((existing, inputs.zone_for(existing)) for existing in (*updated, *removals))
        retiring = [(each, zone) for each, zone in zones if zone and self._needs_withdrawal(inputs, each, zone)]
        if not retiring:
            return
        retained = {address for each in changes for address in _addresses(each.spec)}
        removed_keys = {each.key for each in removals}
        affected_keys = {each.key for each in changes} | removed_keys
        for existing, zone in retiring:
            # If this RecordSet is deleted, a RecordSet with a conflict can get the name, so the addresses of that
            # RecordSet count as remaining. If this RecordSet is only edited, it keeps the name.
            reasons = ACTIVE_REASONS if existing.key in removed_keys else (Reason.ACCEPTED,)
            remaining = self._find_remaining(existing, reasons, affected_keys)
            for address in _addresses(existing.spec):
                if address not in retained and address not in remaining:
                    yield RetiredAddress(existing, zone, address)

    def _find_remaining(
        self, existing: RecordSet, reasons: Sequence[Reason], affected_keys: Container[ObjectKey]
    ) -> set[str]:
        """Return the addresses of the other RecordSets at the same name whose Accepted reason is in `reasons`.

        RecordSets in another Zone for the same domain do not count, because that Zone may use different name servers.
        """
        found = self._context.record_sets.by_index(RECORD_KEY_INDEX, record_key(existing))
        others = (each for each in found if each.key not in affected_keys and not each.deleting)
        return {address for each in others if accepted_reason(each) in reasons for address in _addresses(each.spec)}

    def _needs_withdrawal(self, inputs: HostnameInputs, existing: RecordSet, zone: Zone) -> bool:
        """Return whether the addresses that are removed from a RecordSet should get RecordWithdrawals.

        A terminating Zone gets none, because a RecordWithdrawal would block the deletion of the Zone.
        """
        source = inputs.owner if inputs.sources else inputs.labeled_owner(existing)
        annotations = (source or existing).meta.annotations
        if zone.deleting or not _wants_withdrawals(zone, annotations):
            return False
        is_supported = self._supports_withdrawal(zone.spec.provider)
        return is_supported and not lost_conflict(existing, self._context) and self._is_granted(existing, zone)

    def _is_granted(self, existing: RecordSet, zone: Zone) -> bool:
        """Return whether the Zone grants a record to the RecordSet's namespace and to the source's namespace.

        A Zone allows only a limited number of RecordWithdrawals, which a namespace without a grant must not use up. If
        the source's namespace has been deleted, assume that it had the grant.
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
        """Stop counting a RecordWithdrawal as uncached, now that the informer has seen it. No key is enqueued."""
        for withdrawal in (change.old, change.new):
            if withdrawal is not None:
                zone = withdrawal.spec.zone_ref.resolve_key(withdrawal.meta.namespace)
                self._uncached.get(zone, set()).discard(change.key)
        return ()

    async def _create_withdrawal(self, retired: RetiredAddress) -> None:
        """Create a RecordWithdrawal unless the informer cache has it. Emit a Warning Event if it is not allowed.

        The request is sent even if this leader has created the same object before, because that object may have been
        deleted before it reached the cache.
        """
        manifest = _withdrawal_manifest(retired)
        key = ObjectKey.parse(manifest)
        context = self._context
        if context.withdrawals.get(key) is not None:
            return
        uncached = self._uncached.setdefault(retired.zone.key, set())
        if context.count_withdrawals(retired.zone.key) + len(uncached - {key}) >= MAX_WITHDRAWALS:
            detail = f"Zone {retired.zone.key} has reached the limit of {MAX_WITHDRAWALS} RecordWithdrawals."
            self._warn(retired, detail)
            return
        uncached.add(key)
        try:
            await context.client.create(RECORD_WITHDRAWALS, manifest)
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
    """Return whether removed addresses get RecordWithdrawals, given the retirement annotations of a Zone and a source.

    The value `disabled` on either object wins over `enabled`. Without an annotation, the default depends on the
    provider.
    """
    choices = (zone.meta.annotations.get(RETIREMENT_ANNOTATION), endpoint_annotations.get(RETIREMENT_ANNOTATION))
    if "disabled" in choices:
        return False
    # Users must delete each RecordWithdrawal by hand. So create none by default if the provider's Programmed condition
    # already shows that the name servers have stopped serving the address.
    is_default = not traits_of(zone.spec.provider.name).confirms_serving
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
