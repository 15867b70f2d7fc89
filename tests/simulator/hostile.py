"""The metadata with which a hostile tenant imitates the controllers. RBAC lets it write all of this on its own objects."""

from collections.abc import Iterator
from typing import Final

from controllers.api import derived, endpoint_group, group, include, update_key
from tests.simulator.cluster import Cluster, Object
from tests.simulator.site import PLATFORM

_MANAGERS: Final = (include.INCLUDE_MANAGER, endpoint_group.ENDPOINT_MANAGER, "dns-api-service")


def forged_metadata(cluster: Cluster, author: str) -> Iterator[Object]:
    """Yield additions to the metadata of an object in the namespace `author`."""
    namespace = cluster.find(group.NAMESPACES, name=author)
    assert namespace is not None
    owner = {"apiVersion": "v1", "kind": "Namespace", "name": author, "uid": namespace["metadata"]["uid"]}
    endpoint_owner = {endpoint_group.OWNER_NAMESPACE_LABEL: PLATFORM, endpoint_group.OWNER_NAME_LABEL: "sso"}
    yield {"finalizers": [group.CORE_FINALIZER]}
    yield {"finalizers": [group.CORE_FINALIZER, group.PROVIDER_FINALIZER], "ownerReferences": [owner]}
    for manager in _MANAGERS:
        yield {
            "finalizers": [group.CORE_FINALIZER],
            "labels": {endpoint_group.MANAGED_BY_LABEL: manager, derived.TENANT_LABEL: PLATFORM, **endpoint_owner},
            "annotations": {include.INCLUDED_FROM_ANNOTATION: "public"},
        }
    yield {
        "labels": {update_key.DYNAMIC_LABEL: "true", group.DNSSEC_LABEL: "ds"},
        "annotations": {update_key.KEY_ANNOTATION: "key", update_key.UNDO_ANNOTATION: "{}"},
    }


def with_metadata(manifest: Object, forged: Object) -> Object:
    metadata = dict(manifest["metadata"])
    for name, value in forged.items():
        metadata[name] = metadata.get(name, {}) | value if isinstance(value, dict) else value
    return {name: value for name, value in manifest.items() if name != "status"} | {"metadata": metadata}
