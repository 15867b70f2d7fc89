"""CPU time of saving one record in the console and showing the table again, in a small and in a large zone.

It counts `dns-api up` with its child processes: the console, the API server, the controllers and the name server.
"""

import asyncio
import re
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from typing import Any, Final

import aiohttp

from bench import usage
from bench.report import Measurement, median
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.workload import NAMESPACE, apply_zones, create_all, domain, record_set, wait_until_programmed
from lib.kube.config import connect

SMALL: Final = 30
LARGE: Final = 3000
MAX_RATIO: Final = 2.0
ROUNDS: Final = 9
SETTLE_S: Final = 1.5
"""The history and the audit follow a change after the response, and belong to its cost."""
OPERATIONS: Final = ("edit an A record", "add an A record", "add a CNAME record")


def measure(records: int = LARGE, rounds: int = ROUNDS) -> Iterator[Measurement]:
    with ExitStack() as stack:
        processes = {size: stack.enter_context(run_standalone(console="127.0.0.1:0")) for size in (SMALL, records)}
        for size, standalone in processes.items():
            asyncio.run(_fill(standalone.kubeconfig, size))
        samples = asyncio.run(_sample(processes, rounds))
    for operation in OPERATIONS:
        for size in processes:
            runs = [1000 * each for each in samples[operation, size]]
            yield Measurement(f"{operation} and show the table, {size} RecordSets: CPU", median(runs), "ms", runs=runs)
        ratio = median(samples[operation, records]) / median(samples[operation, SMALL])
        yield Measurement(f"{operation} and show the table: {records} / {SMALL} RecordSets", ratio, "x", MAX_RATIO)


def _manifest(number: int) -> dict[str, Any]:
    """Of ten records, eight are addresses, one is a CNAME to the record before it, and one is text."""
    manifest = record_set(0, number)
    bodies: dict[int, dict[str, Any]] = {
        8: {"cname": {"target": f"host-{number - 1}.{domain(0)}"}},
        9: {"txt": {"values": [f"text {number}"]}},
    }
    if body := bodies.get(number % 10):
        del manifest["spec"]["a"]
        manifest["spec"] |= {"type": next(iter(body)).upper(), **body}
    return manifest


async def _fill(kubeconfig: Path, size: int) -> None:
    async with connect(kubeconfig) as client:
        await apply_zones(client, 1, 0)
        await create_all(client, [_manifest(each) for each in range(size)])
        await wait_until_programmed(client, size, 600)


def _form(operation: str, number: int) -> dict[str, str]:
    address = f"198.51.100.{number + 1}"
    if operation == "edit an A record":
        return {"key": f"{NAMESPACE}/zone-0-host-1", "values": address}
    if operation == "add an A record":
        return {"name": f"new-{number}", "type": "A", "values": address}
    return {"name": f"alias-{number}", "type": "CNAME", "values": "host-2"}


async def _sample(processes: dict[int, StandaloneProcess], rounds: int) -> dict[tuple[str, int], list[float]]:
    """The zones take turns, so that other load affects them equally. The first round fills the caches."""
    samples: dict[tuple[str, int], list[float]] = {(each, size): [] for each in OPERATIONS for size in processes}
    async with AsyncExitStack() as stack:
        http = await stack.enter_async_context(aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)))
        tables = {size: await _open_table(http, standalone) for size, standalone in processes.items()}
        for standalone in processes.values():
            await asyncio.to_thread(usage.wait_until_idle, standalone.process.pid)
        for number in range(rounds + 1):
            for operation in OPERATIONS:
                started = {size: usage.cpu_s(each.process.pid) for size, each in processes.items()}
                for url, csrf in tables.values():
                    await _save(http, url, {"csrf": csrf, **_form(operation, number)})
                await asyncio.sleep(SETTLE_S)
                for size, standalone in processes.items() if number else ():
                    samples[operation, size].append(usage.cpu_s(standalone.process.pid) - started[size])
    return samples


async def _open_table(http: aiohttp.ClientSession, standalone: StandaloneProcess) -> tuple[str, str]:
    """Sign in, and return the URL of the table and the CSRF token."""
    async with http.get(standalone.console_url) as response:
        url = f"{response.url}zones/{NAMESPACE}/zone-0"
    async with http.get(url, raise_for_status=True) as response:
        return url, re.findall(r'name="csrf" value="([^"]+)"', await response.text())[0]


async def _save(http: aiohttp.ClientSession, url: str, form: dict[str, str]) -> None:
    async with http.post(f"{url}/record", data=form) as response:
        page = await response.text()
    if "The change is live" not in page or 'class="changed"' not in page:
        raise RuntimeError(f"the console did not show {form['values']} as saved: status {response.status}")
