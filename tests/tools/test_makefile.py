"""The Makefile's handling of the environment and the data directory. A script stands in for the downloads."""

import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tools.process import ROOT

UV = ".venv/bin/uv"
(LINT_RUST,) = re.findall(r"^LINT_RUST := (.+)", (ROOT / "Makefile").read_text(), re.MULTILINE)
NEWER_RUST = "1.999.0"


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    folder = tmp_path / "checkout"
    for name in ("constraints.txt", "pyproject.toml", "setup.py", "server/_native.pyi", "server/native/Cargo.toml"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    shutil.copy(ROOT / "Makefile", folder)
    write_script(folder / "tools/create-venv", f"mkdir -p .venv/bin\npwd >> {UV}")
    return folder


def write_script(path: Path, body: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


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


@pytest.mark.parametrize(("is_built", "notes", "setting"), [(False, 1, "1"), (True, 0, "")])
def test_run_without_the_extension_prints_a_note_and_keeps_the_server_from_repeating_it(
    checkout: Path, is_built: bool, notes: int, setting: str
) -> None:
    write_script(checkout / ".venv/bin/dns-api", 'echo "pure=$DNS_API_PURE_PYTHON"')
    if is_built:
        (checkout / "server/_native.abi3.so").touch()
    output = make(checkout, "run", "PRODUCT=setup.py", "--assume-old=setup.py")  # This skips the installation.
    assert output.count("The Rust extension is not built") == notes
    assert f"pure={setting}" in output.splitlines()


def test_every_test_target_installs_the_product(checkout: Path) -> None:
    """Each job of a workflow starts from a new checkout, and `dns-api up` reads its version from the installed package."""
    targets = set(re.findall(r"^(test[\w-]*):", (checkout / "Makefile").read_text(), re.MULTILINE))
    targets.remove("test-bare")  # It runs `make test` in another directory.
    (checkout / "tools/conda_tools.py").touch()
    for target in sorted(targets):
        commands = make(checkout, "--dry-run", target, "PROVIDER=route53", "ZONE=example.com")
        assert "--reinstall-package dns-api" in commands, target


def passes_rust_lint(checkout: Path, *, default: str, has_pinned: bool, failing: str) -> bool:
    """Run `make lint-native` with a cargo whose subcommand `failing` fails. With `has_pinned`, rustup has LINT_RUST."""
    programs = checkout / "programs"
    version = f'if [ "$1" = --version ]; then echo "cargo ${{RUSTUP_TOOLCHAIN:-{default}}} (fake)"; fi'
    write_script(programs / "cargo", f'{version}\n[ "$1" != "{failing}" ]')
    write_script(programs / "rustup", "true" if has_pinned else "false")
    environment = {"PATH": f"{programs}:{os.environ['PATH']}"}
    return subprocess.run(["make", "lint-native"], cwd=checkout, env=environment, check=False).returncode == 0


@pytest.mark.parametrize("linter", ["clippy", "fmt"])
def test_only_the_findings_of_the_pinned_rust_fail_lint(checkout: Path, linter: str) -> None:
    assert passes_rust_lint(checkout, default=LINT_RUST, has_pinned=False, failing="nothing")
    assert not passes_rust_lint(checkout, default=LINT_RUST, has_pinned=False, failing=linter)
    assert not passes_rust_lint(checkout, default=NEWER_RUST, has_pinned=True, failing=linter)
    assert passes_rust_lint(checkout, default=NEWER_RUST, has_pinned=False, failing=linter)


def test_failed_rust_test_fails_lint_in_any_version(checkout: Path) -> None:
    assert not passes_rust_lint(checkout, default=NEWER_RUST, has_pinned=False, failing="test")
