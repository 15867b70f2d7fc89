"""The words with which people say whether a zone is public or private."""

from typing import Final

from controllers.api.zone import ReachableFrom
from dns_api.operations.input.values import DEFAULT, InputError

FIELD: Final = "reachable-from"
CHOICES: Final = {DEFAULT: None, "internet": ReachableFrom.INTERNET, "private-network": ReachableFrom.PRIVATE_NETWORK}
"""The value of `spec.reachableFrom` for each word of the CLI and the console."""


def parse_reach(text: str) -> ReachableFrom | None:
    """Parse one of the CHOICES, or the field's value as a manifest has it. Raises InputError."""
    for word, value in CHOICES.items():
        if text in (word, value):
            return value
    raise InputError(
        FIELD, f"{text!r} does not say where the zone is reachable from; enter one of {', '.join(CHOICES)}"
    )


def format_reach(value: ReachableFrom | None) -> str:
    return next(word for word, each in CHOICES.items() if each is value)
