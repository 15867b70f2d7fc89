"""The base class for API types, and canonical JSON encoding for digests."""

from __future__ import annotations

from collections import defaultdict
from functools import cache, lru_cache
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
_interned: defaultdict[type[Model], dict[tuple[object, ...], Model]] = defaultdict(dict)
"""Each type has its own table, so that conditions, which keep changing, do not evict references."""


def _intern(model: Model) -> Model:
    table = _interned[type(model)]
    if len(table) >= _MAX_INTERNED:
        table.clear()
    fields = vars(model)
    try:
        return table.setdefault(tuple([fields[name] for name in type(model).__pydantic_fields__]), model)
    except TypeError:  # A free-form object is not hashable.
        return model


INTERNED: Final = AfterValidator(_intern)
"""An annotation that shares equal values of a model. An instance takes up to 1 KB in every cached object."""


_SMALL_DICT_KEYS: Final = 10
"""Up to this size, a plain dict is smaller than one with shared keys."""


class CompactModel(Model):
    """A model of which a cache holds very many instances. It takes about half of the memory of a plain one.

    pydantic gives each instance a set of the fields that were given, and a dict with its own table of field names.
    Here, instances share both. That is safe because they are frozen, and `model_copy` copies both first.

    CPython shares at most 30 keys, including those of cached properties. With more, the dict is five times as large.
    """

    def model_post_init(self, _context: Any, /) -> None:
        if len(vars(self)) > _SMALL_DICT_KEYS:
            fields = _shared_keys(type(self)).copy()
            fields.update(vars(self))
            object.__setattr__(self, "__dict__", fields)
        object.__setattr__(self, "__pydantic_fields_set__", _shared_set(frozenset(self.__pydantic_fields_set__)))


@cache
def _shared_keys(model: type[Model]) -> dict[str, Any]:
    """Return a dict of a model's fields whose copies share their keys. Only the dicts of objects do that (PEP 412)."""
    # A class whose instances store their values inline gives up one of the 30 keys. A subclass of `tuple` cannot store them there.
    holder = type("Fields", (tuple,), {})()
    for name in model.model_fields:
        setattr(holder, name, None)
    fields: dict[str, Any] = vars(holder)
    return fields


@lru_cache(maxsize=_MAX_INTERNED)
def _shared_set(names: frozenset[str]) -> set[str]:
    return set(names)
