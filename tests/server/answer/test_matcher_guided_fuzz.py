"""Tests that replay and extend the coverage-guided fuzzing corpus."""

import inspect
from pathlib import Path
from types import CodeType, ModuleType

import pytest

from lib.zonemodel.protocol import message_reader
from server.answer import query
from server.answer.matcher import Matcher
from server.protocol import wire
from tests.effort import effort, vary_seed
from tests.server.fuzzer import TRACED_FILES, build_matcher, check_packet, covered_edges, read_corpus, search
from tests.support.requirements import require_native

CORPUS = read_corpus()
SEARCH_S = effort(5, full=60)


@pytest.fixture(scope="module")
def matcher() -> Matcher:
    return build_matcher()


@pytest.mark.parametrize("packet", CORPUS, ids=lambda packet: packet.hex()[:60] or "empty")
def test_corpus_packet_is_handled_safely(packet: bytes, matcher: Matcher) -> None:
    check_packet(matcher, packet)


def lines_of(code: CodeType) -> set[int]:
    """Return the line numbers of all function bodies in a code object."""
    found = set()
    for inner in code.co_consts:
        if isinstance(inner, CodeType) and inner.co_name != "__annotate__":
            found |= lines_of(inner)
            if inner.co_flags & inspect.CO_OPTIMIZED:
                found |= {line for _, _, line in inner.co_lines() if line and line > inner.co_firstlineno}
    return found


@pytest.mark.parametrize("module", [wire, query, message_reader], ids=lambda module: module.__name__)
def test_corpus_covers_90_percent_of_parser_lines(module: ModuleType, matcher: Matcher) -> None:
    path = inspect.getfile(module)
    lines = lines_of(compile(Path(path).read_text(), path, "exec"))
    covered = {
        line for packet in CORPUS for code, _, line in covered_edges(matcher, packet) if code.co_filename == path
    }
    missing = lines - covered
    assert len(missing) <= len(lines) // 10, sorted(missing)


def test_traced_files_exist() -> None:
    assert [each for each in TRACED_FILES if not Path(each).exists()] == []


def test_native_and_python_matchers_agree_on_corpus() -> None:
    require_native()
    from tests.server.matcher_pair import MatcherPair, fixture_zones

    both = MatcherPair()
    for zone in fixture_zones():
        both.replace(zone)
    both.complete()
    for packet in CORPUS:
        both.assert_same_response(packet)
    assert both.native_responses


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_guided_fuzzing_finds_no_failures(matcher: Matcher) -> None:
    found, tried = search(matcher, CORPUS, SEARCH_S, seed=vary_seed(1))
    assert tried > len(CORPUS), "no mutated packet was tried"
    require_native()
    from tests.server.matcher_pair import MatcherPair, fixture_zones

    both = MatcherPair()
    for zone in fixture_zones():
        both.replace(zone)
    both.complete()
    for packet in found:
        both.assert_same_response(packet)
