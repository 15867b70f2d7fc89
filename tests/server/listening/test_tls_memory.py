"""A TLS session keeps little memory, and reports the rest."""

import ssl
from contextlib import suppress
from pathlib import Path
from typing import cast
from unittest.mock import Mock

import pytest

from server.config import TlsConfig
from server.listening.tls import CertificateStore, TlsChannel
from tests.server.certificate import NAME, client_context, write_certificate


class Session:
    """A client and a server that are connected in memory."""

    def __init__(self, directory: Path, protocols: int = 0, curve: str | None = None) -> None:
        files = write_certificate(directory, 1)
        server, client = CertificateStore(TlsConfig((), *files)).context, client_context(files[0])
        if curve:
            server.set_ecdh_curve(curve)
        client.set_alpn_protocols(["dot", *["x" * 200] * protocols])
        self.channel = TlsChannel(server)
        self.to_client, self.to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.client = client.wrap_bio(self.to_client, self.to_server, server_hostname=NAME)

    def round_trip(self) -> int:
        """Return the KiB that the server reports afterwards."""
        with suppress(ssl.SSLWantReadError):
            self.client.do_handshake()
        self.channel.receive(self.to_server.read())
        self.to_client.write(self.channel.data_to_send())
        return self.channel.buffered_bytes // 1024


def test_burst_passes_through_small_buffers(tmp_path: Path) -> None:
    session, burst = Session(tmp_path), bytes(range(251)) * 1000
    assert [session.round_trip() for _ in range(2)] == [48, 0]
    channel = session.channel
    incoming, tls = Mock(wraps=channel._incoming), Mock(wraps=channel._tls)
    channel._incoming, channel._tls = cast(ssl.MemoryBIO, incoming), cast(ssl.SSLObject, tls)
    session.client.write(burst)
    assert channel.receive(session.to_server.read()) == burst
    session.to_client.write(channel.encrypt(burst))
    received = b""
    while len(received) < len(burst):
        received += session.client.read(len(burst))
    assert received == burst
    assert max(len(call.args[0]) for call in (*incoming.write.call_args_list, *tls.write.call_args_list)) <= 4096


def test_hello_retry_request_counts_another_hello(tmp_path: Path) -> None:
    session = Session(tmp_path, curve="secp521r1")
    assert [session.round_trip() for _ in range(3)] == [224, 48, 0]


@pytest.mark.parametrize(("protocols", "missing_bytes"), [(100, 0), (0, 1)], ids=["large hello", "partial record"])
def test_established_session_reports_what_it_keeps(tmp_path: Path, protocols: int, missing_bytes: int) -> None:
    session = Session(tmp_path, protocols)
    session.round_trip()
    session.round_trip()
    session.client.write(bytes(16_000))
    session.channel.receive(session.to_server.read(session.to_server.pending - missing_bytes))
    assert session.channel.buffered_bytes >= 16_000
