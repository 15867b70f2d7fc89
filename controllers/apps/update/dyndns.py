"""The dyndns2 protocol: requests, their translation to dynamic updates, and responses, without I/O.

The protocol has no RFC. Clients follow Dyn's "Remote Access API" pages, "Perform Update" and "Return Codes".
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final

from dns.rcode import Rcode
from dns.rdataclass import ANY, IN
from dns.rdatatype import RdataType

from controllers.api.update_key import Dyndns, UpdateKey
from controllers.apps.update.message import Record, RejectedError
from controllers.apps.update.plan import EMPTY
from controllers.apps.update.view import ZoneView
from zonemodel.name import Fqdn, relative_to, validate_host_name

Address = IPv4Address | IPv6Address
MAX_HOSTNAMES: Final = 20
MAX_ADDRESSES: Final = 16
_ADDRESS_PARAMETERS: Final = ("myip", "myipv4", "myipv6")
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
    """A request that is answered with `code` without reading its key."""

    def __init__(self, code: Code) -> None:
        super().__init__(code)
        self.code = code


@dataclass(frozen=True, slots=True)
class AddressRequest:
    """A request to give each of `hostnames` these addresses. `client` is the address that it came from."""

    username: str
    password: bytes = field(repr=False)
    hostnames: tuple[str, ...]
    addresses: tuple[Address, ...]
    client: str


@dataclass(frozen=True, slots=True)
class HostResult:
    """One line of a response."""

    code: Code
    addresses: tuple[Address, ...] = ()

    def __str__(self) -> str:
        return f"{self.code} {','.join(map(str, self.addresses))}".rstrip()


def parse_request(authorization: str, parameters: Sequence[tuple[str, str]], client: str) -> AddressRequest:
    """Parse the Authorization header and the decoded query parameters. Raises BadRequestError."""
    username, password = _parse_basic_credentials(authorization)
    hostnames = [each.lower().removesuffix(".") for each in _list_values(parameters, ("hostname",))]
    if len(hostnames) > MAX_HOSTNAMES:
        raise BadRequestError(Code.NUMHOST)
    if not hostnames or not all(map(_is_full_name, hostnames)):
        raise BadRequestError(Code.NOTFQDN)
    # Clients send these by default to say that they want no extra records. We cannot honor other values.
    if any(each.lower() not in _SWITCHED_OFF for each in _list_values(parameters, ("offline", "wildcard", "mx"))):
        raise BadRequestError(Code.BADAGENT)
    texts = _list_values(parameters, _ADDRESS_PARAMETERS) or [client]
    return AddressRequest(username, password, tuple(hostnames), _parse_addresses(texts), client)


def _parse_basic_credentials(header: str) -> tuple[str, bytes]:
    """Return the user and password (RFC 7617 section 2)."""
    scheme, _, encoded = header.partition(" ")
    if scheme.lower() != "basic":
        raise BadRequestError(Code.BADAUTH)
    try:
        username, _, password = b64decode(encoded).partition(b":")
        return username.decode("ascii"), password
    except ValueError:
        raise BadRequestError(Code.BADAUTH) from None


def _list_values(parameters: Sequence[tuple[str, str]], names: Sequence[str]) -> list[str]:
    """Return the items of comma-separated parameters. Routers leave an item empty if they have no such address."""
    items = (item.strip() for name, value in parameters if name in names for item in value.split(","))
    return [item for item in items if item]


def _is_full_name(hostname: str) -> bool:
    return "." in hostname and not validate_host_name(hostname.removeprefix("*."))


def _parse_addresses(texts: Sequence[str]) -> tuple[Address, ...]:
    if len(texts) > MAX_ADDRESSES:
        raise BadRequestError(Code.BADAGENT)
    try:
        addresses = [ip_address(ip_address(text).packed) for text in texts]  # Packing drops a zone ID.
    except ValueError:
        # Dyn falls back to the client's address, which would publish something that the client did not ask for.
        raise BadRequestError(Code.BADAGENT) from None
    addresses = [getattr(each, "ipv4_mapped", None) or each for each in addresses]
    usable = tuple(dict.fromkeys(each for each in addresses if not each.is_unspecified))  # 0.0.0.0 means no link.
    if not usable:
        raise BadRequestError(Code.DNSERR)
    return usable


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
