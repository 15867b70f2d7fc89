"""The search for snapshots skips other names, and never a manifest or page."""

from itertools import product

import pytest

from controllers.providers.route53.ownership_scan import skip_to_snapshots

ZONE = "z.example"


def position(name: str, end: str) -> str:
    return ".".join(reversed(name.split("."))) + end


@pytest.mark.parametrize(("label", "start"), [("app-1", "b"), ("x.db", "db0"), ("9z", "_dns-api-state"), ("www", None)])
def test_other_names_are_skipped(label: str, start: str | None) -> None:
    assert skip_to_snapshots(ZONE, f"{label}.{ZONE}") == (start and f"{start}.{ZONE}")


@pytest.mark.parametrize("end", [".", ""], ids=["route53", "moto"])
def test_no_snapshot_name_is_skipped_or_repeated(end: str) -> None:
    hashes = [first + rest * length for first, rest, length in product("09af", "09af", (15, 31))]
    labels = [*hashes, "_dnsweaver-state", "_dns-api-state"]
    wanted = [position(f"{label}.{ZONE}", end) for label in labels]
    for label, length, suffix in product(labels, (*range(1, 17), 32), ("", "-", "0", "_", "f", "g")):
        name = f"{label[:length]}{suffix}.{ZONE}"
        start = skip_to_snapshots(ZONE, name)
        reached, resumed = position(name, end), position(start or f"zz.{ZONE}", end)
        assert reached <= resumed
        assert not [each for each in wanted if reached <= each < resumed]
