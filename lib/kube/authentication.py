"""Select the credentials of a kubeconfig's user in kubectl's order, and keep them current."""

import asyncio
import base64
import json
import math
import ssl
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from lib.base import system
from lib.base.files import MAX_SETTINGS_BYTES, read_text
from lib.base.tls import MAX_KEY_PAIR_BYTES, WatchedAuthority, client_context, file_stamp, load_key_pair, read_pem
from lib.kube.context import ResolvedContext, header_value
from lib.kube.errors import ConfigError
from lib.kube.exec_plugin import run_plugin
from lib.kube.transport import basic_authorization

_CERTIFICATE_FIELDS: Final = frozenset({"client-certificate", "client-certificate-data"})
_KEY_PAIR_FIELDS: Final = _CERTIFICATE_FIELDS | {"client-key", "client-key-data"}
_OVERRIDES_PLUGIN: Final = _CERTIFICATE_FIELDS | {"token", "tokenFile", "username"}


@contextmanager
def naming_kubeconfig(origin: str) -> Iterator[None]:
    """Add the kubeconfig's origin to a ConfigError that names only a field."""
    try:
        yield
    except ConfigError as error:
        raise ConfigError(f"kubeconfig {origin}: {error.message}") from error


class Authenticator:
    """The TLS settings and credentials behind a ClientConfig. Creating and using it can raise ConfigError.

    `read_user` returns the current user entry. Credentials are loaded at first use, at expiry and after a 401.
    The file in `certificate-authority` is read again when it changes.
    """

    def __init__(self, context: ResolvedContext, read_user: Callable[[], dict[str, Any]], origin: str) -> None:
        self._context = context
        self._read_user = read_user
        self._origin = origin
        self._header: str | None = None
        self._certificate_context: ssl.SSLContext | None = None
        self._certificate_source: object = None
        self._expires_at = -math.inf
        self._loading: asyncio.Task[bool] | None = None
        self._key_pair: Mapping[str, str] = {}
        self._has_new_ca = False
        ca_file = context.cluster.get("certificate-authority")
        self._authority = WatchedAuthority(Path(ca_file)) if ca_file else None
        try:
            self._ca = context.read_ca()
            self.ssl_context = self._build_ssl_context() if context.server.startswith("https:") else None
        except (OSError, ValueError) as error:  # OSError includes ssl.SSLError.
            is_file = "certificate-authority" in context.cluster
            source = "certificate-authority" if is_file else "certificate-authority-data"
            raise ConfigError(f"kubeconfig {origin}: {source}: invalid certificate: {error}") from error

    async def authorization(self) -> str | None:
        if system.time() >= self._expires_at:
            await self.renew()
        return self._header

    def certificate_context(self) -> ssl.SSLContext | None:
        if self._authority is not None and (pem := self._authority.read_if_changed()) is not None:
            self._ca, self._has_new_ca = pem, True
        if self._has_new_ca:
            with suppress(ConfigError):  # The key pair may be replaced at the same time. The next request tries again.
                self._replace_context(self._key_pair)
        return self._certificate_context

    async def renew(self) -> bool:
        # All requests share one sign-in, and it continues if one of them times out.
        if self._loading is None or self._loading.done():
            self._loading = asyncio.create_task(self._load())
        return await asyncio.shield(self._loading)

    async def _load(self) -> bool:
        previous = self._header, self._certificate_context
        user = self._read_user()
        expires_at = math.inf
        with naming_kubeconfig(self._origin):
            if "exec" in user and _OVERRIDES_PLUGIN.isdisjoint(user):
                result = await run_plugin(replace(self._context, user=user), self._ca)
                user, expires_at = result.user, result.expires_at
            header = _build_authorization(user)
            self._load_certificate(user)
        self._header, self._expires_at = header, expires_at
        return (self._header, self._certificate_context) != previous

    def _load_certificate(self, user: Mapping[str, Any]) -> None:
        """Replace the TLS context if the certificate has changed. Connections of the old one are then not reused."""
        key_pair = {name: value for name, value in user.items() if name in _KEY_PAIR_FIELDS}
        stamps = [file_stamp(Path(user[name])) for name in ("client-certificate", "client-key") if name in user]
        if (key_pair, stamps) == self._certificate_source:
            return
        if key_pair or self._certificate_context is not None:
            self._replace_context(key_pair)
        self._certificate_source = key_pair, stamps

    def _replace_context(self, key_pair: Mapping[str, str]) -> None:
        if self.ssl_context is not None:
            context = self._build_ssl_context()
            if _CERTIFICATE_FIELDS.intersection(key_pair):
                _load_key_pair(context, key_pair)
            self._certificate_context = context
        self._key_pair, self._has_new_ca = key_pair, False

    def _build_ssl_context(self) -> ssl.SSLContext:
        pem = None if self._ca is None else self._ca.decode("ascii", errors="ignore")
        if pem == "":  # An empty value would select the system trust store.
            raise ValueError("expected a PEM file or base64-encoded PEM")
        context = client_context(cadata=pem)
        if self._context.cluster.get("insecure-skip-tls-verify"):
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        return context


def _load_key_pair(context: ssl.SSLContext, fields: Mapping[str, str]) -> None:
    """Load the `client-certificate` and `client-key` fields, or their `-data` forms. Raises ConfigError."""

    def read(name: str) -> bytes:
        if f"{name}-data" in fields:
            return base64.b64decode(fields[f"{name}-data"])
        return read_pem(Path(fields[name]), MAX_KEY_PAIR_BYTES)

    try:
        load_key_pair(context, read("client-certificate"), read("client-key"))
    except (OSError, ValueError) as error:  # OSError includes ssl.SSLError.
        raise ConfigError(f"{' and '.join(fields)}: cannot be loaded: {error}") from error


def _build_authorization(user: Mapping[str, Any]) -> str | None:
    if "tokenFile" in user:
        try:
            return f"Bearer {_read_token_file(Path(user['tokenFile']))}"
        except ConfigError:
            if "token" not in user:
                raise
    if "token" in user:
        return f"Bearer {header_value('token', user['token'])}"
    if "username" in user:
        return basic_authorization(user["username"], user.get("password", ""))
    if "auth-provider" in user:
        return f"Bearer {_read_id_token(user['auth-provider'])}"
    return None


def _read_token_file(path: Path) -> str:
    try:
        return header_value("tokenFile", read_text(path, MAX_SETTINGS_BYTES))
    except OSError as error:
        raise ConfigError(f"tokenFile: cannot read {path}: {error.strerror}") from error


def _read_id_token(provider: Mapping[str, Any]) -> str:
    """Return the ID token of the `oidc` provider, the only one that kubectl still has.

    It is not refreshed here. That can spend the refresh token, and the kubeconfig is never written.
    """
    if provider.get("name") != "oidc":
        raise ConfigError(f"auth-provider: {provider.get('name')!r} is not supported; use a credential plugin")
    try:
        token = str(provider["config"]["id-token"])
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        is_current = system.time() < claims["exp"]
    except LookupError, TypeError, ValueError:
        is_current = False
    if not is_current:
        fix = "renew it with the tool that you sign in with, or use a credential plugin"
        raise ConfigError(f"auth-provider: id-token is missing or has expired, and dns-api does not refresh it; {fix}")
    return header_value("auth-provider: id-token", token)
