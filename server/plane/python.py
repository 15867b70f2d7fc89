"""The data plane in Python: what answers, counts and listens where there is no native one.

Owns how its parts are made for one server. `native` has the other one.
"""

from __future__ import annotations

import socket

from server.answer.matcher import Matcher
from server.answer.rate_limit import ResponseRateLimiter
from server.answer.responder import AnswerPolicy
from server.config import Address, RateLimitConfig
from server.listening.context import ListenerContext
from server.listening.udp import UdpListener, create_udp_listener
from server.transfer.message_writer import TransferEncoder
from server.zone.catalog import Catalog


class PythonPlane:
    """The parts of one server; `catalog` and `packing` are made with it."""

    def __init__(self) -> None:
        self.catalog = Catalog()
        self.transfer_encoder = TransferEncoder()

    def run_maintenance(self) -> None:
        """Do what has to be done now and then."""

    def make_matcher(self, policy: AnswerPolicy) -> Matcher:
        """Return what answers from the catalog."""
        return Matcher(self.catalog, policy)

    def make_limiter(self, config: RateLimitConfig) -> ResponseRateLimiter:
        return ResponseRateLimiter(config)

    def make_udp_listener(self, sock: socket.socket, address: Address, context: ListenerContext) -> UdpListener:
        """Return the listener for a socket that `listen` opened on the address."""
        return create_udp_listener(sock, address, context)
