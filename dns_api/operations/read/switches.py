"""Which features of an installation are off, and what to tell a user who needs one."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import orjson

from controllers.api.condition import AdvisoryType, Reason
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS
from controllers.api.switches import (
    AUDIT_LOOKUP_LIMIT,
    AUDIT_RESOLVER,
    DISABLED_ANNOTATION,
    DYNAMIC_UPDATES,
    DYNDNS,
    HEALTH_CHECKS,
    SUGGESTED_HTTP_ADDRESS,
    UP_SETTINGS_ANNOTATION,
    UPDATE_URL_ANNOTATION,
    Switch,
    provider_switch,
)
from dns_api.operations.input.routing import routing_of
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.installation import installed_name
from dns_api.operations.read.objects import StoredConditions, StoredZone, parse_conditions
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import ObjectKey, ResourceRef

if TYPE_CHECKING:
    from controllers.audit.resolver import AuditConfig

_DEPLOYMENTS = ResourceRef("apps", "v1", "deployments", "Deployment", namespaced=True)


@dataclass(frozen=True, slots=True)
class Switches:
    """What a user can find out about the installation.

    Attributes:
        config_file: The configuration file of `dns-api up`, or None in a cluster.
        off: The keys of the features that are known to be off. Empty if the user may not look.
        update_url: The URL for dyndns2 and the PowerDNS API, if it is known.
        values: Some of the manager's options, by key.
    """

    config_file: str | None = None
    off: frozenset[str] = frozenset()
    update_url: str = ""
    values: Mapping[str, str] = field(default_factory=dict)

    @property
    def client_url(self) -> str:
        """`update_url`, or the URL that `dns-api up` will have once the user follows the advice to turn it on."""
        is_off_in_up = self.config_file is not None and DYNDNS.key in self.off
        return f"http://{SUGGESTED_HTTP_ADDRESS}" if is_off_in_up else self.update_url

    def explain(self, switch: Switch) -> str:
        """Say that a feature is off and how to turn it on, or return an empty string if it is not known to be off."""
        return f"{switch.title} is off; {switch.advice(self.config_file)}" if switch.key in self.off else ""


async def read_switches(client: Client, system_namespace: str = SYSTEM_NAMESPACE) -> Switches:
    """Read what `dns-api up` has published, or else the arguments of the chart's Deployments. Never fails."""
    with suppress(KubeError, LookupError, ValueError, TypeError):
        namespace = await client.get(NAMESPACES, name=system_namespace)
        settings = orjson.loads(namespace["metadata"]["annotations"][UP_SETTINGS_ANNOTATION])
        config_file, values = escape_line(str(settings["configFile"])), settings.get("values", {})
        return Switches(config_file, frozenset(settings["off"]), _find_url([namespace]), values)
    with suppress(KubeError):
        deployments = (await client.list(_DEPLOYMENTS, namespace=system_namespace)).items
        prefix = await installed_name(client, "dns-api")
        flags = [_flags_of(each) for each in deployments if each["metadata"]["name"] == f"{prefix}-manager"]
        return Switches(None, find_off_in_chart(deployments, prefix), _find_url(deployments), flags[0] if flags else {})
    return Switches()


async def explain_disabled_provider(client: Client, name: str) -> str:
    """Say that the Provider `name` is off and how to turn it on, or return "" if it is not known to be off."""
    switch = provider_switch(name)
    try:
        provider = await client.get(PROVIDERS, name=name)  # Every role of `dns-api up` may read this.
    except NotFound:
        return f"{switch.title} is off; {switch.advice(None)}" if await _is_omitted_by_chart(client, name) else ""
    except KubeError:
        return ""
    advice = provider["metadata"].get("annotations", {}).get(DISABLED_ANNOTATION)
    return escape_line(f"{switch.title} is off; {advice}") if advice else ""


async def _is_omitted_by_chart(client: Client, name: str) -> bool:
    """Return whether a missing Provider is built in, and others exist. The chart installs only the enabled ones."""
    with suppress(KubeError):
        if (await client.list(PROVIDERS)).items:
            from dns_api.operations.read.providers import find_registration  # Loads the controllers.

            return find_registration(name) is not None
    return False


async def find_disabled_providers(client: Client, zones: Iterable[StoredZone]) -> dict[str, str]:
    """Return the explanation for each provider of `zones` that is off, by the name of the Provider."""
    names = sorted({each.spec.provider.name for each in zones})
    return {name: text for name in names if (text := await explain_disabled_provider(client, name))}


async def require_provider(client: Client, name: str) -> None:
    """Raise CommandError if the Provider `name` is known to be off."""
    if problem := await explain_disabled_provider(client, name):
        raise CommandError(problem)


def _find_url(objects: Iterable[Mapping[str, Any]]) -> str:
    urls = ((each["metadata"].get("annotations") or {}).get(UPDATE_URL_ANNOTATION) for each in objects)
    return escape_line(next(filter(None, urls), ""))


async def read_audit_config(client: Client) -> AuditConfig:
    """Return the resolver that the operator has enabled for the audit, if the user may look. Never fails."""
    from controllers.audit.resolver import DEFAULT_LOOKUP_LIMIT, AuditConfig  # Slow to import.
    from controllers.probe.address import Address, parse_server

    values = (await read_switches(client)).values
    with suppress(KeyError, ValueError):
        if isinstance(resolver := parse_server(values[AUDIT_RESOLVER.key]), Address):
            return AuditConfig(resolver, int(values.get(AUDIT_LOOKUP_LIMIT, DEFAULT_LOOKUP_LIMIT)))
    return AuditConfig()


def find_off_in_chart(deployments: Iterable[Mapping[str, Any]], prefix: str) -> frozenset[str]:
    """Return the keys of the features that the Deployments `PREFIX-manager` and `PREFIX-update-gateway` leave off."""
    flags = {each["metadata"]["name"]: _flags_of(each) for each in deployments}
    manager, gateway = flags.get(f"{prefix}-manager"), flags.get(f"{prefix}-update-gateway")
    if manager is None:  # It is installed elsewhere, so nothing is known.
        return frozenset()
    off = {name.removesuffix("-controller-enabled") for name, value in manager.items() if value == "false"}
    off.update(each.key for each in (HEALTH_CHECKS, AUDIT_RESOLVER) if each.key not in manager)
    if gateway is None:
        off.add(DYNAMIC_UPDATES.key)
    if DYNDNS.key not in (gateway or {}):
        off.add(DYNDNS.key)
    return frozenset(off)


def _flags_of(deployment: Mapping[str, Any]) -> dict[str, str]:
    containers = deployment["spec"]["template"]["spec"]["containers"]
    parts = (argument.partition("=") for each in containers for argument in each.get("args") or ())
    values = defaultdict(list)
    for name, _, value in parts:
        values[name.removeprefix("--")].append(value)
    repeatable = ("istio-namespace",)
    return {name: ",".join(each) if name in repeatable else each[-1] for name, each in values.items()}


async def find_key_warnings(client: Client, *, http: bool) -> list[str]:
    """Return why the clients of an update key would not reach the installation. `http` is whether they use HTTP."""
    switches = await read_switches(client)
    needed = (DYNAMIC_UPDATES, DYNDNS) if http else (DYNAMIC_UPDATES,)
    return [text for each in needed if (text := switches.explain(each))]


async def find_health_warnings(client: Client, record_sets: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return why the health checks of these RecordSets do not run. They need not be stored yet."""
    checked = [each for each in record_sets if "healthCheck" in routing_of(each["spec"])]
    if not checked:
        return []
    if text := (await read_switches(client)).explain(HEALTH_CHECKS):
        return [f"every value counts as healthy, because {text}"]
    warnings = []
    for each in checked:
        with suppress(KubeError):
            stored = await client.get(RECORD_SETS, **ObjectKey.parse(each)._asdict())
            if stored["spec"] == each["spec"] and (message := describe_denied_checks(parse_conditions(stored))):
                warnings.append(message)
    return warnings


def describe_denied_checks(conditions: StoredConditions) -> str:
    """Return the manager's message about values that it may not check, or an empty string."""
    healthy = conditions.find_current(AdvisoryType.HEALTHY)
    if healthy is None or healthy.reason != Reason.HEALTH_CHECK_DENIED:
        return ""
    return escape_line(healthy.message)
