"""The Python listener's batches."""

import socket
from itertools import count

import dns.message
import pytest

from server.plane.factory import PURE_PYTHON_ENV
from tests.server.threaded_server import config, run_in_thread

pytestmark = pytest.mark.real_process


def test_rest_of_a_batch_is_answered_after_its_time_slice(monkeypatch):
    monkeypatch.setenv(PURE_PYTHON_ENV, "1")
    monkeypatch.setattr("server.listening.udp.monotonic", count().__next__)  # Every slice ends at its first check.
    with run_in_thread(config()) as server, socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(20)
        client.connect((server.target.host, server.target.port))
        packets = [dns.message.make_query("ent.test.", "SOA", id=number).to_wire() for number in range(30)]
        server.read(lambda: [client.send(each) for each in packets])  # The event loop is busy, so they form one batch.
        assert [dns.message.from_wire(client.recv(512)).id for _ in packets] == list(range(30))
