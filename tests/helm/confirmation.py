"""Follow the messages of the chart's policy against removing the way to a zone, as an administrator would."""

import re
import shlex
from collections.abc import Callable
from dataclasses import replace

from tests.dns_api.standalone.kubectl.command import Command, Result
from tools.polling import poll_until

_COMMAND = re.compile(r"retry \(a rollback by its number\): kubectl (delete \w+ [\w-]+|-n [^']+'[^']+')")


def find_confirmations(result: Result) -> list[list[str]]:
    """Return the arguments of each kubectl command that Helm's error asks for."""
    return [shlex.split(each) for each in sorted(set(_COMMAND.findall(result.stderr)))]


def confirm(kubectl: Command, refused: Result) -> None:
    commands = find_confirmations(refused)
    assert commands, refused.stderr
    for arguments in commands:
        replace(kubectl, namespace=None).ok(*arguments)
        if arguments[0] == "delete":
            poll_until(lambda: not keeps_name_servers(kubectl), "the API server to drop the binding")


def run_confirmed(kubectl: Command, upgrade: Callable[[], Result]) -> None:
    """Run an upgrade that must succeed, if necessary after one round of confirmations."""
    result = upgrade()
    if result.code != 0:
        confirm(kubectl, result)
        result = upgrade()
    assert result.code == 0, result.stderr


def keeps_name_servers(kubectl: Command) -> bool:
    """Return whether the name servers' binding is in force. The API server reloads its policies once a second."""
    labels = ("app.kubernetes.io/instance=dns-api", "dns.appthrust.io/name-servers=None")
    return "keep-name-servers" in kubectl.run("label", "namespace/default", "--dry-run=server", *labels).stderr
