"""Helpers for sending and reading EDNS options."""

import dns.edns
import dns.message

from tests.server.client import DnsClient

NSID, COOKIE, KEEPALIVE, PADDING, EDE = 3, 10, 11, 12, 15
UNKNOWN = 65001


def with_options(*options: tuple[int, bytes], name: str = "short.ent.test.", rdtype: str = "A") -> dns.message.Message:
    found: list[dns.edns.Option] = [
        dns.edns.GenericOption(dns.edns.OptionType.make(code), data) for code, data in options
    ]
    return dns.message.make_query(name, rdtype, flags=0, use_edns=0, options=found)


def reply_options(reply: dns.message.Message) -> dict[int, bytes]:
    """Return a response's options by code, asserting that there are no duplicates."""
    found = {int(option.otype): option.to_wire() or b"" for option in reply.options}
    assert len(found) == len(reply.options)
    return found


def exchange_options(target: DnsClient, *options: tuple[int, bytes], tcp: bool = False) -> dict[int, bytes]:
    """Query an existing name with the given options and return the response options."""
    reply = target.send(with_options(*options), tcp=tcp)
    assert reply.answer
    return reply_options(reply)
