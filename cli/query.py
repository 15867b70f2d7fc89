"""Replies for people: everything that came back, the data alone, or what two servers say differently.

Owns words and order. Never asks anybody.

`dns-api query`: asks a name server, for machines without another tool to ask with, and compares two of them.
"""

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

from cli.dns_client import (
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
from cli.flags import with_option_groups

_COMPARED_FLAGS = dns.flags.AA | dns.flags.TC


def format_reply(result: QueryResult) -> str:
    """Return all of a reply in the form of master files, with what is no record as comments."""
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
    """Return the data of the answer, a line each."""
    return "\n".join(rdata.to_text() for rrset in result.reply.answer for rdata in rrset)


def diff_replies(first: QueryResult, second: QueryResult, *, ttls: bool) -> list[str]:
    """Return what two replies say differently, as lines of a unified difference; none when they say the same.

    Compared are RCODE, AA, TC and the records of all sections, in any order.
    """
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
    """Add the command."""
    app.command("query")(with_option_groups(query_command))


@dataclass(frozen=True, slots=True)
class QuestionFlags:
    """What to ask, and whom."""

    words: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="NAME [CLASS] [TYPE] [@SERVER]",
            help="The question; an address asks for its name.",
            show_default=False,
        ),
    ] = None
    server: Annotated[
        str, typer.Option("--server", "-s", help="Whom to ask, unless an @ tells.", metavar="HOST[:PORT]")
    ] = DEFAULT_SERVER
    file: Annotated[
        Path | None, typer.Option("--file", "-f", help="File of questions to ask one after another, one a line.")
    ] = None
    compare: Annotated[
        str | None, typer.Option(help="Ask this server, too, and show what it says differently.", metavar="HOST[:PORT]")
    ] = None
    ignore_ttl: Annotated[bool, typer.Option("--ignore-ttl", help="Let TTLs differ in a comparison.")] = False
    short: Annotated[bool, typer.Option("--short", help="Show the data of the answer only.")] = False


@dataclass(frozen=True, slots=True)
class TransportFlags:
    """How to ask."""

    tcp: Annotated[bool, typer.Option("--tcp", help="Ask over TCP.")] = False
    tls: Annotated[
        bool, typer.Option("--tls", help="Ask over TLS; the certificate is not checked without --tls-ca.")
    ] = False
    tls_ca: Annotated[Path | None, typer.Option(help="Certificates to trust over TLS, PEM.")] = None
    dnssec: Annotated[bool, typer.Option("--dnssec", help="Ask for signatures and proofs.")] = False
    nsid: Annotated[bool, typer.Option("--nsid", help="Ask for the server's own name (RFC 5001).")] = False
    no_edns: Annotated[bool, typer.Option("--no-edns", help="Ask without EDNS.")] = False
    payload: Annotated[int, typer.Option(min=0, max=65535, help="Longest reply to take over UDP, octets.")] = 1232
    recursion: Annotated[bool, typer.Option("--recursion", "-r", help="Have a resolver find the answer.")] = False
    keep_truncated: Annotated[
        bool, typer.Option("--keep-truncated", help="Show a reply over UDP that is cut short; do not ask over TCP.")
    ] = False
    timeout: Annotated[float, typer.Option(min=0.01, help="Seconds to wait for a reply.")] = 5.0
    tries: Annotated[int, typer.Option(min=1, help="How often to ask.")] = 2

    @property
    def query_options(self) -> QueryOptions:
        """All of it in one value."""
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
    """Ask a name server and show its reply.

    Exit status 0 when there is a reply (with --compare: when both say the same), 1 when not, 2 when the command line is wrong.
    """
    try:
        questions, server_arg = _load_questions(flags)
    except (QuestionError, OSError) as error:
        raise typer.BadParameter(str(error)) from error
    options = transport_flags.query_options
    try:
        server = resolve_server(server_arg or flags.server, options.transport)
        if flags.compare is not None:
            _compare_servers(questions, (server, resolve_server(flags.compare, options.transport)), options, flags)
        else:
            for number, question in enumerate(questions):
                exchange = send_query(server, question, options)
                typer.echo(format_short(exchange) if flags.short else ("\n" if number else "") + format_reply(exchange))
    except QueryError as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(1) from error


def _load_questions(flags: QuestionFlags) -> tuple[list[Question], str | None]:
    """Return the questions and the server behind an @; raises QuestionError and OSError."""
    if flags.file is None:
        question, server = parse_question(flags.words or [])
        return [question], server
    servers = [arg.removeprefix("@") for arg in flags.words or () if arg.startswith("@")]
    if len(servers) < len(flags.words or ()):
        raise QuestionError("found a question beside --file, allowed is one of them")
    return read_questions(flags.file), servers[-1] if servers else None


def _compare_servers(
    questions: list[Question], servers: tuple[Server, Server], options: QueryOptions, flags: QuestionFlags
) -> None:
    """Show what two servers say differently; raises typer.Exit when they do, and ExchangeError when one says nothing."""
    different = 0
    for question in questions:
        first, second = (send_query(server, question, options) for server in servers)
        diff = diff_replies(first, second, ttls=not flags.ignore_ttl)
        if diff:
            different += 1
            typer.echo("\n".join([f"{question}", *diff]))
    same = len(questions) - different
    typer.echo(
        f"{len(questions):,} {'question' if len(questions) == 1 else 'questions'}: {same:,} same, {different:,} different"
    )
    if different:
        raise typer.Exit(1)
