"""Run a one-node Kubernetes cluster with cert-manager: `tools/with-node python -m tools.node LOG_DIRECTORY`.

Prints a line when the cluster is ready, and runs until it is killed. Call `install_programs` first, because the sandbox
has no network access. `tools/second_node.py` adds another node.
"""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.error
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, override

import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
from cachetools import TTLCache

from tools.conda_tools import PREFIX, download_or_exit
from tools.control_plane import HOST, ControlPlane
from tools.polling import poll_until
from tools.process import ROOT, ManagedProcess

KUBERNETES: Final = PREFIX / "bin"
PROGRAMS: Final = PREFIX / "node"
DEBIAN_PACKAGES: Final = ("containerd", "runc", "containernetworking-plugins")
"""Unpacked instead of installed, because they would start a service and conflict with Docker's packages."""
COREDNS_PACKAGE: Final = "coredns==1.8.4"
COREDNS: Final = PROGRAMS / "coredns" / "bin" / "coredns"
PROMETHEUS_PACKAGE: Final = "prometheus==2.34.0"
"""Debian's build cannot discover targets in Kubernetes."""
PROMETHEUS: Final = PREFIX / "prometheus" / "bin" / "prometheus"
CERT_MANAGER_SOURCE: Final = ROOT / "tools" / "cert-manager"

# These paths exist only in the sandbox.
STATE: Final = Path("/var/lib/node")
STATIC_PODS: Final = STATE / "manifests"
KUBELET_PID: Final = STATE / "kubelet.pid"
SOCKET: Final = "/run/containerd/containerd.sock"
_SERVICE_TTL_S: Final = 5
_MAX_CACHED_SERVICES: Final = 256

ADDRESS: Final = "10.255.255.1"
"""The node's address, which tools/with-node assigns."""
API_SERVICE_ADDRESS: Final = "10.0.0.1"
CLUSTER_DNS_ADDRESS: Final = "10.255.255.53"
POD_NETWORK: Final = "10.244.0.0/24"
ALL_POD_NETWORKS: Final = "10.244.0.0/16"
SANDBOX_IMAGE: Final = "localhost/pause:latest"
START_TIMEOUT_S: Final = 300.0

CONTAINERD_CONFIG: Final = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{SANDBOX_IMAGE}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{ bin_dir = "{PROGRAMS}/usr/lib/cni", conf_dir = "{STATE}/cni" }}
"""
KUBELET_CONFIG: Final = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "cgroupDriver": "cgroupfs",
    "clusterDNS": [CLUSTER_DNS_ADDRESS],
    "clusterDomain": "cluster.local",
    "containerRuntimeEndpoint": f"unix://{SOCKET}",
    "evictionHard": {"memory.available": "100Mi"},
    "failSwapOn": False,
    "imageGCHighThresholdPercent": 100,  # There is no registry to pull a collected image from.
    "oomScoreAdj": 0,
    "protectKernelDefaults": True,
    "resolvConf": "",
    "staticPodPath": str(STATIC_PODS),
    "volumePluginDir": f"{STATE}/volume-plugins",
}
PROXY_ARGS: Final = (
    f"--cluster-cidr={ALL_POD_NETWORKS}",
    # Zero leaves the host's settings as they are.
    "--conntrack-max-per-core=0",
    "--conntrack-tcp-timeout-established=0",
    "--conntrack-tcp-timeout-close-wait=0",
    "--oom-score-adj=0",
)


def install_programs() -> None:
    """Download the container runtime and CoreDNS, and build cert-manager, unless they are up to date."""
    if not (PROGRAMS / "usr").exists():
        print(f"==> {', '.join(DEBIAN_PACKAGES)}", flush=True)
        PROGRAMS.mkdir(exist_ok=True)
        subprocess.run(["apt-get", "update", "-qq"], check=True)
        with tempfile.TemporaryDirectory(dir=PROGRAMS) as folder:
            subprocess.run(["apt-get", "download", "-qq", *DEBIAN_PACKAGES], cwd=folder, check=True)
            for package in Path(folder).glob("*.deb"):
                subprocess.run(["dpkg", "--extract", package, folder], check=True)
            Path(folder, "usr").rename(PROGRAMS / "usr")
    download_or_exit([COREDNS_PACKAGE], COREDNS.parents[1], "The pod tests need it for CoreDNS.")
    print("==> cert-manager", flush=True)
    # Without optimization, the first build takes half as long. Go skips later builds if nothing has changed.
    _go("build", "-buildvcs=false", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w", f"-o={PROGRAMS}/cert-manager")
    module = json.loads(_go("mod", "download", "-json", "github.com/cert-manager/cert-manager"))
    shutil.copytree(Path(module["Dir"], "deploy/crds"), PROGRAMS / "crds", dirs_exist_ok=True)


def _go(*arguments: str) -> str:
    environment = os.environ | {"CGO_ENABLED": "0"}
    return subprocess.check_output(["go", *arguments], cwd=CERT_MANAGER_SOURCE, env=environment, text=True)


class NodeControlPlane(ControlPlane):
    """A control plane that pods can reach, with all of its controllers."""

    serving_names = (HOST, ADDRESS, API_SERVICE_ADDRESS)

    @override
    def _controller_args(self) -> Sequence[str]:
        authority = self.folder / "ca.crt"
        authority.write_bytes(self.ca_pem)
        return [f"--root-ca-file={authority}", f"--service-account-private-key-file={self.folder}/service-account.key"]

    @override
    def _network_args(self) -> Sequence[str]:
        return [f"--advertise-address={ADDRESS}", "--kubelet-preferred-address-types=InternalIP"]


def serve_cluster_dns(plane: ControlPlane) -> None:
    """Answer queries for SERVICE.NAMESPACE.svc.cluster.local, in place of CoreDNS."""
    # On a busy machine, a request to kube-apiserver for each query is slower than the pods' retries. The queue of
    # queries would then keep growing, and no name server could find the update gateway.
    addresses = TTLCache[str, str](_MAX_CACHED_SERVICES, _SERVICE_TTL_S)
    with socket.socket(type=socket.SOCK_DGRAM) as listener:
        listener.bind((CLUSTER_DNS_ADDRESS, 53))
        while True:
            packet, client = listener.recvfrom(4096)
            response = dns.message.make_response(dns.message.from_wire(packet), recursion_available=True)
            question = response.question[0]
            name = question.name.to_text()
            address = addresses.get(name)
            if address is None and (address := _cluster_ip(plane, name)):
                addresses[name] = address
            if address is None:
                response.set_rcode(dns.rcode.NXDOMAIN)
            elif question.rdtype == dns.rdatatype.A:
                response.answer.append(dns.rrset.from_text(question.name, _SERVICE_TTL_S, "IN", "A", address))
            with suppress(PermissionError):  # A test has partitioned the client's node.
                listener.sendto(response.to_wire(), client)


def _cluster_ip(plane: ControlPlane, name: str) -> str | None:
    match name.split("."):
        case [service, namespace, "svc", "cluster", "local", ""]:
            try:
                found = plane.request("GET", f"/api/v1/namespaces/{namespace}/services/{service}")
            except urllib.error.URLError:
                return None
            return str(found["spec"]["clusterIP"])
        case _:
            return None


def _write(path: Path, content: str | Mapping[str, Any]) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def _cni_config(pod_network: str) -> dict[str, Any]:
    addresses = {"type": "host-local", "subnet": pod_network}
    bridge = {"type": "bridge", "isDefaultGateway": True, "hairpinMode": True, "ipam": addresses}
    portmap = {"type": "portmap", "capabilities": {"portMappings": True}}
    return {"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge, portmap]}


def prepare_node() -> None:
    """Create the state directory, and point the environment to it and to the node's programs."""
    STATIC_PODS.mkdir(parents=True)
    os.environ["PATH"] = f"{PROGRAMS}/usr/bin:{PROGRAMS}/usr/sbin:{KUBERNETES}:{os.environ['PATH']}"
    os.environ["HOME"] = str(STATE)


def _start(logs: Path, program: str | Path, *arguments: str) -> ManagedProcess:
    process = ManagedProcess([program, *arguments], logs / f"{Path(program).name}.log")
    process.start()
    return process


def start_containerd(logs: Path, pod_network: str) -> ManagedProcess:
    _write(STATE / "cni/pods.conflist", _cni_config(pod_network))
    return _start(logs, "containerd", f"--config={_write(STATE / 'containerd.toml', CONTAINERD_CONFIG)}")


def start_kubelet(logs: Path, kubeconfig: Path, address: str) -> ManagedProcess:
    """Start kube-proxy and the kubelet, and return the kubelet."""
    _start(logs, "kube-proxy", f"--kubeconfig={kubeconfig}", *PROXY_ARGS)
    config = _write(STATE / "kubelet.json", KUBELET_CONFIG)
    return _start(logs, "kubelet", f"--kubeconfig={kubeconfig}", f"--config={config}", f"--node-ip={address}")


def main(logs: Path) -> None:
    prepare_node()
    plane = NodeControlPlane(KUBERNETES, STATE)
    os.environ["KUBECONFIG"] = str(plane.kubeconfig)
    for process in (plane.etcd, plane.api, plane.controllers):
        process.log = logs / process.log.name

    containerd = start_containerd(logs, POD_NETWORK)
    plane.start()
    _start(logs, "kube-scheduler", f"--kubeconfig={plane.kubeconfig}", "--leader-elect=false", "--secure-port=0")

    subprocess.run(["ip", "address", "add", CLUSTER_DNS_ADDRESS, "dev", "lo"], check=True)
    threading.Thread(target=serve_cluster_dns, args=(plane,), daemon=True).start()

    for command in (["create"], ["wait", "--for=condition=Established"]):
        subprocess.run(["kubectl", *command, "-f", PROGRAMS / "crds"], check=True, stdout=subprocess.DEVNULL)
    cert_manager = _start(logs, PROGRAMS / "cert-manager")
    kubelet = start_kubelet(logs, plane.kubeconfig, ADDRESS)

    def is_node_ready() -> bool:
        for process in (containerd, cert_manager, kubelet):
            process.assert_running()
        return any(not node["spec"].get("taints") for node in plane.request("GET", "/api/v1/nodes")["items"])

    poll_until(is_node_ready, "the node to become ready", START_TIMEOUT_S, interval_s=0.5)
    print("ready", flush=True)

    # Restart the kubelet when it exits, as systemd would. A test kills it to simulate a reboot.
    while True:
        KUBELET_PID.write_text(str(kubelet.pid))
        os.waitpid(kubelet.pid, 0)
        kubelet.start()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
