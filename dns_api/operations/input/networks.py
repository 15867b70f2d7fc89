"""Recognition of the addresses and networks in a search term, a record's value or a reverse name."""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_network
from typing import Final

type Address = IPv4Address | IPv6Address
type Network = IPv4Network | IPv6Network
_SEPARATORS: Final = re.compile(r"""[\s"',;=()\[\]]+""")
_SPF_PREFIX_OR_PORT: Final = re.compile(
    r"^[-+~?]?ip[46]:|(?<=\.\d):\d+$|(?<=\.\d\d):\d+$|(?<=\.\d\d\d):\d+$", re.IGNORECASE
)
_IPV4_IN_WORD: Final = re.compile(r"(?<![\w.-])\d{1,3}(?:\.\d{1,3}){3}(?![\w-]|\.[\w-])")
_NETWORK: Final = re.compile(r"[0-9a-f:.]{2,45}(/\d{1,3})?", re.IGNORECASE)
_REVERSE_IPV4: Final = re.compile(r"(\d+)\.(?:\d+[/-]\d+\.)?(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa")
_REVERSE_IPV6: Final = re.compile(r"((?:[0-9a-f]\.){32})ip6\.arpa")


def parse_network(text: str) -> Network | None:
    """Parse an address, which is a network of one, or ADDRESS/PREFIX. Returns None for other text."""
    if _NETWORK.fullmatch(text):
        with suppress(ValueError):
            return ip_network(text, strict=False)
    return None


def address_of_name(fqdn: str) -> Address | None:
    """Return the address that a reverse name stands for, also in an RFC 2317 zone."""
    if found := _REVERSE_IPV6.fullmatch(fqdn):
        return IPv6Address(int(found[1].replace(".", "")[::-1], 16))
    if found := _REVERSE_IPV4.fullmatch(fqdn):
        with suppress(ValueError):
            return IPv4Address(".".join(reversed(found.groups())))
    return None


def networks_in(texts: Iterable[str]) -> Iterator[Network]:
    """Yield the addresses and networks that texts mention, as SPF policies, address hints and settings do."""
    for text in texts:
        joined = text.replace('" "', "")  # A long TXT value can be split in the middle of an address.
        for word in _SEPARATORS.split(joined):
            if network := parse_network(_SPF_PREFIX_OR_PORT.sub("", word)):
                yield network
                if isinstance(network, IPv6Network) and network.prefixlen == 128 and network[0].ipv4_mapped:
                    yield ip_network(network[0].ipv4_mapped)
            else:
                yield from filter(None, map(parse_network, _IPV4_IN_WORD.findall(word)))
