"""Acceptance of a zone's RecordWithdrawals and their composition into the ZoneUnit.

Accepted is never Unknown: a withdrawal with unresolved dependencies is rejected, so it never appears accepted
while nothing verifies it. Once added, a withdrawal stays in the ZoneUnit until it is deleted, even if it is
rejected.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from controllers.api.condition import ConditionStatus, Reason
from controllers.api.grant_advice import GrantGap
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    MAX_WITHDRAWALS,
    WITHDRAWAL_WARNING_THRESHOLD,
    AddressType,
    RecordWithdrawal,
    UnitWithdrawal,
    WithdrawalReason,
    address_label,
    address_type,
    is_canonical_address,
)
from controllers.api.zone import Zone
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec
from controllers.core.declaration.zone_rule import validate_references
from controllers.core.providercontract.contract import Contract
from controllers.core.state.grant import find_grant_gap
from controllers.core.state.inputs import Resolution, ZoneInputs
from controllers.core.withdrawal.waiver import find_waiver
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName, validate_name_length, validate_owner_name


@dataclass(frozen=True, slots=True)
class WithdrawalAcceptance:
    """The reason and message of a withdrawal's Accepted condition."""

    reason: WithdrawalReason
    message: str = ""

    @property
    def accepted(self) -> bool:
        return self.reason is WithdrawalReason.ACCEPTED

    @property
    def status(self) -> ConditionStatus:
        return ConditionStatus.TRUE if self.accepted else ConditionStatus.FALSE


ACCEPTED: Final = WithdrawalAcceptance(WithdrawalReason.ACCEPTED)
_GAP_MESSAGES: Final = {
    GrantGap.NAMESPACE: "RecordWithdrawal namespace is not allowed by the referenced Zone.",
    GrantGap.NAME: "RecordWithdrawal name is not allowed by the referenced Zone.",
    GrantGap.TYPE: "RecordWithdrawal type is not allowed for this name by the referenced Zone.",
}

type Rule = Callable[[RecordWithdrawal, Zone, ZoneInputs], WithdrawalAcceptance]


def evaluate_spec(claim: RecordWithdrawal) -> WithdrawalAcceptance:
    """Validate the name, address and address label, in case admission was bypassed."""
    spec = claim.spec
    if error := validate_owner_name(spec.name):
        return invalid_withdrawal(f"spec.name: {spec.name!r} {error}.")
    if not is_canonical_address(spec.address):
        return invalid_withdrawal(
            f"spec.address: must be an IPv4 or IPv6 address in canonical form, got {spec.address!r}."
        )
    if claim.meta.labels.get(ADDRESS_LABEL) != address_label(spec.address):
        return invalid_withdrawal(f"metadata.labels: {ADDRESS_LABEL} must be {address_label(spec.address)}.")
    return ACCEPTED


def evaluate_withdrawal(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    """Return the first failed rule, or ACCEPTED. `evaluate_spec` must have passed."""
    return next((result for rule in RULES if not (result := rule(claim, zone, inputs)).accepted), ACCEPTED)


def limit_exceeded(claims: Sequence[RecordWithdrawal]) -> WithdrawalAcceptance:
    namespace, count = Counter(sorted(claim.meta.namespace for claim in claims)).most_common(1)[0]
    return invalid_withdrawal(
        f"The Zone has {len(claims)} RecordWithdrawals, but the limit is {MAX_WITHDRAWALS}. "
        f"Namespace {namespace} has the most ({count}). Delete some to resume verification."
    )


def limit_warning(zone: ObjectKey, count: int) -> str | None:
    if count < WITHDRAWAL_WARNING_THRESHOLD:
        return None
    return (
        f"Zone {zone} has at least {WITHDRAWAL_WARNING_THRESHOLD} RecordWithdrawals, and the limit is {MAX_WITHDRAWALS}. "
        "Remove the verified ones with `dns-api withdrawal archive`."
    )


def invalid_withdrawal(message: str) -> WithdrawalAcceptance:
    return WithdrawalAcceptance(WithdrawalReason.INVALID_WITHDRAWAL, message)


def _denied(message: str) -> WithdrawalAcceptance:
    return WithdrawalAcceptance(WithdrawalReason.NOT_ALLOWED, message)


def _check_name_length(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    error = validate_name_length(OwnerName(claim.spec.name), Fqdn(zone.spec.domain_name))
    return invalid_withdrawal(f"spec.name: {error}.") if error else ACCEPTED


def _check_zone_binding(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    result = validate_references(zone, inputs)
    if result.accepted:
        return ACCEPTED
    if result.reason in (Reason.NOT_ALLOWED_BY_ZONE_CLASS, Reason.DENIED_BY_POLICY):
        return _denied(result.message)
    return invalid_withdrawal(f"Zone {zone.key} is not bound to its provider: {result.reason}: {result.message}")


def _check_provider_matches(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    if all(claim.spec.provider.name != place.provider.name for place in zone.spec.places):
        return invalid_withdrawal(
            f"spec.provider.name: must be {zone.spec.provider.name} to match Zone {zone.key}, got {claim.spec.provider.name}."
        )
    return ACCEPTED


def _check_served_version(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    if claim.spec.provider.name != zone.spec.provider.name:
        return ACCEPTED  # The zone has moved, and only its current provider verifies anything.
    version = claim.spec.provider.version
    return _check_withdrawal_support(inputs.withdrawals.versions.get(version), f"{claim.spec.provider.name}/{version}")


def _check_storage_version(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    return _check_withdrawal_support(inputs.versions.storage, "the storage version of the Provider")


def _check_withdrawal_support(resolution: Resolution | None, description: str) -> WithdrawalAcceptance:
    if not isinstance(resolution, Contract):
        message = resolution.message if resolution is not None else f"{description} is not known"
        return invalid_withdrawal(f"spec.provider: {message}.")
    if resolution.version.record_withdrawal is None:
        return WithdrawalAcceptance(
            WithdrawalReason.UNSUPPORTED_PROVIDER, f"{resolution.label} does not support RecordWithdrawals."
        )
    return ACCEPTED


def _check_grant(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    """Require a grant for other namespaces, and for wildcards even in the Zone's own namespace."""
    name, namespace = claim.spec.name, claim.meta.namespace
    is_wildcard = name == "*" or name.startswith("*.")
    if namespace == zone.meta.namespace and not is_wildcard:
        return ACCEPTED
    labels = inputs.labels_of(namespace)
    if labels is None:
        return invalid_withdrawal(f"The labels of namespace {namespace} are not known.")
    gap = find_grant_gap(zone, labels, name, address_type(claim.spec.address))
    return ACCEPTED if gap is None else _denied(_GAP_MESSAGES[gap])


RULES: Final[tuple[Rule, ...]] = (
    _check_name_length,
    _check_provider_matches,
    _check_zone_binding,
    _check_served_version,
    _check_storage_version,
    _check_grant,
)


@dataclass(frozen=True, slots=True)
class WithdrawalInventory:
    """The acceptance of each withdrawal and the desired items of part 0. `items=None` leaves the ZoneUnit unchanged."""

    acceptances: Mapping[ObjectKey, WithdrawalAcceptance] = field(default_factory=dict)
    items: tuple[UnitWithdrawal, ...] | None = None


EMPTY_INVENTORY: Final = WithdrawalInventory()


def compose_withdrawals(inputs: ZoneInputs, desired: ZoneUnitSpec | None) -> WithdrawalInventory:
    """Evaluate all withdrawals of a zone. `desired` is the next spec of part 0, or None if there will be none."""
    claims = sorted(inputs.withdrawals.claims, key=lambda claim: claim.key)
    primary = _primary_part(inputs)
    if desired is None and not claims:
        return EMPTY_INVENTORY
    if inputs.zone is None:
        return WithdrawalInventory(
            {claim.key: invalid_withdrawal(f"Zone {inputs.key} does not exist.") for claim in claims}
        )
    if desired is None or (primary is not None and primary.deleting):
        return WithdrawalInventory(
            {claim.key: _evaluate_without_zone_unit(claim, inputs.zone, inputs) for claim in claims}
        )
    before = {item.key: item for item in primary.spec.withdrawals} if primary is not None else {}
    if len(claims) > MAX_WITHDRAWALS:
        return _reject_all(claims, before)
    return _build_inventory(claims, before, inputs, desired)


def _primary_part(inputs: ZoneInputs) -> ZoneUnit | None:
    return next((unit for unit in inputs.units if unit.spec.part == 0), None)


def _evaluate_without_zone_unit(claim: RecordWithdrawal, zone: Zone, inputs: ZoneInputs) -> WithdrawalAcceptance:
    shape = evaluate_spec(claim)
    evaluated = evaluate_withdrawal(claim, zone, inputs) if shape.accepted else shape
    return invalid_withdrawal(f"Zone {inputs.key} has no active ZoneUnit.") if evaluated.accepted else evaluated


def _reject_all(claims: list[RecordWithdrawal], before: Mapping[ObjectKey, UnitWithdrawal]) -> WithdrawalInventory:
    """Reject all withdrawals of a zone that exceeds the limit. Existing items stay, disallowed and without waivers."""
    rejection = limit_exceeded(claims)
    existing = {claim.key for claim in claims}
    retained = tuple(_as_disallowed(item) for key, item in sorted(before.items()) if key in existing)
    return WithdrawalInventory({claim.key: rejection for claim in claims}, retained)


def _build_inventory(
    claims: Iterable[RecordWithdrawal],
    before: Mapping[ObjectKey, UnitWithdrawal],
    inputs: ZoneInputs,
    desired: ZoneUnitSpec,
) -> WithdrawalInventory:
    acceptances: dict[ObjectKey, WithdrawalAcceptance] = {}
    items: list[UnitWithdrawal] = []
    for claim in claims:
        shape = evaluate_spec(claim)
        if not shape.accepted:
            acceptances[claim.key] = shape
            if (item := before.get(claim.key)) is not None:
                items.append(_as_disallowed(item))
            continue
        acceptance = _evaluate_claim(claim, inputs, desired)
        acceptances[claim.key] = acceptance
        items.append(_build_item(claim, inputs, allowed=acceptance.accepted))
    retained = tuple(
        cached if (cached := before.get(item.key)) == item and cached is not None else item for item in items
    )
    return WithdrawalInventory(acceptances, retained)


def _evaluate_claim(claim: RecordWithdrawal, inputs: ZoneInputs, desired: ZoneUnitSpec) -> WithdrawalAcceptance:
    zone = inputs.zone
    assert zone is not None, "checked by compose_withdrawals"
    acceptance = evaluate_withdrawal(claim, zone, inputs)
    if not acceptance.accepted:
        return acceptance
    # Deletion increments the Zone's generation, but the ZoneUnit is not updated for it.
    if desired.zone.observed_generation != zone.meta.generation and not zone.deleting:
        return invalid_withdrawal(
            f"The ZoneUnit has not been updated to generation {zone.meta.generation} of Zone {zone.key}."
        )
    return acceptance


def _build_item(claim: RecordWithdrawal, inputs: ZoneInputs, *, allowed: bool) -> UnitWithdrawal:
    waivers = inputs.withdrawals.waivers.get(claim.meta.namespace, ())
    return UnitWithdrawal(
        claim_namespace=claim.meta.namespace,
        claim_name=claim.meta.name,
        claim_uid=claim.meta.uid,
        claim_generation=claim.meta.generation,
        name=claim.spec.name,
        type=AddressType(address_type(claim.spec.address)),
        address=claim.spec.address,
        allowed=allowed,
        waiver=find_waiver(claim, waivers) if allowed else None,
    )


def _as_disallowed(item: UnitWithdrawal) -> UnitWithdrawal:
    return item.model_copy(update={"allowed": False, "waiver": None})


def with_withdrawals(spec: ZoneUnitSpec, items: tuple[UnitWithdrawal, ...]) -> ZoneUnitSpec:
    """Return the spec with these withdrawals, or the same object if they are unchanged."""
    return spec if spec.withdrawals == items else spec.model_copy(update={"withdrawals": items})
