"""Pass on to the provider what it needs to know about a hostname's sources to choose a proxy setting. No I/O."""

from __future__ import annotations

from typing import Final

from controllers.api.condition import ConditionType, is_condition_true
from controllers.api.endpoint_group import HTTP_ANNOTATION
from controllers.api.proxy import leaves_proxy_open
from controllers.api.record_set import RecordSet, RecordSetSpec, proxy_decision_of
from controllers.api.zone import Zone
from controllers.api.zone_sources import SourceKind
from controllers.apps.endpoint.inputs import HostnameInputs, record_key
from controllers.apps.endpoint.selection import PUBLISHED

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
