"""Check that rendered objects agree on references, ports, volumes and flags. See `validation` for schema checks."""

import re
from collections.abc import Collection, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any, Final

import typer.core
import typer.exceptions
import typer.main

from lib.kube.objects import Manifest
from tests.dns_api.cli.command import load_command

_PRIVILEGED: Final = 1024
_PORT_SYSCTL: Final = "net.ipv4.ip_unprivileged_port_start"
_BUILTIN_ROLE: Final = ("Role", "kube-system", "extension-apiserver-authentication-reader")
_LISTENS: Final = re.compile(r"--(?P<what>.*listen|http)=.*:(?P<port>[0-9]+)")
_PATHS: Final = re.compile(r"=(/(?:etc|var)/[^ ]*)")
_INJECTED: Final = "cert-manager.io/inject-ca-from"
_BOTH: Final = ("UDP", "TCP")

type ObjectId = tuple[str, str, str]


def check_consistency(manifests: list[Manifest], secrets: Collection[str]) -> Iterator[str]:
    """Yield each inconsistency. `secrets` names the Secrets that the user must provide."""
    objects = {_object_id(each): each for each in manifests}
    made = {each["spec"]["secretName"] for each in manifests if each["kind"] == "Certificate"}
    pods = [each for each in manifests if each["kind"] == "Deployment"]
    for each in pods:
        name = each["metadata"]["name"]
        pod = each["spec"]["template"]["spec"]
        account = ("ServiceAccount", each["metadata"]["namespace"], pod["serviceAccountName"])
        found = [*_check_options(pod), *_check_ports(pod), *_check_volumes(pod, {*made, *secrets})]
        found += [] if account in objects else [f"no ServiceAccount {account[2]}"]
        yield from (f"{name}: {problem}" for problem in found)
    yield from _check_host_ports(pods)
    for each in manifests:
        if (check := _CHECKS.get(each["kind"])) is not None:
            yield from (f"{each['kind']} {each['metadata']['name']}: {problem}" for problem in check(each, objects))
    for reference in _references(manifests):
        if reference not in objects and reference != _BUILTIN_ROLE and reference[0] != "ClusterIssuer":
            yield f"{reference} is referenced but not rendered"


def _object_id(manifest: Manifest) -> ObjectId:
    return manifest["kind"], manifest["metadata"].get("namespace", ""), manifest["metadata"]["name"]


def _container(pod: Manifest) -> Manifest:
    found: Manifest = pod["containers"][0]
    return found


def _options(pod: Manifest) -> Iterator[tuple[str, str]]:
    for arg in _container(pod)["args"][1:]:
        name, _, value = arg.partition("=")
        yield name, value


def _check_options(pod: Manifest) -> Iterator[str]:
    """Yield argument parsing errors, duplicate flags and duplicate environment variables."""
    program, *args = _container(pod)["args"]
    command = load_command(program)
    assert isinstance(command, typer.core.TyperGroup)
    try:
        command.commands[program].make_context(program, list(args))
    except typer.exceptions.TyperException as error:
        yield str(error)
    names = [name for name, _ in _options(pod) if name != "--rate-limit-exempt"]
    yield from (f"{name} is given twice" for name in sorted(set(names)) if names.count(name) > 1)
    variables = [each["name"] for each in _container(pod)["env"]]
    yield from (f"{name} is set twice" for name in sorted(set(variables)) if variables.count(name) > 1)


def _check_ports(pod: Manifest) -> Iterator[str]:
    listening: set[tuple[str, int]] = set()
    for arg in _container(pod)["args"]:
        if found := _LISTENS.fullmatch(arg):
            protocols = _BOTH if found["what"] == "listen" else ("TCP",)
            listening |= {(protocol, int(found["port"])) for protocol in protocols}
    named = [(each["protocol"], each["containerPort"]) for each in _container(pod)["ports"]]
    if sorted(named) != sorted(listening):
        yield f"listens on {sorted(listening)} but declares {sorted(named)}"
    names = {each["name"] for each in _container(pod)["ports"]}
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        if (port := _container(pod)[probe]["httpGet"]["port"]) not in names:
            yield f"{probe} uses undeclared port {port}"
    low = min((port for _, port in listening), default=_PRIVILEGED)
    sysctls = {each["name"]: int(each["value"]) for each in pod["securityContext"].get("sysctls", ())}
    added = _container(pod)["securityContext"]["capabilities"].get("add", [])
    if sysctls.get(_PORT_SYSCTL, _PRIVILEGED) > low:
        yield f"a non-root user cannot bind port {low}"
    if added != (["NET_BIND_SERVICE"] if low < _PRIVILEGED else []):
        yield f"capabilities {added} are wrong for port {low}"
    if sysctls and (pod.get("hostNetwork") or low >= _PRIVILEGED):
        yield f"sysctls {sysctls} are unnecessary or not allowed"


def _check_volumes(pod: Manifest, secrets: Collection[str]) -> Iterator[str]:
    volumes = {each["name"]: each for each in pod.get("volumes", ())}
    mounts = _container(pod).get("volumeMounts", ())
    if len(volumes) != len(pod.get("volumes", ())) or len({each["mountPath"] for each in mounts}) != len(mounts):
        yield "duplicate volume name or mount path"
    if {each["name"] for each in mounts} != volumes.keys():
        yield f"volumes {sorted(volumes)}, mounted {sorted(each['name'] for each in mounts)}"
    for name, each in volumes.items():
        if "secret" in each and each["secret"].get("secretName") not in secrets:
            yield f"volume {name}: Secret {each['secret'].get('secretName')!r} does not exist"
    folders = [PurePosixPath(each["mountPath"]) for each in mounts]
    for arg in _container(pod)["args"]:
        for path in _PATHS.findall(arg):
            if not any(PurePosixPath(path).is_relative_to(folder) for folder in folders):
                yield f"{arg} is outside every mounted volume"


def _check_host_ports(deployments: list[Manifest]) -> Iterator[str]:
    """Yield host port conflicts between components."""
    taken: dict[tuple[str, int], str] = {}
    for each in deployments:
        pod = each["spec"]["template"]["spec"]
        for port in _container(pod)["ports"]:
            number = port["containerPort"] if pod.get("hostNetwork") else port.get("hostPort")
            owner = taken.setdefault((port["protocol"], number), each["metadata"]["name"]) if number else None
            if owner not in (None, each["metadata"]["name"]):
                yield f"{owner} and {each['metadata']['name']} both use host port {number}"


def _pods_of(labels: Mapping[str, str], objects: Mapping[ObjectId, Manifest]) -> list[Manifest]:
    deployments = [each for each in objects.values() if each["kind"] == "Deployment"]
    return [each for each in deployments if labels.items() <= each["spec"]["template"]["metadata"]["labels"].items()]


def _check_service(service: Manifest, objects: Mapping[ObjectId, Manifest]) -> Iterator[str]:
    pods = _pods_of(service["spec"]["selector"], objects)
    if len(pods) != 1:
        yield f"selects {len(pods)} components, expected 1"
    nodes = [(each["protocol"], each["nodePort"]) for each in service["spec"]["ports"] if "nodePort" in each]
    if len(nodes) != len(set(nodes)):
        yield f"duplicate node ports in {nodes}"
    for port in service["spec"]["ports"]:
        for each in pods:
            own = _container(each["spec"]["template"]["spec"])["ports"]
            if not any(
                port["targetPort"] in (one["name"], one["containerPort"]) and port["protocol"] == one["protocol"]
                for one in own
            ):
                yield f"pods do not declare target port {port['targetPort']}"


def _check_disruption_budget(budget: Manifest, objects: Mapping[ObjectId, Manifest]) -> Iterator[str]:
    replicas = [each["spec"]["replicas"] for each in _pods_of(budget["spec"]["selector"]["matchLabels"], objects)]
    if len(replicas) != 1 or replicas[0] < 2:
        yield f"must select one Deployment with at least 2 replicas, got {replicas}"


def _check_network_policy(policy: Manifest, objects: Mapping[ObjectId, Manifest]) -> Iterator[str]:
    spec = policy["spec"]
    (pods,) = _pods_of(spec["podSelector"]["matchLabels"], objects)
    pod = pods["spec"]["template"]["spec"]
    inward, outward = (
        {(each["protocol"], each["port"]) for rule in spec[way] for each in rule["ports"]}
        for way in ("ingress", "egress")
    )
    for port in _container(pod)["ports"]:
        if (port["protocol"], port["containerPort"]) not in inward:
            yield f"blocks ingress to port {port['name']}"
    if not {("UDP", 53), ("TCP", 53), ("TCP", 443), ("TCP", 6443)} <= outward:
        yield "blocks egress to DNS or the API server"


def _check_monitor(monitor: Manifest, objects: Mapping[ObjectId, Manifest]) -> Iterator[str]:
    wanted = monitor["spec"]["selector"]["matchLabels"].items()
    services = [
        each for each in objects.values() if each["kind"] == "Service" and wanted <= each["metadata"]["labels"].items()
    ]
    ports = {port["name"] for each in services for port in each["spec"]["ports"]}
    if len(services) != 1 or not {each["port"] for each in monitor["spec"]["endpoints"]} <= ports:
        yield f"must select one Service with the scraped port, got {len(services)} with ports {ports}"


_CHECKS: Final[Mapping[str, Any]] = {
    "Service": _check_service,
    "PodDisruptionBudget": _check_disruption_budget,
    "NetworkPolicy": _check_network_policy,
    "ServiceMonitor": _check_monitor,
}


def _references(manifests: list[Manifest]) -> Iterator[ObjectId]:
    """Yield the ID of every referenced object."""
    for each in manifests:
        namespace = each["metadata"].get("namespace", "")
        if each["kind"].endswith("RoleBinding"):
            kind = each["roleRef"]["kind"]
            yield kind, namespace if kind == "Role" else "", each["roleRef"]["name"]
            yield from (("ServiceAccount", who["namespace"], who["name"]) for who in each["subjects"])
        elif each["kind"] == "Certificate":
            issuer = each["spec"]["issuerRef"]
            yield issuer["kind"], namespace, issuer["name"]
        elif each["kind"] == "APIService":
            yield "Service", each["spec"]["service"]["namespace"], each["spec"]["service"]["name"]
        elif each["kind"] == "ValidatingWebhookConfiguration":
            for hook in each["webhooks"]:
                service = hook["clientConfig"]["service"]
                yield "Service", service["namespace"], service["name"]
        if _INJECTED in (annotations := each["metadata"].get("annotations", {})):
            namespace, name = annotations[_INJECTED].split("/")
            yield "Certificate", namespace, name
