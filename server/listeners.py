"""Setup, periodic maintenance and shutdown of the DNS listeners."""

import asyncio
from importlib.metadata import PackageNotFoundError, version
from typing import Final

import structlog

from lib.base.tls import file_stamp
from server.answer.forward import UpdateForwarder
from server.answer.matcher import Matcher
from server.answer.rate_limit import RateLimitLog
from server.answer.responder import AnswerPolicy, QueryDelegate
from server.config import Address, ServerConfig
from server.listening.connection_limit import ConnectionLimiter
from server.listening.context import ListenerContext
from server.listening.sockets import DnsSockets, TlsSocket, open_dns_sockets, open_tls
from server.listening.tcp import TcpListener
from server.listening.tls import CertificateStore
from server.listening.udp import UdpListener
from server.observe.counters import Counters
from server.observe.dnstap import DnstapSender
from server.observe.query_log import QueryLog
from server.plane.python import PythonPlane
from server.protocol.cookie import CookieSecretError, ServerCookies, read_secrets
from server.protocol.edns import OptionHandler

_TICK_INTERVAL_S: Final = 1.0
_FILE_POLL_INTERVAL_S: Final = 10.0

log = structlog.get_logger(__name__)


class Listeners:
    """A server's UDP, TCP and TLS listeners and the state that they share."""

    def __init__(
        self,
        config: ServerConfig,
        plane: PythonPlane,
        delegate: QueryDelegate | None = None,
        forwarder: UpdateForwarder | None = None,
    ) -> None:
        """Build the shared state. Raises CookieSecretError, CertificateError or DnstapMissingError."""
        self.counters = Counters()
        self.limiter = plane.make_limiter(config.rate_limit) if config.rate_limit.responses_per_s else None
        self.query_log = QueryLog(config.observability.log_one_in) if config.observability.log_one_in else None
        dnstap = config.observability.dnstap
        self.dnstap = None if dnstap is None else DnstapSender(dnstap, config.name, f"dns-api {product_version()}")
        self._config = config
        self._cookies = ServerCookies(() if config.cookie_secrets is None else read_secrets(config.cookie_secrets))
        self._last_cookie_stamp = self._cookie_stamp()
        self._certificate = None if config.tls is None else CertificateStore(config.tls)
        self._options = OptionHandler(self._cookies, config.nsid, config.limits.tcp_idle_s)
        self._plane = plane
        self._forwarder = forwarder
        self._context = self._make_context(delegate, forwarder)
        self._sockets: list[DnsSockets] = []
        self._tls: list[TlsSocket] = []
        self._udp: list[UdpListener] = []
        self._tcp: list[TcpListener] = []
        self._tasks: list[asyncio.Task[None]] = []

    @property
    def addresses(self) -> tuple[Address, ...]:
        """The bound UDP and TCP addresses, with port 0 replaced by the assigned port."""
        return tuple(sockets.address for sockets in self._sockets)

    @property
    def tls_addresses(self) -> tuple[Address, ...]:
        """The bound DNS over TLS addresses."""
        return tuple(bound.address for bound in self._tls)

    @property
    def matcher(self) -> Matcher:
        return self._context.matcher

    def sync_counters(self) -> None:
        """Collect pending counts from the UDP listeners."""
        for udp in self._udp:
            udp.sync_counters()

    def bind(self) -> None:
        """Bind all sockets. After a ListenError, call `stop` to close the ones already bound."""
        for address in self._config.listen:
            self._sockets.append(open_dns_sockets(address, self._config.udp_sockets))
        for address in self._config.tls.listen if self._config.tls is not None else ():
            self._tls.append(open_tls(address))

    async def start(self) -> None:
        for sockets in self._sockets:
            self._tcp.append(self._plane.make_tcp_listener(sockets.tcp, sockets.address, self._context))
            self._udp += (self._plane.make_udp_listener(sock, sockets.address, self._context) for sock in sockets.udp)
        for bound in self._tls:
            self._tcp.append(TcpListener(bound.tcp, bound.address, self._context, self._certificate))
        for tcp in self._tcp:
            await tcp.start()
        for udp in self._udp:
            udp.start()
        self._tasks.append(asyncio.create_task(self._maintenance_loop()))
        self._tasks += (
            asyncio.create_task(observer.run()) for observer in (self.query_log, self.dnstap) if observer is not None
        )

    def begin_drain(self) -> None:
        """Ask clients to close their connections by advertising a keepalive timeout of 0."""
        self._options.disable_keepalive()

    async def stop(self) -> None:
        """Answer pending queries, then close the sockets."""
        self.begin_drain()
        if self._forwarder is not None:
            # The sockets are still needed: for the responses, and because an update waits until this server serves it.
            await self._forwarder.drain()
        for udp in self._udp:
            udp.stop()
        await asyncio.gather(*(tcp.stop() for tcp in self._tcp))
        if not self._udp:  # Never started, so no listener will close the sockets.
            for sockets in self._sockets:
                sockets.close()
            for bound in self._tls:
                bound.close()
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        if self.dnstap is not None:
            await self.dnstap.close()

    def reload(self) -> None:
        """Reload the certificate and cookie secrets. Invalid files are logged and skipped."""
        if self._certificate is not None:
            self._certificate.reload()
        self._reload_cookies()

    def _reload_cookies(self) -> None:
        self._last_cookie_stamp = self._cookie_stamp()
        if self._config.cookie_secrets is not None:
            try:
                self._cookies.set_secrets(read_secrets(self._config.cookie_secrets))
            except CookieSecretError as error:
                log.error("Cannot reload cookie secrets; keeping the previous ones.", reason=str(error))

    async def _maintenance_loop(self) -> None:
        """Periodically reset the rate limiter, free old zone versions and check for changed files."""
        next_poll_s = _FILE_POLL_INTERVAL_S
        rate_limit_log = RateLimitLog()
        while True:
            await asyncio.sleep(_TICK_INTERVAL_S)
            self._plane.run_maintenance()
            if self.limiter is not None:
                self.limiter.tick()
                rate_limit_log.tick(self.limiter)
            next_poll_s -= _TICK_INTERVAL_S
            if next_poll_s <= 0:
                next_poll_s = _FILE_POLL_INTERVAL_S
                self._reload_changed_files()

    def _reload_changed_files(self) -> None:
        """Reload files that changed on disk. Kubernetes sends no signal when it updates a mounted Secret."""
        if self._certificate is not None:
            self._certificate.reload_if_changed()
        if self._cookie_stamp() != self._last_cookie_stamp:
            self._reload_cookies()

    def _cookie_stamp(self) -> tuple[int, int, int] | None:
        path = self._config.cookie_secrets
        return None if path is None else file_stamp(path)

    def _make_context(self, delegate: QueryDelegate | None, forwarder: UpdateForwarder | None) -> ListenerContext:
        config = self._config
        policy = AnswerPolicy(
            config.limits.udp_payload_bytes,
            self._options,
            config.chaos,
            delegate,
            minimal_responses=config.minimal_responses,
            rotate_addresses=config.rotate_addresses,
            follow_cnames=config.follow_cnames,
            forwarder=forwarder,
        )
        return ListenerContext(
            self._plane.make_matcher(policy),
            self.counters,
            config.limits,
            ConnectionLimiter(config.limits, self.counters),
            self.limiter,
            tuple(observer for observer in (self.query_log, self.dnstap) if observer is not None),
            config.proxies,
        )


def product_version() -> str:
    """Return the installed version, or "unreleased" if the package is not installed."""
    try:
        return version("dns-api")
    except PackageNotFoundError:
        return "unreleased"
