"""The token and the CA of a service account, loaded with `kubernetes.aio`.

The library is slow to import, so this module is imported only when it is needed.
"""

import ssl
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

from kubernetes.aio.client import Configuration
from kubernetes.aio.client.rest import RESTClientObject
from kubernetes.aio.config import ConfigException, incluster_config

from lib.base.tls import WatchedAuthority, client_context, set_verify_flags
from lib.kube.errors import ConfigError
from lib.kube.transport import ClientConfig

_in_cluster: Any = incluster_config  # The module is untyped.


async def load_in_cluster(environ: Mapping[str, str]) -> ClientConfig:
    """Load the service account of the pod. Raises ConfigError."""

    async def load() -> Any:
        configuration: Any = Configuration()
        try:
            _in_cluster.InClusterConfigLoader(
                _in_cluster.SERVICE_TOKEN_FILENAME, _in_cluster.SERVICE_CERT_FILENAME, environ=environ
            ).load_and_set(configuration)
        except (ConfigException, OSError) as error:
            raise ConfigError(f"cannot load the pod's service account: {error}") from error
        return configuration

    authority = WatchedAuthority(Path(_in_cluster.SERVICE_CERT_FILENAME))
    credentials = _Credentials(await load(), load, authority)
    try:
        return _build_client_config(credentials)
    except OSError as error:  # includes ssl.SSLError
        raise ConfigError(f"cannot load the pod's service account: {error}") from error


class _Credentials:
    """A renewable source of the Authorization header.

    `renew` always reloads the token. The library's own expiry check uses the wall clock,
    which can move backwards.
    """

    def __init__(self, configuration: Any, reload: Callable[[], Awaitable[Any]], authority: WatchedAuthority) -> None:
        self.configuration = configuration
        self._reload = reload
        self._authority = authority
        self._rotated_context: ssl.SSLContext | None = None

    def certificate_context(self) -> ssl.SSLContext | None:
        if (pem := self._authority.read_if_changed()) is not None:
            self._rotated_context = client_context(cadata=pem.decode())
        return self._rotated_context

    async def authorization(self) -> str | None:
        try:
            settings = await self.configuration.auth_settings()
        except (ConfigException, OSError) as error:
            raise ConfigError(f"service account token: {error}") from error
        value = settings.get("BearerToken", {}).get("value")
        return value.strip() if value else None

    async def renew(self) -> bool:
        rejected = await self.authorization()
        self.configuration = await self._reload()
        return await self.authorization() != rejected


def _build_client_config(credentials: _Credentials) -> ClientConfig:
    configuration = credentials.configuration
    return ClientConfig(
        url=configuration.host,
        ssl_context=set_verify_flags(RESTClientObject(configuration).ssl_context),
        authorization=credentials.authorization,
        certificate_context=credentials.certificate_context,
        renew=credentials.renew,
    )
