"""The instances of external-dns in a cluster, and their flags."""

import base64
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.providers.shared.account import ExternalDnsFlags, SettingError
from dns_api.operations.imports.external_dns.flags import Gap
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

DEPLOYMENTS: Final = ResourceRef("apps", "v1", "deployments", "Deployment")
_SECRETS: Final = ResourceRef("", "v1", "secrets", "Secret")
_CONFIG_MAPS: Final = ResourceRef("", "v1", "configmaps", "ConfigMap")
_ENV_PREFIX: Final = "EXTERNAL_DNS_"
_FLAG: Final = re.compile(r"--[\w-]+(=|$)")
_REFERENCE: Final = re.compile(r"\$\$|\$\(([\w.-]+)\)")
_IMAGE: Final = re.compile(r"(^|/)external-dns([:@]|$)")
_VERSION: Final = re.compile(r":v?(\d{1,3})\.(\d{1,3})[^/]*$")
_MAX_VALUE_CHARS: Final = 128 * 1024
"""Linux starts no process with a longer argument or variable. The limit keeps references from growing exponentially."""

type FlagValues = dict[str, list[str | None]]
type Variables = dict[str, str | None]
"""A container's environment. None stands for a value that cannot be read."""


@dataclass(frozen=True, slots=True)
class Argument:
    """A flag on a command line. `text` is one argument that means the same."""

    name: str
    value: str
    text: str


@dataclass(frozen=True, slots=True)
class Instance:
    """An instance of external-dns. One that the user describes only by flags has no Deployment, pod or container.

    Attributes:
        flags: With the user's replacements. `deployed` has none of those.
        arguments: The command line with the user's replacements, in which variables are not expanded.
    """

    flags: ExternalDnsFlags
    deployed: ExternalDnsFlags
    arguments: Sequence[Argument]
    deployment: ObjectKey | None = None
    pod: Manifest = field(default_factory=dict)
    container: Manifest = field(default_factory=dict)
    gaps: Sequence[Gap] = ()

    @property
    def version(self) -> tuple[int, int] | None:
        """The major and minor version, if the image's tag has them."""
        found = _VERSION.search(self.container.get("image", ""))
        return (int(found[1]), int(found[2])) if found else None

    def is_older_than(self, version: tuple[int, int]) -> bool:
        return self.version is not None and self.version < version

    def describe(self, message: object) -> str:
        return f"{self.deployment}: {message}" if self.deployment else str(message)


async def read_instances(
    client: Client, chosen: Sequence[ObjectKey], arguments: Sequence[str], environment: Mapping[str, str]
) -> list[Instance]:
    """Return the instances in the `chosen` Deployments, or else in all. Raises SettingError or KubeError.

    The user's `arguments` replace flags of the same name: those after NAMESPACE/NAME in that Deployment, and those
    before in all. The user's `EXTERNAL_DNS_*` variables do too but, among several instances, only where a value is hidden.
    """
    found = await _find_containers(client, chosen)
    if not found and not arguments:
        raise SettingError(
            "no Deployment runs external-dns; check that the kubeconfig selects its cluster, "
            "set --deployment, or append `--` and its flags"
        )
    by_scope = _split_by_deployment(arguments, {str(key) for key, _, _ in found})
    exported = _parse_variables(environment)
    if not found:
        return [Instance(ExternalDnsFlags(exported | _group(by_scope[""])), ExternalDnsFlags({}), by_scope[""])]
    instances = []
    for key, pod, container in found:
        instance = await _read_instance(client, key, pod, container)
        hidden = {name for name, values in instance.deployed.values.items() if None in values}
        supplied = {name: values for name, values in exported.items() if len(found) == 1 or name in hidden}
        instances.append(_override(instance, supplied, _replace_arguments(by_scope[""], by_scope.get(str(key), []))))
    return instances


async def _find_containers(client: Client, chosen: Sequence[ObjectKey]) -> list[tuple[ObjectKey, Manifest, Manifest]]:
    """Return the Deployment, pod spec and container of each instance."""
    deployments = [await client.get(DEPLOYMENTS, **each._asdict()) for each in set(chosen)]
    try:
        deployments = deployments or list((await client.list(DEPLOYMENTS)).items)
    except ResourceNotServed:
        return []
    if not chosen:
        _require_one_installation(deployments)
    found = []
    for each in sorted(deployments, key=ObjectKey.parse):
        pod = each["spec"]["template"]["spec"]
        containers = list(filter(_is_controller, pod["containers"]))
        if chosen and not containers:
            containers = pod["containers"][:1]
        found += [(ObjectKey.parse(each), pod, container) for container in containers]
    return found


def _require_one_installation(deployments: Iterable[Manifest]) -> None:
    """Make the user choose, before anything is read or contacted, if an instance may be a tenant's or retired.

    A Deployment needs no credentials to look like an instance. Its flags would decide what the user's credentials
    publish, and its image would run in the manager's pods.
    """
    replicas = {
        ObjectKey.parse(each): each["spec"].get("replicas", 1)
        for each in deployments
        if any(map(_is_controller, each["spec"]["template"]["spec"]["containers"]))
    }
    if len({key.namespace for key in replicas}) > 1:
        problem = "external-dns is in several namespaces, and a tenant's Deployment must not configure dns-api"
    elif any(replicas.values()) and not all(replicas.values()):
        problem = "some Deployments of external-dns are scaled to zero, and dns-api would publish their names too"
    else:
        return
    options = " ".join(f"--deployment {key}" for key in sorted(replicas))
    raise SettingError(f"{problem}; add those that you want to replace: {options}")


def _is_controller(container: Manifest) -> bool:
    is_external_dns = container.get("name") == "external-dns" or bool(_IMAGE.search(container.get("image", "")))
    return is_external_dns and "--webhook-server" not in _command_line(container)


def _command_line(container: Manifest) -> list[str]:
    return [*(container.get("command") or ())[1:], *(container.get("args") or ())]


async def _read_instance(client: Client, key: ObjectKey, pod: Manifest, container: Manifest) -> Instance:
    variables, gaps = await _read_variables(client, key.namespace, container)
    try:
        arguments = _parse_arguments(_command_line(container))
    except SettingError:
        arguments = []
        gaps.append(Gap("args", "only the flags that you append after `--` count", "a command that is not plain flags"))
    values = _parse_variables(variables)
    for name, texts in _group(arguments).items():
        values[name] = [_expand(each or "", variables) for each in texts]
    flags = ExternalDnsFlags(values)
    return Instance(flags, flags, arguments, key, pod, container, gaps)


def _override(instance: Instance, variables: FlagValues, arguments: Sequence[Argument]) -> Instance:
    values = {**instance.deployed.values, **variables, **_group(arguments)}
    # Guessing the default would take over the records of any other cluster that really has it.
    if instance.gaps and "txt-owner-id" not in values:
        raise SettingError(
            f"the owner ID of {instance.deployment} may be in its envFrom or script; "
            f"append `-- {instance.deployment} --txt-owner-id=ID`, with `default` if it sets none"
        )
    return replace(
        instance, flags=ExternalDnsFlags(values), arguments=_replace_arguments(instance.arguments, arguments)
    )


async def _read_variables(client: Client, namespace: str, container: Manifest) -> tuple[Variables, list[Gap]]:
    """Build the environment as the kubelet does, but read no Secret for a variable that no flag can depend on."""
    variables: Variables = {}
    gaps = []
    for source in container.get("envFrom") or ():
        data = await _read_data(client, namespace, source.get("secretRef"), source.get("configMapRef"))
        if data is None:
            gaps = [
                Gap("envFrom", "it may set flags, which you must append after `--`", "an envFrom that you cannot read")
            ]
        variables |= {source.get("prefix", "") + name: text for name, text in (data or {}).items()}
    declared = container.get("env") or ()
    texts = [*_command_line(container), *(each.get("value", "") for each in declared)]
    referenced = {name for text in texts for name in _REFERENCE.findall(text)}
    for each in declared:
        name = each["name"]
        if "valueFrom" not in each:
            variables[name] = _expand(each.get("value", ""), variables)
        elif name in referenced or name.startswith(_ENV_PREFIX):
            variables[name] = await _read_value(client, namespace, each["valueFrom"])
    return variables, gaps


async def _read_value(client: Client, namespace: str, source: Manifest) -> str | None:
    if source.get("fieldRef", {}).get("fieldPath") == "metadata.namespace":
        return namespace
    secret, config_map = source.get("secretKeyRef"), source.get("configMapKeyRef")
    data = await _read_data(client, namespace, secret, config_map) or {}
    return data.get((secret or config_map or {}).get("key", ""))


async def _read_data(
    client: Client, namespace: str, secret: Manifest | None, config_map: Manifest | None
) -> dict[str, str] | None:
    """Return the data of whichever object is referenced, or None if it is unknown."""
    reference = secret or config_map
    if reference is None:
        return None
    try:
        obj = await client.get(_SECRETS if secret else _CONFIG_MAPS, namespace=namespace, name=reference["name"])
    except Forbidden, ResourceNotServed:
        return None
    except NotFound:
        return {} if reference.get("optional") else None
    data: dict[str, str] = obj.get("data") or {}
    if secret:
        return {key: base64.b64decode(text).decode(errors="replace") for key, text in data.items()}
    return data


def _expand(text: str, variables: Variables) -> str | None:
    values = [variables.get(name) for name in _REFERENCE.findall(text) if name]
    if None in values or sum(len(each or "") for each in values) > _MAX_VALUE_CHARS:
        return None
    return _REFERENCE.sub(lambda found: (variables[found[1]] or "") if found[1] else "$", text)


def _parse_variables(variables: Mapping[str, str | None]) -> FlagValues:
    flags: FlagValues = {}
    for name, text in variables.items():
        if name.startswith(_ENV_PREFIX):
            flag = name.removeprefix(_ENV_PREFIX).lower().replace("_", "-")
            flags[flag] = [None] if text is None else [*text.splitlines()]
    return flags


def _split_by_deployment(arguments: Sequence[str], deployments: Collection[str]) -> dict[str, list[Argument]]:
    by_scope: dict[str, list[str]] = {"": []}
    current = by_scope[""]
    for each in arguments:
        if each in deployments:
            current = by_scope.setdefault(each, [])
        else:
            current.append(each)
    return {scope: _parse_arguments(texts) for scope, texts in by_scope.items()}


def _parse_arguments(texts: Sequence[str]) -> list[Argument]:
    """Parse `--name=value`, `--name value`, `--name` and `--no-name`."""
    arguments: list[Argument] = []
    for position, text in enumerate(texts, 1):
        if _FLAG.match(text):
            name, has_value, value = text.removeprefix("--").partition("=")
            if not has_value:
                value = "false" if name.startswith("no-") else "true"
                name = name.removeprefix("no-")
            arguments.append(Argument(name, value, text))
        elif arguments and "=" not in arguments[-1].text:
            flag = arguments.pop()
            arguments.append(Argument(flag.name, text, f"{flag.text}={text}"))
        else:  # The text is left out, because it can be a script with a secret.
            raise SettingError(f"argument {position} must be --name=value, or the NAMESPACE/NAME of a Deployment")
    return arguments


def _replace_arguments(old: Sequence[Argument], new: Sequence[Argument]) -> list[Argument]:
    replaced = {each.name for each in new}
    return [*(each for each in old if each.name not in replaced), *new]


def _group(arguments: Iterable[Argument]) -> FlagValues:
    flags: FlagValues = {}
    for each in arguments:
        flags.setdefault(each.name, []).append(each.value)
    return flags
