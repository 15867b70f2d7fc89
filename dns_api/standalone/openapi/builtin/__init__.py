"""OpenAPI schemas for built-in kinds, in one YAML file per group version."""

from collections.abc import Mapping
from functools import lru_cache
from importlib import resources
from typing import Any

import yaml

META_DOCUMENT = "meta.v1"
META_PREFIX = "io.k8s.apimachinery.pkg.apis.meta.v1."


@lru_cache(maxsize=32)
def load_document(name: str) -> Mapping[str, Any]:
    """Load `<name>.yaml` from this package."""
    source = resources.files(__name__).joinpath(f"{name}.yaml")
    content: Mapping[str, Any] = yaml.load(source.read_text(encoding="utf-8"), Loader=yaml.CSafeLoader)
    return content


def get_builtin_schema(group: str, version: str, kind: str) -> Mapping[str, Any]:
    """Return a built-in kind's schema in openAPIV3Schema format.

    As in a CRD, `metadata` is an untyped object. It is expanded when the OpenAPI document is built.
    """
    schema: Mapping[str, Any] = load_document(f"{group or 'core'}.{version}")[kind]
    return schema


def _resolve_references(schema: Mapping[str, Any]) -> Mapping[str, Any]:
    if reference := (schema.get("allOf") or [schema])[0].get("$ref"):
        schema = load_document(META_DOCUMENT)[reference.rpartition("/")[2]]
    return {name: _resolve_references(value) if isinstance(value, dict) else value for name, value in schema.items()}


OBJECT_META = _resolve_references({"$ref": f"{META_PREFIX}ObjectMeta"})
"""The self-contained schema of `metadata`, which is the same for all kinds."""
