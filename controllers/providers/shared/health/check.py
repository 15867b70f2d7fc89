"""Run one TCP, HTTP or HTTPS health check against one address or hostname.

Tenants choose what is checked and can read the results, so a check must not let them read from servers that only the
manager can reach. A result is therefore one of a few fixed texts, and contains nothing that the server sent except its
status code. The HTTP client reads only up to the status line, so it cannot follow a redirect or buffer a body.
"""

import asyncio
import errno
import re
import ssl
from collections.abc import Awaitable, Callable, Container, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from typing import Final

from controllers.api.routing import DEFAULT_PORTS, CheckProtocol, HealthCheck
from controllers.probe.address import Address
from controllers.probe.client import has_route
from controllers.probe.delegation import HostAddresses
from controllers.providers.shared.health.networks import AllowedNetworks
from lib.base.address import join_host_port

MAX_LINE_BYTES: Final = 8192
MAX_INTERIM_LINES: Final = 64
_STATUS_LINE: Final = re.compile(rb"HTTP/1\.[01] ([1-5][0-9]{2})[ \r\n]")
_CLUSTER_SUFFIXES: Final = (".local", ".svc")
_LOCAL_ERRORS: Final = frozenset(
    {
        errno.EMFILE,
        errno.ENFILE,
        errno.ENOBUFS,
        errno.ENOMEM,
        errno.EAGAIN,
        errno.EADDRNOTAVAIL,
        errno.EADDRINUSE,
        errno.EPERM,
    }
)
"""The error numbers that say nothing about the checked server.

They mean that the manager has run out of resources or ports, or that the manager's host forbids the connection.
"""
_DEFAULT_STATUSES: Final = range(200, 400)


class Outcome(StrEnum):
    """The outcome of a check, and the `result` label of its metric."""

    SUCCESS = "success"
    FAILURE = "failure"
    DENIED = "denied"
    INCONCLUSIVE = "inconclusive"  # The manager's host or resolver failed, which says nothing about the server.


@dataclass(frozen=True, slots=True)
class Result:
    """The result of one health check.

    `is_silent` marks a failure in which the server sent no response at all, such as a timeout. A fault in the manager's
    own network would look the same.
    """

    outcome: Outcome
    message: str = ""
    is_silent: bool = False


SUCCESS: Final = Result(Outcome.SUCCESS)
DISABLED: Final = Result(Outcome.DENIED, "health checks are disabled")
DENIED: Final = Result(Outcome.DENIED, "not in the allowed networks")
UNRESOLVED: Final = Result(Outcome.INCONCLUSIVE, "the manager's resolver failed")
LOCAL_ERROR: Final = Result(Outcome.INCONCLUSIVE, "the manager cannot open a connection")
NO_ROUTE: Final = Result(Outcome.INCONCLUSIVE, "the manager has no route")
TIMED_OUT: Final = Result(Outcome.FAILURE, "timed out", is_silent=True)
UNREACHABLE: Final = Result(Outcome.FAILURE, "unreachable", is_silent=True)
_NOT_HTTP: Final = Result(Outcome.FAILURE, "no valid HTTP response")


@dataclass(frozen=True, slots=True)
class Target:
    """The address or hostname to check, with every setting that can affect the result.

    RecordSets with equal targets share one check.
    """

    value: str
    is_name: bool
    protocol: CheckProtocol
    port: int
    path: str
    host: str | None
    timeout_s: int
    expected_statuses: frozenset[int] | None

    @classmethod
    def build(cls, value: str, check: HealthCheck, *, is_name: bool) -> Target:
        port = check.port or DEFAULT_PORTS[check.protocol]
        host = check.host or (value if is_name else None)
        timeout_s = min(check.timeout_seconds, check.interval_seconds)
        statuses = frozenset(check.expected_statuses) if check.expected_statuses else None
        return cls(value, is_name, check.protocol, port, check.path or "/", host, timeout_s, statuses)


type Resolve = Callable[[str], Awaitable[HostAddresses]]
"""Returns the addresses of a name."""


@dataclass(frozen=True, slots=True)
class Checker:
    allowed: AllowedNetworks
    resolve: Resolve

    def denial(self, target: Target) -> Result | None:
        """Return a DENIED result if the operator's settings forbid checking a target, or else None.

        This does no DNS lookup, so a hostname can still be denied later because of its addresses.
        """
        if self.allowed.is_empty:
            return DISABLED
        if target.is_name:
            # Deny names inside the cluster without looking them up. Otherwise, a tenant could learn which Services
            # exist from whether the result is "denied" or "does not resolve".
            return DENIED if target.value.endswith(_CLUSTER_SUFFIXES) else None
        return None if self.allowed.allows(target.value) else DENIED

    async def check(self, target: Target) -> Result:
        """Check a target once.

        A hostname is resolved first. It passes if its first allowed IPv4 address or its first allowed IPv6 address
        passes.
        """
        if denial := self.denial(target):
            return denial
        found = await self.resolve(target.value) if target.is_name else HostAddresses(frozenset({target.value}))
        # Connect to the addresses that were checked against the allowed networks, and never to the name. A second
        # lookup could return an address that is not allowed.
        allowed = sorted(filter(self.allowed.allows, found.addresses))
        if allowed:
            return await _check_addresses(allowed, target)
        if not found.complete:
            return UNRESOLVED
        return DENIED if found.addresses else Result(Outcome.FAILURE, "the name does not resolve")


async def _check_addresses(addresses: Sequence[str], target: Target) -> Result:
    first_ipv4 = [each for each in addresses if ":" not in each][:1]
    first_ipv6 = [each for each in addresses if ":" in each][:1]
    results = []
    for address in first_ipv4 + first_ipv6:
        result = await _check_address(address, target)
        if result is SUCCESS:
            return result
        results.append(result)
    # Prefer a failure to an inconclusive result. A manager without IPv6, for example, always gets an inconclusive
    # result for the IPv6 address, and that must not hide a failure of the IPv4 address.
    return next((each for each in results if each.outcome is Outcome.FAILURE), results[0])


async def _check_address(address: str, target: Target) -> Result:
    try:
        async with asyncio.timeout(target.timeout_s):
            return await _exchange(address, target)
    except TimeoutError:
        return TIMED_OUT
    except ConnectionRefusedError:
        return Result(Outcome.FAILURE, "connection refused")
    except ConnectionError:
        return Result(Outcome.FAILURE, "connection failed")
    except ssl.SSLError, UnicodeError:
        return Result(Outcome.FAILURE, "TLS error")
    except OSError as error:
        if error.errno in _LOCAL_ERRORS:
            return LOCAL_ERROR
        # The error number is the same whether the manager has no route or a router reports that the server is gone.
        # Only the second case is a failure of the server, so look for a local route.
        return UNREACHABLE if has_route(Address(address, target.port)) else NO_ROUTE


async def _exchange(address: str, target: Target) -> Result:
    is_tls = target.protocol is CheckProtocol.HTTPS
    reader, writer = await asyncio.open_connection(
        address,
        target.port,
        limit=MAX_LINE_BYTES,
        ssl=_tls_context() if is_tls else None,
        server_hostname=(target.host or address) if is_tls else None,
    )
    try:
        if target.protocol is CheckProtocol.TCP:
            return SUCCESS
        writer.write(build_request(address, target))
        return await _read_status(reader, target.expected_statuses or _DEFAULT_STATUSES)
    finally:
        # Abort instead of closing, because an orderly TLS shutdown would wait for the server.
        writer.transport.abort()


def build_request(address: str, target: Target) -> bytes:
    port = None if target.port == DEFAULT_PORTS[target.protocol] else target.port
    host = join_host_port(target.host or address, port)
    headers = f"Host: {host}\r\nUser-Agent: dns-api-health-check\r\nAccept: */*\r\nConnection: close\r\n"
    return f"GET {target.path} HTTP/1.1\r\n{headers}\r\n".encode()


async def _read_status(reader: asyncio.StreamReader, expected: Container[int]) -> Result:
    """Read up to the final status line, skipping interim responses (RFC 9110 section 15.2)."""
    in_interim_response = False
    for _ in range(MAX_INTERIM_LINES):
        try:
            line = await reader.readuntil(b"\n")
        except asyncio.IncompleteReadError, asyncio.LimitOverrunError:
            break
        if in_interim_response:
            in_interim_response = bool(line.strip())
            continue
        match = _STATUS_LINE.match(line)
        if match is None:
            break
        status = int(match[1])
        if status >= 200:
            return SUCCESS if status in expected else Result(Outcome.FAILURE, f"HTTP status {status}")
        in_interim_response = True
    return _NOT_HTTP


@cache
def _tls_context() -> ssl.SSLContext:
    # Do not verify the certificate. A check only tests whether the server is up, and sends nothing secret. It also
    # often connects to a bare IP address, which a certificate rarely lists.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
