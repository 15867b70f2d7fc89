"""The ownership backend interface, and writes that are verified by reading back.

A backend must not retry writes or report a failed read as an empty result.
"""

from collections.abc import Awaitable, Collection, Sequence
from typing import NamedTuple, Protocol, runtime_checkable

from lib.zonemodel.name import Fqdn
from ownership.entry import Entry
from ownership.errors import BackendError, ConflictError, NotStoredError, OutcomeUnknownError
from ownership.naming import OwnerID


class TxtRecord(NamedTuple):
    """A TXT record with its character-strings concatenated (RFC 1035 section 3.3.14)."""

    name: Fqdn
    value: bytes


class TxtEdit(NamedTuple):
    """A change of the TXT values at one name from exactly `old` to `new`."""

    name: Fqdn
    old: frozenset[bytes]
    new: frozenset[bytes]


class Backend(Protocol):
    """Access to one zone's TXT records. Names are lowercase with no trailing dot. Methods raise BackendError."""

    @property
    def zone(self) -> Fqdn:
        """The apex of the zone."""

    @property
    def txt_value_bytes(self) -> int:
        """The maximum size of a TXT value that this backend can write."""

    @property
    def enumerates(self) -> bool:
        """Whether the backend can list all names. If so, each owner stores manifests under a separate name."""

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """Return the TXT records at all manifest names, in any order.

        A backend that cannot list names reads only the shared name and the names of `owners`.
        """

    async def list_markers(self) -> Sequence[TxtRecord]:
        """Return the TXT records at all legacy marker names. Raises RejectedError if listing is not permitted."""

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        """Return the TXT values at `name`, or an empty sequence if there are none."""

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        """Add a value, conditional on the current values being `seen` if the backend supports that.

        Adding an existing value succeeds. Raises ConflictError if the condition fails, or OutcomeUnknownError if
        there is no response.
        """

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        """Delete one value if it exists. Raises OutcomeUnknownError if there is no response."""


@runtime_checkable
class LegacyDiscovery(Protocol):
    """A backend whose legacy clients find markers through a separate index, such as a catalog."""

    async def restore_legacy_discovery(self, entries: Collection[Entry]) -> None:
        """Add the entries' markers to the index and verify the write. Raises BackendError."""


@runtime_checkable
class BatchDeletion(Protocol):
    """A backend that can delete values at several names in one request."""

    async def delete_txts(self, texts: Collection[TxtRecord]) -> None:
        """Delete the values that exist, none before those that precede it. Raises OutcomeUnknownError without a response."""


@runtime_checkable
class AtomicEdits(Protocol):
    """A backend that can change several names in one atomic request. A quota counts only the result."""

    async def edit_txts(self, edits: Sequence[TxtEdit]) -> bool:
        """Apply all edits or none. Return False, without a write, if they exceed one request.

        Raises ConflictError if a name does not have its old values, or OutcomeUnknownError if there is no response.
        """


@runtime_checkable
class StateLookup(Protocol):
    """A backend for which reading some manifest names takes fewer requests than searching for all."""

    async def read_states(self, names: Collection[Fqdn]) -> Sequence[TxtRecord]:
        """Return the TXT records at these manifest names, in any order."""


async def add_and_verify(backend: Backend, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
    """Add a value and confirm it by reading back. The write is never retried.

    If the value is missing afterwards, raises the write's own error, or NotStoredError if it had none.
    """
    await _write_and_verify(backend, [TxtRecord(name, value)], backend.add_txt(name, value, seen), present=True)


async def delete_and_verify(backend: Backend, name: Fqdn, value: bytes) -> None:
    """Delete a value and confirm it by reading back. Raises BackendError if it may still exist."""
    await _write_and_verify(backend, [TxtRecord(name, value)], backend.delete_txt(name, value), present=False)


async def delete_all_and_verify(backend: Backend, texts: Sequence[TxtRecord]) -> None:
    """Delete values so that none is gone before those that precede it. Raises BackendError if one may still exist."""
    if isinstance(backend, BatchDeletion):
        await _write_and_verify(backend, texts, backend.delete_txts(texts), present=False)
        return
    for text in texts:
        await delete_and_verify(backend, text.name, text.value)


async def _write_and_verify(
    backend: Backend, texts: Sequence[TxtRecord], write: Awaitable[None], *, present: bool
) -> None:
    write_error: BackendError | None = None
    try:
        await write
    except (ConflictError, OutcomeUnknownError) as error:
        write_error = error
    for text in texts:
        try:
            values = await backend.read_txt(text.name)
        except BackendError as error:
            raise OutcomeUnknownError(f"{text.name}: could not read back the write: {error}") from (
                write_error or error
            )
        if present and text.value not in values:
            raise write_error or NotStoredError(f"{text.name}: the TXT value is missing after it was written")
        if not present and text.value in values:
            raise write_error or OutcomeUnknownError(f"{text.name}: the TXT value still exists after it was deleted")
