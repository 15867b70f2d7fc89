"""The digest that a waiver names its claim by. Pure.

Whether a waiver releases a claim. Pure.

A waiver counts for one claim, known by its UID and by the digest of its spec, in its own namespace. What it reserves the address with is
for people to read and is never looked up.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable

from controllers.api.record_withdrawal import (
    RecordWithdrawal,
    RecordWithdrawalWaiver,
    WaiverBinding,
    is_canonical_address,
)
from zonemodel.model import encode_canonical


def spec_digest(claim: RecordWithdrawal) -> str:
    """Return `sha256:` and the hex digest over the claim's spec as canonical JSON: sorted keys, no spaces, UTF-8."""
    return f"sha256:{hashlib.sha256(encode_canonical(claim.spec.dump())).hexdigest()}"


def waiver_mismatch(waiver: RecordWithdrawalWaiver, claim: RecordWithdrawal | None) -> str | None:
    """Say why the waiver does not release the claim that it names, or None when it does; `claim` is None when there is none."""
    spec = waiver.spec
    name = f"{waiver.meta.namespace}/{spec.claim_ref.name}"
    if claim is None or claim.meta.namespace != waiver.meta.namespace or claim.meta.name != spec.claim_ref.name:
        return f"RecordWithdrawal {name} does not exist."
    if claim.meta.uid != spec.claim_ref.uid:
        return f"spec.claimRef.uid: found {spec.claim_ref.uid}, but RecordWithdrawal {name} has {claim.meta.uid}."
    if spec.spec_digest != (digest := spec_digest(claim)):
        return f"spec.specDigest: found {spec.spec_digest}, but the spec of RecordWithdrawal {name} has {digest}."
    if not is_canonical_address(spec.address) or spec.address != claim.spec.address:
        return f"spec.address: found {spec.address}, but RecordWithdrawal {name} has {claim.spec.address}."
    return None


def find_waiver(claim: RecordWithdrawal, waivers: Iterable[RecordWithdrawalWaiver]) -> WaiverBinding | None:
    """Return the first waiver, by namespace and name, that releases the claim; one that is being deleted releases nothing."""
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
