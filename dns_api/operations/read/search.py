"""Finding records by their name or value, or by the addresses that they contain. Nothing here does I/O."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import ip_network

from dns_api.operations.input.networks import Network, address_of_name, networks_in, parse_network
from dns_api.operations.input.values import InputError, format_as_typed, host_of_url, parse_name
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.store import Record
from lib.zonemodel.name import APEX
from lib.zonemodel.records.txt import TEXT_TYPES


def networks_of(record: Record | ApexRecord) -> Iterator[Network]:
    """Yield the addresses and networks in a record's values, its routing and its reverse name."""
    if address := address_of_name(record.fqdn):
        yield ip_network(address)
    yield from networks_in(_texts_of(record))


def overlaps(one: Network, other: Network) -> bool:
    return one.network_address in other or other.network_address in one


def has_value(record: Record | ApexRecord, query: str) -> bool:
    """Return whether a record has an address in the network `query` or, if that is other text, contains it."""
    if network := _parse_searched_network(query):
        return any(overlaps(network, each) for each in networks_of(record))
    return query.casefold() in _spell_values(record)


def _parse_searched_network(text: str) -> Network | None:
    """Like `parse_network`, but an IPv6 address that ends with `::`, such as 2001:db8:1::, is a prefix."""
    if text.endswith("::") and text != "::":
        return parse_network(f"{text}/{16 * (text.count(':') - 1)}")
    return parse_network(text)


def _spell_values(record: Record | ApexRecord) -> str:
    """Return the values as a zone file has them and as they were typed, and text without its splits."""
    texts = list(_texts_of(record))
    if record.type in TEXT_TYPES:
        texts += [format_as_typed(record.type, each) for each in record.values]
        texts += [each.replace('" "', "") for each in texts]
    return "\n".join(texts).casefold()


class Query:
    """The words in a search box. A record matches if each word is in something that a list shows about the record.

    A list of one zone shows relative names, so `shop` does not find every record of shop.example. Set `has_full_names`
    for a list of several zones.
    """

    def __init__(self, text: str, *, has_full_names: bool = False) -> None:
        self._words = [(word, _as_name(word)) for word in dict.fromkeys(text.lower().split())]
        self._has_full_names = has_full_names

    def __bool__(self) -> bool:
        return bool(self._words)

    def matches(self, record: Record | ApexRecord, labels: Collection[str] = ()) -> bool:
        """`labels` are further words in the record's row, such as its status. They only match as a whole."""
        return all(self._has_word(record, word, name) or word in map(str.lower, labels) for word, name in self._words)

    def _has_word(self, record: Record | ApexRecord, word: str, name: str) -> bool:
        if word == APEX and record.name == APEX:
            return True
        if _parse_searched_network(word):  # As text, 192.0.2.1 would also match 192.0.2.10.
            return has_value(record, word)
        if self._has_name(record, name) or has_value(record, word) or word in (record.type.lower(), str(record.ttl)):
            return True
        if not word.isascii() and name in _spell_values(record):
            return True
        if isinstance(record, ApexRecord):
            return word in record.manager
        return word.casefold() in f"{record.comment} {record.owner.name if record.owner else ''}".casefold()

    def _has_name(self, record: Record | ApexRecord, name: str) -> bool:
        if self._has_full_names:
            return name in record.fqdn
        if record.name == APEX:
            return name == record.fqdn
        return 0 <= record.fqdn.find(name) < len(record.name)


def _as_name(word: str) -> str:
    with suppress(InputError):
        return parse_name(host_of_url(word)) or word
    return word


def _texts_of(record: Record | ApexRecord) -> tuple[str, ...]:
    if isinstance(record, ApexRecord):
        return record.values
    return *record.values, record.alias, *record.routing_lines
