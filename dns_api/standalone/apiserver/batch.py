"""The server's side of a batch, whose format `lib.kube.batch` describes.

The writes of a batch run side by side, as those of concurrent requests do. They reach the store together, so they share
a transaction and a watch chunk. Each succeeds or fails alone.
"""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from typing import Final

import orjson

from dns_api.standalone.apiserver.encoding import JSON
from dns_api.standalone.apiserver.request import ApiRequest, SingleValues, UserInfo
from dns_api.standalone.apiserver.response import Response, Stream
from dns_api.standalone.apiserver.scheduling import split_batches
from dns_api.standalone.status import bad_request
from lib.kube.batch import BatchedResponse, split_entries

_MAX_HEAD_BYTES: Final = 8190
"""The same as for the first line of an HTTP request."""


def parse_batch(content: bytes, user_agent: str, user: UserInfo) -> list[ApiRequest]:
    """Return the requests in a batch, with their bodies still encoded. Raises ApiError 400."""
    try:
        return [_parse_write(head, body, user_agent, user) for head, body in split_entries(content)]
    except ValueError as error:
        raise bad_request(f"the batch is malformed: {error}") from error


def _parse_write(head: bytes, body: bytes, user_agent: str, user: UserInfo) -> ApiRequest:
    match orjson.loads(head) if len(head) <= _MAX_HEAD_BYTES else None:
        case ["POST" | "PUT" | "PATCH" | "DELETE" as method, str(path), dict(query), str(media_type)] if all(
            type(value) is str for value in query.values()
        ):
            return ApiRequest(method, path, SingleValues(query), body, media_type, JSON, user_agent, user)
    raise ValueError("each write must start with a line that has its method, path, query and media type")


async def run_batch(writes: Sequence[ApiRequest], serve: Callable[[ApiRequest], Awaitable[Response]]) -> Stream:
    """Serve all writes, and return their responses in the same order. `serve` must turn errors into responses."""
    return Stream(_encode(await asyncio.gather(*map(serve, writes))))


async def _encode(responses: Sequence[Response]) -> AsyncGenerator[bytes]:
    for chunk in split_batches(responses, lambda each: len(each.body)):
        yield b"".join(BatchedResponse(each.code, each.warning_headers, each.body).encode() for each in chunk)
