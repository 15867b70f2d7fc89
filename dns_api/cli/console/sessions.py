"""Who is signed in. Everyone has an API client and caches of their own, so the API server decides what they can do."""

import secrets
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import Final, Protocol

from aiohttp import web

from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.permissions import PermissionCache
from dns_api.cli.console.proxy import Proxy
from dns_api.operations.read.identity import read_identity
from dns_api.standalone.tokens import name_of_token, token_user
from dns_api.standalone.up.console_login import Login, LoginStore
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import Unauthorized

COOKIE: Final = "dns-api-console"
PROXY_ROOT: Final = "sso"
"""The first segment of the paths behind a proxy. There is no cookie to protect, so links work for everyone."""
MAX_SESSIONS: Final = 256
MAX_RESULTS: Final = 64
IDLE_S: Final = 600
"""After this time without a request, a session's caches are dropped."""


class Message(Protocol):
    """What a session needs to know about the result of a request."""

    @property
    def command(self) -> str: ...


@dataclass(eq=False, slots=True)
class Session:
    """The browsers of one user.

    Attributes:
        user: The name to show. It is empty for the owner, who acts with the console's own credentials.
        credential: What the client was made for: a named token or a Person.
        results: The messages of recent requests, by an ID that only the redirect of that request has. The user may have
            several windows open on one page, and each must get the result of its own change.
    """

    cluster: Cluster
    login: Login
    user: str = ""
    credential: object = field(default=None, repr=False)
    results: dict[str, Message] = field(default_factory=dict)
    used_at: float = field(default_factory=system.monotonic)
    requests: int = 0
    permissions: PermissionCache = field(default_factory=PermissionCache)

    @property
    def is_proxied(self) -> bool:
        return self.login.root == PROXY_ROOT

    @property
    def has_token(self) -> bool:
        """Whether the user has signed in with a named token."""
        return bool(self.user) and not self.is_proxied

    def keep_result(self, result: Message) -> str:
        """Store a message, and return its ID."""
        if len(self.results) >= MAX_RESULTS:
            del self.results[next(iter(self.results))]
        result_id = system.token_hex(8)
        self.results[result_id] = result
        return result_id

    def take_result(self, result_id: str) -> Message | None:
        """Return a message. It is shown once, unless it has a command that the user may need after a reload."""
        result = self.results.get(result_id)
        if result and not result.command:
            del self.results[result_id]
        return result


class Sessions:
    """The owner's session, and those of named tokens and of a proxy's users, which end with the process."""

    def __init__(self, cluster: Cluster, logins: LoginStore, proxy: Proxy | None) -> None:
        self.logins, self.proxy = logins, proxy
        self._owner = Session(cluster, logins.current())
        self._others: dict[str, Session] = {}
        self._ended: list[Session] = []

    def is_from_proxy(self, request: web.BaseRequest) -> bool:
        return self.proxy is not None and self.proxy.has_sent(request)

    async def sign_in(self, token: str) -> Session | None:
        """Return the session for the owner's token or a named one, or None if it is neither. Raises KubeError."""
        if matches(token, self._current_owner().login.token):
            return self._owner
        name = name_of_token(token)
        if name is None or not token.isascii() or not token.isprintable():
            return None
        try:
            async with self._owner.cluster.client.for_user(token=token) as client:
                identity = await read_identity(client)
        except Unauthorized:
            return None
        # Kubernetes ignores a wrong token if it allows anonymous requests.
        if identity.name != token_user(name):
            return None
        client = self._owner.cluster.client.for_user(token=token)
        return await self._open(identity.name, token, client, identity.namespaces, Login())

    async def find(self, request: web.BaseRequest) -> Session | None:
        """Return the session of a request for a page. Raises HTTPForbidden, CommandError or KubeError."""
        root, cookie = request.path[1:].partition("/")[0], request.cookies.get(COOKIE, "")
        if root == PROXY_ROOT:
            return await self._find_person(request)
        candidates = (self._current_owner(), *self._others.values())
        session = next((each for each in candidates if matches(root, each.login.root)), None)
        if session is None or not matches(cookie, session.login.session):
            return None
        if session is not self._owner:
            try:
                await read_identity(session.cluster.client)  # A page may need nothing but the caches.
            except Unauthorized:
                self.sign_out(session)
                await self._release()
                return None
        return session

    async def _find_person(self, request: web.BaseRequest) -> Session | None:
        if self.proxy is None or not self.proxy.has_sent(request):
            return None
        owner = self._owner.cluster.client
        person = await self.proxy.identify(request, owner)
        client = owner.for_user(headers=person.impersonation)
        return await self._open(f"sso:{person.name}", person, client, person.namespaces, Login(root=PROXY_ROOT))

    def _current_owner(self) -> Session:
        self._owner.login = self.logins.current()
        return self._owner

    async def _open(
        self, user: str, credential: object, client: Client, namespaces: Sequence[str], login: Login
    ) -> Session:
        """Return the user's session, or replace it with one that has `client` if it was made for another credential."""
        if (existing := self._others.get(user)) and existing.credential == credential:
            return existing
        own = self._owner.cluster
        connection = replace(own.connection, client=await client.__aenter__(), namespace=(*namespaces, "default")[0])
        cluster = Cluster(connection, None, own.system_namespace)
        cluster.other_namespaces = tuple(namespaces[1:])
        cluster.host_client = own.client
        if replaced := self._others.get(user):
            self.sign_out(replaced)
        if len(self._others) >= MAX_SESSIONS:
            self.sign_out(min(self._others.values(), key=lambda each: each.used_at))
        session = self._others[user] = Session(cluster, login, user, credential)
        return session

    def sign_out(self, session: Session) -> None:
        """End a session in all of its browsers."""
        if session is self._owner:
            self.logins.save(self.logins.current().signed_out())
        elif self._others.get(session.user) is session:
            self._ended.append(self._others.pop(session.user))

    @asynccontextmanager
    async def use(self, session: Session) -> AsyncIterator[None]:
        """Keep a session's client open during a request."""
        session.requests += 1
        try:
            yield
        finally:
            session.requests -= 1
            session.used_at = system.monotonic()
            await self._release()

    async def _release(self) -> None:
        while ended := next((each for each in self._ended if not each.requests), None):
            self._ended.remove(ended)
            await ended.cluster.close()
            await ended.cluster.client.__aexit__(None, None, None)
        for session in list(self._others.values()):
            if not session.requests and system.monotonic() - session.used_at > IDLE_S:
                await session.cluster.close()

    async def close(self) -> None:
        for session in list(self._others.values()):
            self.sign_out(session)
        await self._release()


def matches(given: str, secret: str) -> bool:
    return given.isascii() and secrets.compare_digest(given, secret)
