"""What an examination brings: findings, each with what to do about it, and how they are shown.

Pure. Never asks anybody.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import Final

from cli.table import TableWriter
from kube.errors import Forbidden, KubeError, NotFound, ResourceNotServed

INSTALL_HINT: Final = (
    "install the chart of this version, its definitions first (helm show crds CHART | kubectl apply --server-side --force-conflicts "
    "-f -), or start `dns-api up` of this version"
)


class CheckResult(StrEnum):
    """How something stands; only FAILED makes the command end with 1."""

    OK = "ok"
    WARNING = "warning"
    FAILED = "failed"
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class Finding:
    """One thing that was looked at. `remedy` is what to do, empty for what is well."""

    check: str
    subject: str
    result: CheckResult
    message: str
    remedy: str = ""

    def dump(self) -> dict[str, str]:
        """Return the finding as JSON has it."""
        return {name: str(value) for name, value in asdict(self).items()}


def ok(check: str, subject: str, message: str) -> Finding:
    return Finding(check, subject, CheckResult.OK, message)


def failed(check: str, subject: str, message: str, remedy: str) -> Finding:
    return Finding(check, subject, CheckResult.FAILED, message, remedy)


def warning(check: str, subject: str, message: str, remedy: str) -> Finding:
    return Finding(check, subject, CheckResult.WARNING, message, remedy)


def skipped(check: str, subject: str, message: str, remedy: str) -> Finding:
    return Finding(check, subject, CheckResult.SKIPPED, message, remedy)


def from_api_error(check: str, subject: str, error: KubeError) -> Finding:
    """Return what comes of a part that the API did not answer, or not to these credentials."""
    if isinstance(error, Forbidden):
        return skipped(check, subject, error.message, "run it as somebody who may read that: kubectl auth can-i --list")
    if isinstance(error, ResourceNotServed):
        return failed(check, subject, error.message, INSTALL_HINT)
    if isinstance(error, NotFound):
        return failed(check, subject, error.message, "see that the chart is installed there: helm list -A")
    return failed(check, subject, error.message, "see that the API answers: kubectl get --raw /readyz?verbose")


def is_healthy(findings: Iterable[Finding]) -> bool:
    """Say whether nothing has failed."""
    return all(finding.result is not CheckResult.FAILED for finding in findings)


def format_findings(findings: Sequence[Finding]) -> list[str]:
    """Return the table, then what to do about each thing that is not well, then a sum."""
    rows = [(finding.result.value.upper(), finding.check, finding.subject, finding.message) for finding in findings]
    displayed = TableWriter().format_rows([("RESULT", "CHECK", "SUBJECT", "FOUND"), *rows])
    remedies = [
        f"{finding.result.value}: {finding.check} {finding.subject}\n  {finding.remedy}"
        for finding in findings
        if finding.remedy
    ]
    counts = Counter(finding.result for finding in findings)
    total = ", ".join(f"{counts[result]} {result.value}" for result in CheckResult)
    return [*displayed, *([""] if remedies else []), *remedies, "", total]
