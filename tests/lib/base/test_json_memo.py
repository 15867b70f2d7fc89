from datetime import date

import pytest

from lib.base.json_memo import MAX_BYTES, memoize_json


def test_equal_values_are_judged_once_and_similar_ones_each() -> None:
    judged: list[object] = []
    describe = memoize_json(lambda value: judged.append(value) or repr(value))
    values = [{"ttl": 1}, {"ttl": True}, {"ttl": 1.0}, {"ttl": "1"}, "2027-01-01"]
    assert [describe(each) for each in values * 2] == [repr(each) for each in values * 2]
    assert len(judged) == len(values)


@pytest.mark.parametrize("value", [date(2027, 1, 1), 2**70, {1: 2}])
def test_value_that_json_cannot_express_is_judged_as_it_is(value: object) -> None:
    describe = memoize_json(repr)
    describe("2027-01-01")
    assert describe(value) == repr(value)


def test_memo_forgets_before_it_exceeds_its_limit() -> None:
    judged: list[str] = []
    measure = memoize_json(lambda text: judged.append(text) or len(text))
    texts = [f"{number:0500}" for number in range(MAX_BYTES // 500)]
    for text in (*texts, texts[0]):
        measure(text)
    assert judged.count(texts[0]) == 2
