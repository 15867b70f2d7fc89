"""The base class for API types, and canonical JSON encoding for digests."""

from collections import defaultdict
from collections.abc import Callable
from functools import cache, lru_cache
from operator import itemgetter
from typing import Any, Final, override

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

    @override
    def __eq__(self, other: object) -> bool:
        # Most comparisons are of equal values, many of them shared. pydantic's general comparison takes several times as long.
        if self is other:
            return True
        if type(other) is type(self) and self.__dict__ == other.__dict__:
            return self.__pydantic_private__ == other.__pydantic_private__
        return super().__eq__(other)

    def dump(self) -> dict[str, Any]:
        """Serialize to the API's JSON form, with camelCase keys and None values omitted."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)

    def dump_json(self) -> bytes:
        """Encode what `dump` returns, without building it first."""
        return self.__pydantic_serializer__.to_json(self, by_alias=True, exclude_none=True)


_MAX_INTERNED: Final = 1024
_interned: defaultdict[type[Model], dict[object, Model]] = defaultdict(dict)
"""Each type has its own table, so that conditions, which keep changing, do not evict references."""


@cache
def _read_fields(model: type[Model]) -> Callable[[dict[str, Any]], object]:
    return itemgetter(*model.model_fields)


def _intern(model: Model) -> Model:
    table = _interned[type(model)]
    if len(table) >= _MAX_INTERNED:
        table.clear()
    try:
        return table.setdefault(_read_fields(type(model))(model.__dict__), model)
    except TypeError:  # A free-form object is not hashable.
        return model


INTERNED: Final = AfterValidator(_intern)
"""An annotation that shares equal values of a model. An instance takes up to 1 KB in every cached object."""


_SMALL_DICT_KEYS: Final = 10
"""Up to this size, a plain dict is smaller than one with shared keys."""
MAX_SHARED_KEYS: Final = 30
"""CPython shares no more keys than this. Trying to share more makes a dict twice as large as a plain one."""


class CompactModel(Model):
    """A model of which a cache holds very many instances. It takes about half of the memory of a plain one.

    pydantic gives each instance a set of the fields that were given, and a dict with its own table of field names.
    Here, instances share both. That is safe because they are frozen, and `model_copy` copies both first.

    A model with more than MAX_SHARED_KEYS fields keeps its plain dict, which takes about 500 bytes more. The value of
    a cached property needs a key too, so a model at the limit must keep such a value in a slot.
    """

    @override
    def model_post_init(self, _context: Any, /) -> None:
        if _SMALL_DICT_KEYS < len(vars(self)) <= MAX_SHARED_KEYS:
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
