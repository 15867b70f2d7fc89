"""The one way to skip a test because this machine lacks something, and the summary of those skips.

This module is also a pytest plugin, which skips a test that fails to start a program in FIXES. Call `require` for a
program that is not on PATH or that a shell starts, and use the `requires` marker to skip before an expensive set-up.
`.ci/run` sets DNS_API_REQUIRE_ALL=1, which turns these skips into failures.
"""

import os
import shutil
import sys
from collections import Counter, defaultdict
from collections.abc import Generator, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NoReturn

import pytest

from tools.conda_tools import PACKAGES as PINNED_PROGRAMS

# Report a skip at the caller's line. xdist would merge skipped modules that have the same line and reason.
__tracebackhide__ = True

REQUIRE_ALL: Final = "DNS_API_REQUIRE_ALL"
DEBIAN_PACKAGES: Final = {
    "bind9": ("named", "tsig-keygen"),
    "bind9-dnsutils": ("delv", "dig", "dnstap-read", "nsupdate"),
    "bind9-utils": ("dnssec-keygen", "dnssec-signzone", "dnssec-verify", "named-checkzone", "named-compilezone"),
    "chromium": ("chromium",),
    "curl": ("curl",),
    "git": ("git",),
    "iproute2": ("ip",),
    "jq": ("jq",),
    "knot": ("keymgr", "knotd"),
    "knot-dnsutils": ("kdig",),
    "mount": ("mount",),
    "nsd": ("nsd",),
    "openssl": ("openssl",),
    "pdns-server": ("pdns_server",),
    "prometheus": ("promtool",),
    "systemd": ("systemd-analyze",),
    "unbound": ("unbound",),
    "util-linux": ("nsenter", "unshare"),
}
FIXES: Final = {
    **{name: f"Install the Debian package {package}." for package, names in DEBIAN_PACKAGES.items() for name in names},
    **dict.fromkeys(PINNED_PROGRAMS, "Run `make tools`, which needs conda-forge, or set DNS_API_TOOLS."),
    "cargo": "Install Rust.",
    "go": "Install Go.",
}
"""How to get each program that a test can require."""

_PREFIX: Final = "Missing "
_SEPARATOR: Final = ". "


def find_program(program: str) -> Path | None:
    """Return the path of a program, or None."""
    folders = [str(Path(sys.executable).parent)]
    # The tests expect the output of the pinned kubectl and Helm, so those on PATH do not count.
    if program not in PINNED_PROGRAMS:
        folders += [*os.get_exec_path(), "/usr/local/sbin", "/usr/sbin", "/sbin"]  # Only root has sbin on PATH.
    found = shutil.which(program, path=os.pathsep.join(folders))
    return Path(found) if found else None


def require(program: str) -> Path:
    """Return the path of a program in FIXES, or skip the test."""
    fix = FIXES[program]
    return find_program(program) or skip_missing(program, fix)


def require_native() -> None:
    """Skip unless the Rust extension is built and up to date."""
    from server.plane.factory import has_native  # Imports the name server, which most tests do not need.

    if not has_native():
        skip_missing("the Rust extension", "Install Rust and a C linker.")


def require_data(name: str) -> Path:
    """Return a file or folder of another project from DNS_API_DATA, or skip the test.

    No package has these files, so CI can run without the variable. Once it is set, CI needs all of them.
    """
    folder = os.environ.get("DNS_API_DATA", "")
    path = Path(folder, name)
    if not folder or not path.exists():
        skip_missing(name, "Set DNS_API_DATA to a directory with the files of other projects.", is_optional=not folder)
    return path


def skip_missing(what: str, fix: str, *, is_optional: bool = False) -> NoReturn:
    """Skip the test, or the module that is being imported. In CI, fail instead.

    Args:
        what: A noun, such as "the Rust extension".
        fix: A sentence that says how to get it.
        is_optional: Skip in CI too, because no set-up can provide it.
    """
    message = f"{_PREFIX}{what}{_SEPARATOR}{fix}"
    if os.environ.get(REQUIRE_ALL) and not is_optional:
        pytest.fail(f"{message} With {REQUIRE_ALL}, this is a failure.", pytrace=False)
    pytest.skip(message, allow_module_level=True)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    for marker in item.iter_markers("requires"):
        for program in marker.args:
            require(program)
    with _skip_if_not_installed():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    with _skip_if_not_installed():
        return (yield)


@contextmanager
def _skip_if_not_installed() -> Iterator[None]:
    """Treat the failure to start a known program like a call of `require`, so that no test has to remember one."""
    try:
        yield
    except (FileNotFoundError, BaseExceptionGroup) as error:
        for program in _missing_files(error) & FIXES.keys():
            require(program)
        raise


def _missing_files(error: BaseException) -> set[str]:
    if isinstance(error, BaseExceptionGroup):
        return {name for each in error.exceptions for name in _missing_files(each)}
    return {Path(str(error.filename)).name} if isinstance(error, FileNotFoundError) else set()


@pytest.hookimpl(wrapper=True, tryfirst=True)  # After all other sections, and just before pytest's last line.
def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> Generator[None]:
    """Say how many tests were skipped because something is missing, and how to get it."""
    yield
    skipped: dict[str, list[pytest.TestReport]] = defaultdict(list)
    missing: dict[str, set[str]] = defaultdict(set)
    for report in terminalreporter.stats.get("skipped", []):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if reason.startswith(_PREFIX):
            what, _, fix = reason.removeprefix(_PREFIX).partition(_SEPARATOR)
            skipped[fix].append(report)
            missing[fix].add(what)
    if not skipped:
        return
    total = _format_count([report for reports in skipped.values() for report in reports])
    terminalreporter.section(f"skipped {total} for lack of a program or data", yellow=True)
    for fix, reports in sorted(skipped.items()):
        terminalreporter.write_line(f"{fix} Missing for {_format_count(reports)}: {', '.join(sorted(missing[fix]))}")


def _format_count(reports: Sequence[pytest.TestReport | pytest.CollectReport]) -> str:
    """Count modules separately, because the tests of a module that cannot be imported are unknown."""
    counts = Counter("whole module" if isinstance(each, pytest.CollectReport) else "test" for each in reports)
    return " and ".join(f"{count} {noun}{'' if count == 1 else 's'}" for noun, count in sorted(counts.items()))
