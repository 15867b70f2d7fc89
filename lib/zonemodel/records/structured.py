"""Typed bodies whose fields map directly to the presentation format: SRV, PTR, SVCB, HTTPS, DS, TLSA, SSHFP and NAPTR."""

from collections.abc import Iterator, Sequence
from typing import Annotated, Any, override

import pydantic

from lib.base.field import Field, FieldError, FieldErrorType, require_integer, require_string
from lib.base.model import Model
from lib.zonemodel.name import validate_domain_name, validate_pointer_target
from lib.zonemodel.records.model import ATOMIC_LIST, ToggleLookup, ToggleState, require_host, validate_list
from lib.zonemodel.records.rdata import (
    RdataModel,
    format_rdata,
    join_fields,
    parse_rdata,
    split_fields,
    validate_records,
)


class RecordsBody[RecordT: Model](Model):
    """The data of a record set."""

    records: Annotated[tuple[RecordT, ...], pydantic.Field(min_length=1, description="Unique records."), ATOMIC_LIST]


class SRVRecord(Model):
    """A service location (RFC 2782)."""

    priority: Annotated[int, pydantic.Field(ge=0, le=65535, description="Lower values are tried first.")]
    weight: Annotated[
        int, pydantic.Field(ge=0, le=65535, description="Share of traffic among records of equal priority.")
    ]
    port: Annotated[int, pydantic.Field(ge=0, le=65535, description="Port of the service.")]
    target: Annotated[
        str, pydantic.Field(description='Host name without a trailing dot, or "." if the service is unavailable.')
    ]


class PTRRecord(Model):
    """A pointer to another name (RFC 1035 section 3.3.12)."""

    target: Annotated[str, pydantic.Field(description="Absolute, lowercase name without a trailing dot.")]


class SVCBRecord(Model):
    """A service binding (RFC 9460)."""

    priority: Annotated[
        int, pydantic.Field(ge=0, le=65535, description="Lower values are tried first. 0 makes the record an alias.")
    ]
    target: Annotated[
        str, pydantic.Field(description='Host name without a trailing dot, or "." for the name of the record.')
    ]
    params: Annotated[
        str | None, pydantic.Field(description="Parameters in zone file syntax, such as alpn=h2,h3 port=8443.")
    ] = None


class DSRecord(Model):
    """The digest of a child zone's key (RFC 4034 section 5)."""

    key_tag: Annotated[int, pydantic.Field(ge=0, le=65535, description="Tag of the key.")]
    algorithm: Annotated[int, pydantic.Field(ge=0, le=255, description="DNSSEC algorithm number of the key.")]
    digest_type: Annotated[int, pydantic.Field(ge=0, le=255, description="Digest algorithm, such as 2 for SHA-256.")]
    digest: Annotated[str, pydantic.Field(description="Digest in hexadecimal.")]


class TLSARecord(Model):
    """A TLS certificate association (RFC 6698)."""

    usage: Annotated[int, pydantic.Field(ge=0, le=255, description="Certificate usage, such as 3 for DANE-EE.")]
    selector: Annotated[
        int, pydantic.Field(ge=0, le=255, description="Use 0 for the certificate, or 1 for its public key.")
    ]
    matching_type: Annotated[
        int, pydantic.Field(ge=0, le=255, description="Use 0 for the full data, 1 for SHA-256, or 2 for SHA-512.")
    ]
    certificate: Annotated[str, pydantic.Field(description="Certificate association data in hexadecimal.")]


class SSHFPRecord(Model):
    """An SSH host key fingerprint (RFC 4255)."""

    algorithm: Annotated[int, pydantic.Field(ge=0, le=255, description="Key algorithm, such as 4 for Ed25519.")]
    fingerprint_type: Annotated[int, pydantic.Field(ge=0, le=255, description="Use 1 for SHA-1, or 2 for SHA-256.")]
    fingerprint: Annotated[str, pydantic.Field(description="Fingerprint in hexadecimal.")]


class NAPTRRecord(Model):
    """A naming authority pointer (RFC 3403)."""

    order: Annotated[int, pydantic.Field(ge=0, le=65535, description="Lower values are processed first.")]
    preference: Annotated[int, pydantic.Field(ge=0, le=65535, description="Priority among records of equal order.")]
    flags: Annotated[str | None, pydantic.Field(description="Flags, such as S or U.")] = None
    service: Annotated[str | None, pydantic.Field(description="Service parameters, such as SIP+D2T.")] = None
    regexp: Annotated[str | None, pydantic.Field(description="Substitution expression, without zone file escapes.")] = (
        None
    )
    replacement: Annotated[
        str, pydantic.Field(description='Next name to query without a trailing dot, or "." for none.')
    ]


class StructuredModel(RdataModel):
    """A type whose body lists instances of `record_class`. See `split_fields` for `layout`."""

    def __init__(self, code: int, field: str, record_class: type[Model], layout: str) -> None:
        super().__init__(code)
        self._field = field
        self._record_class = record_class
        self._layout = layout
        self._fields = {info.alias or name: info for name, info in record_class.model_fields.items()}

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        records = record.child(self._field).child("records")
        errors = list(
            validate_list(records, ToggleState.ON, f"a non-empty list of records with {', '.join(self._fields)}")
        )
        errors = errors or [error for item in records.items() for error in self._validate_fields(item)]
        yield from errors or validate_records(records, self.code, lambda item: self._format(item.value))

    @override
    def values(self, body: Any) -> Sequence[bytes]:
        return [parse_rdata(self.code, self._format(record.dump())) for record in body.records]

    @override
    def build_body(self, values: Sequence[bytes]) -> Any:
        return RecordsBody[Any](records=tuple(map(self._build_record, values)))

    def _build_record(self, rdata: bytes) -> Model:
        fields = zip(self._fields, split_fields(self._layout, format_rdata(self.code, rdata)), strict=True)
        return self._record_class.model_validate({name: value for name, value in fields if value != ""})

    def _format(self, record: Any) -> str:
        return join_fields(self._layout, map(record.get, self._fields))

    def _validate_fields(self, item: Field) -> Iterator[FieldError]:
        for kind, (name, info) in zip(self._layout, self._fields.items(), strict=True):
            field = item.child(name)
            if kind == "i":
                yield from require_integer(field, 0, max(getattr(each, "le", 0) for each in info.metadata))
            elif kind == "n" and field.text != ".":
                yield from require_host(
                    field, validate_pointer_target if self._field == "ptr" else validate_domain_name
                )
            elif info.is_required():
                yield from require_string(field, "a non-empty string")
            elif field.present and field.text is None:
                yield field.error("a string", FieldErrorType.TYPE_INVALID)
