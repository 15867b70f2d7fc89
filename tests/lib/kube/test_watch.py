from itertools import pairwise

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.kube.client import LineSplitter, WatchEvent, WatchEventType, parse_watch_event
from lib.kube.errors import Gone, Invalid, Unavailable

LINES = st.lists(st.binary(max_size=20).map(lambda line: line.replace(b"\n", b".")), max_size=12)


@given(LINES, st.lists(st.integers(min_value=0, max_value=300), max_size=8))
def test_line_splitter_is_independent_of_chunk_boundaries(lines: list[bytes], cuts: list[int]) -> None:
    stream = b"".join(line + b"\n" for line in lines)
    edges = [0, *sorted(cut for cut in cuts if cut <= len(stream)), len(stream)]
    splitter = LineSplitter()
    found = [line for start, end in pairwise(edges) for line in splitter.feed(stream[start:end])]
    assert found == [line for line in lines if line]


def test_partial_line_is_buffered_up_to_the_limit() -> None:
    splitter = LineSplitter(limit_bytes=10)
    assert splitter.feed(b"12345") == []
    assert splitter.feed(b"67890") == []
    with pytest.raises(Unavailable, match="exceeds 10 bytes"):
        splitter.feed(b"1")


def event(kind: str, obj: object) -> bytes:
    return orjson.dumps({"type": kind, "object": obj})


@pytest.mark.parametrize("kind", list(WatchEventType))
def test_events_are_parsed(kind: WatchEventType) -> None:
    obj = {"metadata": {"name": "a", "resourceVersion": "12"}}
    found = parse_watch_event(event(kind, obj))
    assert found == WatchEvent(kind, obj)
    assert found.resource_version == "12"


def test_error_event_raises_the_matching_exception() -> None:
    status = {"kind": "Status", "code": 410, "reason": "Expired", "message": "too old resource version: 1 (7)"}
    with pytest.raises(Gone, match="too old resource version"):
        parse_watch_event(event("ERROR", status))
    with pytest.raises(Invalid):
        parse_watch_event(event("ERROR", {"kind": "Status", "code": 422}))


@pytest.mark.parametrize(
    "line",
    [
        b"{",
        b"[]",
        b"{}",
        b'{"type":"ADDED"}',
        b'{"type":"ADDED","object":null}',
        b'{"type":"ADDED","object":{"metadata":{}}}',
        b'{"type":"ADDED","object":[]}',
        b'{"type":"RENAMED","object":{"metadata":{"resourceVersion":"1"}}}',
        b'{"type":["x"],"object":{"metadata":{"resourceVersion":"1"}}}',
        b'{"type":"ERROR","object":7}',
    ],
)
def test_malformed_event_raises_unavailable(line: bytes) -> None:
    with pytest.raises(Unavailable):
        parse_watch_event(line)
