"""Run the test suites on a real control plane: `python -m tests.cluster [--short | PYTEST_ARGS...]`.

Uses the binaries from `make tools`, or those in DNS_API_KUBE_PROGRAMS. Without arguments, runs every suite and
then checks the audit logs against the chart's RBAC rules. `--short` runs only the API behaviour, condition reason
and provider lifecycle tests.
"""

import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from tools.control_plane import binary_dir as configured_programs
from tools.control_plane import run_control_plane
from tools.process import ROOT

STANDALONE: Final = (
    *sorted(
        str(path.relative_to(ROOT))
        for name in ("apiserver", "store")
        for path in (ROOT / "tests/dns_api/standalone" / name).rglob("test_*.py")
    ),
    "tests/dns_api/standalone/test_differential.py",
    "tests/dns_api/standalone/test_helm.py",
    *sorted(str(path.relative_to(ROOT)) for path in (ROOT / "tests/dns_api/standalone").glob("test_kubectl_*.py")),
)
COLLECTOR: Final = "tests/dns_api/standalone/apiserver/cleanup/test_garbage_collector.py"
"""Takes minutes, because kube-controller-manager discovers new kinds only every 30 seconds."""
FUZZ: Final = "tests/dns_api/standalone/apiserver/test_robustness.py"
"""Sends random requests, to which kube-apiserver's responses vary."""
LARGE_DELETION: Final = "tests/product/test_deletion.py::test_multipart_zone_shrinks_and_grows"
"""Makes kube-apiserver store hundreds of objects of 40 KB. Beside other control planes, that outlasts the test's wait."""
PARALLEL: Final = ("-n", "2", "--dist", "loadfile")
SERIAL: Final = ("-p", "no:xdist")
"""For tests that share one API server. kubectl reports errors if another test deletes a CRD at the same time."""
LONG: Final = ("-m", "(slow or not slow) and not endurance")
USUAL: Final = ("-m", "(not slow or cluster) and not endurance")
SUITES: Final[Mapping[str, tuple[str, ...]]] = {
    "behaviour of the API": (*SERIAL, *LONG, *STANDALONE, "tests/helm/test_install.py"),
    "contract, hosted, Route 53, Cloudflare": (
        *PARALLEL,
        *USUAL,
        "tests/product",
        "--ignore=tests/product/availability",
        "--ignore=tests/product/test_restore.py",
        f"--deselect={LARGE_DELETION}",
        "tests/controllers/providers/route53/test_kubectl.py",
        "tests/controllers/providers/cloudflare/test_kubectl.py",
        "tests/cluster/test_cloud_account.py",
        "tests/cluster/test_controller_objects.py",
        "tests/cluster/test_lifecycle.py",
        "tests/cluster/test_doctor.py",
        "tests/cluster/test_existing_zones.py",
        "tests/cluster/test_gateway_move.py",
        "tests/cluster/test_moves.py",
        "tests/cluster/test_name_server.py",
        "tests/cluster/test_nodes.py",
        "tests/cluster/test_port_upgrades.py",
        "tests/cluster/test_prune.py",
        "tests/cluster/test_refused_upgrades.py",
        "tests/cluster/test_release.py",
        "tests/cluster/test_selectors.py",
        "tests/cluster/test_stored_chart.py",
        "tests/cluster/test_sync.py",
        "tests/cluster/test_user_roles.py",
        "tests/cluster/test_zone_edits.py",
        "tests/cluster/test_console_proxy.py",
        "tests/dns_api/cli/console/test_browser_providers.py",
    ),
    "external zones and endpoints": (
        *PARALLEL,
        *LONG,
        "tests/controllers/providers/external",
        "tests/controllers/apps",
    ),
    "availability": (*PARALLEL, *LONG, "tests/product/availability", "tests/cluster/test_admission_down.py"),
    "backup and restore": (*SERIAL, *LONG, "tests/product/test_restore.py", "tests/cluster/test_restore_providers.py"),
    "upgrade": (*SERIAL, *LONG, "tests/upgrade/test_cluster.py"),
    "provider in another process": (*SERIAL, *LONG, "tests/conformance/test_provider_process.py"),
    "tenant isolation": (*SERIAL, "tests/cluster/test_isolation.py"),
    "idle writes": (*SERIAL, *LONG, "-s", "tests/cluster/test_idle_writes.py"),
}
RBAC: Final = (*SERIAL, "tests/cluster/test_rbac.py")
SHORT: Final[Mapping[str, tuple[str, ...]]] = {
    "behaviour of the API": (*SERIAL, *USUAL, *(each for each in STANDALONE if each not in (COLLECTOR, FUZZ))),
    "contract and lifecycle": (
        *PARALLEL,
        *USUAL,
        "tests/product/contract/test_reasons.py",
        "tests/cluster/test_lifecycle.py",
    ),
}
SHORT_RBAC: Final = (*RBAC, "-k", "every_request_is_authorized")
EXIT_INTERRUPTED: Final = 128 + signal.SIGINT

_interrupted = threading.Event()


def main() -> int:
    """Run the suites. A missing control plane is a failure."""
    programs = configured_programs() or Path(sys.prefix) / "bin"
    for name in ("etcd", "kube-apiserver", "kube-controller-manager"):
        if not (programs / name).is_file():
            print(f"error: {programs / name} does not exist. Run `make tools`.", file=sys.stderr)
            return 1
    if "DNS_API_HOST_ADDRESS" not in os.environ:
        os.execv(ROOT / "tools" / "with-netns", ["with-netns", sys.executable, "-m", "tests.cluster", *sys.argv[1:]])
    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signum, lambda *_: _interrupted.set())
    code = _run(programs, sys.argv[1:])
    return EXIT_INTERRUPTED if _interrupted.is_set() else code


def _run(programs: Path, arguments: list[str]) -> int:
    with tempfile.TemporaryDirectory(prefix="dns-api-audit-") as audit:
        environment = os.environ | {"DNS_API_KUBE_PROGRAMS": str(programs), "DNS_API_KUBE_AUDIT": audit}
        is_short = arguments == ["--short"]
        if arguments and not is_short:
            return _pytest("selected tests", arguments, environment, programs)
        suites, rbac = (SHORT, SHORT_RBAC) if is_short else (SUITES, RBAC)
        # The serial suites mostly wait, so a full run overlaps them with the others.
        with ThreadPoolExecutor(1) as first, ThreadPoolExecutor(1) as second:
            runs = [
                (first if is_short or "-n" in args else second).submit(_pytest, name, args, environment, programs)
                for name, args in suites.items()
            ]
        codes = [each.result() for each in runs]
        if not is_short:
            codes.append(_pytest("large deletion", (*SERIAL, *LONG, LARGE_DELETION), environment, programs))
        audit_environment = environment | {"DNS_API_KUBE_AUDIT_OF_ALL": audit}
        codes.append(_pytest("RBAC", rbac, audit_environment, programs))
    return int(any(codes))  # A run that a signal killed has a negative code.


def _pytest(name: str, args: Sequence[str], environment: Mapping[str, str], programs: Path) -> int:
    if _interrupted.is_set():
        return EXIT_INTERRUPTED
    began = time.monotonic()
    print(f"==> {name}", flush=True)
    with ExitStack() as stack:
        own = dict(environment)
        if any(each.startswith(("tests/dns_api/standalone", "tests/helm")) for each in args):
            state = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="dns-api-kube-")))
            plane = stack.enter_context(run_control_plane(programs, state))
            own |= {"DNS_API_KUBE_URL": plane.url, "DNS_API_KUBE_TOKEN": plane.token}
            own["KUBE_TARGET"] = str(plane.kubeconfig)
        command = [sys.executable, "-m", "pytest", "-q", "--timeout", "600", *args]
        code = _run_with_prefix(command, own, f"[{name}] ")
    print(f"==> {name}: {'passed' if code == 0 else 'FAILED'} after {time.monotonic() - began:.0f} s", flush=True)
    return code


def _run_with_prefix(command: Sequence[str], environment: Mapping[str, str], prefix: str) -> int:
    """Run a command in its own session, so that it receives exactly one SIGINT and can finish its teardown."""
    with (
        subprocess.Popen(
            command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True, start_new_session=True
        ) as process,
        ThreadPoolExecutor(1) as reader,
    ):
        reader.submit(_print_lines, process.stdout or (), prefix)
        while process.poll() is None:
            if _interrupted.wait(0.1):
                process.send_signal(signal.SIGINT)
                process.wait()
    return process.returncode


def _print_lines(lines: Iterable[str], prefix: str) -> None:
    for line in lines:
        print(prefix + line, end="", flush=True)


if __name__ == "__main__":
    sys.exit(main())
