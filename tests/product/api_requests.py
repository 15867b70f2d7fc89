"""Count and delay the requests to the embedded API servers that run in the test's process."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch

from dns_api.standalone.apiserver.request import ApiRequest, RequestTarget
from dns_api.standalone.apiserver.response import Response
from dns_api.standalone.apiserver.router import Router
from lib.base import system


@dataclass(frozen=True, slots=True)
class Request:
    """A request for objects. `resource` is a plural with its subresource, such as `recordsets/status`."""

    method: str
    resource: str
    path: str
    received_at_s: float

    @property
    def is_write(self) -> bool:
        return self.method != "GET"


@dataclass(frozen=True, slots=True)
class Reply:
    request: Request
    body: bytes


class ApiRequests:
    """The requests for objects, whether they come over HTTP or from within the process. Discovery is left out.

    Attributes:
        received: Every request, in order of arrival.
        replies: The successful writes, in order of completion.
    """

    def __init__(self) -> None:
        self.received: list[Request] = []
        self.replies: list[Reply] = []
        self._is_delayed: Callable[[Request], bool] = lambda _: False
        self._delay_s = 0.0

    def count(self, method: str, resource: str) -> int:
        return sum(each.method == method and each.resource == resource for each in self.received)

    def clear(self) -> None:
        self.received.clear()
        self.replies.clear()

    def delay(self, matches: Callable[[Request], bool], delay_s: float) -> None:
        """Make the matching requests wait before they are served. This replaces any earlier delay."""
        self._is_delayed = matches
        self._delay_s = delay_s

    @contextmanager
    def recording(self) -> Iterator[None]:
        serve = Router._serve

        async def record(router: Router, sent: ApiRequest, target: RequestTarget | None, *rest: Any) -> object:
            if target is None:
                return await serve(router, sent, target, *rest)
            resource = f"{target.resource.plural}/{target.subresource}".rstrip("/")
            request = Request(sent.method, resource, sent.path, system.monotonic())
            self.received.append(request)
            if self._is_delayed(request):
                await asyncio.sleep(self._delay_s)
            response = await serve(router, sent, target, *rest)
            if request.is_write and isinstance(response, Response):
                self.replies.append(Reply(request, response.body))
            return response

        with patch.object(Router, "_serve", record):
            yield
