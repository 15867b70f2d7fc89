"""The end of a key rollover, or of turning DNSSEC off.

Such a change takes hours or days, during which the Zone is live. So its conditions cannot end the message that says
that the change is pending. The keys in its status can.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from controllers.api.group import ZONES
from dns_api.operations.change.follow_up import PendingChange
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.result import Result, Status
from dns_api.operations.read.reader import Reader, get_optional
from dns_api.operations.read.store import ObjectStatus, dnssec_status, summarize_status
from dns_api.operations.zones.dnssec_keys import MarkKeys


@dataclass(frozen=True, slots=True)
class PendingSigningChange(PendingChange):
    """`retiring` has the role and tag of each key that the change removes. It is empty if the change ends the signing."""

    retiring: frozenset[tuple[str, int]]


def list_retiring_keys(proposal: Proposal) -> frozenset[tuple[str, int]]:
    return _identify(key for step in proposal.steps_of(MarkKeys) for key in step.keys)


async def follow_signing(reader: Reader, pending: PendingSigningChange) -> Result | None:
    """Return the result that takes the place of a pending one, or None while the change is pending. Raises KubeError."""
    for effect in pending.effects:
        zone = await get_optional(reader.client, ZONES, effect.zone.key)
        if zone is None or summarize_status(zone) != ObjectStatus.LIVE:
            return None
        if not _is_finished(pending, dnssec_status(zone)):
            return None
    return replace(pending.result, status=Status.LIVE, notes=())


def _is_finished(pending: PendingSigningChange, status: Mapping[str, Any]) -> bool:
    if not status:
        return True
    if not pending.retiring or status["phase"] == "Error":
        return False
    return pending.retiring.isdisjoint(_identify(status.get("keys", ())))


def _identify(keys: Iterable[Mapping[str, Any]]) -> frozenset[tuple[str, int]]:
    return frozenset((key["role"], key["tag"]) for key in keys)
