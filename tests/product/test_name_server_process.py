"""The name server of `dns-api up` is a process of its own, which the control plane supervises."""

import os
import signal
import socket
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import dns.message
import dns.query
import pytest

from server.process import raise_open_file_limit
from tests.dns_api.cli.command import Cli
from tests.product.product import EXAMPLE, Product, Up
from tests.server.certificate import NAME, client_context, peer_serial, write_certificate
from tests.server.client import DnsClient, framed
from tools.polling import TIMEOUT_S, poll_until
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

BURST_CONNECTIONS = BURST_QUERIES = 1000
ZONE_FILE = "$ORIGIN file.test.\n@ 60 SOA ns.example. root 1 60 60 60 60\n@ 60 NS ns.example.\n$INCLUDE ../more/hosts\n"


class Site(Product):
    """An installation with metrics, DNS over TLS and a zone file."""

    def __init__(self, folder: Path) -> None:
        self.http_port, self.tls_port = free_port(), free_port()
        for name in ("tls", "zones", "more"):
            (folder / name).mkdir()
        self.certificate, key = write_certificate(folder / "tls", 1)
        self.included = folder / "more/hosts"
        self.included.write_text("old 60 A 192.0.2.1\n")
        (folder / "zones/file.test.zone").write_text(ZONE_FILE)
        options = [EXAMPLE, "--console=off", f"--http=127.0.0.1:{self.http_port}", f"--zone-dir={folder}/zones"]
        options += [
            f"--tls-listen=127.0.0.1:{self.tls_port}",
            f"--tls-certificate={self.certificate}",
            f"--tls-key={key}",
        ]
        super().__init__(folder, options=options)

    def metrics(self) -> str:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics", timeout=TIMEOUT_S) as response:
            return str(response.read().decode())


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    site = Site(tmp_path_factory.mktemp("process"))
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("AWS_SECRET_ACCESS_KEY", "hidden")
            site.start()
        poll_until(lambda: resolves(site.dns, "example.com"), "the example zone")
        yield site
    finally:
        site.stop()
    assert site.logged_errors() == ""


def resolves(server: DnsClient, name: str) -> bool:
    with suppress(ConnectionError, EOFError):
        return bool(server.query(name, "A", tcp=True).answer)
    return False


def assert_edit_is_served(up: Up, name: str) -> None:
    Cli({"KUBECONFIG": str(up.kubeconfig)}).ok("record", "add", name, "A", "192.0.2.7")
    assert up.dns.query(name, "A").answer


def has_ended(pid: int) -> bool:
    with suppress(FileNotFoundError, ProcessLookupError):
        return "(zombie)" in Path(f"/proc/{pid}/status").read_text()
    return True


@contextmanager
def stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        poll_until(lambda: "(stopped)" in Path(f"/proc/{pid}/status").read_text(), "the process to stop")
        yield
    finally:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def test_queries_are_answered_while_the_control_plane_is_stopped(site: Site) -> None:
    query = dns.message.make_query("example.com", "A")
    context = client_context(site.certificate)
    with stopped(site.pid):
        assert site.dns.send(query).answer
        assert site.dns.send(query, tcp=True).answer
        assert dns.query.tls(
            query, "127.0.0.1", TIMEOUT_S, site.tls_port, ssl_context=context, server_hostname=NAME
        ).answer
        assert "dns_api_server_" in site.metrics()
    poll_until(lambda: "reconcile" in site.metrics(), "the manager's metrics")


def test_killed_name_server_returns(site: Site) -> None:
    pid = site.name_server_pid
    os.kill(pid, signal.SIGKILL)
    poll_until(lambda: has_ended(pid) and resolves(site.dns, "example.com"), "a new name server")
    assert_edit_is_served(site, "returned.example.com")
    assert "restarting it" in site.log.read_text()


def test_name_server_is_confined_and_inherits_no_credentials(site: Site) -> None:
    process = Path(f"/proc/{site.name_server_pid}")
    assert "AWS_" not in (process / "environ").read_text()
    for status in process.glob("task/*/status"):
        with suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
            assert {"NoNewPrivs:\t1", "Seccomp:\t2"} <= set(status.read_text().splitlines())


def test_sighup_reloads_replaced_files(site: Site) -> None:
    site.certificate.unlink()
    write_certificate(site.certificate.parent, 2)
    site.included.unlink()
    site.included.write_text("new 60 A 192.0.2.2\n")
    os.kill(site.pid, signal.SIGHUP)
    poll_until(lambda: resolves(site.dns, "new.file.test"), "the reload")
    connection = DnsClient(site.dns.host, site.tls_port).connect()
    with client_context(site.certificate).wrap_socket(connection, server_hostname=NAME) as encrypted:
        assert peer_serial(encrypted) == 2


def test_edits_and_other_clients_are_served_during_a_tcp_burst(site: Site) -> None:
    raise_open_file_limit()
    burst = framed(dns.message.make_query("example.com", "AXFR").to_wire()) * BURST_QUERIES
    with ExitStack() as stack:
        for _ in range(BURST_CONNECTIONS):
            connection = socket.create_connection((site.dns.host, site.dns.port), TIMEOUT_S, ("127.0.0.2", 0))
            stack.enter_context(connection).sendall(burst)
        assert_edit_is_served(site, "burst.example.com")
        assert resolves(site.dns, "burst.example.com")
        refusals = [line for line in site.metrics().splitlines() if "REFUSED" in line and "tcp" in line]
        refused = sum(float(line.split()[-1]) for line in refusals)
        assert 0 < refused < BURST_CONNECTIONS * BURST_QUERIES, "the burst must still be in progress"


def test_name_server_ends_with_its_parent(tmp_path: Path) -> None:
    product = Product(tmp_path, options=["--console=off"])
    try:
        product.start()
        pid = product.name_server_pid
        with stopped(pid):  # It cannot notice the end by itself.
            product.kill()
            poll_until(lambda: has_ended(pid), "the name server to end")
        product.start()
        pid = product.name_server_pid
    finally:
        product.stop()
    assert has_ended(pid)
