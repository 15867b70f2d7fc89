"""Zone transfers from a server that the user names, and the address and TSIG key to use for it."""

import socket
from pathlib import Path
from typing import Final

from lib.base import system
from lib.base.address import split_host_port
from lib.zonemodel.name import to_wire
from lib.zonemodel.presentation import format_name, format_type
from lib.zonemodel.protocol.client import Budget, Client, PrimaryError
from lib.zonemodel.protocol.tsig import TsigKey
from lib.zonemodel.records.rdata import format_rdata
from server.protocol.address import Address

MAX_TRANSFER_BYTES: Final = 512 * 2**20
"""About two million records."""
_DEFAULT_PORT: Final = 53


class TransferError(Exception):
    """A failed zone transfer, or an unusable server address or key."""


def resolve_server(text: str) -> Address:
    """Resolve HOST, HOST:PORT or [HOST]:PORT. Raises TransferError."""
    try:
        host, port = split_host_port(text)
    except ValueError as error:
        syntax = "HOST[:PORT], such as 127.0.0.1:1053 or [::1]:1053"
        raise TransferError(f"server must be {syntax}, got {text!r}; {error}") from error
    port = port or _DEFAULT_PORT
    try:
        family, _, _, _, address = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)[0]
    except (socket.gaierror, UnicodeError) as error:
        raise TransferError(f"cannot resolve server {text}: {error}") from error
    if family not in {socket.AF_INET, socket.AF_INET6}:
        raise TransferError(f"server {text} has no IP address")
    return Address(str(address[0]), port)


def transfer_zone(zone: str, server: Address, key: TsigKey | None, timeout_s: float) -> str:
    """Transfer a zone with AXFR (RFC 5936) and return it in zone file format.

    `timeout_s` applies to each message. Raises TransferError, also if the records exceed MAX_TRANSFER_BYTES.
    """
    client = Client(server.host, server.port, key, system, idle_timeout_s=timeout_s)
    try:
        found = system.run(client.fetch_zone(to_wire(zone), Budget(MAX_TRANSFER_BYTES)))
    except PrimaryError as error:
        if error.is_denied:
            raise TransferError(f"{server} rejected the transfer of {zone}: {error}") from error
        raise TransferError(f"transfer of {zone} from {server} failed: {error}") from error
    lines = [f"$ORIGIN {format_name(to_wire(zone))}\n"]
    for owner, code, ttl_s, rdata in found.records:
        lines.append(f"{format_name(owner)} {ttl_s} IN {format_type(code)} {format_rdata(code, rdata)}\n")
    return "".join(lines)


def read_tsig_key(files: Path | None, name: str | None) -> TsigKey | None:
    """Read a TSIG key. `name` is optional if the file has only one key. Raises TransferError."""
    from server.protocol.keyring import KeyFileError, read_keys  # Loads structlog, which most imports do not need.

    if files is None:
        return None
    try:
        keys = {format_name(each.name).rstrip("."): each for each in read_keys((files,)).values()}
    except KeyFileError as error:
        raise TransferError(str(error)) from error
    candidates = [name.lower().rstrip(".")] if name is not None else list(keys)
    if len(candidates) != 1 or candidates[0] not in keys:
        raise TransferError(f"select one of the keys in {files} with --tsig-key: {', '.join(sorted(keys))}")
    return keys[candidates[0]]
