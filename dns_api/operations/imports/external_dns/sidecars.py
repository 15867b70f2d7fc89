"""The containers that move from the pods of external-dns into those of the manager."""

import re
from collections.abc import Iterator, Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from itertools import count
from typing import Final
from urllib.parse import urlsplit

from controllers.providers.webhook.account import DEFAULT_URL
from dns_api.operations.imports.external_dns.flags import FLAGS, Gap
from dns_api.operations.imports.external_dns.instances import Instance
from lib.kube.objects import Manifest

_DEFAULT_IMAGE: Final = "registry.k8s.io/external-dns/external-dns:v0.24.0"
_FIRST_WITH_WEBHOOK_SERVER: Final = (0, 14)
_SERVER_PORT: Final = 8888
"""The only port on which `external-dns --webhook-server` listens."""
_HEALTH_PORT: Final = 8080
"""Where the chart of external-dns expects a webhook's health checks. It is also the default of manager.httpPort."""
_PORT_VARIABLES: Final = ("SERVER_PORT", "WEBHOOK_PORT")
_LOOPBACK: Final = ("localhost", "127.0.0.1", "::1")
_COPIED: Final = (
    *("image", "imagePullPolicy", "command", "args", "workingDir"),
    *("env", "envFrom", "volumeMounts", "resources", "securityContext"),
)
"""Probes are left out: a DNS service that is down must not make the manager's admission webhooks unready."""
_TOKEN_PATH: Final = "/var/run/secrets/kubernetes.io/serviceaccount"
_SECRET_NAME: Final = re.compile(r"key|secret|token|pass|pwd?\b|cred|auth|cookie|header|[_-]pat\b", re.IGNORECASE)
_SECRET_TEXT: Final = re.compile(r"://[^/\s]+@|(key|secret|token|pass\w{0,6})\"?[=: ]", re.IGNORECASE)
_REVEALS_NOTHING: Final = re.compile(r"|true|false|\$\([\w.-]+\)")


def is_loopback(url: str) -> bool:
    return urlsplit(url).hostname in _LOOPBACK


def _server_arguments(instance: Instance) -> list[str]:
    """Return the arguments with which external-dns serves an instance's provider as a webhook."""
    kept = [each.text for each in instance.arguments if each.name not in FLAGS or FLAGS[each.name].for_sidecar]
    # It requires a source and a policy, but uses neither.
    policy = [] if "policy" in instance.flags.values else ["--policy=sync"]
    return ["--webhook-server", "--source=fake", "--metrics-address=127.0.0.1:0", *policy, *kept]


@dataclass(slots=True)
class Sidecars:
    """The additions to the manager's pod.

    Attributes:
        endpoints: By name, the `url` and any `sidecar` of a webhook endpoint.
        ports: Those on which the sidecars listen, as far as their manifests show.
    """

    namespace: str
    endpoints: dict[str, Manifest] = field(default_factory=dict)
    volumes: list[Manifest] = field(default_factory=list)
    pull_secrets: set[str] = field(default_factory=set)
    ports: set[int] = field(default_factory=set)
    gaps: list[tuple[Instance, Gap]] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    @classmethod
    def build(cls, instances: dict[str, Instance], namespace: str) -> Sidecars:
        """Build the sidecars of instances, by the name of their endpoint."""
        sidecars = cls(namespace)
        webhooks = {name: each for name, each in instances.items() if each.flags.get("provider") == "webhook"}
        # These come first, because their port cannot change.
        for name in sorted(instances.keys() - webhooks.keys()):
            sidecars._add_server(name, instances[name])
        for name, instance in webhooks.items():
            sidecars._add_webhook(name, instance)
        return sidecars

    @property
    def chart_values(self) -> Manifest:
        manager: Manifest = {}
        if _HEALTH_PORT in self.ports:
            manager["httpPort"] = self._free_port(_HEALTH_PORT)
        if self.volumes:
            manager["extraVolumes"] = self.volumes
        values = {"manager": manager, "imagePullSecrets": [{"name": each} for each in sorted(self.pull_secrets)]}
        return {key: value for key, value in values.items() if value}

    def _free_port(self, first: int) -> int:
        return next(port for port in count(first) if port not in self.ports)

    def _add_server(self, name: str, instance: Instance) -> None:
        if _SERVER_PORT in self.ports:
            problem = f"a pod can run it only once, so run the sidecar of endpoint {name} elsewhere and set its url"
            self.gaps.append((instance, Gap("webhook-server", problem)))
        if instance.is_older_than(_FIRST_WITH_WEBHOOK_SERVER):
            self.gaps.append((instance, Gap("webhook-server", "the sidecar's image must be version 0.14 or later")))
        self.ports.add(_SERVER_PORT)
        container = {"image": _DEFAULT_IMAGE, **instance.container, "args": _server_arguments(instance)}
        container["command"] = [each for each in container.get("command", ())[:1] if "external-dns" in each]
        self._add(name, instance, container, f"http://127.0.0.1:{_SERVER_PORT}")

    def _add_webhook(self, name: str, instance: Instance) -> None:
        # The user's own flag says where the trial reaches the webhook, which the manager does not.
        is_deployed = instance.deployed.get("provider") == "webhook"
        url = (instance.deployed if is_deployed else instance.flags).get("webhook-provider-url", DEFAULT_URL)
        self.endpoints[name] = {"url": url}
        address = urlsplit(url)
        if not is_loopback(url):
            return
        port = address.port or 80
        container = _find_webhook_container(instance, port)
        if container is None:
            self.notes.append(f"before the switch, give endpoint {name} a `sidecar`, or correct its `url`")
            return
        other_ports = {_HEALTH_PORT, *_declared_ports(container)} - {port}
        for each in sorted(other_ports & self.ports):
            self.warnings.append(f"sidecar {name} and another one may both listen on port {each}; reconfigure one")
        self.ports |= other_ports
        free_port = self._free_port(port)
        self.ports.add(free_port)
        if free_port != port:
            container = _with_port(container, port, free_port)
            url = address._replace(netloc=f"localhost:{free_port}").geturl()
            self.warnings.append(
                f"port {port} is taken; check that the settings of sidecar {name} move it to {free_port}"
            )
        self._add(name, instance, container, url)

    def _add(self, name: str, instance: Instance, container: Manifest, url: str) -> None:
        sidecar = {key: deepcopy(container[key]) for key in _COPIED if container.get(key)}
        volumes = _take_volumes(sidecar, instance.pod, name)
        self.volumes += volumes
        pull_secrets = {each["name"] for each in instance.pod.get("imagePullSecrets") or ()}
        self.pull_secrets |= pull_secrets
        needed = {*_find_references([sidecar, volumes]), *(f"Secret {each}" for each in pull_secrets)}
        steps = [f"copy {', '.join(sorted(needed))} to the namespace {self.namespace}"] if needed else []
        secret = f"webhook-{name}"
        if keys := _move_secrets(sidecar, secret):
            steps.append(f"create the Secret {self.namespace}/{secret} with its values for {', '.join(keys)}")
        steps.append(f"check that you trust {sidecar['image']} in the manager's pods")
        steps.append("give those any workload identity that it uses")
        self.notes.append(instance.describe(f"before the switch, {'; '.join(steps)}"))
        self.endpoints[name] = {"url": url, "sidecar": sidecar}


def _declared_ports(container: Manifest) -> list[int]:
    return [each["containerPort"] for each in container.get("ports") or ()]


def _find_webhook_container(instance: Instance, port: int) -> Manifest | None:
    native = [each for each in instance.pod.get("initContainers") or () if each.get("restartPolicy") == "Always"]
    others: list[Manifest] = [
        each for each in (*instance.pod.get("containers", ()), *native) if each != instance.container
    ]
    by_port = [each for each in others if port in _declared_ports(each)]
    by_name = [each for each in others if "webhook" in each["name"] + each["image"]]
    candidates = by_port or by_name or others
    return candidates[0] if len(candidates) == 1 else None


def _with_port(container: Manifest, old: int, new: int) -> Manifest:
    """Replace the port where the settings have it, or else set the variables that most webhooks read."""
    setting = re.compile(rf"(^|=)((?:localhost|127\.0\.0\.1|0\.0\.0\.0)?:)?{old}$")

    def move(text: str) -> str:
        return setting.sub(rf"\g<1>\g<2>{new}", text)

    old_args, old_env = container.get("args") or [], container.get("env") or []
    args = list(map(move, old_args))
    env = [each | {"value": move(each["value"])} if "value" in each else each for each in old_env]
    if (args, env) == (old_args, old_env):
        env = [each for each in env if each["name"] not in _PORT_VARIABLES]
        env += [{"name": each, "value": str(new)} for each in _PORT_VARIABLES]
    return container | {"args": args, "env": env}


def _take_volumes(sidecar: Manifest, pod: Manifest, prefix: str) -> list[Manifest]:
    """Return the volumes that a sidecar mounts, and rename them so that they collide with no others."""
    # The chart mounts an empty volume over the manager's token.
    mounts = [each for each in sidecar.pop("volumeMounts", ()) if each["mountPath"] != _TOKEN_PATH]
    names = {each["name"]: f"webhook-{prefix}-{index}" for index, each in enumerate(mounts)}
    if mounts:
        sidecar["volumeMounts"] = [each | {"name": names[each["name"]]} for each in mounts]
    return [each | {"name": names[each["name"]]} for each in pod.get("volumes") or () if each["name"] in names]


def _find_references(value: object) -> Iterator[str]:
    """Yield the kind and name of each Secret and ConfigMap that a part of a pod's spec refers to."""
    if isinstance(value, list):
        for each in value:
            yield from _find_references(each)
    elif isinstance(value, dict):
        for key, each in value.items():
            if key.startswith(("secret", "configMap")) and isinstance(each, dict):
                kind = "Secret" if key.startswith("secret") else "ConfigMap"
                yield f"{kind} {each.get('secretName') or each.get('name')}"
            yield from _find_references(each)


def _move_secrets(sidecar: Manifest, secret: str) -> list[str]:
    """Replace the literal values that look like credentials with references to a Secret, and return its keys."""
    paths = tuple(each["mountPath"] for each in sidecar.get("volumeMounts", ()))

    def is_secret(name: str, text: str) -> bool:
        if _REVEALS_NOTHING.fullmatch(text) or text.startswith(paths):
            return False
        return bool(_SECRET_NAME.search(name) or _SECRET_TEXT.search(text))

    moved = [each for each in sidecar.get("env", ()) if is_secret(each["name"], each.get("value", ""))]
    for part in ("command", "args"):
        for index, (flag, text) in enumerate(list(_with_flags(sidecar.get(part, ())))):
            if is_secret(flag, text):
                variable = {"name": re.sub(r"\W+", "_", f"{part}_{index}{flag}").upper(), "value": text}
                sidecar[part][index] = f"{sidecar[part][index].removesuffix(text)}$({variable['name']})"
                sidecar.setdefault("env", []).append(variable)
                moved.append(variable)
    for each in moved:
        del each["value"]
        each["valueFrom"] = {"secretKeyRef": {"name": secret, "key": each["name"]}}
    return [each["name"] for each in moved]


def _with_flags(arguments: Sequence[str]) -> Iterator[tuple[str, str]]:
    """For each argument, yield the flag that it belongs to and the value that it contains. Either can be empty."""
    awaiting_value = ""
    for each in arguments:
        flag, has_value, value = each.partition("=")
        is_flag = re.fullmatch(r"-[\w.-]+", flag) is not None
        yield (flag, value) if is_flag else (awaiting_value, each)
        awaiting_value = flag if is_flag and not has_value else ""
