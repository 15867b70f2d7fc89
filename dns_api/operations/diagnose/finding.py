"""The result of every rule and check, which doctor, trace, verify and the console display."""

from __future__ import annotations

from dataclasses import dataclass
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
    """

    status: Status
    message: str
    owner: str = ""
    fix: str = ""
    check: str = ""
    subject: str = ""
    cause: str = ""
    origin: Origin | None = None

    @property
    def sentence(self) -> str:
        owner = f" (owner: {self.owner})" if self.owner else ""
        return f"{self.message}{owner}; {self.fix}" if self.fix else f"{self.message}{owner}"
