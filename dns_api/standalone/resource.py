"""The description of an API resource, shared by discovery, storage, printing and validation."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

type JsonObject = dict[str, Any]

ANY_CONTENT: Mapping[str, Any] = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
STANDARD_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")


class PatchType(StrEnum):
    """Patch formats by media type."""

    JSON = "application/json-patch+json"
    MERGE = "application/merge-patch+json"
    STRATEGIC = "application/strategic-merge-patch+json"
    APPLY = "application/apply-patch+yaml"


@dataclass(frozen=True, slots=True)
class PrinterColumn:
    """One `additionalPrinterColumns` entry (apiextensions.k8s.io/v1)."""

    name: str
    type: str
    json_path: str
    format: str = ""
    description: str = ""
    priority: int = 0


@dataclass(frozen=True, slots=True)
class Resource:
    """One served version of an API resource.

    `schema` is its openAPIV3Schema. All versions share one `storage_key`.
    """

    group: str
    version: str
    plural: str
    singular: str
    kind: str
    list_kind: str
    namespaced: bool
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    has_status: bool = False
    schema: Mapping[str, Any] = field(default_factory=lambda: ANY_CONTENT)
    printer_columns: tuple[PrinterColumn, ...] = ()
    verbs: tuple[str, ...] = STANDARD_VERBS
    custom: bool = False
    """Whether a CustomResourceDefinition defines the resource."""
    storage_group: str | None = None
    """Overrides the group used for storage. For example, events.k8s.io Events are stored as core Events."""
    has_generation: bool = False
    """True when `metadata.generation` counts changes outside metadata and status."""
    selectable_fields: tuple[str, ...] = ()
    """Field selector paths supported in addition to `metadata.name` and `metadata.namespace`."""

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def storage_key(self) -> tuple[str, str]:
        return (self.group if self.storage_group is None else self.storage_group, self.plural)

    @property
    def group_resource(self) -> str:
        """The name used in Status messages: `plural.group`, or just the plural for the core group."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def patch_types(self) -> list[PatchType]:
        """The supported patch formats. Custom resources do not support strategic merge patch."""
        return [item for item in PatchType if item is not PatchType.STRATEGIC or not self.custom]

    @property
    def subresources(self) -> dict[str, tuple[str, ...]]:
        """The supported verbs by subresource name."""
        finalize = {"finalize": ("update",)} if self.storage_key == ("", "namespaces") else {}
        return {**finalize, **({"status": ("get", "patch", "update")} if self.has_status else {})}
