"""Tests for server startup, reload and shutdown."""

import asyncio
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any

import aiohttp
import dns.exception
import dns.message
import pytest

from server.config import Address, Limits, ServerConfig, ZoneFile
from server.listening.sockets import ListenError
from tests.dns_api.cli.command import Result, run_process
from tests.server.async_server import ANY_PORT, query_rdata, query_server, run_server
from tests.server.client import DnsClient, framed, read_framed
from tests.server.process import ROOT, ServerProcess, run_server_process
from tools.polling import wait_until
from tools.ports import free_port

pytestmark = pytest.mark.real_process


def zone_text(address: str, serial: int = 1) -> str:
    return f"$TTL 60\nshop.example. IN SOA ns. h. {serial} 2 3 4 5\n@ IN NS ns.\nwww.shop.example. IN A {address}\n".replace(
        "@", "shop.example."
    )


def query_address(target: DnsClient, name: str) -> str:
    reply = target.query(name, "A")
    return str(reply.answer[0][0]) if reply.answer else str(reply.rcode())


def wait_for(server: ServerProcess, text: str) -> None:
    """Wait for `text` to appear in the server log."""
    for _ in range(2000):
        if text in server.log.read_text():
            return
        try:
            server.process.wait(0.005)
        except subprocess.TimeoutExpired:
            continue
        break
    raise AssertionError(f"{text!r} was not logged: {server.log.read_text()}")


def test_sighup_reloads_zone_and_keeps_it_when_file_is_invalid(tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("192.0.2.1"))
    with run_server_process([file], tmp_path) as server:
        assert query_address(server.target, "www.shop.example.") == "192.0.2.1"
        file.write_text(zone_text("192.0.2.2", serial=2))
        server.reload()
        wait_for(server, "Reloaded master files")
        assert query_address(server.target, "www.shop.example.") == "192.0.2.2"
        file.write_text(zone_text("not-an-address", serial=3))
        server.reload()
        wait_for(server, "Cannot reload master file")
        assert f"{file}:4" in server.log.read_text()
        assert query_address(server.target, "www.shop.example.") == "192.0.2.2"
        assert server.stop() == 0


@pytest.mark.slow
@pytest.mark.pure_python
def test_sighup_during_startup_reloads_after_start(tmp_path: Path) -> None:
    file, log = tmp_path / "shop.zone", tmp_path / "server.log"
    os.mkfifo(file)
    listen = f"127.0.0.1:{free_port()}"
    command = [sys.executable, "-m", "dns_api.cli.main", "server", "--listen", listen, "--zonefile", str(file)]
    with log.open("wb") as output, subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output) as process:
        try:
            with file.open("w") as first:  # The FIFO opens when the starting server reads it.
                process.send_signal(signal.SIGHUP)
                file.unlink()
                file.write_text(zone_text("192.0.2.2", serial=2))
                first.write(zone_text("192.0.2.1"))
            host, _, port = listen.rpartition(":")
            server = ServerProcess(DnsClient(host, int(port)), process, log)
            wait_for(server, "Reloaded master files")
            assert query_address(server.target, "www.shop.example.") == "192.0.2.2"
            assert server.stop() == 0
        finally:
            process.kill()


@pytest.mark.slow
@pytest.mark.pure_python
def test_readyz_lists_failed_files_until_they_reload(tmp_path: Path) -> None:
    file, port = tmp_path / "shop.zone", free_port()
    file.write_text(zone_text("192.0.2.1"))
    with run_server_process([file], tmp_path, "--http", f"127.0.0.1:{port}") as server:
        file.unlink()
        server.reload()
        wait_for(server, "Some master files failed to reload")
        assert "Reloaded master files" not in server.log.read_text()
        status = readiness(port)
        assert (status["ready"], list(status["brokenFiles"])) == (True, [str(file)])
        assert "; 1 master file failed to reload" in status["message"]
        file.write_text(zone_text("192.0.2.2", serial=2))
        server.reload()
        wait_for(server, "Reloaded master files")
        assert readiness(port)["brokenFiles"] == {}
        assert query_address(server.target, "www.shop.example.") == "192.0.2.2"


def readiness(port: int) -> dict[str, Any]:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/readyz") as response:
        found: dict[str, Any] = json.load(response)
    return found


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.slow
@pytest.mark.pure_python
def test_shutdown_signal_answers_pending_queries(number: signal.Signals, tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("192.0.2.1"))
    query = dns.message.make_query("www.shop.example.", "A").to_wire()
    with run_server_process([file], tmp_path) as server, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.connect((server.target.host, server.target.port))
        udp.settimeout(30)
        with server.target.connect() as tcp:
            tcp.sendall(framed(query))
            read_framed(tcp)
            server.process.send_signal(signal.SIGSTOP)
            for _ in range(50):
                udp.send(query)
            tcp.sendall(framed(query) * 50)
            server.process.send_signal(number)
            server.process.send_signal(signal.SIGCONT)
            assert all(udp.recv(512) for _ in range(50))
            assert all(read_framed(tcp) for _ in range(50))
            assert tcp.recv(1) == b""
        assert server.process.wait(30) == 0


def run_command(*arguments: str) -> Result:
    return run_process("server", *arguments, environment={})


@pytest.mark.parametrize("kind", [socket.SOCK_DGRAM, socket.SOCK_STREAM])
def test_port_in_use_error_names_port_and_fix(kind: socket.SocketKind, tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("192.0.2.1"))
    with socket.socket(socket.AF_INET, kind) as occupied:
        occupied.bind(("127.0.0.1", 0))
        if kind == socket.SOCK_STREAM:
            occupied.listen()
        port = occupied.getsockname()[1]
        result = run_command("--listen", f"127.0.0.1:{port}", "--zonefile", str(file))
    assert result.code == 1
    assert f"cannot listen on 127.0.0.1:{port}" in result.stderr
    assert "sport = :" in result.stderr
    assert "Traceback" not in result.stderr


def test_invalid_zone_file_fails_startup_with_line_number(tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("nonsense"))
    result = run_command("--listen", "127.0.0.1:0", "--zonefile", str(file))
    assert result.code == 1
    assert f"{file}:4" in result.stderr
    assert "Traceback" not in result.stderr


def test_cname_conflict_fails_startup_with_rfc_reference(tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("192.0.2.1") + "www.shop.example. IN CNAME elsewhere.example.\n")
    result = run_command("--listen", "127.0.0.1:0", "--zonefile", str(file))
    assert result.code == 1
    assert "RFC 2181 section 10.1" in result.stderr


async def test_hostname_is_rejected_as_listen_address() -> None:
    with pytest.raises(ListenError, match="must be an IPv4 or IPv6 address"):
        async with run_server(ServerConfig((Address("localhost", 0),))):
            pass


async def test_failed_start_closes_sockets() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as occupied:
        occupied.bind(("127.0.0.1", 0))
        with pytest.raises(ListenError):
            async with run_server(ServerConfig((ANY_PORT, Address("127.0.0.1", occupied.getsockname()[1])))):
                pass


async def test_server_listens_on_multiple_ipv4_and_ipv6_addresses(tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("192.0.2.1"))
    config = ServerConfig((ANY_PORT, ANY_PORT, Address("::1", 0)), zone_files=(ZoneFile(file),))
    async with run_server(config) as server:
        assert len(set(server.ports)) == 3
        for address in server.addresses:
            reply = await asyncio.to_thread(DnsClient(address.host, address.port).query, "www.shop.example.", "A")
            assert str(reply.answer[0][0]) == "192.0.2.1"
            reply = await asyncio.to_thread(
                DnsClient(address.host, address.port).query, "www.shop.example.", "A", tcp=True
            )
            assert str(reply.answer[0][0]) == "192.0.2.1"


async def test_same_file_can_be_served_under_two_origins(tmp_path: Path) -> None:
    file = tmp_path / "zone"
    file.write_text("$TTL 60\n@ IN SOA ns. h. 1 2 3 4 5\n@ IN NS ns.\nwww IN A 192.0.2.1\n")
    async with run_server(
        ServerConfig((ANY_PORT,), zone_files=(ZoneFile(file, "one.example"), ZoneFile(file, "two.example")))
    ) as server:
        assert await query_rdata(server, "www.one.example") == ["192.0.2.1"]
        assert await query_rdata(server, "www.two.example") == ["192.0.2.1"]


@pytest.mark.usefixtures("virtual_time")
async def test_tcp_per_client_limit_and_idle_timeout_are_enforced(tmp_path: Path) -> None:
    limits = Limits(tcp_idle_s=0.2, tcp_connections_per_client=3)
    async with run_server(ServerConfig((ANY_PORT,), limits=limits)) as server:
        opened = [await asyncio.open_connection("127.0.0.1", server.ports[0]) for _ in range(5)]
        await wait_until(lambda: server.counters.tcp_refused == 2, "two connections refused")
        await wait_until(lambda: server.counters.tcp_open == 3, "only the refused connections closed")
        await wait_until(lambda: server.counters.tcp_open == 0, "idle connections closed")
        for reader, writer in opened:
            with contextlib.suppress(ConnectionResetError):
                assert await reader.read() == b""
            writer.close()


async def test_client_that_stops_reading_is_dropped(tmp_path: Path) -> None:
    file = tmp_path / "zone"
    texts = "".join(f'big IN TXT "{number:03}{"x" * 240}"\n' for number in range(200))
    file.write_text(f"$ORIGIN shop.example.\n$TTL 60\n@ IN SOA ns. h. 1 2 3 4 5\n@ IN NS ns.\n{texts}")
    limits = Limits(tcp_idle_s=0.3)
    async with run_server(ServerConfig((ANY_PORT,), zone_files=(ZoneFile(file),), limits=limits)) as server:
        _, writer = await asyncio.open_connection("127.0.0.1", server.ports[0], limit=1024)
        query = framed(dns.message.make_query("big.shop.example.", "TXT").to_wire())
        writer.write(query * 2000)
        await wait_until(lambda: server.counters.tcp[0] > 0, "the first replies")
        assert (await query_server(server, "shop.example", "SOA")).answer
        await wait_until(lambda: server.counters.tcp_open == 0, "the slow reader dropped")
        assert server.counters.tcp[0] < 2000
        writer.transport.abort()


async def test_metrics_count_replies_by_transport_and_rcode(tmp_path: Path) -> None:
    file = tmp_path / "shop.zone"
    file.write_text(zone_text("192.0.2.1"))
    async with run_server(ServerConfig((ANY_PORT,), zone_files=(ZoneFile(file),), http=(ANY_PORT,))) as server:
        await query_server(server, "www.shop.example")
        await query_server(server, "absent.example")
        await asyncio.to_thread(DnsClient("127.0.0.1", server.ports[0]).query, "no.shop.example.", "A", tcp=True)
        async with aiohttp.ClientSession() as session:
            async with session.get(f"http://127.0.0.1:{server.http_port}/metrics") as response:
                text = await response.text()
            async with session.get(f"http://127.0.0.1:{server.http_port}/healthz") as response:
                assert (response.status, await response.text()) == (200, "ok\n")
    assert 'dns_api_server_queries_total{rcode="NOERROR",transport="udp"} 1.0' in text
    assert 'dns_api_server_queries_total{rcode="REFUSED",transport="udp"} 1.0' in text
    assert 'dns_api_server_queries_total{rcode="NXDOMAIN",transport="tcp"} 1.0' in text
    assert 'dns_api_server_zones{server_group="default"} 1.0' in text
    assert "snapshot_age" not in text
