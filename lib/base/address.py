"""The syntax of socket addresses, for every flag, field and setting that takes a host and a port.

    192.0.2.1    192.0.2.1:5300    ns1.example.com:5300    2001:db8::1    [2001:db8::1]    [2001:db8::1]:5300

An IPv6 address needs brackets before a port. An IPv4 address may have them too, so that a template such as
`[$(POD_IP)]:53` works for both families. Each caller decides whether it needs a port, and whether it takes host names.
"""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final

MAX_PORT: Final = 65535

_IP: Final = "([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)"
_PORT: Final = ":0*([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"
IP_PORT_PATTERN: Final = rf"({_IP}|([0-9]{{1,3}}([.][0-9]{{1,3}}){{3}}|\[{_IP}\])({_PORT})?)"
"""For JSON schemas, without anchors. It matches all that `parse_ip_port` accepts, and checks only the shape of the IP."""

_HOST_PORT: Final = re.compile(r"(?:\[(?P<ip>[^\[\]\s]+)\]|(?P<host>[^\[\]:\s]*))(?::(?P<port>[0-9]{1,5}))?")


def split_host_port(text: str, *, listening: bool = False) -> tuple[str, int | None]:
    """Return the host without brackets, and the port if there is one. Raises ValueError.

    An address for `listening` may have an empty host, for all addresses, and port 0, for a free port.
    """
    if _is_ip_address(text):
        return text, None
    match = _HOST_PORT.fullmatch(text)
    if match is None:
        raise ValueError("write HOST or HOST:PORT, and put an IPv6 address in brackets before a port")
    if match["ip"] and not _is_ip_address(match["ip"]):
        raise ValueError("brackets are only for IP addresses")
    host = match["ip"] or match["host"]
    if not host and not listening:
        raise ValueError("the host is missing")
    if match["port"] is None:
        return host, None
    port, lowest_port = int(match["port"]), 0 if listening else 1
    if not lowest_port <= port <= MAX_PORT:
        raise ValueError(f"the port must be {lowest_port} to {MAX_PORT}")
    return host, port


def parse_ip_port(text: str, default_port: int) -> tuple[IPv4Address | IPv6Address, int]:
    """Parse an IP address with an optional port. Raises ValueError.

    This is for addresses that other machines read, so a scope such as %eth0, which names a local interface, is invalid.
    """
    host, port = split_host_port(text)
    if "%" in host:
        raise ValueError("IPv6 scope IDs are not supported")
    return ip_address(host), port or default_port


def join_host_port(host: str, port: int | str | None) -> str:
    """Return HOST:PORT, or only the host as a URL has it. An IPv6 address gets brackets."""
    bracketed = f"[{host}]" if ":" in host else host
    return bracketed if port is None else f"{bracketed}:{port}"


def _is_ip_address(text: str) -> bool:
    try:
        ip_address(text)
    except ValueError:
        return False
    return "]" not in text  # ip_address accepts any text as the scope of an IPv6 address.
