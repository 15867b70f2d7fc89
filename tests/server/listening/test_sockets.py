"""Tests for wildcard addresses, SO_REUSEPORT and shutdown of UDP sockets."""

import socket
import threading

import dns.message
import pytest

from server.config import Address
from server.listening.sockets import ListenError, open_dns_sockets
from tests.server.client import DnsClient
from tests.server.threaded_server import config, run_in_thread

QUERY = dns.message.make_query("short.ent.test.", "A", flags=0).to_wire()


@pytest.mark.parametrize("host", ["127.0.0.1", "127.0.0.2", "127.9.9.9"])
def test_response_source_matches_query_destination(host: str) -> None:
    """A connected UDP client discards datagrams from any other address."""
    with run_in_thread(config(listen=(Address("0.0.0.0", 0),))) as server:
        port = server.target.port
        assert DnsClient(host, port).query("short.ent.test.", "A").answer
        assert DnsClient(host, port).exchange(QUERY) is not None
        assert DnsClient(host, port).query("short.ent.test.", "A", tcp=True).answer


def test_ipv4_and_ipv6_wildcard_listeners_answer() -> None:
    with run_in_thread(config(listen=(Address("0.0.0.0", 0), Address("::", 0)))) as server:
        four, six = server.server.ports
        assert DnsClient("127.0.0.3", four).exchange(QUERY) is not None
        assert DnsClient("::1", six).exchange(QUERY) is not None
        assert DnsClient("::1", six).query("short.ent.test.", "A", tcp=True).answer


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0", "::1"])
def test_multiple_udp_sockets_share_one_address(host: str) -> None:
    with run_in_thread(config(listen=(Address(host, 0),), udp_sockets=4)) as server:
        for _ in range(40):
            assert server.target.exchange(QUERY) is not None
        assert server.read(lambda: server.server.counters.udp[0]) == 40


@pytest.mark.parametrize("sockets", [1, 3])
def test_bind_fails_when_port_is_used_with_reuseport(sockets: int) -> None:
    """Two servers must not share a port by accident."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        other.bind(("127.0.0.1", 0))
        with pytest.raises(ListenError, match="Address already in use"):
            open_dns_sockets(Address("127.0.0.1", other.getsockname()[1]), sockets)


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0", "::1", "::"])
@pytest.mark.parametrize("sockets", [1, 3])
def test_shutdown_answers_every_received_query(host: str, sockets: int) -> None:
    """During shutdown, each query gets a response or ICMP port unreachable, never a timeout."""
    with run_in_thread(config(listen=(Address(host, 0),), udp_sockets=sockets)) as server:
        target = server.target
        family = socket.AF_INET6 if ":" in target.host else socket.AF_INET
        started = threading.Event()
        results: list[tuple[int, int]] = []

        def query_until_refused() -> None:
            sent = received = 0
            with socket.socket(family, socket.SOCK_DGRAM) as client:
                client.connect((target.host, target.port))
                client.settimeout(60)
                try:
                    while True:
                        client.send(QUERY)
                        sent += 1
                        started.set()
                        client.recv(4096)
                        received += 1
                except ConnectionRefusedError:
                    pass
            results.append((sent, received))

        clients = [threading.Thread(target=query_until_refused) for _ in range(4)]
        for client in clients:
            client.start()
        started.wait(60)
        server.wait_until(lambda: server.server.counters.udp[0] > 500, "a stream of queries")
        server.loop.call_soon_threadsafe(server.stop_requested.set)
        for client in clients:
            client.join(20)
    assert len(results) == len(clients)
    assert all(sent - received <= 1 for sent, received in results)
