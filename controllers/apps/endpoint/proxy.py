"""Pass on to the provider what it needs to know about a hostname's sources to choose a proxy setting. No I/O."""

from typing import Final

from controllers.api.condition import ConditionType, is_condition_true
from controllers.api.endpoint_group import HTTP_ANNOTATION, WAS_PROXIED_ANNOTATION
from controllers.api.proxy import PROXIED_OPTIONS, is_proxied, leaves_proxy_open
from controllers.api.record_set import RecordSet, RecordSetSpec, proxy_decision_of
from controllers.api.zone import Zone
from controllers.api.zone_sources import SourceKind
from controllers.apps.endpoint.inputs import HostnameInputs, record_key
from controllers.apps.endpoint.selection import PUBLISHED
from lib.base.private import is_private_address

_HTTP_KINDS: Final = frozenset(
    {
        SourceKind.INGRESS,
        SourceKind.HTTP_ROUTE,
        SourceKind.GRPC_ROUTE,
        SourceKind.INGRESS_ROUTE,
        SourceKind.ISTIO_GATEWAY,
        SourceKind.VIRTUAL_SERVICE,
    }
)


def http_annotation(
    zone: Zone, spec: RecordSetSpec, existing: RecordSet | None, inputs: HostnameInputs
) -> dict[str, str]:
    """Return the annotation that says that a source of the hostname serves HTTP, if the provider may need to know."""
    if not leaves_proxy_open(zone.spec.provider.name, spec.type, spec.options):
        return {}
    if existing is not None and _was_programmed(existing):
        # The provider has decided. Adding or removing the annotation now would only cause a write.
        return {HTTP_ANNOTATION: "true"} if HTTP_ANNOTATION in existing.meta.annotations else {}
    verdicts = inputs.placement(zone).verdicts
    published = (each for each in inputs.placer.requests if verdicts[each.endpoint].reason in PUBLISHED)
    is_http = any(origin.kind in _HTTP_KINDS for each in published for origin in each.origins)
    return {HTTP_ANNOTATION: "true"} if is_http else {}


def was_proxied_elsewhere(zone: Zone, spec: RecordSetSpec, inputs: HostnameInputs) -> bool:
    """Return whether a hostname must get the proxy in a Zone, because it had the proxy in a parent or child Zone.

    Suppose that `app.eu` has inherited the proxy in example.com, and that the Zone eu.example.com is created. The
    provider sees a new name in a zone without a wildcard, and would publish the origin.
    """
    if not leaves_proxy_open(zone.spec.provider.name, spec.type, spec.options):
        return False
    if here := [each for each in inputs.record_sets if record_key(each)[0] == zone.key]:
        return any(WAS_PROXIED_ANNOTATION in each.meta.annotations for each in here)
    for each in inputs.record_sets:
        other = inputs.zone_for(each)
        is_other_view = other is not None and other.spec.domain_name == zone.spec.domain_name and not other.deleting
        if not is_other_view and is_proxied(each.spec.options, proxy_decision_of(each)):
            return True
    return False


def with_proxy(spec: RecordSetSpec) -> RecordSetSpec:
    """Return `spec` with the proxy turned on, unless it has only private addresses, which Cloudflare cannot proxy."""
    body = spec.a or spec.aaaa
    if body is not None and all(map(is_private_address, body.addresses)):
        return spec
    return spec.model_copy(update={"ttl": None, "options": {**(spec.options or {}), **PROXIED_OPTIONS}})


def without_idle_refusal(zone: Zone, spec: RecordSetSpec, inputs: HostnameInputs) -> RecordSetSpec:
    """Return `spec` without `proxied: false` if the published RecordSet lacks that option and is not proxied anyway.

    Suppose that a Zone gets `defaults.proxied: false`. Adding the option to all its RecordSets would change no record,
    but the change guard would count each edit.
    """
    options = spec.options or {}
    if options.get("proxied") is not False:
        return spec
    for each in inputs.record_sets:
        is_same = (record_key(each), each.spec.type) == ((zone.key, spec.name), spec.type) and not each.deleting
        is_open = "proxied" not in (each.spec.options or {})
        if is_same and is_open and _was_programmed(each) and proxy_decision_of(each) is None:
            others = {name: value for name, value in options.items() if name != "proxied"}
            return spec.model_copy(update={"options": others or None})
    return spec


def _was_programmed(record_set: RecordSet) -> bool:
    return is_condition_true(record_set.status.conditions, ConditionType.PROGRAMMED)
