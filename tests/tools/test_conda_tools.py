"""`make tools` downloads only what is missing and honors DNS_API_TOOLS."""

import re
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tools import conda_tools
from tools.process import ROOT


@pytest.fixture
def prefix(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An up-to-date prefix on a machine that is offline."""
    monkeypatch.setattr(conda_tools, "download", AsyncMock(side_effect=OSError("offline")))
    records = tmp_path / "prefix" / "conda-meta"
    records.mkdir(parents=True)
    for spec in conda_tools.PACKAGES.values():
        (records / f"{spec.replace('==', '-')}-0.json").touch()
    return records.parent


def test_override_replaces_one_binary_until_it_is_unset(prefix: Path, tmp_path: Path) -> None:
    override = tmp_path / "override"
    override.mkdir()
    (override / "helm").touch()
    conda_tools.install(prefix, tmp_path, override)
    assert (tmp_path / "helm").resolve() == override / "helm"
    assert (tmp_path / "etcd").resolve() == prefix / "bin" / "etcd"

    conda_tools.install(prefix, tmp_path, None)
    assert (tmp_path / "helm").resolve() == prefix / "bin" / "helm"


def test_override_without_binaries_is_rejected(prefix: Path, tmp_path: Path) -> None:
    with pytest.raises(SystemExit, match="typo contains none of"):
        conda_tools.install(prefix, tmp_path, tmp_path / "typo")


def test_changed_pin_needs_a_download(prefix: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(conda_tools.PACKAGES, "etcd", "etcd==99")
    with pytest.raises(SystemExit, match="conda-forge: offline"):
        conda_tools.install(prefix, tmp_path, None)


def test_selected_binaries_need_no_other_package(prefix: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(conda_tools.PACKAGES, "etcd", "etcd==99")
    conda_tools.install(prefix, tmp_path / "bin", None, ["helm"])
    assert [each.name for each in (tmp_path / "bin").iterdir()] == ["helm"]


def test_override_is_linked_although_the_download_fails(prefix: Path, tmp_path: Path) -> None:
    (prefix / "helm").touch()
    with pytest.raises(SystemExit, match="conda-forge: offline"):
        conda_tools.install(tmp_path / "empty", tmp_path, prefix)
    assert (tmp_path / "helm").resolve() == prefix / "helm"


def test_pinned_python_matches_the_images() -> None:
    (version,) = re.findall(r"^ARG BASE_IMAGE=\S+/python:(\d+\.\d+)-", (ROOT / "Dockerfile").read_text(), re.MULTILINE)
    assert conda_tools.PYTHON.startswith(f"python=={version}.")
    assert (ROOT / ".python-version").read_text() == f"{version}\n"
