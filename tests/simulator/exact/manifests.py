"""Builds the objects that declare the state of the model."""

from typing import Final

from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS
from controllers.apps.source.ingress import INGRESSES
from tests.conformance.drivers import CloudDriver
from tests.simulator.cluster import Cluster, Object
from tests.simulator.exact.model import CHILD, SHARED_ROUTE, Delegation, Entry, Source, Zone
from tests.simulator.exact.tenancy import OWNER, Claim, Eviction, Grant
from tests.simulator.paths import PATHS, TARGET
from tests.simulator.site import Change, Site, View
from tests.simulator.web_servers import BACKUP, CHECK

TEAM_LABEL: Final = "team"
"""Grants select a namespace by this label."""
_CHECK: Final = CHECK | {"intervalSeconds": 8, "failureThreshold": 2, "successThreshold": 2}
_PREFIX: Final = "external-dns.alpha.kubernetes.io/"
TTL_ANNOTATION: Final = f"{_PREFIX}ttl"


def view_of(cluster: Cluster, zone: Zone) -> View:
    return View(cluster, zone.name, zone.domain, zone.provider, zone.group)


def namespace(name: str, *, is_labeled: bool = True) -> Object:
    labels = {TEAM_LABEL: name if is_labeled else "none"}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def grant(each: Grant) -> Object:
    records = [{"name": {"pattern": pattern}, "types": list(types)} for pattern, types in each.rules]
    entry: Object = {"namespaces": {"selector": {"matchLabels": {TEAM_LABEL: each.author}}}, "records": records}
    if each.limit is not None:
        entry["maxRecordSets"] = each.limit
    return entry


def grants(zone: Zone) -> list[Object]:
    """Return a Zone's `allowedRecordSets`."""
    entries = [grant(each) for each in zone.tenancy.grants if not each.is_general]
    if any(each.is_general for each in zone.tenancy.grants):
        entries.append({"namespaces": {"from": "All"}})
    return entries


def tracking(owner_id: str) -> Object:
    """Return the parameters of a ZoneClass that turn on ownership tracking."""
    return {"ownership": {"mode": "Snapshot", "ownerID": owner_id}}


def chart_objects(cluster: Cluster, zone: Zone, owner_id: str) -> list[Object]:
    """Return the ZoneClass and the Zone that the chart declares for a zone that exists at its provider."""
    view, backend = view_of(cluster, zone), cluster.backends[zone.provider]
    zone_class, manifest = view.zone_class(), view.zone(allowedRecordSets=grants(zone))
    zone_class["spec"] |= {"deletionProtection": True, "ttl": {"default": zone.default_ttl_s}}
    zone_class["spec"]["parameters"] |= tracking(owner_id)
    if isinstance(backend, CloudDriver):
        manifest["spec"]["adoption"] = backend.zone_adoption(zone.domain)
    return [zone_class, manifest]


def eviction(each: Eviction) -> Object:
    fields = {"namespace": each.author, "name": each.name, "type": each.type}
    return {name: value for name, value in fields.items() if value is not None}


def record_set(cluster: Cluster, zone: Zone, claim: Claim) -> Object:
    manifest = view_of(cluster, zone).record_set(Change(claim.author, claim.name, "", claim.type))
    declared, spec, values = claim.spec, manifest["spec"], sorted(claim.spec.values)
    manifest["metadata"]["name"] = claim.object_name
    if claim.author == OWNER:  # The reference is immutable, so it must be spelled as the commands spell it.
        del spec["zoneRef"]["namespace"]
    if declared.pointer != "auto":
        manifest["metadata"]["annotations"] = {"dns.appthrust.io/ptr": declared.pointer}
    spec["ttl"] = declared.ttl_s
    del spec[claim.type.lower()]
    if claim.type in ("DNAME", "DS"):
        spec["rdata"] = values
    else:
        spec[claim.type.lower()] = _body(claim.type, values)
    if declared.is_disabled:
        spec["disabled"] = True
    if declared.alias is not None:
        del spec["a"]
        spec["options"] = {"alias": {"dnsName": declared.alias}}
    if declared.is_proxied and not declared.inherits_proxy:
        del spec["ttl"]
        spec["options"] = {"proxied": True, "ttl": "Auto"}
    if declared.is_checked:
        backup = {"backup": [BACKUP]} if claim.type == "A" else {}
        spec["options"] = {"routing": {"healthCheck": _CHECK, **backup}}
    if declared.drained is not None:
        weights = {each: 0 if each == declared.drained else 10 for each in values}
        members = [{"id": each.replace(".", "-"), "value": each, "weight": weight} for each, weight in weights.items()]
        spec["options"] = {"routing": {"weighted": members}}
    return manifest


def _body(rdtype: str, values: list[str]) -> Object:
    if rdtype in ("A", "AAAA"):
        return {"addresses": values}
    if rdtype == "TXT":
        return {"values": values}
    names = [each.removesuffix(".") for each in values]
    if rdtype == "CNAME":
        return {"target": names[0]}
    if rdtype == "NS":
        return {"nameServers": names}
    fields = {
        "MX": ("preference", "exchange"),
        "SRV": ("priority", "weight", "port", "target"),
        "CAA": ("flags", "tag", "value"),
        "HTTPS": ("priority", "target"),
        "PTR": ("target",),
    }
    rows = [[int(word) if word.isdigit() else word.strip('"') for word in each.split()] for each in names]
    return {"records": [dict(zip(fields[rdtype], row, strict=True)) for row in rows]}


def source_objects(cluster: Cluster, main: Zone, name: str, source: Source) -> list[Object]:
    """Return the objects of a source. The first has the targets, and the last has the hostname."""
    address = "192.0.2.99" if source.is_declared or source.type == "CNAME" else source.target
    path = PATHS["gateway" if source.kind == SHARED_ROUTE else source.kind]
    objects = path.objects(Site.of(view_of(cluster, main)), Change(source.author, source.name, address))
    for each in objects:
        each["metadata"] = {"annotations": {}, **each["metadata"], "name": name}
    first, last = objects[0], objects[-1]
    if first is not last:  # A route and its Gateway.
        last["spec"]["parentRefs"][0]["name"] = name
    if source.kind == SHARED_ROUTE:
        shared = {"namespace": OWNER, "name": "shared"}
        first["metadata"] |= shared
        first["spec"]["listeners"][0]["allowedRoutes"] = {"namespaces": {"from": "All"}}
        last["spec"]["parentRefs"][0] |= shared
    if source.weight is not None:
        last["metadata"]["annotations"] |= {
            f"{_PREFIX}set-identifier": name,
            f"{_PREFIX}aws-weight": str(source.weight),
        }
    if source.is_declared:
        first["metadata"]["annotations"][TARGET] = source.target
    elif source.type == "CNAME" and first is last:
        first["status"] = {"loadBalancer": {"ingress": [{"hostname": source.target}]}}
    elif source.type == "CNAME":
        first["status"] = {"addresses": [{"type": "Hostname", "value": source.target}]}
    if source.ttl_s is not None:
        last["metadata"]["annotations"][TTL_ANNOTATION] = str(source.ttl_s)
    if source.is_proxied:
        last["metadata"]["annotations"][f"{_PREFIX}cloudflare-proxied"] = "true"
    if source.is_solver:
        last["metadata"]["labels"] = {"acme.cert-manager.io/http01-solver": "true"}
    if source.is_internal:
        assert first["kind"] == INGRESSES.kind
        first["spec"]["ingressClassName"] = "internal"
    return objects


def dns_endpoint(main: Zone, name: str, entry: Entry) -> Object:
    endpoint = {
        "dnsName": main.absolute(entry.name),
        "recordType": entry.type,
        "recordTTL": entry.ttl_s,
        "targets": [entry.value],
    }
    return {
        "apiVersion": DNS_ENDPOINTS.api_version,
        "kind": DNS_ENDPOINTS.kind,
        "metadata": {"namespace": entry.author, "name": name},
        "spec": {"endpoints": [endpoint]},
    }


def child_objects(cluster: Cluster, main: Zone, delegation: Delegation) -> list[Object]:
    """Return the ZoneClass and Zone of the child."""
    child = View(cluster, CHILD, main.absolute(CHILD))
    zone_class = child.zone_class()
    servers = [{"name": name} | ({"addresses": [address]} if address else {}) for name, address in delegation.servers]
    zone_class["spec"]["parameters"]["nameServers"] = servers
    return [zone_class, child.zone(delegation={"ttl": delegation.ttl_s})]
