"""Run a controller for the duration of a block."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any

from controllers.runtime.controller import Controller, Requeue

type Reconcile = Callable[[str], Awaitable[Requeue | None]]


@asynccontextmanager
async def running(reconcile: Reconcile, **options: Any) -> AsyncIterator[Controller[str]]:
    controller: Controller[str] = Controller("tested", reconcile, **options)
    task = asyncio.create_task(controller.run())
    try:
        yield controller
    finally:
        assert not task.done()
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
