"""Which clients may transfer a zone, and which servers are told of its changes, whatever the source of the zone.

Owns the order of sources: what a zone's own source says goes before the configuration. An entry that means nothing allows nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, TypeVar

import structlog

from server.transfer.config import Peer, TransferAcl, TransferConfig, parse_peer
from server.zone.catalog import Catalog
from zonemodel.name import WireName

_CACHE_SIZE: Final = 10_000

log = structlog.get_logger(__name__)
Form = TypeVar("Form")
Meaning = TypeVar("Meaning")


@dataclass(frozen=True, slots=True)
class TransferPolicy:
    """Who may transfer a zone, and who is told of changes."""

    acl: TransferAcl
    notify_targets: tuple[Peer, ...]


class TransferPolicies:
    """Those of all zones of a catalog."""

    def __init__(self, catalog: Catalog, config: TransferConfig) -> None:
        self._catalog = catalog
        self._config = config

    def for_zone(self, apex: WireName) -> TransferPolicy:
        """Return what holds for a zone now."""
        from_source = self._catalog.transfers.get(apex)
        if from_source is not None:
            return _parse_policy(from_source.allow, from_source.notify)
        shared, per_zone = self._config.all_zones, self._config.zones.get(apex)
        if per_zone is None:
            return _parse_policy(shared.allow, shared.notify)
        return _parse_policy(shared.allow + per_zone.allow, shared.notify + per_zone.notify)


@lru_cache(_CACHE_SIZE)
def _parse_policy(allow: tuple[str, ...], notify: tuple[str, ...]) -> TransferPolicy:
    entries = [text for text in allow if _try_parse(text, TransferAcl.parse, (text,)) is not None]
    targets = (_try_parse(text, parse_peer, text) for text in notify)
    return TransferPolicy(
        TransferAcl.parse(entries), tuple(dict.fromkeys(peer for peer in targets if peer is not None))
    )


def _try_parse(text: str, parse: Callable[[Form], Meaning], value: Form) -> Meaning | None:
    try:
        return parse(value)
    except ValueError as error:
        log.warning("transfer entry is left out", entry=text, reason=str(error))
        return None
