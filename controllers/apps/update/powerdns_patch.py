"""The translation of a PowerDNS `PATCH` body to the update section of a dynamic update, without I/O."""

import struct
from collections.abc import Iterator, Sequence
from typing import Annotated, Final, NamedTuple

import dns.exception
import dns.name
from dns.rcode import Rcode
from dns.rdataclass import ANY, IN
from dns.rdatatype import RdataType
from pydantic import BaseModel, Field, ValidationError

from controllers.apps.update.message import Record, RejectedError, relative_name
from controllers.apps.update.notes import Comment, Comments
from controllers.apps.update.plan import RRsetKey
from controllers.apps.update.powerdns_content import format_content, parse_content
from lib.base.text import truncate
from lib.base.untrusted import DocumentError, DocumentTooLargeError, decode_json
from lib.zonemodel.records import MAX_TTL_S, RecordType
from lib.zonemodel.records.rdata import MAX_WIRE_OCTETS, canonical_rdata, is_too_large

MAX_RRSETS: Final = 1000
MAX_PATCH_RECORDS: Final = 2500
MAX_COMMENTS: Final = 100
MAX_COMMENT_CHARS: Final = 1024
_MAX_NAME_CHARS: Final = 4 * 255
_MAX_QUOTED_CHARS: Final = 100
_TOO_LARGE: Final = "The request has too many records. Send it in smaller parts."


# Like PowerDNS, the models ignore other fields: clients send back the whole zone object that they have read.
class _Record(BaseModel):
    content: str | None = None  # Some clients send null with a DELETE.
    disabled: bool | None = None
    set_ptr: Annotated[bool | None, Field(alias="set-ptr")] = None


class _Comment(BaseModel):
    content: Annotated[str, Field(max_length=MAX_COMMENT_CHARS)]
    account: Annotated[str, Field(max_length=255)] | None = None
    modified_at: Annotated[int, Field(ge=0, lt=2**53)] | None = None


class _RRset(BaseModel):
    name: str
    type: Annotated[str, Field(max_length=16)]
    changetype: Annotated[str, Field(max_length=16)]
    ttl: int | None = None
    records: Annotated[list[_Record], Field(fail_fast=True)] | None = None
    comments: Annotated[list[_Comment], Field(max_length=MAX_COMMENTS, fail_fast=True)] | None = None


class _Patch(BaseModel):
    rrsets: Annotated[list[_RRset], Field(max_length=MAX_RRSETS, fail_fast=True)]


class NewComments(NamedTuple):
    """The comments that replace those of an RRset."""

    rrset: RRsetKey
    comments: Comments


type PatchStep = Record | NewComments


def parse_patch(body: bytes, origin: dns.name.Name) -> Iterator[PatchStep]:
    """Yield the deletion, the new records and the comments of each RRset. Each is parsed when it is requested.

    Raises:
        RejectedError: With FORMERR if the body is not JSON.
    """
    rrsets = _read_rrsets(body)
    contents = [record.content or "" for rrset in rrsets for record in rrset.records or ()]
    if len(contents) > MAX_PATCH_RECORDS or is_too_large(contents):
        raise RejectedError(_TOO_LARGE)
    # Short text can expand a thousandfold, as in the port bitmap of WKS.
    remaining_octets = MAX_WIRE_OCTETS + sum(len(each.encode()) for each in contents)
    seen: set[tuple[Record, str]] = set()
    for rrset in rrsets:
        try:
            deletion, changetype = _parse_target(rrset, origin), rrset.changetype.upper()
            if (deletion, changetype) in seen:
                raise ValueError(f"It has the changetype {changetype} twice. List all of its records in one RRset.")
            seen.add((deletion, changetype))
            for step in _parse_change(rrset, changetype, deletion):
                remaining_octets -= len(step.rdata) if isinstance(step, Record) else 0
                if remaining_octets < 0:
                    raise RejectedError(_TOO_LARGE)
                yield step
        except ValueError as error:
            raise RejectedError(f"RRset {_shorten(rrset.name)} IN {rrset.type}: {error}") from None


def order_update(steps: Sequence[PatchStep]) -> list[Record]:
    """Return an update that first deletes every RRset, and then adds the new records.

    The order of the RRsets therefore does not matter when a CNAME takes the place of other records.
    """
    records = [each for each in steps if isinstance(each, Record)]
    deletions = dict.fromkeys(each for each in records if each.rdclass == ANY)
    return [*deletions, *(each for each in records if each.rdclass == IN)]


def parse_name(text: str) -> dns.name.Name:
    """Parse an absolute name. Raises ValueError."""
    if not text.isascii() or len(text) > _MAX_NAME_CHARS:
        raise ValueError("The name is too long or not ASCII. Write an internationalized name with xn--.")
    try:
        name = dns.name.from_text(text, origin=None)
    except (dns.exception.DNSException, struct.error) as error:  # The second is for an escape above 255.
        raise ValueError(f"The name is malformed: {error}") from None
    if not name.is_absolute():
        raise ValueError("The name is not canonical. End it with a dot.")
    return name


def parse_type(text: str) -> int:
    """Return the code of a record type. Raises ValueError."""
    if text.upper() == "SOA":
        return RdataType.SOA
    try:
        return RecordType(text.upper()).code
    except ValueError:
        raise ValueError(f"The type {_shorten(text)} is not supported.") from None


def _read_rrsets(body: bytes) -> list[_RRset]:
    try:
        return _Patch.model_validate(decode_json(body)).rrsets
    except DocumentTooLargeError:
        raise RejectedError(_TOO_LARGE) from None
    except DocumentError as error:
        raise RejectedError(f"The body {error}.", Rcode.FORMERR) from None
    except ValidationError as error:
        first = error.errors(include_input=False)[0]
        raise RejectedError(f"{'.'.join(map(str, first['loc'])) or 'The body'}: {first['msg']}.") from None


def _parse_target(rrset: _RRset, origin: dns.name.Name) -> Record:
    """Return the update that deletes an RRset."""
    name = relative_name(parse_name(rrset.name), origin)
    if name is None:
        raise ValueError(f"The name is outside the zone {origin}")
    return Record(name, parse_type(rrset.type), ANY, 0, b"")


def _parse_change(rrset: _RRset, changetype: str, deletion: Record) -> Iterator[PatchStep]:
    """A REPLACE changes the records, the comments or both. Comments go with the last record."""
    if changetype not in ("REPLACE", "DELETE"):
        raise ValueError(f"The changetype {changetype!r} is not supported. Use REPLACE or DELETE.")
    if changetype == "DELETE" or rrset.records == []:
        yield deletion
        return
    if rrset.records is None and rrset.comments is None:
        raise ValueError("REPLACE needs records or comments. To remove all of them, use DELETE.")
    if rrset.records is not None:
        yield deletion
        yield from _parse_records(rrset.records, rrset.ttl, deletion)
    if rrset.comments is not None:
        comments = tuple(Comment(each.content, each.account or "", each.modified_at or 0) for each in rrset.comments)
        yield NewComments((deletion.name or "", deletion.rdtype), comments)


def _parse_records(records: Sequence[_Record], ttl_s: int | None, target: Record) -> Iterator[Record]:
    """Yield the updates that add the records of a REPLACE."""
    if ttl_s is None or not 0 <= ttl_s <= MAX_TTL_S:
        raise ValueError(f"The ttl must be from 0 to {MAX_TTL_S}.")
    ttl_s = max(ttl_s, 1)  # The lowest TTL of a RecordSet.
    seen: set[bytes] = set()
    octets = 0
    for each in records:
        if each.content is None:
            raise ValueError("A record has no content.")
        if each.disabled:
            raise ValueError("Disabled records are not supported. Leave them out.")
        if each.set_ptr:
            raise ValueError("set-ptr is not supported. Let the reverse zone derive its PTR records.")
        try:
            rdata = parse_content(target.rdtype, each.content)
            canonical = canonical_rdata(target.rdtype, rdata)
        except ValueError as error:
            raise ValueError(f"The record '{_shorten(each.content)}' is invalid: {_shorten(str(error))}") from None
        if canonical in seen:
            raise ValueError(f"The record '{_shorten(each.content)}' is listed twice.")
        octets += len(rdata)
        if octets > MAX_WIRE_OCTETS:
            raise ValueError("The records do not fit in a DNS message.")
        seen.add(canonical)
        text = "" if each.content == format_content(target.rdtype, rdata) else each.content
        yield Record(target.name, target.rdtype, IN, ttl_s, rdata, canonical, text)


def _shorten(text: str) -> str:
    return truncate(text, _MAX_QUOTED_CHARS)
