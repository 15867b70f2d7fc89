"""Zone transfer configuration: peers, ACLs and concurrency limits."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path
from typing import Final, override

from lib.base.address import split_host_port
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from server.protocol.address import Address, NetworkSet
from server.protocol.keyring import parse_key_name

DNS_PORT: Final = 53
PEER_SYNTAX: Final = "ADDRESS[:PORT][#KEY], such as 192.0.2.1, [2001:db8::1]:5300 or 192.0.2.1:5300#transfer.example"


@dataclass(frozen=True, slots=True)
class Peer:
    """Another name server. `key` names the TSIG key that signs messages to it, if any."""

    address: Address
    key: WireName | None = None

    @property
    def host(self) -> str:
        return self.address.host

    @override
    def __str__(self) -> str:
        return str(self.address) + (f"#{format_name(self.key)}" if self.key is not None else "")


def parse_peer(text: str) -> Peer:
    """Parse ADDRESS[:PORT][#KEY]. Raises ValueError."""
    address, separator, key = text.partition("#")
    try:
        return Peer(_parse_address(address), parse_key_name(key) if separator else None)
    except ValueError as error:
        raise ValueError(f"must be {PEER_SYNTAX}, got {text!r} ({error})") from error


def _parse_address(text: str) -> Address:
    host, port = split_host_port(text)
    ip_address(host)
    return Address(host, port or DNS_PORT)


KEY_PREFIX: Final = "key:"
ACL_SYNTAX: Final = "an address, a network such as 192.0.2.0/24, or key:NAME"


@dataclass(frozen=True, slots=True)
class TransferAcl:
    """The networks and TSIG keys allowed to transfer a zone. Matching any one entry is enough."""

    networks: NetworkSet
    keys: frozenset[WireName]

    @classmethod
    def parse(cls, entries: Iterable[str]) -> TransferAcl:
        """Parse addresses, networks and key:NAME entries. Raises ValueError."""
        texts = list(entries)
        keys = frozenset(_parse_key_entry(text) for text in texts if text.startswith(KEY_PREFIX))
        return cls(NetworkSet.parse(text for text in texts if not text.startswith(KEY_PREFIX)), keys)

    def allows(self, client: str, key: WireName | None) -> bool:
        """Return whether a client may transfer the zone. `key` is None for an unsigned request."""
        return (key is not None and key in self.keys) or client in self.networks

    def __bool__(self) -> bool:
        return bool(self.keys or self.networks)


def _parse_key_entry(text: str) -> WireName:
    try:
        return parse_key_name(text.removeprefix(KEY_PREFIX))
    except ValueError as error:
        raise ValueError(f"must be {ACL_SYNTAX}, got {text!r} ({error})") from error


@dataclass(frozen=True, slots=True)
class TransferConfig:
    """A server's zone transfer settings.

    `key_files` are files or directories of TSIG keys. `all_zones` and `zones` are combined into the ACL and
    NOTIFY targets of master file zones. The `outgoing` fields limit concurrent transfers.
    """

    key_files: tuple[Path, ...] = ()
    all_zones: Transfer = field(default_factory=Transfer)
    zones: Mapping[WireName, Transfer] = field(default_factory=dict)
    outgoing: int = 16
    outgoing_per_client: int = 4
