"""Immutable API objects, object references and label selectors."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property, lru_cache
from typing import Annotated, Any, Final

from pydantic import Field

from lib.base.model import Model
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.records.model import ATOMIC_LIST


@dataclass(frozen=True, slots=True)
class ApiObject[SpecT: Model, StatusT: Model]:
    """A parsed Kubernetes object."""

    meta: ObjectMeta
    spec: SpecT
    status: StatusT

    @property
    def key(self) -> ObjectKey:
        return self.meta.key

    @property
    def deleting(self) -> bool:
        return self.meta.deletion_timestamp is not None

    def has_same_generation(self, later: Mapping[str, Any]) -> bool:
        """Return whether the JSON of a later version of this object still has this spec."""
        metadata = later["metadata"]
        return (metadata.get("uid"), metadata.get("generation")) == (self.meta.uid, self.meta.generation)

    def differs_only_in_status(self, later: ApiObject[SpecT, StatusT]) -> bool:
        """Return whether a version that was parsed from this one has the same spec and metadata."""
        return later.spec is self.spec and later.meta.equals_except_version(self.meta)


def make_parser[SpecT: Model, StatusT: Model](
    spec_type: type[SpecT], status_type: type[StatusT], *, all_annotations: bool = False
) -> Callable[[Mapping[str, Any]], ApiObject[SpecT, StatusT]]:
    """Return a parser for the API JSON of one kind. The parser raises ValueError for malformed objects."""

    def parse(obj: Mapping[str, Any]) -> ApiObject[SpecT, StatusT]:
        return ApiObject(
            ObjectMeta.parse(obj, all_annotations=all_annotations),
            spec_type.model_validate(obj.get("spec") or {}),
            status_type.model_validate(obj.get("status") or {}),
        )

    return parse


class ProviderRef(Model):
    """A Provider and one of its served versions."""

    name: Annotated[str, Field(description="Name of the Provider, such as hosted.dns.appthrust.io.")]
    version: Annotated[str, Field(description="Served version of the Provider, such as v1alpha1.")]


_shared_key: Final = lru_cache(maxsize=128)(ObjectKey)
"""Builds an ObjectKey, and reuses recent ones. Indexes store a Zone's key for each RecordSet, so this saves memory."""


class NamespacedRef(Model):
    """A reference to an object, with an optional namespace."""

    namespace: Annotated[
        str | None, Field(description="Namespace of the referenced object. Defaults to the local namespace.")
    ] = None
    name: Annotated[str, Field(description="Name of the referenced object.")]

    def resolve_key(self, namespace: str) -> ObjectKey:
        """Return the key of the referenced object, with `namespace` as the default namespace."""
        return _shared_key(self.namespace or namespace, self.name)


class FullRef(Model):
    """A reference to an object by namespace and name."""

    namespace: Annotated[str, Field(description="Namespace of the object.")]
    name: Annotated[str, Field(description="Name of the object.")]

    @cached_property
    def key(self) -> ObjectKey:
        return ObjectKey(self.namespace, self.name)


class SelectorOperator(StrEnum):
    """The operator of a label selector requirement."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"


class SelectorRequirement(Model):
    """A label selector requirement, in the format of `metav1.LabelSelectorRequirement`."""

    key: Annotated[str, Field(description="Label key that the requirement applies to.")]
    operator: Annotated[SelectorOperator, Field(description="In, NotIn, Exists or DoesNotExist.")]
    values: Annotated[tuple[str, ...], Field(description="Label values for In and NotIn."), ATOMIC_LIST] = ()


class LabelSelector(Model):
    """A label selector. All labels and expressions must match."""

    match_labels: Annotated[
        dict[str, str], Field(default_factory=dict, description="Labels that must be present with these values.")
    ]
    match_expressions: Annotated[
        tuple[SelectorRequirement, ...], Field(description="Requirements that must all match."), ATOMIC_LIST
    ] = ()


def selector_matches(selector: LabelSelector, labels: Mapping[str, str]) -> bool:
    if any(labels.get(key) != value for key, value in selector.match_labels.items()):
        return False
    return all(_requirement_matches(requirement, labels) for requirement in selector.match_expressions)


def _requirement_matches(requirement: SelectorRequirement, labels: Mapping[str, str]) -> bool:
    value = labels.get(requirement.key)
    match requirement.operator:
        case SelectorOperator.IN:
            return value is not None and value in requirement.values
        case SelectorOperator.NOT_IN:
            return value is None or value not in requirement.values
        case SelectorOperator.EXISTS:
            return value is not None
        case SelectorOperator.DOES_NOT_EXIST:
            return value is None


def as_mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, Mapping) else {}


def as_list(value: object) -> list[Any]:
    return value if isinstance(value, list) else []


def as_strings(value: object) -> tuple[str, ...]:
    return tuple(each for each in as_list(value) if isinstance(each, str))
