"""Work that is cancelled at its next step once leadership is lost."""

import asyncio
from contextlib import suppress

import pytest

from lib.kube.fencing import fenced, set_leader_check


@pytest.mark.parametrize("connection_fails", [False, True])
async def test_nothing_is_sent_after_a_wait_in_which_the_lease_expired(connection_fails: bool) -> None:
    is_leader, sent = True, list[str]()
    connected: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    async def request() -> None:
        sent.append("SYN")
        with suppress(OSError):
            await connected
        sent.append("write")

    async def lead() -> None:
        set_leader_check(lambda: is_leader)
        await fenced(request())

    leading = asyncio.create_task(lead())
    await asyncio.sleep(0)
    is_leader = False
    if connection_fails:
        connected.set_exception(OSError())
    else:
        connected.set_result(None)
    late = asyncio.create_task(lead())
    await asyncio.wait([leading, late])
    assert (leading.cancelled(), late.cancelled(), sent) == (True, True, ["SYN"])


async def test_results_and_timeouts_pass_through() -> None:
    assert await fenced(asyncio.sleep(0, "result")) == "result"
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await fenced(asyncio.Event().wait())
