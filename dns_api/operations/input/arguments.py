"""Reading the arguments of an installed container."""

from collections.abc import Sequence
from typing import Final

TRUE_VALUES: Final = frozenset({"1", "t", "T", "true", "TRUE", "True"})
FALSE_VALUES: Final = frozenset({"0", "f", "F", "false", "FALSE", "False"})
"""The values accepted by Go's strconv.ParseBool."""


def read_bool_flag(args: Sequence[str], flag: str, default: bool) -> bool:
    """Return the last valid value of a boolean flag. `flag` is the name without leading dashes."""
    enabled = default
    for arg in args:
        if arg in (f"--{flag}", f"--no-{flag}"):
            enabled = arg == f"--{flag}"
        elif (value := arg.removeprefix(f"--{flag}=")) != arg and value in TRUE_VALUES | FALSE_VALUES:
            enabled = value in TRUE_VALUES
    return enabled
