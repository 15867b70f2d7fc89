"""The interface between the listeners and a data plane."""

from collections.abc import Callable
from typing import Protocol, cast

from server.answer.responder import AnswerPolicy, Responder
from server.protocol.wire import ForwardedReply, Reply, Transport
from server.zone.catalog import Catalog


class Answerer(Protocol):
    def __call__(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        """Return the reply to a packet from the IP address `client`, or None to drop the packet."""


class Matcher:
    """The entry point for answering a query from a catalog."""

    def __init__(self, catalog: Catalog, policy: AnswerPolicy | None = None) -> None:
        self.responder = Responder(catalog, policy or AnswerPolicy())
        self.answer: Answerer = self.responder.respond
        self.answer_datagram = cast(Callable[[bytes, str], bytes | ForwardedReply | None], self.responder.respond)
        """The responder typed for UDP, where replies are never deferred or streamed."""
