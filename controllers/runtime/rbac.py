"""RBAC permissions, as providers and sources declare them."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, override

from lib.kube.objects import ResourceRef

OWN_NAMESPACE: Final = "$(POD_NAMESPACE)"
"""Placeholder for the namespace that the manager runs in."""
READ_VERBS: Final = ("get", "list", "watch")
WATCH_VERBS: Final = ("list", "watch")
WRITE_VERBS: Final = ("create", "patch", "delete")


@dataclass(frozen=True, slots=True, order=True)
class Permission:
    """One verb on a resource or subresource, such as `zones/status`. An empty `namespace` or `name` matches all."""

    group: str
    resource: str
    verb: str
    namespace: str = ""
    name: str = ""

    @override
    def __str__(self) -> str:
        resource = f"{self.resource}.{self.group}" if self.group else self.resource
        name = f" {self.name}" if self.name else ""
        return f"{self.verb} {resource}{name}{f' in {self.namespace}' if self.namespace else ''}"


def allow(
    ref: ResourceRef, verbs: Iterable[str], subresource: str = "", *, namespace: str = "", name: str = ""
) -> frozenset[Permission]:
    """Return one permission per verb."""
    resource = f"{ref.plural}/{subresource}" if subresource else ref.plural
    return frozenset(Permission(ref.group, resource, verb, namespace, name) for verb in verbs)
