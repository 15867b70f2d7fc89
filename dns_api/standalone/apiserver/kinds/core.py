"""Defaulting and validation for Namespaces, Secrets, ConfigMaps, Services and Events.

Services are not assigned a cluster IP because there is no cluster network.
"""

import base64
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from dns_api.standalone.apiserver.kinds.strategy import Strategy, WriteRequest
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.errors import FieldError, duplicate, forbidden, invalid, not_supported, required
from lib.base.field import FieldErrorType

NAMESPACE_FINALIZER = "kubernetes"
FINALIZE_SUBRESOURCE = "finalize"
"""The Namespace subresource that updates spec.finalizers."""
TERMINATING = "Terminating"
NAME_LABEL = "kubernetes.io/metadata.name"


def _prepare_namespace(request: WriteRequest) -> None:
    """Set the name label and defaults. After creation, only the finalize subresource can change the spec."""
    obj, old = request.obj, request.old
    metadata = obj["metadata"]
    if metadata.get("name"):
        obj["metadata"] = {**metadata, "labels": {**(metadata.get("labels") or {}), NAME_LABEL: metadata["name"]}}
    if old is None:
        obj["spec"] = {"finalizers": [NAMESPACE_FINALIZER]}
        obj["status"] = {"phase": "Active"}
    elif request.subresource != FINALIZE_SUBRESOURCE:
        obj["spec"] = old.get("spec", {})
    else:
        finalizers = (obj.get("spec") or {}).get("finalizers")
        obj["spec"] = {"finalizers": finalizers} if finalizers else {}


NAMESPACE_STRATEGY = Strategy(
    prepare=_prepare_namespace, protected_names=frozenset({"default", "kube-public", "kube-system"})
)


DEFAULT_SECRET_TYPE = "Opaque"
MAX_DATA_BYTES = 1024 * 1024
_REQUIRED_SECRET_KEYS: Mapping[Any, tuple[str, ...]] = {
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
}
_KEY = re.compile(r"[-._a-zA-Z0-9]+")
_KEY_RULE = (
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or "
    "'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
)


def _prepare_secret(request: WriteRequest) -> None:
    """Default the type and merge `stringData` into `data`."""
    obj = request.obj
    obj.setdefault("type", DEFAULT_SECRET_TYPE)
    string_data = obj.pop("stringData", None)
    if isinstance(string_data, dict):
        encoded = {key: base64.b64encode(str(value).encode()).decode() for key, value in string_data.items()}
        obj["data"] = {**(obj.get("data") or {}), **encoded}
    for name in ("data", "immutable"):
        if obj.get(name) in ({}, None):
            obj.pop(name, None)


def _validate_secret(request: WriteRequest) -> list[FieldError]:
    obj, old = request.obj, request.old
    errors = list(_validate_keys(obj.get("data"), "data"))
    required_keys = _REQUIRED_SECRET_KEYS.get(obj.get("type"), ())
    errors += [required(f"data[{key}]") for key in required_keys if key not in (obj.get("data") or {})]
    if old is not None and obj.get("type") != old.get("type"):
        errors.append(invalid("type", obj.get("type"), "field is immutable"))
    return [*errors, *_validate_immutable(request, ("data",))]


def _prepare_config_map(request: WriteRequest) -> None:
    for name in ("data", "binaryData"):
        if not request.obj.get(name):
            request.obj.pop(name, None)


def _validate_config_map(request: WriteRequest) -> list[FieldError]:
    data, binary = request.obj.get("data") or {}, request.obj.get("binaryData") or {}
    errors = [*_validate_keys(data, "data"), *_validate_keys(binary, "binaryData")]
    errors += [duplicate(f"data[{key}]", key) for key in sorted(data.keys() & binary.keys())]
    return [*errors, *_validate_immutable(request, ("data", "binaryData"))]


def _validate_keys(data: Mapping[str, Any] | None, field: str) -> Iterator[FieldError]:
    size = 0
    for key, value in (data or {}).items():
        size += len(value) if isinstance(value, str) else 0
        if not _KEY.fullmatch(key):
            yield invalid(f"{field}[{key}]", key, _KEY_RULE)
    if size > MAX_DATA_BYTES:
        yield FieldError(FieldErrorType.TOO_LONG, field, "", f"may not be more than {MAX_DATA_BYTES} bytes")


def _validate_immutable(request: WriteRequest, fields: tuple[str, ...]) -> Iterator[FieldError]:
    """Reject changes to `fields` or to `immutable` once `immutable` is set."""
    old = request.old
    if old is None or not old.get("immutable"):
        return
    if not request.obj.get("immutable"):
        yield forbidden("immutable", "field is immutable when `immutable` is set")
    for field in fields:
        if request.obj.get(field) != old.get(field):
            yield forbidden(field, "field is immutable when `immutable` is set")


SECRET_STRATEGY = Strategy(prepare=_prepare_secret, validate=_validate_secret)
CONFIG_MAP_STRATEGY = Strategy(prepare=_prepare_config_map, validate=_validate_config_map)


SESSION_AFFINITY_TIMEOUT_S = 10_800
SERVICE_TYPES = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
PROTOCOLS = ("SCTP", "TCP", "UDP")


def _prepare_service(request: WriteRequest) -> None:
    obj = request.obj
    spec: JsonObject = {"type": "ClusterIP", "sessionAffinity": "None", **(obj.get("spec") or {})}
    if spec["type"] != "ExternalName":
        spec.setdefault("internalTrafficPolicy", "Cluster")
        if spec["type"] != "ClusterIP":
            spec.setdefault("externalTrafficPolicy", "Cluster")
        if spec["type"] == "LoadBalancer":
            spec.setdefault("allocateLoadBalancerNodePorts", True)
    if spec["sessionAffinity"] == "ClientIP":
        spec.setdefault("sessionAffinityConfig", {"clientIP": {"timeoutSeconds": SESSION_AFFINITY_TIMEOUT_S}})
    ports = spec.get("ports")
    if isinstance(ports, list):
        spec["ports"] = [_default_port(port) if isinstance(port, dict) else port for port in ports]
    obj["spec"] = spec
    obj["status"] = {"loadBalancer": {}, **(obj.get("status") or {})}


def _default_port(port: JsonObject) -> JsonObject:
    return {"protocol": "TCP", "targetPort": port.get("port"), **port}


def _validate_service(request: WriteRequest) -> list[FieldError]:
    spec = request.obj["spec"]
    errors = []
    if spec["type"] not in SERVICE_TYPES:
        errors.append(not_supported("spec.type", spec["type"], SERVICE_TYPES))
    if spec["type"] == "ExternalName":
        if not spec.get("externalName"):
            errors.append(required("spec.externalName"))
    elif not spec.get("ports") and spec.get("clusterIP") != "None":
        errors.append(required("spec.ports"))
    return [*errors, *_validate_ports(spec.get("ports") or ())]


def _validate_ports(ports: Sequence[Mapping[str, Any]]) -> Iterator[FieldError]:
    names: set[str] = set()
    for index, port in enumerate(ports):
        field = f"spec.ports[{index}]"
        name = port.get("name", "")
        if len(ports) > 1 and not name:
            yield required(f"{field}.name")
        elif name in names:
            yield duplicate(f"{field}.name", name)
        names.add(name)
        number = port.get("port")
        if not isinstance(number, int) or not 1 <= number <= 65535:
            yield invalid(f"{field}.port", number, "must be between 1 and 65535, inclusive")
        if port["protocol"] not in PROTOCOLS:
            yield not_supported(f"{field}.protocol", port["protocol"], PROTOCOLS)


SERVICE_STRATEGY = Strategy(prepare=_prepare_service, validate=_validate_service)


DEFAULT_NAMESPACE = "default"


def _validate_event(request: WriteRequest) -> list[FieldError]:
    """Require an Event to be in its object's namespace, or in default or kube-system for a cluster-scoped object."""
    reference_field = "involvedObject" if request.obj["apiVersion"] == "v1" else "regarding"
    object_namespace = (request.obj.get(reference_field) or {}).get("namespace", "")
    namespace = request.obj["metadata"]["namespace"]
    allowed = (object_namespace,) if object_namespace else (DEFAULT_NAMESPACE, "kube-system")
    if namespace not in allowed:
        return [invalid(f"{reference_field}.namespace", object_namespace, "does not match event.namespace")]
    return []


EVENT_STRATEGY = Strategy(validate=_validate_event)
