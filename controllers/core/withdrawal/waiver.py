"""Matching of waivers to RecordWithdrawals by namespace, name, UID, spec digest and address."""

import hashlib
from collections.abc import Iterable

from controllers.api.record_withdrawal import (
    RecordWithdrawal,
    RecordWithdrawalWaiver,
    WaiverBinding,
    is_canonical_address,
)
from lib.base.model import encode_canonical


def spec_digest(claim: RecordWithdrawal) -> str:
    """Return `sha256:` and the hex digest over the claim's spec as canonical JSON: sorted keys, no spaces, UTF-8."""
    return f"sha256:{hashlib.sha256(encode_canonical(claim.spec.dump())).hexdigest()}"


def waiver_mismatch(waiver: RecordWithdrawalWaiver, claim: RecordWithdrawal | None) -> str | None:
    """Return why a waiver does not match the RecordWithdrawal, or None if it matches."""
    spec = waiver.spec
    name = f"{waiver.meta.namespace}/{spec.claim_ref.name}"
    if claim is None or claim.meta.namespace != waiver.meta.namespace or claim.meta.name != spec.claim_ref.name:
        return f"RecordWithdrawal {name} does not exist."
    if claim.meta.uid != spec.claim_ref.uid:
        return (
            f"spec.claimRef.uid: must be {claim.meta.uid} to match RecordWithdrawal {name}, got {spec.claim_ref.uid}."
        )
    if spec.spec_digest != (digest := spec_digest(claim)):
        return f"spec.specDigest: must be {digest} to match RecordWithdrawal {name}, got {spec.spec_digest}."
    if not is_canonical_address(spec.address):
        return f"spec.address: must be in canonical form, got {spec.address}."
    if spec.address != claim.spec.address:
        return f"spec.address: must be {claim.spec.address} to match RecordWithdrawal {name}, got {spec.address}."
    return None


def find_waiver(claim: RecordWithdrawal, waivers: Iterable[RecordWithdrawalWaiver]) -> WaiverBinding | None:
    """Return the first matching waiver in name order, ignoring terminating waivers."""
    for waiver in sorted(waivers, key=lambda item: item.key):
        if not waiver.deleting and waiver_mismatch(waiver, claim) is None:
            return WaiverBinding(
                namespace=waiver.meta.namespace,
                name=waiver.meta.name,
                uid=waiver.meta.uid,
                spec_digest=waiver.spec.spec_digest,
                reservation_ref=waiver.spec.reservation_ref,
            )
    return None
