"""Field numbers of the built-in kinds that kubectl and Helm send as protobuf, and of the envelope around them."""

from collections.abc import Mapping
from typing import Any

from dns_api.standalone.protobuf.wire import (
    Field,
    MessageDescriptor,
    base64_bytes,
    boolean,
    decode_message,
    int_or_string,
    integer,
    json_object,
    map_entry,
    message,
    require_bytes,
    seconds_time,
    string,
)

_OWNER_REFERENCE = {
    1: Field("kind", string),
    3: Field("name", string),
    4: Field("uid", string),
    5: Field("apiVersion", string),
    6: Field("controller", boolean, optional=True),
    7: Field("blockOwnerDeletion", boolean, optional=True),
}

_MANAGED_FIELDS_ENTRY = {
    1: Field("manager", string),
    2: Field("operation", string),
    3: Field("apiVersion", string),
    4: Field("time", seconds_time),
    6: Field("fieldsType", string),
    7: Field("fieldsV1", json_object),
    8: Field("subresource", string),
}

OBJECT_META = {
    1: Field("name", string),
    2: Field("generateName", string),
    3: Field("namespace", string),
    4: Field("selfLink", string),
    5: Field("uid", string),
    6: Field("resourceVersion", string),
    7: Field("generation", integer),
    8: Field("creationTimestamp", seconds_time),
    9: Field("deletionTimestamp", seconds_time),
    10: Field("deletionGracePeriodSeconds", integer, optional=True),
    11: Field("labels", map_entry(string), is_map=True),
    12: Field("annotations", map_entry(string), is_map=True),
    13: Field("ownerReferences", message(_OWNER_REFERENCE), repeated=True),
    14: Field("finalizers", string, repeated=True),
    17: Field("managedFields", message(_MANAGED_FIELDS_ENTRY), repeated=True),
}
METADATA = Field("metadata", message(OBJECT_META))

CONDITION = {
    1: Field("type", string),
    2: Field("status", string),
    3: Field("observedGeneration", integer),
    4: Field("lastTransitionTime", seconds_time),
    5: Field("reason", string),
    6: Field("message", string),
}

SELECTOR_REQUIREMENT = {
    1: Field("key", string),
    2: Field("operator", string),
    3: Field("values", string, repeated=True),
}

_PRECONDITIONS = {
    1: Field("uid", string, optional=True),
    2: Field("resourceVersion", string, optional=True),
}

DELETE_OPTIONS = {
    1: Field("gracePeriodSeconds", integer, optional=True),
    2: Field("preconditions", message(_PRECONDITIONS), optional=True),
    3: Field("orphanDependents", boolean, optional=True),
    4: Field("propagationPolicy", string, optional=True),
    5: Field("dryRun", string, repeated=True),
    6: Field("ignoreStoreReadErrorWithClusterBreakingPotential", boolean, optional=True),
}


_NAMESPACE_CONDITION = {
    1: Field("type", string),
    2: Field("status", string),
    4: Field("lastTransitionTime", seconds_time),
    5: Field("reason", string),
    6: Field("message", string),
}
_NAMESPACE_STATUS = {
    1: Field("phase", string),
    2: Field("conditions", message(_NAMESPACE_CONDITION), repeated=True),
}
NAMESPACE = {
    1: METADATA,
    2: Field("spec", message({1: Field("finalizers", string, repeated=True)})),
    3: Field("status", message(_NAMESPACE_STATUS)),
}

SECRET = {
    1: METADATA,
    2: Field("data", map_entry(base64_bytes), is_map=True),
    3: Field("type", string),
    4: Field("stringData", map_entry(string), is_map=True),
    5: Field("immutable", boolean, optional=True),
}

CONFIG_MAP = {
    1: METADATA,
    2: Field("data", map_entry(string), is_map=True),
    3: Field("binaryData", map_entry(base64_bytes), is_map=True),
    4: Field("immutable", boolean, optional=True),
}

OBJECT_REFERENCE = {
    1: Field("kind", string),
    2: Field("namespace", string),
    3: Field("name", string),
    4: Field("uid", string),
    5: Field("apiVersion", string),
    6: Field("resourceVersion", string),
    7: Field("fieldPath", string),
}

SERVICE_ACCOUNT = {
    1: METADATA,
    2: Field("secrets", message(OBJECT_REFERENCE), repeated=True),
    3: Field("imagePullSecrets", message({1: Field("name", string)}), repeated=True),
    4: Field("automountServiceAccountToken", boolean, optional=True),
}


_SERVICE_PORT = {
    1: Field("name", string),
    2: Field("protocol", string),
    3: Field("port", integer),
    4: Field("targetPort", int_or_string),
    5: Field("nodePort", integer),
    6: Field("appProtocol", string, optional=True),
}
_CLIENT_IP = {1: Field("timeoutSeconds", integer, optional=True)}
_SERVICE_SPEC = {
    1: Field("ports", message(_SERVICE_PORT), repeated=True),
    2: Field("selector", map_entry(string), is_map=True),
    3: Field("clusterIP", string),
    4: Field("type", string),
    5: Field("externalIPs", string, repeated=True),
    7: Field("sessionAffinity", string),
    8: Field("loadBalancerIP", string),
    9: Field("loadBalancerSourceRanges", string, repeated=True),
    10: Field("externalName", string),
    11: Field("externalTrafficPolicy", string),
    12: Field("healthCheckNodePort", integer),
    13: Field("publishNotReadyAddresses", boolean),
    14: Field(
        "sessionAffinityConfig",
        message({1: Field("clientIP", message(_CLIENT_IP), optional=True)}),
        optional=True,
    ),
    17: Field("ipFamilyPolicy", string, optional=True),
    18: Field("clusterIPs", string, repeated=True),
    19: Field("ipFamilies", string, repeated=True),
    20: Field("allocateLoadBalancerNodePorts", boolean, optional=True),
    21: Field("loadBalancerClass", string, optional=True),
    22: Field("internalTrafficPolicy", string, optional=True),
    23: Field("trafficDistribution", string, optional=True),
}
_PORT_STATUS = {
    1: Field("port", integer),
    2: Field("protocol", string),
    3: Field("error", string, optional=True),
}
_INGRESS = {
    1: Field("ip", string),
    2: Field("hostname", string),
    3: Field("ipMode", string, optional=True),
    4: Field("ports", message(_PORT_STATUS), repeated=True),
}
_SERVICE_STATUS = {
    1: Field("loadBalancer", message({1: Field("ingress", message(_INGRESS), repeated=True)})),
    2: Field("conditions", message(CONDITION), repeated=True),
}
SERVICE = {
    1: METADATA,
    2: Field("spec", message(_SERVICE_SPEC)),
    3: Field("status", message(_SERVICE_STATUS)),
}

_BACKEND_PORT = {1: Field("name", string), 2: Field("number", integer)}
_TYPED_REFERENCE = {1: Field("apiGroup", string, optional=True), 2: Field("kind", string), 3: Field("name", string)}
_BACKEND = {
    3: Field("resource", message(_TYPED_REFERENCE), optional=True),
    4: Field("service", message({1: Field("name", string), 2: Field("port", message(_BACKEND_PORT))}), optional=True),
}
_PATH = {1: Field("path", string), 2: Field("backend", message(_BACKEND)), 3: Field("pathType", string, optional=True)}
_RULE_VALUE = {1: Field("http", message({1: Field("paths", message(_PATH), repeated=True)}), optional=True)}


def _ingress_rule(value: Any) -> dict[str, Any]:
    """Decode an IngressRule, whose IngressRuleValue is nested in protobuf but inline in JSON."""
    rule = decode_message({1: Field("host", string), 2: Field("value", message(_RULE_VALUE))}, require_bytes(value))
    return {**rule.pop("value", {}), **rule}


_INGRESS_SPEC = {
    1: Field("defaultBackend", message(_BACKEND), optional=True),
    2: Field("tls", message({1: Field("hosts", string, repeated=True), 2: Field("secretName", string)}), repeated=True),
    3: Field("rules", _ingress_rule, repeated=True),
    4: Field("ingressClassName", string, optional=True),
}
INGRESS = {1: METADATA, 2: Field("spec", message(_INGRESS_SPEC)), 3: Field("status", message({1: _SERVICE_STATUS[1]}))}


_SELECTOR_ATTRIBUTES = {
    1: Field("rawSelector", string),
    2: Field("requirements", message(SELECTOR_REQUIREMENT), repeated=True),
}
_RESOURCE_ATTRIBUTES = {
    1: Field("namespace", string),
    2: Field("verb", string),
    3: Field("group", string),
    4: Field("version", string),
    5: Field("resource", string),
    6: Field("subresource", string),
    7: Field("name", string),
    8: Field("fieldSelector", message(_SELECTOR_ATTRIBUTES), optional=True),
    9: Field("labelSelector", message(_SELECTOR_ATTRIBUTES), optional=True),
}
_ACCESS_REVIEW_SPEC = {
    1: Field("resourceAttributes", message(_RESOURCE_ATTRIBUTES), optional=True),
    2: Field("nonResourceAttributes", message({1: Field("path", string), 2: Field("verb", string)}), optional=True),
}
# The server computes a review's status, so the client's value is not decoded.
SELF_SUBJECT_ACCESS_REVIEW = {1: METADATA, 2: Field("spec", message(_ACCESS_REVIEW_SPEC))}
SELF_SUBJECT_RULES_REVIEW = {1: METADATA, 2: Field("spec", message({1: Field("namespace", string)}))}
SELF_SUBJECT_REVIEW = {1: METADATA}


MAGIC = b"k8s\x00"

_TYPE_META = {1: Field("apiVersion", string), 2: Field("kind", string)}
_TYPE, _RAW, _ENCODING, _CONTENT_TYPE = "typeMeta", "raw", "contentEncoding", "contentType"


_UNKNOWN: MessageDescriptor = {
    1: Field(_TYPE, message(_TYPE_META)),
    2: Field(_RAW, require_bytes, optional=True),
    3: Field(_ENCODING, string),
    4: Field(_CONTENT_TYPE, string),
}

_KINDS: Mapping[tuple[str, str], MessageDescriptor] = {
    ("v1", "ConfigMap"): CONFIG_MAP,
    ("v1", "Namespace"): NAMESPACE,
    ("v1", "Secret"): SECRET,
    ("v1", "Service"): SERVICE,
    ("v1", "ServiceAccount"): SERVICE_ACCOUNT,
    ("networking.k8s.io/v1", "Ingress"): INGRESS,
    ("authentication.k8s.io/v1", "SelfSubjectReview"): SELF_SUBJECT_REVIEW,
    ("authorization.k8s.io/v1", "SelfSubjectAccessReview"): SELF_SUBJECT_ACCESS_REVIEW,
    ("authorization.k8s.io/v1", "SelfSubjectRulesReview"): SELF_SUBJECT_RULES_REVIEW,
}


def decode(body: bytes) -> dict[str, Any]:
    """Decode a Kubernetes protobuf body into its JSON form.

    Raises ValueError if the body is malformed or its kind is unsupported.
    """
    if not body.startswith(MAGIC):
        raise ValueError(f"protobuf body: must start with {MAGIC!r}, got {body[: len(MAGIC)]!r}")
    envelope = _decode_part("envelope", _UNKNOWN, body[len(MAGIC) :])
    type_meta = envelope.get(_TYPE, {})
    api_version, kind = type_meta.get("apiVersion", ""), type_meta.get("kind", "")
    if encoding := envelope.get(_ENCODING):
        raise ValueError(f"protobuf body: content encoding {encoding!r} is not supported")
    # Clients send DeleteOptions with the apiVersion of the object being deleted.
    descriptor = DELETE_OPTIONS if kind == "DeleteOptions" else _KINDS.get((api_version, kind))
    if descriptor is None:
        raise ValueError(f"protobuf body: no decoder for {api_version}, kind {kind!r}; send it as application/json")
    return {"apiVersion": api_version, "kind": kind, **_decode_part(kind, descriptor, envelope.get(_RAW, b""))}


def _decode_part(label: str, descriptor: MessageDescriptor, body: bytes) -> dict[str, Any]:
    try:
        return decode_message(descriptor, body)
    except ValueError as error:
        raise ValueError(f"protobuf body: {label}: {error}") from None
