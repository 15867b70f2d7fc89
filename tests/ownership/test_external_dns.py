"""Finding the records of external-dns without knowing its settings."""

import cProfile

import pytest

from ownership.external_dns import Affix, RegistrySearch, format_txt_name

OWNED = [("www.example.com", "A"), ("www.example.com", "AAAA"), ("a-b.eu.example.com", "CNAME"), ("*.example.com", "A")]
HAND_MADE = [
    ("example.com", "A"),
    ("example.com", "MX"),
    ("w.example.com", "A"),
    ("b.eu.example.com", "A"),
    ("eu.example.com", "A"),
    ("www.example.com", "MX"),
    ("txt.example.com", "A"),
]
AFFIXES = [
    Affix(),
    Affix(prefix="txt."),
    Affix(prefix="txt"),
    Affix(prefix="_externaldns-"),
    Affix(prefix="k8s.%{record_type}-"),
    Affix(prefix="%{record_type}.registry.", wildcard="any"),
    Affix(suffix="-txt"),
    Affix(suffix="-%{record_type}.own"),
    Affix(prefix="txt.", wildcard="star"),
]


def find(
    entries: list[str], records: list[tuple[str, str]], aliases: list[tuple[str, str]] | None = None
) -> set[object]:
    listed = [*records, *((each, "TXT") for each in entries)]
    return RegistrySearch(listed, aliases or []).find(entries)


@pytest.mark.parametrize("affix", AFFIXES, ids=str)
def test_exactly_the_registered_records_are_found(affix: Affix) -> None:
    entries = [format_txt_name(name, kind, affix) for name, kind in OWNED]
    assert find(entries, [*OWNED, *HAND_MADE]) == set(OWNED)


@pytest.mark.parametrize("affix", AFFIXES, ids=str)
@pytest.mark.parametrize("record", OWNED[:3], ids=str)
def test_one_entry_is_enough(affix: Affix, record: tuple[str, str]) -> None:
    assert find([format_txt_name(*record, affix)], [*OWNED, *HAND_MADE]) == {record}


@pytest.mark.parametrize("affix", AFFIXES, ids=str)
def test_entry_of_a_deleted_record_claims_no_other(affix: Affix) -> None:
    entries = [format_txt_name(name, "A", affix) for name in ("gone.example.com", "www.example.com")]
    assert find(entries, [*OWNED, *HAND_MADE]) == {OWNED[0]}


@pytest.mark.parametrize("affix", [Affix(), Affix(prefix="txt."), Affix(suffix="-own")], ids=str)
def test_legacy_entry_stands_for_the_address_but_not_for_other_types(affix: Affix) -> None:
    assert find([format_txt_name("www.example.com", None, affix)], [*OWNED, *HAND_MADE]) == {OWNED[0]}


def test_entry_of_the_apex_is_found_with_a_template() -> None:
    assert find(["a-abc-.example.com"], HAND_MADE) == {("example.com", "A")}


def test_cname_entry_stands_for_an_alias_but_not_for_addresses() -> None:
    assert find(["txt.cname-www.example.com"], OWNED, OWNED[:2]) == set(OWNED[:2])
    assert find(["cname-www.example.com", "cname-a-b.eu.example.com"], OWNED[:3]) == {OWNED[2]}


def test_instances_with_one_owner_id_can_have_different_prefixes() -> None:
    owned = [(f"host{number}.example.com", "A") for number in range(100)]
    entries = [format_txt_name(*each, Affix(prefix=f"k{index % 3}.")) for index, each in enumerate(owned)]
    assert find(entries, [*owned, *HAND_MADE]) == set(owned)


@pytest.mark.parametrize(
    ("entry", "record", "entries_per_owner"),
    [
        ("txt.a-gone{}.example.com", None, 1000),
        ("txt.gone{}.example.com", None, 1000),
        ("txt.a-host{}.example.com", "host{}.example.com", 10),
        ("k{0}.a-host{0}.example.com", "host{}.example.com", 1000),
    ],
    ids=["deleted records", "deleted records without a type", "many owners", "a prefix for each entry"],
)
def test_work_is_linear(entry: str, record: str | None, entries_per_owner: int) -> None:
    def count_calls(size: int) -> int:
        entries = [entry.format(100 + number) for number in range(size)]
        owned = [(record.format(100 + number), "A") for number in range(size) if record]
        found = set()
        with cProfile.Profile() as profile:
            search = RegistrySearch([*owned, ("example.com", "A"), *((each, "TXT") for each in entries)], [])
            for start in range(0, size, entries_per_owner):
                found |= search.find(entries[start : start + entries_per_owner])
        assert found >= set(owned)
        return sum(each.callcount for each in profile.getstats())

    assert count_calls(400) < 2.4 * count_calls(200)
