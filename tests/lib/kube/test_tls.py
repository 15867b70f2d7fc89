"""Tests for TLS connection cleanup."""

import asyncio
import gc
import socket
import ssl
import threading
import warnings
from collections.abc import Iterator
from contextlib import aclosing
from pathlib import Path

import pytest

from controllers.api.group import ZONES
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tools.certificates import CertificateAuthority, KeyPairFiles

EVENT = b'{"type":"ADDED","object":{"metadata":{"name":"zone","resourceVersion":"2"}}}\n'
ANSWER = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n" % (
    len(EVENT),
    EVENT,
)


@pytest.fixture
def unresponsive_server(tmp_path: Path) -> Iterator[ClientConfig]:
    """A server that sends one event and then ignores the client, including its TLS shutdown."""
    authority, pair = CertificateAuthority(), KeyPairFiles(tmp_path)
    authority.write(pair, 2, "127.0.0.1")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(pair.certificate, pair.key)
    ended = threading.Event()
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def answer() -> None:
            plain, _ = listener.accept()
            with context.wrap_socket(plain, server_side=True) as connection:
                connection.recv(65536)
                connection.sendall(ANSWER)
                ended.wait(30)

        thread = threading.Thread(target=answer, daemon=True)
        thread.start()
        yield ClientConfig(f"https://127.0.0.1:{listener.getsockname()[1]}", authority.client_context())
        ended.set()
        thread.join(30)


@pytest.mark.slow
def test_closed_watch_does_not_leak_its_connection(unresponsive_server: ClientConfig) -> None:
    async def read_first_event() -> str:
        async with Client(unresponsive_server) as client, aclosing(client.watch(ZONES, resource_version="1")) as events:
            return str((await anext(events)).object["metadata"]["name"])

    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", ResourceWarning)
        assert asyncio.run(read_first_event()) == "zone"
        gc.collect()
    assert [str(each.message) for each in caught] == []
