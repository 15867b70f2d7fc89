"""The pure Python data plane."""

import socket

from server.answer.matcher import Matcher
from server.answer.rate_limit import ResponseRateLimiter
from server.answer.responder import AnswerPolicy
from server.config import Address, RateLimitConfig
from server.listening.context import ListenerContext
from server.listening.tcp import TcpListener
from server.listening.udp import UdpListener
from server.transfer.message_writer import TransferEncoder
from server.zone.catalog import Catalog


class PythonPlane:
    """A factory for one server's query-handling components."""

    def __init__(self) -> None:
        self.catalog = Catalog()
        self.transfer_encoder = TransferEncoder()

    def run_maintenance(self) -> None:
        """Run periodic cleanup. The Python data plane needs none."""

    def make_matcher(self, policy: AnswerPolicy) -> Matcher:
        return Matcher(self.catalog, policy)

    def make_limiter(self, config: RateLimitConfig) -> ResponseRateLimiter:
        return ResponseRateLimiter(config)

    def make_udp_listener(self, sock: socket.socket, address: Address, context: ListenerContext) -> UdpListener:
        """Create a listener for a socket that is already bound to `address`."""
        return UdpListener(sock, address, context)

    def make_tcp_listener(self, sock: socket.socket, address: Address, context: ListenerContext) -> TcpListener:
        return TcpListener(sock, address, context)
