"""The messages about a missing grant, and the command that they recommend."""

import re
import shlex
from collections.abc import Sequence
from enum import Enum, auto
from typing import Final

from controllers.api.condition import Reason
from lib.kube.objects import ObjectKey


class GrantGap(Enum):
    """The part of a request that no grant of the Zone covers."""

    NAMESPACE = auto()
    NAME = auto()
    TYPE = auto()


NAMESPACE_DENIED: Final = "RecordSet namespace is not allowed by the referenced Zone."
NAME_DENIED: Final = "RecordSet name is not allowed by the referenced Zone."
TYPE_DENIED: Final = "RecordSet type is not allowed for this RecordSet name by the referenced Zone."
GAP_MESSAGES: Final = {GrantGap.NAMESPACE: NAMESPACE_DENIED, GrantGap.NAME: NAME_DENIED, GrantGap.TYPE: TYPE_DENIED}
"""A stored condition has no other trace of the gap, so `read_grant_gap` depends on this exact wording."""

_NAME: Final = re.compile(r"(`dns-api zone grant \S+ \S+ )([^\s`]+)")


def read_grant_gap(reason: str, message: str) -> GrantGap | None:
    """Return the gap that a stored condition reports, or None if a grant would not end the refusal.

    An eviction and a limit have the reason NotAllowedByZone too. A tenant cannot read the Zone to tell them apart.
    """
    if reason != Reason.NOT_ALLOWED_BY_ZONE:
        return None
    return next((gap for gap, text in GAP_MESSAGES.items() if message.startswith(text)), None)


def format_grant_command(zone: ObjectKey, namespace: str, name: str, types: Sequence[str] = ()) -> str:
    """Return the command, in backticks, that grants a relative name. Without `types`, it grants the default ones."""
    words = ["dns-api", "zone", "grant", str(zone), namespace, name]
    if types:
        words += ["--type", ",".join(types)]
    command = f"`{shlex.join(words)}`"
    # A team that asks for one wildcard record would get far more, which the owner must know before running the command.
    return f"{command} (a wildcard grants every name in its place)" if name.startswith("*") else command


def without_granted_name(text: str) -> str:
    """Return a text without the name in its grant commands, so that advice about different names can be compared."""
    return _NAME.sub(r"\1", text)


def merge_grant_advice(texts: Sequence[str]) -> str:
    """Return one text whose commands grant the names of all `texts`, which must differ only in those names."""
    names = dict.fromkeys(match[2] for text in texts for match in _NAME.finditer(text))
    return _NAME.sub(lambda match: match[1] + " ".join(names), texts[0])


def advise_manifest_instead(text: str, zone: ObjectKey) -> str:
    """Reword the advice to grant a name in a Zone that does not exist, where the command would fail."""
    command = rf"with `dns-api zone grant {re.escape(str(zone))} [^`]+`"
    return re.sub(command, "by creating it from a manifest with that grant", text)
