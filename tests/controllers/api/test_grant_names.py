"""The names in grants mean the same as the patterns that store them."""

import pytest

from controllers.api.grant_names import Extent, Names, parse_pattern
from controllers.api.pattern import Pattern

PRINTER = r"my\032printer._ipp._tcp"
NAMES = ["@", "*", "shop", "shopping", "myshop", "a.shop", "a-shop", "b.a.shop", "*.shop", "_x.shop", "shop.a", PRINTER]


@pytest.mark.parametrize(
    ("name", "matched"),
    [
        ("shop", ["shop"]),
        ("a.shop", ["a.shop"]),
        ("*.shop", ["a.shop", "b.a.shop", "*.shop", "_x.shop"]),
        ("@", ["@"]),
        ("*", NAMES[1:]),
        (PRINTER, [PRINTER]),
    ],
)
def test_name_survives_its_pattern(name: str, matched: list[str]) -> None:
    names = Names.of(name)
    assert [each for each in NAMES if Pattern(names.pattern).fullmatch(each)] == matched
    assert list(map(str, parse_pattern(f"www|{names.pattern}"))) == ["www", name]


@pytest.mark.parametrize(
    "pattern", [".*", r"shop|.*\.shop", r"^(?:.+[.])?shop$", "[*][.]shop", r"\*", r"a\-shop|@", "^shop$|^myshop$"]
)
def test_simple_pattern_becomes_names_with_the_same_meaning(pattern: str) -> None:
    listed = parse_pattern(pattern)
    assert all(each.extent is not Extent.PATTERN for each in listed)
    assert all(any(each.has(name) for each in listed) == Pattern(pattern).fullmatch(name) for name in NAMES)


@pytest.mark.parametrize("pattern", ["a.shop", "shop.*", r"(a|b|c)\.shop", r"a\|b", "[a|b|c]", r".*\.@", "shop|", "("])
def test_other_pattern_stays_whole(pattern: str) -> None:
    assert parse_pattern(pattern) == [Names(pattern, Extent.PATTERN)]
