"""Per-zone transfer ACLs and NOTIFY targets. Invalid entries are logged and grant no access."""

from collections.abc import Callable, Container
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

import structlog

from lib.zonemodel.name import WireName
from server.transfer.config import Peer, TransferAcl, TransferConfig, parse_peer
from server.zone.catalog import Catalog

_CACHE_SIZE: Final = 10_000

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class TransferPolicy:
    acl: TransferAcl
    notify_targets: tuple[Peer, ...]

    def keys_missing_from(self, keyring: Container[WireName]) -> set[WireName]:
        notify_keys = {target.key for target in self.notify_targets if target.key is not None}
        return {name for name in self.acl.keys | notify_keys if name not in keyring}


class TransferPolicies:
    """A lookup of transfer policies for the zones of a catalog."""

    def __init__(self, catalog: Catalog, config: TransferConfig) -> None:
        self._catalog = catalog
        self._config = config

    def for_zone(self, apex: WireName) -> TransferPolicy:
        """Return a zone's policy. Settings from its HostedZone override the server configuration."""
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


def _try_parse[Raw, Parsed](text: str, parse: Callable[[Raw], Parsed], value: Raw) -> Parsed | None:
    try:
        return parse(value)
    except ValueError as error:
        log.warning("Ignoring invalid transfer allow or notify entry.", entry=text, reason=str(error))
        return None
