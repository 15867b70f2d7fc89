"""The parts of the comparison with PowerDNS and its operator that need neither program."""

import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from bench import __main__ as command
from bench import alternatives, powerdns_operator
from bench.powerdns import SCHEMA_DIRECTORIES, find_schema
from bench.powerdns_operator import EDITS, GROUP, Run, edited_records, find_missing, is_synced, read_crds, read_version


def crd(plural: str) -> dict[str, Any]:
    return {"kind": "CustomResourceDefinition", "metadata": {"name": f"{plural}.{GROUP}"}}


def install_powerdns(prefix: Path, schema_directory: str, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Put an empty `pdns_server` on PATH, and return the path of its schema."""
    schema = prefix / schema_directory / "schema.sqlite3.sql"
    for path in (prefix / "sbin/pdns_server", schema):
        path.parent.mkdir(parents=True)
        path.touch(mode=0o755)
    monkeypatch.setenv("PATH", str(prefix / "sbin"))
    return schema.resolve()


@pytest.mark.parametrize("directory", SCHEMA_DIRECTORIES)
def test_schema_belongs_to_the_server_on_path(directory: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    schema = install_powerdns(tmp_path, directory, monkeypatch)
    assert find_schema() == schema
    schema.unlink()
    assert find_schema() is None


def test_operator_is_skipped_without_its_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    install_powerdns(tmp_path, SCHEMA_DIRECTORIES[0], monkeypatch)
    assert not list(alternatives.measure(parts=["operator"]))
    assert not list(alternatives.measure(parts=["operator"], operator_dir=tmp_path))
    assert capsys.readouterr().out.splitlines() == [
        "  skipped: the PowerDNS Operator; give --operator-dir a directory with its binary and CRDs",
        f"  skipped: the PowerDNS Operator; {tmp_path} lacks the binary `manager`",
    ]


def test_directory_needs_both_crds(tmp_path: Path) -> None:
    (tmp_path / "manager").touch()
    (tmp_path / "bundle.yaml").write_text(yaml.safe_dump_all([{"kind": "Deployment"}, None, crd("zones")]))
    assert find_missing(tmp_path) == f"a *.yaml file with the CRD rrsets.{GROUP}"
    (tmp_path / "rrsets.yaml").write_text(yaml.safe_dump(crd("rrsets")))
    assert find_missing(tmp_path) == ""
    assert read_crds(tmp_path) == [crd("zones"), crd("rrsets")]


def test_part_of_another_benchmark_is_rejected(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PATH", "")  # The command changes PATH, and this restores it.
    monkeypatch.setattr(sys, "argv", ["bench", "alternatives", "--parts", "one-zone"])
    with pytest.raises(SystemExit):
        command.main()
    assert "the benchmark alternatives has no part 'one-zone'" in capsys.readouterr().err


def test_version_is_that_of_the_main_module() -> None:
    dependency = b"\ndep\tgithub.com/go-logr/logr\tv1.4.3\th1:x\n"
    main_module = b"\nmod\tgithub.com/powerdns-operator/powerdns-operator\t"
    assert read_version(dependency + main_module + b"v0.6.0\t\n") == "v0.6.0"
    assert read_version(main_module + b"(devel)\t" + dependency) == "of an unknown version"


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"syncStatus": "Succeeded", "observedGeneration": 2}, True),
        ({"syncStatus": "Succeeded", "observedGeneration": 1}, False),
        ({"syncStatus": "Failed", "observedGeneration": 2}, False),
        ({}, False),
    ],
)
def test_only_a_current_success_counts_as_synced(status: dict[str, Any], expected: bool) -> None:
    assert is_synced({"metadata": {"generation": 2}, "status": status}) is expected


def test_no_record_is_edited_twice() -> None:
    assert edited_records(3) == [0, 1, 2]
    assert len(set(edited_records(1000))) == EDITS


def test_summary_uses_the_median_edit_of_each_round() -> None:
    ours = Run(load_s=20, own_cpu_s=8, control_plane_cpu_s=30, edits_s=[0.1, 0.9, 0.12], memory_mb=200)
    theirs = Run(load_s=40, own_cpu_s=16, control_plane_cpu_s=10, edits_s=[0.04, 0.03, 0.05], memory_mb=100)
    results = list(powerdns_operator.summarize({"dns-api": [ours], "operator": [theirs]}, 1000))
    assert {each.name: round(each.value, 2) for each in results if each.unit == "x"} == {
        "1,000 records, time until served: dns-api / operator": 0.5,
        "1,000 records, own CPU: dns-api / operator": 0.5,
        "1,000 records, control plane CPU: dns-api / operator": 3,
        "1,000 records, one edit: dns-api / operator": 3,
        "1,000 records, memory: dns-api / operator": 2,
    }
