"""Parse the annotations that configure a source object, including the annotations of external-dns.

An annotation can be invalid or unsupported. What happens then depends on whether ignoring the annotation could send
traffic to the wrong place. Suppose that an Ingress publishes `www.example.com`:

- With `ttl: soon`, the records are published without that TTL, and the Ingress gets a warning.
- With `ingress-hostname-source: both`, the hostnames are unclear. The records are frozen: they stay as published.
- With `cloudflare-proxied: maybe`, the records are frozen only in Zones at Cloudflare.
"""

from collections.abc import Callable, Container, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.endpoint import (
    MAX_HOSTNAMES,
    MAX_PROPERTIES,
    MAX_STATE_MESSAGE_CHARS,
    NO_OPTIONS,
    EndpointOptions,
    EndpointReason,
    ProviderProperty,
    UnusableSetting,
    first_of_each_scope,
)
from controllers.api.endpoint_group import ENDPOINT_GROUP
from controllers.api.traits import SettingScope
from controllers.apps.shared.hostnames import SkippedHostname, split_list
from controllers.apps.source.plan import KEEP, MAX_QUOTED_CHARS, DesiredEndpoint, Published, SourceWarning
from controllers.apps.source.routing import OWN_ANNOTATIONS, ROUTING_FIELDS, ROUTING_SCOPES, take_routing
from lib.base.duration import parse_duration
from lib.kube.objects import ObjectReference
from lib.zonemodel.records import MAX_TTL_S

HOSTNAMES_ANNOTATION: Final = f"{ENDPOINT_GROUP}/hostnames"
PREFIXES: Final = ("external-dns.kubernetes.io/", "external-dns.alpha.kubernetes.io/")
CONTROLLER_NAME: Final = "dns-controller"
OPTION_NAMES: Final = ROUTING_FIELDS.keys() | {
    "alias",
    "aws-evaluate-target-health",
    "evaluate-target-health",
    "cloudflare-proxied",
}
COMMON_NAMES: Final = OPTION_NAMES | {"hostname", "ttl", "controller"}
_SCOPES: Final[Mapping[str, SettingScope]] = {
    **ROUTING_SCOPES,
    "alias": SettingScope.ALIASES,
    "aws-evaluate-target-health": SettingScope.ROUTE53,
    "evaluate-target-health": SettingScope.ROUTE53,
    "aws-geoproximity-bias": SettingScope.ROUTE53,
    "aws-geoproximity-coordinates": SettingScope.ROUTE53,
    "aws-geoproximity-local-zone-group": SettingScope.ROUTE53,
    "aws-geoproximity-region": SettingScope.ROUTE53,
    "aws-hosted-zone-id": SettingScope.ROUTE53,
    "aws-target-hosted-zone": SettingScope.ROUTE53,
    "cloudflare-custom-hostname": SettingScope.CLOUDFLARE,
    "cloudflare-proxied": SettingScope.CLOUDFLARE,
    "cloudflare-region-key": SettingScope.CLOUDFLARE,
    "coredns-group": SettingScope.WEBHOOK,
    "scw-priority": SettingScope.WEBHOOK,
}
"""The settings that affect traffic only at some providers, each mapped to the providers that it affects.

If such a setting is invalid, records are frozen only at those providers. A setting that is listed here but has no
parser in _FIELDS is unsupported, so any non-empty value freezes the records.
"""
_SCOPE_TITLES: Final = {
    SettingScope.ROUTE53: "at Route 53",
    SettingScope.CLOUDFLARE: "at Cloudflare",
    SettingScope.WEBHOOK: "at webhook providers",
    SettingScope.ALIASES: "at providers with aliases",
    SettingScope.WEIGHTS: "at providers with weights",
    SettingScope.ROUTING_POLICIES: "at providers with routing policies",
}
_ADDRESS_CHOICES: Final = {"access": ("public", "private"), "endpoints-type": ("NodeExternalIP", "HostIP")}
"""The annotations with which external-dns selects a Service's addresses, each with the values that do so.

dns-api does not support these annotations. It freezes the records rather than publish other addresses than intended.
"""
MAX_LIST_ITEMS: Final = 4 * MAX_HOSTNAMES
"""The limit on hostnames or targets in one annotation or spec. A longer list freezes the object's records."""
_UNCHANGED_NOTICE: Final = "Records are left unchanged until you correct or remove it."
_OWN_TARGET_ADVICE: Final = (
    "To give this route its own target, remove the annotation and create an EndpointRecordSet in the route's namespace, "
    "with the hostname in spec.hostnames and the target in spec.targets. "
    "To change the target of all routes, annotate the Gateway."
)
_TARGET_FROM: Final = "target-from"
"""The annotation with which external-dns reads the targets from another object. A `target` annotation comes first."""
_WEBHOOK_PREFIX: Final = "webhook-"
_CONFLICTING_PREFIXES: Final = "conflicts with the same setting under another prefix"
_ALIAS_TYPES: Final = ("A", "AAAA")
_ANNOTATION_ONLY: Final = "annotation-only"
_DEFINED_ONLY: Final = "defined-hosts-only"


@dataclass(frozen=True, slots=True)
class Annotations:
    """The DNS settings that were parsed from one object's annotations.

    Attributes:
        ignored: A warning for each annotation that is skipped, while the records are still updated.
        blockers: A message for each problem that freezes the object's records in all Zones. Problems that freeze
            records only at some providers are in `options.unusable` instead.
        has_foreign_targets: Whether the targets are meant to come from another object, and so are unknown.
    """

    hostnames: tuple[str, ...] = ()
    internal_hostnames: tuple[str, ...] = ()
    targets: tuple[str, ...] = ()
    ingress: str = ""
    hostname_source: str = ""
    controller: str = CONTROLLER_NAME
    options: EndpointOptions = NO_OPTIONS
    ignored: tuple[str, ...] = ()
    blockers: tuple[str, ...] = ()
    has_foreign_targets: bool = False

    @property
    def excluded(self) -> bool:
        """Whether the `controller` annotation assigns the object to a DNS controller other than dns-api."""
        return self.controller != CONTROLLER_NAME

    def blocked_by(self, problem: str) -> Annotations:
        """Return a copy with `problem` added to `blockers`, which freezes the object's records."""
        return replace(self, blockers=(*self.blockers, f"{problem}. {_UNCHANGED_NOTICE}"))

    def select_hostnames(self, defined: Iterable[str]) -> tuple[str, ...]:
        """Combine the hostnames in an object's spec with the annotated ones."""
        return (
            *(defined if self.hostname_source != _ANNOTATION_ONLY else ()),
            *(self.hostnames if self.hostname_source != _DEFINED_ONLY else ()),
        )

    def warnings(self, regarding: ObjectReference | None = None) -> list[SourceWarning]:
        unusable = (each.message for each in self.options.unusable or ())
        messages = (*self.blockers, *unusable, *self.ignored)
        return [SourceWarning("EndpointAnnotationUnsupported", each, regarding) for each in messages]

    def skip(self, hostnames: Iterable[str]) -> list[SkippedHostname]:
        """Return an UnsupportedAnnotation entry for each hostname, with the first message in `blockers`."""
        reason: Final = EndpointReason.UNSUPPORTED_ANNOTATION
        return [SkippedHostname(hostname=each[:253], reason=reason, message=self.blockers[0]) for each in hostnames]

    def apply(self, desired: DesiredEndpoint, published: Published) -> DesiredEndpoint:
        """Adjust a planned endpoint for problems with the object's annotations, and add the warnings about them.

        An object that is assigned to another DNS controller gets an empty endpoint. An object with `blockers` keeps its
        published hostnames unchanged, and gets no new hostnames.
        """
        if self.excluded:
            return DesiredEndpoint()
        if self.blockers:
            skipped = self.skip(sorted({*desired.hostnames, *published}))
            desired = replace(desired, hostnames=dict.fromkeys(published, KEEP), skipped=skipped, warnings=())
        desired = _keep_weighted_members(desired, published)
        return replace(desired, warnings=[*self.warnings(), *desired.warnings])


def _keep_weighted_members(desired: DesiredEndpoint, published: Published) -> DesiredEndpoint:
    """Keep an object's published share of a weighted hostname if the object's routing settings have become invalid.

    Suppose that the Ingresses `blue` and `green` share `www` by weight, and `green` is edited to `aws-weight: many`.
    The EndpointRecordSet of `green` then keeps its last valid weight and targets. So the mistake neither removes
    `green` from the answer nor stops updates from `blue`.
    """
    skipped = []
    for name, hostname in desired.hostnames.items():
        problems = _find_weight_problems(hostname.options)
        if not problems or name not in published:
            continue
        before = published[name].options
        if before.is_weighted and not _find_weight_problems(before):
            skipped.append(
                SkippedHostname(hostname=name, reason=EndpointReason.UNSUPPORTED_ANNOTATION, message=problems[0])
            )
    if not skipped:
        return desired
    kept = {each.hostname: KEEP for each in skipped}
    return replace(desired, hostnames={**desired.hostnames, **kept}, skipped=[*skipped, *desired.skipped])


def _find_weight_problems(options: EndpointOptions) -> list[str]:
    """Return the messages of the invalid or unsupported settings that can freeze a weighted record.

    Settings that affect only Cloudflare or webhook providers are left out, because those providers have no weights.
    """
    without_weights = (SettingScope.CLOUDFLARE, SettingScope.WEBHOOK)
    return [each.message for each in options.unusable or () if each.scope not in without_weights]


def normalize_hostname(text: str) -> str:
    return text.lower().removesuffix(".") or text


def _parse_list(text: str) -> tuple[str, ...]:
    if text.count(",") >= MAX_LIST_ITEMS:
        raise ValueError(f"must have at most {MAX_LIST_ITEMS} items")
    return tuple(split_list(text))


def _parse_names(text: str) -> tuple[str, ...]:
    return tuple(sorted({normalize_hostname(each) for each in _parse_list(text)}))


def parse_ttl(text: str) -> int:
    # external-dns ignores a TTL in days or weeks, so accepting one would change records that are published already.
    with suppress(ValueError):
        ttl_s = int(parse_duration(text))
        if 1 <= ttl_s <= MAX_TTL_S and "d" not in text and "w" not in text:
            return ttl_s
    raise ValueError(f"must be 1 to {MAX_TTL_S} seconds, written like 60 or 1m")


def _parse_bool(text: str) -> bool:
    if text.lower() not in {"true", "t", "1", "false", "f", "0"}:
        raise ValueError("must be true or false")
    return text[0] in "tT1"


def _parse_alias(text: str) -> bool | str:
    if text in _ALIAS_TYPES:
        return text
    try:
        return _parse_bool(text)
    except ValueError:
        raise ValueError("must be true, false, A or AAAA") from None


def _parse_hostname_source(text: str) -> str:
    if text.lower() not in {_ANNOTATION_ONLY, _DEFINED_ONLY}:
        raise ValueError(f"must be {_ANNOTATION_ONLY} or {_DEFINED_ONLY}")
    return text.lower()


_FIELDS: Final[Mapping[str, tuple[str, Callable[[str], Any]]]] = {
    "hostname": ("hostnames", _parse_names),
    "internal-hostname": ("internal_hostnames", _parse_names),
    "target": ("targets", _parse_names),
    "ingress": ("ingress", str),
    "controller": ("controller", str),
    "ingress-hostname-source": ("hostname_source", _parse_hostname_source),
    "gateway-hostname-source": ("hostname_source", _parse_hostname_source),
    "ttl": ("ttl", parse_ttl),
    "alias": ("alias", _parse_alias),
    "aws-evaluate-target-health": ("evaluate_target_health", _parse_bool),
    "evaluate-target-health": ("evaluate_target_health", _parse_bool),
    "cloudflare-proxied": ("proxied", _parse_bool),
    **ROUTING_FIELDS,
}


def parse_annotations(annotations: Mapping[str, str], supported: Container[str]) -> Annotations:
    """Parse an object's annotations into DNS settings.

    `supported` lists the annotations that apply to the object's kind, without their prefix, such as `target`.
    """
    settings = ((key, text) for key, text in annotations.items() if key.startswith(PREFIXES) or key in OWN_ANNOTATIONS)
    found = parse_settings(settings, supported)
    # In external-dns, the annotation `alias: "false"` does not force a CNAME; only the property of a DNSEndpoint does.
    # So the annotation only turns off a Zone's preference for aliases, and the provider chooses the type.
    if found.options.alias is False:
        found = replace(found, options=found.options.model_copy(update={"alias": None, "ignore_default_alias": True}))
    if HOSTNAMES_ANNOTATION in annotations and "hostname" in supported:
        found = replace(found, controller=CONTROLLER_NAME)
        try:
            found = replace(found, hostnames=_parse_list(annotations[HOSTNAMES_ANNOTATION]))
        except ValueError as error:
            found = found.blocked_by(f"{HOSTNAMES_ANNOTATION} {error}")
    return found


def parse_settings(settings: Iterable[tuple[str, str]], supported: Container[str]) -> Annotations:
    """Parse external-dns annotations, or the equivalent DNSEndpoint properties such as `aws/weight`."""
    values: dict[str, Any] = {}
    properties: dict[str, ProviderProperty] = {}
    ignored, blockers, unusable = [], [], []

    def freeze(problem: str, scope: SettingScope | None) -> None:
        if scope is None:
            blockers.append(f"{problem}. {_UNCHANGED_NOTICE}")
            return
        message = f"{problem}. Records {_SCOPE_TITLES[scope]} are left unchanged until you correct or remove it."
        unusable.append(UnusableSetting(scope=scope, message=message[:MAX_STATE_MESSAGE_CHARS]))

    ordered = sorted(settings, reverse=True)
    has_target = any(_setting_name(key) == "target" and text.strip(", ") for key, text in ordered)
    for key, text in ordered:
        name = _setting_name(key)
        quoted = f"{key[:MAX_QUOTED_CHARS]}: {text[:MAX_QUOTED_CHARS]!r}"
        if _is_misplaced(name, supported):
            is_route_target = name == "target" and "gateway-hostname-source" in supported
            advice = _OWN_TARGET_ADVICE if is_route_target else "Move or remove it."
            ignored.append(f"{quoted} has no effect on this kind of object. {advice}")
        elif name == _TARGET_FROM and text and not has_target:
            values["has_foreign_targets"] = True
            freeze(f"{quoted} is not supported; set the target annotation instead", None)
        elif name.startswith(_WEBHOOK_PREFIX):
            if error := _store_property(properties, key, text):
                freeze(f"{quoted} {error}", SettingScope.WEBHOOK)
        elif error := _store(values, name, text):
            if _steers_traffic(name, text):
                freeze(f"{quoted} {error}", _SCOPES.get(name))
            else:
                ignored.append(f"{quoted} {error}, so the records are published without it.")
    options = {name: values.pop(name) for name in EndpointOptions.model_fields if name in values}
    if options.get("alias") in _ALIAS_TYPES:
        options |= {"alias": True, "alias_type": options["alias"]}
    options["provider_specific"] = tuple(properties[name] for name in sorted(properties)) or None
    options["routing"] = take_routing(values, freeze)
    options["unusable"] = first_of_each_scope(unusable)
    return Annotations(**values, options=EndpointOptions(**options), ignored=tuple(ignored), blockers=tuple(blockers))


def _setting_name(key: str) -> str:
    """Return the name under which an annotation or DNSEndpoint property is looked up.

    For example, both `external-dns.kubernetes.io/aws-weight` and the property `aws/weight` give `aws-weight`.
    """
    prefix, _, name = key.partition("/")
    # external-dns accepts Cloudflare's properties under any annotation prefix.
    is_cloudflare = name.startswith("cloudflare-") and prefix != "webhook"
    return name if key.startswith(PREFIXES) or is_cloudflare else key.replace("/", "-")


def _steers_traffic(name: str, text: str) -> bool:
    """Return whether ignoring an invalid or unsupported setting could change where traffic goes.

    If so, the caller freezes the records. An unknown name does not count, because people invent annotations under the
    prefix of external-dns to use in filters.
    """
    if name in _FIELDS:
        return name != "ttl"
    if name in _SCOPES:
        return bool(text)
    return text in _ADDRESS_CHOICES.get(name, ())


def _is_misplaced(name: str, supported: Container[str]) -> bool:
    """Return whether dns-api knows a setting, but the setting does not apply to this kind of object."""
    if name in _SCOPES or name.startswith(_WEBHOOK_PREFIX):
        # Provider-specific settings are not all listed in `supported`. They apply to the same kinds as `alias`.
        return "alias" not in supported
    if name == _TARGET_FROM:
        return "target" not in supported
    return (name in _FIELDS or name in _ADDRESS_CHOICES) and name not in supported


def _store_property(properties: dict[str, ProviderProperty], key: str, text: str) -> str | None:
    """Add a setting for the webhook provider to `properties`. Return an error message, or None on success.

    The annotation `webhook-NAME` and the DNSEndpoint property `webhook/NAME` are both stored as `webhook/NAME`.
    """
    setting = key.partition("/")[2] if key.startswith(PREFIXES) else key
    name = f"webhook/{setting[len(_WEBHOOK_PREFIX) :]}"
    try:
        parsed = ProviderProperty(name=name, value=text)
    except ValueError:
        return "is too long"
    if name not in properties and len(properties) >= MAX_PROPERTIES:
        return f"exceeds the limit of {MAX_PROPERTIES} properties"
    return None if properties.setdefault(name, parsed) == parsed else _CONFLICTING_PREFIXES


def _store(values: dict[str, Any], name: str, text: str) -> str | None:
    """Parse a setting into `values`, or return an error message."""
    if name not in _FIELDS:
        return "is not supported"
    field, parse = _FIELDS[name]
    try:
        value = parse(text)
    except ValueError as error:
        return str(error)
    if values.setdefault(field, value) == value:
        return None
    # The setting appears under two prefixes with different values. Unless the setting is `ttl`, the caller then freezes
    # the records. Letting one value win could drop hostnames, or assign the object to another controller. So combine
    # the lists of hostnames, and reset the two settings that can exclude hostnames to their defaults.
    if field == "hostnames":
        values[field] += value
    elif field in {"controller", "hostname_source"}:
        del values[field]
    return _CONFLICTING_PREFIXES
