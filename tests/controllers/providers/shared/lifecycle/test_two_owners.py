"""Every interleaving of two owners of one name, with any number of crashes. See `two_owners.py`."""

import pytest

from tests.controllers.providers.shared.lifecycle.two_owners import Search
from tests.effort import effort

SCRIPTS = (
    ("1a -", "1a -"),
    ("1 -", "1a -"),
    ("1 -", "1 -"),
    ("1 -", "2 -"),
    ("1 -", "12a -"),
    ("1 -", "1ta -"),
    ("1ta", "1a 1ta"),
    ("1a 2a", "1a -"),
    ("1a 2a", "1a 2a"),
    ("1a - 1a", "1a -"),
)
CASES = [(scripts, is_conditional) for scripts in SCRIPTS for is_conditional in (False, True)]


@pytest.mark.slow
@pytest.mark.parametrize(("scripts", "is_conditional"), CASES[: effort(1, full=len(CASES))], ids=str)
def test_name_resolves_while_wanted_and_goes_afterwards(scripts: tuple[str, str], is_conditional: bool) -> None:
    assert Search(*scripts, is_conditional=is_conditional).run() > 1000
