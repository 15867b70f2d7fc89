"""NS records, which delegate a child zone."""

from collections.abc import Iterator, Sequence
from typing import Annotated, override

import pydantic

from lib.base.field import Field, FieldError, FieldErrorType, validate_unique
from lib.base.model import Model
from lib.zonemodel.records.model import ATOMIC_LIST, NameModel, ToggleLookup, ToggleState, require_host, validate_list


class NSBody(Model):
    """Name servers of a delegated child zone (RFC 1034 section 4.2.1)."""

    name_servers: Annotated[
        tuple[str, ...],
        pydantic.Field(
            min_length=1,
            description="Host names of the child zone's name servers: absolute, lowercase, no trailing dot.",
        ),
        ATOMIC_LIST,
    ]


class NSModel(NameModel[NSBody]):
    """Each value is the host name of a name server."""

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        yield from validate_delegation(record.child("name"))
        servers = record.at("ns.nameServers")
        errors = list(validate_list(servers, ToggleState.ON, "a non-empty list of name servers"))
        yield from errors
        if errors:
            return
        items = list(servers.items())
        for item in items:
            yield from require_host(item)
        yield from validate_unique(items, lambda item: item.text, "name server")

    @override
    def values(self, body: NSBody) -> Sequence[str]:
        return body.name_servers

    @override
    def build_body(self, values: Sequence[str]) -> NSBody:
        return NSBody(name_servers=tuple(sorted(values)))


def validate_delegation(name: Field) -> Iterator[FieldError]:
    """Reject NS record sets at the apex or at a wildcard name."""
    if name.text == "@":
        yield name.error(
            "the name of a child zone; the provider owns the NS records of the apex", FieldErrorType.FORBIDDEN
        )
    elif name.text == "*" or (name.text or "").startswith("*."):
        yield name.error("the name of a child zone; a wildcard cannot be delegated", FieldErrorType.FORBIDDEN)
