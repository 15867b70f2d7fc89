"""The flags of an instance of external-dns, in the terms of dns-api."""

import re
from collections.abc import Collection, Iterator, Sequence, Set
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Any, Final

from controllers.api.pattern import Pattern, PatternError
from controllers.api.zone import ANY_NAME
from controllers.api.zone_sources import ROUTE_KINDS
from controllers.apps.shared.filters import parse_selector
from controllers.apps.source.annotations import PREFIXES, parse_ttl
from controllers.providers.shared.account import AccountZone, ExternalDnsFlags, SettingError
from controllers.providers.shared.lifecycle.registry import HOST_TYPES, SHARED_OWNER_ID
from controllers.providers.webhook.codec import DomainFilter
from dns_api.operations.imports.external_dns.flags import Gap, find_unsupported_flags
from dns_api.operations.imports.external_dns.instances import Instance
from lib.kube.objects import Manifest
from lib.zonemodel.name import is_at_or_below, validate_domain_name

WEBHOOK: Final = "webhook"
_PROVIDERS: Final = {"aws": "route53", "cloudflare": "cloudflare", "rfc2136": "rfc2136"}
"""All others are reached through a webhook."""
_SOURCES: Final = {
    "ingress": ("ingress", ["Ingress"]),
    "gateway-httproute": ("gateway", ["HTTPRoute"]),
    "gateway-grpcroute": ("grpcroute", ["GRPCRoute"]),
    "gateway-tlsroute": ("tlsroute", ["TLSRoute"]),
    "gateway-tcproute": ("tcproute", ["TCPRoute"]),
    "gateway-udproute": ("udproute", ["UDPRoute"]),
    "crd": ("dnsendpoint", ["DNSEndpoint"]),
    "traefik-proxy": ("traefik", ["IngressRoute", "IngressRouteTCP", "IngressRouteUDP"]),
    "istio-gateway": ("istiogateway", ["IstioGateway"]),
    "istio-virtualservice": ("istiovirtualservice", ["VirtualService"]),
    "service": ("service", ["Service"]),
    "node": ("node", ["Node"]),
}
"""By value of `--source`, our source and its kinds."""
_SERVICE_SOURCES: Final = {
    "LoadBalancer": "service",
    "ExternalName": "externalname",
    "NodePort": "nodeport",
    "Headless": "headless",
    "ClusterIP": "clusterip",
}
_NODES: Final = "node"
_NODE_TEMPLATE: Final = re.compile(r"\{\{-?\s*\.(?:ObjectMeta\.)?Name\s*-?\}\}\.([A-Za-z0-9.-]+)")
_LISTENER_SETS: Final = "listenerset"
_NO_NODE_DOMAIN: Final = (
    "dns-api publishes Nodes only as NODE.DOMAIN, which needs --fqdn-template={{.Name}}.DOMAIN, "
    "or one --domain-filter and no template"
)
_FAMILIES: Final = {"A": "IPv4", "AAAA": "IPv6"}
_AUTOMATIC_TTL: Final = 1
_BELOW_APEX: Final = "[^@].*"
_NEW_PREFIX, _LEGACY_PREFIX = PREFIXES
_FIRST_WITH_NEW_PREFIX: Final = (0, 22)
_FIRST_WITH_UNFORCED_TARGETS: Final = (0, 18)


def escape_name(name: str) -> str:
    return re.escape(name).replace(r"\-", "-")


def without_empty(fields: Manifest) -> Manifest:
    return {key: value for key, value in fields.items() if value}


@dataclass(frozen=True, slots=True)
class Settings:
    """An instance, with a `name` for its objects. The members raise SettingError for a flag that is unusable."""

    name: str
    instance: Instance

    @property
    def flags(self) -> ExternalDnsFlags:
        return self.instance.flags

    @property
    def provider(self) -> str:
        """The name of a provider's registration."""
        return _PROVIDERS.get(self.flags.require("provider")[-1], WEBHOOK)

    @property
    def owner_id(self) -> str:
        return self.flags.get("txt-owner-id", SHARED_OWNER_ID)

    @property
    def registries(self) -> list[Manifest]:
        """The items of `importRegistries`."""
        affix = {
            "txtPrefix": self.flags.get("txt-prefix"),
            "txtSuffix": self.flags.get("txt-suffix"),
            "txtWildcardReplacement": self.flags.get("txt-wildcard-replacement"),
        }
        owners = dict.fromkeys([self.owner_id, *self.flags.get_all("migrate-from-txt-owner")])
        return [{"ownerID": each, **without_empty(affix)} for each in owners]

    @property
    def is_tracked(self) -> bool:
        """Whether the values turn on ownership tracking."""
        # Even a TXT registry does not show that a webhook's service stores values as long as a snapshot's.
        # On a DNS UPDATE server, anyone could read the snapshot, and so list the zone's names.
        return self.provider not in (WEBHOOK, "rfc2136")

    @property
    def retains_records(self) -> bool:
        return self.flags.get("policy", "sync") != "sync"

    @property
    def managed_types(self) -> set[str]:
        managed = set(self.flags.get_all("managed-record-types") or HOST_TYPES)
        return managed.difference(self.flags.get_all("exclude-record-types"))

    @property
    def host_types(self) -> set[str]:
        """The types for hostnames. Whatever the flags say, sources get CNAMEs and addresses of at least one family."""
        return {"CNAME", *(self.managed_types.intersection(_FAMILIES) or _FAMILIES)}

    @property
    def namespaces(self) -> set[str]:
        """The namespaces that the instance reads. Empty means all."""
        return {each.strip() for text in self.flags.get_all("namespace") for each in text.split(",")} - {""}

    @property
    def annotation_prefixes(self) -> set[str]:
        """The prefixes that the instance is known to read. The default depends on its version."""
        prefixes = set(self.flags.get_all("annotation-prefix"))
        reads_legacy_too = self.flags.is_on("enable-legacy-annotation-prefix")
        if not prefixes and (self.instance.version or reads_legacy_too):
            prefixes = {_LEGACY_PREFIX if self.instance.is_older_than(_FIRST_WITH_NEW_PREFIX) else _NEW_PREFIX}
        return prefixes | {_LEGACY_PREFIX} if reads_legacy_too else prefixes

    @property
    def sources(self) -> set[str]:
        """The names of the sources that the release must enable."""
        sources = {_SOURCES[each][0] for each in self.flags.require("source") if each in _SOURCES}
        if "service" in sources:
            sources.update(_SERVICE_SOURCES[each] for each in self._service_types)
        if not self.flags.is_on("publish-internal-services"):
            sources.discard("clusterip")
        if self.flags.is_on("gateway-listener-sets"):
            sources.add(_LISTENER_SETS)
        if not self.node_domain:
            sources.discard(_NODES)
        return sources

    @property
    def node_domain(self) -> str:
        """The domain below which the instance publishes Nodes by their names, or "" if there is no such domain."""
        if _NODES not in self.flags.get_all("source"):
            return ""
        if templates := list(filter(None, self.flags.get_all("fqdn-template"))):
            match = _NODE_TEMPLATE.fullmatch(",".join(templates).strip())
            domain = match[1].lower().removesuffix(".") if match else ""
        else:
            # Without a template, a Node's name is its hostname, so only the Nodes inside the filter have records.
            filters = _parse_domains(self.flags, "domain-filter")
            domain = filters[0].lstrip(".") if len(filters) == 1 else ""
        return "" if validate_domain_name(domain) else domain

    @property
    def _service_types(self) -> list[str]:
        listed = self.flags.get_all("service-type-filter") or list(_SERVICE_SOURCES)
        return [each for each in _SERVICE_SOURCES if each.replace("Headless", "ClusterIP") in listed]

    @property
    def domains(self) -> DomainFilter:
        return DomainFilter(
            include=_parse_domains(self.flags, "domain-filter"),
            exclude=_parse_domains(self.flags, "exclude-domains"),
            regex_include=_parse_expression(self.flags, "regex-domain-filter"),
            regex_exclude=_parse_expression(self.flags, "regex-domain-exclusion"),
        )

    def select_zones(self, zones: Collection[AccountZone]) -> list[AccountZone]:
        """Return the zones in which the filters leave external-dns any name."""
        domains, ids = self.domains, self._zone_ids(zones)
        candidates = [each for each in zones if not ids or each.id in ids]
        selected = []
        for zone in candidates:
            alike = [each.domain for each in candidates if each.is_private == zone.is_private]
            children = [each for each in alike if each.endswith(f".{zone.domain}")]
            inside = _filters_in(domains.include, zone.domain)
            has_own_part = any(not _is_in_any(each, children) for each in inside)
            # Only the providers that list their zones apply an expression to the names of zones.
            is_named = not zone.id and bool(domains.regex_include)
            if domains.matches(zone.domain) or has_own_part or is_named:
                selected.append(zone)
        return sorted(selected, key=lambda each: (each.domain, each.id))

    def _zone_ids(self, zones: Collection[AccountZone]) -> set[str]:
        if not any(each.id for each in zones):
            return set()  # A sidecar applies the filter itself.
        return {each.rpartition("/")[2] for each in self.flags.get_all("zone-id-filter")}

    def find_unmatched(self, zones: Collection[AccountZone]) -> Iterator[str]:
        """Yield the filters that match none of an account's zones."""
        if self._zone_ids(zones) - {each.id for each in zones}:
            yield "a --zone-id-filter"
        for domain in self.domains.include:
            if not any(DomainFilter(include=(domain,)).overlaps(each.domain) for each in zones):
                yield f"--domain-filter={domain}"

    def build_selectors(self, enabled: Set[str]) -> list[Manifest]:
        """Return `sources.select` for a release with the `enabled` sources, which can be more than this instance has."""
        common = {
            "namespaces": sorted(self.namespaces),
            "labels": _parse_selector(self.flags, "label-filter"),
            "annotations": _parse_selector(self.flags, "annotation-filter"),
        }
        own = self.sources
        remaining = [kind for source, kinds in _SOURCES.values() if source in own for kind in kinds]
        if not remaining and _NODES in self.flags.get_all("source"):
            raise SettingError(f"--source=node is not supported: {_NO_NODE_DOMAIN}")
        if not remaining:
            raise SettingError("none of its sources is supported; choose the other Deployments with --deployment")
        selectors = []
        for_nodes = []
        if self.namespaces and "Node" in remaining:  # --namespace does not apply to Nodes.
            remaining.remove("Node")
            for_nodes.append(without_empty({"kinds": ["Node"], **common, "namespaces": []}))
        # Each of these fields matches only its own kinds, so it needs a selector of its own.
        for group, fields in (
            (["Ingress"], {"ingressClasses": self.flags.get_all("ingress-class")}),
            (["Service"], self._narrow_services(enabled - own)),
            (ROUTE_KINDS, self._narrow_routes(enabled - own)),
        ):
            kinds = [each for each in remaining if each in group]
            if kinds and any(fields.values()):
                selectors.append({"kinds": kinds, **fields})
                remaining = [each for each in remaining if each not in kinds]
        if remaining:
            selectors.append({"kinds": remaining} if selectors or for_nodes or enabled != own else {})
        return [without_empty(each | common) for each in selectors] + for_nodes

    def _narrow_services(self, foreign_sources: Set[str]) -> Manifest:
        types = [each for each in self._service_types if _SERVICE_SOURCES[each] not in foreign_sources]
        return {} if len(types) == len(_SERVICE_SOURCES) else {"serviceTypes": types}

    def _narrow_routes(self, foreign_sources: Set[str]) -> Manifest:
        gateway = {each: self.flags.get(f"gateway-{each}", "*") for each in ("namespace", "name")}
        return {
            "gateways": [gateway] if set(gateway.values()) != {"*"} else [],
            "gatewayLabels": _parse_selector(self.flags, "gateway-label-filter"),
            "parentKinds": ["Gateway"] if _LISTENER_SETS in foreign_sources else [],
        }

    def build_zone_settings(self, domain: str) -> Manifest:
        """Return a Zone's `sources`, apart from its selectors."""
        fields = {
            "hostnames": without_empty(self._build_hostname_filter(domain)),
            "ignoreIngressTLS": self.flags.is_on("ignore-ingress-tls-spec"),
            "excludeNetworks": [*self.flags.get_all("exclude-target-net"), *_invert_networks(self.flags)],
            "defaults": self._build_defaults(),
        }
        return without_empty(fields)

    def build_name_patterns(self, domain: str) -> list[str]:
        """Return patterns for the relative names that `--domain-filter` includes in a zone.

        A grant cannot express exclusions or expressions for absolute names. Only the hostname filter has those.
        """
        domains = self.domains
        if domains.regex_include or domains.regex_exclude or DomainFilter(include=domains.include).matches(domain):
            return [ANY_NAME]
        relative = [each.removesuffix(f".{domain}") for each in _filters_in(domains.include, domain)]
        return [_to_pattern(each) if each else _BELOW_APEX for each in relative] or [ANY_NAME]

    def _build_hostname_filter(self, domain: str) -> Manifest:
        domains = self.domains
        if domains.regex_include or domains.regex_exclude:
            # external-dns searches for an expression, and then ignores the lists of domains.
            expressions = without_empty({"include": domains.regex_include, "exclude": domains.regex_exclude})
            return {key: [f".*(?:{text}).*"] for key, text in expressions.items()}
        is_included = DomainFilter(include=domains.include).matches(domain)
        included = [] if is_included else _filters_in(domains.include, domain)
        excluded = [each for each in domains.exclude if DomainFilter(include=(each,)).overlaps(domain)]
        return {"include": list(map(_to_pattern, included)), "exclude": list(map(_to_pattern, excluded))}

    def _build_defaults(self) -> Manifest:
        flags, defaults = self.flags, dict[str, Any]()
        if self.provider == "cloudflare":
            defaults |= without_empty({"proxied": flags.is_on("cloudflare-proxied"), "ttl": _AUTOMATIC_TTL})
        if self.provider == "route53" and flags.is_on("aws-prefer-cname"):
            defaults["alias"] = False
        floor_s = _parse_seconds(flags, "rfc2136-min-ttl") if self.provider == "rfc2136" else 0
        if ttl_s := max(_parse_seconds(flags, "min-ttl"), floor_s):
            defaults["ttl"] = ttl_s
        if targets := [each.lower().removesuffix(".") for each in flags.get_all("default-targets")]:
            is_forced = flags.is_on("force-default-targets") or self.instance.is_older_than(
                _FIRST_WITH_UNFORCED_TARGETS
            )
            defaults |= without_empty({"targets": targets, "overrideAddresses": is_forced})
        families = [family for kind, family in _FAMILIES.items() if kind in self.managed_types]
        if len(families) == 1:
            defaults["addressFamilies"] = families
        return defaults

    def find_gaps(self) -> Iterator[Gap]:
        """Yield the flags, and the values of translated flags, that the chart cannot express."""
        flags = self.flags
        yield from self.instance.gaps
        yield from (each for each in find_unsupported_flags(flags) if not self._is_translated_for_nodes(each.name))
        if _NODES in flags.get_all("source") and not self.node_domain:
            yield Gap("source=node", _NO_NODE_DOMAIN)
        if self.node_domain and flags.get("fqdn-template") and flags.is_on("combine-fqdn-annotation"):
            yield Gap("combine-fqdn-annotation", f"dns-api publishes Nodes only below {self.node_domain}")
        for name in sorted(set(flags.get_all("source")) - {"empty", *_SOURCES}):
            yield Gap(f"source={name}", "dns-api has no such source, so nothing would update its records")
        if "CNAME" not in self.managed_types or self.managed_types.isdisjoint(_FAMILIES):
            name = "exclude-record-types" if flags.get_all("exclude-record-types") else "managed-record-types"
            yield Gap(name, "dns-api always publishes CNAMEs, and addresses of at least one family")
        if not self.annotation_prefixes <= set(PREFIXES):
            yield Gap("annotation-prefix", f"dns-api reads {' and '.join(PREFIXES)} instead")
        if self.provider == "rfc2136" and len(flags.get_all("rfc2136-host")) > 1:
            yield Gap("rfc2136-host", "dns-api updates only the first server")
        if flags.get("policy") == "create-only":
            yield Gap("policy=create-only", "dns-api updates the records that it owns")
        if flags.get("registry", "txt") not in ("txt", "noop"):
            yield Gap("registry", "dns-api reads only the TXT registry, so name your records with --adopt")

    def _is_translated_for_nodes(self, flag: str) -> bool:
        """Return whether a flag is supported because it affects only Nodes, and none of the instance's other sources."""
        if not self.node_domain:
            return False
        if flag == "fqdn-template":
            return set(self.flags.get_all("source")) == {_NODES}
        return flag == "exclude-unschedulable" and "nodeport" not in self.sources

    def find_warnings(self) -> Iterator[str]:
        domains = self.domains
        if (domains.regex_include or domains.regex_exclude) and (domains.include or domains.exclude):
            yield "--domain-filter and --exclude-domains do not limit the names beside a --regex-domain-* flag"
        if self.instance.deployed.values.keys() & {"server", "kubeconfig"}:
            yield "--server or --kubeconfig may name another cluster, but dns-api publishes the objects of its own"


def _filters_in(filters: Sequence[str], domain: str) -> list[str]:
    return [each for each in filters if _is_in_any(each, [domain])]


def _is_in_any(domain_filter: str, domains: Sequence[str]) -> bool:
    return any(is_at_or_below(domain_filter.lstrip("."), each) for each in domains)


def _to_pattern(domain_filter: str) -> str:
    """A filter with a leading dot covers only the names below it."""
    return (".*" if domain_filter.startswith(".") else r"(.*\.)?") + escape_name(domain_filter)


def _parse_domains(flags: ExternalDnsFlags, name: str) -> tuple[str, ...]:
    domains = tuple(filter(None, (each.strip().lower().removesuffix(".") for each in flags.get_all(name))))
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


def _parse_selector(flags: ExternalDnsFlags, name: str) -> Manifest:
    try:
        selector = parse_selector(flags.get(name))
    except ValueError as error:
        raise SettingError(f"--{name} is not supported: {error}") from error
    if selector is None:
        return {}
    return {"matchExpressions": [without_empty(each.dump()) for each in selector.match_expressions]}


def _parse_seconds(flags: ExternalDnsFlags, name: str) -> int:
    text = flags.get(name)
    try:
        return parse_ttl(text) if text.strip("0hms") else 0
    except ValueError as error:
        raise SettingError(f"--{name} {error}") from error


def _invert_networks(flags: ExternalDnsFlags) -> list[str]:
    """Return the networks that `--target-net-filter` leaves out."""
    try:
        allowed = [ip_network(each.strip(), strict=False) for each in flags.get_all("target-net-filter")]
    except ValueError as error:
        raise SettingError(f"--target-net-filter is invalid: {error}") from error
    outside: list[Any] = [ip_network("0.0.0.0/0"), ip_network("::/0")] if allowed else []
    for network in allowed:
        for each in [each for each in outside if each.overlaps(network)]:
            outside.remove(each)
            if each.supernet_of(network):
                outside += each.address_exclude(network)
    return list(map(str, outside))
