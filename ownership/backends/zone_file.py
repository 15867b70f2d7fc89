"""An ownership backend for master files (RFC 1035 section 5) that no server is updating.

Each write replaces the file and increments the serial, dropping comments and $INCLUDE. A file that was written by
hand is therefore copied first. Signed zones are read-only.
"""

import asyncio
import fcntl
import os
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import count
from pathlib import Path
from typing import Final

import dns.name

from lib.base.files import copy_file, read_bytes, replace_file
from lib.base.paths import exists
from lib.zonemodel import rdtype
from lib.zonemodel.name import Fqdn, WireName, to_wire
from lib.zonemodel.records.txt import encode_text, join_strings
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import format_zone_file, read_zone_file
from lib.zonemodel.zonefile.reader import ZoneFileError
from ownership.backends.protocol import TxtRecord
from ownership.codec.encoding import MAX_VALUE_BYTES
from ownership.errors import ConflictError, RejectedError, UnavailableError
from ownership.naming import OwnerID, is_marker_name, state_hash

_SERIAL: Final = slice(-20, -16)

type _Edit = Callable[[list[bytes]], list[bytes]]


@dataclass(frozen=True, slots=True)
class ZoneFileBackend:
    """A zone stored in a master file. `ttl_s` applies only to new RRsets."""

    path: Path
    zone: Fqdn
    ttl_s: int = 300
    txt_value_bytes: int = MAX_VALUE_BYTES

    @property
    def enumerates(self) -> bool:
        return True

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """Return the manifests of all owners, regardless of `owners`."""
        return await self._list_txt(lambda name: state_hash(name, self.zone) is not None)

    async def list_markers(self) -> Sequence[TxtRecord]:
        return await self._list_txt(lambda name: is_marker_name(name, self.zone))

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        owner = to_wire(name)
        zone = await asyncio.to_thread(_load, self.path, self.zone)
        found = _txt_set(zone, owner)
        return [join_strings(rdata) for rdata in found.rdatas] if found is not None else []

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        def add(rdatas: list[bytes]) -> list[bytes]:
            values = {join_strings(rdata) for rdata in rdatas}
            if value in values:
                return rdatas
            if values != set(seen):
                raise ConflictError(f"{name}: the values changed since they were read")
            return [*rdatas, encode_text(value)]

        await asyncio.to_thread(self._edit, name, add)

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        await asyncio.to_thread(
            self._edit, name, lambda rdatas: [each for each in rdatas if join_strings(each) != value]
        )

    async def _list_txt(self, predicate: Callable[[Fqdn], bool]) -> list[TxtRecord]:
        zone = await asyncio.to_thread(_load, self.path, self.zone)
        named = [(_to_fqdn(rrset.owner), rrset) for rrset in zone.rrsets if rrset.rdtype == rdtype.TXT]
        return [
            TxtRecord(name, join_strings(rdata)) for name, rrset in named if predicate(name) for rdata in rrset.rdatas
        ]

    def _edit(self, name: Fqdn, edit: _Edit) -> None:
        owner = to_wire(name)
        with _locked(self.path):
            zone = _load(self.path, self.zone)
            existing = _txt_set(zone, owner) or RRset(owner, rdtype.TXT, self.ttl_s, ())
            after = tuple(edit(list(existing.rdatas)))
            if after == existing.rdatas:
                return
            if any(rrset.rdtype == rdtype.RRSIG for rrset in zone.rrsets):
                raise RejectedError(
                    f"{self.path}: cannot modify a signed zone; its DNSSEC signatures would become invalid"
                )
            rrsets = [
                _increment_serial(each) for each in zone.rrsets if (each.owner, each.rdtype) != (owner, rdtype.TXT)
            ]
            if after:
                rrsets.append(replace(existing, rdatas=after))
            _keep_original(self.path, zone)
            _write(self.path, format_zone_file(replace(zone, rrsets=tuple(rrsets))))


def open_zone_file(path: Path, origin: str | None = None) -> ZoneFileBackend:
    """Open a master file as a backend. Raises UnavailableError if it cannot be read."""
    return ZoneFileBackend(path, _to_fqdn(_load(path, origin).origin))


def _load(path: Path, origin: str | None) -> ZoneData:
    """Parse the file, reusing the previous result if it has not changed."""
    try:
        now = path.stat()
        return _parse_cached(path, origin, (now.st_ino, now.st_mtime_ns, now.st_size))
    except ZoneFileError as error:
        raise UnavailableError(str(error)) from error
    except OSError as error:
        raise UnavailableError(f"cannot read {path}: {error.strerror or error}") from error


@lru_cache(maxsize=1)
def _parse_cached(path: Path, origin: str | None, _version: tuple[int, int, int]) -> ZoneData:
    return read_zone_file(path, origin)


def _keep_original(path: Path, zone: ZoneData) -> None:
    """Copy the file to the first free name FILE.orig, FILE.orig2 and so on, unless rewriting it would lose nothing."""
    copies = (path.with_name(f"{path.name}.orig{number if number > 1 else ''}") for number in count(1))
    try:
        if read_bytes(path, path.stat().st_size) != format_zone_file(zone).encode():
            copy_file(path, next(each for each in copies if not exists(each)))
    except OSError as error:
        raise UnavailableError(f"cannot write a copy of {path}: {error.strerror or error}") from error


def _write(path: Path, content: str) -> None:
    try:
        replace_file(path, content.encode())
    except OSError as error:
        raise UnavailableError(f"cannot write {path}: {error.strerror or error}") from error


@contextmanager
def _locked(path: Path) -> Iterator[None]:
    """Hold an advisory lock on the parent directory, since the file itself is replaced on write."""
    try:
        directory = os.open(path.parent, os.O_RDONLY)
    except OSError as error:
        raise UnavailableError(f"cannot open {path.parent}: {error.strerror or error}") from error
    try:
        fcntl.flock(directory, fcntl.LOCK_EX)
        yield
    finally:
        os.close(directory)


def _txt_set(zone: ZoneData, owner: WireName) -> RRset | None:
    return next((rrset for rrset in zone.rrsets if (rrset.owner, rrset.rdtype) == (owner, rdtype.TXT)), None)


def _increment_serial(rrset: RRset) -> RRset:
    """Increment the serial of an SOA RRset (RFC 1982). Other RRsets are returned unchanged."""
    if rrset.rdtype != rdtype.SOA:
        return rrset
    (rdata,) = rrset.rdatas
    serial = (int.from_bytes(rdata[_SERIAL], "big") + 1) % 2**32
    return replace(rrset, rdatas=(rdata[:-20] + serial.to_bytes(4, "big") + rdata[-16:],))


def _to_fqdn(owner: WireName) -> Fqdn:
    return Fqdn(dns.name.from_wire(owner, 0)[0].to_text(omit_final_dot=True))
