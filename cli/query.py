"""`dns-api query`: a dig-like DNS client that can also compare two servers."""

from __future__ import annotations

import difflib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import dns.edns
import dns.flags
import dns.message
import dns.rcode
import dns.rrset
import typer

from cli.flags import with_option_groups
from kube.text import pluralize
from operations.read.dns_client import (
    QueryError,
    QueryOptions,
    QueryResult,
    Question,
    QuestionError,
    Server,
    Transport,
    parse_question,
    read_questions,
    resolve_server,
    send_query,
)

_COMPARED_FLAGS = dns.flags.AA | dns.flags.TC


def format_reply(result: QueryResult) -> str:
    """Format a reply in zone file syntax, with header fields as comments."""
    reply = result.reply
    flags = dns.flags.to_text(reply.flags).lower()
    lines = [f";; {dns.rcode.to_text(reply.rcode())}, flags: {flags}, id: {reply.id}"]
    if reply.edns >= 0:
        edns_flags = dns.flags.edns_to_text(reply.ednsflags).lower()
        lines.append(f";; EDNS: version {reply.edns}, flags: {edns_flags or 'none'}, payload: {reply.payload} octets")
        lines += (f";;   {option.to_text()}" for option in reply.options)
    for title, section in _sections(reply):
        if section:
            lines += ["", f";; {title}", *(rrset.to_text() for rrset in section)]
    size = len(reply.wire or b"")
    took = f"{result.duration_s * 1000:.1f} ms"
    return "\n".join([*lines, "", f";; {size} octets from {result.server} over {result.transport.upper()} in {took}"])


def format_short(result: QueryResult) -> str:
    """Format only the answer's record data, like `dig +short`."""
    return "\n".join(rdata.to_text() for rrset in result.reply.answer for rdata in rrset)


def diff_replies(first: QueryResult, second: QueryResult, *, ttls: bool) -> list[str]:
    """Return a unified diff of the RCODE, the AA and TC flags, and the records, ignoring record order."""
    before, after = (list(_comparable_lines(each.reply, ttls=ttls)) for each in (first, second))
    found = difflib.unified_diff(before, after, str(first.server), str(second.server), lineterm="", n=0)
    return [line for line in found if not line.startswith("@@")]


def _comparable_lines(reply: dns.message.Message, *, ttls: bool) -> Iterator[str]:
    flags = dns.flags.to_text(reply.flags & _COMPARED_FLAGS).lower()
    yield f"status {dns.rcode.to_text(reply.rcode())}, flags: {flags or 'none'}"
    for title, section in _sections(reply)[1:]:
        records = (line for rrset in section if len(rrset) for line in _record_lines(rrset, ttls=ttls))
        yield from sorted(f"{title.lower()}: {line}" for line in records)


def _record_lines(rrset: dns.rrset.RRset, *, ttls: bool) -> Iterator[str]:
    displayed = dns.rrset.from_rdata_list(rrset.name.canonicalize(), rrset.ttl if ttls else 0, list(rrset))
    yield from displayed.to_text().splitlines()


def _sections(reply: dns.message.Message) -> list[tuple[str, list[dns.rrset.RRset]]]:
    titles = ("QUESTION", "ANSWER", "AUTHORITY", "ADDITIONAL")
    return list(zip(titles, reply.sections, strict=True))


DEFAULT_SERVER = "127.0.0.1:5353"


def register(app: typer.Typer) -> None:
    app.command("query")(with_option_groups(query_command))


@dataclass(frozen=True, slots=True)
class QuestionFlags:
    args: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="NAME [CLASS] [TYPE] [@SERVER]",
            help="Query to send. An IP address performs a reverse lookup.",
            show_default=False,
        ),
    ] = None
    server: Annotated[
        str | None,
        typer.Option(
            "--server",
            "-s",
            help=f"Server to query, like @SERVER. Default: the running `dns-api up`, or else {DEFAULT_SERVER}.",
            metavar="HOST[:PORT]",
        ),
    ] = None
    file: Annotated[Path | None, typer.Option("--file", "-f", help="Read queries from this file, one per line.")] = None
    compare: Annotated[
        str | None, typer.Option(help="Also query this server and show the differences.", metavar="HOST[:PORT]")
    ] = None
    ignore_ttl: Annotated[bool, typer.Option("--ignore-ttl", help="Ignore TTL differences with --compare.")] = False
    short: Annotated[bool, typer.Option("--short", help="Print only the record data of the answer.")] = False


@dataclass(frozen=True, slots=True)
class TransportFlags:
    tcp: Annotated[bool, typer.Option("--tcp", help="Use TCP.")] = False
    tls: Annotated[bool, typer.Option("--tls", help="Use TLS. The certificate is verified only with --tls-ca.")] = False
    tls_ca: Annotated[Path | None, typer.Option(help="PEM file of trusted CA certificates.")] = None
    dnssec: Annotated[bool, typer.Option("--dnssec", help="Request DNSSEC records (set the DO bit).")] = False
    nsid: Annotated[bool, typer.Option("--nsid", help="Request the name server identifier (RFC 5001).")] = False
    no_edns: Annotated[bool, typer.Option("--no-edns", help="Disable EDNS.")] = False
    payload: Annotated[int, typer.Option(min=0, max=65535, help="EDNS UDP payload size, in bytes.")] = 1232
    recursion: Annotated[bool, typer.Option("--recursion", "-r", help="Request recursion (set the RD bit).")] = False
    keep_truncated: Annotated[
        bool, typer.Option("--keep-truncated", help="Do not retry truncated UDP replies over TCP.")
    ] = False
    timeout: Annotated[float, typer.Option(min=0.01, help="Seconds to wait for a reply.")] = 5.0
    tries: Annotated[int, typer.Option(min=1, help="Maximum number of attempts.")] = 2

    @property
    def query_options(self) -> QueryOptions:
        return QueryOptions(
            transport=Transport.TLS if self.tls else Transport.TCP if self.tcp else Transport.UDP,
            timeout_s=self.timeout,
            tries=self.tries,
            edns=not self.no_edns,
            payload_bytes=self.payload,
            dnssec=self.dnssec,
            recursion=self.recursion,
            keep_truncated=self.keep_truncated,
            ca_file=self.tls_ca,
            options=(dns.edns.GenericOption(dns.edns.OptionType.NSID, b""),) if self.nsid else (),
        )


def query_command(flags: QuestionFlags, transport_flags: TransportFlags) -> None:
    """Query a name server and print the reply.

    Exit codes: 0 success; 1 no reply, or the replies differ with --compare; 2 usage error.
    """
    try:
        questions, server_arg = _load_questions(flags)
    except (QuestionError, OSError) as error:
        raise typer.BadParameter(str(error)) from error
    options = transport_flags.query_options
    try:
        server = resolve_server(server_arg or flags.server or _find_server(options.transport), options.transport)
        if flags.compare is not None:
            _compare_servers(questions, (server, resolve_server(flags.compare, options.transport)), options, flags)
        else:
            for number, question in enumerate(questions):
                result = send_query(server, question, options)
                typer.echo(format_short(result) if flags.short else ("\n" if number else "") + format_reply(result))
    except QueryError as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(1) from error


def _find_server(transport: Transport) -> str:
    """Return the DNS address of a running `dns-api up`, or else the default address of a name server."""
    from operations.read.installation import find_local_address  # Slow to import, and not needed with @SERVER.

    address = find_local_address()
    if address is None:
        return DEFAULT_SERVER
    host = f"[{address[0]}]" if ":" in address[0] else address[0]
    return host if transport is Transport.TLS else f"{host}:{address[1]}"


def _load_questions(flags: QuestionFlags) -> tuple[list[Question], str | None]:
    """Return the questions and the @SERVER argument, if any."""
    if flags.file is None:
        question, server = parse_question(flags.args or [])
        return [question], server
    servers = [arg.removeprefix("@") for arg in flags.args or () if arg.startswith("@")]
    if len(servers) < len(flags.args or ()):
        raise QuestionError("cannot combine a query argument with --file")
    return read_questions(flags.file), servers[-1] if servers else None


def _compare_servers(
    questions: list[Question], servers: tuple[Server, Server], options: QueryOptions, flags: QuestionFlags
) -> None:
    """Print the differences between two servers' replies, and exit with code 1 if there are any."""
    different = 0
    for question in questions:
        first, second = (send_query(server, question, options) for server in servers)
        diff = diff_replies(first, second, ttls=not flags.ignore_ttl)
        if diff:
            different += 1
            typer.echo("\n".join([f"{question}", *diff]))
    same = len(questions) - different
    typer.echo(f"{pluralize(len(questions), 'question')}: {same:,} same, {different:,} different")
    if different:
        raise typer.Exit(1)
