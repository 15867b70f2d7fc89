"""Tests for manifest serialization."""

from pathlib import Path
from tempfile import TemporaryDirectory

import orjson
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from dns_api.operations.input.manifests import load_manifests
from dns_api.operations.output.manifests import ManifestFormat, dump_manifests
from lib.kube.objects import Manifest

TEXTS = st.one_of(
    st.text(st.characters(codec="utf-8", exclude_categories=["Cs"])),
    st.sampled_from(
        ["y", "No", "1e3", "0x1f", "010", "1:30", "2030-01-01", ".5", "~", "null", "-", "*", "@", "a: b", "# a", ""]
    ),
)
VALUES = st.recursive(TEXTS | st.integers(-(2**53), 2**53) | st.booleans(), st.lists, max_leaves=8)
MANIFESTS = st.builds(lambda value: {"kind": "Zone", "spec": {"value": value}}, VALUES)


@settings(deadline=None)
@given(st.lists(MANIFESTS, max_size=4), st.sampled_from(ManifestFormat))
def test_dump_and_load_round_trip(manifests: list[Manifest], form: ManifestFormat) -> None:
    with TemporaryDirectory() as folder:
        path = Path(folder) / "manifests"
        path.write_text(dump_manifests(manifests, form, "# a comment\n"), encoding="utf-8")
        assert load_manifests([str(path)]) == manifests


@settings(deadline=None)
@given(st.lists(MANIFESTS, max_size=4))
@pytest.mark.slow
def test_standard_parsers_read_the_same_values(manifests: list[Manifest]) -> None:
    assert list(yaml.safe_load_all(dump_manifests(manifests, ManifestFormat.YAML))) == manifests
    assert orjson.loads(dump_manifests(manifests, ManifestFormat.JSON))["items"] == manifests


@pytest.mark.parametrize(
    "text", ["1e3", "1E-3", "y", "N", "0o17", "0x1f", "1_000", "+1", ".5", "12:30:45", "2030-01-01"]
)
def test_ambiguous_strings_are_quoted(text: str) -> None:
    assert f'value: "{text}"\n' in dump_manifests([{"kind": "Zone", "value": text}], ManifestFormat.YAML)


def test_unambiguous_strings_are_not_quoted() -> None:
    values = ["192.0.2.1", "www.example.com", "v=spf1 -all"]
    assert dump_manifests([{"kind": "Zone", "values": values}], ManifestFormat.YAML) == (
        "---\nkind: Zone\nvalues:\n- 192.0.2.1\n- www.example.com\n- v=spf1 -all\n"
    )


def test_dates_are_loaded_as_strings() -> None:
    with TemporaryDirectory() as folder:
        path = Path(folder) / "z.yaml"
        path.write_text("kind: Zone\nvalue: 2030-01-01\n", encoding="utf-8")
        assert load_manifests([folder]) == [{"kind": "Zone", "value": "2030-01-01"}]
