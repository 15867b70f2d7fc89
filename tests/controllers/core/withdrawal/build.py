"""Builders for RecordWithdrawals, waivers and provider results."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from controllers.api.meta import ProviderRef
from controllers.api.provider import Provider
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    RecordWithdrawal,
    RecordWithdrawalWaiver,
    UnitWithdrawal,
    address_label,
    parse_record_withdrawal,
    parse_record_withdrawal_waiver,
)
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec, parse_zone_unit
from controllers.core.state.inputs import (
    WithdrawalInputs,
    ZoneInputs,
)
from controllers.core.withdrawal.waiver import spec_digest
from tests.controllers.core import build

ADDRESS = "192.0.2.1"
RESERVATION = {"group": "ipam.example.com", "kind": "IPReservation", "name": "edge-1", "uid": "r-1"}
SUPPORTED = {"schemas": {"statusProviderData": build.schema(serial={"type": "integer"})}}


def provider(**version: Any) -> Provider:
    """Build a Provider that supports withdrawals."""
    return build.provider(recordWithdrawal=SUPPORTED, **version)


def withdrawal(
    name: str = "old-ip", owner: str = "www", address: str = ADDRESS, *, namespace: str = "team", **overrides: Any
) -> RecordWithdrawal:
    """Build a withdrawal in Zone team/example. Overrides other than `metadata` and `status` are spec fields."""
    metadata = build.meta(namespace, name, **overrides.pop("metadata", {}))
    metadata.setdefault("labels", {ADDRESS_LABEL: address_label(address)})
    return parse_record_withdrawal(
        {
            "metadata": metadata,
            "status": overrides.pop("status", {}),
            "spec": {
                "zoneRef": {"namespace": "team", "name": "example"},
                "provider": build.PROVIDER,
                "name": owner,
                "address": address,
                **overrides,
            },
        }
    )


def waiver(
    claim: RecordWithdrawal, name: str = "release", *, metadata: Mapping[str, Any] | None = None, **spec: Any
) -> RecordWithdrawalWaiver:
    """Build a waiver that matches `claim` by default."""
    return parse_record_withdrawal_waiver(
        {
            "metadata": {**build.meta(claim.meta.namespace, name), **(metadata or {})},
            "spec": {
                "claimRef": {"name": claim.meta.name, "uid": claim.meta.uid},
                "specDigest": spec_digest(claim),
                "address": claim.spec.address,
                "reason": "The customer has gone.",
                "reservationRef": RESERVATION,
                **spec,
            },
        }
    )


def inputs(
    *claims: RecordWithdrawal,
    waivers: Iterable[RecordWithdrawalWaiver] = (),
    labels: Mapping[str, Mapping[str, str]] | None = None,
    **overrides: Any,
) -> ZoneInputs:
    overrides.setdefault("provider", provider())
    cached = {"team": {}, **{claim.meta.namespace: {} for claim in claims}} if labels is None else labels
    base = build.inputs(labels=cached, **overrides)
    of_namespace: dict[str, tuple[RecordWithdrawalWaiver, ...]] = {}
    for waiver in waivers:
        of_namespace[waiver.meta.namespace] = (*of_namespace.get(waiver.meta.namespace, ()), waiver)
    versions = {
        claim.spec.provider.version: build.CONTRACTS.resolve(
            base.provider, ProviderRef(name=build.PROVIDER["name"], version=claim.spec.provider.version)
        )
        for claim in claims
    }
    return replace(base, withdrawals=WithdrawalInputs(claims, of_namespace, versions))


def observed(
    spec: ZoneUnitSpec,
    *conditions: tuple[str, str, str],
    metadata: Mapping[str, Any] | None = None,
    generation: int = 1,
    **result: Any,
) -> ZoneUnit:
    """Build a ZoneUnit with a provider result for its first withdrawal."""
    item: UnitWithdrawal = spec.withdrawals[0]
    reported = conditions or (("Withdrawn", "True", "Verified"), ("Ready", "True", "Withdrawn"))
    entry = {
        "claimNamespace": item.claim_namespace,
        "claimName": item.claim_name,
        "claimUID": item.claim_uid,
        "claimGeneration": item.claim_generation,
        "zoneClass": {"uid": "uid-team-hosted", "generation": 1},
        "conditions": [build.condition(kind, status, reason, "Seen.") for kind, status, reason in reported],
        "provider": {"data": {"serial": 7}, "state": {"secret": "note"}},
        **result,
    }
    if item.waiver is not None and "waiver" not in result:
        entry["waiver"] = item.waiver.dump()
    return parse_zone_unit(
        {
            "metadata": build.meta("team", "example", **(metadata or {})),
            "spec": spec.dump(),
            "status": {"observedGeneration": generation, "withdrawals": [entry]},
        }
    )
