"""Manifest builders. By default they describe RecordSets in the Zone `zone` of the hosted ZoneClass `class`.

`spec` adds or replaces fields of the spec. Remaining keyword arguments are metadata, such as `namespace` or `labels`.
"""

from collections.abc import Mapping
from typing import Any

from controllers.api.group import API_VERSION
from controllers.api.record_withdrawal import ADDRESS_LABEL, address_label
from dns_api.operations.output.manifests import dump_yaml
from lib.kube.objects import ResourceRef

type Object = dict[str, Any]
type Fields = Mapping[str, Any]


def provider_ref(name: str) -> dict[str, str]:
    """Return the reference to a built-in provider, such as `route53`."""
    return {"name": f"{name}.dns.appthrust.io", "version": "v1alpha1"}


PROVIDER = provider_ref("hosted")
CONTROLLER = "hosted.dns.appthrust.io/controller"


def manifest(kind: str | ResourceRef, name: str, spec: Fields, **metadata: Any) -> Object:
    """Build an object that has a spec. A kind that is given by name belongs to the group dns.appthrust.io."""
    api_version = API_VERSION
    if isinstance(kind, ResourceRef):
        api_version, kind = kind.api_version, kind.kind
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def zone_class(
    name: str = "class", *, provider: Fields = PROVIDER, spec: Fields | None = None, **metadata: Any
) -> Object:
    fields: Object = {"provider": provider, "controllerName": f"{provider['name']}/controller"}
    if provider == PROVIDER:
        fields["parameters"] = {"nameServers": [{"name": "ns1.example.net", "addresses": ["192.0.2.53"]}]}
    fields.update(spec or {})
    return manifest("ZoneClass", name, fields, **metadata)


def zone(
    domain: str,
    name: str = "zone",
    zone_class: str = "class",
    *,
    provider: Fields = PROVIDER,
    spec: Fields | None = None,
    **metadata: Any,
) -> Object:
    fields = {"domainName": domain, "zoneClassRef": {"name": zone_class}, "provider": provider, **(spec or {})}
    return manifest("Zone", name, fields, **metadata)


def typed_record_set(
    name: str,
    owner: str,
    rdtype: str,
    body: Fields | None,
    *,
    ttl: int | None = 60,
    zone: str = "zone",
    provider: Fields = PROVIDER,
    spec: Fields | None = None,
    **metadata: Any,
) -> Object:
    """Build a RecordSet of any type. A body or TTL of None is left out."""
    fields: Object = {"zoneRef": {"name": zone}, "provider": provider, "type": rdtype, "name": owner}
    if ttl is not None:
        fields["ttl"] = ttl
    if body is not None:
        fields[rdtype.lower()] = body
    fields.update(spec or {})
    return manifest("RecordSet", name, fields, **metadata)


def record_set(name: str, *addresses: str, owner: str | None = None, **options: Any) -> Object:
    """Build a RecordSet of type A. It takes the options of `typed_record_set`."""
    return typed_record_set(name, owner or name, "A", {"addresses": list(addresses) or ["192.0.2.1"]}, **options)


def withdrawal(name: str, owner: str, address: str, *, zone: str = "zone", provider: Fields = PROVIDER) -> Object:
    spec = {"zoneRef": {"name": zone}, "provider": provider, "name": owner, "address": address}
    return manifest("RecordWithdrawal", name, spec, labels={ADDRESS_LABEL: address_label(address)})


def new_namespace(name: str, **metadata: Any) -> Object:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, **metadata}}


def config_map(name: str, data: Object | None = None, **metadata: Any) -> Object:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, **metadata}, "data": data or {}}


def to_yaml(*manifests: Object) -> str:
    return dump_yaml(manifests).removeprefix("---\n")
