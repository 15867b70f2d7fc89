"""`tools/system-packages` installs missing packages without starting their services."""

import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.support.requirements import find_program

SCRIPT = Path(__file__).parents[2] / "tools" / "system-packages"
INSTALLED = "bash"
COMMANDS = {
    "dpkg-query": f'[ "$4" = {INSTALLED} ] && echo "install ok installed" || exit 1',
    "apt-get": 'echo "apt-get $*" >>"$LOG"; [ "$1" = install ] && cat "$POLICY_RC_D" >>"$LOG"; exit "${FAULT:-0}"',
    "systemctl": 'echo "systemctl $*" >>"$LOG"',
    "id": "echo 1000",
    "sudo": 'if [ "$1" = --non-interactive ]; then shift; [ -z "$PASSWORD" ] || exit 1; fi; exec "$@"',
}


@pytest.fixture
def machine(tmp_path: Path) -> Path:
    """Return a directory with fake Debian commands in `bin`."""
    (tmp_path / "bin").mkdir()
    for name, body in COMMANDS.items():
        program = tmp_path / "bin" / name
        program.write_text(f"#!/bin/bash\n{body}\n")
        program.chmod(0o755)
    link_basic_programs(tmp_path / "bin")
    (tmp_path / "log").touch()
    return tmp_path


def link_basic_programs(folder: Path) -> None:
    """The host's PATH would also have the programs that the script is to install."""
    for name in ("bash", "cat", "chmod", "env", "grep", "rm", "sed", "tee", "true"):
        program = find_program(name)
        assert program is not None
        (folder / name).symlink_to(program)


def install(machine: Path, *packages: str, exit_code: int = 0) -> int:
    return run(machine, packages, FAULT=str(exit_code)).returncode


def run(machine: Path, packages: Sequence[str], *options: str, **variables: str) -> subprocess.CompletedProcess[str]:
    listed = machine / "packages.txt"
    listed.write_text("# some packages\n" + "".join(f"{package}\n" for package in packages))
    environment = os.environ | {
        "PATH": str(machine / "bin"),
        "LOG": str(machine / "log"),
        "POLICY_RC_D": str(machine / "policy-rc.d"),
        **variables,
    }
    return subprocess.run([SCRIPT, *options, listed], env=environment, capture_output=True, text=True, check=False)


def logged_commands(machine: Path) -> list[str]:
    return (machine / "log").read_text().splitlines()


def test_installed_services_are_not_started_or_enabled(machine: Path) -> None:
    assert install(machine, INSTALLED, "bind9", "python3-venv") == 0
    assert logged_commands(machine) == [
        "apt-get update -qq",
        "apt-get install -y -qq --no-install-recommends bind9 python3-venv",
        "#!/bin/sh",
        "exit 101",
        "systemctl disable --quiet --now named",
    ]
    assert not (machine / "policy-rc.d").exists()


def test_nothing_runs_when_all_packages_are_installed(machine: Path) -> None:
    assert install(machine, INSTALLED) == 0
    assert logged_commands(machine) == []


def test_existing_policy_rc_d_is_preserved(machine: Path) -> None:
    policy = machine / "policy-rc.d"
    policy.write_text("exit 0 # ours\n")
    assert install(machine, "nsd") == 0
    assert "exit 0 # ours" in logged_commands(machine)
    assert policy.read_text() == "exit 0 # ours\n"


def test_policy_rc_d_is_removed_when_installation_fails(machine: Path) -> None:
    assert install(machine, "knot", exit_code=100) == 1
    assert not (machine / "policy-rc.d").exists()


def test_optional_installation_explains_sudo_and_asks_for_no_password(machine: Path) -> None:
    done = run(machine, ["knot"], "--optional", PASSWORD="secret")
    assert done.returncode == 0
    assert "Calling sudo" in done.stdout
    assert "make system-packages" in done.stderr
    assert logged_commands(machine) == []


def test_optional_installation_survives_a_failure_of_apt(machine: Path) -> None:
    done = run(machine, ["knot"], "--optional", FAULT="100")
    assert (done.returncode, done.stderr) == (0, "warning: apt-get failed. Continuing without: knot\n")


@pytest.mark.parametrize(
    ("absent", "advice"), [("apt-get", "install the equivalents of: knot nsd"), ("sudo", "apt-get install knot nsd")]
)
def test_system_that_cannot_install_packages_warns_and_succeeds(machine: Path, absent: str, advice: str) -> None:
    (machine / "bin" / absent).unlink()
    done = run(machine, ["knot", "nsd"])
    assert done.returncode == 0
    assert advice in done.stderr
