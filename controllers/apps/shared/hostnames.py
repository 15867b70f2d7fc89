"""Validate a source's hostnames, and read and write the annotation that lists the hostnames that were skipped.

A source controller skips a hostname that it cannot publish or update, for example an invalid name. The annotation on
the EndpointRecordSet lets the endpoint controller report that hostname in the status.
"""

from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass
from typing import Annotated, Final, Literal

import orjson
from pydantic import Field, ValidationError

from controllers.api.endpoint import MAX_HOSTNAMES, EndpointReason, EndpointRecordSet
from controllers.api.endpoint_group import OMITTED_HOSTNAMES_ANNOTATION
from lib.base.model import Model
from lib.zonemodel.name import validate_absolute_name

MAX_SKIPPED_HOSTNAMES: Final = 100
"""The most skipped hostnames that an EndpointRecordSet's annotation lists, so that the annotation stays small."""


SkipReason = Literal[
    EndpointReason.INVALID_HOSTNAME,
    EndpointReason.TOO_MANY_HOSTNAMES,
    EndpointReason.ROUTE_NOT_ACCEPTED,
    EndpointReason.NO_MATCHING_LISTENER,
    EndpointReason.UNSUPPORTED_ANNOTATION,
    EndpointReason.NO_TARGETS,
    EndpointReason.NOT_SELECTED,
    EndpointReason.INVALID_TARGET,
    EndpointReason.SOURCE_DISABLED,
    EndpointReason.SOURCE_UNREADABLE,
]


class SkippedHostname(Model):
    """A hostname that a source did not publish or cannot update, with the reason."""

    hostname: Annotated[
        str, Field(min_length=1, max_length=253, description="The hostname as written in the source object.")
    ]
    reason: Annotated[SkipReason, Field(description="The reason for the hostname's Resolved condition.")]
    message: Annotated[str, Field(description="The message for the hostname's Resolved condition.")]
    waiting: Annotated[bool | None, Field(description="Whether the cause can end without anyone acting.")] = None


def encode_skipped(skipped: Iterable[SkippedHostname]) -> str:
    """Encode the first MAX_SKIPPED_HOSTNAMES entries, sorted by hostname, as the annotation value."""
    some = sorted(skipped, key=lambda each: each.hostname)[:MAX_SKIPPED_HOSTNAMES]
    return orjson.dumps([each.dump() for each in some]).decode()


def read_skipped_hostnames(endpoint: EndpointRecordSet) -> list[SkippedHostname]:
    """Parse the annotation that lists skipped hostnames, ignoring duplicate and malformed entries.

    The annotation is untrusted: anyone who can write the EndpointRecordSet can set it. So only the first
    MAX_SKIPPED_HOSTNAMES entries are read, whether they are valid or not.
    """
    try:
        listed = orjson.loads(endpoint.meta.annotations.get(OMITTED_HOSTNAMES_ANNOTATION) or "[]")
    except orjson.JSONDecodeError:
        return []
    found: dict[str, SkippedHostname] = {}
    for each in listed[:MAX_SKIPPED_HOSTNAMES] if isinstance(listed, list) else ():
        skipped = _parse_skipped(each)
        if skipped is not None:
            found.setdefault(skipped.hostname, skipped)
    return list(found.values())


def _parse_skipped(item: object) -> SkippedHostname | None:
    try:
        return SkippedHostname.model_validate(item)
    except ValidationError:
        return None


@dataclass(frozen=True, slots=True)
class Hostnames:
    """The hostnames of one source: those to publish, sorted and without duplicates, and those that were skipped."""

    published: tuple[str, ...]
    skipped: tuple[SkippedHostname, ...] = ()

    @property
    def requested(self) -> list[str]:
        return sorted({*self.published, *(each.hostname for each in self.skipped)})


def split_list(text: str) -> Iterator[str]:
    """Yield the stripped, non-empty items of a comma-separated list."""
    yield from (item for each in text.split(",") if (item := each.strip()))


def partition_hostnames(hostnames: Iterable[str], published: Container[str] = frozenset()) -> Hostnames:
    """Split a source's hostnames into those to publish, and those to skip because they are invalid or over the limit.

    If there are more than MAX_HOSTNAMES, the names in `published` are kept first. So adding hostnames to a source
    cannot remove the records of a hostname that already works.
    """
    valid, invalid = [], {}
    for hostname in sorted(set(hostnames)):
        error = validate_absolute_name(hostname)
        if error is not None:
            truncated = hostname[:253]
            invalid[truncated] = SkippedHostname(
                hostname=truncated, reason=EndpointReason.INVALID_HOSTNAME, message=f"The hostname {error}."
            )
        else:
            valid.append(hostname)
    valid.sort(key=lambda each: (each not in published, each))
    for hostname in valid[MAX_HOSTNAMES:]:
        message = f"An EndpointRecordSet can have at most {MAX_HOSTNAMES} hostnames."
        invalid[hostname] = SkippedHostname(
            hostname=hostname, reason=EndpointReason.TOO_MANY_HOSTNAMES, message=message
        )
    return Hostnames(tuple(sorted(valid[:MAX_HOSTNAMES])), tuple(invalid[name] for name in sorted(invalid)))
