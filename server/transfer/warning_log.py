"""Warnings about zone transfers. Clients and tenants can trigger them at will, so each has a rate limit."""

import math
from collections import defaultdict
from typing import Final

import structlog

from lib.base import system
from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from server.protocol.keyring import KeyStore
from server.transfer.policy import TransferPolicies
from server.zone.catalog import Catalog
from server.zone.version import Zone

REFUSAL_INTERVAL_S: Final = 10.0
UNKNOWN_KEY_INTERVAL_S: Final = 60.0
UNKNOWN_KEY_WARNINGS_PER_INTERVAL: Final = 10
_MAX_LOGGED_KEYS: Final = 5

log = structlog.get_logger(__name__)


class _LimitedWarning:
    """A warning that is logged at most `limit` times per interval. The next entry counts the suppressed ones."""

    def __init__(self, message: str, limit: int, interval_s: float) -> None:
        self._message = message
        self._limit = limit
        self._interval_s = interval_s
        self._interval_end_s = -math.inf
        self._remaining = 0
        self._suppressed = 0

    def acquire(self) -> bool:
        """Return whether the warning may be logged now."""
        now_s = system.monotonic()
        if now_s >= self._interval_end_s:
            self._interval_end_s = now_s + self._interval_s
            self._remaining = self._limit
        if not self._remaining:
            self._suppressed += 1
            return False
        self._remaining -= 1
        return True

    def emit(self, **fields: object) -> None:
        if self._suppressed:
            fields["suppressed"] = self._suppressed
        self._suppressed = 0
        log.warning(self._message, **fields)


class RefusalLog:
    """The log of refused transfers.

    Each reason has a limit of its own, so that a scan for unknown zones does not hide a secondary with a wrong key.
    """

    def __init__(self) -> None:
        self._by_reason: defaultdict[str, _LimitedWarning] = defaultdict(
            lambda: _LimitedWarning("Refused zone transfer.", 1, REFUSAL_INTERVAL_S)
        )

    def record(self, apex: WireName, client: str, reason: str) -> None:
        """Log a refusal. `reason` must be a constant, because state is kept for each reason."""
        warning = self._by_reason[reason]
        if warning.acquire():
            warning.emit(zone=format_name(apex), client=client, reason=reason)


class UnknownKeyLog:
    """The log of transfer and NOTIFY rules that name a TSIG key which this server lacks.

    A zone is checked when the zone or the keys change. It is reported again only if other keys are missing.
    """

    def __init__(self, catalog: Catalog, policies: TransferPolicies, keys: KeyStore) -> None:
        self._catalog = catalog
        self._policies = policies
        self._keys = keys
        self._reported: dict[WireName, set[WireName]] = {}
        self._warning = _LimitedWarning(
            "A transfer rule names a TSIG key that this name server does not have.",
            UNKNOWN_KEY_WARNINGS_PER_INTERVAL,
            UNKNOWN_KEY_INTERVAL_S,
        )

    def on_zone_change(self, apex: WireName, _before: Zone | None, after: Zone | None) -> None:
        if after is None:
            self._reported.pop(apex, None)
        else:
            self._check(apex)

    def on_keys_change(self) -> None:
        for apex in self._catalog.zones:
            self._check(apex)

    def _check(self, apex: WireName) -> None:
        missing = self._policies.for_zone(apex).keys_missing_from(self._keys.keyring)
        if not missing:
            self._reported.pop(apex, None)
            return
        if missing == self._reported.get(apex):
            return
        if not self._warning.acquire():
            return  # The next change of the zone tries again.
        self._reported[apex] = missing
        self._warning.emit(
            zone=format_name(apex),
            keys=", ".join(sorted(map(format_name, missing))[:_MAX_LOGGED_KEYS]),
            hint="Correct the key's name, or add the key to --tsig-keys.",
        )
