"""Run the `console` blocks of a page and compare their output.

In the expected output, `...` matches any text. A command with a `# Repeat` comment is retried until it matches.
"""

import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from tests.support.requirements import FIXES, require
from tools.process import ROOT

TIMEOUT_S = 120
# Object ages, change guard hashes and times differ between runs.
VOLATILE = re.compile(r"\b\d+[smh](\d+[sm])?$|\b[0-9a-f]{16}\b|\d{4}-\d\d-\d\dT[\d:.]+Z")
COMMAND_NAME = re.compile(r"(?:^|[|;&(])\s*([\w-]+) ", re.MULTILINE)
OWNER_ID = "c0ffee5e1f0a4b7d9e3a6c2b8d4f1a07"
PROGRESS = ("waiting (", "waiting for ")


def read_page(page: str | Path) -> str:
    """Return a page in which the placeholder for an owner ID is replaced, as the page tells its readers to do."""
    return (ROOT / page).read_text(encoding="utf-8").replace("ownerID: GENERATED_ID", f"ownerID: {OWNER_ID}")


def read_section(page: str, title: str) -> str:
    """Return the text from the heading `title` to the next heading of any level."""
    parts = re.split(r"^##+ (.+)\n", read_page(page), flags=re.MULTILINE)
    return parts[parts.index(title) + 1]


def code_blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)


def matches(expected: str, actual: str) -> bool:
    expected, actual = (
        "\n".join(
            VOLATILE.sub("*", " ".join(line.split())) for line in each.splitlines() if not line.startswith(PROGRESS)
        )
        for each in (expected, actual)
    )
    return bool(re.fullmatch(".*".join(map(re.escape, expected.split("..."))), actual, re.DOTALL))


@dataclass(frozen=True, slots=True)
class Shell:
    """A reader's terminal in `folder`, where `dns_port` stands for port 1053."""

    folder: Path
    kubeconfig: Path
    dns_port: int

    def run(self, command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        for program in COMMAND_NAME.findall(command):
            if program in FIXES:
                require(program)
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        return subprocess.run(
            ["bash", "-ec", re.sub(r"\b1053\b", str(self.dns_port), command)],
            cwd=self.folder,
            env={**os.environ, "KUBECONFIG": str(self.kubeconfig), "PATH": path, "PYTHONPATH": str(ROOT)},
            input=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    def ok(self, command: str, stdin: str = "") -> str:
        result = self.run(command, stdin)
        assert result.returncode == 0, result.stdout
        return result.stdout

    def follow(self, text: str) -> None:
        steps = re.split(r"^\$ ", "".join(code_blocks(text, "console")), flags=re.MULTILINE)[1:]
        assert steps
        for step in steps:
            command, expected = re.split(r"\n(?! {4})", step, maxsplit=1)  # Indented lines continue a command.
            expected = re.sub(r"\b1053\b", str(self.dns_port), expected)
            deadline = time.monotonic() + (TIMEOUT_S if "# Repeat" in command else 0)
            while not matches(expected, (result := self.run(command)).stdout):
                assert time.monotonic() < deadline, f"$ {command}\n{result.stdout}\nExpected:\n{expected}"
                time.sleep(0.2)
            is_nonzero = "is invalid" in expected or command.startswith("dns-api plan")
            assert bool(result.returncode) == is_nonzero, f"$ {command}\n{result.stdout}"
