"""`RecordWithdrawalWaiver`: an operator's written word that an address may be released before its withdrawal is proven.

Withdrawals as they stand in a ledger: what the provider has to observe, and what it saw.

Part 0 of a ledger carries them. Results name everything that they were made for, so that none is ever read as that of another claim.

The conditions of withdrawals and of their waivers: every type, and which reasons each status may stand with.

A closed table: Providers add nothing to it.

`RecordWithdrawal`: the claim that a name must no longer point at an address, held until that has been observed.
"""

from __future__ import annotations

from enum import StrEnum
from ipaddress import IPv4Address, ip_address
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import Conditions, ConditionStatus
from controllers.api.group import GROUP, VERSION
from controllers.api.meta import ApiObject, NamespacedRef, ProviderRef, make_parser
from controllers.api.zone import ProviderData
from kube.objects import ObjectKey, ResourceRef
from zonemodel.model import Model
from zonemodel.records import RecordType

RECORD_WITHDRAWAL_WAIVERS: Final = ResourceRef(GROUP, VERSION, "recordwithdrawalwaivers", "RecordWithdrawalWaiver")
DIGEST_PATTERN: Final = r"^sha256:[0-9a-f]{64}$"
MAX_REASON_CHARS: Final = 1024


class WithdrawalClaimRef(Model):
    """One RecordWithdrawal of the waiver's own namespace, and no later one of the same name."""

    name: Annotated[str, Field(description="Name of the RecordWithdrawal.")]
    uid: Annotated[str, Field(description="UID of the RecordWithdrawal.")]


class ReservationRef(Model):
    """The object that holds the address at whoever manages addresses; nobody here looks it up."""

    group: Annotated[str, Field(description="API group of the object; empty for the core group.")]
    kind: Annotated[str, Field(description="Kind of the object.")]
    namespace: Annotated[str | None, Field(description="Namespace of the object, if it has one.")] = None
    name: Annotated[str, Field(description="Name of the object.")]
    uid: Annotated[str, Field(description="UID of the object.")]


class RecordWithdrawalWaiverSpec(Model):
    """What a waiver releases, and why; all of it is immutable."""

    claim_ref: Annotated[WithdrawalClaimRef, Field(description="The RecordWithdrawal that is waived; immutable.")]
    spec_digest: Annotated[
        str,
        Field(
            pattern=DIGEST_PATTERN,
            description="Digest as sha256: and hex over the claim's spec as JSON with sorted keys and no spaces; immutable.",
        ),
    ]
    address: Annotated[str, Field(description="Address of the claim, in canonical form; immutable.")]
    reason: Annotated[
        str,
        Field(
            min_length=1,
            max_length=MAX_REASON_CHARS,
            description="Why the address is released all the same; immutable.",
        ),
    ]
    reservation_ref: Annotated[
        ReservationRef, Field(description="What holds the address until its release; immutable.")
    ]


class RecordWithdrawalWaiverStatus(Model):
    """What is so with the waiver."""

    observed_generation: Annotated[int | None, Field(ge=0, description="Generation that the conditions speak of.")] = (
        None
    )
    conditions: Conditions = ()


RecordWithdrawalWaiver = ApiObject[RecordWithdrawalWaiverSpec, RecordWithdrawalWaiverStatus]
parse_record_withdrawal_waiver = make_parser(RecordWithdrawalWaiverSpec, RecordWithdrawalWaiverStatus)


WITHDRAWAL_KEYS: Final = ["claimNamespace", "claimName"]
MAX_WITHDRAWALS: Final = 256
MAX_SERVERS: Final = 32


class AddressType(StrEnum):
    """The record types that point at addresses."""

    A = "A"
    AAAA = "AAAA"


class WaiverBinding(Model):
    """The waiver that releases a withdrawal, and exactly what it releases."""

    namespace: Annotated[str, Field(description="Namespace of the RecordWithdrawalWaiver.")]
    name: Annotated[str, Field(description="Name of the RecordWithdrawalWaiver.")]
    uid: Annotated[str, Field(description="UID of the RecordWithdrawalWaiver.")]
    spec_digest: Annotated[str, Field(pattern=DIGEST_PATTERN, description="Digest of the claim's spec that it waives.")]
    reservation_ref: Annotated[ReservationRef, Field(description="What holds the address until its release.")]


class UnitWithdrawal(Model):
    """One withdrawal to observe, as composed from its claim."""

    claim_namespace: Annotated[str, Field(description="Namespace of the RecordWithdrawal.")]
    claim_name: Annotated[str, Field(description="Name of the RecordWithdrawal.")]
    claim_uid: Annotated[str, Field(alias="claimUID", description="UID of the RecordWithdrawal.")]
    claim_generation: Annotated[int, Field(ge=0, description="Generation of the RecordWithdrawal that was composed.")]
    name: Annotated[str, Field(description="Name relative to the zone.")]
    type: Annotated[AddressType, Field(description="Type of the records that give such an address: A or AAAA.")]
    address: Annotated[str, Field(description="Address that the name must not point at.")]
    allowed: Annotated[bool, Field(description="False when the claim is not accepted: nothing is observed for it.")] = (
        True
    )
    waiver: Annotated[
        WaiverBinding | None, Field(description="The operator's release of the address, when there is one.")
    ] = None

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.claim_namespace, self.claim_name)


class ClassBinding(Model):
    """The ZoneClass that an observation was made under."""

    uid: Annotated[str, Field(description="UID of the ZoneClass.")]
    generation: Annotated[int, Field(ge=0, description="Generation of the ZoneClass.")]


class WithdrawalProviderData(Model):
    """What the provider saw, public and private."""

    data: Annotated[dict[str, Any] | None, Field(description="Public evidence, projected to the claim.")] = None
    state: Annotated[dict[str, Any] | None, Field(description="Private notes of the provider's controller.")] = None


class UnitWithdrawalStatus(Model):
    """The provider's result for one withdrawal."""

    claim_namespace: Annotated[str, Field(description="Namespace of the RecordWithdrawal.")]
    claim_name: Annotated[str, Field(description="Name of the RecordWithdrawal.")]
    claim_uid: Annotated[str, Field(alias="claimUID", description="UID of the RecordWithdrawal.")]
    claim_generation: Annotated[int, Field(ge=0, description="Generation of the RecordWithdrawal that was observed.")]
    zone_class: Annotated[ClassBinding, Field(description="The ZoneClass that the observation was made under.")]
    waiver: Annotated[WaiverBinding | None, Field(description="The waiver that was taken into account.")] = None
    conditions: Conditions = ()
    provider: Annotated[WithdrawalProviderData | None, Field(description="What the provider saw.")] = None

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.claim_namespace, self.claim_name)


class WithdrawalCondition(StrEnum):
    """What the conditions of a withdrawal speak of."""

    ACCEPTED = "Accepted"
    WITHDRAWN = "Withdrawn"
    READY = "Ready"
    OVERRIDE_ACCEPTED = "OverrideAccepted"


class WithdrawalReason(StrEnum):
    """A condition reason of a withdrawal or a waiver."""

    ACCEPTED = "Accepted"
    INVALID_WITHDRAWAL = "InvalidWithdrawal"
    NOT_ALLOWED = "NotAllowed"
    UNSUPPORTED_PROVIDER = "UnsupportedProvider"
    VERIFIED = "Verified"
    STILL_PUBLISHED = "StillPublished"
    DNS_PROBE_FAILED = "DNSProbeFailed"
    RECONCILING = "Reconciling"
    WITHDRAWN = "Withdrawn"
    NOT_WITHDRAWN = "NotWithdrawn"
    NOT_ACCEPTED = "NotAccepted"
    OPERATOR_AUTHORIZED_RELEASE = "OperatorAuthorizedRelease"
    WAIVER_MISMATCH = "WaiverMismatch"
    INVALID_WAIVER = "InvalidWaiver"


_C, _R = WithdrawalCondition, WithdrawalReason
_T, _F, _U = ConditionStatus.TRUE, ConditionStatus.FALSE, ConditionStatus.UNKNOWN

PROVIDER_REASONS: Final = {
    (_C.WITHDRAWN, _T): frozenset({_R.VERIFIED}),
    (_C.WITHDRAWN, _F): frozenset({_R.STILL_PUBLISHED}),
    (_C.WITHDRAWN, _U): frozenset({_R.DNS_PROBE_FAILED, _R.RECONCILING}),
    (_C.READY, _T): frozenset({_R.WITHDRAWN, _R.OPERATOR_AUTHORIZED_RELEASE}),
    (_C.READY, _F): frozenset({_R.NOT_WITHDRAWN, _R.DNS_PROBE_FAILED, _R.NOT_ACCEPTED}),
    (_C.OVERRIDE_ACCEPTED, _T): frozenset({_R.OPERATOR_AUTHORIZED_RELEASE}),
    (_C.OVERRIDE_ACCEPTED, _F): frozenset({_R.WAIVER_MISMATCH}),
}
"""What a provider's controller may say of a withdrawal in the ledger."""

WITHDRAWAL_REASONS: Final = {
    (_C.ACCEPTED, _T): frozenset({_R.ACCEPTED}),
    (_C.ACCEPTED, _F): frozenset({_R.INVALID_WITHDRAWAL, _R.NOT_ALLOWED, _R.UNSUPPORTED_PROVIDER}),
    **PROVIDER_REASONS,
}

WAIVER_REASONS: Final = {
    (_C.ACCEPTED, _T): frozenset({_R.ACCEPTED}),
    (_C.ACCEPTED, _F): frozenset({_R.INVALID_WAIVER}),
}


RECORD_WITHDRAWALS: Final = ResourceRef(GROUP, VERSION, "recordwithdrawals", "RecordWithdrawal")
ADDRESS_LABEL: Final = f"{GROUP}/address"


class RecordWithdrawalSpec(Model):
    """What a RecordWithdrawal claims; all of it is immutable."""

    zone_ref: Annotated[NamespacedRef, Field(description="Zone that the name belongs to; immutable.")]
    provider: Annotated[
        ProviderRef,
        Field(description="Provider and version that this claim is written for, as in its zone; immutable."),
    ]
    name: Annotated[
        str, Field(description="Name relative to the zone: @ for the apex, *, *.rel or rel; lowercase; immutable.")
    ]
    address: Annotated[
        str, Field(description="IPv4 or IPv6 address in canonical form that the name must not point at; immutable.")
    ]


class RecordWithdrawalStatus(Model):
    """What is so with the withdrawal."""

    observed_generation: Annotated[int | None, Field(ge=0, description="Generation that the conditions speak of.")] = (
        None
    )
    provider: Annotated[ProviderData | None, Field(description="Public evidence of the observation.")] = None
    conditions: Conditions = ()


RecordWithdrawal = ApiObject[RecordWithdrawalSpec, RecordWithdrawalStatus]
parse_record_withdrawal = make_parser(RecordWithdrawalSpec, RecordWithdrawalStatus)


def address_label(address: str) -> str:
    """Return the value that the address label must have: the packed address in hex. Raises ValueError for no address."""
    return ip_address(address).packed.hex()


def address_type(address: str) -> RecordType:
    """Return the record type that gives such an address. Raises ValueError for no address."""
    return RecordType.A if isinstance(ip_address(address), IPv4Address) else RecordType.AAAA


def is_canonical_address(text: str) -> bool:
    """Say whether a text is an address as it is always written: RFC 5952 for IPv6, without a zone."""
    try:
        return "%" not in text and str(ip_address(text)) == text
    except ValueError:
        return False
