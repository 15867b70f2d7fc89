"""What the source objects themselves show about a migration."""

from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, replace
from typing import Final

from controllers.apps.registry import SOURCES
from controllers.apps.source.annotations import COMMON_NAMES, PREFIXES
from controllers.apps.source.traefik import INGRESS_ROUTES
from controllers.providers.shared.source_objects import registry_kind
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.discovery import list_in_any_version
from lib.kube.errors import Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import ObjectKey

MAX_LISTED: Final = 10
_LEGACY_TRAEFIK_GROUP: Final = "traefik.containo.us"
_SETTINGS: Final = COMMON_NAMES | {"target", "internal-hostname"}
_NEVER_ANNOTATED: Final = ("Pod", "EndpointSlice", "Namespace")


@dataclass(frozen=True, slots=True)
class Workloads:
    """The annotations of the objects of the listed `kinds`, by KIND/NAMESPACE/NAME as in the TXT registry."""

    kinds: Set[str]
    annotations: Mapping[str, Mapping[str, str]]

    @classmethod
    async def read(cls, client: Client, sources: Set[str]) -> Workloads:
        """List the objects that these sources watch. Raises KubeError."""
        kinds, annotations = set(), {}
        for ref in dict.fromkeys(ref for each in SOURCES if each.name in sources for ref in each.watches):
            if ref.kind in _NEVER_ANNOTATED or (ref.kind == "Node" and "node" not in sources):
                continue
            try:
                objects = await list_in_any_version(client, ref)
            except Forbidden, NotFound, ResourceNotServed:
                continue
            kind = registry_kind(ref) or ref.plural
            kinds.add(kind)
            for each in objects:
                annotations[f"{kind}/{ObjectKey.parse(each)}"] = each["metadata"].get("annotations") or {}
        return cls(kinds, annotations)

    def is_deleted(self, resource: str) -> bool:
        """Return whether the object of a registry entry is known not to exist."""
        return resource.partition("/")[0] in self.kinds and resource not in self.annotations

    def find_with_other_prefix(self, read_prefixes: Set[str]) -> Iterator[str]:
        """Yield the objects with a setting that dns-api reads, but an instance with these prefixes does not."""
        for resource, keys in sorted(self.annotations.items()):
            ours = {key.partition("/")[2] for key in keys if key.startswith(PREFIXES)}
            theirs = {key.partition("/")[2] for key in keys if key.startswith(tuple(read_prefixes))}
            if (ours - theirs) & _SETTINGS:
                yield resource


async def describe_legacy_routes(client: Client) -> list[str]:
    """Return warnings for the routes in Traefik's former API group, which no source reads. Raises KubeError."""
    warnings = []
    for ref in INGRESS_ROUTES:
        problem = f"dns-api does not read {ref.kind}s of {_LEGACY_TRAEFIK_GROUP}"
        try:
            routes = (await client.list(replace(ref, group=_LEGACY_TRAEFIK_GROUP))).items
        except NotFound, ResourceNotServed:
            continue
        except Forbidden:
            warnings.append(f"{problem}, and you may not list them; move any to {ref.group}")
            continue
        if names := sorted(str(ObjectKey.parse(each)) for each in routes):
            warnings.append(f"{problem}; move {format_list(names, MAX_LISTED)} to {ref.group}")
    return warnings
