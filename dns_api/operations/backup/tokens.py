"""The named tokens of `dns-api up`. A backup lists them without their digests, so a restore cannot revive a revoked one."""

import shlex
from contextlib import suppress
from dataclasses import replace

from controllers.api.group import NAMESPACES, ZONES
from dns_api.operations.backup.archive import Backup, Objects
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.tokens import list_tokens
from dns_api.standalone.tokens import Token
from lib.kube.client import Client
from lib.kube.errors import Forbidden


async def collect_tokens(client: Client) -> list[Token]:
    """Return the valid tokens and roles of groups, without their digests. A cluster has none. Raises KubeError."""
    if not await is_embedded_api(client):
        return []
    return [replace(each, digest="") for each in await list_tokens(client) if not each.is_expired]


async def describe_lost_tokens(client: Client, backup: Backup, restored: Objects, *, is_whole: bool) -> list[str]:
    """Return a warning for each token of a backup that is missing here and concerns the `restored` objects."""
    if backup.tokens is None:
        is_unknown = not backup.zone and await is_embedded_api(client) and not await collect_tokens(client)
        advice = "if the installation had tokens, issue each again with `dns-api token create`"
        return [f"this backup is from a release that did not list tokens; {advice}"] if is_unknown else []
    needed = [each for each in backup.tokens if not each.is_expired and _concerns(each, restored, is_whole=is_whole)]
    if needed and not await is_embedded_api(client):
        advice = "only `dns-api up` has tokens, so use a ServiceAccount or a RoleBinding instead"
        return [f"{_subject(each)} had the role {each.binding}; {advice}" for each in needed]
    existing: set[str] = set()
    with suppress(Forbidden):  # The restore itself reports that the user is not the owner.
        existing = {each.name for each in await list_tokens(client)} if needed else set()
    return [
        f"{_subject(each)} is not restored; unless it was revoked, issue it again with `{_format_command(each)}`"
        + ("" if each.group else ", and give its user the new kubeconfig")
        for each in needed
        if each.name not in existing
    ]


def _concerns(token: Token, restored: Objects, *, is_whole: bool) -> bool:
    if token.binding.zone is not None:
        return token.binding.zone in restored[ZONES]
    return is_whole or any(key.name == token.binding.namespace for key in restored[NAMESPACES])


def _subject(token: Token) -> str:
    return f"the access of group {token.group}" if token.group else f"the token {token.name}"


def _format_command(token: Token) -> str:
    binding = token.binding
    words = ["dns-api", "token", "create", token.name, "--role", binding.role.value, "-n", binding.namespace]
    for flag, value in (("--zone", binding.zone), ("--group", token.group), ("--expires", token.expires)):
        if value:
            words += [flag, str(value)]
    return shlex.join(words)
