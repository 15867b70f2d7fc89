"""A record of signatures that are dated in the future, which outlives their UpdateKeys.

A key that is re-created while no gateway runs loses its replay log, so signatures older than the new key are rejected.
That misses a client whose clock is ahead. The latest such time of each key name is therefore stored on a Lease.
"""

import asyncio
import zlib
from typing import Final

import structlog
from pydantic import TypeAdapter

from controllers.api.group import GROUP, LEASES
from controllers.apps.update.message import MAX_FUDGE_S
from controllers.apps.update.shared_call import SharedCall
from controllers.apps.update.timing import RETRY_S
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError, NotFound
from lib.kube.objects import ObjectKey

REPLAY_LEASE_NAME: Final = "dns-api-update-replay"
_ANNOTATION: Final = f"{GROUP}/signed-until"
_TIMES: Final = TypeAdapter(dict[str, int])
_SLOTS_PER_NAMESPACE: Final = 64

_log = structlog.get_logger(__name__)


def _slot(key: ObjectKey) -> str:
    """Return the entry of a key name. Names can share one, so that a tenant cannot fill the Lease."""
    return f"{key.namespace}/{zlib.crc32(key.name.encode()) % _SLOTS_PER_NAMESPACE}"


class FutureSignatures:
    """The Unix time of the latest future signature of each key name."""

    def __init__(self, client: Client, namespace: str) -> None:
        self._client = client
        self._lease = ObjectKey(namespace, REPLAY_LEASE_NAME)._asdict()
        self._times: dict[str, int] = {}
        self._saves = SharedCall[None]()
        self._inherited: dict[str, int] = {}

    async def load(self) -> None:
        """Read the stored times, retrying while the API server is unavailable."""
        while True:
            try:
                lease = await self._client.get(LEASES, **self._lease)
                self._inherited = _TIMES.validate_json(
                    (lease["metadata"].get("annotations") or {}).get(_ANNOTATION, "{}")
                )
            except NotFound:
                pass
            except (Forbidden, ValueError) as error:
                _log.error("cannot read the Lease with future signatures", lease=REPLAY_LEASE_NAME, error=str(error))
            except KubeError as error:
                _log.warning("cannot read the Lease with future signatures; retrying", error=error.message)
                await asyncio.sleep(RETRY_S)
                continue
            self._times = dict(self._inherited)
            return

    def find_inherited(self, key: ObjectKey) -> int:
        """Return the time that earlier gateway processes stored for a key name, or 0."""
        return self._inherited.get(_slot(key), 0)

    async def record(self, key: ObjectKey, signed_at: int) -> None:
        """Store the time of a signature if it is in the future. Raises KubeError."""
        if signed_at > system.time():
            self._times[_slot(key)] = max(signed_at, self._times.get(_slot(key), 0))
            await self._saves.run(self._save)

    async def _save(self) -> None:
        expired_before = system.time() - MAX_FUDGE_S - 1
        self._times = {slot: at for slot, at in self._times.items() if at >= expired_before}
        metadata = {"annotations": {_ANNOTATION: _TIMES.dump_json(self._times).decode()}}
        try:
            await self._client.patch_merge(LEASES, {"metadata": metadata}, **self._lease)
        except NotFound:
            header = {"apiVersion": f"{LEASES.group}/{LEASES.version}", "kind": LEASES.kind}
            await self._client.create(LEASES, {**header, "metadata": self._lease | metadata, "spec": {}})
