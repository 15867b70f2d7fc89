"""Tests for the options of `dns-api server`."""

import errno
import select
import socket
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import dns.message
import dns.query
import dns.rdataclass
import pytest
import structlog
from typer.testing import CliRunner

from dns_api.cli.main import build_app
from server.config import Address
from server.listening.sockets import wildcard_addresses
from tests.dns_api.cli.command import run_process
from tests.server.certificate import NAME, client_context, write_certificate
from tests.server.client import DnsClient
from tests.server.edns import COOKIE, KEEPALIVE, NSID, exchange_options
from tests.server.process import ROOT, run_server_process
from tests.server.threaded_server import ZONES
from tools.fork import ForkedCommand
from tools.ports import free_port

START_S = 60.0


@contextmanager
def run_command(folder: Path, *options: str) -> Iterator[DnsClient]:
    """Start the command on a free loopback port and wait until it is serving."""
    port = free_port()
    command = [sys.executable, "-m", "dns_api.cli.main", "server", "--listen", f"127.0.0.1:{port}", *options]
    command += ["--zonefile", str(ZONES / "ent.test.zone")]
    with (folder / "log").open("w+b") as log:
        process = ForkedCommand(command, cwd=ROOT, stdout=log, stderr=log)
        try:
            deadline_s = time.monotonic() + START_S
            while b"Name server started" not in (text := (folder / "log").read_bytes()):
                assert process.poll() is None, text.decode()
                assert time.monotonic() < deadline_s, text.decode()
                select.select([], [], [], 0.02)
            yield DnsClient("127.0.0.1", port)
        finally:
            process.terminate()
            assert process.wait(20) == 0


def chaos(target: DnsClient, name: str) -> str:
    reply = target.query(name, "TXT", rdclass=dns.rdataclass.CH)
    return str(reply.answer[0][0]) if reply.answer else "refused"


def test_identity_limit_and_logging_options_take_effect(tmp_path: Path) -> None:
    secrets = tmp_path / "secrets"
    secrets.write_text("e5e973e5a6b2a43f48e7dc849e37bfcf\n")
    http = free_port()
    options = ["--name", "pod-7", "--nsid", "n1", "--chaos-version", "v9", "--tcp-idle", "7", "--query-log", "1"]
    options += ["--cookie-secrets", str(secrets), "--http", f"127.0.0.1:{http}", "--udp-sockets", "2"]
    with run_command(tmp_path, *options) as target:
        assert exchange_options(target, (NSID, b""))[NSID] == b"n1"
        assert exchange_options(target, (KEEPALIVE, b""), tcp=True)[KEEPALIVE] == (70).to_bytes(2, "big")
        assert len(exchange_options(target, (COOKIE, b"12345678"))[COOKIE]) == 24
        assert (chaos(target, "version.bind."), chaos(target, "id.server.")) == ('"v9"', '"pod-7"')
        with urllib.request.urlopen(f"http://127.0.0.1:{http}/readyz") as response:
            assert response.status == 200
    log = (tmp_path / "log").read_text()
    assert log.count("query ") >= 5
    assert "name=short.ent.test." in log


def test_tls_options_enable_dns_over_tls(tmp_path: Path) -> None:
    certificate, key = write_certificate(tmp_path, 1)
    port = free_port()
    options = ["--tls-listen", f"127.0.0.1:{port}", "--tls-certificate", str(certificate), "--tls-key", str(key)]
    with run_command(tmp_path, *options):
        query = dns.message.make_query("short.ent.test.", "A")
        context = client_context(certificate)
        reply = dns.query.tls(query, "127.0.0.1", 5, port, ssl_context=context, server_hostname=NAME)
        assert reply.answer


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_address_without_host_listens_on_ipv4_and_ipv6(tmp_path: Path, host: str) -> None:
    certificate, key = write_certificate(tmp_path, 1)
    dns_port, tls_port, http_port = free_port(), free_port(), free_port()
    options = ["--listen", f":{dns_port}", "--http", f":{http_port}", "--tls-listen", f":{tls_port}"]
    options += ["--tls-certificate", str(certificate), "--tls-key", str(key)]
    query = dns.message.make_query("short.ent.test.", "A")
    with run_command(tmp_path, *options):
        assert dns.query.udp(query, host, 5, dns_port).answer
        assert dns.query.tcp(query, host, 5, dns_port).answer
        context = client_context(certificate)
        assert dns.query.tls(query, host, 5, tls_port, ssl_context=context, server_hostname=NAME).answer
        url_host = f"[{host}]" if ":" in host else host
        with urllib.request.urlopen(f"http://{url_host}:{http_port}/readyz") as response:
            assert response.status == 200


@pytest.mark.slow
@pytest.mark.pure_python
def test_server_subprocess_accepts_address_without_host(tmp_path: Path) -> None:
    port, http = free_port(), free_port()
    with run_server_process([ZONES / "ent.test.zone"], tmp_path, "--listen", f":{port}", "--http", f":{http}"):
        query = dns.message.make_query("short.ent.test.", "A")
        assert dns.query.udp(query, "127.0.0.1", 5, port).answer
        assert dns.query.tcp(query, "::1", 5, port).answer
        with urllib.request.urlopen(f"http://[::1]:{http}/healthz") as response:
            assert response.status == 200


def test_wildcard_addresses_omit_ipv6_when_unsupported(monkeypatch: pytest.MonkeyPatch) -> None:
    real_socket = socket.socket

    def without_ipv6(family: int, kind: int) -> socket.socket:
        if family == socket.AF_INET6:
            raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
        return real_socket(family, kind)

    assert wildcard_addresses(53) == (Address("0.0.0.0", 53), Address("::", 53))
    monkeypatch.setattr("socket.socket", without_ipv6)
    assert wildcard_addresses(53) == (Address("0.0.0.0", 53),)


def test_chaos_options_hide_version_and_identity(tmp_path: Path) -> None:
    with run_command(tmp_path, "--chaos-allow", "192.0.2.1", "--chaos-version", "") as target:
        assert (chaos(target, "version.bind."), chaos(target, "id.server.")) == ("refused", "refused")


@pytest.mark.parametrize(
    ("options", "expected_error"),
    [
        (["--tls-listen", "127.0.0.1:853"], "missing: --tls-certificate, --tls-key"),
        (["--tls-key", "key"], "missing: --tls-listen, --tls-certificate"),
        (["--chaos-allow", "example.com"], "got 'example.com'"),
        (["--proxy-from", "192.0.2.1/8"], "has host bits set"),
        (["--rate-limit-exempt", "x"], "--rate-limit-exempt"),
        (["--chaos-version", "v" * 256], "must be at most 255 octets"),
        (["--rate-limit", "-1"], "--rate-limit"),
        (["--udp-payload", "100"], "--udp-payload"),
        (["--listen", "localhost"], "--listen"),
        *(
            (["--listen", text], "HOST:PORT")
            for text in ("127.0.0.1", "127.0.0.1:x", "127.0.0.1:70000", ":x", ":70000")
        ),
        (["--listen", "::1:53"], "or :PORT for all addresses, got '::1:53'"),
        (["--listen", "[]:53"], "or :PORT for all addresses, got '[]:53'"),
        (["--http", ":65536"], "or :PORT for all addresses, got ':65536'"),
    ],
)
def test_invalid_options_are_usage_errors(
    options: list[str], expected_error: str, request: pytest.FixtureRequest
) -> None:
    request.addfinalizer(structlog.reset_defaults)  # The command binds logging to its captured stderr.
    result = CliRunner().invoke(build_app("server"), ["server", "--zonefile", "absent", *options])
    assert result.exit_code == 2
    assert expected_error in " ".join(result.stderr.split())


@pytest.mark.parametrize(
    ("options", "expected_error"),
    [
        (["--cookie-secrets", "/nonexistent"], "error: cannot read the cookie secrets in /nonexistent"),
        (
            ["--tls-listen", "127.0.0.1:0", "--tls-certificate", "/nonexistent", "--tls-key", "/nonexistent"],
            "error: cannot use the certificate /nonexistent",
        ),
    ],
)
def test_unreadable_file_fails_startup_without_traceback(options: list[str], expected_error: str) -> None:
    arguments = ["--listen", "127.0.0.1:0", "--zonefile", str(ZONES / "ent.test.zone"), *options]
    result = run_process("server", *arguments, environment={})
    assert result.code == 1
    assert expected_error in result.stderr
    assert "Traceback" not in result.stderr
