"""Batches of datagrams on real sockets."""

import errno
import select
import socket
from contextlib import ExitStack

import pytest

from lib.base.datagrams import BATCH_SIZE, Datagrams

IP_PKTINFO = 8
FAMILIES = {
    "ipv4": (socket.AF_INET, "127.0.0.1", "127.0.0.1", None),
    # The reply must come from 127.0.0.2, although routing would choose 127.0.0.1.
    "ipv4-wildcard": (socket.AF_INET, "0.0.0.0", "127.0.0.2", (socket.IPPROTO_IP, IP_PKTINFO)),
    "ipv6-wildcard": (socket.AF_INET6, "::", "::1", (socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO)),
}


@pytest.fixture(params=FAMILIES.values(), ids=FAMILIES)
def sockets(request):
    family, host, destination, option = request.param
    with ExitStack() as stack:
        server, client = (stack.enter_context(socket.socket(family, socket.SOCK_DGRAM)) for _ in range(2))
        server.setblocking(False)
        if option:
            server.setsockopt(*option, 1)
        server.bind((host, 0))
        client.settimeout(20)
        client.connect((destination, server.getsockname()[1]))
        yield server, client


def receive(server, datagrams):
    assert select.select([server], [], [], 20)[0]
    datagrams.receive()
    return [packet for packet, _ in datagrams.unanswered]


def test_requests_of_any_size_arrive_whole_after_a_short_reply(sockets):
    server, client = sockets
    datagrams = Datagrams(server)
    with pytest.raises(BlockingIOError):
        datagrams.receive()
    for packet in (b"", b"x" * 65000, b"short", b"y" * 2000):
        client.send(packet)
        assert receive(server, datagrams) == [packet]
        assert datagrams.unanswered[0][1] == client.getsockname()[:2]
        assert datagrams.send([b"ok"]) == []
        assert client.recv(100) == b"ok"


def test_batch_is_answered_in_parts_despite_gaps_and_errors(sockets):
    server, client = sockets
    datagrams = Datagrams(server)
    for number in range(BATCH_SIZE + 1):
        client.send(b"%d" % number)
    assert len(receive(server, datagrams)) == BATCH_SIZE
    assert datagrams.send([None, b"1", None]) == []
    later = datagrams.return_path(0)
    errors = datagrams.send([None, b"4", b"x" * 65535, b"6"])
    assert [each.errno for each in errors] == [errno.EMSGSIZE]
    assert datagrams.unanswered[0][0] == b"7"
    assert datagrams.send([None] * len(datagrams.unanswered)) == []
    assert receive(server, datagrams) == [b"%d" % BATCH_SIZE]
    server.sendmsg([b"3"], later.ancillary, 0, later.peer)
    assert [client.recv(100) for _ in range(4)] == [b"1", b"4", b"6", b"3"]
