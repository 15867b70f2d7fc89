"""Tests and benchmarks start copies of the daemons that AppArmor confines."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.name_servers import ThirdPartyServer
from tools.apparmor import CONFINED_PROGRAMS, PACKAGE_DIRECTORIES, unconfined_programs


def install(folder: Path, name: str) -> Path:
    """Create a program that prints the path at which it was started."""
    folder.mkdir()
    program = folder / name
    program.write_text('#!/bin/sh\nrealpath "$0"\n')
    program.chmod(0o755)
    return program.resolve()


def started_path(name: str) -> Path:
    return Path(subprocess.check_output(["sh", "-c", name], text=True).strip())


@pytest.mark.parametrize("name", CONFINED_PROGRAMS)
def test_shell_starts_a_copy_of_a_packaged_program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    packaged = install(tmp_path / "sbin", name)
    monkeypatch.setenv("PATH", str(packaged.parent), prepend=os.pathsep)

    with unconfined_programs([str(packaged.parent)]):
        copy = started_path(name)

    assert copy != packaged
    assert not copy.exists()
    assert started_path(name) == packaged


def test_other_build_on_the_path_runs_in_place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    packaged = install(tmp_path / "sbin", "named")
    own_build = install(tmp_path / "peers", "named")
    monkeypatch.setenv("PATH", str(own_build.parent), prepend=os.pathsep)

    with unconfined_programs([str(packaged.parent)]):
        assert started_path("named") == own_build


@pytest.mark.real_process
def test_bind_of_a_test_does_not_run_at_the_path_of_its_profile(tmp_path: Path) -> None:
    zone = tmp_path / "zone"
    zone.write_text("@ 60 SOA ns.example.net. hostmaster 1 60 60 60 60\n@ 60 NS ns.example.net.\n")
    bind = ThirdPartyServer("bind", tmp_path)

    with bind.running(bind.static_configuration({"example.org": zone})):
        bind.wait_until_serving("example.org")
        program = Path(f"/proc/{bind.process.pid}/cmdline").read_text().partition("\0")[0]

    assert str(Path(program).resolve().parent) not in PACKAGE_DIRECTORIES
