"""Service account tokens, client certificates and credential plugins, loaded with `kubernetes.aio`.

The library is slow to import, so `kube.config` imports this module only when it is needed.
"""

from __future__ import annotations

import base64
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from kubernetes.aio.client import Configuration
from kubernetes.aio.client.rest import RESTClientObject
from kubernetes.aio.config import ConfigException, incluster_config, kube_config

from kube.errors import ConfigError
from kube.tls import set_verify_flags
from kube.transport import ClientConfig

# Both modules are untyped.
_in_cluster: Any = incluster_config
_kubeconfig: Any = kube_config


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

    credentials = _Credentials(await load(), load)
    try:
        return _build_client_config(credentials)
    except OSError as error:  # includes ssl.SSLError
        raise ConfigError(f"cannot load the pod's service account: {error}") from error


async def load_context(read: Callable[[], tuple[dict[str, Any], dict[str, Any]]], origin: str) -> ClientConfig:
    """Load the cluster and user entries that `read` returns; it is called again after a 401. Raises ConfigError."""

    async def load() -> Any:
        configuration: Any = Configuration(host="")
        cluster, user = read()
        document = {
            "contexts": [{"name": "current", "context": {"cluster": "current", "user": "current"}}],
            "clusters": [{"name": "current", "cluster": cluster}],
            "users": [{"name": "current", "user": user}],
        }
        try:
            loader = _kubeconfig.KubeConfigLoader(document, active_context="current")
            configuration.ca_cert_data = _take_inline_ca(loader)
            await loader.load_and_set(configuration)
        # The library does not validate its input, so a malformed file can raise any of these.
        except (ConfigException, OSError, ValueError, LookupError, TypeError, AttributeError) as error:
            raise ConfigError(f"kubeconfig {origin}: {error or type(error).__name__}") from error
        _require_plugin_result(loader, configuration, origin)
        return configuration

    credentials = _Credentials(await load(), load)
    try:
        return _build_client_config(credentials)
    except OSError as error:  # includes ssl.SSLError
        raise ConfigError(f"kubeconfig {origin}: cannot load certificate files: {error}") from error


def _take_inline_ca(loader: Any) -> str | None:
    """Remove `certificate-authority-data` from the loader and return it as PEM.

    The library would write it to a temporary file, which fails on a read-only file system. It stays in place for a
    credential plugin, which may be given the cluster entry.
    """
    cluster = loader._cluster.value
    if not cluster.get("certificate-authority-data") or "exec" in loader._user:
        return None
    cluster.pop("certificate-authority", None)  # Inline data takes precedence.
    pem = base64.b64decode(cluster.pop("certificate-authority-data")).decode("ascii", errors="ignore")
    if not pem:  # An empty value would select the system's trust store.
        raise ValueError("certificate-authority-data is not a base64-encoded PEM certificate")
    return pem


def _require_plugin_result(loader: Any, configuration: Any, origin: str) -> None:
    """Raise ConfigError if a credential plugin failed. The library would only log it and continue anonymously."""
    user = loader._user
    if "exec" in user and not configuration.api_key and not configuration.cert_file:
        command = user["exec"].safe_get("command")
        raise ConfigError(f"kubeconfig {origin}: the credential plugin {command!r} returned no token or certificate")


class _Credentials:
    """A renewable source of the Authorization header.

    `renew` always reloads the token or reruns the plugin. The library's own expiry check uses the wall clock,
    which can move backwards.
    """

    def __init__(self, configuration: Any, reload: Callable[[], Awaitable[Any]]) -> None:
        self.configuration = configuration
        self._reload = reload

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
    tls = configuration.host.startswith("https:")
    return ClientConfig(
        url=configuration.host,
        ssl_context=set_verify_flags(RESTClientObject(configuration).ssl_context) if tls else None,
        tls_server_name=configuration.tls_server_name if tls else None,
        proxy=configuration.proxy,
        proxy_headers=configuration.proxy_headers,
        authorization=credentials.authorization,
        renew=credentials.renew,
    )
