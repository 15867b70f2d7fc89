"""Legacy and aggregated (apidiscovery.k8s.io/v2) discovery documents, and `/version`."""

import base64
import hashlib
import platform
import re
from collections.abc import Iterable, Sequence
from typing import Any

from dns_api.standalone.resource import Resource

AGGREGATED_CONTENT_TYPE = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
KUBERNETES_VERSION = (1, 37)
"""The emulated Kubernetes release. Clients use it for feature detection."""

_VERSION = re.compile(r"v([1-9][0-9]*)(?:(alpha|beta)([1-9][0-9]*))?")
_MATURITY = {None: 0, "beta": 1, "alpha": 2}
_BUILT_IN_ORDER = (
    "",
    "apiregistration.k8s.io",
    "events.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "networking.k8s.io",
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
)


def version_priority(version: str) -> tuple[int, int, int, str]:
    """Return a sort key for Kubernetes version priority: v2, v1, v1beta2, v1beta1, v1alpha1, then other names."""
    match = _VERSION.fullmatch(version)
    if match is None:
        return (3, 0, 0, version)
    major, maturity, minor = match.groups()
    return (_MATURITY[maturity], -int(major), -int(minor or 0), version)


def build_api_versions(resources: Iterable[Resource], server_address: str = "") -> dict[str, Any]:
    """Build the response to `GET /api`, which lists the versions of the core group."""
    versions = _list_versions(resource for resource in resources if not resource.group)
    addresses = [{"clientCIDR": "0.0.0.0/0", "serverAddress": server_address}]
    return {"kind": "APIVersions", "versions": versions, "serverAddressByClientCIDRs": addresses}


def build_group_list(resources: Sequence[Resource]) -> dict[str, Any]:
    """Build the response to `GET /apis`, which excludes the core group."""
    names = [name for name in _list_groups(resources) if name]
    return {
        "kind": "APIGroupList",
        "apiVersion": "v1",
        "groups": [_build_group(resources, name) for name in names],
    }


def build_api_group(resources: Sequence[Resource], group: str) -> dict[str, Any] | None:
    """Build the response to `GET /apis/GROUP`, or return None if the group is not served."""
    if not group or all(resource.group != group for resource in resources):
        return None
    return {"kind": "APIGroup", "apiVersion": "v1", **_build_group(resources, group)}


def build_resource_list(resources: Sequence[Resource], group_version: str) -> dict[str, Any] | None:
    """Build the response to `GET /api/v1` or `GET /apis/GROUP/VERSION`, or return None if it is not served."""
    served = _sort_by_plural(resource for resource in resources if resource.api_version == group_version)
    if not served:
        return None
    entries = [entry for resource in served for entry in _build_legacy_entries(resource)]
    return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group_version, "resources": entries}


def build_aggregated_discovery(resources: Sequence[Resource], *, core: bool) -> dict[str, Any]:
    """Build the APIGroupDiscoveryList for `/api` if `core` is set, otherwise for `/apis`."""
    names = [name for name in _list_groups(resources) if (name == "") is core]
    return {
        "kind": "APIGroupDiscoveryList",
        "apiVersion": "apidiscovery.k8s.io/v2",
        "metadata": {},
        "items": [_build_aggregated_group(resources, name) for name in names],
    }


def version_info() -> dict[str, str]:
    """Build the response to `GET /version`."""
    major, minor = (str(part) for part in KUBERNETES_VERSION)
    machine = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    return {
        "major": major,
        "minor": minor,
        "gitVersion": f"v{major}.{minor}.0+dns-api",
        "gitCommit": "",
        "gitTreeState": "clean",
        "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": "",
        "compiler": platform.python_implementation(),
        "platform": f"{platform.system().lower()}/{machine}",
    }


def _list_groups(resources: Iterable[Resource]) -> list[str]:
    """List API groups with built-in ones first, because kubectl resolves a short name to its first match."""
    rank = {name: position for position, name in enumerate(_BUILT_IN_ORDER)}
    names = {resource.group for resource in resources}
    return sorted(names, key=lambda name: (rank.get(name, len(rank)), name))


def _list_versions(resources: Iterable[Resource]) -> list[str]:
    return sorted({resource.version for resource in resources}, key=version_priority)


def _sort_by_plural(resources: Iterable[Resource]) -> list[Resource]:
    return sorted(resources, key=lambda resource: resource.plural)


def _build_group(resources: Iterable[Resource], name: str) -> dict[str, Any]:
    versions = _list_versions(resource for resource in resources if resource.group == name)
    entries = [{"groupVersion": f"{name}/{version}", "version": version} for version in versions]
    return {"name": name, "versions": entries, "preferredVersion": entries[0]}


def _build_legacy_entries(resource: Resource) -> list[dict[str, Any]]:
    entry: dict[str, Any] = {
        "name": resource.plural,
        "singularName": resource.singular,
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": list(resource.verbs),
    }
    if resource.short_names:
        entry["shortNames"] = list(resource.short_names)
    if resource.categories:
        entry["categories"] = list(resource.categories)
    if "list" in resource.verbs:
        entry["storageVersionHash"] = _storage_version_hash(resource)
    subresources = [
        {
            "name": f"{resource.plural}/{name}",
            "singularName": "",
            "namespaced": resource.namespaced,
            "kind": resource.kind,
            "verbs": list(verbs),
        }
        for name, verbs in resource.subresources.items()
    ]
    return [entry, *subresources]


def _build_aggregated_group(resources: Iterable[Resource], name: str) -> dict[str, Any]:
    members = [resource for resource in resources if resource.group == name]
    versions = [
        {
            "version": version,
            "resources": [
                _build_aggregated_entry(item) for item in _sort_by_plural(r for r in members if r.version == version)
            ],
            "freshness": "Current",
        }
        for version in _list_versions(members)
    ]
    return {"metadata": {"name": name} if name else {}, "versions": versions}


def _build_aggregated_entry(resource: Resource) -> dict[str, Any]:
    response_kind = {"group": resource.group, "version": resource.version, "kind": resource.kind}
    entry: dict[str, Any] = {
        "resource": resource.plural,
        "responseKind": response_kind,
        "scope": "Namespaced" if resource.namespaced else "Cluster",
        "singularResource": resource.singular,
        "verbs": list(resource.verbs),
    }
    if resource.short_names:
        entry["shortNames"] = list(resource.short_names)
    if resource.categories:
        entry["categories"] = list(resource.categories)
    if subresources := resource.subresources:
        entry["subresources"] = [
            {"subresource": name, "responseKind": response_kind, "verbs": list(verbs)}
            for name, verbs in subresources.items()
        ]
    return entry


def _storage_version_hash(resource: Resource) -> str:
    """Compute storageVersionHash as Kubernetes does."""
    identity = f"{resource.group}/{resource.version}/{resource.kind}".encode()
    return base64.b64encode(hashlib.sha256(identity).digest()[:8]).decode()
