"""Imports that would silently do the wrong thing."""

from pathlib import Path

import pytest

from dns_api.operations.imports.formats.master_file import read_master_text
from dns_api.operations.imports.formats.sources import read_zones
from dns_api.operations.imports.importer import import_zone
from tests.dns_api.operations.objects import IMPORT_TARGET

pytestmark = pytest.mark.usefixtures("own_namespace")


@pytest.mark.parametrize(
    ("record", "is_exact"),
    [("MX 0 mail.example.net", False), ("CNAME a.example.uk", False), ("CNAME db.eu", True), ("CNAME triple.xx", True)],
)
def test_target_without_its_dot_fails_a_strict_import(record: str, is_exact: bool) -> None:
    text = f"$TTL 60\n@ SOA ns.example.net. admin 1 1 1 1 1\n@ NS ns.example.net.\nweb.eu A 192.0.2.1\nwww {record}\n"
    assert import_zone(read_master_text(text, "z.test", "file"), IMPORT_TARGET).is_exact == is_exact


def test_yaml_files_do_not_invent_zones(tmp_path: Path) -> None:
    (tmp_path / "cloudbuild.yaml").write_text("steps: [{name: build}]")
    (tmp_path / "www.yaml").write_text("www: {type: A, value: 192.0.2.1}")
    found = read_zones(tmp_path)
    assert (found.zones, len(found.notes), len(found.errors)) == ([], 1, 1)
