"""OpenAPI schemas for built-in kinds, in one YAML file per group version."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from importlib import resources
from typing import Any

import yaml

META_DOCUMENT = "meta.v1"


@lru_cache(maxsize=32)
def load_document(name: str) -> Mapping[str, Any]:
    """Load `<name>.yaml` from this package, or return an empty mapping if it does not exist."""
    source = resources.files(__name__).joinpath(f"{name}.yaml")
    if not source.is_file():
        return {}
    content: Mapping[str, Any] = yaml.load(source.read_text(encoding="utf-8"), Loader=yaml.CSafeLoader)
    return content


def get_builtin_schema(group: str, version: str, kind: str) -> Mapping[str, Any] | None:
    """Return a built-in kind's schema in openAPIV3Schema format, or None if there is none.

    As in a CRD, `metadata` is an untyped object. It is expanded when the OpenAPI document is built.
    """
    schema: Mapping[str, Any] | None = load_document(f"{group or 'core'}.{version}").get(kind)
    return schema
