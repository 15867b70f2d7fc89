"""Hostnames that a source did not put into its EndpointRecordSet, told there so that its status can say why.

Hostnames: what one is, and lists of them as annotations have them. Pure.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated, Final, Literal

import orjson
from pydantic import Field

from controllers.api.endpoint import MAX_HOSTNAMES, EndpointReason
from zonemodel.model import Model
from zonemodel.name import validate_domain_name

MAX_SKIPPED_HOSTNAMES: Final = 100
"""More than that are not told: the annotation has to stay small."""


SkipReason = Literal[
    EndpointReason.INVALID_HOSTNAME,
    EndpointReason.TOO_MANY_HOSTNAMES,
    EndpointReason.ROUTE_NOT_ACCEPTED,
    EndpointReason.NO_MATCHING_LISTENER,
    EndpointReason.UNSUPPORTED_ANNOTATION,
]


class SkippedHostname(Model):
    """One hostname and why it was left out."""

    hostname: Annotated[str, Field(min_length=1, max_length=253, description="The hostname as its source has it.")]
    reason: Annotated[SkipReason, Field(description="Reason of its condition.")]
    message: Annotated[str, Field(description="Message of its condition.")]


def round_robin(skipped: Mapping[str, Iterable[SkippedHostname]], limit: int) -> list[SkippedHostname]:
    """Return at most `limit` of what namespaces have left out, each in its turn: nobody fills the list with theirs alone."""
    ranked = sorted(
        (rank, each.hostname, namespace, each)
        for namespace, entries in skipped.items()
        for rank, each in enumerate(sorted(entries, key=lambda each: each.hostname))
    )
    return [each for _, _, _, each in ranked[:limit]]


def encode_skipped(skipped: Iterable[SkippedHostname]) -> str:
    """Return the annotation's text: the first of them by name."""
    some = sorted(skipped, key=lambda each: each.hostname)[:MAX_SKIPPED_HOSTNAMES]
    return orjson.dumps([each.dump() for each in some]).decode()


@dataclass(frozen=True, slots=True)
class Hostnames:
    """What can be published, sorted and each once, and what cannot."""

    published: tuple[str, ...]
    skipped: tuple[SkippedHostname, ...] = ()


def validate_hostname(text: str) -> str | None:
    """Return what keeps a text from being a canonical hostname, None when it is one. Its first label may be *, which counts, too."""
    parent = text.removeprefix("*.")
    return validate_domain_name(parent) or (validate_domain_name(f"w.{parent}") if parent != text else None)


def split_list(text: str) -> Iterator[str]:
    """Yield the items of a list with commas, without the spaces around them and without empty ones."""
    yield from (item for each in text.split(",") if (item := each.strip()))


def partition_hostnames(
    hostnames: Iterable[str], skipped: Iterable[SkippedHostname] = (), published: Container[str] = frozenset()
) -> Hostnames:
    """Return the canonical hostnames among those found, as many as one EndpointRecordSet holds; the others are told as left out.

    Those that are `published` come first, so that nobody's new hostnames take the place of what is there.
    """
    valid, invalid = [], {each.hostname: each for each in skipped}
    for hostname in sorted(set(hostnames)):
        error = validate_hostname(hostname)
        if error is not None:
            truncated = hostname[:253]
            invalid[truncated] = SkippedHostname(
                hostname=truncated, reason=EndpointReason.INVALID_HOSTNAME, message=f"The hostname {error}."
            )
        else:
            valid.append(hostname)
    valid.sort(key=lambda each: (each not in published, each))
    for hostname in valid[MAX_HOSTNAMES:]:
        message = f"One EndpointRecordSet has at most {MAX_HOSTNAMES} hostnames."
        invalid[hostname] = SkippedHostname(
            hostname=hostname, reason=EndpointReason.TOO_MANY_HOSTNAMES, message=message
        )
    return Hostnames(tuple(sorted(valid[:MAX_HOSTNAMES])), tuple(invalid[name] for name in sorted(invalid)))
