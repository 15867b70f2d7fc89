"""IP addresses, and the syntax of every flag, field and setting that takes a host and a port.

    192.0.2.1    192.0.2.1:5300    ns1.example.com:5300    2001:db8::1    [2001:db8::1]    [2001:db8::1]:5300

An IPv6 address needs brackets before a port. An IPv4 address may have them too, so that a template such as
`[$(POD_IP)]:53` works for both families. Each caller decides whether it needs a port, and whether it takes host names.
"""

import re
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final

MAX_PORT: Final = 65535

_IP: Final = "([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)"
_PORT: Final = ":0*([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"
IP_PORT_PATTERN: Final = rf"({_IP}|([0-9]{{1,3}}([.][0-9]{{1,3}}){{3}}|\[{_IP}\])({_PORT})?)"
"""For JSON schemas, without anchors. It matches all that `parse_ip_port` accepts, and checks only the shape of the IP."""

_OCTET: Final = "(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])"
_IPV4: Final = re.compile(rf"(?:{_OCTET}\.){{3}}{_OCTET}")
_HOST_PORT: Final = re.compile(r"(?:\[(?P<ip>[^\[\]\s]+)\]|(?P<host>[^\[\]:\s]*))(?::(?P<port>[0-9]{1,5}))?")


def split_host_port(text: str, *, listening: bool = False) -> tuple[str, int | None]:
    """Return the host without brackets, and the port if there is one. Raises ValueError.

    An address for `listening` may have an empty host, for all addresses, and port 0, for a free port.
    """
    if "]" not in text and is_address(text):  # The scope of an IPv6 address can be any text.
        return text, None
    match = _HOST_PORT.fullmatch(text)
    if match is None:
        raise ValueError("write HOST or HOST:PORT, and put an IPv6 address in brackets before a port")
    if match["ip"] and not is_address(match["ip"]):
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


def is_address(text: str) -> bool:
    """Return whether `text` is an IPv4 or IPv6 address."""
    if ":" not in text:
        return is_ipv4(text)
    try:
        ip_address(text)
    except ValueError:
        return False
    return True


def is_ipv4(text: str) -> bool:
    """Return whether `ipaddress` would read `text` as an IPv4 address. That module takes ten times as long."""
    return _IPV4.fullmatch(text) is not None


def is_ipv6(text: str) -> bool:
    """Return whether `text` is an IPv6 address without a scope ID."""
    return ":" in text and "%" not in text and is_address(text)


def is_loopback(host: str) -> bool:
    """Return whether `host` is localhost or a loopback address."""
    if ":" not in host:
        return host == "localhost" or (host.startswith("127.") and is_ipv4(host))
    try:
        return ip_address(host.removeprefix("::ffff:")).is_loopback
    except ValueError:
        return False
