"""The DNSSEC status of a Zone."""

from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import Annotated

from pydantic import Field

from controllers.providers.hosted.dnssec.keys import Key, KeyRing, KeyState, Role, ds_record
from controllers.providers.hosted.dnssec.rollover import end_of_life_s
from lib.base.model import Model
from lib.base.timestamp import format_time


class Phase(StrEnum):
    SIGNING = "Signing"
    WAITING_FOR_DS = "WaitingForDS"
    SECURE = "Secure"
    ROLLING_OVER = "RollingOver"
    DISABLING = "Disabling"
    ERROR = "Error"


class KeyStatus(Model):
    """A key in the zone's DNSKEY set."""

    tag: Annotated[int, Field(description="Key tag.")]
    role: Annotated[Role, Field(description="A KSK signs the DNSKEY set, and a ZSK signs the other records.")]
    algorithm: Annotated[str, Field(description="Signing algorithm.")]
    state: Annotated[KeyState, Field(description="Position of the key in its life cycle.")]
    created: Annotated[str, Field(description="When the key was generated or imported (RFC 3339).")]
    dnskey: Annotated[str | None, Field(description="DNSKEY record of a KSK whose DS record is offered.")] = None


class DnssecStatus(Model):
    """The signing state of a zone."""

    phase: Annotated[Phase, Field(description="Summary of the state.")]
    ds: Annotated[
        tuple[str, ...],
        Field(
            description="DS records that the parent zone should have. Empty until it is safe to add them.",
            json_schema_extra={
                "items": {"type": "string", "description": "Key tag, algorithm, digest type and digest."}
            },
        ),
    ] = ()
    keys: Annotated[tuple[KeyStatus, ...], Field(description="Published keys, oldest first.")] = ()
    next_action: Annotated[str, Field(description="What the operator or the controller does next.")]
    next_action_time: Annotated[str | None, Field(description="Earliest time of that action (RFC 3339).")] = None
    signatures_expire: Annotated[str | None, Field(description="When the first signature expires (RFC 3339).")] = None
    clock_warning: Annotated[
        str | None, Field(description="Describes a jump of the manager's clock for a day, or until it is reversed.")
    ] = None
    secret: Annotated[str, Field(description="Namespace and name of the Secret that holds the keys.")]


@dataclass(frozen=True, slots=True)
class NextAction:
    """A phase, what happens next, and the earliest Unix time of that."""

    phase: Phase
    text: str
    due_s: int | None = None


def build_status(domain: str, ring: KeyRing, action: NextAction, secret: str, expiration_s: int) -> DnssecStatus:
    """Describe a key ring. `expiration_s` is 0 if no signatures are published."""
    return DnssecStatus(
        phase=action.phase,
        ds=tuple(ds_record(domain, key) for key in ring.offered),
        keys=tuple(_describe_key(key, ring) for key in ring.keys),
        next_action=action.text.strip(),
        next_action_time=format_unix_time(action.due_s) if action.due_s else None,
        signatures_expire=format_unix_time(expiration_s) if expiration_s else None,
        secret=secret,
    )


def _describe_key(key: Key, ring: KeyRing) -> KeyStatus:
    created = format_unix_time(key.created_s)
    dnskey = key.dnskey if key in ring.offered else None  # Some registrars ask for it instead of the DS record.
    return KeyStatus(
        tag=key.tag, role=key.role, algorithm=key.record.algorithm.name, state=key.state, created=created, dnskey=dnskey
    )


def next_action(ring: KeyRing, parent_note: str) -> NextAction:
    """Return the next action for a ring without problems. Those that need the operator come first.

    `parent_note` is appended to actions that concern the parent zone.
    """
    if not ring.policy.enabled:
        if ring.is_unannounced:
            return NextAction(
                Phase.DISABLING, "Removing the signatures. No DS record was offered, so none must be removed."
            )
        if ring.unsign_s is None:
            return NextAction(Phase.DISABLING, f"Remove the DS records from the parent zone. {parent_note}")
        return NextAction(Phase.DISABLING, f"Waiting for cached DS records to expire. {parent_note}", ring.unsign_s)
    if _waits_for_ds(ring):
        text = f"Publish the DS record of KSK {ring.offered[-1].tag} in the parent zone, and remove any others."
        return NextAction(Phase.WAITING_FOR_DS, f"{text} {parent_note}")
    in_transition = [key for key in ring.keys if key.is_in_transition]
    if in_transition:
        key = min(in_transition, key=lambda each: each.due_s or 0)
        phase = Phase.ROLLING_OVER if ring.offered else Phase.SIGNING
        return NextAction(phase, _describe_wait(key), key.due_s)
    scheduled = [key for key in ring.keys if end_of_life_s(ring, key)]
    if scheduled:
        key = min(scheduled, key=lambda each: end_of_life_s(ring, each) or 0)
        text = f"Waiting for the scheduled rollover of {key.role} {key.tag}."
        return NextAction(Phase.SECURE, text, end_of_life_s(ring, key))
    return NextAction(Phase.SECURE, "No rollover is scheduled.")


def _waits_for_ds(ring: KeyRing) -> bool:
    """Return whether the parent has yet to add the offered DS record, or to remove a retired one."""
    if not ring.offered:
        return False
    if not ring.select(Role.KSK, KeyState.ACTIVE):
        return True
    # The waiting period of a retired KSK starts when its DS record is gone.
    return any(key.due_s is None for key in ring.select(Role.KSK, KeyState.RETIRED))


def _describe_wait(key: Key) -> str:
    awaited = "cached records to expire" if key.due_s else "all name servers to serve the zone"
    if key.state is KeyState.RETIRED:
        step = "removing"
    elif key.role is Role.KSK:
        step = "offering the DS record of"
    else:
        step = "signing with"
    return f"Waiting for {awaited} before {step} {key.role} {key.tag}."


def format_unix_time(time_s: int) -> str:
    return format_time(datetime.fromtimestamp(time_s, UTC))
