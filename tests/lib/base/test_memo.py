"""The limit of a memo."""

from lib.base.memo import ENTRY_BYTES, Memo

LIMIT = 100 * ENTRY_BYTES


def test_memo_stays_within_its_limit() -> None:
    memo = Memo[int, str](LIMIT)
    for number in range(1000):
        assert memo.put(number, "result", ENTRY_BYTES) == memo.get(number) == "result"
        assert memo.size_bytes <= LIMIT
    assert sum(memo.get(number) is not None for number in range(1000)) <= 50


def test_large_result_displaces_nothing() -> None:
    memo = Memo[str, str](LIMIT)
    memo.put("small", "kept", 1)
    assert memo.put("large", "returned", LIMIT // 2) == "returned"
    assert (memo.get("small"), memo.get("large")) == ("kept", None)
