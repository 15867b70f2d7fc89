"""Building and formatting doctor's findings."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from dns_api.operations.diagnose.finding import Finding, Status, fold_servers
from dns_api.operations.output.table import wrap
from lib.base.text import format_list
from lib.kube.errors import Forbidden, KubeError, NotFound, ResourceNotServed

INSTALL_HINT: Final = (
    "install this version's CRDs (helm show crds CHART | dns-api apply --force -f -) "
    "and then its chart, or restart `dns-api up` with this version"
)


RESULTS: Final = {Status.OK: "ok", Status.WARNING: "warning", Status.PROBLEM: "failed", Status.UNKNOWN: "skipped"}
"""What doctor calls each status. Only a failure causes a non-zero exit code."""
_NEEDS_ACCESS: Final = "NeedsAccess"
_ACCESS_FIX: Final = "ask an administrator of the installation to run this check"
_PROBLEMS: Final = (Status.PROBLEM, Status.WARNING)
_WORST_FIRST: Final = (*_PROBLEMS, Status.UNKNOWN, Status.OK)
_INDENT: Final = 9
_MAX_SKIPPED_SUBJECTS: Final = 3


def ok(check: str, subject: str, message: str) -> Finding:
    return Finding(Status.OK, message, check=check, subject=subject)


def failed(check: str, subject: str, message: str, fix: str) -> Finding:
    return Finding(Status.PROBLEM, message, fix=fix, check=check, subject=subject)


def warning(check: str, subject: str, message: str, fix: str) -> Finding:
    return Finding(Status.WARNING, message, fix=fix, check=check, subject=subject)


def skipped(check: str, subject: str, message: str, fix: str) -> Finding:
    return Finding(Status.UNKNOWN, message, fix=fix, check=check, subject=subject)


def forbidden(check: str, subject: str, error: Forbidden) -> Finding:
    """Skip a check that the user may not run. The API server's message names the missing permission."""
    return Finding(Status.UNKNOWN, error.message, fix=_ACCESS_FIX, check=check, subject=subject, cause=_NEEDS_ACCESS)


def from_api_error(check: str, subject: str, error: KubeError) -> Finding:
    """Convert a failed API request to a finding. Missing permissions skip the check."""
    if isinstance(error, Forbidden):
        return forbidden(check, subject, error)
    if isinstance(error, ResourceNotServed):
        return failed(check, subject, error.message, INSTALL_HINT)
    if isinstance(error, NotFound):
        return failed(check, subject, error.message, "check that the chart is installed: helm list -A")
    return failed(check, subject, error.message, "check the API server's health and logs")


def is_healthy(findings: Iterable[Finding]) -> bool:
    return all(finding.status is not Status.PROBLEM for finding in findings)


def dump_finding(finding: Finding) -> dict[str, str]:
    """Return a finding for `doctor -o json`."""
    return {
        "check": finding.check,
        "subject": finding.subject,
        "result": RESULTS[finding.status],
        "message": finding.message,
        "remedy": finding.fix,
    }


def format_findings(findings: Sequence[Finding], *, show_all: bool = False) -> list[str]:
    """Format the problems with their fixes, worst first, and a summary. Without `show_all`, fold the rest."""
    shown = findings if show_all else _merge_forbidden(fold_servers(filter(_needs_attention, findings)))
    lines: list[str] = []
    for status in _WORST_FIRST:
        lines += _format_group(status, (each for each in shown if each.status is status))
    counts = Counter(each.status for each in findings)
    total = ", ".join(f"{counts[status]} {result}" for status, result in RESULTS.items())
    if show_all:
        return [*lines, "", total]
    return [*lines, *_fold(findings), "", f"{total}; --all lists every check"]


def _needs_attention(finding: Finding) -> bool:
    # A check that was skipped for a reason that the user can remove has a fix.
    return finding.status in _PROBLEMS or bool(finding.fix)


def _merge_forbidden(findings: Sequence[Finding]) -> list[Finding]:
    """Replace the checks that lack permissions with one entry. In the manager's pod, they would bury the problems."""
    others = [each for each in findings if each.cause != _NEEDS_ACCESS]
    checks = dict.fromkeys(each.check for each in findings if each.cause == _NEEDS_ACCESS)
    if not checks:
        return others
    message = "some of these checks need permissions that this user does not have"
    return [*others, skipped(", ".join(checks), "", message, _ACCESS_FIX)]


def _fold(findings: Sequence[Finding]) -> Iterator[str]:
    """Name the quiet checks. One is called OK only if it found no problem, and skipped only if none of it ran."""
    troubled = {each.check for each in findings if each.status in _PROBLEMS}
    passed = {each.check for each in findings if each.status is Status.OK}
    quiet = [each for each in findings if not _needs_attention(each)]
    for status, omitted in ((Status.UNKNOWN, troubled | passed), (Status.OK, troubled)):
        checks = dict.fromkeys(each.check for each in quiet if each.status is status and each.check not in omitted)
        if checks:
            yield from wrap(", ".join(checks), _label(status))


def _label(status: Status) -> str:
    return RESULTS[status].upper().ljust(_INDENT)


def _format_group(result: Status, findings: Iterable[Finding]) -> Iterator[str]:
    """Yield one entry for each distinct message."""
    subjects: dict[tuple[str, str, str], list[str]] = {}
    for each in findings:
        subjects.setdefault((each.check, each.message, each.fix), []).append(each.subject)
    for (check, message, fix), names in subjects.items():
        label, title = _label(result), f"{check} {', '.join(names)}"
        if result is Status.UNKNOWN:
            title = f"{check} {format_list(names, _MAX_SKIPPED_SUBJECTS)}"
        if not fix and result not in _PROBLEMS:
            yield from wrap(f"{title}: {message}", label)
            continue
        yield from wrap(title, label)
        yield from wrap(message, " " * _INDENT)
        yield from wrap(f"Fix: {fix}", " " * _INDENT) if fix else ()
        yield ""
