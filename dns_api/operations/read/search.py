"""Finding records by their value, or by the addresses that they contain. Nothing here does I/O."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_network

from dns_api.operations.input.networks import Network, address_of_name, networks_in, parse_network
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.store import Record


def networks_of(record: Record | ApexRecord) -> Iterator[Network]:
    """Yield the addresses and networks in a record's values, its routing and its reverse name."""
    if address := address_of_name(record.fqdn):
        yield ip_network(address)
    yield from networks_in(_texts_of(record))


def overlaps(one: Network, other: Network) -> bool:
    return one.network_address in other or other.network_address in one


def has_value(record: Record | ApexRecord, query: str) -> bool:
    """Return whether a record has an address in the network `query` or, if that is other text, contains it."""
    if network := parse_network(query):
        return any(overlaps(network, each) for each in networks_of(record))
    return any(query.lower() in each.replace('" "', "").lower() for each in _texts_of(record))


def _texts_of(record: Record | ApexRecord) -> tuple[str, ...]:
    if isinstance(record, ApexRecord):
        return record.values
    return *record.values, record.alias, *record.routing_lines
