"""Storage of ownership TXT records through a webhook. Each owner has its own names, so writers do not race."""

from collections.abc import Callable, Collection, Sequence
from typing import Final

from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.rrset import Edit, RRset
from controllers.providers.webhook.zone import WebhookZone
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.txt import encode_text, join_strings
from ownership.backends.protocol import TxtRecord
from ownership.codec.encoding import MAX_VALUE_BYTES
from ownership.errors import ConflictError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.naming import OwnerID, is_marker_name, state_hash

TTL_S: Final = 300


class WebhookOwnershipBackend:
    """The ownership `Backend` for a zone that was just listed. It lists again only after a write."""

    txt_value_bytes: Final = MAX_VALUE_BYTES
    enumerates: Final = True

    def __init__(self, remote: WebhookZone) -> None:
        self._remote = remote
        self._is_stale = False
        self.zone = remote.domain

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        return await self._find(lambda name: state_hash(name, self.zone) is not None)

    async def list_markers(self) -> Sequence[TxtRecord]:
        return await self._find(lambda name: is_marker_name(name, self.zone))

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        existing = await self._get(name)
        return existing.values if existing is not None else ()

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        existing = await self._get(name)
        values, rdatas = (existing.values, existing.rdatas) if existing is not None else ((), ())
        if value in values:
            return
        if not set(values) <= set(seen):
            raise ConflictError(f"TXT values were added concurrently at {name}")
        await self._replace(name, existing, [*rdatas, encode_text(value)])

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        existing = await self._get(name)
        if existing is not None and value in existing.values:
            await self._replace(name, existing, [each for each in existing.rdatas if join_strings(each) != value])

    async def _replace(self, name: Fqdn, old: RRset | None, rdatas: Sequence[bytes]) -> None:
        if old is not None and old.unmanageable is not None:
            raise RejectedError(f"cannot store ownership records at {name}, which has unmanageable TXT records")
        new = RRset(name, RecordType.TXT, TTL_S, tuple(sorted(rdatas))) if rdatas else None
        self._is_stale = True
        try:
            await self._remote.write([Edit(name, RecordType.TXT, old, new)])
        except ChangeRejectedError as rejection:
            failure = ConflictError if rejection.kind is Rejection.STALE else RejectedError
            raise failure(f"{name}: {rejection.message.removesuffix('.')}") from rejection
        except ProviderError as error:
            raise OutcomeUnknownError(f"{name}: {error.message.removesuffix('.')}") from error

    async def _get(self, name: Fqdn) -> RRset | None:
        await self._require_listing()
        return self._remote.rrsets.get((name, RecordType.TXT))

    async def _find(self, is_wanted: Callable[[Fqdn], bool]) -> list[TxtRecord]:
        await self._require_listing()
        texts = [(Fqdn(each.name), each) for each in self._remote.rrsets.values() if each.type is RecordType.TXT]
        return [TxtRecord(name, value) for name, rrset in texts if is_wanted(name) for value in rrset.values]

    async def _require_listing(self) -> None:
        if self._is_stale:
            try:
                await self._remote.refresh()
            except ProviderError as error:
                raise UnavailableError(error.message.removesuffix(".")) from error
            self._is_stale = False
        # Another owner's missing snapshot would make its records look free to delete.
        for name, _ in self._remote.history.unverified:
            if state_hash(Fqdn(name), self.zone) is not None or is_marker_name(Fqdn(name), self.zone):
                raise UnavailableError(f"{name} is no longer listed; waiting to verify its deletion")
