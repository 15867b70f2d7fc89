"""Compute the RBAC permissions that rendered roles grant and that API requests require."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

type Manifest = Mapping[str, Any]
_VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch"}
_BUILTIN_ROLES: dict[tuple[str | None, str], list[Manifest]] = {
    ("kube-system", "extension-apiserver-authentication-reader"): [
        {
            "apiGroups": [""],
            "resources": ["configmaps"],
            "resourceNames": ["extension-apiserver-authentication"],
            "verbs": ["get", "list", "watch"],
        }
    ]
}
"""Roles that every cluster has."""


@dataclass(frozen=True, slots=True, order=True)
class Permission:
    """One verb on one resource; `namespace` None means everywhere, `name` None any object."""

    group: str
    resource: str
    verb: str
    namespace: str | None = None
    name: str | None = None

    def __str__(self) -> str:
        resource = f"{self.resource}.{self.group}" if self.group else self.resource
        name = f" {self.name}" if self.name else ""
        return f"{self.verb} {resource}{name}{f' in {self.namespace}' if self.namespace else ''}"

    def covers(self, requested: Permission) -> bool:
        """Return whether this permission includes the requested one."""
        return (
            (self.group, self.resource, self.verb) == (requested.group, requested.resource, requested.verb)
            and self.namespace in (None, requested.namespace)
            and self.name in (None, requested.name)
        )


def granted_permissions(manifests: Iterable[Manifest], account: str) -> frozenset[Permission]:
    """Return the permissions bound to a ServiceAccount."""
    return frozenset(_permissions(list(manifests), account))


def _permissions(manifests: list[Manifest], account: str) -> Iterator[Permission]:
    for binding in manifests:
        if not binding["kind"].endswith("RoleBinding") or account not in {each["name"] for each in binding["subjects"]}:
            continue
        namespace = binding["metadata"].get("namespace")
        reference = binding["roleRef"]
        for rule in _rules(manifests, reference, namespace):
            yield from (
                Permission(group, resource, verb, namespace, name)
                for group in rule["apiGroups"]
                for resource in rule["resources"]
                for verb in rule["verbs"]
                for name in rule.get("resourceNames", [None])
            )


def _rules(manifests: list[Manifest], reference: Manifest, namespace: str | None) -> list[Manifest]:
    if (namespace, reference["name"]) in _BUILTIN_ROLES:
        return _BUILTIN_ROLES[namespace, reference["name"]]
    (role,) = (
        each
        for each in manifests
        if (each["kind"], each["metadata"]["name"], each["metadata"].get("namespace"))
        == (reference["kind"], reference["name"], namespace if reference["kind"] == "Role" else None)
    )
    rules: list[Manifest] = role["rules"]
    return rules


def required_permission(method: str, target: str) -> Permission | None:
    """Return the permission that a request needs, or None for discovery."""
    address = urlsplit(target)
    segments = [unquote(each) for each in address.path.strip("/").split("/")]
    if segments[0] == "api" and len(segments) > 2:
        group, segments = "", segments[2:]
    elif segments[0] == "apis" and len(segments) > 3:
        group, segments = segments[1], segments[3:]
    else:
        return None
    namespace = None
    if segments[0] == "namespaces" and len(segments) > 2:
        namespace, segments = segments[1], segments[2:]
    resource, name = segments[0], segments[1] if len(segments) > 1 else None
    if len(segments) > 2:
        resource = f"{resource}/{segments[2]}"
    verb = _verb(method, name, address.query)
    return Permission(group, resource, verb, namespace, name or _selected(address.query))


def _selected(query: str) -> str | None:
    """Return the name in a `metadata.name` field selector, which RBAC treats as the resource name."""
    for selector in parse_qs(query).get("fieldSelector", []):
        if selector.startswith("metadata.name="):
            return selector.removeprefix("metadata.name=")
    return None


def _verb(method: str, name: str | None, query: str) -> str:
    if method == "DELETE":
        return "delete" if name else "deletecollection"
    if method != "GET":
        return _VERBS[method]
    if name:
        return "get"
    return "watch" if "watch=" in query else "list"
