"""Single sign-on through a proxy, such as oauth2-proxy.

The proxy proves itself with a secret, as the password of basic authentication. Its address would prove nothing: every
local user can connect from loopback, and the addresses of pods are reused.
"""

import hmac
from base64 import b64decode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from aiohttp import web

from dns_api.operations.read.tokens import list_tokens
from dns_api.standalone.tokens import GROUP_PREFIX, PERSON_HEADER, PROXY_USER
from lib.kube.client import Client

_USER_HEADERS: Final = ("X-Forwarded-Email", "X-Forwarded-User")
_GROUPS_HEADER: Final = "X-Forwarded-Groups"
_MAX_NAME_CHARS: Final = 190


@dataclass(frozen=True, slots=True)
class Person:
    """Someone whom the proxy has signed in. `groups` are those with a role, and `roles` changes whenever theirs do."""

    name: str
    groups: tuple[str, ...]
    namespaces: tuple[str, ...]
    roles: tuple[object, ...] = ()

    @property
    def impersonation(self) -> list[tuple[str, str]]:
        """The headers with which the API server applies this person's roles instead of the console's permissions."""
        groups = (("Impersonate-Group", f"{GROUP_PREFIX}{each}") for each in self.groups)
        return [("Impersonate-User", PROXY_USER), (PERSON_HEADER, self.name), *groups]


@dataclass(frozen=True, slots=True)
class Proxy:
    """A trusted proxy. `groups` has the namespaces of each group with a role. If empty, `dns-api up` is asked."""

    secret: bytes = field(repr=False)
    groups: Mapping[str, Sequence[str]] = field(default_factory=dict)

    def has_sent(self, request: web.BaseRequest) -> bool:
        scheme, _, encoded = request.headers.get("Authorization", "").partition(" ")
        try:
            credentials = b64decode(encoded, validate=True)
        except ValueError:
            return False
        # The user name comes first, and can contain colons.
        expected = b":" + self.secret
        return scheme == "Basic" and hmac.compare_digest(credentials[-len(expected) :], expected)

    async def identify(self, request: web.BaseRequest, client: Client) -> Person:
        """Return the person behind a request that the proxy has sent. Raises HTTPForbidden, CommandError or KubeError."""
        names = next(filter(None, (request.headers.getall(each, []) for each in _USER_HEADERS)), [])
        # With several values, the proxy has appended its own to one from the browser.
        name = names[0] if len(names) == 1 else ""
        if not name or not name.isprintable() or len(name) > _MAX_NAME_CHARS:
            raise web.HTTPForbidden(text=f"The proxy must send one user name in {' or '.join(_USER_HEADERS)}.")
        if len(request.headers.getall(_GROUPS_HEADER, [])) > 1:
            raise web.HTTPForbidden(text=f"The proxy must replace {_GROUPS_HEADER}, and list all groups in it.")
        claimed = {each.strip() for each in request.headers.get(_GROUPS_HEADER, "").split(",")}
        person = await self._find_roles(name, claimed - {""}, client)
        if not person.groups:
            groups = ", ".join(sorted(claimed - {""})) or "none"
            raise web.HTTPForbidden(
                text=f"{name} has no role. Ask the owner to give one to a group of yours: {groups}."
            )
        return person

    async def _find_roles(self, name: str, claimed: set[str], client: Client) -> Person:
        # A person can be in hundreds of groups. The API server would deny the request for any that it does not know.
        if self.groups:
            groups = tuple(each for each in self.groups if each in claimed)
            return Person(name, groups, tuple(dict.fromkeys(each for group in groups for each in self.groups[group])))
        roles = [each for each in await list_tokens(client) if each.group in claimed and not each.is_expired]
        groups = tuple(dict.fromkeys(each.group for each in roles))
        return Person(name, groups, tuple(dict.fromkeys(each.binding.namespace for each in roles)), tuple(roles))


def has_user_headers(request: web.BaseRequest) -> bool:
    return any(each in request.headers for each in _USER_HEADERS)
