"""The DNSSEC status of a Zone."""

from __future__ import annotations

from datetime import UTC, datetime
from enum import StrEnum
from typing import Annotated

from pydantic import Field

from controllers.providers.hosted.dnssec.keys import KeyRing, KeyState, Role, ds_record
from controllers.providers.hosted.dnssec.rollover import end_of_life_s
from kube.timestamp import format_time
from zonemodel.model import Model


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
    secret: Annotated[str, Field(description="Namespace and name of the Secret that holds the keys.")]


def build_status(domain: str, ring: KeyRing, secret: str, expiration_s: int, note: str, problem: str) -> DnssecStatus:
    """Describe a key ring. `note` is about the parent zone, and a `problem` replaces the next action."""
    phase, action, due_s = (Phase.ERROR, problem, None) if problem else _next_action(ring, note.strip())
    keys = (
        KeyStatus(
            tag=key.tag,
            role=key.role,
            algorithm=key.record.algorithm.name,
            state=key.state,
            created=_format(key.created_s),
        )
        for key in ring.keys
    )
    return DnssecStatus(
        phase=phase,
        ds=tuple(ds_record(domain, key) for key in ring.offered),
        keys=tuple(keys),
        next_action=action.strip(),
        next_action_time=_format(due_s) if due_s else None,
        signatures_expire=_format(expiration_s) if expiration_s else None,
        secret=secret,
    )


def _next_action(ring: KeyRing, note: str) -> tuple[Phase, str, int | None]:
    if not ring.policy.enabled:
        action = (
            "Waiting for cached DS records to expire."
            if ring.unsign_s
            else "Remove the DS records from the parent zone."
        )
        return Phase.DISABLING, f"{action} {note}", ring.unsign_s
    has_old_ds = any(key.due_s is None for key in ring.select(Role.KSK, KeyState.RETIRED))
    if has_old_ds or (ring.offered and not ring.select(Role.KSK, KeyState.ACTIVE)):
        action = (
            f"Publish the DS record of KSK {ring.offered[-1].tag} in the parent zone, and remove any others. {note}"
        )
        return Phase.WAITING_FOR_DS, action, None
    if moving := [key for key in ring.keys if key.state in (KeyState.PUBLISHED, KeyState.RETIRED)]:
        key = min(moving, key=lambda each: each.due_s or 0)
        wait = "cached records to expire" if key.due_s else "all name servers to serve the zone"
        step = "offering the DS record of" if key.role is Role.KSK else "signing with"
        action = (
            f"Waiting for {wait} before {'removing' if key.state is KeyState.RETIRED else step} {key.role} {key.tag}."
        )
        return Phase.ROLLING_OVER if ring.offered else Phase.SIGNING, action, key.due_s
    if scheduled := [(end_s, key.role, key.tag) for key in ring.keys if (end_s := end_of_life_s(ring, key))]:
        due_s, role, tag = min(scheduled)
        return Phase.SECURE, f"Waiting for the scheduled rollover of {role} {tag}.", due_s
    return Phase.SECURE, "No rollover is scheduled.", None


def _format(time_s: int) -> str:
    return format_time(datetime.fromtimestamp(time_s, UTC))
