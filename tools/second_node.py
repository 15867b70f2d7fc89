"""A second node for the cluster of `tools/node.py`: a sandbox inside the first one, joined to it by one link."""

import os
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tools import node
from tools.control_plane import HOST
from tools.polling import poll_until
from tools.process import ROOT

NAME: Final = "second"
"""The name of the node, and of the first node's end of the link."""
ADDRESS: Final = "10.255.255.2"
POD_NETWORK: Final = "10.244.1.0/24"

# The tests enter the first sandbox from outside, so they are not yet in its cgroups.
_ENTER_CGROUPS: Final = """
[ -e /sys/fs/cgroup/cgroup.controllers ] || for each in /sys/fs/cgroup/*/cgroup.procs; do echo $$ >"$each"; done
exec nsenter --target=1 --cgroup setpriv --pdeathsig=TERM "$@"
"""


@contextmanager
def running(logs: Path) -> Iterator[None]:
    """Run the node, with the images of the first. At the end of the block it stops as in a power cut.

    Call this in the first node's sandbox. The Node object stays.
    """
    logs.mkdir(exist_ok=True)
    kubeconfig = (node.STATE / "kubeconfig").read_text().replace(f"//{HOST}:", f"//{node.ADDRESS}:")
    environment = os.environ | {"NODE_NAME": NAME, "NODE_ADDRESS": ADDRESS, "NODE_KUBECONFIG": kubeconfig}
    sandbox = [str(ROOT / "tools" / "with-node"), sys.executable, "-m", "tools.second_node", str(logs)]
    command = ["sh", "-ec", _ENTER_CGROUPS, "sh", *sandbox]
    with subprocess.Popen(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            assert process.stdout.readline(), f"The second node did not start. Its logs are in {logs}."
            first_process = only_child(only_child(process.pid))
            _connect(first_process)
            _copy_images(first_process)
            yield
            _run(f"nsenter --target={first_process} --mount cp -rL /var/log/pods {shlex.quote(str(logs))} || true")
        finally:
            # Otherwise, the kernel would close the connections of the dying processes in good order.
            _run(f"ip link delete {NAME} || true")
            process.terminate()


def only_child(pid: int) -> int:
    return int(subprocess.check_output(["pgrep", f"--parent={pid}"]))


def _connect(pid: int) -> None:
    _run(f"""
        ip link add {NAME} type veth peer name uplink netns {pid}
        ip link set {NAME} up
        ip route add {ADDRESS} dev {NAME} src {node.ADDRESS}
        ip route add {POD_NETWORK} via {ADDRESS} dev {NAME} src {node.ADDRESS} onlink
        nsenter --target={pid} --net ip link set uplink up
        nsenter --target={pid} --net ip route replace default via {node.ADDRESS} dev uplink src {ADDRESS} onlink
    """)


def _copy_images(pid: int) -> None:
    ctr = f"{shlex.quote(str(node.PROGRAMS / 'usr/bin/ctr'))} -n k8s.io"
    names = f"$({ctr} images list --quiet | grep -v sha256:)"
    _run(f"{ctr} images export - {names} | nsenter --target={pid} --mount {ctr} images import - >/dev/null")


def _run(script: str) -> None:
    subprocess.run(["sh", "-ec", script], env=os.environ | {"PATH": f"{os.environ['PATH']}:/usr/sbin"}, check=True)


def main(logs: Path) -> None:
    node.prepare_node()
    kubeconfig = node.STATE / "kubeconfig"
    kubeconfig.write_text(os.environ.pop("NODE_KUBECONFIG"))
    node.start_containerd(logs, POD_NETWORK)
    poll_until(Path(node.SOCKET).exists, "containerd to start", node.START_TIMEOUT_S)
    print("started", flush=True)
    poll_until(lambda: "uplink" in Path("/proc/net/route").read_text(), "the link", node.START_TIMEOUT_S)
    node.start_kubelet(logs, kubeconfig, ADDRESS)
    signal.pause()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
