"""Builders for valid manifests. Each accepts `changes`, which override fields by dotted path."""

import copy
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.meta import ProviderRef
from controllers.api.provider import Provider, parse_provider
from controllers.api.zone import Zone, parse_zone
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.claims import Resolution
from controllers.core.webhook.handler import LookupUnavailableError
from lib.base.field import FieldError
from lib.kube.objects import ObjectKey

type Manifest = dict[str, Any]

PROVIDER: Final = "edge.example.com"
REF: Final = {"name": PROVIDER, "version": "v1"}
TYPES: Final = ["A", "AAAA", "TXT", "CNAME", "MX", "CAA", "NS"]
ABSENT: Final = object()

BODIES: Final[Mapping[str, Manifest]] = {
    "A": {"a": {"addresses": ["192.0.2.1", "192.0.2.2"]}},
    "AAAA": {"aaaa": {"addresses": ["2001:db8::1"]}},
    "TXT": {"txt": {"values": ["v=spf1 -all"]}},
    "CNAME": {"cname": {"target": "www.example.net"}},
    "MX": {"mx": {"records": [{"preference": 10, "exchange": "mail.example.net"}]}},
    "CAA": {"caa": {"records": [{"flags": 0, "tag": "issue", "value": "ca.example.net"}]}},
    "NS": {"ns": {"nameServers": ["ns1.example.net", "ns2.example.net"]}},
}

KINDS = {
    "providers": "Provider",
    "zoneclasses": "ZoneClass",
    "zones": "Zone",
    "recordsets": "RecordSet",
    "zoneunits": "ZoneUnit",
}


def record_set(record_type: str = "A", changes: Mapping[str, Any] | None = None) -> Manifest:
    spec = {"zoneRef": {"name": "example"}, "provider": REF, "type": record_type, "name": "www", "ttl": 300}
    manifest = {"metadata": meta("app", "www"), "spec": {**spec, **BODIES[record_type]}}
    return with_changes(manifest, changes or {})


def zone(changes: Mapping[str, Any] | None = None) -> Manifest:
    grant = {
        "namespaces": {"selector": {"matchLabels": {"team": "web"}}},
        "records": [{"name": {"pattern": "www|.*[.]app"}, "types": ["A", "AAAA"]}],
    }
    spec = {
        "domainName": "example.com",
        "zoneClassRef": {"namespace": "platform", "name": "edge"},
        "provider": REF,
        "allowedRecordSets": [grant],
    }
    return with_changes({"metadata": meta("app", "example"), "spec": spec}, changes or {})


def zone_class(changes: Mapping[str, Any] | None = None) -> Manifest:
    spec = {
        "provider": REF,
        "controllerName": "edge.example.com/controller",
        "identityRef": {"name": "account"},
        "parameters": {"policy": "Retain"},
        "allowedZones": {"namespaces": {"from": "Selector", "selector": {"matchLabels": {"team": "web"}}}},
    }
    return with_changes({"metadata": meta("platform", "edge"), "spec": spec}, changes or {})


def zone_unit(changes: Mapping[str, Any] | None = None) -> Manifest:
    item = {
        "recordSetNamespace": "app",
        "recordSetName": "www",
        "observedGeneration": 1,
        "name": "www",
        "type": "A",
        "ttl": 300,
        "a": {"addresses": ["192.0.2.1"]},
        "allowed": True,
        "deletionRequested": False,
    }
    in_zone = {
        "ref": {"namespace": "app", "name": "example"},
        "observedGeneration": 1,
        "domainName": "example.com",
        "zoneClassRef": {"namespace": "platform", "name": "edge"},
    }
    spec = {"provider": REF, "zone": in_zone, "part": 0, "recordSets": [item]}
    return with_changes({"metadata": meta("app", "example"), "spec": spec}, changes or {})


def condition(kind: str, status: str, reason: str, **overrides: Any) -> Manifest:
    return {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": "",
        "observedGeneration": 1,
        "lastTransitionTime": "2026-01-01T00:00:00Z",
        **overrides,
    }


def provider(changes: Mapping[str, Any] | None = None) -> Manifest:
    """Build a Provider with an identity, schemas, rules and toggles. Version v1 is at `spec.versions.0`."""
    version = {
        "name": "v1",
        "served": True,
        "storage": True,
        "identity": {"resource": {"group": "edge.example.com", "kind": "EdgeIdentity", "scope": "Namespaced"}},
        "zoneClass": {
            "schemas": {"parameters": schema(policy={"type": "string", "enum": ["Delete", "Retain"]})},
            "validationRules": [
                {"rule": "self.spec.controllerName != 'forbidden.example.com/x'", "message": "Not this one."}
            ],
        },
        "zone": {
            "schemas": {
                "adoption": schema(zoneID={"type": "string", "pattern": "^[0-9a-f]{4}$"}),
                "statusProviderData": schema(zoneID={"type": "string"}),
            },
            "validationRules": [
                {"rule": "self.spec.domainName != 'forbidden.example.com'", "message": "Not this domain."}
            ],
            "additionalConditionReasons": [reason("Programmed", "False", "EdgeQuotaExceeded")],
        },
        "recordSet": {
            "supportedTypes": TYPES,
            "schemas": {
                "options": schema(
                    alias={"type": "boolean"},
                    raw={"type": "boolean"},
                    tags={"type": "array", "maxItems": 20, "items": {"type": "string", "maxLength": 100}},
                ),
                "adoption": schema(recordID={"type": "string"}),
                "statusProviderData": schema(recordID={"type": "string"}),
            },
            "validationRules": [
                {
                    "rule": "!has(self.spec.options) || !has(self.spec.options.alias) || !has(self.spec.ttl)",
                    "message": "An alias has no ttl.",
                }
            ],
            "disableValidations": [
                {"name": name, "when": "self.spec.?options.?alias.orValue(false)"}
                for name in (
                    "require-ttl",
                    "require-a-addresses",
                    "require-aaaa-addresses",
                    "require-txt-values",
                    "forbid-cname-apex",
                )
            ]
            + [{"name": "forbid-txt-non-printable-ascii", "when": "self.spec.?options.?raw.orValue(false)"}],
            "additionalConditionReasons": [reason("Programmed", "False", "EdgeQuotaExceeded")],
        },
        "zoneUnit": {"disableValidations": [], "validationRules": []},
    }
    return with_changes(
        {"metadata": {"name": PROVIDER}, "spec": {"display": {"name": "Edge"}, "versions": [version]}}, changes or {}
    )


def schema(**properties: Mapping[str, Any]) -> Manifest:
    described = {name: {"description": f"The {name}.", **value} for name, value in properties.items()}
    return {"openAPIV3Schema": {"type": "object", "properties": described}}


def reason(kind: str, status: str, name: str) -> Manifest:
    """Build an entry of `additionalConditionReasons`."""
    return {"conditionType": kind, "status": status, "reason": name, "description": "A reason used in tests."}


def meta(namespace: str, name: str) -> Manifest:
    return {"namespace": namespace, "name": name, "generation": 3}


def with_changes(manifest: Mapping[str, Any], changes: Mapping[str, Any]) -> Manifest:
    """Return a deep copy with the values at dotted paths replaced. ABSENT removes a field."""
    out: Manifest = copy.deepcopy(dict(manifest))
    for path, given in changes.items():
        value = given if given is ABSENT else copy.deepcopy(given)
        *parents, last = path.split(".")
        node: Any = out
        for part in parents:
            node = node[int(part)] if isinstance(node, list) else node.setdefault(part, {})
        if isinstance(node, list):
            node[int(last)] = value
        elif value is ABSENT:
            node.pop(last, None)
        else:
            node[last] = value
    return out


def contract(changes: Mapping[str, Any] | None = None) -> Contract:
    result = ContractCache().resolve(parse_provider(provider(changes)), ProviderRef(**REF))
    assert isinstance(result, Contract), result
    return result


CONTRACT: Final = contract()
RESOLUTION: Final[Resolution] = CONTRACT
STORAGE: Final[Resolution] = CONTRACT


def error_summary(errors: Iterable[FieldError]) -> set[tuple[str, str]]:
    return {(error.field, error.reason.name) for error in errors}


def single_error(errors: Iterable[FieldError]) -> FieldError:
    (error,) = errors
    return error


@dataclass
class FakeReader:
    """An in-memory ObjectReader."""

    providers: dict[str, Provider] = field(default_factory=lambda: {PROVIDER: parse_provider(provider())})
    zones: dict[ObjectKey, Zone] = field(default_factory=dict)
    reachable: bool = True

    async def provider(self, name: str) -> Provider | None:
        self._check_reachable()
        return self.providers.get(name)

    async def zone(self, key: ObjectKey) -> Zone | None:
        self._check_reachable()
        return self.zones.get(key)

    def add_zone(self, manifest: Manifest) -> None:
        added = parse_zone(manifest)
        self.zones[added.key] = added

    def _check_reachable(self) -> None:
        if not self.reachable:
            raise LookupUnavailableError("no answer")


MANIFESTS = {
    "providers": provider,
    "zoneclasses": zone_class,
    "zones": zone,
    "recordsets": lambda changes=None: record_set("A", changes),
    "zoneunits": zone_unit,
}


def review(plural: str, operation: str, new: Manifest | None, old: Manifest | None = None, **more: Any) -> Manifest:
    metadata = (new or old or {}).get("metadata", {})
    request = {
        "uid": "7b4f",
        "kind": {"group": "dns.appthrust.io", "version": "v1alpha1", "kind": KINDS[plural]},
        "operation": operation,
        "name": metadata.get("name", ""),
        "namespace": metadata.get("namespace", ""),
        "object": new,
        "oldObject": old,
        "dryRun": False,
        **more,
    }
    return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}
