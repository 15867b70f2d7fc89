"""The record types that a RecordSet can declare, and operations on bodies of any type.

Each type implements `RecordModel` in a module of this package. See "Adding a record type" in CONTRIBUTING.md.

Read `model.py` first, and then `mx.py` as an example of a type.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from functools import cached_property
from typing import Annotated, Any, Final, override

import dns.rdatatype
import pydantic

from lib.base.field import Field, FieldError, FieldErrorType
from lib.base.json_memo import memoize_json
from lib.base.model import CompactModel, Model
from lib.zonemodel import rdtype
from lib.zonemodel.name import APEX, validate_owner_name
from lib.zonemodel.records.address import AAAABody, AAAAModel, ABody, AModel
from lib.zonemodel.records.caa import CAABody, CAAModel
from lib.zonemodel.records.cname import CNAMEBody, CNAMEModel
from lib.zonemodel.records.model import ATOMIC_LIST, RecordModel, ToggleLookup, ToggleState
from lib.zonemodel.records.mx import MXBody, MXModel
from lib.zonemodel.records.ns import NSBody, NSModel
from lib.zonemodel.records.rdata import (
    RdataModel,
    canonical_rdata,
    format_rdata,
    parse_rdata,
    parse_rdatas,
    validate_rdata,
)
from lib.zonemodel.records.structured import (
    DSRecord,
    NAPTRRecord,
    PTRRecord,
    RecordsBody,
    SRVRecord,
    SSHFPRecord,
    StructuredModel,
    SVCBRecord,
    TLSARecord,
)
from lib.zonemodel.records.txt import TXTBody, TXTModel
from lib.zonemodel.rrset import MAX_ANSWER_OCTETS, answer_octets

MAX_TTL_S: Final = 2**31 - 1
EXPECTED_OWNER: Final = (
    'a name relative to the zone ("www", "*.apps", or "@" for the apex) in lowercase ASCII without a trailing dot'
)


EXPECTED_TYPE: Final = (
    "an uppercase record type such as A, TXT or SRV, or TYPE<number> for a type without a name; "
    "SOA, meta types and records that a signer generates are not supported"
)
MAX_LISTED_TYPES: Final = 128
ALL_TYPES: Final = "*"
"""The `extendedTypes` entry that stands for every type."""

# The list is explicit because objects store these names: a dnspython upgrade must not rename TYPE<number>.
_RDATA_ONLY_TYPES: Final = (
    "A6 AFSDB AMTRELAY APL AVC BRID CDNSKEY CDS CERT CSYNC DHCID DLV DNSKEY DSYNC EUI48 EUI64 GPOS HHIT HINFO HIP "
    "IPSECKEY ISDN KEY KX L32 L64 LOC LP MB MG MINFO MR NID NINFO NSAP NULL OPENPGPKEY PX RESINFO RP RT SMIMEA SPF "
    "TA URI WALLET WKS X25"
)
_FORBIDDEN_CODES: Final = frozenset(
    {
        *range(128, 256),  # meta types (RFC 6895 section 3.1)
        *map(dns.rdatatype.from_text, ("SOA", "OPT", "MD", "MF")),
        *map(dns.rdatatype.from_text, ("RRSIG", "NSEC", "NSEC3", "NSEC3PARAM", "SIG", "NXT", "ZONEMD")),
    }
)
_NUMBERED_TYPE: Final = "TYPE[1-9][0-9]{0,4}"


class RecordType(StrEnum):
    """The record types that a RecordSet supports.

    A type without a name is written as `TYPE<number>` (RFC 3597) and is omitted from iteration. Each type has exactly
    one spelling, so `TYPE2` cannot bypass the grants and conflict rules for NS.
    """

    A = "A"
    AAAA = "AAAA"
    TXT = "TXT"
    CNAME = "CNAME"
    MX = "MX"
    CAA = "CAA"
    NS = "NS"
    SRV = "SRV"
    PTR = "PTR"
    HTTPS = "HTTPS"
    SVCB = "SVCB"
    DS = "DS"
    TLSA = "TLSA"
    SSHFP = "SSHFP"
    NAPTR = "NAPTR"
    DNAME = "DNAME"
    vars().update({name: name for name in _RDATA_ONLY_TYPES.split()})

    @classmethod
    @override
    def _missing_(cls, value: object) -> Any:
        if not isinstance(value, str) or not re.fullmatch(_NUMBERED_TYPE, value):
            return None
        code = int(value.removeprefix("TYPE"))
        if code >= 0xFFFF or code in _FORBIDDEN_CODES or code in _NAMED_TYPES:
            return None
        return cls._value2member_map_.setdefault(value, cls.unlisted(value))

    @classmethod
    def unlisted(cls, name: str) -> RecordType:
        """Create a type that parsing and iteration do not return."""
        member = str.__new__(cls, name)
        member._name_ = member._value_ = name
        return member

    @classmethod
    def __get_pydantic_json_schema__(cls, *_: object) -> dict[str, Any]:
        return {"type": "string", "maxLength": 16, "pattern": f"^({'|'.join(cls)}|{_NUMBERED_TYPE})$"}

    @classmethod
    def parse(cls, text: str | None) -> RecordType | None:
        """Return the type with this name, or None if a RecordSet cannot declare it."""
        try:
            return cls(text or "")
        except ValueError:
            return None

    @classmethod
    def from_code(cls, code: int) -> RecordType | None:
        """Return the type with this code, or None if a RecordSet cannot declare it."""
        return _NAMED_TYPES.get(code) or cls.parse(f"TYPE{int(code)}")

    @cached_property
    def model(self) -> RecordModel[Any, Any]:
        """The validation and conversions of this type."""
        return MODELS.get(self) or RdataModel(self.code)

    @cached_property
    def code(self) -> int:
        return int(dns.rdatatype.from_text(self.value))

    @cached_property
    def field(self) -> str:
        """The lowercase name, which is the key of the typed body if the type has one."""
        return self.value.lower()


class RecordBodies(CompactModel):
    """The type-specific data of a record set. Only the field for the record set's type may be set."""

    a: Annotated[ABody | None, pydantic.Field(description="Record data for type A.")] = None
    aaaa: Annotated[AAAABody | None, pydantic.Field(description="Record data for type AAAA.")] = None
    txt: Annotated[TXTBody | None, pydantic.Field(description="Record data for type TXT.")] = None
    cname: Annotated[CNAMEBody | None, pydantic.Field(description="Record data for type CNAME.")] = None
    mx: Annotated[MXBody | None, pydantic.Field(description="Record data for type MX.")] = None
    caa: Annotated[CAABody | None, pydantic.Field(description="Record data for type CAA.")] = None
    ns: Annotated[
        NSBody | None, pydantic.Field(description="Record data for type NS, which delegates a child zone.")
    ] = None
    srv: Annotated[RecordsBody[SRVRecord] | None, pydantic.Field(description="Record data for type SRV.")] = None
    ptr: Annotated[RecordsBody[PTRRecord] | None, pydantic.Field(description="Record data for type PTR.")] = None
    https: Annotated[RecordsBody[SVCBRecord] | None, pydantic.Field(description="Record data for type HTTPS.")] = None
    svcb: Annotated[RecordsBody[SVCBRecord] | None, pydantic.Field(description="Record data for type SVCB.")] = None
    ds: Annotated[RecordsBody[DSRecord] | None, pydantic.Field(description="Record data for type DS.")] = None
    tlsa: Annotated[RecordsBody[TLSARecord] | None, pydantic.Field(description="Record data for type TLSA.")] = None
    sshfp: Annotated[RecordsBody[SSHFPRecord] | None, pydantic.Field(description="Record data for type SSHFP.")] = None
    naptr: Annotated[RecordsBody[NAPTRRecord] | None, pydantic.Field(description="Record data for type NAPTR.")] = None
    rdata: Annotated[
        tuple[str, ...] | None,
        pydantic.Field(
            min_length=1,
            description="Records in zone file syntax, instead of a typed body. Names end with a dot. Not allowed for A, AAAA, CNAME or NS.",
        ),
        ATOMIC_LIST,
    ] = None
    spelling: Annotated[
        tuple[str, ...] | None,
        pydantic.Field(
            min_length=1,
            description="Records of the CNAME, MX or NS body, in zone file syntax, with capital letters to serve. Set by dynamic updates.",
        ),
        ATOMIC_LIST,
    ] = None


MODELS: Final[Mapping[str, RecordModel[Any, Any]]] = {
    "A": AModel(rdtype.A),
    "AAAA": AAAAModel(rdtype.AAAA),
    "TXT": TXTModel(rdtype.TXT),
    "CNAME": CNAMEModel(rdtype.CNAME),
    "MX": MXModel(rdtype.MX),
    "CAA": CAAModel(rdtype.CAA),
    "NS": NSModel(rdtype.NS),
    "SRV": StructuredModel(rdtype.SRV, "srv", SRVRecord, "iiin"),
    "PTR": StructuredModel(rdtype.PTR, "ptr", PTRRecord, "n"),
    "HTTPS": StructuredModel(rdtype.HTTPS, "https", SVCBRecord, "inr"),
    "SVCB": StructuredModel(rdtype.SVCB, "svcb", SVCBRecord, "inr"),
    "DS": StructuredModel(rdtype.DS, "ds", DSRecord, "iiir"),
    "TLSA": StructuredModel(rdtype.TLSA, "tlsa", TLSARecord, "iiir"),
    "SSHFP": StructuredModel(rdtype.SSHFP, "sshfp", SSHFPRecord, "iir"),
    "NAPTR": StructuredModel(rdtype.NAPTR, "naptr", NAPTRRecord, "iiqqqn"),
}
"""The models of the types that have a typed body."""
CORE_TYPES: Final = tuple(map(RecordType, ("A", "AAAA", "TXT", "CNAME", "MX", "CAA", "NS")))
"""The types that a Provider can list in `supportedTypes`."""
BODY_FIELDS: Final = tuple(RecordBodies.model_fields)
_BODY_FIELD_SET: Final = frozenset(BODY_FIELDS)
_NAMED_TYPES: Final[Mapping[int, RecordType]] = {each.code: each for each in RecordType}
_TYPED_ONLY: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME, RecordType.NS})
"""Withdrawals and delegation rules read these bodies, so `rdata` would bypass them."""
_LOWERCASE_BODIES: Final = frozenset({RecordType.CNAME.field, RecordType.MX.field, RecordType.NS.field})
"""The bodies that allow only lowercase names, and therefore `spelling`."""
_CHECK_OTHER_BODIES_FIRST: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.TXT})


_validate_bodies: Final = memoize_json(RecordBodies.model_validate)


def parse_bodies(record: Mapping[str, Any]) -> RecordBodies:
    """Parse the body fields of a RecordSet's spec. Raises ValueError.

    Several checks of one write need the bodies, and only the first has to parse them.
    """
    return _validate_bodies({name: value for name, value in record.items() if name in _BODY_FIELD_SET})


def present_body_fields(bodies: RecordBodies) -> tuple[str, ...]:
    """Return the body fields that are set, including `spelling`."""
    fields = vars(bodies)
    return tuple([field for field in BODY_FIELDS if fields[field] is not None])


def body_field(record_type: RecordType, bodies: RecordBodies | Field) -> str:
    """Return the field that must hold the records of a parsed or unparsed record set: its typed body or `rdata`."""
    has_rdata = bodies.child("rdata").present if isinstance(bodies, Field) else bodies.rdata is not None
    return "rdata" if record_type not in MODELS or (has_rdata and record_type not in _TYPED_ONLY) else record_type.field


def record_values(record_type: RecordType, bodies: RecordBodies) -> Sequence[Any]:
    """Return the values of a record set, or an empty sequence if it has no body. Raises ValueError."""
    field = body_field(record_type, bodies)
    if (body := getattr(bodies, field)) is None:
        return ()
    if field == "rdata":
        return [record_type.model.from_rdata(rdata) for rdata in encode_bodies(bodies, record_type)]
    return record_type.model.values(body)


def encode_bodies(bodies: RecordBodies, record_type: RecordType | None = None) -> tuple[bytes, ...]:
    """Return the rdata of a record set, deduplicated and in canonical order (RFC 4034 section 6.3).

    `record_type` defaults to the record set's `type` field, or else to the type of the typed body that is present.

    Raises:
        ValueError: No body is present, or a value has no wire format.
    """
    fields = vars(bodies)
    kind = record_type or fields.get("type") or _infer_type(bodies)
    if kind is None or not fields[field := body_field(kind, bodies)]:
        raise ValueError("a record set needs a body")
    model: RecordModel[Any, Any] = RdataModel(kind.code) if field == "rdata" else kind.model
    rdatas = {model.to_rdata(value) for value in model.values(fields[field])}
    if bodies.spelling and field in _LOWERCASE_BODIES:
        # The body decides which records exist, so the rules that read it cannot be bypassed.
        spelled = {canonical_rdata(kind.code, wire): wire for wire in parse_rdatas(kind.code, bodies.spelling)}
        rdatas = {spelled.get(rdata, rdata) for rdata in rdatas}
    return tuple(sorted(rdatas))


def _infer_type(bodies: RecordBodies) -> RecordType | None:
    return RecordType.parse("".join(present_body_fields(bodies)).removesuffix("spelling").upper())


def decode_rrset(record_type: RecordType, rdatas: Iterable[bytes]) -> dict[str, Any]:
    """Convert an RRset to RecordSet spec fields, such as `{"srv": {...}}` or `{"rdata": [...]}`.

    The typed body is used if it is valid and encodes to the same data. Nothing is lost except the case of CNAME, NS and
    MX targets. The result fails `validate_body` only for malformed rdata or an invalid CNAME or NS target.
    """
    wires = tuple(sorted(set(rdatas)))
    if record_type in _TYPED_ONLY:
        return {record_type.field: decode_body(record_type, wires)}
    if record_type in MODELS:
        with suppress(ValueError):
            fields = {record_type.field: decode_body(record_type, wires)}
            expected = {canonical_rdata(rdtype.MX, wire) if record_type is RecordType.MX else wire for wire in wires}
            valid = not any(record_type.model.validate(Field("", fields), lambda _: ToggleState.ON))
            # A Provider's CEL rules cannot read a string with a NUL character, so they would reject the RecordSet.
            is_usable = valid and not _contains_nul(fields)
            if is_usable and set(encode_bodies(RecordBodies.model_validate(fields))) == expected:
                return fields
    return {"rdata": RdataModel(record_type.code).build_body(wires)}


def _contains_nul(value: object) -> bool:
    """Return whether any string in a JSON value contains a NUL character."""
    if isinstance(value, dict):
        return any(map(_contains_nul, value.values()))
    if isinstance(value, list | tuple):
        return any(map(_contains_nul, value))
    return isinstance(value, str) and "\0" in value


def decode_spelling(record_type: RecordType, body: Mapping[str, Any], rdatas: Iterable[bytes]) -> dict[str, Any]:
    """Return the `spelling` field that restores the case that `body`, a result of `decode_rrset`, has lost, if any."""
    if _LOWERCASE_BODIES.isdisjoint(body):
        return {}
    code = record_type.code
    texts = [format_rdata(code, wire) for wire in sorted(rdatas) if wire != canonical_rdata(code, wire)]
    return {"spelling": texts} if texts else {}


def decode_body(record_type: RecordType, rdatas: Iterable[bytes]) -> dict[str, Any]:
    """Convert an RRset's rdata to a typed body, with sorted values. The result may still fail `validate_body`.

    Raises:
        NotTextError: A manifest cannot represent one of the records.
    """
    model = record_type.model
    body: Model = model.build_body([model.from_rdata(rdata) for rdata in sorted(rdatas)])
    return body.dump()


def validate_owner_field(name: Field, *, domain: str | None = None) -> Iterator[FieldError]:
    """Validate a record set's name. `domain` is the zone's name, if it is known."""
    if not name.text:
        return
    if error := validate_owner_name(name.text, domain):
        yield name.error(f"{EXPECTED_OWNER}; the name {error}")


def validate_type(field: Field) -> Iterator[FieldError]:
    """Yield an error unless the field names a type that a RecordSet can declare."""
    if RecordType.parse(field.text) is None:
        yield field.error(EXPECTED_TYPE, FieldErrorType.NOT_SUPPORTED)


def validate_body(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    """Validate the body fields of a RecordSet spec or ZoneUnit item. Unknown record types are skipped."""
    record_type = RecordType.parse(record.child("type").text)
    if record_type is None:
        return
    yield from _validate_placement(record.child("name"), record_type)
    field = body_field(record_type, record)
    model: RecordModel[Any, Any] = RdataModel(record_type.code) if field == "rdata" else record_type.model
    if record_type in _CHECK_OTHER_BODIES_FIRST:
        yield from _forbid_other_bodies(record, record_type, field)
        yield from model.validate(record, toggles)
    else:
        yield from model.validate(record, toggles)
        yield from _forbid_other_bodies(record, record_type, field)
    if field in _LOWERCASE_BODIES and record.child("spelling").present:
        yield from _validate_spelling(record, record_type, field)


def _validate_spelling(record: Field, record_type: RecordType, field: str) -> Iterator[FieldError]:
    spelling, code = record.child("spelling"), record_type.code
    if errors := list(validate_rdata(spelling, code)):
        yield from errors
        return
    try:
        declared = encode_bodies(RecordBodies.model_validate({field: record.child(field).value}), record_type)
    except ValueError:
        declared = ()
    for item in spelling.items():
        wire = parse_rdata(code, item.text or "")
        if canonical_rdata(code, wire) not in declared:
            yield item.error(
                f"a record of {record.child(field).path} in another case; change or remove {spelling.path}"
            )


def _validate_placement(name: Field, record_type: RecordType) -> Iterator[FieldError]:
    if record_type is RecordType.DS and name.text == APEX:
        yield name.error("the name of a child zone; a zone's DS records belong in its parent", FieldErrorType.FORBIDDEN)
    if record_type in (RecordType.DS, RecordType.DNAME) and (name.text or "").partition(".")[0] == "*":
        yield name.error(f"a name without a wildcard for {record_type} (RFC 4592 section 4)", FieldErrorType.FORBIDDEN)


def _forbid_other_bodies(record: Field, record_type: str, field: str) -> Iterator[FieldError]:
    permitted = (field, "spelling") if field in _LOWERCASE_BODIES else (field,)
    for other in sorted(_BODY_FIELD_SET.intersection(record.names()).difference(permitted), key=BODY_FIELDS.index):
        allowed = f"nothing; a record set of type {record_type} can set only {record.child(field).path}"
        if other == record_type.lower():
            allowed = f"nothing when {record.child(field).path} is set"
        yield record.child(other).error(allowed, FieldErrorType.FORBIDDEN)


def validate_size(record: Field) -> Iterator[FieldError]:
    """Yield an error if the record set does not fit in a DNS message, even over TCP (RFC 1035 section 4.2.2)."""
    record_type = RecordType.parse(record.child("type").text)
    if record_type is None:
        return
    field = body_field(record_type, record)
    body = record.child(field)
    try:
        octets = answer_octets(encode_bodies(parse_bodies({field: body.value}), record_type))
    except ValueError:  # A Provider that disables core validation checks such bodies itself.
        return
    if octets > MAX_ANSWER_OCTETS:
        allowed = f"a record set of at most {MAX_ANSWER_OCTETS} octets in a DNS message (actual size: {octets})"
        yield body.error(allowed, FieldErrorType.TOO_LONG)
