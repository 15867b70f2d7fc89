"""The order in which names are listed."""

import re
from typing import Final

_NUMBER: Final = re.compile("[0-9]+")
_MAX_LABEL_CHARS: Final = 63


def natural_order(text: str) -> str:
    """Return a sort key that compares numbers by their value, so that web2 precedes web10."""
    return _NUMBER.sub(lambda number: number[0].zfill(_MAX_LABEL_CHARS), text)


def name_order(name: str) -> list[tuple[str, str]]:
    """Return a sort key that keeps the names below a name together, and lists reverse names by address."""
    return [(natural_order(label), label) for label in reversed(name.split("."))]


def zone_order(domain: str) -> tuple[bool, str]:
    """Return a sort key that lists forward zones alphabetically, and then reverse zones by address."""
    is_reverse = domain.endswith((".in-addr.arpa", ".ip6.arpa"))
    return is_reverse, natural_order(".".join(reversed(domain.split("."))) if is_reverse else domain)
