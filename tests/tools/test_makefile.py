"""The Makefile's handling of the environment and the data directory. A script stands in for the downloads."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tools.process import ROOT

UV = ".venv/bin/uv"


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    folder = tmp_path / "checkout"
    for name in ("constraints.txt", "pyproject.toml", "setup.py", "server/_native.pyi", "server/native/Cargo.toml"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    shutil.copy(ROOT / "Makefile", folder)
    script = folder / "tools/create-venv"
    script.parent.mkdir()
    script.write_text(f"#!/bin/sh\nmkdir -p .venv/bin\npwd >> {UV}\n")
    script.chmod(0o755)
    return folder


def make(folder: Path, *arguments: str) -> str:
    return subprocess.check_output(["make", *arguments], cwd=folder, env={"PATH": os.environ["PATH"]}, text=True)


@pytest.mark.parametrize("relocate", [shutil.move, shutil.copytree])
def test_environment_is_replaced_once_in_another_directory(
    checkout: Path, relocate: Callable[[Path, Path], object]
) -> None:
    make(checkout, UV)
    other = checkout.with_name("other name")
    relocate(checkout, other)
    make(other, UV)
    make(other, UV)
    assert (other / UV).read_text() == f"{other}\n"


@pytest.mark.parametrize(("directory", "variables"), [(".dns-api", []), ("zones", ["DATA=zones"])])
def test_clean_keeps_the_data(checkout: Path, directory: str, variables: list[str]) -> None:
    make(checkout, UV)
    (checkout / directory).mkdir()
    make(checkout, "clean", *variables)
    assert (checkout / directory).exists()
    assert not (checkout / ".venv").exists()


@pytest.mark.parametrize(
    ("variables", "flags"),
    [([], []), (["DNS=[::1]:7353"], ["--dns", "'[::1]:7353'"]), (["API=[::1]:7443"], ["--api", "'[::1]:7443'"])],
)
def test_run_overrides_only_the_given_addresses(checkout: Path, variables: list[str], flags: list[str]) -> None:
    command = make(checkout, "--dry-run", "run", *variables).splitlines()[-1].split()
    assert command[2 : command.index("--data-dir")] == flags
