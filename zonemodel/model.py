"""The base class for API types, and canonical JSON encoding for digests."""

from __future__ import annotations

from typing import Any, Final

import orjson
from pydantic import AfterValidator, BaseModel, ConfigDict
from pydantic.alias_generators import to_camel


def encode_canonical(value: Any) -> bytes:
    """Encode compact JSON with sorted keys. Raises TypeError if the value is not serializable."""
    # Copy to release orjson's over-allocated buffer.
    return bytes(memoryview(orjson.dumps(value, option=orjson.OPT_SORT_KEYS)))


class Model(BaseModel):
    """An immutable API type with camelCase JSON names. Unknown fields are ignored; the API server handles them."""

    model_config = ConfigDict(frozen=True, alias_generator=to_camel, populate_by_name=True, extra="ignore")

    def dump(self) -> dict[str, Any]:
        """Serialize to the API's JSON form, with camelCase keys and None values omitted."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)


_MAX_INTERNED: Final = 1024
_interned: dict[tuple[object, ...], Model] = {}


def _intern(model: Model) -> Model:
    if len(_interned) >= _MAX_INTERNED:
        _interned.clear()
    return _interned.setdefault((type(model), *vars(model).values()), model)


INTERNED: Final = AfterValidator(_intern)
"""An annotation that shares equal values of a hashable model. An instance takes up to 1 KB in every cached object."""
