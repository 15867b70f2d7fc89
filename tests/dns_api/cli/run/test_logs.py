"""Tests for the logging setup."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.server.certificate import write_certificate

PROGRAM = """
import logging
from dns_api.cli.run.logs import LogFormat, LogLevel, configure_logging
configure_logging(log_format=LogFormat.JSON, level=LogLevel.INFO)
for _ in range(3000):
    logging.getLogger("library").warning("hear %s", "this")
"""


def test_library_logs_use_the_configured_format_and_do_not_block() -> None:
    reading, writing = os.pipe()
    subprocess.run([sys.executable, "-c", PROGRAM], stderr=writing, check=True, timeout=60)
    os.close(writing)
    line = json.loads(os.read(reading, 1_000_000).splitlines()[0])
    os.close(reading)
    assert (line["event"], line["level"]) == ("hear this", "warning")


CANCEL_CONNECT = """
import asyncio, contextlib, select, socket, ssl, sys, uvloop
from dns_api.cli.run.logs import LogFormat, LogLevel, configure_logging
configure_logging(log_format=LogFormat.JSON, level=LogLevel.DEBUG)

async def main():
    loop, (near, far) = asyncio.get_running_loop(), socket.socketpair()
    client = ssl._create_unverified_context()
    connect = loop.create_task(loop.create_connection(asyncio.Protocol, sock=near, ssl=client, server_hostname="api"))
    await asyncio.sleep(0)
    while not select.select([far], [], [], 0)[0]:
        await asyncio.sleep(0)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*sys.argv[1:])
    far.setblocking(False)
    server = context.wrap_socket(far, server_side=True, do_handshake_on_connect=False)
    with contextlib.suppress(ssl.SSLWantReadError):
        server.do_handshake()
    connect.cancel()
    await asyncio.wait([connect])
    loop.call_exception_handler({"message": "Fatal error on SSL protocol", "exception": RuntimeError("a bug")})

uvloop.run(main())
"""

CANCEL_BEFORE_HANDSHAKE = """
import asyncio, gc, socket, ssl, uvloop
from dns_api.cli.run.logs import LogFormat, LogLevel, configure_logging
configure_logging(log_format=LogFormat.JSON, level=LogLevel.DEBUG)

async def cancel_after(turns):
    loop, (near, far) = asyncio.get_running_loop(), socket.socketpair()
    far.shutdown(socket.SHUT_WR)
    client = ssl._create_unverified_context()
    connect = loop.create_task(loop.create_connection(asyncio.Protocol, sock=near, ssl=client, server_hostname="api"))
    for _ in range(turns):
        await asyncio.sleep(0)
    connect.cancel()
    await asyncio.gather(connect, return_exceptions=True)

async def main():
    for turns in range(1, 6):
        await cancel_after(turns)
    gc.collect()
    asyncio.get_running_loop().create_future().set_exception(ConnectionResetError("a bug"))

uvloop.run(main())
"""


@pytest.mark.slow
@pytest.mark.parametrize("script", [CANCEL_CONNECT, CANCEL_BEFORE_HANDSHAKE], ids=["completed", "reset"])
def test_cancelled_tls_connect_is_not_an_error(tmp_path: Path, script: str) -> None:
    command = [sys.executable, "-c", script, *map(str, write_certificate(tmp_path, 1))]
    log = subprocess.run(command, capture_output=True, check=True, timeout=60).stderr
    assert [json.loads(line)["level"] for line in log.splitlines()] == ["debug", "error"]
