"""The DNS client of the CLI: question parsing, queries and zone transfers."""

from __future__ import annotations

import ipaddress
import socket
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Final

import dns.edns
import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.query
import dns.rdataclass
import dns.rdatatype
import dns.reversename

from kube.tls import client_context
from server.protocol.presentation import format_name, format_type

if TYPE_CHECKING:
    from zonemodel.protocol.tsig import TsigKey

MAX_TRANSFER_BYTES: Final = 512 * 2**20
"""About two million records."""


@dataclass(frozen=True, slots=True)
class Question:
    """A DNS question."""

    name: dns.name.Name
    rdtype: dns.rdatatype.RdataType = dns.rdatatype.A
    rdclass: dns.rdataclass.RdataClass = dns.rdataclass.IN

    def __str__(self) -> str:
        kind = dns.rdatatype.to_text(self.rdtype)
        return f"{self.name} {kind}" if self.rdclass == dns.rdataclass.IN else f"{self.name} {self._class} {kind}"

    @property
    def _class(self) -> str:
        return dns.rdataclass.to_text(self.rdclass)


class QuestionError(ValueError):
    """Invalid question syntax."""


def parse_question(args: Sequence[str]) -> tuple[Question, str | None]:
    """Parse `NAME [CLASS] [TYPE] [@SERVER]` into a question and an optional server. Raises QuestionError."""
    server = None
    names: list[str] = []
    rdtype: dns.rdatatype.RdataType | None = None
    rdclass: dns.rdataclass.RdataClass | None = None
    for arg in args:
        if arg.startswith("@"):
            server = arg[1:]
        elif names and rdclass is None and (found_class := _parse_class(arg)) is not None:
            rdclass = found_class
        elif names and rdtype is None:
            rdtype = _parse_type(arg)
        else:
            names.append(arg)
    if len(names) != 1:
        raise QuestionError(f"query must be NAME [CLASS] [TYPE] [@SERVER], got {' '.join(args)!r}")
    name, default = _parse_name(names[0])
    return Question(name, rdtype or default, rdclass or dns.rdataclass.IN), server


def read_questions(path: Path) -> list[Question]:
    """Read one `NAME [CLASS] [TYPE]` question per line. Raises QuestionError or OSError."""
    questions = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        args = line.partition(";")[0].partition("#")[0].split()
        if not args:
            continue
        try:
            questions.append(parse_question(args)[0])
        except QuestionError as error:
            raise QuestionError(f"{path}:{number}: {error}") from error
    return questions


def _parse_name(arg: str) -> tuple[dns.name.Name, dns.rdatatype.RdataType]:
    """Return the query name and its default type: PTR for an IP address, otherwise A."""
    try:
        ipaddress.ip_address(arg)
    except ValueError:
        pass
    else:
        return dns.reversename.from_address(arg), dns.rdatatype.PTR
    try:
        return dns.name.from_text(arg), dns.rdatatype.A
    except dns.exception.DNSException as error:
        raise QuestionError(f"{arg!r} is not a valid domain name or IP address: {error}") from error


def _parse_type(arg: str) -> dns.rdatatype.RdataType:
    try:
        return dns.rdatatype.from_text(arg)
    except (dns.rdatatype.UnknownRdatatype, ValueError) as error:
        raise QuestionError(f"unknown record type {arg!r}; use a name such as MX or TYPE65280") from error


def _parse_class(arg: str) -> dns.rdataclass.RdataClass | None:
    """Parse a class name, or return None. ANY is treated as a type, not a class."""
    return {"IN": dns.rdataclass.IN, "CH": dns.rdataclass.CH, "CHAOS": dns.rdataclass.CH}.get(arg.upper())


_PORTS = {"tls": 853}
_DEFAULT_PORT = 53


class Transport(StrEnum):
    UDP = "udp"
    TCP = "tcp"
    TLS = "tls"


class QueryError(Exception):
    """A failed query or zone transfer."""


@dataclass(frozen=True, slots=True)
class Server:
    """A resolved name server address. `text` is the original argument."""

    host: str
    port: int
    text: str

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True, slots=True)
class QueryOptions:
    """Query settings. A truncated UDP reply is retried over TCP unless `keep_truncated` is set."""

    transport: Transport = Transport.UDP
    timeout_s: float = 5.0
    tries: int = 2
    edns: bool = True
    payload_bytes: int = 1232
    dnssec: bool = False
    recursion: bool = False
    keep_truncated: bool = False
    ca_file: Path | None = None
    options: tuple[dns.edns.Option, ...] = field(default=())


@dataclass(frozen=True, slots=True)
class QueryResult:
    reply: dns.message.Message
    server: Server
    transport: Transport
    duration_s: float


def resolve_server(text: str, transport: Transport) -> Server:
    """Resolve HOST, HOST:PORT or [HOST]:PORT. Raises QueryError."""
    host, port = _split_host_port(text, _PORTS.get(transport, _DEFAULT_PORT))
    try:
        family, _, _, _, address = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)[0]
    except (socket.gaierror, UnicodeError) as error:
        raise QueryError(f"cannot resolve server {text}: {error}") from error
    if family not in {socket.AF_INET, socket.AF_INET6}:
        raise QueryError(f"server {text} has no IP address")
    return Server(str(address[0]), port, text)


def send_query(server: Server, question: Question, options: QueryOptions) -> QueryResult:
    """Send a query, retrying on timeout. Raises QueryError."""
    query = _build_query(question, options)
    failure: Exception | None = None
    for _ in range(options.tries):
        try:
            reply, transport = _send(query, server, options)
        except dns.exception.Timeout as error:
            failure = error
            continue
        except (OSError, EOFError, dns.exception.DNSException) as error:
            reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise QueryError(f"no reply from {server} over {options.transport.upper()}: {reason}") from error
        return QueryResult(reply, server, transport, reply.time)
    reason = f"timed out ({options.tries} x {options.timeout_s:g}s)"
    raise QueryError(f"no reply from {server} over {options.transport.upper()}: {reason}") from failure


def transfer_zone(zone: str, server: Server, key: TsigKey | None, timeout_s: float) -> str:
    """Transfer a zone with AXFR (RFC 5936) and return it in zone file format.

    `timeout_s` applies to each message. Raises QueryError, also if the records exceed MAX_TRANSFER_BYTES.
    """
    # `query` needs none of these, and must start quickly.
    from kube import system
    from zonemodel.name import to_wire
    from zonemodel.protocol.client import Budget, Client, PrimaryError
    from zonemodel.records.rdata import format_rdata

    client = Client(server.host, server.port, key, system, idle_timeout_s=timeout_s)
    try:
        found = system.run(client.fetch_zone(to_wire(zone), Budget(MAX_TRANSFER_BYTES)))
    except PrimaryError as error:
        if error.is_denied:
            raise QueryError(f"{server} rejected the transfer of {zone}: {error}") from error
        raise QueryError(f"transfer of {zone} from {server} failed: {error}") from error
    lines = [f"$ORIGIN {format_name(to_wire(zone))}\n"]
    for owner, code, ttl_s, rdata in found.records:
        lines.append(f"{format_name(owner)} {ttl_s} IN {format_type(code)} {format_rdata(code, rdata)}\n")
    return "".join(lines)


def _build_query(question: Question, options: QueryOptions) -> dns.message.Message:
    return dns.message.make_query(
        question.name,
        question.rdtype,
        question.rdclass,
        use_edns=0 if options.edns else -1,
        want_dnssec=options.dnssec,
        payload=options.payload_bytes,
        options=list(options.options) if options.edns else None,
        flags=dns.flags.RD if options.recursion else 0,
    )


def _send(query: dns.message.Message, server: Server, options: QueryOptions) -> tuple[dns.message.Message, Transport]:
    host, timeout_s, port = server.host, options.timeout_s, server.port
    if options.transport is Transport.TLS:
        return dns.query.tls(
            query, host, timeout_s, port, ssl_context=_build_ssl_context(options.ca_file)
        ), Transport.TLS
    if options.transport is Transport.UDP:
        reply = dns.query.udp(query, host, timeout_s, port)
        if options.keep_truncated or not reply.flags & dns.flags.TC:
            return reply, Transport.UDP
    return dns.query.tcp(query, host, timeout_s, port), Transport.TCP


def _build_ssl_context(ca_file: Path | None) -> ssl.SSLContext:
    """Build a DNS over TLS context. The certificate is verified only if `ca_file` is set."""
    context = client_context(cafile=ca_file)
    context.check_hostname = False
    context.set_alpn_protocols(["dot"])
    if ca_file is None:
        context.verify_mode = ssl.CERT_NONE
    return context


def _split_host_port(text: str, default: int) -> tuple[str, int]:
    if text.startswith("["):
        host, _, rest = text[1:].partition("]")
        port = rest.removeprefix(":")
    elif text.count(":") == 1:
        host, _, port = text.partition(":")
    else:
        host, port = text, ""
    if port and not (port.isascii() and port.isdigit() and 0 < int(port) < 65536):
        raise QueryError(f"server must be HOST[:PORT], such as 127.0.0.1:5353 or [::1]:5353, got {text!r}")
    return host, int(port) if port else default


def read_tsig_key(files: Path | None, name: str | None) -> TsigKey | None:
    """Read a TSIG key. `name` is optional if the file has only one key. Raises QueryError."""
    from server.protocol.keyring import KeyFileError, read_keys  # Loads structlog, which `query` does not need.

    if files is None:
        return None
    try:
        keys = {format_name(each.name).rstrip("."): each for each in read_keys((files,)).values()}
    except KeyFileError as error:
        raise QueryError(str(error)) from error
    candidates = [name.lower().rstrip(".")] if name is not None else list(keys)
    if len(candidates) != 1 or candidates[0] not in keys:
        raise QueryError(f"select one of the keys in {files} with --tsig-key: {', '.join(sorted(keys))}")
    return keys[candidates[0]]
