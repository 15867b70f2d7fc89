"""RFC 5001 NSID, RFC 7828 edns-tcp-keepalive and RFC 8914 extended errors; options that are not known are ignored."""

from __future__ import annotations

import dns.edns
import dns.message
import dns.opcode
import dns.rcode
import pytest

from server.config import Limits
from tests.server.client import DnsClient
from tests.server.edns import EDE, KEEPALIVE, NSID, PADDING, UNKNOWN, exchange_options, reply_options, with_options
from tests.server.threaded_server import config, run_in_thread


def error_code(reply: dns.message.Message) -> int:
    return int.from_bytes(reply_options(reply)[EDE][:2], "big")


def test_nsid_is_told_to_those_who_ask_and_to_nobody_else() -> None:
    with run_in_thread(config(nsid=b"ns1.fra")) as server:
        assert exchange_options(server.target, (NSID, b""))[NSID] == b"ns1.fra"
        assert exchange_options(server.target, (NSID, b""), tcp=True)[NSID] == b"ns1.fra"
        assert exchange_options(server.target, (UNKNOWN, b"x"), (NSID, b"ignored"), (NSID, b""))[NSID] == b"ns1.fra"
        assert NSID not in exchange_options(server.target)
        assert reply_options(server.target.send(with_options((NSID, b""), name="no.ent.test.")))[NSID] == b"ns1.fra"
        assert reply_options(server.target.send(with_options((NSID, b""), name="nobody.test.")))[NSID] == b"ns1.fra"


def test_a_server_without_nsid_ignores_the_option(target: DnsClient) -> None:
    assert exchange_options(target, (NSID, b"")) == {}


def test_keepalive_tells_the_idle_time_over_tcp_only() -> None:
    """RFC 7828 sections 3.2.2 and 3.3.2: in units of 100 ms, and never over UDP."""
    with run_in_thread(config(limits=Limits(tcp_idle_s=12.5))) as server:
        assert exchange_options(server.target, (KEEPALIVE, b""), tcp=True)[KEEPALIVE] == (125).to_bytes(2, "big")
        assert exchange_options(server.target, (KEEPALIVE, b"")) == {}
        assert exchange_options(server.target, tcp=True) == {}


def test_an_idle_time_past_what_the_option_can_say_is_the_most_it_can() -> None:
    with run_in_thread(config(limits=Limits(tcp_idle_s=86400))) as server:
        assert exchange_options(server.target, (KEEPALIVE, b""), tcp=True)[KEEPALIVE] == b"\xff\xff"


def test_padding_in_the_clear_is_not_answered_with_padding(target: DnsClient) -> None:
    """RFC 7830 section 6."""
    for tcp in (False, True):
        assert exchange_options(target, (PADDING, bytes(100)), tcp=tcp) == {}


@pytest.mark.parametrize("tcp", [False, True])
def test_unknown_options_are_ignored_among_known_ones(tcp: bool, target: DnsClient) -> None:
    assert (
        exchange_options(
            target, (UNKNOWN, b"x" * 300), (8, b"\x00\x01\x18\x00\xc0\x00\x02"), (UNKNOWN + 1, b""), tcp=tcp
        )
        == {}
    )


def test_out_of_zone_says_not_authoritative(target: DnsClient) -> None:
    reply = target.query("nobody.invalid.", "A", use_edns=0)
    assert reply.rcode() == dns.rcode.REFUSED
    assert error_code(reply) == 20


def test_a_transfer_that_is_refused_says_prohibited(target: DnsClient) -> None:
    reply = target.query("ent.test.", "AXFR", use_edns=0, tcp=True)
    assert reply.rcode() == dns.rcode.REFUSED
    assert error_code(reply) == 18


def test_an_opcode_that_is_not_implemented_says_not_supported(target: DnsClient) -> None:
    query = dns.message.make_query("ent.test.", "SOA", flags=0, use_edns=0)
    query.set_opcode(dns.opcode.UPDATE)
    reply = target.send(query)
    assert reply.rcode() == dns.rcode.NOTIMP
    assert error_code(reply) == 21


def test_without_edns_the_reason_stays_untold(target: DnsClient) -> None:
    reply = target.query("nobody.invalid.", "A")
    assert reply.rcode() == dns.rcode.REFUSED
    assert reply.edns == -1


def test_an_answer_has_no_reason_to_tell(target: DnsClient) -> None:
    assert exchange_options(target) == {}
