"""Find the IP addresses and host names that a RecordSet can disclose in an answer."""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from controllers.api.routing import ROUTING
from lib.base.address import is_address
from lib.base.field import Field
from lib.zonemodel.records import record_values

if TYPE_CHECKING:
    from controllers.api.record_set import RecordSetSpec
    from controllers.api.zone_unit import UnitRecordSet

_HINTS: Final = re.compile(r'ipv[46]hint="?([^\s"]+)')
_HOST_POSITIONS: Final = {"CNAME": 0, "DNAME": 0, "NS": 0, "MX": 1, "HTTPS": 1, "SVCB": 1, "SRV": 3}
"""The types that send a client to another host, with the index of that host among the words of a record."""


def list_targets(spec: RecordSetSpec | UnitRecordSet) -> list[str]:
    """Return the addresses and host names that a RecordSet sends clients to, including its alias and its routing."""
    hosts: list[str] = []
    if spec.options:
        if alias := Field("", spec.options).at("alias.dnsName").text:
            hosts.append(alias)
        # The members of a routing policy can have CNAME targets or aliases.
        hosts += (each for each in _walk_strings(spec.options.get(ROUTING)) if "." in each and not is_address(each))
    if spec.type in _HOST_POSITIONS:
        with suppress(ValueError):  # The core controller rejects a malformed RecordSet, so it discloses nothing.
            hosts += list_hosts(spec.type, map(spec.type.model.to_text, record_values(spec.type, spec)))
    return [*list_addresses(spec), *dict.fromkeys(hosts)]


def list_hosts(record_type: str, records: Iterable[str]) -> list[str]:
    """Return the hosts that records in zone file syntax send clients to."""
    position = _HOST_POSITIONS.get(record_type)
    if position is None:
        return []
    return [host.removesuffix(".") for text in records for host in text.split()[position : position + 1]]


def list_addresses(spec: RecordSetSpec | UnitRecordSet) -> list[str]:
    """Return the addresses in an A or AAAA RecordSet, including its routing, or the hints of SVCB records (RFC 9460)."""
    texts: list[str] = []
    if body := spec.a or spec.aaaa:
        texts += body.addresses
    if spec.options and spec.type in ("A", "AAAA"):
        texts += _walk_strings(spec.options.get(ROUTING))
    if bindings := spec.https or spec.svcb:
        texts += list_hints(" ".join(each.params or "" for each in bindings.records))
    # A routing policy also has other text, such as regions and roles.
    return list(filter(is_address, dict.fromkeys(texts)))


def list_hints(text: str) -> list[str]:
    """Return the addresses in the parameters `ipv4hint` and `ipv6hint` of SVCB or HTTPS records, given as text."""
    return [each for hints in _HINTS.findall(text) for each in hints.split(",") if is_address(each)]


def _walk_strings(value: object) -> Iterator[str]:
    """Yield the values of a routing policy. Providers define their own policies, so any nested text can be a value."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping):
        # The host of a health check and the ID of a member are never part of an answer.
        yield from _walk_strings([each for name, each in value.items() if name not in ("healthCheck", "id")])
    elif isinstance(value, list | tuple):
        for each in value:
            yield from _walk_strings(each)
