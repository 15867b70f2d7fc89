"""The dyndns2 protocol: requests, their translation to dynamic updates, and responses, without I/O.

The protocol has no RFC. Clients follow Dyn's "Remote Access API" pages, "Perform Update" and "Return Codes".
"""

import re
from base64 import b64decode
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_interface
from typing import Final, override

from dns.rcode import Rcode
from dns.rdataclass import ANY, IN
from dns.rdatatype import RdataType

from controllers.api.update_key import Dyndns, UpdateKey
from controllers.apps.update.message import Record, RejectedError
from controllers.apps.update.plan import EMPTY
from controllers.apps.update.view import ZoneView
from lib.zonemodel.name import Fqdn, relative_to, validate_host_name

type Address = IPv4Address | IPv6Address
MAX_HOSTNAMES: Final = 20
MAX_ADDRESSES: Final = 16
_ADDRESS_PARAMETER: Final = re.compile(r"(my|wan)?_?(ip(v?[46])?_?(addr|address)?|addr|address)")
"""Dyn defines only `myip`. Other services use names such as `ip`, `ipv6` and `ip6addr`, and routers copy them."""
_UNSUPPORTED_PARAMETERS: Final = ("offline", "wildcard", "mx")
_SWITCHED_OFF: Final = ("", "no", "off", "nochg")


class Code(StrEnum):
    """The first word of a response line. Clients retry `dnserr` and `911` later, and stop after other errors."""

    GOOD = "good"
    NOCHG = "nochg"
    BADAUTH = "badauth"
    NOTFQDN = "notfqdn"
    NOHOST = "nohost"
    NUMHOST = "numhost"
    BADAGENT = "badagent"
    DNSERR = "dnserr"
    UNAVAILABLE = "911"

    @classmethod
    def for_rcode(cls, rcode: Rcode) -> Code:
        """Return the code for a rejected update. Only a wrong hostname is certain to be rejected again."""
        return {Rcode.NOTZONE: cls.NOHOST, Rcode.SERVFAIL: cls.UNAVAILABLE}.get(rcode, cls.DNSERR)


class BadRequestError(Exception):
    """A request that is answered with `code` without reading its key. The message is for the log."""

    def __init__(self, code: Code, message: str) -> None:
        super().__init__(message)
        self.code = code


@dataclass(frozen=True, slots=True)
class AddressRequest:
    """A request to give each of `hostnames` these addresses.

    Attributes:
        client: The address that the request came from.
        prefixes: Networks that it also reported. They cannot be published.
    """

    username: str
    password: bytes = field(repr=False)
    hostnames: tuple[str, ...]
    addresses: tuple[Address, ...]
    client: str
    prefixes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class HostResult:
    """One line of a response."""

    code: Code
    addresses: tuple[Address, ...] = ()

    @override
    def __str__(self) -> str:
        return f"{self.code} {','.join(map(str, self.addresses))}".rstrip()


def parse_request(authorization: str, parameters: Sequence[tuple[str, str]], client: str) -> AddressRequest:
    """Parse the Authorization header and the decoded query parameters. Raises BadRequestError."""
    username, password = _parse_basic_credentials(authorization)
    values = _split_values(parameters)
    hostnames = _parse_hostnames([value for name, value in values if name == "hostname"])
    texts, prefixes = [], []
    for name, value in values:
        if _is_prefix(value):
            prefixes.append(str(ip_interface(value).network))
        elif _ADDRESS_PARAMETER.fullmatch(name):
            texts.append(client if value == "auto" else value)
        elif name != "hostname":
            _check_other_parameter(name, value)
    if prefixes and not texts:
        raise BadRequestError(Code.BADAGENT, "Prefixes are not supported. Send an address in myip.")
    return AddressRequest(username, password, hostnames, _parse_addresses(texts or [client]), client, tuple(prefixes))


def _parse_basic_credentials(header: str) -> tuple[str, bytes]:
    """Return the user and password (RFC 7617 section 2)."""
    scheme, _, encoded = header.partition(" ")
    if scheme.lower() != "basic":
        raise BadRequestError(Code.BADAUTH, "No username and password. Some clients send them only when asked.")
    try:
        username, _, password = b64decode(encoded).partition(b":")
        return username.decode("ascii"), password
    except ValueError:
        raise BadRequestError(Code.BADAUTH, "The Authorization header is malformed.") from None


def _split_values(parameters: Sequence[tuple[str, str]]) -> list[tuple[str, str]]:
    """Return a pair for each item of the comma-separated values. Routers leave an item empty if they have no address."""
    items = ((name.lower(), item.strip()) for name, value in parameters for item in value.split(","))
    return [(name, item) for name, item in items if item]


def _parse_hostnames(texts: Sequence[str]) -> tuple[str, ...]:
    if not texts:
        raise BadRequestError(Code.NOTFQDN, "The parameter hostname is missing.")
    if len(texts) > MAX_HOSTNAMES:
        raise BadRequestError(Code.NUMHOST, f"A request can have at most {MAX_HOSTNAMES} hostnames.")
    hostnames = tuple(each.lower().removesuffix(".") for each in texts)
    for hostname in hostnames:
        if "." not in hostname or validate_host_name(hostname.removeprefix("*.")):
            raise BadRequestError(Code.NOTFQDN, f"{_quote(hostname)} is not a full name, such as home.example.org.")
    return hostnames


def _check_other_parameter(name: str, value: str) -> None:
    """Refuse a parameter if ignoring it would publish something else than the client wants.

    The value is never quoted, because it could be a password.
    """
    # Clients send these by default to say that they want no extra records.
    if name in _UNSUPPORTED_PARAMETERS and value.lower() not in _SWITCHED_OFF:
        raise BadRequestError(Code.BADAGENT, f"The parameter {name} is not supported. Switch it off.")
    if _parse_address(value) is not None:
        raise BadRequestError(Code.BADAGENT, f"The unknown parameter {_quote(name)} has an address. Send it in myip.")


def _is_prefix(text: str) -> bool:
    try:
        return ip_interface(text).network.num_addresses > 1
    except ValueError:
        return False


def _parse_address(text: str) -> Address | None:
    """Return the address without a zone ID, and an IPv4-mapped one as IPv4. Return None if it is malformed."""
    try:
        address = ip_address(ip_interface(text).packed)
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def _parse_addresses(texts: Sequence[str]) -> tuple[Address, ...]:
    if len(texts) > MAX_ADDRESSES:
        raise BadRequestError(Code.BADAGENT, f"A request can have at most {MAX_ADDRESSES} addresses.")
    usable: dict[Address, None] = {}
    for text in texts:
        address = _parse_address(text)
        if address is None:
            # Dyn falls back to the client's address, which would publish something that the client did not ask for.
            raise BadRequestError(
                Code.BADAGENT, f"{_quote(text)} is not an IP address. Check the placeholders in the URL."
            )
        if not address.is_unspecified:
            usable[address] = None
    if not usable:
        raise BadRequestError(Code.DNSERR, "The client has no address yet, and sent 0.0.0.0 or :: instead.")
    return tuple(usable)


def _quote(text: str) -> str:
    return repr(text[:64])


def plan_addresses(view: ZoneView, key: UpdateKey, hostname: str, addresses: Iterable[Address]) -> list[Record]:
    """Return the update section that gives a hostname these addresses, which is empty if it has them already.

    An address family that the request does not mention is left alone, because many clients update each separately.

    Raises:
        RejectedError: With NOTZONE, if the key does not cover the hostname and types.
    """
    name = relative_to(Fqdn(hostname), Fqdn(view.zone.spec.domain_name))
    if name is None:
        raise RejectedError(f"{hostname} is outside the key's zone.", Rcode.NOTZONE)
    records = []
    for code, version in ((RdataType.A, 4), (RdataType.AAAA, 6)):
        wanted = {each.packed for each in addresses if each.version == version}
        if not wanted:
            continue
        try:
            view.authorize(key, name, code)
        except RejectedError as error:
            raise RejectedError(str(error), Rcode.NOTZONE) from None
        current = view.node(name).get(code, EMPTY)
        if current.rdatas != wanted:
            ttl = current.ttl or (key.spec.dyndns or Dyndns()).ttl
            records.append(Record(name, code, ANY, 0, b""))
            records += [Record(name, code, IN, ttl, rdata) for rdata in sorted(wanted)]
    return records
