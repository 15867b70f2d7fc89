"""The examples and the job of the guide "Use dns-api in scripts" work as printed."""

from pathlib import Path

import pytest

from tests.readme.shell import code_blocks, read_page
from tests.readme.tutorials import run_up

PAGE = read_page("docs/guides/scripts.md")
JOB = "examples/ci/plan-pull-request.sh"


def test_page_shows_the_job() -> None:
    assert code_blocks(PAGE, "sh")[0] == read_page(JOB)


@pytest.mark.slow
def test_examples_and_job(tmp_path: Path) -> None:
    with run_up(tmp_path) as (shell, _):
        shell.ok("dns-api zone create example.com")
        shell.follow(PAGE)

        add = "dns-api record add new.example.com A 192.0.2.7 --dry-run"
        shell.ok(f"{add} -o yaml > records.yaml && {add} -o json > records.json")
        assert "changes DNS" in shell.ok(f"{JOB} records.yaml")
        misspelled = shell.run(f"{JOB} records.yaml --namespce default")
        assert (misspelled.returncode, "cannot be merged" in misspelled.stdout) == (1, True)
        assert "created" in shell.ok("kubectl apply -f records.json")
        shell.ok("kubectl apply -f records.yaml && dns-api wait rrset/new-a.example.com")
        assert "Removed ones are not checked" in shell.ok(f"{JOB} records.yaml")
