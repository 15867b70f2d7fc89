"""The command that messages recommend for a missing grant."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from lib.kube.objects import ObjectKey


def format_grant_command(zone: ObjectKey, namespace: str, name: str, types: Sequence[str] = ()) -> str:
    """Return the command, in backticks, that grants a relative name. Without `types`, it grants the default ones."""
    words = ["dns-api", "zone", "grant", str(zone), namespace, name]
    if types:
        words += ["--type", ",".join(types)]
    return f"`{shlex.join(words)}`"
