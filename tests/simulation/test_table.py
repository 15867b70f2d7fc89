"""The tests that the table generates, and checks that it is complete."""

import re
from collections.abc import Iterator
from itertools import product

import pytest

from controllers.apps.registry import SOURCES
from controllers.registry import REGISTRATIONS
from tests.effort import SEED
from tests.rules.source import ROOT, sources
from tests.simulator.paths import PATHS
from tests.simulator.promises import PROMISES
from tests.simulator.table import EXPECTED_FAILURES, FAST, NOT_APPLICABLE, REPEATED, WRITERS


def cells() -> Iterator[object]:
    for cell in product(PROMISES, PATHS):
        if cell in NOT_APPLICABLE:
            continue
        marks = [] if cell in FAST else [pytest.mark.slow]
        if cell in REPEATED:
            marks.append(pytest.mark.endurance)
        if cell in EXPECTED_FAILURES:
            marks.append(pytest.mark.xfail(reason=EXPECTED_FAILURES[cell], raises=AssertionError, strict=True))
        yield pytest.param(*cell, marks=marks, id="-".join(cell))


@pytest.mark.parametrize(("promise", "path"), list(cells()))
def test_promise_holds(promise: str, path: str) -> None:
    with PROMISES[promise].trial(PATHS[path], SEED or 0) as trial:
        PROMISES[promise].check(trial)


def test_every_provider_and_source_is_a_path() -> None:
    assert {each.name for each in REGISTRATIONS} == {each.provider for each in PATHS.values()}
    # A path lets any team publish any hostname, which a Node cannot. tests/cluster/test_nodes.py covers that source.
    assert {each.name for each in SOURCES} - {"node"} <= PATHS.keys()


def test_every_writer_of_record_sets_has_a_path() -> None:
    writes = re.compile(
        r"(\.(create|apply|update|patch_\w+)|write_generated)\(\s*(\S+, )?RECORD_SETS(?!.*subresource=)"
        r'|"kind": (RECORD_SETS\.kind|"RecordSet")'
    )
    found = {str(each.path.relative_to(ROOT)) for each in sources() if writes.search(each.text)}
    assert found == WRITERS.keys(), "Add the module to WRITERS, and a path for it to paths.py if it is a new one."
    assert set(WRITERS.values()) <= PATHS.keys()


def test_every_promise_runs_without_an_endurance_run() -> None:
    cells_in_ci = set(product(PROMISES, PATHS)) - NOT_APPLICABLE.keys() - REPEATED.keys()
    assert {promise for promise, _ in cells_in_ci} == PROMISES.keys()


def test_exceptions_name_cells_of_the_table() -> None:
    table = set(product(PROMISES, PATHS))
    assert NOT_APPLICABLE.keys() <= table
    assert REPEATED.keys() <= table
    assert table - NOT_APPLICABLE.keys() >= FAST
    assert EXPECTED_FAILURES.keys() <= table - NOT_APPLICABLE.keys()
