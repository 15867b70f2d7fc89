"""Reads the product's advice as a user would."""

from __future__ import annotations

import re
import shlex
from typing import Any

import yaml


def find_advised_selector(text: str, public_class: str) -> Any:
    """Return the first value of `sources.select` in a text, with the class filled in, or None."""
    found = re.search(r"(\[\{.*?\}\])\.", text)
    return yaml.safe_load(found[1].replace("PUBLIC_CLASS", public_class)) if found else None


def find_commands(text: str) -> list[list[str]]:
    """Return the arguments of each dns-api command that a text recommends in backticks."""
    return [shlex.split(each) for each in re.findall(r"`dns-api ([^`]+)`", text)]
