"""Tests for DNS over TCP (RFC 7766)."""

import contextlib
import socket

import dns.message
import dns.rcode
import pytest

from tests.server.client import NO_REPLY_TIMEOUT_S, DnsClient, framed, read_framed


def query(name: str, rdtype: str = "A", *, id_: int = 1) -> bytes:
    return dns.message.make_query(name, rdtype, id=id_).to_wire()


def test_connection_can_be_reused(target: DnsClient) -> None:
    with target.connect() as client:
        for number in range(20):
            client.sendall(framed(query("short.ent.test.", id_=number)))
            assert dns.message.from_wire(read_framed(client)).id == number


def test_pipelined_queries_are_all_answered(target: DnsClient) -> None:
    names = ["short.ent.test.", "no.ent.test.", "huge.large.test.", "absent.invalid.", "www.old.redirect.test."] * 40
    with target.connect() as client:
        client.sendall(b"".join(framed(query(name, "TXT", id_=number)) for number, name in enumerate(names)))
        ids = {dns.message.from_wire(read_framed(client)).id for _ in names}
    assert ids == set(range(len(names)))


def test_query_can_arrive_one_byte_at_a_time(target: DnsClient) -> None:
    with target.connect() as client:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for octet in framed(query("short.ent.test.")):
            client.sendall(bytes((octet,)))
        assert dns.message.from_wire(read_framed(client)).answer


def test_half_closed_client_receives_responses(target: DnsClient) -> None:
    with target.connect() as client:
        client.sendall(framed(query("short.ent.test.", id_=1)) + framed(query("no.ent.test.", id_=2)))
        client.shutdown(socket.SHUT_WR)
        assert {dns.message.from_wire(read_framed(client)).id for _ in range(2)} == {1, 2}
        assert client.recv(1) == b""


def test_error_response_keeps_connection_open(target: DnsClient) -> None:
    with target.connect() as client:
        client.sendall(framed(query("absent.invalid.")))
        assert dns.message.from_wire(read_framed(client)).rcode() == dns.rcode.REFUSED
        client.sendall(framed(query("short.ent.test.") + b"x"))
        assert read_framed(client)[3] & 0xF == dns.rcode.FORMERR
        client.sendall(framed(query("short.ent.test.")))
        assert dns.message.from_wire(read_framed(client)).answer


@pytest.mark.parametrize("octets", [b"\x00\x00", b"\x00\x02AB", framed(b"\x00" * 11)])
def test_message_shorter_than_header_is_not_answered(octets: bytes, target: DnsClient) -> None:
    with target.connect() as client:
        client.sendall(octets)
        client.settimeout(NO_REPLY_TIMEOUT_S)
        with contextlib.suppress(TimeoutError, ConnectionResetError):
            assert client.recv(1) == b""
    assert target.query("short.ent.test.", "A", tcp=True).answer


def test_response_message_is_ignored_and_next_query_is_answered(target: DnsClient) -> None:
    response = bytearray(query("short.ent.test.", id_=1))
    response[2] |= 0x80
    with target.connect() as client:
        client.sendall(framed(bytes(response)) + framed(query("short.ent.test.", id_=2)))
        assert dns.message.from_wire(read_framed(client)).id == 2


def test_unauthorized_transfer_is_refused(target: DnsClient) -> None:
    assert target.query("ent.test.", "AXFR", tcp=True).rcode() == dns.rcode.REFUSED


def test_idle_clients_do_not_block_others(target: DnsClient) -> None:
    idle = [target.connect() for _ in range(100)]
    try:
        for client in idle[:50]:
            client.sendall(b"\x00")
        assert target.query("short.ent.test.", "A", tcp=True).answer
        assert target.query("short.ent.test.", "A").answer
    finally:
        for client in idle:
            client.close()
