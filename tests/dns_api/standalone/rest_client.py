"""A minimal Kubernetes HTTP client for tests."""

import asyncio
import io
import os
import ssl
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiohttp
import orjson
import pytest

TIMEOUT_S = 90.0 if os.environ.get("DNS_API_KUBE_URL") else 60.0
"""A real garbage collector can take 30 seconds to discover a new kind."""

JSON = "application/json"
JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"


@dataclass(frozen=True, slots=True)
class Response:
    """An HTTP response. `body` is decoded JSON, or text for other media types."""

    code: int
    body: Any
    headers: Mapping[str, str]
    warnings: tuple[str, ...] = ()

    def ok(self) -> Any:
        """Assert that the request succeeded and return the body."""
        assert self.code in (200, 201), f"{self.code}: {self.body}"
        return self.body

    def assert_error(self, code: int, reason: str) -> str:
        """Assert that the response is a Status with this code and reason, and return its message."""
        assert (self.code, self.body.get("reason")) == (code, reason), f"{self.code}: {self.body}"
        assert (self.body["kind"], self.body["apiVersion"], self.body["status"]) == ("Status", "v1", "Failure")
        assert self.body["code"] == code
        message: str = self.body["message"]
        return message


def authenticated_session(data_dir: Path) -> aiohttp.ClientSession:
    """Return a session that trusts the CA of a data directory and sends its token."""
    context = ssl.create_default_context(cafile=data_dir / "ca.crt")
    headers = {"Authorization": f"Bearer {(data_dir / 'token').read_text()}"}
    return aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=context), headers=headers)


class WatchStream:
    """A reader for watch events."""

    def __init__(self, response: aiohttp.ClientResponse) -> None:
        self._response = response

    async def next(self) -> tuple[str, Any]:
        """Return the next event's type and object, or fail on timeout."""
        async with asyncio.timeout(TIMEOUT_S):
            line = await self._response.content.readline()
        assert line, "the stream ended"
        event = orjson.loads(line)
        return event["type"], event["object"]

    async def names(self, count: int) -> list[tuple[str, str]]:
        """Return (event type, object name) for the next `count` events."""
        found = [await self.next() for _ in range(count)]
        return [(event_type, obj["metadata"]["name"]) for event_type, obj in found]

    async def count(self) -> int:
        """Read to the end of the stream and count its events."""
        count = 0
        async with asyncio.timeout(TIMEOUT_S):
            while await self._response.content.readline():
                count += 1
        return count

    async def wait_closed(self) -> None:
        """Assert that the server closes the stream without sending more events."""
        async with asyncio.timeout(TIMEOUT_S):
            assert await self._response.content.readline() == b""


class RestClient:
    """A client that sends raw requests to one API server."""

    def __init__(self, session: aiohttp.ClientSession, url: str) -> None:
        self._session = session
        self.url = url

    async def get(self, path: str, *, accept: str = JSON, **query: str) -> Response:
        return await self._send("GET", path, None, {"Accept": accept}, query)

    async def post(self, path: str, obj: Any, *, content_type: str = JSON, **query: str) -> Response:
        return await self._send("POST", path, obj, {"Content-Type": content_type}, query)

    async def put(self, path: str, obj: Any, **query: str) -> Response:
        return await self._send("PUT", path, obj, {"Content-Type": JSON}, query)

    async def patch(self, path: str, obj: Any, content_type: str = MERGE_PATCH, **query: str) -> Response:
        return await self._send("PATCH", path, obj, {"Content-Type": content_type}, query)

    async def apply(self, path: str, obj: Any, manager: str, **query: str) -> Response:
        return await self.patch(path, obj, APPLY_PATCH, fieldManager=manager, **query)

    async def delete(self, path: str, options: Any = None, **query: str) -> Response:
        headers = {"Content-Type": JSON} if options is not None else {}
        return await self._send("DELETE", path, options, headers, query)

    @asynccontextmanager
    async def watch(self, path: str, *, accept: str = JSON, **query: str) -> AsyncIterator[WatchStream]:
        parameters = {"watch": "true", **query}
        async with self._session.get(self.url + path, params=parameters, headers={"Accept": accept}) as response:
            if response.status == 422 and "unless the WatchList feature gate is enabled" in await response.text():
                pytest.skip("kube-apiserver needs etcd 3.4.31 or 3.5.13 for streaming lists; set DNS_API_TOOLS")
            assert response.status == 200, await response.text()
            try:
                yield WatchStream(response)
            finally:
                if response.connection is not None and response.connection.transport is not None:
                    response.connection.transport.abort()  # A graceful TLS shutdown would wait for the stream to end.

    async def wait_deleted(self, path: str) -> None:
        """Poll until the path returns 404."""
        await self.wait_until(path, lambda reply: reply.code == 404)

    async def wait_until(self, path: str, predicate: Any) -> Any:
        """Poll until the response satisfies `predicate`, and return its body."""
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                reply = await self.get(path)
                if predicate(reply):
                    return reply.body
                await asyncio.sleep(0.01)

    async def _send(self, method: str, path: str, obj: Any, headers: dict[str, str], query: dict[str, str]) -> Response:
        content = obj if isinstance(obj, bytes | None) else orjson.dumps(obj)
        data = None if content is None else io.BytesIO(content)
        async with self._session.request(method, self.url + path, data=data, headers=headers, params=query) as response:
            raw_body = await response.read()
            is_json = response.content_type == JSON or response.content_type.endswith("+json")
            body = orjson.loads(raw_body) if is_json else raw_body.decode()
            warnings = tuple(response.headers.getall("Warning", ()))
            return Response(response.status, body, response.headers, warnings)
