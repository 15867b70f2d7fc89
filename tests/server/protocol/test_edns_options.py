"""Tests for NSID (RFC 5001), edns-tcp-keepalive (RFC 7828) and Extended DNS Errors (RFC 8914)."""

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


def test_nsid_is_sent_only_when_requested() -> None:
    with run_in_thread(config(nsid=b"ns1.fra")) as server:
        assert exchange_options(server.target, (NSID, b""))[NSID] == b"ns1.fra"
        assert exchange_options(server.target, (NSID, b""), tcp=True)[NSID] == b"ns1.fra"
        assert exchange_options(server.target, (UNKNOWN, b"x"), (NSID, b"ignored"), (NSID, b""))[NSID] == b"ns1.fra"
        assert NSID not in exchange_options(server.target)
        assert reply_options(server.target.send(with_options((NSID, b""), name="no.ent.test.")))[NSID] == b"ns1.fra"
        assert reply_options(server.target.send(with_options((NSID, b""), name="absent.test.")))[NSID] == b"ns1.fra"


def test_nsid_request_is_ignored_when_not_configured(target: DnsClient) -> None:
    assert exchange_options(target, (NSID, b"")) == {}


def test_keepalive_reports_idle_timeout_over_tcp_only() -> None:
    """The timeout is in units of 100 ms (RFC 7828 sections 3.2.2 and 3.3.2)."""
    with run_in_thread(config(limits=Limits(tcp_idle_s=12.5))) as server:
        assert exchange_options(server.target, (KEEPALIVE, b""), tcp=True)[KEEPALIVE] == (125).to_bytes(2, "big")
        assert exchange_options(server.target, (KEEPALIVE, b"")) == {}
        assert exchange_options(server.target, tcp=True) == {}


def test_keepalive_timeout_is_clamped_to_16_bits() -> None:
    with run_in_thread(config(limits=Limits(tcp_idle_s=86400))) as server:
        assert exchange_options(server.target, (KEEPALIVE, b""), tcp=True)[KEEPALIVE] == b"\xff\xff"


def test_unencrypted_responses_are_not_padded(target: DnsClient) -> None:
    """RFC 7830 section 6."""
    for tcp in (False, True):
        assert exchange_options(target, (PADDING, bytes(100)), tcp=tcp) == {}


@pytest.mark.parametrize("tcp", [False, True])
def test_unsupported_options_are_not_echoed(tcp: bool, target: DnsClient) -> None:
    assert (
        exchange_options(
            target, (UNKNOWN, b"x" * 300), (8, b"\x00\x01\x18\x00\xc0\x00\x02"), (UNKNOWN + 1, b""), tcp=tcp
        )
        == {}
    )


def test_out_of_zone_query_has_ede_not_authoritative(target: DnsClient) -> None:
    reply = target.query("absent.invalid.", "A", use_edns=0)
    assert reply.rcode() == dns.rcode.REFUSED
    assert error_code(reply) == 20


def test_refused_transfer_has_ede_prohibited(target: DnsClient) -> None:
    reply = target.query("ent.test.", "AXFR", use_edns=0, tcp=True)
    assert reply.rcode() == dns.rcode.REFUSED
    assert error_code(reply) == 18


def test_unsupported_opcode_has_ede_not_supported(target: DnsClient) -> None:
    query = dns.message.make_query("ent.test.", "SOA", flags=0, use_edns=0)
    query.set_opcode(dns.opcode.UPDATE)
    reply = target.send(query)
    assert reply.rcode() == dns.rcode.NOTIMP
    assert error_code(reply) == 21


def test_extended_error_is_omitted_without_edns(target: DnsClient) -> None:
    reply = target.query("absent.invalid.", "A")
    assert reply.rcode() == dns.rcode.REFUSED
    assert reply.edns == -1


def test_successful_answer_has_no_extended_error(target: DnsClient) -> None:
    assert exchange_options(target) == {}
