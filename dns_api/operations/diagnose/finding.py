"""The result of every rule and check, which doctor, trace, verify and the console display."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto


class Status(StrEnum):
    """What a finding means for clients."""

    OK = "ok"
    NOTE = "note"
    UNKNOWN = "unknown"
    WARNING = "warning"
    PROBLEM = "problem"


class Origin(Enum):
    """The location of a fault. Doctor checks the installation, so it rates faults by location. Trace does not."""

    INSTALLATION = auto()  # A registered name server is at fault, even if no client notices.
    OUTSIDE = auto()  # A registrar, another operator or this machine's network can be at fault.


@dataclass(frozen=True, slots=True)
class Finding:
    """One statement about one subject.

    Attributes:
        owner: Who can change it.
        fix: How to change it, with commands in backticks. A repair comes before a deletion.
        check: The heading under which doctor lists it.
        subject: The object, zone or server that it is about.
        cause: A word for the kind of fault. Code compares this, and never the message.
        server: The name server that the message is about, as the message spells it.
    """

    status: Status
    message: str
    owner: str = ""
    fix: str = ""
    check: str = ""
    subject: str = ""
    cause: str = ""
    origin: Origin | None = None
    server: str = ""

    @property
    def sentence(self) -> str:
        owner = f" (owner: {self.owner})" if self.owner else ""
        return f"{self.message}{owner}; {self.fix}" if self.fix else f"{self.message}{owner}"


def fold_servers(findings: Iterable[Finding]) -> list[Finding]:
    """Join the faults that differ only in their name server, so that people read that paragraph once."""
    groups: dict[object, list[Finding]] = {}
    for index, each in enumerate(findings):
        key: object = index
        if each.server and each.status is not Status.OK:
            advice = [text.replace(_host_of(each), "") for text in each.fix.split("`")[::2]]
            key = each.status, each.check, each.owner, each.message.replace(each.server, ""), *advice
        groups.setdefault(key, []).append(each)
    return [group[0] if len(group) == 1 else _join(group) for group in groups.values()]


def _host_of(finding: Finding) -> str:
    return finding.server.partition(" ")[0]


def _join(group: Sequence[Finding]) -> Finding:
    first, servers = group[0], " and ".join(each.server for each in group)
    parts = []
    for index, texts in enumerate(zip(*(each.fix.split("`") for each in group), strict=True)):
        is_command = index % 2 == 1
        parts.append("` and `".join(dict.fromkeys(texts)) if is_command else texts[0].replace(_host_of(first), "each"))
    message = first.message.replace(first.server, f"each of {servers}", 1)
    return replace(first, message=message, fix="`".join(parts), subject=", ".join(each.subject for each in group))
