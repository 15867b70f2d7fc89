"""What ownership needs of a zone: TXT values read, added and deleted one at a time.

Owns the contract only. A backend never decides anything, never retries a write and never takes a failed read for an empty one.

Single writes that are proved by reading back.

Owns what a lost answer and a conflict mean: nothing until the zone has been read. Never writes twice.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple, Protocol, runtime_checkable

from ownership.entry import Entry
from ownership.errors import BackendError, ConflictError, OutcomeUnknownError
from ownership.naming import OwnerID
from zonemodel.name import Fqdn


class TxtRecord(NamedTuple):
    """One TXT value and its name; the character-strings of the value are joined (RFC 1035 section 3.3.14)."""

    name: Fqdn
    value: bytes


class Backend(Protocol):
    """One zone. Every method may raise a BackendError; names are lowercase and without the trailing dot."""

    @property
    def zone(self) -> Fqdn:
        """The apex of the zone."""

    @property
    def txt_value_bytes(self) -> int:
        """The longest TXT value that may be written here; longer ones may be read."""

    @property
    def enumerates(self) -> bool:
        """Whether all names of the zone can be listed; each owner then has manifests at a name of its own."""

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """Return every TXT value at every name of manifests, in any order.

        A backend that cannot enumerate looks at the shared name and at those of `owners`.
        """

    async def list_markers(self) -> Sequence[TxtRecord]:
        """Return every TXT value at every name of markers.

        Called for migration, and before that by backends that enumerate for everything. Raises RefusedError where the zone does
        not tell its names.
        """

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        """Return the TXT values of a name, none when there are none."""

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        """Add a value to a name that has the values `seen`, where the zone can make that a condition.

        Adding what is there already is no error. Raises ConflictError when the name has others meanwhile, and
        OutcomeUnknownError when no answer came.
        """

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        """Delete exactly this value; deleting what is not there is no error. Raises OutcomeUnknownError."""


@runtime_checkable
class LegacyDiscovery(Protocol):
    """A backend whose readers of markers find them through something else than the markers, such as a catalogue."""

    async def restore_legacy_discovery(self, entries: Collection[Entry]) -> None:
        """Have these markers found, and return only after reading back that they will be; raises BackendError."""


async def add_and_verify(backend: Backend, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
    """Add a value to a name that has the values `seen`; returns only when a read shows it.

    Raises ConflictError when the name has others meanwhile and not this one, OutcomeUnknownError when it is not there though no
    answer said why, and other BackendErrors.
    """
    write_error: ConflictError | OutcomeUnknownError | None = None
    try:
        await backend.add_txt(name, value, seen)
    except (ConflictError, OutcomeUnknownError) as error:
        write_error = error
    if value in await _read_back(backend, name, write_error):
        return
    if write_error is not None:
        raise write_error
    raise OutcomeUnknownError(f"{name}: what was written is not there")


async def delete_and_verify(backend: Backend, name: Fqdn, value: bytes) -> None:
    """Delete exactly this value; returns only when a read shows that it is gone.

    Raises OutcomeUnknownError when it is still there, and other BackendErrors.
    """
    write_error: ConflictError | OutcomeUnknownError | None = None
    try:
        await backend.delete_txt(name, value)
    except (ConflictError, OutcomeUnknownError) as error:
        write_error = error
    if value not in await _read_back(backend, name, write_error):
        return
    if write_error is not None:
        raise write_error
    raise OutcomeUnknownError(f"{name}: what was deleted is still there")


async def _read_back(backend: Backend, name: Fqdn, write_error: BackendError | None) -> Collection[bytes]:
    """Return what stands at a name after a write; a read that fails leaves open what the write did, whatever it fails of."""
    try:
        return await backend.read_txt(name)
    except BackendError as error:
        raise OutcomeUnknownError(f"{name}: written to, but not read back: {error}") from (write_error or error)
