"""Wiring, startup and shutdown of the zone transfer components."""

import asyncio
from collections.abc import Collection
from pathlib import Path
from typing import Final

import structlog

from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from server.observe.counters import TransferCounters
from server.protocol.address import Address
from server.protocol.keyring import KeyStore
from server.transfer.config import TransferConfig
from server.transfer.handler import QueryHandler, TransferDelegate, TransferSender
from server.transfer.history import HistoryManager
from server.transfer.journal import TransferStorage
from server.transfer.message_writer import TransferEncoder
from server.transfer.notifier import Notifier, SourceAddresses
from server.transfer.policy import TransferPolicies
from server.transfer.quota import TransferQuota
from server.transfer.warning_log import UnknownKeyLog
from server.zone.catalog import Catalog

_SUBDIRECTORY: Final = "transfer"

log = structlog.get_logger(__name__)


class TransferService:
    """A server's zone transfer subsystem. Pass `delegate` to its `AnswerPolicy`.

    `listen` provides source addresses for outgoing requests. `answer_unsigned` answers ordinary queries after
    their TSIG record is verified and removed.
    """

    def __init__(
        self,
        config: TransferConfig,
        catalog: Catalog,
        cache_dir: Path | None,
        listen: Collection[Address],
        answer_unsigned: QueryHandler,
        payload_bytes: int,
        encoder: TransferEncoder,
    ) -> None:
        self.counters = TransferCounters()
        self._storage = None if cache_dir is None else TransferStorage(cache_dir / _SUBDIRECTORY)
        self.keys = KeyStore(config.key_files)
        self._tasks: list[asyncio.Task[None]] = []
        self._policies = policies = TransferPolicies(catalog, config)
        unknown_keys = UnknownKeyLog(catalog, policies, self.keys)
        catalog.change_handlers.append(unknown_keys.on_zone_change)
        self.keys.reload_handlers.append(unknown_keys.on_keys_change)
        self._notifier = Notifier(catalog, policies, self.keys, SourceAddresses(listen), self.counters)
        self._histories = HistoryManager(
            catalog, self._storage, lambda apex: bool(policies.for_zone(apex).acl), self._notifier.notify
        )
        quota = TransferQuota(config.outgoing, config.outgoing_per_client)
        outgoing = TransferSender(catalog, self._histories, policies, quota, self.counters, encoder)
        self.delegate = TransferDelegate(catalog, self.keys, outgoing, answer_unsigned, payload_bytes)

    def missing_keys(self, apex: WireName) -> list[str]:
        """Return the names of the TSIG keys that a zone's rules need and this server lacks."""
        missing = self._policies.for_zone(apex).keys_missing_from(self.keys.keyring)
        return sorted(format_name(each).removesuffix(".") for each in missing)

    async def load(self) -> None:
        """Load the TSIG keys and open the journal directory. Raises KeyFileError or CacheError."""
        self.keys.load()
        if self._storage is not None:
            await asyncio.to_thread(self._storage.open)

    def start(self) -> None:
        """Start the background tasks. The listeners must already be answering."""
        runs = (self.keys.run(), self._histories.run())
        self._tasks = [asyncio.create_task(run) for run in runs]
        for task in self._tasks:
            task.add_done_callback(_on_task_done)

    async def stop(self) -> None:
        """Stop the background tasks and flush the journals."""
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        await self._histories.flush()
        await self._notifier.stop()
        if self._storage is not None:
            self._storage.close()


def _on_task_done(task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()) is not None:
        log.error("Zone transfer task failed.", error=repr(error))
