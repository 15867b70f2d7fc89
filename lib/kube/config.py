"""Find and read kubeconfig files, and build an API client from them or from the service account of the pod."""

import os
import stat
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from lib.base.files import MAX_SETTINGS_BYTES, decode_text, read_stream
from lib.base.paths import is_file
from lib.base.text import describe_type
from lib.base.untrusted import DocumentError
from lib.base.untrusted.yaml import YamlBudget
from lib.kube.authentication import Authenticator, naming_kubeconfig
from lib.kube.client import Client
from lib.kube.context import CLUSTER_FIELDS, USER_FIELDS, ResolvedContext, validate_fields, validate_server
from lib.kube.errors import ConfigError
from lib.kube.proxy import select_proxy
from lib.kube.transport import ClientConfig, WarningHandler, log_warning

HOME_KUBECONFIG: Final = Path(".kube/config")
_IN_CLUSTER_ENV: Final = ("KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT")
_PATH_KEYS: Final = frozenset({"certificate-authority", "client-certificate", "client-key", "tokenFile"})
_STATIC_CLUSTER_KEYS: Final = frozenset({"server", "certificate-authority-data"})
_STATIC_USER_KEYS: Final = frozenset({"token"})
_CREDENTIALS_WITHHELD: Final = (
    "The kubeconfig's credentials are not sent, because HTTP_PROXY could read them. "
    "Use an https:// server, or add the server to NO_PROXY."
)


@dataclass(frozen=True, slots=True)
class KubeconfigFiles:
    """Kubeconfig files to merge, in order of precedence. `origin` describes their source in error messages."""

    paths: tuple[Path, ...]
    origin: str
    discovered: bool = False
    """The user did not choose the files, so they must be the user's own and cannot name programs or other files."""
    of_service: bool = False
    """The files were discovered in a system service's directory, so they belong to that service's user."""


class _Loader(yaml.CSafeLoader):
    """A loader that, like kubectl, leaves unquoted dates as text."""


_Loader.add_constructor("tag:yaml.org,2002:timestamp", lambda _, node: node.value)


def connect(
    kubeconfig: Path | KubeconfigFiles | None = None,
    context: str | None = None,
    *,
    field_manager: str = "dns-api",
    timeout_s: float = 30.0,
    environ: Mapping[str, str] = os.environ,
    warn: WarningHandler | None = None,
) -> Client:
    """Return a client for use in `async with`. `warn` receives API server warnings, which are logged by default.

    Raises ConfigError if `find_files` finds no configuration. Entering the client raises it if the configuration is invalid.
    """
    files = kubeconfig if isinstance(kubeconfig, KubeconfigFiles) else find_files(kubeconfig, environ)
    if files is None and context:
        raise ConfigError(f"Context {context!r} requires a kubeconfig. Set --kubeconfig or omit --context.")

    async def load() -> ClientConfig:
        if files is not None:
            return await _load_context(files, context, environ, warn)
        from lib.kube.credentials import load_in_cluster

        return await load_in_cluster(environ)

    return Client(load, field_manager=field_manager, timeout_s=timeout_s, warn=warn)


def find_files(kubeconfig: Path | None, environ: Mapping[str, str]) -> KubeconfigFiles | None:
    """Return the first of `kubeconfig`, KUBECONFIG, the pod's service account (as None) and ~/.kube/config.

    Raises ConfigError if there is none, or if an explicitly named file is missing: a fallback could select the wrong cluster.
    """
    if kubeconfig is not None:
        if not _is_file(kubeconfig):
            raise ConfigError(f"--kubeconfig: file not found: {kubeconfig}")
        return KubeconfigFiles((kubeconfig,), str(kubeconfig))
    if listed := environ.get("KUBECONFIG", ""):
        named = tuple(Path(path).expanduser() for path in listed.split(os.pathsep) if path)
        existing = tuple(path for path in named if _is_file(path))
        if not existing:
            raise ConfigError(f"KUBECONFIG: file not found: {listed}; correct or unset the variable")
        return KubeconfigFiles(existing, f"KUBECONFIG={listed}")
    if all(environ.get(name) for name in _IN_CLUSTER_ENV):
        return None
    home = Path(environ.get("HOME") or Path.home()) / HOME_KUBECONFIG
    if _is_file(home):
        return KubeconfigFiles((home,), str(home))
    raise ConfigError(
        f"no API server configured: KUBECONFIG is not set, not in a pod, and no file at {home}\n  set --kubeconfig"
    )


def is_cluster_configured() -> bool:
    """Return whether the environment selects an API server, even if its configuration is invalid."""
    if os.environ.get("KUBECONFIG"):
        return True
    files = None
    try:
        files = find_files(None, os.environ)
        return files is None or any(map(_load_file(files.paths[0], YamlBudget()).get, ("current-context", "contexts")))
    except ConfigError as error:
        return files is not None or error.__cause__ is not None


def is_own_file(status: os.stat_result) -> bool:
    """Return whether this is a regular file that only the current user can write."""
    return stat.S_ISREG(status.st_mode) and status.st_uid == os.geteuid() and not status.st_mode & 0o022


def _is_file(path: Path) -> bool:
    try:
        return is_file(path)
    except OSError as error:
        raise ConfigError(f"kubeconfig {path}: cannot be read: {error.strerror}") from error


def read_context(files: KubeconfigFiles, context: str | None) -> ResolvedContext:
    """Resolve the named or current context. Raises ConfigError."""
    budget = YamlBudget()
    documents = [
        _load_file(path, budget, require_own=files.discovered and not files.of_service) for path in files.paths
    ]
    current = context or next((name for document in documents if (name := document.get("current-context"))), None)
    if not current:
        raise ConfigError(f"kubeconfig {files.origin}: current-context is missing; select a context with --context")
    selected = _find_entry(documents, "context", current, files)
    cluster = _find_entry(documents, "cluster", selected.get("cluster"), files)
    user = _find_entry(documents, "user", selected["user"], files) if selected.get("user") else {}
    if files.discovered and (cluster.keys() - _STATIC_CLUSTER_KEYS or user.keys() - _STATIC_USER_KEYS):
        raise ConfigError(f"kubeconfig {files.origin}: has more than a server and token; to use it, set --kubeconfig")
    where = f"kubeconfig {files.origin}: cluster {selected.get('cluster')!r}"
    server = validate_server(cluster.get("server"), where)
    cluster = validate_fields(cluster, CLUSTER_FIELDS, where)
    user = validate_fields(user, USER_FIELDS, f"kubeconfig {files.origin}: user {selected.get('user')!r}")
    return ResolvedContext(current, server, selected.get("namespace") or "default", cluster, user)


def _load_file(path: Path, budget: YamlBudget, *, require_own: bool = False) -> dict[str, Any]:
    try:
        with path.open("rb") as file:
            if require_own and not is_own_file(os.fstat(file.fileno())):
                raise ConfigError(f"kubeconfig {path}: another user could have written it; to use it, set --kubeconfig")
            text = decode_text(read_stream(file, str(path), MAX_SETTINGS_BYTES), str(path))
        budget.check(text)
        content = yaml.load(text, Loader=_Loader)
    except OSError as error:
        raise ConfigError(f"kubeconfig {path}: cannot be read: {error.strerror}") from error
    except DocumentError as error:
        raise ConfigError(f"kubeconfig {path}: {error}") from error
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise ConfigError(f"kubeconfig {path}: invalid YAML: {' '.join(str(error).split())}") from error
    if content is None:  # KUBECONFIG can list an empty file.
        return {}
    if not isinstance(content, dict):
        raise ConfigError(f"kubeconfig {path}: must be a mapping, got {describe_type(content)}")
    return content


def _find_entry(documents: Sequence[dict[str, Any]], kind: str, name: object, files: KubeconfigFiles) -> dict[str, Any]:
    names = []
    for path, document in zip(files.paths, documents, strict=True):
        entries = document.get(f"{kind}s") or []
        if not isinstance(entries, list) or not all(isinstance(entry, dict) for entry in entries):
            raise ConfigError(f"kubeconfig {path}: {kind}s must be a list of mappings")
        for entry in entries:
            if entry.get("name") == name and isinstance(body := entry.get(kind) or {}, dict):
                return _resolve_paths(body, path.absolute().parent)
            names.append(str(entry.get("name")))
    known = ", ".join(sorted(names)) or "none"
    raise ConfigError(f"kubeconfig {files.origin}: {kind} {name!r} not found; available: {known}")


def _resolve_paths(entry: dict[str, Any], directory: Path) -> dict[str, Any]:
    """Resolve paths against the directory of the file that defines the entry, as kubectl does."""
    resolved = entry | {key: os.path.normpath(directory / str(entry[key])) for key in _PATH_KEYS if entry.get(key)}
    if isinstance(plugin := entry.get("exec"), dict) and os.sep in (command := str(plugin.get("command"))):
        resolved["exec"] = plugin | {"command": os.path.normpath(directory / command)}
    return resolved


async def _load_context(
    files: KubeconfigFiles, context: str | None, environ: Mapping[str, str], warn: WarningHandler | None
) -> ClientConfig:
    initial = read_context(files, context)
    with naming_kubeconfig(files.origin):
        impersonation = initial.impersonation()
        # A discovered server is on this machine, even if its address is not a loopback address.
        proxy = select_proxy(initial.server, initial.cluster.get("proxy-url"), {} if files.discovered else environ)
    is_environment_proxy = proxy is not None and not initial.cluster.get("proxy-url")
    if is_environment_proxy and initial.server.startswith("http:"):
        # Without TLS, the proxy reads every header, and the kubeconfig has not named it as trusted.
        if initial.user:
            (warn or log_warning)(_CREDENTIALS_WITHHELD)
        return ClientConfig(initial.server, proxy=proxy, headers=impersonation)

    def read_user() -> dict[str, Any]:
        try:
            current = read_context(files, initial.name)
            # New credentials must not be sent to another server, or without the `as` that restricts them.
            is_compatible = current.server == initial.server and current.impersonation() == impersonation
        except ConfigError:  # The file is gone or is being rewritten. Its plugin or token file can still work.
            return initial.user
        return current.user if is_compatible else initial.user

    authenticator = Authenticator(initial, read_user, files.origin)
    await authenticator.renew()  # Sign in before the timeout of any command starts.
    return ClientConfig(
        initial.server,
        authenticator.ssl_context,
        tls_server_name=initial.cluster.get("tls-server-name"),
        proxy=proxy,
        authorization=authenticator.authorization,
        certificate_context=authenticator.certificate_context,
        renew=authenticator.renew,
        headers=impersonation,
    )
