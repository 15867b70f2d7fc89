"""Tests for DNS over TLS (RFC 7858), padding (RFC 7830, RFC 8467) and certificate reloading."""

import contextlib
import os
import socket
import ssl
from collections.abc import Iterator
from pathlib import Path

import dns.message
import dns.query
import dns.rcode
import pytest
from cryptography.hazmat.primitives import serialization

from server.config import Limits, TlsConfig
from server.listening.tls import CertificateError, CertificateStore
from tests.server.async_server import ANY_PORT
from tests.server.certificate import NAME, client_context, peer_serial, write_certificate
from tests.server.client import DnsClient, framed, read_framed
from tests.server.edns import COOKIE, KEEPALIVE, PADDING, reply_options, with_options
from tests.server.threaded_server import ThreadedServer, config, run_in_thread


@contextlib.contextmanager
def connected(target: DnsClient, certificate: Path) -> Iterator[ssl.SSLSocket]:
    with target.connect() as plain, client_context(certificate).wrap_socket(plain, server_hostname=NAME) as client:
        yield client


@pytest.fixture
def files(tmp_path: Path) -> tuple[Path, Path]:
    return write_certificate(tmp_path, 1)


@pytest.fixture
def server(files: tuple[Path, Path]) -> Iterator[ThreadedServer]:
    with run_in_thread(config(tls=TlsConfig((ANY_PORT,), *files), limits=Limits(tcp_idle_s=60))) as found:
        yield found


def wire(message: dns.message.Message) -> bytes:
    octets = message.to_wire()
    assert octets is not None
    return octets


def exchange(client: ssl.SSLSocket, query: dns.message.Message) -> dns.message.Message:
    client.sendall(framed(wire(query)))
    return dns.message.from_wire(read_framed(client))


def test_queries_are_answered_over_tls(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    with connected(server.tls_target, files[0]) as client:
        assert client.selected_alpn_protocol() == "dot"
        for name in ("short.ent.test.", "huge.large.test.", "absent.invalid."):
            reply = exchange(client, dns.message.make_query(name, "TXT"))
            assert reply.question[0].name.to_text() == name
        client.sendall(
            b"".join(framed(wire(dns.message.make_query("short.ent.test.", "A", id=id_))) for id_ in range(200))
        )
        assert [dns.message.from_wire(read_framed(client)).id for _ in range(200)] == list(range(200))
    assert server.read(lambda: sum(server.server.counters.tls)) == 203


def test_dnspython_client_can_query_over_tls(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    query = dns.message.make_query("huge.large.test.", "TXT")
    target = server.tls_target
    reply = dns.query.tls(
        query, target.host, 60, target.port, ssl_context=client_context(files[0]), server_hostname=NAME
    )
    assert len(reply.answer[0]) == 8


@pytest.mark.parametrize("name", ["short.ent.test.", "no.ent.test.", "absent.invalid.", "huge.large.test."])
def test_padded_query_gets_padded_response(name: str, server: ThreadedServer, files: tuple[Path, Path]) -> None:
    """The block size is 468 octets (RFC 8467 section 4.1)."""
    with connected(server.tls_target, files[0]) as client:
        client.sendall(framed(wire(with_options((PADDING, bytes(40)), (COOKIE, bytes(8)), name=name, rdtype="TXT"))))
        octets = read_framed(client)
    assert len(octets) % 468 == 0
    options = reply_options(dns.message.from_wire(octets))
    assert set(options[PADDING]) <= {0}
    assert len(options[COOKIE]) == 24


def test_unpadded_query_gets_unpadded_response(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    with connected(server.tls_target, files[0]) as client:
        assert reply_options(exchange(client, with_options((KEEPALIVE, b"")))) == {KEEPALIVE: (600).to_bytes(2, "big")}


def test_query_can_span_many_tls_records(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    with connected(server.tls_target, files[0]) as client:
        for octet in framed(wire(dns.message.make_query("short.ent.test.", "A"))):
            client.sendall(bytes((octet,)))
        assert dns.message.from_wire(read_framed(client)).answer


def test_server_replies_to_close_notify(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    with connected(server.tls_target, files[0]) as client:
        client.sendall(framed(wire(dns.message.make_query("short.ent.test.", "A"))))
        assert dns.message.from_wire(read_framed(client)).answer
        client.settimeout(30)
        client.unwrap()  # Waits for the server's close_notify.


@pytest.mark.parametrize("octets", [b"GET / HTTP/1.0\r\n\r\n", b"\x00\x1d" + bytes(29), b"\x16\x03\x01\x00\x05hello"])
def test_invalid_tls_closes_only_that_connection(
    octets: bytes, server: ThreadedServer, files: tuple[Path, Path]
) -> None:
    with server.tls_target.connect() as client:
        client.sendall(octets)
        client.settimeout(30)
        with contextlib.suppress(ConnectionResetError):
            while client.recv(100):
                pass
    server.wait_until(lambda: server.server.counters.tls_errors == 1, "an error counted")
    with connected(server.tls_target, files[0]) as other:
        assert exchange(other, dns.message.make_query("short.ent.test.", "A")).answer


def test_tls_below_1_2_is_rejected(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    context = client_context(files[0])
    with pytest.warns(DeprecationWarning, match="TLSv1 is deprecated"):
        context.minimum_version = ssl.TLSVersion.TLSv1
    with pytest.warns(DeprecationWarning, match="TLSv1_1 is deprecated"):
        context.maximum_version = ssl.TLSVersion.TLSv1_1
    context.set_ciphers("ALL:@SECLEVEL=0")
    with server.tls_target.connect() as plain, pytest.raises((ssl.SSLError, ConnectionResetError)):
        context.wrap_socket(plain, server_hostname=NAME)


def test_stalled_handshake_times_out(files: tuple[Path, Path]) -> None:
    with run_in_thread(config(tls=TlsConfig((ANY_PORT,), *files), limits=Limits(tcp_idle_s=0.2))) as server:
        with server.tls_target.connect() as client:
            client.sendall(b"\x16\x03\x01")
            client.settimeout(30)
            assert client.recv(1) == b""
        server.wait_until(lambda: server.server.counters.tcp_open == 0, "the connection to close")


def test_partial_handshakes_count_towards_buffer_limit(files: tuple[Path, Path]) -> None:
    limits = Limits(tcp_buffered_bytes=500_000, tcp_idle_s=60)
    with (
        run_in_thread(config(tls=TlsConfig((ANY_PORT,), *files), limits=limits)) as server,
        contextlib.ExitStack() as stack,
    ):
        for _ in range(4):
            stack.enter_context(server.tls_target.connect()).sendall(b"\x16\x03\x01\x00\x04\x01\x02\x00\x00")
        server.wait_until(lambda: server.server.counters.tcp_evicted == 2, "two evictions")


def test_certificate_reload_affects_only_new_connections(
    server: ThreadedServer, files: tuple[Path, Path], tmp_path: Path
) -> None:
    with connected(server.tls_target, files[0]) as before:
        assert peer_serial(before) == 1
        write_certificate(tmp_path, 2)
        server.reload()
        with connected(server.tls_target, files[0]) as after:
            assert peer_serial(after) == 2
            assert exchange(after, dns.message.make_query("short.ent.test.", "A")).answer
        assert exchange(before, dns.message.make_query("short.ent.test.", "A")).answer


def test_invalid_certificate_reload_keeps_previous_certificate(
    server: ThreadedServer, files: tuple[Path, Path], tmp_path: Path
) -> None:
    trusted = tmp_path / "trusted.crt"
    trusted.write_bytes(files[0].read_bytes())
    other = tmp_path / "other"
    other.mkdir()
    files[1].write_bytes(write_certificate(other, 3)[1].read_bytes())
    server.reload()
    with connected(server.tls_target, trusted) as client:
        assert peer_serial(client) == 1
    files[0].unlink()
    server.reload()
    with connected(server.tls_target, trusted) as client:
        assert peer_serial(client) == 1


def test_replaced_certificate_files_are_detected(files: tuple[Path, Path], tmp_path: Path) -> None:
    certificate = CertificateStore(TlsConfig((), *files))
    first = certificate.context
    certificate.reload_if_changed()
    assert certificate.context is first
    new = tmp_path / "new"
    new.mkdir()
    for old, replacement in zip(files, write_certificate(new, 2), strict=True):
        os.replace(replacement, old)
    certificate.reload_if_changed()
    assert certificate.context is not first


def test_missing_or_invalid_key_raises_certificate_error(files: tuple[Path, Path], tmp_path: Path) -> None:
    with pytest.raises(CertificateError, match=r"tls\.crt with the key .*absent: No such file"):
        CertificateStore(TlsConfig((), files[0], tmp_path / "absent"))
    files[1].write_text("no key\n")
    with pytest.raises(CertificateError, match=r"cannot use the certificate"):
        CertificateStore(TlsConfig((), *files))


def test_encrypted_key_is_rejected_without_prompt(files: tuple[Path, Path]) -> None:
    key = serialization.load_pem_private_key(files[1].read_bytes(), None)
    files[1].write_bytes(
        key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.BestAvailableEncryption(b"secret"),
        )
    )
    with pytest.raises(CertificateError, match="without a passphrase"):
        CertificateStore(TlsConfig((), *files))


@pytest.mark.slow
@pytest.mark.pure_python
def test_concurrent_tls_connections_are_served(server: ThreadedServer, files: tuple[Path, Path]) -> None:
    query = dns.message.make_query("short.ent.test.", "A")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connected(server.tls_target, files[0])) for _ in range(50)]
        for client in clients:
            client.sendall(framed(wire(query)))
        assert all(dns.message.from_wire(read_framed(client)).answer for client in clients)


def test_tls_port_is_released_on_stop(files: tuple[Path, Path]) -> None:
    with run_in_thread(config(tls=TlsConfig((ANY_PORT,), *files))) as server:
        address = server.server.tls_addresses[0]
    with socket.socket() as again:
        again.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        again.bind(address)
