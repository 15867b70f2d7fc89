"""The RecordWithdrawal and RecordWithdrawalWaiver kinds, their ZoneUnit entries and their condition reasons.

A provider's result records the UID and generation of the RecordWithdrawal and the ZoneClass that it was computed for.
An old result therefore cannot be mistaken for the result of a re-created object with the same name. Providers cannot
add reasons to the tables in this module.
"""

from enum import StrEnum
from ipaddress import IPv4Address, ip_address
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import Conditions, ConditionStatus, ObservedGeneration
from controllers.api.group import GROUP, VERSION
from controllers.api.meta import ApiObject, NamespacedRef, ProviderRef, make_parser
from controllers.api.zone import ProviderData
from lib.base.model import Model
from lib.kube.objects import ObjectKey, ResourceRef
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.address import format_address

RECORD_WITHDRAWAL_WAIVERS: Final = ResourceRef(GROUP, VERSION, "recordwithdrawalwaivers", "RecordWithdrawalWaiver")
DIGEST_PATTERN: Final = r"^sha256:[0-9a-f]{64}$"
MAX_REASON_CHARS: Final = 1024


class WithdrawalClaimRef(Model):
    """A reference, by name and UID, to a RecordWithdrawal in the waiver's namespace."""

    name: Annotated[str, Field(description="Name of the RecordWithdrawal.")]
    uid: Annotated[str, Field(description="UID of the RecordWithdrawal.")]


class ReservationRef(Model):
    """A reference to the IPAM object that reserves the address. dns-api never reads that object."""

    group: Annotated[str, Field(description="API group of the object; empty for the core group.")]
    kind: Annotated[str, Field(description="Kind of the object.")]
    namespace: Annotated[str | None, Field(description="Namespace of the object, if it has one.")] = None
    name: Annotated[str, Field(description="Name of the object.")]
    uid: Annotated[str, Field(description="UID of the object.")]


class RecordWithdrawalWaiverSpec(Model):
    """The address that a waiver releases and the justification. All fields are immutable."""

    claim_ref: Annotated[WithdrawalClaimRef, Field(description="RecordWithdrawal to waive. Immutable.")]
    spec_digest: Annotated[
        str,
        Field(
            pattern=DIGEST_PATTERN,
            description="SHA-256 digest of the RecordWithdrawal's spec, serialized as compact JSON with sorted keys, "
            "in the form sha256:<hex>. Immutable.",
        ),
    ]
    address: Annotated[str, Field(description="IP address of the RecordWithdrawal, in canonical form. Immutable.")]
    reason: Annotated[
        str,
        Field(
            min_length=1,
            max_length=MAX_REASON_CHARS,
            description="Justification for releasing the address without verification. Immutable.",
        ),
    ]
    reservation_ref: Annotated[
        ReservationRef, Field(description="Object that reserves the address until it is released. Immutable.")
    ]


class RecordWithdrawalWaiverStatus(Model):
    """The observed state of a RecordWithdrawalWaiver."""

    observed_generation: ObservedGeneration = None
    conditions: Conditions = ()


type RecordWithdrawalWaiver = ApiObject[RecordWithdrawalWaiverSpec, RecordWithdrawalWaiverStatus]
parse_record_withdrawal_waiver = make_parser(RecordWithdrawalWaiverSpec, RecordWithdrawalWaiverStatus)


WITHDRAWAL_KEYS: Final = ["claimNamespace", "claimName"]
MAX_WITHDRAWALS: Final = 256
WITHDRAWAL_WARNING_THRESHOLD: Final = MAX_WITHDRAWALS // 2
MAX_SERVERS: Final = 32


class AddressType(StrEnum):
    """The record types that contain IP addresses."""

    A = "A"
    AAAA = "AAAA"


class WaiverBinding(Model):
    """The waiver that applies to a withdrawal."""

    namespace: Annotated[str, Field(description="Namespace of the RecordWithdrawalWaiver.")]
    name: Annotated[str, Field(description="Name of the RecordWithdrawalWaiver.")]
    uid: Annotated[str, Field(description="UID of the RecordWithdrawalWaiver.")]
    spec_digest: Annotated[
        str, Field(pattern=DIGEST_PATTERN, description="Digest of the waived RecordWithdrawal's spec.")
    ]
    reservation_ref: Annotated[
        ReservationRef, Field(description="Object that reserves the address until it is released.")
    ]


class UnitWithdrawal(Model):
    """A RecordWithdrawal for the provider to verify."""

    claim_namespace: Annotated[str, Field(description="Namespace of the RecordWithdrawal.")]
    claim_name: Annotated[str, Field(description="Name of the RecordWithdrawal.")]
    claim_uid: Annotated[str, Field(alias="claimUID", description="UID of the RecordWithdrawal.")]
    claim_generation: Annotated[
        int, Field(ge=0, description="Generation of the RecordWithdrawal that this entry is based on.")
    ]
    name: Annotated[str, Field(description="Name relative to the zone.")]
    type: Annotated[AddressType, Field(description="Record type of the address: A or AAAA.")]
    address: Annotated[str, Field(description="IP address that the name must no longer resolve to.")]
    allowed: Annotated[
        bool, Field(description="Whether the RecordWithdrawal is accepted. If false, it is not verified.")
    ] = True
    waiver: Annotated[WaiverBinding | None, Field(description="Waiver that releases the address, if any.")] = None

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.claim_namespace, self.claim_name)


class ClassBinding(Model):
    """The revision of the ZoneClass used for a verification."""

    uid: Annotated[str, Field(description="UID of the ZoneClass.")]
    generation: Annotated[int, Field(ge=0, description="Generation of the ZoneClass.")]


class WithdrawalProviderData(Model):
    """The provider-specific status of a withdrawal."""

    data: Annotated[
        dict[str, Any] | None, Field(description="Verification evidence, copied to the RecordWithdrawal's status.")
    ] = None
    state: Annotated[dict[str, Any] | None, Field(description="Internal state of the provider's controller.")] = None


class UnitWithdrawalStatus(Model):
    """The provider's result for one withdrawal."""

    claim_namespace: Annotated[str, Field(description="Namespace of the RecordWithdrawal.")]
    claim_name: Annotated[str, Field(description="Name of the RecordWithdrawal.")]
    claim_uid: Annotated[str, Field(alias="claimUID", description="UID of the RecordWithdrawal.")]
    claim_generation: Annotated[int, Field(ge=0, description="Generation of the RecordWithdrawal that was observed.")]
    zone_class: Annotated[ClassBinding, Field(description="Revision of the ZoneClass used for the verification.")]
    waiver: Annotated[WaiverBinding | None, Field(description="Waiver that was applied, if any.")] = None
    conditions: Conditions = ()
    provider: Annotated[WithdrawalProviderData | None, Field(description="Provider-specific status.")] = None

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.claim_namespace, self.claim_name)


class WithdrawalCondition(StrEnum):
    """The condition types of a RecordWithdrawal."""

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
"""The reasons that a provider may report for a withdrawal in ZoneUnit status."""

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
    """The name and address to verify. All fields are immutable."""

    zone_ref: Annotated[NamespacedRef, Field(description="Zone that contains the name. Immutable.")]
    provider: Annotated[
        ProviderRef,
        Field(description="Provider and version that this spec uses. The provider must match the Zone's. Immutable."),
    ]
    name: Annotated[
        str,
        Field(
            description="Lowercase name relative to the zone, such as www, * or *.apps. Use @ for the apex. Immutable."
        ),
    ]
    address: Annotated[
        str, Field(description="Canonical IPv4 or IPv6 address that the name must no longer resolve to. Immutable.")
    ]


class RecordWithdrawalStatus(Model):
    """The observed state of a RecordWithdrawal."""

    observed_generation: ObservedGeneration = None
    provider: Annotated[ProviderData | None, Field(description="Verification evidence from the provider.")] = None
    conditions: Conditions = ()


RecordWithdrawal = ApiObject[RecordWithdrawalSpec, RecordWithdrawalStatus]
parse_record_withdrawal = make_parser(RecordWithdrawalSpec, RecordWithdrawalStatus)


def address_label(address: str) -> str:
    """Return the value of `ADDRESS_LABEL` for an IP address: its bytes in hex. Raise ValueError if it is invalid."""
    return ip_address(address).packed.hex()


def address_type(address: str) -> RecordType:
    """Return A or AAAA for an IP address. Raise ValueError if it is invalid."""
    return RecordType.A if isinstance(ip_address(address), IPv4Address) else RecordType.AAAA


def is_canonical_address(text: str) -> bool:
    """Return whether `text` is an IP address in canonical form (RFC 5952 for IPv6) without a scope ID."""
    try:
        return "%" not in text and format_address(text) == text
    except ValueError:
        return False
