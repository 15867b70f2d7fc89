"""The recipes for scripts in the guide to update keys."""

import json
import sys
from pathlib import Path

import pytest

from tests.readme.shell import code_blocks, read_section
from tests.readme.tutorials import run_up

PAGE = read_section("docs/guides/update-keys.md", "Scripts and the REST API")


@pytest.mark.slow
def test_curl_and_python_recipes(tmp_path: Path) -> None:
    (curl,), (python,) = code_blocks(PAGE, "sh"), code_blocks(PAGE, "python")
    with run_up(tmp_path, "--dyndns=127.0.0.1:0") as (shell, _):
        shell.ok("dns-api zone create example.org")
        zone = json.loads(shell.ok(f"export no_proxy='*'\n{curl}").splitlines()[-1])
        assert [each["type"] for each in zone["rrsets"]] == ["SOA", "NS", "A"]
        printed = shell.ok(f". ./lab.env; no_proxy='*' {sys.executable} -", python)
        assert printed.splitlines()[2:] == ["www.lab.example.org. CNAME ['example.net.']"]
        assert shell.ok("dig +short @127.0.0.1 -p 1053 www.lab.example.org CNAME") == "example.net.\n"
        assert shell.ok("dns-api key show lab -o powerdns") == (tmp_path / "lab.env").read_text()
