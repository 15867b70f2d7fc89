"""`ResourceRef`: which collection of an API server is meant, and the URL paths below it.

Never discovers anything: the caller states group, version and plural.

What every API object has: its key, its metadata, and a reference to it. Never looks below `metadata`.

JSON bodies of the API: bytes to plain values and back, quickly also for large ones. Knows no field of any object.
"""

from __future__ import annotations

import gc
from collections.abc import Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Final, NamedTuple
from urllib.parse import quote

import orjson


@dataclass(frozen=True, slots=True)
class ResourceRef:
    """One served resource; `group` is empty for the core API."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        """The value of `apiVersion` in the manifests of this resource."""
        return f"{self.group}/{self.version}" if self.group else self.version

    def path(self, namespace: str = "", name: str = "", subresource: str | None = None) -> str:
        """Absolute, percent-encoded URL path of a collection, of an object (`name`) or of its subresource.

        Without `namespace` the path of a namespaced resource spans all namespaces, which the API offers for
        collections only. Raises ValueError when the parts do not fit together.
        """
        if namespace and not self.namespaced:
            raise ValueError(f"namespace: found {namespace!r}, but {self.plural} is cluster scoped and allows none")
        if name and self.namespaced and not namespace:
            raise ValueError(f"namespace: missing, {self.plural} {name!r} is namespaced")
        if subresource and not name:
            raise ValueError(f"name: missing, subresource {subresource!r} belongs to one {self.kind}")
        parts = ["/apis", self.group, self.version] if self.group else ["/api", self.version]
        if namespace:
            parts += ["namespaces", quote(namespace, safe="")]
        parts.append(self.plural)
        if name:
            parts.append(quote(name, safe=""))
        if subresource:
            parts.append(subresource)
        return "/".join(parts)


_EMPTY_MAP: Final[Mapping[str, str]] = MappingProxyType({})


class ObjectKey(NamedTuple):
    """Identity of an object inside one resource; `namespace` is empty for cluster-scoped objects."""

    namespace: str
    name: str

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> ObjectKey:
        """Key of a manifest. Raises ValueError when it has no name."""
        metadata = _require_metadata(obj)
        return cls(metadata.get("namespace") or "", metadata["name"])

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


@dataclass(frozen=True, slots=True)
class ObjectMeta:
    """The part of `metadata` that controllers reason about; timestamps are RFC 3339 text as the API server wrote it."""

    name: str
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    labels: Mapping[str, str] = field(default_factory=lambda: _EMPTY_MAP, hash=False)
    annotations: Mapping[str, str] = field(default_factory=lambda: _EMPTY_MAP, hash=False)
    finalizers: tuple[str, ...] = ()
    deletion_timestamp: str | None = None
    creation_timestamp: str = ""
    owner_uids: tuple[str, ...] = ()
    key: ObjectKey = field(init=False, repr=False, compare=False)
    """Identity of the object inside its resource."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "key", ObjectKey(self.namespace, self.name))

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> ObjectMeta:
        """Metadata of a manifest; absent fields take the API's zero values. Raises ValueError when it has no name."""
        metadata = _require_metadata(obj)
        get = metadata.get
        return cls(
            name=metadata["name"],
            namespace=get("namespace") or "",
            uid=get("uid") or "",
            resource_version=get("resourceVersion") or "",
            generation=get("generation") or 0,
            labels=get("labels") or _EMPTY_MAP,
            annotations=get("annotations") or _EMPTY_MAP,
            finalizers=tuple(get("finalizers") or ()),
            deletion_timestamp=get("deletionTimestamp"),
            creation_timestamp=get("creationTimestamp") or "",
            owner_uids=tuple(owner["uid"] for owner in get("ownerReferences") or ()),
        )

    @property
    def deleting(self) -> bool:
        """Whether the API server waits for finalizers before the object goes."""
        return self.deletion_timestamp is not None


@dataclass(frozen=True, slots=True)
class ObjectReference:
    """Points at one object from another one: core/v1 ObjectReference."""

    api_version: str
    kind: str
    namespace: str
    name: str
    uid: str = ""

    @classmethod
    def from_meta(cls, ref: ResourceRef, meta: ObjectMeta) -> ObjectReference:
        """Reference to the object with this metadata."""
        return cls(ref.api_version, ref.kind, meta.namespace, meta.name, meta.uid)

    def dump(self) -> dict[str, str]:
        """The manifest form, without empty fields."""
        fields = {
            "apiVersion": self.api_version,
            "kind": self.kind,
            "namespace": self.namespace,
            "name": self.name,
            "uid": self.uid,
        }
        return {name: value for name, value in fields.items() if value}


def _require_metadata(obj: Mapping[str, Any]) -> Mapping[str, Any]:
    metadata = obj.get("metadata")
    if not isinstance(metadata, Mapping):
        raise ValueError(f"metadata: found {type(metadata).__name__}, an object is required")
    name = metadata.get("name")
    if not isinstance(name, str) or not name:
        raise ValueError(f"metadata.name: found {name!r}, a non-empty string is required")
    return metadata


_GC_PAUSE_MIN_BYTES: Final = 64 * 1024

dump_json = orjson.dumps


def parse_json(body: bytes) -> Any:
    """The value of a JSON text. Raises ValueError for anything else.

    Decoding makes many objects and no garbage, so the cyclic collector would only walk all of them again and again: it is
    paused for large bodies, which more than halves the time.
    """
    if len(body) < _GC_PAUSE_MIN_BYTES or not gc.isenabled():
        return orjson.loads(body)
    gc.disable()
    try:
        return orjson.loads(body)
    finally:
        gc.enable()
