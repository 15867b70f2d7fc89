"""The fields of a kubeconfig's cluster and user, validated as in client-go's `clientcmd`.

An unknown field is refused. A newer kubectl may obey it, and ignoring it could mean acting as another user.
"""

import base64
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, get_args, get_origin
from urllib.parse import quote

from yarl import URL

from lib.base.tls import read_pem
from lib.kube.errors import ConfigError

CLUSTER_FIELDS: Final[Mapping[str, Any]] = {
    "server": str,
    "api-version": str,  # kubectl no longer reads it, but the files of Rancher and RKE have it.
    "tls-server-name": str,
    "insecure-skip-tls-verify": bool,
    "certificate-authority": str,
    "certificate-authority-data": str,
    "proxy-url": str,
    "disable-compression": bool,  # The client never asks for compression.
    "extensions": list[dict[str, object]],
}
USER_FIELDS: Final[Mapping[str, Any]] = {
    "client-certificate": str,
    "client-certificate-data": str,
    "client-key": str,
    "client-key-data": str,
    "token": str,
    "tokenFile": str,
    "as": str,
    "as-uid": str,
    "as-groups": list[str],
    "as-user-extra": dict[str, list[str]],
    "username": str,
    "password": str,
    "auth-provider": dict[str, object],
    "exec": dict[str, object],
    "extensions": list[dict[str, object]],
}
_CONFLICTS: Final = (
    ("certificate-authority", "certificate-authority-data"),
    ("insecure-skip-tls-verify", "certificate-authority"),
    ("insecure-skip-tls-verify", "certificate-authority-data"),
    ("client-certificate", "client-certificate-data"),
    ("client-key", "client-key-data"),
    ("token", "username"),
    ("token", "password"),
    ("tokenFile", "username"),
    ("exec", "auth-provider"),
)
_REQUIRES_ONE_OF: Final = {
    "as-uid": ("as",),
    "as-groups": ("as",),
    "as-user-extra": ("as",),
    "client-certificate": ("client-key", "client-key-data"),
    "client-certificate-data": ("client-key", "client-key-data"),
}


@dataclass(frozen=True, slots=True)
class ResolvedContext:
    """The entries that a context refers to, with absolute paths and no empty fields. `user` can be empty."""

    name: str
    server: str
    namespace: str
    cluster: dict[str, Any] = field(repr=False)
    user: dict[str, Any] = field(repr=False)

    def impersonation(self) -> tuple[tuple[str, str], ...]:
        """Return the headers for `as` and its related fields. Raises ConfigError."""
        if "as" not in self.user:
            return ()
        headers = [("Impersonate-User", header_value("as", self.user["as"]))]
        if "as-uid" in self.user:
            headers.append(("Impersonate-Uid", header_value("as-uid", self.user["as-uid"])))
        headers += [("Impersonate-Group", header_value("as-groups", each)) for each in self.user.get("as-groups", ())]
        for key, values in self.user.get("as-user-extra", {}).items():
            name = f"Impersonate-Extra-{quote(key, safe='')}"
            headers += [(name, header_value("as-user-extra", each)) for each in values]
        return tuple(headers)

    def read_ca(self) -> bytes | None:
        """Return the cluster's CA bundle, or None for the system's trust store. Raises OSError or ValueError."""
        if "certificate-authority" in self.cluster:
            return read_pem(Path(self.cluster["certificate-authority"]))
        if "certificate-authority-data" in self.cluster:
            return base64.b64decode(self.cluster["certificate-authority-data"])
        return None


def header_value(source: str, value: str) -> str:
    """Return a value for an HTTP header, or raise a ConfigError that names the field `source` but not the value."""
    stripped = value.strip()
    # The API server would take a blank Impersonate-User for none, and use the caller's own permissions.
    if not stripped or not stripped.isprintable():
        raise ConfigError(f"{source}: is blank or contains a control character")
    return stripped


def validate_fields(entry: Mapping[str, Any], types: Mapping[str, Any], where: str) -> dict[str, Any]:
    """Return the fields that are set. Raises a ConfigError that starts with `where` and names the field."""
    fields = {name: value for name, value in entry.items() if value not in (None, "", [], {})}
    for name, value in fields.items():
        if name not in types:
            raise ConfigError(f"{where}: {name}: unsupported field; remove it")
        if not _has_type(value, types[name]):
            raise ConfigError(f"{where}: {name}: must be a {_describe(types[name])}")
        required = _REQUIRES_ONE_OF.get(name)
        if required and fields.keys().isdisjoint(required):
            raise ConfigError(f"{where}: {name}: requires the field {' or '.join(map(repr, required))}")
    for one, other in _CONFLICTS:
        if fields.get(one) and fields.get(other):
            raise ConfigError(f"{where}: {one} and {other} are both set; remove one")
    return fields


def validate_server(server: object, where: str) -> str:
    """Return a cluster's `server`. Raises a ConfigError that starts with `where`."""
    try:
        url = URL(str(server))
    except ValueError:
        url = URL()
    if url.user or url.password or url.query_string or url.fragment:
        raise ConfigError(f"{where}: server: credentials, a query or a fragment in the URL are not supported")
    if not isinstance(server, str) or not url.raw_host or not server.startswith(("http://", "https://")):
        raise ConfigError(f"{where}: server: must be http://HOST:PORT or https://HOST:PORT, got {server!r}")
    return server


def _has_type(value: object, expected: Any) -> bool:
    container = get_origin(expected)
    if container is None:
        return isinstance(value, expected)
    item_type = get_args(expected)[-1]
    if container is list:
        return isinstance(value, list) and all(_has_type(item, item_type) for item in value)
    if not isinstance(value, dict):
        return False
    return all(isinstance(key, str) and _has_type(item, item_type) for key, item in value.items())


def _describe(expected: Any) -> str:
    container = get_origin(expected)
    if container is None:
        return "boolean" if expected is bool else "string"
    noun = "list" if container is list else "mapping"
    item_type = get_args(expected)[-1]
    return noun if item_type is object else f"{noun} in which each value is a {_describe(item_type)}"
