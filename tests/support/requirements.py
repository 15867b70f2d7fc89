"""The one way to skip a test because this machine lacks something, and the summary of those skips.

Call `require` where a program is started, so that every test that gets there is covered. `.ci/run` sets
DNS_API_REQUIRE_ALL=1, which turns these skips into failures. This module is also a pytest plugin.
"""

from __future__ import annotations

import os
import shutil
import sys
from collections import Counter, defaultdict
from collections.abc import Generator
from pathlib import Path
from typing import Final, NoReturn

import pytest

REQUIRE_ALL: Final = "DNS_API_REQUIRE_ALL"
DEBIAN_PACKAGES: Final = {
    "bind9": ("named", "tsig-keygen"),
    "bind9-dnsutils": ("delv", "dig", "dnstap-read", "nsupdate"),
    "bind9-utils": ("dnssec-keygen", "dnssec-signzone", "dnssec-verify", "named-checkzone"),
    "chromium": ("chromium",),
    "curl": ("curl",),
    "git": ("git",),
    "iproute2": ("ip",),
    "knot": ("knotd",),
    "knot-dnsutils": ("kdig",),
    "mount": ("mount",),
    "nsd": ("nsd",),
    "openssl": ("openssl",),
    "pdns-server": ("pdns_server",),
    "systemd": ("systemd-analyze",),
    "unbound": ("unbound",),
    "util-linux": ("nsenter", "unshare"),
}
FIXES: Final = {
    **{name: f"Install the Debian package {package}." for package, names in DEBIAN_PACKAGES.items() for name in names},
    **dict.fromkeys(
        ("etcd", "helm", "kube-apiserver", "kube-controller-manager", "kubectl"),
        "Run `make tools`, which needs conda-forge, or set DNS_API_TOOLS.",
    ),
    "cargo": "Install Rust.",
    "go": "Install Go.",
}
"""How to get each program that a test can require."""

_PREFIX: Final = "Missing "
_SEPARATOR: Final = ". "


def find_program(program: str) -> Path | None:
    """Return the path of a program, or None. The pinned binaries beside the interpreter come first."""
    # Name servers are in sbin, which only root has on PATH.
    folders = [str(Path(sys.executable).parent), *os.get_exec_path(), "/usr/local/sbin", "/usr/sbin", "/sbin"]
    found = shutil.which(program, path=os.pathsep.join(folders))
    return Path(found) if found else None


def require(program: str) -> Path:
    """Return the path of a program in FIXES, or skip the test."""
    fix = FIXES[program]
    return find_program(program) or skip_missing(program, fix)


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


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers("requires"):
        for program in marker.args:
            require(program)


@pytest.hookimpl(wrapper=True, tryfirst=True)  # After all other sections, and just before pytest's last line.
def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> Generator[None]:
    """Say how many tests were skipped because something is missing, and how to get it."""
    yield
    counts: Counter[str] = Counter()
    missing: dict[str, set[str]] = defaultdict(set)
    for report in terminalreporter.stats.get("skipped", []):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if reason.startswith(_PREFIX):
            what, _, fix = reason.removeprefix(_PREFIX).partition(_SEPARATOR)
            counts[fix] += 1
            missing[fix].add(what)
    if not counts:
        return
    terminalreporter.section(f"{counts.total()} skipped because something is missing", yellow=True)
    for fix, count in counts.most_common():
        terminalreporter.write_line(f"{count:5}  {', '.join(sorted(missing[fix]))}: {fix}")
