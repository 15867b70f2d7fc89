"""The result of a check that has failed."""

from dataclasses import dataclass

from tests.simulator.generated.model import Record, Zone


@dataclass(frozen=True, slots=True)
class Finding:
    """A broken promise.

    Attributes:
        subject: What it is about. After a finding, a run no longer checks that.
        kind: The kind of the probe, or the command.
    """

    promise: str
    subject: str
    message: str
    zones: tuple[Zone, ...] = ()
    kind: str = ""
    record: Record | None = None

    def __str__(self) -> str:
        return f"{self.promise}: {self.subject}: {self.message}"
