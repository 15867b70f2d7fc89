"""An ownership backend that uses DNS UPDATE (RFC 2136) with TSIG (RFC 8945).

Each addition has the previously read RRset as a prerequisite, so only one of two concurrent writers succeeds.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple, cast

import dns.exception
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.tsig
import dns.update
from dns.rdtypes.ANY.TXT import TXT

from lib.zonemodel.name import Fqdn, WireName, to_wire, wire_labels
from lib.zonemodel.protocol.client import Budget, Client, Failure, PrimaryError, System
from lib.zonemodel.protocol.message_reader import Message
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.protocol.tsig import TsigKey, tsig_bytes
from lib.zonemodel.records.model import labels_text
from lib.zonemodel.records.txt import split_strings
from ownership.backends.protocol import TxtEdit, TxtRecord
from ownership.codec.encoding import MAX_VALUE_BYTES
from ownership.codec.snapshot import MANIFEST_PREFIX, PAGE_PREFIX
from ownership.entry import Entry
from ownership.errors import ConflictError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.naming import CATALOG_PREFIX, OwnerID, is_marker_name, state_names

_OWNERSHIP_PREFIXES: Final = (MANIFEST_PREFIX, PAGE_PREFIX, b"heritage=dnsweaver")
_PREREQUISITE_RCODES: Final = frozenset({dns.rcode.YXDOMAIN, dns.rcode.YXRRSET, dns.rcode.NXRRSET, dns.rcode.NXDOMAIN})
_REJECTION_RCODES: Final = frozenset(
    {dns.rcode.REFUSED, dns.rcode.NOTAUTH, dns.rcode.NOTZONE, dns.rcode.NOTIMP, dns.rcode.FORMERR}
)
_MAX_EDIT_OCTETS: Final = 50_000
"""The values of one UPDATE. A message has at most 65,535 octets, including names and the signature."""
_MAX_MESSAGE_OCTETS: Final = 65_535
_MAX_TRANSFER_BYTES: Final = 512 * 2**20
_NEW_TTL_S: Final = 300
"""Existing RRsets keep their TTL (RFC 2181 section 5.2)."""
_CATALOG_CHUNK_NAMES: Final = 100
_MAX_CATALOG_CHUNKS: Final = 4096
_CATALOG_ATTEMPTS: Final = 4


class TxtSet(NamedTuple):
    """A TXT RRset. `ttl_s` is None if it does not exist."""

    ttl_s: int | None
    rdatas: tuple[TXT, ...]

    @property
    def words(self) -> set[bytes]:
        """The hostnames in a catalog chunk."""
        return {word for rdata in self.rdatas for string in rdata.strings for word in string.split()}


EMPTY_SET: Final = TxtSet(None, ())


class Rfc2136Backend:
    """A zone on the primary server at IP address `host`. If set, `key` signs every request.

    It reads with queries, so the key need not be allowed to transfer the zone.
    """

    txt_value_bytes: Final = MAX_VALUE_BYTES
    enumerates: Final = False

    def __init__(
        self,
        zone: Fqdn,
        host: str,
        port: int = 53,
        key: dns.tsig.Key | None = None,
        timeout_s: float = 5.0,
        *,
        system: System,
    ) -> None:
        self.zone = zone
        self.host = host
        self.port = port
        self._primary = Client(host, port, TsigKey.from_dnspython(key) if key else None, system, timeout_s)

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        names = state_names(self.zone, owners)
        return [TxtRecord(name, value) for name in names for value in await self.read_txt(name)]

    async def list_markers(self) -> Sequence[TxtRecord]:
        """Find the legacy markers with a zone transfer."""
        found = await self._transfer()
        names = [name for name in found if is_marker_name(name, self.zone)]
        return [TxtRecord(name, _join_strings(rdata)) for name in names for rdata in found[name].rdatas]

    async def _transfer(self) -> dict[Fqdn, TxtSet]:
        """Return all TXT RRsets of the zone (RFC 5936)."""
        try:
            zone = await self._primary.fetch_zone(to_wire(self.zone), Budget(_MAX_TRANSFER_BYTES))
        except PrimaryError as error:
            if error.rcode:
                raise RejectedError(f"{self.zone}: {self.host} rejected the zone transfer: {error}") from error
            raise UnavailableError(f"{self.zone}: zone transfer from {self.host} failed: {error}") from error
        by_owner: dict[WireName, list[Record]] = {}
        for record in zone.records:
            if record.rdtype == dns.rdatatype.TXT:
                by_owner.setdefault(record.owner, []).append(record)
        return {Fqdn(labels_text(wire_labels(owner))): _to_txt_set(records) for owner, records in by_owner.items()}

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        return [_join_strings(rdata) for rdata in (await self.read_set(name)).rdatas]

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        existing = await self.read_set(name)
        values = {_join_strings(rdata) for rdata in existing.rdatas}
        if value in values:
            return
        if values != set(seen):
            raise ConflictError(f"{name}: the values changed since they were read")
        await self._write(name, existing, split_strings(value))

    async def edit_txts(self, edits: Sequence[TxtEdit]) -> bool:
        """Send one UPDATE, which has the old values of each name as a prerequisite."""
        if sum(len(value) for edit in edits for value in (*edit.old, *(edit.old ^ edit.new))) > _MAX_EDIT_OCTETS:
            return False
        update = dns.update.UpdateMessage(_to_name(self.zone))
        for edit in edits:
            existing = await self.read_set(edit.name)
            if {_join_strings(rdata) for rdata in existing.rdatas} != edit.old:
                raise ConflictError(f"{edit.name}: the values changed since they were read")
            _require_unchanged(update, edit.name, existing)
            if removed := [rdata for rdata in existing.rdatas if _join_strings(rdata) not in edit.new]:
                update.delete(_to_name(edit.name), *removed)
            for value in sorted(edit.new - edit.old):
                self._add(update, edit.name, existing, split_strings(value))
        await self.send_update(update, edits[0].name)
        return True

    async def restore_legacy_discovery(self, entries: Collection[Entry]) -> None:
        """Add the entries' hostnames to dnsweaver's catalog, until a full read finds all of them."""
        failure = "the names are missing after they were written"
        for _ in range(_CATALOG_ATTEMPTS):
            chunks = await self._read_catalog()
            listed = {word.lower().rstrip(b".") for chunk in chunks for word in chunk.words}
            missing = sorted({entry.fqdn.encode() for entry in entries} - listed, reverse=True)
            if not missing:
                return
            try:
                await self._extend_catalog(max(len(chunks) - 1, 0), missing)
            except (ConflictError, OutcomeUnknownError) as error:
                failure = str(error)
        raise OutcomeUnknownError(f"{self.zone}: could not verify the dnsweaver catalog: {failure}")

    async def _read_catalog(self) -> list[TxtSet]:
        """Return the catalog's chunks. Like dnsweaver, stop at the first missing one."""
        chunks: list[TxtSet] = []
        while (chunk := await self.read_set(self._catalog_name(len(chunks)))).rdatas:
            chunks.append(chunk)
        return chunks

    async def _extend_catalog(self, index: int, missing: list[bytes]) -> None:
        """Move hostnames from `missing` into the chunks from `index` onwards."""
        while missing:
            existing = await self.read_set(name := self._catalog_name(index))
            words = existing.words
            while (
                missing
                and len(words) < _CATALOG_CHUNK_NAMES
                and len(b" ".join((*words, missing[-1]))) < MAX_VALUE_BYTES
            ):
                words.add(missing.pop())
            if words != existing.words:
                await self._write(name, existing, sorted(words), replace=True)
            index += 1

    def _catalog_name(self, index: int) -> Fqdn:
        if index >= _MAX_CATALOG_CHUNKS:
            raise RejectedError(f"{self.zone}: the dnsweaver catalog has more than {_MAX_CATALOG_CHUNKS} chunks")
        return Fqdn(f"{CATALOG_PREFIX}{index}.{self.zone}")

    async def _write(self, name: Fqdn, existing: TxtSet, strings: Sequence[bytes], *, replace: bool = False) -> None:
        """Add a TXT record, or replace the RRset with it, provided that the RRset still equals `existing`."""
        update = dns.update.UpdateMessage(_to_name(self.zone))
        _require_unchanged(update, name, existing)
        if replace:
            update.delete(_to_name(name), dns.rdatatype.TXT)
        self._add(update, name, existing, strings)
        await self.send_update(update, name)

    def _add(self, update: dns.update.UpdateMessage, name: Fqdn, existing: TxtSet, strings: Sequence[bytes]) -> None:
        ttl_s = _NEW_TTL_S if existing.ttl_s is None else existing.ttl_s
        update.add(_to_name(name), ttl_s, TXT(dns.rdataclass.IN, dns.rdatatype.TXT, strings))

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        """Delete a value using the server's RDATA, since other writers may split it into strings differently."""
        exact = [rdata for rdata in (await self.read_set(name)).rdatas if _join_strings(rdata) == value]
        if not exact:
            return
        update = dns.update.UpdateMessage(_to_name(self.zone))
        update.delete(_to_name(name), *exact)
        await self.send_update(update, name)

    async def read_set(self, name: Fqdn) -> TxtSet:
        """Return the TXT RRset at `name`, ignoring answers synthesized from a wildcard (RFC 4592)."""
        found = await self._query(name)
        if found.rdatas and not any(_join_strings(rdata).startswith(_OWNERSHIP_PREFIXES) for rdata in found.rdatas):
            parent = name.partition(".")[2]
            while parent.endswith(self.zone):
                if set((await self._query(Fqdn(f"*.{parent}"))).rdatas) == set(found.rdatas):
                    return EMPTY_SET
                parent = parent.partition(".")[2]
        return found

    async def _query(self, name: Fqdn) -> TxtSet:
        query = dns.message.make_query(_to_name(name), dns.rdatatype.TXT, flags=0)
        try:
            reply = await self._exchange(query)
        except PrimaryError as error:
            raise UnavailableError(f"{name}: query to {self.host} port {self.port} failed: {error}") from error
        code = dns.rcode.Rcode.make(reply.rcode)
        if code in _REJECTION_RCODES:
            raise RejectedError(f"{name}: {self.host} returned {dns.rcode.to_text(code)}")
        is_authoritative = code in {dns.rcode.NOERROR, dns.rcode.NXDOMAIN} and reply.is_authoritative
        if not is_authoritative:
            # A forwarder zone passes on the queries for names that it lacks, so only a transfer shows what it has.
            return (await self._transfer()).get(name, EMPTY_SET)
        wanted = _to_name(name).to_digestable(), dns.rdatatype.TXT
        return _to_txt_set([each for each in reply.answer if (each.owner, each.rdtype) == wanted])

    async def send_update(self, update: dns.update.UpdateMessage, name: Fqdn) -> None:
        try:
            reply = await self._exchange(update)
        except dns.exception.TooBig as error:
            raise RejectedError(
                f"{name}: the update does not fit in a DNS message; delete unused TXT records there"
            ) from error
        except PrimaryError as error:
            if error.failure is Failure.UNREACHABLE:
                raise UnavailableError(f"{name}: cannot reach {self.host} port {self.port}: {error}") from error
            if error.rcode == dns.rcode.NOTAUTH:
                raise RejectedError(f"{name}: {self.host} rejected the TSIG signature: {error}") from error
            raise OutcomeUnknownError(f"{name}: {self.host} did not respond to the update: {error}") from error
        code = dns.rcode.Rcode.make(reply.rcode)
        message = f"{name}: {self.host} returned {dns.rcode.to_text(code)} for the update"
        if code in _PREREQUISITE_RCODES:
            raise ConflictError(message)
        if code in _REJECTION_RCODES:
            raise RejectedError(message)
        if code != dns.rcode.NOERROR:
            raise OutcomeUnknownError(message)

    async def _exchange(self, request: dns.message.Message) -> Message:
        """Send a request. Raises PrimaryError, or TooBig before anything is sent."""
        key = self._primary.key
        signature_bytes = tsig_bytes(key) if key else 0
        reply = await self._primary.exchange(request.to_wire(max_size=_MAX_MESSAGE_OCTETS - signature_bytes))
        # The client accepts unsigned errors, but a forged NXDOMAIN would hide the records of another owner.
        if key and reply.tsig_offset is None:
            code = dns.rcode.to_text(dns.rcode.Rcode.make(reply.rcode))
            raise PrimaryError(f"it returned {code} without a signature", Failure.KEY, reply.rcode)
        return reply


def _to_txt_set(records: Sequence[Record]) -> TxtSet:
    ttl_s = min((each.ttl_s for each in records), default=None)
    return TxtSet(ttl_s, parse_txt_rdatas(each.rdata for each in records))


def parse_txt_rdatas(rdatas: Iterable[bytes]) -> tuple[TXT, ...]:
    """Convert TXT records from wire format, without duplicates. Raises DNSException if one is malformed."""
    unique = dict.fromkeys(rdatas)
    return tuple(cast(TXT, dns.rdata.from_wire("IN", "TXT", each, 0, len(each))) for each in unique)


def _require_unchanged(update: dns.update.UpdateMessage, name: Fqdn, existing: TxtSet) -> None:
    if existing.rdatas:
        update.present(_to_name(name), *existing.rdatas)
    else:
        update.absent(_to_name(name), dns.rdatatype.TXT)


def _to_name(name: Fqdn) -> dns.name.Name:
    return dns.name.from_text(name, dns.name.root)


def to_fqdn(name: dns.name.Name) -> Fqdn:
    return Fqdn(name.to_text(omit_final_dot=True).lower())


def _join_strings(rdata: TXT) -> bytes:
    return b"".join(rdata.strings)
