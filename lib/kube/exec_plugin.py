"""Credential plugins: the `exec` field of a kubeconfig's user (API group client.authentication.k8s.io)."""

import asyncio
import base64
import json
import math
import os
import shutil
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from lib.base.timestamp import parse_time
from lib.base.untrusted.yaml import YamlBudget
from lib.kube.context import ResolvedContext, header_value, validate_fields
from lib.kube.errors import ConfigError

EXEC_FIELDS: Final[Mapping[str, Any]] = {
    "command": str,
    "args": list[str],
    "env": list[dict[str, object]],
    "apiVersion": str,
    "installHint": str,
    "provideClusterInfo": bool,
    "interactiveMode": str,
}
_EXIT_GRACE_S: Final = 2.0
_GROUP: Final = "client.authentication.k8s.io"
_DEFAULT_MODES: Final = {f"{_GROUP}/v1": None, f"{_GROUP}/v1beta1": "IfAvailable"}
"""The supported API versions, each with its default `interactiveMode`."""
_SHARED_FIELDS: Final = ("server", "tls-server-name", "insecure-skip-tls-verify", "proxy-url", "disable-compression")
_KEY_PAIR_FIELDS: Final = {"clientCertificateData": "client-certificate-data", "clientKeyData": "client-key-data"}


@dataclass(frozen=True, slots=True)
class PluginResult:
    """A token, a certificate or both, as the fields of a kubeconfig's user. `expires_at` is a Unix time."""

    user: dict[str, str] = field(repr=False)
    expires_at: float


async def run_plugin(context: ResolvedContext, ca: bytes | None) -> PluginResult:
    """Run the user's plugin. It has no timeout, because a person may have to sign in. Raises ConfigError."""
    plugin = validate_fields(context.user["exec"], EXEC_FIELDS, "exec")
    if "command" not in plugin:
        raise ConfigError("exec: command: is required")
    if plugin.get("apiVersion") not in _DEFAULT_MODES:
        raise ConfigError(f"exec: apiVersion: must be {' or '.join(_DEFAULT_MODES)}")
    is_interactive = _is_interactive(plugin)
    spec: dict[str, Any] = {"interactive": is_interactive}
    if plugin.get("provideClusterInfo"):
        spec["cluster"] = _build_cluster_info(context.cluster, ca)
    request = {"kind": "ExecCredential", "apiVersion": plugin["apiVersion"], "spec": spec}
    environment = {**os.environ, **_read_variables(plugin), "KUBERNETES_EXEC_INFO": json.dumps(request, default=str)}
    try:
        output = await _execute(plugin, environment, is_interactive=is_interactive)
        return _parse_output(output, plugin["apiVersion"])
    except ConfigError as error:
        raise ConfigError(f"exec: the credential plugin {plugin['command']!r} {error.message}") from error


def _is_interactive(plugin: Mapping[str, Any]) -> bool:
    mode = plugin.get("interactiveMode", _DEFAULT_MODES[plugin["apiVersion"]])
    if mode not in ("Never", "IfAvailable", "Always"):
        raise ConfigError("exec: interactiveMode: must be Never, IfAvailable or Always")
    has_terminal = os.isatty(0)
    if mode == "Always" and not has_terminal:
        raise ConfigError("exec: interactiveMode: is Always, but standard input is not a terminal")
    return has_terminal and mode != "Never"


def _read_variables(plugin: Mapping[str, Any]) -> dict[str, str]:
    variables = {}
    for entry in plugin.get("env", ()):
        variable = validate_fields(entry, {"name": str, "value": str}, "exec: env")
        if "name" not in variable:
            raise ConfigError("exec: env: name: is required")
        variables[variable["name"]] = variable.get("value", "")
    return variables


def _build_cluster_info(cluster: Mapping[str, Any], ca: bytes | None) -> dict[str, Any]:
    info = {name: cluster[name] for name in _SHARED_FIELDS if cluster.get(name)}
    if ca:
        info["certificate-authority-data"] = base64.b64encode(ca).decode()
    configs = (each.get("extension") for each in cluster.get("extensions", ()) if each.get("name") == f"{_GROUP}/exec")
    info["config"] = next(configs, None)
    return info


async def _execute(plugin: Mapping[str, Any], environment: dict[str, str], *, is_interactive: bool) -> bytes:
    """Return the plugin's standard output. It inherits standard error, where it shows its prompts and failures."""
    # A PATH in `env` is for the plugin's own use, and does not change which program runs.
    command = shutil.which(plugin["command"])
    if command is None:
        hint = plugin.get("installHint", "install it, or correct the field 'command'")
        lines = ["".join(filter(str.isprintable, line)) for line in hint.splitlines()]
        raise ConfigError("\n  ".join(["was not found or is not executable", *lines]))
    try:
        process = await asyncio.create_subprocess_exec(
            command,
            *plugin.get("args", ()),
            env=environment,
            # Otherwise the plugin could consume the manifests of `apply -f -`.
            stdin=None if is_interactive else asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
        )
    except (OSError, ValueError) as error:
        raise ConfigError(f"cannot be started: {error}") from error
    try:
        output, _ = await process.communicate()
    except asyncio.CancelledError:
        await _stop(process)
        raise
    if process.returncode:
        raise ConfigError(f"failed with exit code {process.returncode}")
    return output


async def _stop(process: asyncio.subprocess.Process) -> None:
    try:
        # Ctrl-C reaches the plugin too. Killed at once in a password prompt, it would leave the terminal without echo.
        with suppress(TimeoutError):
            async with asyncio.timeout(_EXIT_GRACE_S):
                await process.wait()
    finally:
        # Closing the transport kills the plugin. `kill` alone would leave `wait` blocked for as long as a child of
        # the plugin, such as a browser, keeps the pipe open.
        process._transport.close()  # type: ignore[attr-defined]
        await process.wait()


def _parse_output(output: bytes, api_version: str) -> PluginResult:
    """Parse an ExecCredential. Errors never quote it, because it holds secrets."""
    credential = _decode(output)
    if not isinstance(credential, dict) or not isinstance(status := credential.get("status"), dict):
        raise ConfigError("did not print an ExecCredential with a status")
    if credential.get("apiVersion") != api_version:
        raise ConfigError(f"did not return apiVersion {api_version}; update the plugin or the kubeconfig")
    user = {}
    for name, user_field in _KEY_PAIR_FIELDS.items():
        if pem := status.get(name):
            user[user_field] = base64.b64encode(str(pem).encode()).decode()
    if len(user) == 1:
        raise ConfigError("returned only one of clientCertificateData and clientKeyData")
    if token := status.get("token"):
        user["token"] = header_value("returned an invalid token", str(token))
    if not user:
        raise ConfigError("returned no token or certificate")
    return PluginResult(user, _parse_expiry(status.get("expirationTimestamp")))


def _decode(output: bytes) -> object:
    with suppress(ValueError):
        return json.loads(output)
    with suppress(ValueError, yaml.YAMLError):  # kubectl also accepts YAML, which some shell scripts print.
        YamlBudget().check(output)
        return yaml.load(output, Loader=yaml.CSafeLoader)
    return None


def _parse_expiry(timestamp: object) -> float:
    if timestamp is None:
        return math.inf
    expiry = parse_time(str(timestamp))
    if expiry is None:
        raise ConfigError("returned an expirationTimestamp that is not an RFC 3339 time")
    is_unset = expiry.year == 1  # The zero value of Go's time.Time.
    return math.inf if is_unset else expiry.timestamp()
