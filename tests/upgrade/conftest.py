"""Run the tests that start an installation in a private network namespace.

The manager and `dns-api doctor` query the name servers that the scenario declares, such as 192.168.1.53. On a
developer's network, those addresses can belong to real machines.
"""

import os
import subprocess
import sys

import pytest

from tests.rules.source import ROOT
from tests.support.requirements import require
from tests.upgrade.previous import UNTAGGED_RELEASES, require_commit

pytest.register_assert_rewrite("tests.upgrade.scenario")


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    if "DNS_API_HOST_ADDRESS" in os.environ or not pyfuncitem.get_closest_marker("real_process"):
        return None
    # A skip in the inner run would count as a pass, so check here what the tests need.
    for program in ("ip", "unshare", "named", "nsupdate"):
        require(program)
    for revision in UNTAGGED_RELEASES:
        require_commit(revision)
    command = [sys.executable, "-m", "pytest", "-q", "-m", "", "--timeout=600", pyfuncitem.nodeid]
    subprocess.run([ROOT / "tools/with-netns", *command], cwd=ROOT, check=True)
    return True
