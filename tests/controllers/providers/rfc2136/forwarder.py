"""A proxy that makes a primary behave like a conditional forwarder zone of Technitium, which BIND and Knot do not have."""

import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import dns.message
import dns.opcode
import dns.query
import dns.rcode
import dns.rdatatype
import dns.rrset

from tests.controllers.providers.rfc2136.servers import KEY, TIMEOUT_S
from tests.support.name_servers import HOST


class Forwarder(socketserver.ThreadingTCPServer):
    """Answers for missing names without the AA flag, and passes everything else on. It has no UDP port.

    Attributes:
        upstream_text: The TXT value of every missing name. None answers NXDOMAIN.
    """

    daemon_threads = True

    def __init__(self, primary_port: int) -> None:
        super().__init__((HOST, 0), _Handler)
        self.port = self.server_address[1]
        self.primary_port = primary_port
        self.upstream_text: str | None = None
        self.transfers = 0

    def answer_if_missing(self, request: dns.message.Message) -> dns.message.Message | None:
        question = request.question[0]
        if question.rdtype == dns.rdatatype.AXFR:
            self.transfers += 1
            return None
        if request.opcode() != dns.opcode.QUERY:
            return None
        local = dns.query.tcp(
            dns.message.make_query(question.name, question.rdtype), HOST, TIMEOUT_S, self.primary_port
        )
        if local.rcode() != dns.rcode.NXDOMAIN:
            return None
        reply = dns.message.make_response(request, recursion_available=True)
        if self.upstream_text is None:
            reply.set_rcode(dns.rcode.NXDOMAIN)
        else:
            reply.answer.append(dns.rrset.from_text(question.name, 60, "IN", "TXT", self.upstream_text))
        return reply


class _Handler(socketserver.StreamRequestHandler):
    server: Forwarder

    def handle(self) -> None:
        length = self.rfile.read(2)
        wire = self.rfile.read(int.from_bytes(length))
        reply = self.server.answer_if_missing(dns.message.from_wire(wire, keyring=KEY))
        if reply is not None:
            self.wfile.write(reply.to_wire(prepend_length=True))
            return
        with socket.create_connection((HOST, self.server.primary_port)) as primary, suppress(OSError):
            primary.sendall(length + wire)
            threading.Thread(target=self._copy_responses, args=[primary], daemon=True).start()
            self.rfile.read()  # The client closes the connection when it has all responses.
            primary.shutdown(socket.SHUT_RDWR)

    def _copy_responses(self, primary: socket.socket) -> None:
        with suppress(OSError):
            while data := primary.recv(65536):
                self.connection.sendall(data)


@contextmanager
def forwarding(primary_port: int) -> Iterator[Forwarder]:
    with Forwarder(primary_port) as forwarder:
        threading.Thread(target=forwarder.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield forwarder
        finally:
            forwarder.shutdown()
