"""The manifests and zone files that a user would write."""

from __future__ import annotations

import json

from tests.product.model.installation import Object
from tests.product.model.zone import DOMAIN, GLUE, NAME_SERVER, OWNER, TENANTS, Key, Records, RRset
from tests.support.objects import PROVIDER, manifest


def declared_fields(obj: Object) -> Object:
    """Return the manifest of an object that `dns-api get` printed."""
    return manifest(obj["kind"], obj["metadata"]["name"], obj["spec"], namespace=obj["metadata"]["namespace"])


def moved(obj: Object, namespace: str) -> Object:
    """Return the copy of a ZoneClass, Zone or RecordSet for a zone that moves. Tenants keep their names."""
    name, spec = obj["metadata"]["name"], dict(obj["spec"])
    if obj["kind"] == "RecordSet":
        name, spec["zoneRef"] = object_name(Key(spec["name"], spec["type"])), {"name": DOMAIN}
        if (tenant := obj["metadata"]["namespace"]) in TENANTS:
            spec["zoneRef"]["namespace"] = namespace
            return manifest(obj["kind"], f"moved-{name}", spec, namespace=tenant)
    return manifest(obj["kind"], name, spec, namespace=namespace)


def grants() -> list[Object]:
    tenants = {"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "In", "values": list(TENANTS)}]}
    records = {"name": {"pattern": r".*\.apps"}, "types": ["A", "AAAA", "CNAME", "MX", "TXT"]}
    return [{"namespaces": {"selector": tenants}, "records": [records]}]


def object_name(key: Key) -> str:
    return f"{key.name.replace('@', 'apex').replace('*', 'any').replace('.', '-')}-{key.type.lower()}"


def body(key: Key, rrset: RRset) -> Object:
    """Return the TTL and the typed body of a RecordSet."""
    values = sorted(rrset.values)
    match key.type:
        case "A" | "AAAA":
            fields: Object = {"addresses": values}
        case "CNAME":
            fields = {"target": values[0].removesuffix(".")}
        case "TXT":
            fields = {"values": [json.loads(each) for each in values]}
        case _:
            pairs = (each.removesuffix(".").split() for each in values)
            fields = {"records": [{"preference": int(number), "exchange": host} for number, host in pairs]}
    return {"ttl": rrset.ttl, key.type.lower(): fields}


def record_set(namespace: str, name: str, key: Key, rrset: RRset) -> Object:
    # The reference is immutable, so it must be spelled as the CLI spells it.
    zone_ref = {"name": DOMAIN} if namespace == OWNER else {"name": DOMAIN, "namespace": OWNER}
    spec = {"zoneRef": zone_ref, "provider": PROVIDER, "name": key.name, "type": key.type, **body(key, rrset)}
    return manifest("RecordSet", name, spec, namespace=namespace)


def service(namespace: str, key: Key, rrset: RRset) -> Object:
    """Return a Service that publishes one record set."""
    annotations = {
        "external-dns.alpha.kubernetes.io/hostname": key.fqdn,
        "external-dns.alpha.kubernetes.io/target": ",".join(sorted(rrset.values)),
        "external-dns.alpha.kubernetes.io/ttl": str(rrset.ttl),
    }
    metadata = {"namespace": namespace, "name": service_name(key), "annotations": annotations}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def service_name(key: Key) -> str:
    """The name does not depend on the type, so that one Service can change between addresses and a hostname."""
    return object_name(Key(key.name, "svc"))


def zone_file(serial: int, records: Records) -> str:
    text = (
        f"$ORIGIN {DOMAIN}.\n@ 3600 SOA {NAME_SERVER} hostmaster {serial} 7200 900 86400 60\n@ 3600 NS {NAME_SERVER}\n"
    )
    for key, rrset in {**GLUE, **records}.items():
        text += "".join(f"{key.name} {rrset.ttl} {key.type} {value}\n" for value in sorted(rrset.values))
    return text
