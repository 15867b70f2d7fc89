"""Resource references, object keys, metadata and JSON encoding."""

import gc
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from functools import lru_cache
from operator import attrgetter
from types import MappingProxyType
from typing import Any, Final, NamedTuple, override
from urllib.parse import quote

import orjson

Manifest = dict[str, Any]
"""A Kubernetes object as decoded from JSON or YAML, with the field names of the API."""
type ReadOnlyManifest = Mapping[str, Any]
"""A manifest that the function which receives it does not modify."""


@dataclass(frozen=True, slots=True)
class ResourceRef:
    """An API resource type. `group` is empty for the core API."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    def path(self, namespace: str = "", name: str = "", subresource: str | None = None) -> str:
        """Build the percent-encoded URL path of a collection, object or subresource.

        A collection without a namespace spans all namespaces. Raises ValueError for an invalid combination.
        """
        if namespace and not self.namespaced:
            raise ValueError(f"namespace: must be empty because {self.plural} is cluster-scoped, got {namespace!r}")
        if name and self.namespaced and not namespace:
            raise ValueError(f"namespace: required for {self.plural} {name!r}")
        if subresource and not name:
            raise ValueError(f"name: required for subresource {subresource!r} of {self.kind}")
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
    """An object's namespace and name. `namespace` is empty for cluster-scoped objects."""

    namespace: str
    name: str

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> ObjectKey:
        """Return an object's key. Raises ValueError if it has no name."""
        metadata = _require_metadata(obj)
        return cls(share_text(metadata.get("namespace") or ""), metadata["name"])

    @override
    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


type SpecManagers = tuple[tuple[str, tuple[str, ...]], ...]
"""Field managers and the top-level spec fields in which they own a value, latest writer first."""


USED_ANNOTATION_DOMAINS: Final = ("dns.appthrust.io", "external-dns.alpha.kubernetes.io", "external-dns.kubernetes.io")
"""The domains, with their subdomains, of the annotations that dns-api reads."""
_USED_ANNOTATION: Final = re.compile(
    rf"(?:[^/]+\.)?(?:{'|'.join(map(re.escape, USED_ANNOTATION_DOMAINS))})/|kubernetes\.io/ingress\.class$"
)
MAX_METADATA_ENTRIES: Final = 512
"""The most labels, used annotations, finalizers or owners of an object. Each takes far more memory than its text."""
_MAX_SPEC_MANAGERS: Final = 16


def _select_used_annotations(annotations: Mapping[str, str]) -> Mapping[str, str]:
    return {name: value for name, value in annotations.items() if _USED_ANNOTATION.match(name)}


def find_oversized_metadata(metadata: Mapping[str, Any], *, all_annotations: bool = False) -> str | None:
    """Describe the first field of `metadata` that has more than MAX_METADATA_ENTRIES entries, or return None.

    Only the annotations that dns-api reads count, unless `all_annotations` is set.
    """
    for name in ("labels", "annotations", "finalizers", "ownerReferences"):
        entries = metadata.get(name)
        if not isinstance(entries, (dict, list)) or len(entries) <= MAX_METADATA_ENTRIES:
            continue
        if isinstance(entries, dict) and name == "annotations" and not all_annotations:
            entries = _select_used_annotations(entries)
        if len(entries) > MAX_METADATA_ENTRIES:
            return f"metadata.{name}: must have at most {MAX_METADATA_ENTRIES} entries, got {len(entries)}"
    return None


def _parse_spec_managers(entries: list[dict[str, Any]], spec: Any) -> SpecManagers:
    found = []
    for entry in entries:
        if owned := (entry.get("fieldsV1") or {}).get("f:spec"):
            found.append((entry.get("time") or "", entry.get("manager") or "", _list_owned_fields(owned, spec)))
    latest = sorted(found, reverse=True)[:_MAX_SPEC_MANAGERS]
    return _intern(tuple([(manager, names) for _, manager, names in latest]))


def _parse_owner_uids(metadata: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(owner["uid"] for owner in metadata.get("ownerReferences") or ())


def _has_apply_manager(entries: list[dict[str, Any]]) -> bool:
    return any(entry.get("operation") == "Apply" for entry in entries)


def _list_owned_fields(owned: Mapping[str, Any], spec: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the fields of `spec` in which a manager owns a value. A client can list any number of others."""
    names = []
    for name, value in spec.items():
        children = owned.get(f"f:{name}")
        # A manager that has lost all values in an object can still own the object itself.
        owns_only_the_object = not children and isinstance(value, dict)
        if children is not None and not owns_only_the_object:
            names.append(name)
    return tuple(names)


@lru_cache(maxsize=256)
def _intern(managers: SpecManagers) -> SpecManagers:
    return managers


_MAX_SHARED_FINALIZERS: Final = 2


@lru_cache(maxsize=1024)
def share_text(text: str) -> str:
    """Return one copy of a short string that many objects have."""
    return text


def parse_finalizers(metadata: Mapping[str, Any]) -> tuple[str, ...]:
    """Return an object's finalizers. Objects with the same few finalizers share the tuple."""
    finalizers = tuple(metadata.get("finalizers") or ())
    return _share_finalizers(finalizers) if len(finalizers) <= _MAX_SHARED_FINALIZERS else finalizers


@lru_cache(maxsize=64)
def _share_finalizers(finalizers: tuple[str, ...]) -> tuple[str, ...]:
    return finalizers


@dataclass(frozen=True, slots=True)
class ObjectMeta:
    """The metadata fields that controllers use. Timestamps are RFC 3339 strings."""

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
    spec_managers: SpecManagers = field(default=(), repr=False, compare=False)
    is_applied: bool = field(default=False, repr=False, compare=False)
    """Whether a client owns fields through server-side apply."""
    key: ObjectKey = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "key", ObjectKey(self.namespace, self.name))

    @classmethod
    def parse(cls, obj: Mapping[str, Any], *, all_annotations: bool = False, limit_entries: bool = True) -> ObjectMeta:
        """Parse an object's metadata, using zero values for missing fields.

        Only the annotations that dns-api reads are kept, because others can take megabytes of memory. Set
        `all_annotations` for an object that only dns-api creates and that it writes back whole.

        Raises:
            ValueError: The object has no name or, with `limit_entries`, more than MAX_METADATA_ENTRIES entries in a field.
        """
        metadata = _require_metadata(obj)
        if limit_entries and (problem := find_oversized_metadata(metadata)):
            raise ValueError(problem)
        get = metadata.get
        managed_fields = get("managedFields") or []
        annotations = get("annotations")
        if annotations and not all_annotations:
            annotations = _select_used_annotations(annotations)
        return cls(
            name=metadata["name"],
            namespace=share_text(get("namespace") or ""),
            uid=get("uid") or "",
            resource_version=get("resourceVersion") or "",
            generation=get("generation") or 0,
            labels=get("labels") or _EMPTY_MAP,
            annotations=annotations or _EMPTY_MAP,
            finalizers=parse_finalizers(metadata),
            deletion_timestamp=get("deletionTimestamp"),
            creation_timestamp=share_text(get("creationTimestamp") or ""),
            owner_uids=_parse_owner_uids(metadata),
            spec_managers=_parse_spec_managers(managed_fields, obj.get("spec") or {}),
            is_applied=_has_apply_manager(managed_fields),
        )

    def equals_except_version(self, other: ObjectMeta) -> bool:
        """Return whether only the resourceVersion and the managed fields differ, as after a write of the status."""
        return bool(_read_unversioned(self) == _read_unversioned(other))

    @property
    def deleting(self) -> bool:
        return self.deletion_timestamp is not None


_read_unversioned: Final = attrgetter(
    *(each.name for each in fields(ObjectMeta) if each.compare and each.name != "resource_version")
)


@dataclass(frozen=True, slots=True)
class ObjectReference:
    """A core/v1 ObjectReference."""

    api_version: str
    kind: str
    namespace: str
    name: str
    uid: str = ""

    @classmethod
    def from_meta(cls, ref: ResourceRef, meta: ObjectMeta) -> ObjectReference:
        return cls(ref.api_version, ref.kind, meta.namespace, meta.name, meta.uid)

    @classmethod
    def from_key(cls, ref: ResourceRef, key: ObjectKey) -> ObjectReference:
        return cls(ref.api_version, ref.kind, key.namespace, key.name)

    def dump(self) -> dict[str, str]:
        """Serialize the reference, omitting empty fields."""
        values = {
            "apiVersion": self.api_version,
            "kind": self.kind,
            "namespace": self.namespace,
            "name": self.name,
            "uid": self.uid,
        }
        return {name: value for name, value in values.items() if value}


def field_text(obj: Mapping[str, Any], path: str) -> str:
    """Return the value at a dotted path as the text that a field selector compares. A missing value is empty."""
    value: Any = obj
    for part in path.split("."):
        value = value.get(part) if isinstance(value, (dict, Mapping)) else None  # The test for a dict is much faster.
    if value is None:
        return ""
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value)


def without_nulls(value: Any) -> Any:
    """Return a copy of a JSON value without the keys that have no value, at any depth."""
    if isinstance(value, Mapping):
        return {key: without_nulls(child) for key, child in value.items() if child is not None}
    if isinstance(value, list | tuple):
        return [without_nulls(child) for child in value]
    return value


def has_condition(obj: Mapping[str, Any], condition_type: str) -> bool:
    """Return whether the object has the given condition with status True."""
    conditions = (obj.get("status") or {}).get("conditions") or ()  # kube-apiserver initially returns null for a CRD.
    return any(item["type"] == condition_type and item["status"] == "True" for item in conditions)


def _require_metadata(obj: Mapping[str, Any]) -> Mapping[str, Any]:
    metadata = obj.get("metadata")
    if not isinstance(metadata, (dict, Mapping)):  # The test for an abstract class is slow.
        raise ValueError(f"metadata: must be an object, got {type(metadata).__name__}")
    name = metadata.get("name")
    if not isinstance(name, str) or not name:
        raise ValueError(f"metadata.name: must be a non-empty string, got {name!r}")
    return metadata


_GC_PAUSE_MIN_BYTES: Final = 64 * 1024

dump_json = orjson.dumps


def parse_json(body: bytes) -> Any:
    """Decode JSON. Raises ValueError.

    Garbage collection is paused for large bodies. Decoding creates no cycles, and the pause more than halves its
    time.
    """
    if len(body) < _GC_PAUSE_MIN_BYTES or not gc.isenabled():
        return orjson.loads(body)
    gc.disable()
    try:
        return orjson.loads(body)
    finally:
        gc.enable()
