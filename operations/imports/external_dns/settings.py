"""The settings of an external-dns instance, read from its Deployment. The flags are those of version 0.21."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

from controllers.api.pattern import Pattern, PatternError
from controllers.apps.registry import AppsConfig
from controllers.apps.shared.filters import parse_selector
from controllers.providers.shared.account import AccountZone, ExternalDnsFlags, SettingError
from controllers.providers.shared.lifecycle.registry import HOST_TYPES, Affix
from controllers.providers.webhook.codec import DomainFilter
from kube.client import Client
from kube.errors import ResourceNotServed
from kube.objects import ObjectKey, ResourceRef
from operations.read.manifests import Manifest
from zonemodel.name import is_at_or_below

DEPLOYMENTS: Final = ResourceRef("apps", "v1", "deployments", "Deployment")
DEFAULT_OWNER_ID: Final = "default"
_ENV_PREFIX: Final = "EXTERNAL_DNS_"
_FLAG: Final = re.compile(r"--[\w-]+(=|$)")
_REFERENCE: Final = re.compile(r"\$\((\w+)\)")
_PROVIDERS: Final = {"aws": "route53", "cloudflare": "cloudflare", "rfc2136": "rfc2136", "webhook": "webhook"}
_SOURCES: Final = {
    "ingress": "ingress",
    "gateway-httproute": "gateway",
    "gateway-grpcroute": "grpcroute",
    "gateway-tlsroute": "tlsroute",
    "crd": "dnsendpoint",
    "traefik-proxy": "traefik",
    "istio-gateway": "istiogateway",
    "istio-virtualservice": "istiovirtualservice",
}
_SERVICE_SOURCES: Final = {
    "LoadBalancer": "service",
    "ExternalName": "externalname",
    "NodePort": "nodeport",
    "ClusterIP": "headless",
}
_OPERATIONAL_FLAGS: Final = (
    *("log-*", "metrics-address", "events*", "once", "kubeconfig", "server", "kube-api-*", "*-timeout", "*interval"),
    *("*batch-change-*", "*-cache-*", "aws-api-retries", "*-per-page", "rfc2136-tsig-axfr", "aws-zone-match-parent"),
)
"""Patterns for the flags that do not decide what a record contains."""

FlagValues = dict[str, list[str | None]]


@dataclass(frozen=True, slots=True)
class Settings:
    """The flags that do not depend on the provider, in the terms of dns-api.

    Attributes:
        provider: The name of a provider's registration.
        namespace: The only namespace whose objects are published, or empty for all.
        other_types: The types besides A, AAAA and CNAME that external-dns publishes.
        warnings: The settings that have no equivalent.
    """

    provider: str
    owner_id: str
    affix: Affix
    apps: AppsConfig
    domains: DomainFilter
    zone_ids: Sequence[str]
    namespace: str
    excluded_networks: Sequence[str]
    other_types: Collection[str]
    retains_records: bool
    warnings: Sequence[str]

    def selects(self, zone: AccountZone) -> bool:
        """Return whether the filters leave external-dns any name in a zone."""
        if self.zone_ids and zone.id not in self.zone_ids:
            return False
        return self.domains.matches(zone.domain) or _has_name_in(self.domains.include, zone.domain)

    def is_only_parent(self, domain: str, zones: Collection[str]) -> bool:
        """Return whether all that the filters leave of a zone is in child zones among `zones`."""
        if self.domains.matches(domain):
            return False
        children = [each for each in zones if each != domain and is_at_or_below(each, domain)]
        inside = [each for each in self.domains.include if _has_name_in([each], domain)]
        return all(any(_has_name_in([each], child) for child in children) for each in inside)

    def is_open(self, domain: str) -> bool:
        """Return whether external-dns lets every namespace publish every name in a zone."""
        if self.namespace or self.domains.regex_include or self.domains.regex_exclude:
            return False
        return self.domains.matches(domain) and not _has_name_in(self.domains.exclude, domain)

    def find_unmatched(self, zones: Collection[AccountZone]) -> Iterator[str]:
        """Yield the filters that match none of an account's zones."""
        for zone_id in sorted(set(self.zone_ids) - {each.id for each in zones}):
            yield f"--zone-id-filter={zone_id}"
        for domain in self.domains.include:
            if not any(DomainFilter(include=(domain,)).overlaps(each.domain) for each in zones):
                yield f"--domain-filter={domain}"

    def allows(self, namespace: str, name: str) -> bool:
        return self.namespace in ("", namespace) and self.domains.matches(name)


def _has_name_in(filters: Sequence[str], domain: str) -> bool:
    return any(is_at_or_below(each.lower().strip("."), domain) for each in filters)


async def read_flags(
    client: Client, deployment: ObjectKey | None, arguments: Sequence[str], environment: Mapping[str, str]
) -> tuple[ExternalDnsFlags, list[str]]:
    """Return the flags of a Deployment, by default the only one that runs external-dns, and any warnings.

    The user's `arguments` and `EXTERNAL_DNS_*` variables replace flags of the same name, and suffice if there is no
    Deployment. Raises SettingError or KubeError.
    """
    container = await _find_container(client, deployment)
    if not container and not arguments:
        raise SettingError("no Deployment runs external-dns; set --deployment, or append `--` and its flags")
    warnings = []
    if container.get("envFrom"):
        warnings.append(f"the Deployment's envFrom is not read; export any {_ENV_PREFIX}* variables that it sets")
    values = _parse_variables(environment) | _parse_arguments(arguments)
    try:
        values = container_flags(container) | values
    except SettingError as error:
        if not arguments:
            raise SettingError("the Deployment's arguments are not plain flags; append `--` and all flags") from error
        warnings.append("the Deployment's arguments are not plain flags, so only your flags are used")
    # Guessing the default would take over the records of any other cluster that really has it.
    if warnings and "txt-owner-id" not in values:
        raise SettingError(
            "the owner ID may be in the Deployment's envFrom or script; "
            f"append `-- --txt-owner-id=ID`, with `{DEFAULT_OWNER_ID}` if it sets none"
        )
    return ExternalDnsFlags(values), warnings


async def _find_container(client: Client, deployment: ObjectKey | None) -> Manifest:
    if deployment is not None:
        containers = _containers(await client.get(DEPLOYMENTS, **deployment._asdict()))
        return next(filter(_is_external_dns, containers), containers[0])
    try:
        deployments = (await client.list(DEPLOYMENTS)).items
    except ResourceNotServed:
        return {}
    found = {ObjectKey.parse(obj): each for obj in deployments for each in _containers(obj) if _is_external_dns(each)}
    if len(found) > 1:
        names = ", ".join(map(str, sorted(found)))
        raise SettingError(f"several Deployments run external-dns; choose one of {names} with --deployment")
    return next(iter(found.values()), {})


def _containers(deployment: Manifest) -> list[Manifest]:
    return list(deployment["spec"]["template"]["spec"]["containers"])


def _is_external_dns(container: Manifest) -> bool:
    return re.search(r"(^|/)external-dns([:@]|$)", container.get("image", "")) is not None


def container_flags(container: Manifest) -> FlagValues:
    """Return the flags in a container's arguments and environment, with `$(NAME)` expanded as the kubelet does."""
    variables: dict[str, str | None] = {}
    for each in container.get("env") or ():
        variables[each["name"]] = None if "valueFrom" in each else _expand(each.get("value", ""), variables)
    arguments = [*(container.get("command") or ())[1:], *(container.get("args") or ())]
    flags = _parse_variables(variables)
    for name, values in _parse_arguments(arguments).items():
        flags[name] = [_expand(each or "", variables) for each in values]
    return flags


def _expand(text: str, variables: Mapping[str, str | None]) -> str | None:
    if any(variables.get(name) is None for name in _REFERENCE.findall(text)):
        return None
    return _REFERENCE.sub(lambda found: variables[found[1]] or "", text)


def _parse_variables(variables: Mapping[str, str | None]) -> FlagValues:
    flags: FlagValues = {}
    for name, text in variables.items():
        if name.startswith(_ENV_PREFIX):
            flag = name.removeprefix(_ENV_PREFIX).lower().replace("_", "-")
            flags[flag] = [None] if text is None else [*text.splitlines()]
    return flags


def _parse_arguments(arguments: Sequence[str]) -> FlagValues:
    """Parse `--name=value`, `--name value`, `--name` and `--no-name`."""
    flags: FlagValues = {}
    awaiting_value = None
    for position, argument in enumerate(arguments, 1):
        if _FLAG.match(argument):
            name, has_value, value = argument.removeprefix("--").partition("=")
            if not has_value:
                value = "false" if name.startswith("no-") else "true"
            values = flags.setdefault(name.removeprefix("no-"), [])
            values.append(value)
            awaiting_value = None if has_value else values
        elif awaiting_value is not None:
            awaiting_value[-1] = argument
            awaiting_value = None
        else:  # The text is left out, because it can be a script with a secret.
            raise SettingError(f"argument {position} of external-dns is not a flag; write it as --name=value")
    return flags


def parse_settings(flags: ExternalDnsFlags) -> Settings:
    """Translate the flags. Raises SettingError."""
    provider = flags.require("provider")[-1]
    if provider not in _PROVIDERS:
        raise SettingError(
            f"dns-api reaches {provider} through a webhook; start `external-dns --provider={provider} --webhook-server`, "
            "and append `-- --provider=webhook` to this command"
        )
    domains = DomainFilter(
        include=_parse_domains(flags, "domain-filter"),
        exclude=_parse_domains(flags, "exclude-domains"),
        regex_include=_parse_expression(flags, "regex-domain-filter"),
        regex_exclude=_parse_expression(flags, "regex-domain-exclusion"),
    )
    return Settings(
        provider=_PROVIDERS[provider],
        owner_id=flags.get("txt-owner-id", DEFAULT_OWNER_ID),
        affix=Affix(*(flags.get(f"txt-{each}").lower() for each in ("prefix", "suffix", "wildcard-replacement"))),
        apps=_parse_apps(flags),
        domains=domains,
        zone_ids=[each.rpartition("/")[2] for each in flags.get_all("zone-id-filter")],
        namespace=flags.get("namespace"),
        excluded_networks=flags.get_all("exclude-target-net"),
        other_types=_managed_types(flags) - HOST_TYPES,
        retains_records=flags.get("policy", "sync") != "sync",
        warnings=list(_find_unsupported_values(flags, domains)),
    )


def _parse_domains(flags: ExternalDnsFlags, name: str) -> tuple[str, ...]:
    domains = tuple(filter(None, map(str.strip, flags.get_all(name))))
    if not all(map(str.isascii, domains)):
        raise SettingError(f"--{name} is not ASCII; append `--` and the flag with its domains in the xn-- form")
    return domains


def _parse_expression(flags: ExternalDnsFlags, name: str) -> str:
    text = flags.get(name)
    try:
        Pattern(text)
    except PatternError as error:
        raise SettingError(f"--{name} is not supported: {error}; append `--` and a simpler one") from error
    return text


def _managed_types(flags: ExternalDnsFlags) -> set[str]:
    return set(flags.get_all("managed-record-types") or HOST_TYPES).difference(flags.get_all("exclude-record-types"))


def _parse_apps(flags: ExternalDnsFlags) -> AppsConfig:
    names = flags.require("source")
    sources = {ours for theirs, ours in _SOURCES.items() if theirs in names}
    if "service" in names:
        types = flags.get_all("service-type-filter") or list(_SERVICE_SOURCES)
        sources.update(ours for kind, ours in _SERVICE_SOURCES.items() if kind in types)
        if flags.is_on("publish-internal-services") and "ClusterIP" in types:
            sources.add("clusterip")
    try:
        _labels, _annotations = (parse_selector(flags.get(f"{each}-filter")) for each in ("label", "annotation"))
    except ValueError as error:
        raise SettingError(f"--label-filter or --annotation-filter is not supported: {error}") from error
    return AppsConfig(
        sources=frozenset(sources),
    )


def _find_unsupported_values(flags: ExternalDnsFlags, domains: DomainFilter) -> Iterator[str]:
    if (domains.regex_include or domains.regex_exclude) and (domains.include or domains.exclude):
        yield "--domain-filter and --exclude-domains do not limit the names beside a --regex-domain-* flag; change that instead"
    for kind in sorted(HOST_TYPES - _managed_types(flags)):
        yield f"--managed-record-types or --exclude-record-types leaves out {kind}, but dns-api publishes it"
    if len(flags.get_all("rfc2136-host")) > 1:
        yield "--rfc2136-host is repeated; dns-api updates only the first server"
    for name in sorted(set(flags.get_all("source")) - {"service", *_SOURCES}):
        yield f"--source={name} has no equivalent; keep external-dns for it, under another owner ID"
    if flags.get("policy") == "create-only":
        yield "--policy=create-only has no equivalent; dns-api updates the records that it owns"
    is_encrypted = flags.is_on("txt-encrypt-enabled")
    if flags.get("registry", "txt") != "txt" or is_encrypted:
        yield "only an unencrypted TXT registry proves who owns a record; name this cluster's records with --adopt"


def describe_unread(flags: ExternalDnsFlags) -> Iterator[str]:
    """Yield a warning for each flag that the migration has not used, although it can affect records."""
    for name in sorted(flags.unread):
        if not any(fnmatchcase(name, pattern) for pattern in _OPERATIONAL_FLAGS):
            yield f"--{name} is not carried over; the results show what happens without it"
