"""Detects HTTP requests that a web page made through the user's browser."""

from __future__ import annotations

import ipaddress
import socket
from collections.abc import Collection
from urllib.parse import urlsplit

from aiohttp import web


def origin_error(request: web.BaseRequest, server_names: Collection[str] = ()) -> str | None:
    """Return why a cross-origin or DNS-rebinding request is rejected, or None for any other request.

    No listener serves web pages, so every origin is foreign. Browsers identify a page's requests with Origin
    (RFC 6454) or Sec-Fetch-Site. A same-origin GET over plain HTTP has neither, so requests that arrive on a loopback
    address must also have a Host header that an attacker cannot rebind.

    Args:
        request: The request. Its body is not read.
        server_names: Lowercase DNS names to accept besides localhost and this machine's hostname.
    """
    if "Origin" in request.headers or request.headers.get("Sec-Fetch-Site", "none") != "none":
        return "requests from web pages are not allowed; use a client that sends neither Origin nor Sec-Fetch-Site"
    host = request.headers.get("Host")
    if host is None or _is_trusted_host(host, server_names):
        return None
    local_address = request.get_extra_info("sockname")
    if local_address and not is_loopback(local_address[0]):
        return None
    return f"the Host header {host[:300]!r} is not allowed on a loopback address; use localhost or an IP address"


def is_loopback(host: str) -> bool:
    """Return whether `host` is localhost or a loopback address."""
    try:
        return ipaddress.ip_address(host.removeprefix("::ffff:")).is_loopback
    except ValueError:
        return host == "localhost"


def _is_trusted_host(header: str, server_names: Collection[str]) -> bool:
    try:
        name = urlsplit(f"//{header}").hostname or ""
        if name in ("localhost", socket.gethostname().lower(), *server_names) or name.endswith(".localhost"):
            return True
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True
