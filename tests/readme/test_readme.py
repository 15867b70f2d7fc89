"""Run the examples in the README and the documentation against `dns-api up`."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT_S = 60
# Object ages and change guard hashes differ between runs.
VOLATILE = re.compile(r"\b\d+[smh](\d+[sm])?$|\b[0-9a-f]{16}\b")


@dataclass(frozen=True, slots=True)
class Session:
    """A running `dns-api up` with the example zone."""

    data_dir: Path
    dns_port: str
    banner: str

    def run(self, command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a documented shell command with this session's port and temporary directory."""
        command = command.replace("-p 5353", f"-p {self.dns_port}").replace("/tmp/", f"{self.data_dir.parent}/")
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        return subprocess.run(
            ["bash", "-c", command],
            cwd=ROOT,
            env={**os.environ, "KUBECONFIG": str(self.data_dir / "kubeconfig"), "PATH": path},
            input=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )


@pytest.fixture
def session(tmp_path: Path) -> Iterator[Session]:
    data_dir = tmp_path / "data"
    command = [sys.executable, "-m", "cli.main", "up", "--data-dir", str(data_dir)]
    command += ["--api", "127.0.0.1:0", "--dns", "127.0.0.1:0", "-f", "examples/hosted"]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            banner = ""
            for line in process.stdout:
                banner += line
                if "Ctrl" in line:
                    break
            port = re.search(r"DNS +127\.0\.0\.1:(\d+)", banner)
            assert port is not None, banner
            banner = banner.replace(str(data_dir), ".dns-api").replace(port[1], "5353")
            banner = re.sub(r":\d+/\?token=\S+", ":8053/?token=...", banner)
            yield Session(data_dir, port[1], re.sub(r"(https://127\.0\.0\.1):\d+", r"\1:6443", banner))
        finally:
            process.terminate()


def code_blocks(page: str | Path, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(encoding="utf-8"), re.DOTALL)


def normalize(output: str) -> list[str]:
    return [VOLATILE.sub("*", line.rstrip()) for line in output.splitlines()]


def assert_console_output(session: Session, page: str) -> None:
    steps = re.split(r"^\$ ", "".join(code_blocks(page, "console")), flags=re.MULTILINE)[1:]
    assert steps
    for step in steps:
        command, _, expected = step.partition("\n")
        assert normalize(session.run(command).stdout) == normalize(expected), command


def test_readme_matches_real_output(session: Session) -> None:
    assert code_blocks("README.md", "text") == [session.banner]
    assert_console_output(session, "README.md")


def test_tutorial_matches_real_output(session: Session) -> None:
    assert_console_output(session, "docs/getting-started.md")


@pytest.mark.slow
def test_documented_manifests_pass_admission(session: Session) -> None:
    manifests = [
        block
        for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
        for block in code_blocks(page, "yaml")
        if block.startswith("apiVersion:") and "kind: Kustomization" not in block
    ]
    # The guide's Zone has the same name as the running example.
    stdin = "---\n".join(manifests).replace("metadata: {name: example.com}", "metadata: {name: other}")
    result = session.run(
        "kubectl create namespace team && kubectl apply --server-side --force-conflicts -f crds/providers"
        " && kubectl create --dry-run=server -f -",
        stdin,
    )
    assert result.returncode == 0, result.stdout
