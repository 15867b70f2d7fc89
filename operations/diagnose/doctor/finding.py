"""Health check results and their formatting."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import Final

import yaml

from kube.errors import Forbidden, KubeError, NotFound, ResourceNotServed
from kube.text import format_list
from operations.output.table import wrap

INSTALL_HINT: Final = (
    "install this version's CRDs (helm show crds CHART | dns-api apply --force -f -) "
    "and then its chart, or restart `dns-api up` with this version"
)


class CheckResult(StrEnum):
    """The outcome of a check. Only FAILED causes a non-zero exit code."""

    OK = "ok"
    WARNING = "warning"
    FAILED = "failed"
    SKIPPED = "skipped"


_PROBLEMS: Final = (CheckResult.FAILED, CheckResult.WARNING)
_WORST_FIRST: Final = (*_PROBLEMS, CheckResult.SKIPPED, CheckResult.OK)
_INDENT: Final = 9
_MAX_SKIPPED_SUBJECTS: Final = 3


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of one check on one object. `remedy` is the suggested fix, if any."""

    check: str
    subject: str
    result: CheckResult
    message: str
    remedy: str = ""

    def dump(self) -> dict[str, str]:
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
    """Convert a failed API request to a finding. Missing permissions skip the check."""
    if isinstance(error, Forbidden):
        return skipped(check, subject, error.message, "rerun as a user with read access")
    if isinstance(error, ResourceNotServed):
        return failed(check, subject, error.message, INSTALL_HINT)
    if isinstance(error, NotFound):
        return failed(check, subject, error.message, "check that the chart is installed: helm list -A")
    return failed(check, subject, error.message, "check the API server's health and logs")


@cache
def read_runbook_file() -> dict[str, dict[str, str]]:
    """Return the entries by reason. Their `guide` is Markdown, and only for the documentation."""
    return dict(yaml.safe_load(Path(__file__).with_name("runbooks.yaml").read_text(encoding="utf-8")))


@cache
def load_runbook() -> dict[str, tuple[str, str]]:
    """Return the meaning and recommended action for each documented reason."""
    return {reason: (entry["meaning"], entry["action"]) for reason, entry in read_runbook_file().items()}


def is_healthy(findings: Iterable[Finding]) -> bool:
    return all(finding.result is not CheckResult.FAILED for finding in findings)


def format_findings(findings: Sequence[Finding], *, show_all: bool = False) -> list[str]:
    """Format the problems with their fixes, worst first, and a summary. Without `show_all`, fold the rest."""
    by_result = {result: [each for each in findings if each.result is result] for result in _WORST_FIRST}
    lines, folded = list[str](), list[str]()
    # A check is called OK only if it found no problem, and skipped only if none of it ran.
    troubled = {each.check for each in findings if each.result in _PROBLEMS}
    passed = {each.check for each in by_result[CheckResult.OK]}
    for result, found in by_result.items():
        # A check that was skipped for a reason that the user can remove has a remedy.
        shown = [each for each in found if show_all or each.remedy or result in _PROBLEMS]
        lines += _format_group(result, shown)
        omitted = troubled | passed if result is CheckResult.SKIPPED else troubled
        hidden = dict.fromkeys(each.check for each in found if each not in shown)
        if checks := [each for each in hidden if each not in omitted]:
            folded += wrap(", ".join(checks), result.value.upper().ljust(_INDENT))
    total = ", ".join(f"{len(by_result[result])} {result.value}" for result in CheckResult)
    return [*lines, *folded, "", total if show_all else f"{total}; --all lists every check"]


def _format_group(result: CheckResult, findings: Iterable[Finding]) -> Iterator[str]:
    """Yield one entry for each distinct message."""
    subjects: dict[tuple[str, str, str], list[str]] = {}
    for each in findings:
        subjects.setdefault((each.check, each.message, each.remedy), []).append(each.subject)
    for (check, message, remedy), names in subjects.items():
        label, title = result.value.upper().ljust(_INDENT), f"{check} {', '.join(names)}"
        if result is CheckResult.SKIPPED:
            title = f"{check} {format_list(names, _MAX_SKIPPED_SUBJECTS)}"
        if not remedy and result not in _PROBLEMS:
            yield from wrap(f"{title}: {message}", label)
            continue
        yield from wrap(title, label)
        yield from wrap(message, " " * _INDENT)
        yield from wrap(f"Fix: {remedy}", " " * _INDENT) if remedy else ()
        yield ""
