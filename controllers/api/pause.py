"""The pause of the controllers during a restore, as the managers' Lease records it.

A restore first holds the Lease for a few seconds at a time, so the pause ends by itself if the command is killed. Just
before its first write, the restore extends the Lease indefinitely, because the controllers must not act on half of a
backup. `dns_api/operations/backup/pause.py` writes these states. The manager, doctor, the lists and the console report them.
"""

from dataclasses import dataclass
from typing import Final, override

from controllers.api.group import GROUP, RESTORE_HOLDER
from lib.kube.objects import ReadOnlyManifest

LEASE_NAME: Final = "dns-api-manager"
BRIEF_PAUSE_S: Final = 15
LASTING_PAUSE_S: Final = 2**31 - 1
COMMAND_ANNOTATION: Final = f"{GROUP}/restore-command"
"""On the Lease, the command line that repeats the restore."""


@dataclass(frozen=True, slots=True)
class LastingPause:
    """The pause of a restore that has begun to write. `command` is empty if it is unknown."""

    namespace: str
    command: str = ""

    @property
    def problem(self) -> str:
        return "an unfinished restore has paused the controllers, so no zone takes changes"

    @property
    def fix(self) -> str:
        finish = f"finish it with `{self.command}`" if self.command else "run it again"
        resume = f"dns-api delete lease {LEASE_NAME} -n {self.namespace}"
        return (
            f"unless the restore is still running, {finish}; to resume with what it has written so far, run `{resume}`"
        )

    @override
    def __str__(self) -> str:
        return f"{self.problem}; {self.fix}"


def find_lasting_pause(lease: ReadOnlyManifest) -> LastingPause | None:
    """Return the pause that a Lease records, unless it ends by itself."""
    spec = lease.get("spec") or {}
    if (spec.get("holderIdentity"), spec.get("leaseDurationSeconds")) != (RESTORE_HOLDER, LASTING_PAUSE_S):
        return None
    command = (lease["metadata"].get("annotations") or {}).get(COMMAND_ANNOTATION, "")
    return LastingPause(lease["metadata"]["namespace"], command if command.isprintable() else "")
