"""The memory that a CompactModel takes, at and beyond the number of keys that CPython shares."""

import sys

import pydantic

from lib.base.model import MAX_SHARED_KEYS, CompactModel, Model


def dict_bytes(base: type[Model], field_count: int) -> int:
    fields = {f"field{number}": (int, 0) for number in range(field_count)}
    return sys.getsizeof(vars(pydantic.create_model("Wide", __base__=base, **fields)()))


def test_model_at_the_limit_takes_less_than_half() -> None:
    assert dict_bytes(CompactModel, MAX_SHARED_KEYS) < dict_bytes(Model, MAX_SHARED_KEYS) / 2


def test_model_beyond_the_limit_takes_no_more_than_a_plain_one() -> None:
    assert dict_bytes(CompactModel, MAX_SHARED_KEYS + 1) == dict_bytes(Model, MAX_SHARED_KEYS + 1)
