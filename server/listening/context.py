"""State shared by all listeners of a server."""

from concurrent.futures import Executor, ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial

from server.answer.matcher import Matcher
from server.answer.rate_limit import ResponseRateLimiter
from server.config import Limits
from server.listening.connection_limit import ConnectionLimiter
from server.listening.turns import ClientTurns
from server.observe.counters import Counters
from server.observe.query_log import Observer
from server.protocol.address import NetworkSet


@dataclass(frozen=True, slots=True)
class ListenerContext:
    """The dependencies of a listener.

    `limiter` is None if rate limiting is disabled. `executor` computes responses that would block the event loop.
    """

    matcher: Matcher
    counters: Counters
    limits: Limits
    connection_limiter: ConnectionLimiter
    limiter: ResponseRateLimiter | None = None
    observers: tuple[Observer, ...] = ()
    proxies: NetworkSet = field(default_factory=NetworkSet)
    executor: Executor = field(default_factory=partial(ThreadPoolExecutor, 1, "dns-long-reply"))
    turns: ClientTurns = field(default_factory=ClientTurns)
