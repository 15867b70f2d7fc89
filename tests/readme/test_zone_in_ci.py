"""The script of the guide "Test a zone in CI" accepts a right zone and fails on a wrong one."""

from pathlib import Path

import pytest

from tests.readme.shell import Shell, code_blocks, read_page
from tests.support.requirements import require
from tools.process import ROOT

PAGE = read_page("docs/guides/test-in-ci.md")
ZONE = read_page("examples/zonefile/example.org.zone")
TEST_EDITED_ZONE = "examples/ci/test-zone.sh example.org edited.zone examples/ci/answers.txt"


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    require("dig")
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    return Shell(tmp_path, tmp_path / "no-such-kubeconfig", dns_port=1053)


def test_page_shows_the_example_answers() -> None:
    assert code_blocks(PAGE, "text")[0] == read_page("examples/ci/answers.txt")


@pytest.mark.slow
def test_right_zone_passes(shell: Shell) -> None:
    shell.follow(PAGE)


@pytest.mark.slow
def test_wrong_zone_fails_with_each_wrong_answer(shell: Shell) -> None:
    edited = ZONE.replace("mx1.example.net.", "mx7.example.net.") + "old A 192.0.2.9\n@ A 192.0.2.11\n"
    (shell.folder / "edited.zone").write_text(edited)
    result = shell.run(TEST_EDITED_ZONE)
    assert result.returncode == 1, result.stdout
    assert [line for line in result.stdout.splitlines() if line.startswith("FAILED")] == [
        code_blocks(PAGE, "text")[1].strip(),
        "FAILED: old.example.org A: expected NXDOMAIN, but got 192.0.2.9",
        "FAILED: www.example.org A: expected 192.0.2.10, example.org., but got 192.0.2.10, 192.0.2.11, example.org.",
    ]


@pytest.mark.slow
def test_dangling_targets_fail_and_are_named(shell: Shell) -> None:
    (shell.folder / "edited.zone").write_text(ZONE + "_sip._tcp SRV 5 0 5060 sip\nwiki CNAME gone\n")
    result = shell.run(TEST_EDITED_ZONE)
    assert result.returncode == 1, result.stdout
    explanation = result.stdout.partition("Degraded")[2]
    assert "_sip._tcp.example.org SRV" in explanation
    assert "wiki.example.org CNAME" in explanation


@pytest.mark.slow
def test_invalid_zone_fails(shell: Shell) -> None:
    (shell.folder / "edited.zone").write_text(ZONE + "nas A 192.0.2.300\n")
    result = shell.run(TEST_EDITED_ZONE)
    assert result.returncode == 3, result.stdout
    assert "192.0.2.300" in result.stdout
    assert "ok: " not in result.stdout


def test_file_without_answers_is_refused(shell: Shell) -> None:
    (shell.folder / "empty.txt").write_text("# NAME TYPE ANSWER\n")
    result = shell.run("examples/ci/test-zone.sh example.org examples/zonefile/example.org.zone empty.txt")
    assert result.returncode == 2
    assert "empty.txt has no answers" in result.stdout


@pytest.mark.slow
def test_zone_with_a_proxied_record_and_a_file_from_elsewhere_passes(shell: Shell, tmp_path_factory) -> None:
    (included := tmp_path_factory.mktemp("team") / "pay.inc").write_text("pay A 192.0.2.41\n")
    more = f"cdn 1 A 192.0.2.40 ; cf_tags=cf-proxied:true\n$INCLUDE {included}\n"
    (shell.folder / "edited.zone").write_text(ZONE + more)
    shell.ok(f"{TEST_EDITED_ZONE} --allow-read {included.parent}")
