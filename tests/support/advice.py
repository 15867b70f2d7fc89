"""Reads the product's advice as a user would."""

import re
import shlex
from collections.abc import Mapping
from typing import Any, Final

import yaml

from tests.dns_api.cli.command import Cli, Result

_QUOTED_COMMAND: Final = re.compile(r"`dns-api ([^`]+)`")
_AGREEMENT: Final = "y\n"


def find_advised_selector(text: str, public_class: str) -> Any:
    """Return the first value of `sources.select` in a text, with the class filled in, or None."""
    found = re.search(r"(\[\{.*?\}\])\.", text)
    return yaml.safe_load(found[1].replace("PUBLIC_CLASS", public_class)) if found else None


def find_commands(text: str) -> list[list[str]]:
    """Return the arguments of each dns-api command that a text recommends in backticks."""
    return [shlex.split(each) for each in _QUOTED_COMMAND.findall(text)]


def follow_advice(cli: Cli, text: str, about: str, placeholders: Mapping[str, str] | None = None) -> Result:
    """Run the command that a text recommends, exactly as it is printed, and answer yes if it asks.

    `about` is a part of the command, such as "zone set", and must select only one. `placeholders` has the values that
    the reader has to fill in, such as ADDRESS. The default namespace of `cli` is not added, because a message that
    needs -n must print it.
    """
    matching = {shlex.join(each) for each in find_commands(text) if about in " ".join(each)}
    assert len(matching) == 1, f"expected one command with {about!r}, found {sorted(matching)} in:\n{text}"
    arguments = shlex.split(matching.pop())
    for placeholder, value in (placeholders or {}).items():
        assert any(placeholder in each for each in arguments), f"{arguments} has no {placeholder}"
        arguments = [each.replace(placeholder, value) for each in arguments]
    result = Cli(cli.environment).run(*arguments, stdin=_AGREEMENT)
    assert result.code == 0, f"`dns-api {shlex.join(arguments)}` failed:\n{result.output}"
    return result
