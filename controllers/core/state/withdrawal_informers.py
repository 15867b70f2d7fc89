"""Informers and indexes for RecordWithdrawals and their waivers."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    RecordWithdrawalWaiver,
    parse_record_withdrawal,
    parse_record_withdrawal_waiver,
)
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey

ZONE_INDEX: Final = "withdrawal/zone"
NAMESPACE_INDEX: Final = "withdrawal/namespace"
CLAIM_INDEX: Final = "withdrawal/claim"


@dataclass(frozen=True, slots=True)
class WithdrawalInformers:
    """The RecordWithdrawal and RecordWithdrawalWaiver informers."""

    claims: Informer[RecordWithdrawal]
    waivers: Informer[RecordWithdrawalWaiver]

    @classmethod
    def from_client(cls, client: Client) -> WithdrawalInformers:
        return cls(
            claims=Informer(client, RECORD_WITHDRAWALS, parse_record_withdrawal),
            waivers=Informer(client, RECORD_WITHDRAWAL_WAIVERS, parse_record_withdrawal_waiver),
        )

    def register_indexes(self) -> None:
        """Add the lookup indexes. Call this before starting the informers."""
        self.claims.add_index(ZONE_INDEX, lambda claim: (claim.spec.zone_ref.resolve_key(claim.meta.namespace),))
        self.waivers.add_index(NAMESPACE_INDEX, lambda waiver: (waiver.meta.namespace,))
        self.waivers.add_index(CLAIM_INDEX, lambda waiver: (claim_key_of(waiver),))

    def for_zone(self, zone: ObjectKey) -> tuple[RecordWithdrawal, ...]:
        return tuple(self.claims.by_index(ZONE_INDEX, zone))

    def waivers_for(self, claims: Iterable[RecordWithdrawal]) -> Mapping[str, tuple[RecordWithdrawalWaiver, ...]]:
        """Return all waivers in the namespaces of the given RecordWithdrawals, grouped by namespace."""
        namespaces = {claim.meta.namespace for claim in claims}
        return {namespace: tuple(self.waivers.by_index(NAMESPACE_INDEX, namespace)) for namespace in namespaces}


def claim_key_of(waiver: RecordWithdrawalWaiver) -> ObjectKey:
    """Return the key of the withdrawal that a waiver references."""
    return ObjectKey(waiver.meta.namespace, waiver.spec.claim_ref.name)
