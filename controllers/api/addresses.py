"""Find the IP addresses that a RecordSet can disclose in an answer."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final

from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING
from lib.base.address import is_address

if TYPE_CHECKING:
    from controllers.api.zone_unit import UnitRecordSet

_HINTS: Final = re.compile(r'ipv[46]hint="?([^\s"]+)')


def list_addresses(spec: RecordSetSpec | UnitRecordSet) -> list[str]:
    """Return the addresses in an A or AAAA RecordSet, including its routing, or the hints of SVCB records (RFC 9460)."""
    texts: list[str] = []
    if body := spec.a or spec.aaaa:
        texts += body.addresses
    if spec.type in ("A", "AAAA"):
        texts += _walk_strings((spec.options or {}).get(ROUTING))
    if bindings := spec.https or spec.svcb:
        texts += list_hints(" ".join(each.params or "" for each in bindings.records))
    # A routing policy also has other text, such as the IDs of its members.
    return list(filter(is_address, dict.fromkeys(texts)))


def list_hints(text: str) -> list[str]:
    """Return the addresses in the parameters `ipv4hint` and `ipv6hint` of SVCB or HTTPS records, given as text."""
    return [each for hints in _HINTS.findall(text) for each in hints.split(",") if is_address(each)]


def _walk_strings(value: object) -> Iterator[str]:
    """Yield the values of a routing policy. Providers define their own policies, so any nested text can be a value."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping):
        # The host of a health check is never part of an answer.
        yield from _walk_strings([each for name, each in value.items() if name != "healthCheck"])
    elif isinstance(value, list | tuple):
        for each in value:
            yield from _walk_strings(each)
