"""TCP clients take turns, however many connections each has."""

import asyncio
from unittest.mock import Mock

import dns.message
import pytest

from server.config import Limits
from server.listening.connection_limit import ConnectionLimiter
from server.listening.context import ListenerContext
from server.listening.tcp import Connection
from server.listening.turns import MAX_BATCHES_PER_ITERATION
from server.observe.counters import Counters
from tests.server.client import framed

QUERY = dns.message.make_query("example.test", "A").to_wire()
OTHER = "2001:db8:0:1::1"


@pytest.mark.parametrize("flooder", ["192.0.2.1", "2001:db8::{}"])
async def test_many_connections_get_one_turn(flooder: str) -> None:
    matcher, counters = Mock(answer=Mock(return_value=QUERY)), Counters()
    context = ListenerContext(matcher, counters, Limits(), ConnectionLimiter(Limits(), counters))
    hosts = [*map(flooder.format, range(MAX_BATCHES_PER_ITERATION + 1)), OTHER]
    for host in hosts:
        transport = Mock(is_closing=lambda: False, get_write_buffer_size=lambda: 0)
        transport.get_extra_info.return_value = (host, 1024)
        connection = Connection(context, ("::", 53), None, b"", b"")
        connection.connection_made(transport)
        connection.data_received(framed(QUERY))
    await asyncio.sleep(0)
    answered = [call.args[1] for call in matcher.answer.call_args_list]
    assert (answered.index(OTHER), len(answered)) == (1, MAX_BATCHES_PER_ITERATION)
    await asyncio.sleep(0)
    assert matcher.answer.call_count == len(hosts)
