"""Run the pod tests: `python -m tests.pods [--keep] [PYTEST_ARGUMENT...]`.

Builds the images, starts a cluster, runs the tests and removes the cluster. With `--keep`, the cluster stays
and the next run uses it. If KIND_CLUSTER is set, the tests run on that kind cluster instead.
"""

import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import yaml

from bench.external_dns import find_binary
from tests.support.requirements import find_program
from tools import node
from tools.chart import CHART
from tools.conda_tools import download_or_exit
from tools.polling import poll_until
from tools.process import ROOT
from tools.second_node import only_child

FILES: Final = (
    "installation",
    "doctor",
    "alerts",
    "upgrade",
    "faults",
    "cut_off",
    "partitions",
    "node_loss",
    "isolation",
    "boot",
    "access",
    "sidecars",
    "uninstall",
    "lifecycle",
    "self_hosted",
    "one_install",
    "switch",
    "one_pod",
)
"""The test files in the order in which they run. They share one release until `uninstall` removes it."""
TARGETS: Final = ("server", "manager")
OUTPUT: Final = ROOT / "build" / "pods"
SANDBOX_PID: Final = OUTPUT / "sandbox.pid"
BUILD_IMAGES: Final = ROOT / "tools" / "build-images"
WITH_NODE: Final = ROOT / "tools" / "with-node"
PYTEST: Final = (sys.executable, "-m", "pytest", "-v", "-p", "no:cacheprovider", "--timeout=900", "--durations=10")
REQUIRED_PROGRAMS: Final = {"apt-get": "Debian or Ubuntu", "go": "Go, to build cert-manager"}


def main(arguments: list[str]) -> int:
    for signum in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(signum, signal.default_int_handler)
    keep = "--keep" in arguments
    selected = [each for each in arguments if each != "--keep"]
    pytest = list(PYTEST)
    pytest += selected or [f"tests/pods/check_{name}.py" for name in FILES]
    run(ROOT / "tools" / "system-packages", "tests/pods/system-packages.txt")
    download_or_exit([node.PROMETHEUS_PACKAGE], node.PROMETHEUS.parents[1], "The pod tests need it for the alerts.")
    if kind_cluster := os.environ.get("KIND_CLUSTER"):
        return run_on_kind(kind_cluster, pytest)
    return run_on_own_node(pytest, keep=keep)


def run_on_kind(name: str, pytest: Sequence[str]) -> int:
    for target in TARGETS:
        run("docker", "build", f"--target={target}", f"--tag={image_name(target)}", ".")
        run("kind", "load", "docker-image", f"--name={name}", image_name(target))
    with tempfile.TemporaryDirectory() as home:
        run("kind", "export", "kubeconfig", f"--name={name}", f"--kubeconfig={home}/kubeconfig")
        settings = {
            "CAN_ADD_NODE": "",
            "HOME": home,
            "IMAGES": output("docker", "image", "inspect", "--format={{.Id}}", *map(image_name, TARGETS)),
            "NODE_SHELL": f"docker exec -i {name}-control-plane sh",
            "RESTART_KUBELET": "systemctl restart kubelet",
            "STATIC_PODS": "/etc/kubernetes/manifests",
        }
        return run_tests(pytest, settings)


def run_on_own_node(pytest: Sequence[str], *, keep: bool) -> int:
    check_host()
    node.install_programs()
    print("==> external-dns", flush=True)
    find_binary()
    with own_node(keep=keep) as enter:
        settings = {
            "CAN_ADD_NODE": "true",
            "HOME": str(node.STATE),
            "IMAGES": load_images(enter),
            "NODE_SHELL": f"env PATH={node.PROGRAMS}/usr/bin:/usr/sbin:/usr/bin sh",
            "RESTART_KUBELET": f"kill -KILL $(cat {node.KUBELET_PID})",
            "STATIC_PODS": str(node.STATIC_PODS),
        }
        code = run_tests([*enter, *pytest], settings)
        if code != 0:
            subprocess.run([*enter, "cp", "-rL", "/var/log/pods", OUTPUT], check=False)
            print(f"The logs of the node and its pods are in {OUTPUT}.")
        if keep:
            kubectl = [*enter, node.KUBERNETES / "kubectl", f"--kubeconfig={node.STATE}/kubeconfig"]
            print(f"The cluster is still running. To use it: {shlex.join(map(str, kubectl))}")
            print(f"To stop it, run the tests without KEEP, or: kill {SANDBOX_PID.read_text()}")
    if code == 0 and not keep:
        shutil.rmtree(OUTPUT)
    return code


def run_tests(command: Sequence[str], settings: Mapping[str, str]) -> int:
    """Run pytest with the settings that `tests.pods.cluster` reads."""
    environment = os.environ | {f"DNS_API_PODS_{name}": value for name, value in settings.items()}
    return subprocess.run(command, cwd=ROOT, env=environment, check=False).returncode


def check_host() -> None:
    """Exit with an explanation, before the long builds, if the host cannot run a node."""
    if os.geteuid() != 0:
        sys.exit('error: A kubelet needs root. Run: sudo env "PATH=$PATH" make test-pods')
    for program, requirement in REQUIRED_PROGRAMS.items():
        if find_program(program) is None:
            sys.exit(f"error: {program} is not installed. The pod tests need {requirement}, or KIND_CLUSTER.")
    run(WITH_NODE, "true")


@contextmanager
def own_node(*, keep: bool) -> Iterator[list[str]]:
    """Start the cluster unless an earlier run kept it. Yield the prefix that runs a command in its sandbox."""
    sandbox = running_sandbox() or start_sandbox(keep=keep)
    try:
        first_process = only_child(only_child(sandbox))  # tools/with-node starts unshare, which forks.
        yield ["nsenter", f"--target={first_process}", "--mount", "--net", "--pid", "--uts", f"--wdns={ROOT}"]
    finally:
        if not keep:
            os.kill(sandbox, signal.SIGTERM)
            poll_until(lambda: running_sandbox() is None, "the cluster to stop")


def start_sandbox(*, keep: bool) -> int:
    print("==> cluster", flush=True)
    shutil.rmtree(OUTPUT, ignore_errors=True)
    OUTPUT.mkdir(parents=True)
    stop_with_parent = [] if keep else ["setpriv", "--pdeathsig=TERM"]
    command = [*stop_with_parent, str(WITH_NODE), sys.executable, "-m", "tools.node", str(OUTPUT)]
    log = OUTPUT / "node.log"
    with log.open("w") as errors:
        process = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=errors, process_group=0)
    SANDBOX_PID.write_text(str(process.pid))
    assert process.stdout is not None
    if not process.stdout.readline():
        sys.exit(f"{log.read_text()}error: The cluster did not start. Its logs are in {OUTPUT}.")
    return process.pid


def running_sandbox() -> int | None:
    """Return the process ID of tools/with-node, or None if this checkout has no cluster."""
    with suppress(FileNotFoundError, ProcessLookupError):
        pid = int(SANDBOX_PID.read_text())
        if str(WITH_NODE) in Path(f"/proc/{pid}/cmdline").read_text():
            return pid
    return None


def load_images(enter: Sequence[str], targets: Sequence[str] = TARGETS) -> str:
    """Build and import the sandbox image and the images of `targets`. Return a text that changes when they do."""
    # An OCI directory stores the layers that the images share only once.
    script = [
        "pause=$(buildah from localhost/dns-api-server)",
        """buildah config --entrypoint '["sleep", "infinity"]' --cmd '' "$pause" 2>/dev/null""",
        f'buildah commit --quiet --rm --timestamp=0 --disable-compression "$pause" "oci:$1:{node.SANDBOX_IMAGE}"',
        *(
            f'buildah push --quiet --disable-compression localhost/dns-api-{target} "oci:$1:{image_name(target)}"'
            for target in targets
        ),
    ]
    with tempfile.TemporaryDirectory(dir=OUTPUT) as folder:
        run(BUILD_IMAGES, ",".join(TARGETS), "sh", "-ec", "\n".join(script), "sh", folder)
        ctr = node.PROGRAMS / "usr/bin/ctr"
        run(
            *enter,
            "sh",
            "-c",
            'tar -C "$1" -c index.json oci-layout blobs | "$2" -n k8s.io images import -',
            "sh",
            folder,
            ctr,
        )
        return Path(folder, "index.json").read_text()


def image_name(target: str) -> str:
    """Return the full name of the image that the chart uses by default."""
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
    return f"docker.io/library/dns-api-{target}:{version}"


def run(*command: str | Path) -> None:
    subprocess.run(command, cwd=ROOT, check=True)


def output(*command: str) -> str:
    return subprocess.check_output(command, text=True)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        sys.exit(f"error: {Path(error.cmd[0]).name} failed with exit status {error.returncode}.")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
