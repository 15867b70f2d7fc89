"""The wheel has exactly the current sources, under one name. `make test-wheel` also covers the Rust extension."""

import os
import shutil
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path

import pytest

from tests.rules.source import PACKAGES, ROOT
from tests.wheel.neighbors import write_hostile_modules

BUILD_FILES = ("pyproject.toml", "setup.py", "MANIFEST.in", "README.md", "LICENSE")
PLATFORM = sysconfig.get_platform()
LEFTOVERS = (
    "build/lib/dns_api/cli/main/__init__.py",
    f"build/lib.{PLATFORM}-{sys.implementation.cache_tag}/dns_api/cli/main/__init__.py",
    f"build/bdist.{PLATFORM}/wheel/removed.py",
    "server/native/target/.rustc_info.json",
    "server/native/target/release/fingerprint.json",
)


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a copy of the sources that also has the output of earlier builds."""
    folder = tmp_path_factory.mktemp("checkout")
    for package in PACKAGES:
        shutil.copytree(
            ROOT / package, folder / package, ignore=shutil.ignore_patterns("__pycache__", "target", "*.so")
        )
    for name in BUILD_FILES:
        shutil.copy(ROOT / name, folder)
    for name in LEFTOVERS:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    return folder


@pytest.fixture(scope="module")
def installed(checkout: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the directory that the wheel is unpacked in."""
    build = "from setuptools import build_meta; build_meta.build_wheel('dist')"
    subprocess.run([sys.executable, "-c", build], cwd=checkout, env=os.environ | {"CARGO": "false"}, check=True)
    (wheel,) = (checkout / "dist").iterdir()
    folder = tmp_path_factory.mktemp("site-packages")
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(folder)
    return folder


def files_in(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file() and path.suffix != ".pyc"}


@pytest.mark.slow
def test_wheel_has_the_current_sources_under_one_name(checkout: Path, installed: Path, tmp_path: Path) -> None:
    (metadata,) = installed.glob("*.dist-info")
    assert {path.name for path in installed.iterdir()} == {"dns_api", metadata.name}
    assert (metadata / "top_level.txt").read_text().split() == ["dns_api"]
    sources = {name for name in files_in(checkout) if name.partition("/")[0] in PACKAGES}
    expected = {name.removeprefix("dns_api/") for name in sources if not name.startswith("server/native/")}
    assert files_in(installed / "dns_api") == expected

    hostile = write_hostile_modules(tmp_path / "hostile")
    command = [sys.executable, "-m", "dns_api", "server", "--help"]
    subprocess.run(command, cwd=hostile, env=os.environ | {"PYTHONPATH": f"{hostile}:{installed}"}, check=True)
