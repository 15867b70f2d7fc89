"""Other name servers: where they are and which key is shared with them, in the spelling ADDRESS[:PORT][#KEY].

Owns the spelling. Never resolves a name.

Who may transfer a zone: addresses, networks and keys.

Owns the meaning of the entries of allow lists. Never decides what a refusal looks like.

What a name server is told about transfers at its start.

Owns defaults. Never reads files or flags.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path
from typing import Final

from server.protocol.address import Address, NetworkSet
from server.protocol.keyring import parse_key_name
from server.protocol.presentation import format_name
from zonemodel.hosted_zone import Transfer
from zonemodel.name import WireName

DNS_PORT: Final = 53
PEER_SYNTAX: Final = "ADDRESS[:PORT][#KEY], such as 192.0.2.1, [2001:db8::1]:5300 or 192.0.2.1:5300#transfer.example"

_WITH_PORT: Final = re.compile(r"(?:\[(?P<v6>[^\]]+)\]|(?P<v4>[0-9.]+)):(?P<port>[0-9]{1,5})\Z")


@dataclass(frozen=True, slots=True)
class Peer:
    """A name server; `key` is the name of the key that messages to it are signed with, None for none."""

    address: Address
    key: WireName | None = None

    @property
    def host(self) -> str:
        return self.address.host

    def __str__(self) -> str:
        return str(self.address) + (f"#{format_name(self.key)}" if self.key is not None else "")


def parse_peer(text: str) -> Peer:
    """Return what a text means; raises ValueError, which names it and what is allowed."""
    address, separator, key = text.partition("#")
    try:
        return Peer(_parse_address(address), parse_key_name(key) if separator else None)
    except ValueError as error:
        raise ValueError(f"found {text!r} ({error}), allowed is {PEER_SYNTAX}") from error


def _parse_address(text: str) -> Address:
    match = _WITH_PORT.match(text)
    if match is None:
        bare = text[1:-1] if text.startswith("[") and text.endswith("]") else text
        ip_address(bare.partition("%")[0])
        return Address(bare, DNS_PORT)
    host, port = match["v6"] or match["v4"], int(match["port"])
    if not 1 <= port <= 65535:
        raise ValueError(f"the port {port} is none")
    version = ip_address(host.partition("%")[0]).version
    if (match["v6"] is not None) != (version == 6):
        raise ValueError("brackets stand around IPv6 addresses alone")
    return Address(host, port)


KEY_PREFIX: Final = "key:"
ACL_SYNTAX: Final = "an address, a network such as 192.0.2.0/24, or key:NAME"


@dataclass(frozen=True, slots=True)
class TransferAcl:
    """One allow list: whoever matches one entry may transfer."""

    networks: NetworkSet
    keys: frozenset[WireName]

    @classmethod
    def parse(cls, entries: Iterable[str]) -> TransferAcl:
        """Read the entries; raises ValueError, which names the one that is none."""
        texts = list(entries)
        keys = frozenset(_parse_key_entry(text) for text in texts if text.startswith(KEY_PREFIX))
        return cls(NetworkSet.parse(text for text in texts if not text.startswith(KEY_PREFIX)), keys)

    def allows(self, client: str, key: WireName | None) -> bool:
        """Judge a client by its address, and by the key that its request is signed with, None when it is not."""
        return (key is not None and key in self.keys) or client in self.networks

    def __bool__(self) -> bool:
        return bool(self.keys or self.networks)


def _parse_key_entry(text: str) -> WireName:
    try:
        return parse_key_name(text.removeprefix(KEY_PREFIX))
    except ValueError as error:
        raise ValueError(f"found {text!r} ({error}), allowed is {ACL_SYNTAX}") from error


@dataclass(frozen=True, slots=True)
class SecondaryConfig:
    """A zone that is pulled from other servers; the first of `primaries` that has it will do."""

    origin: WireName
    primaries: tuple[Peer, ...]


@dataclass(frozen=True, slots=True)
class TransferConfig:
    """`key_files` are files and folders of TSIG keys.

    `every_zone` and, beside it, `zones` say who may transfer the zones whose source does not say it, and who is told of their changes:
    those of master files and of `secondaries`. At most `outgoing` transfers go on at once, `outgoing_per_client` of them to one
    client, and `incoming` from primaries, `incoming_per_primary` of them from one.
    """

    key_files: tuple[Path, ...] = ()
    all_zones: Transfer = field(default_factory=Transfer)
    zones: Mapping[WireName, Transfer] = field(default_factory=dict)
    secondaries: tuple[SecondaryConfig, ...] = ()
    outgoing: int = 16
    outgoing_per_client: int = 4
    incoming: int = 16
    incoming_per_primary: int = 4
