"""Who the user is, according to the API server."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

import orjson

from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.objects import ObjectKey, ResourceRef

if TYPE_CHECKING:
    from dns_api.standalone.tokens import Binding, Role

_REVIEWS: Final = ResourceRef(
    "authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", namespaced=False
)


@dataclass(frozen=True, slots=True)
class Identity:
    """A user. Only the embedded API server reports the other fields, and only for a user with a role.

    `shared_zones` has the `domainName` and `provider` of the Zones in other namespaces that the user has a part in.
    """

    name: str
    namespaces: tuple[str, ...]
    shared_zones: dict[ObjectKey, dict[str, Any]]
    bindings: tuple[Binding, ...] = ()

    @property
    def highest_role(self) -> Role | None:
        roles = [binding.role for binding in self.bindings]
        return next((each for each in roles if all(map(each.includes, roles))), None)


async def read_identity(client: Client) -> Identity:
    """Ask the API server. Raises KubeError, which is Unauthorized for a revoked or expired token."""
    # Slow to import, and the everyday commands ask only after a refusal.
    from dns_api.standalone.tokens import NAMESPACES_EXTRA, ROLES_EXTRA, SHARED_ZONES_EXTRA, ZONES_EXTRA, Binding, Role

    review = await client.create(_REVIEWS, {"apiVersion": _REVIEWS.api_version, "kind": _REVIEWS.kind, "metadata": {}})
    user = review["status"]["userInfo"]
    extra, zones = user.get("extra", {}), {}
    for spec in map(orjson.loads, extra.get(SHARED_ZONES_EXTRA, ())):
        key = ObjectKey(spec.pop("namespace"), spec.pop("name"))
        zones[key] = spec
    scopes = (None if each == "*" else ObjectKey(*each.split("/")) for each in extra.get(ZONES_EXTRA, ()))
    namespaces = tuple(extra.get(NAMESPACES_EXTRA, ()))
    bindings = tuple(map(Binding, map(Role, extra.get(ROLES_EXTRA, ())), namespaces, scopes, strict=False))
    return Identity(user["username"], namespaces, zones, bindings)


async def has_role(client: Client) -> bool:
    """Return whether the user is known to have a named token or a group's role in `dns-api up`."""
    try:
        return bool((await read_identity(client)).namespaces)
    except KubeError:
        return False
