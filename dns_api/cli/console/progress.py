"""The progress of a long change. The browser names its request in the field `job`, and asks about it while it waits."""

from collections.abc import Iterator
from contextlib import contextmanager

from aiohttp import web

from dns_api.cli.console.server import Request
from dns_api.operations.output.progress import ProgressCallback


@contextmanager
def track_progress(request: Request) -> Iterator[ProgressCallback]:
    job = request.field("job")

    def store(description: str, done: int, total: int) -> None:
        request.cluster.progress[job] = description, done, total

    try:
        yield store
    finally:
        request.cluster.progress.pop(job, None)


async def progress(request: Request) -> web.Response:
    description, done, total = request.cluster.progress.get(request.field("job"), ("", 0, 0))
    return web.json_response({"description": description, "done": done, "total": total})
