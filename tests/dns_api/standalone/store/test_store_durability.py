"""Tests that writes are durable and atomic when the server is killed."""

import asyncio
import random
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from tests.dns_api.standalone.rest_client import TIMEOUT_S, RestClient, authenticated_session
from tests.dns_api.standalone.widget import config_map, config_maps

pytestmark = pytest.mark.real_process

WRITERS = 8
PATH = config_maps("default")


@asynccontextmanager
async def server(data_dir: Path) -> AsyncIterator[tuple[RestClient, asyncio.subprocess.Process]]:
    """Run the server in a subprocess and kill it on exit."""
    arguments = ("-m", "tests.dns_api.standalone.api_process", "--data-dir", str(data_dir))
    process = await asyncio.create_subprocess_exec(sys.executable, *arguments, stdout=asyncio.subprocess.PIPE)
    try:
        assert process.stdout is not None
        async with asyncio.timeout(TIMEOUT_S):
            url = (await process.stdout.readline()).decode().strip()
        async with authenticated_session(data_dir) as session:
            yield RestClient(session, url), process
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


class Writer:
    """A client that writes its own objects sequentially and records acknowledged writes."""

    def __init__(self, rest: RestClient, number: int, known: dict[str, int]) -> None:
        self._rest = rest
        self._number = number
        self.known = known
        """The highest acknowledged count by object name; deleted objects count as -1."""
        self.in_flight = ""
        """The object with an unacknowledged write, which may or may not have been committed."""

    async def run(self) -> None:
        """Write until the connection fails."""
        step = 0
        while True:
            step += 1
            name = f"w{self._number}-{step % 5}"
            self.in_flight = name
            try:
                await self._write(name, step)
            except aiohttp.ClientError, ConnectionError:
                return
            self.in_flight = ""

    async def _write(self, name: str, step: int) -> None:
        count = self.known.get(name, -1)
        if count < 0:
            (
                await self._rest.post(PATH, config_map(name, count="0", twin="0", filler="x" * random.randrange(4000)))
            ).ok()
            self.known[name] = 0
        elif step % 7 == 0:
            (await self._rest.delete(f"{PATH}/{name}")).ok()
            self.known[name] = -1
        else:
            data = {"count": str(count + 1), "twin": str(count + 1)}
            (await self._rest.patch(f"{PATH}/{name}", {"data": data})).ok()
            self.known[name] = count + 1


async def check(rest: RestClient, known: dict[str, int], in_flight: set[str], version: int) -> int:
    """Compare the stored objects with the acknowledged writes and return the current resource version."""
    body: dict[str, Any] = (await rest.get(PATH)).ok()
    found = {item["metadata"]["name"]: item for item in body["items"]}
    for item in found.values():
        assert item["data"]["count"] == item["data"]["twin"], "write was partially applied"
        assert int(item["metadata"]["resourceVersion"]) <= int(body["metadata"]["resourceVersion"])
    for name, count in known.items():
        stored = int(found[name]["data"]["count"]) if name in found else -1
        if name in in_flight:
            assert stored in (count, count + 1, -1, 0), name
            known[name] = stored
        else:
            assert stored == count, name
    assert found.keys() <= known.keys() | in_flight
    known.update({name: int(item["data"]["count"]) for name, item in found.items() if name not in known})
    assert int(body["metadata"]["resourceVersion"]) >= version, "resource version decreased"
    return int(body["metadata"]["resourceVersion"])


async def kill_repeatedly(data_dir: Path, rounds: int) -> None:
    known: dict[str, int] = {}
    in_flight: set[str] = set()
    version = 0
    for _ in range(rounds):
        async with server(data_dir) as (rest, process):
            version = await check(rest, known, in_flight, version)
            writers = [Writer(rest, number, {}) for number in range(WRITERS)]
            for writer in writers:
                writer.known = {name: count for name, count in known.items() if name.startswith(f"w{writer._number}-")}
            tasks = [asyncio.create_task(writer.run()) for writer in writers]
            await asyncio.sleep(random.uniform(0.01, 0.4))
            process.send_signal(signal.SIGKILL)
            await asyncio.gather(*tasks)
            for writer in writers:
                known |= writer.known
            in_flight = {writer.in_flight for writer in writers if writer.in_flight}
    async with server(data_dir) as (rest, _):
        assert await check(rest, known, in_flight, version) > 50


@pytest.mark.slow
async def test_acknowledged_writes_survive_a_kill(tmp_path: Path) -> None:
    await kill_repeatedly(tmp_path, rounds=3)


@pytest.mark.slow
@pytest.mark.endurance
@pytest.mark.timeout(600)
async def test_acknowledged_writes_survive_many_kills(tmp_path: Path) -> None:
    await kill_repeatedly(tmp_path, rounds=100)
