"""Automated checks of coding conventions."""

import re
from collections.abc import Iterator
from pathlib import Path

from tests.rules.source import ROOT, sources
from tests.support.requirements import FIXES
from tools.apparmor import CONFINED_PROGRAMS

FORBIDDEN_MODULE_NAMES = {"utils", "util", "helpers", "helper", "base", "common", "misc"}
BROAD_EXCEPT = re.compile(r"except (\(.*)?\bException\b")
EXPLAINED = re.compile(r"#\s*(noqa: BLE001 - )?\w+ \w+")


def project_files(folder: Path = ROOT) -> Iterator[Path]:
    """Yield the files that .gitignore does not exclude. Git cannot list them in an unpacked archive."""
    ignored = [".git", *(line.rstrip("/") for line in (ROOT / ".gitignore").read_text(encoding="utf-8").split())]
    for path in folder.iterdir():
        if any(path.match(pattern) for pattern in ignored):
            continue
        if path.is_dir():
            yield from project_files(path)
        else:
            yield path


def test_no_module_has_a_generic_name() -> None:
    assert [str(each.path) for each in sources() if each.path.stem in FORBIDDEN_MODULE_NAMES] == []


def test_broad_except_has_an_explanatory_comment() -> None:
    violations = [
        f"{each.path}:{number} {line.strip()}"
        for each in sources()
        for number, line in enumerate(each.text.splitlines(), 1)
        if BROAD_EXCEPT.search(line) and not EXPLAINED.search(line)
    ]
    assert violations == []


def test_sources_have_no_todo_markers_or_bare_type_ignores() -> None:
    markers = re.compile(r"\b(TODO|FIXME|XXX|HACK|NotImplementedError)\b|# type: ignore(?!\[)")
    violations = [
        f"{each.path}:{number} {line.strip()}"
        for each in sources()
        for number, line in enumerate(each.text.splitlines(), 1)
        if markers.search(line)
    ]
    assert violations == []


def test_license_text_is_complete() -> None:
    text = (ROOT / "LICENSE").read_text(encoding="utf-8")
    assert "Apache License" in text
    assert "END OF TERMS AND CONDITIONS" in text


def test_sources_contain_no_package_registry_hosts() -> None:
    hosts = re.compile(r"pypi\.org|files\.pythonhosted|crates\.io/|registry\.npmjs|proxy\.golang|deb\.debian\.org")
    own = Path(__file__).name
    violations = [
        str(path)
        for path in project_files()
        if path.suffix in {".py", ".rs", ".md", ".toml", ".yaml", ".txt", ""} and path.name != own
        if hosts.search(path.read_text(encoding="utf-8", errors="replace"))
    ]
    assert violations == []


def test_only_one_module_looks_for_programs() -> None:
    """Any other check would skip in CI too, and would be missing from the summary of a run."""
    lookup = re.compile(r"\bshutil\.which\b|\bimportorskip\b|\[\"/usr/s?bin/|\bif (not )?has_native\(\):")
    users = {each.path.name for each in sources("tests") if lookup.search(each.text)}
    assert users - {Path(__file__).name} == {"requirements.py"}


def test_confined_daemons_are_not_started_by_their_packaged_path() -> None:
    """Only a name without a directory finds the copy that `tools/apparmor.py` makes. A placeholder could be any name."""
    packaged = re.compile(rf"(?<![\w}}])(/usr)?/s?bin/(\{{|{'|'.join(CONFINED_PROGRAMS)})")
    users = [each.path for each in sources("tests", "bench", "tools") if packaged.search(each.text)]
    assert users == []


def test_tests_start_only_programs_that_they_can_skip_without() -> None:
    """The `check_*.py` files and their support code are exempt, because their make targets install what they need."""
    started = re.compile(r'(?:subprocess\.\w+|ManagedProcess)\(\s*\[\s*"([a-z][\w-]*)"')
    on_every_system = {"bash", "make", "sh", "tar"}
    violations = [
        f"{each.path}: add {program} to tests/support/requirements.py"
        for each in sources("tests")
        if not each.path.name.startswith("check_") and not each.module.startswith(("tests.interop", "tests.pods"))
        for program in started.findall(each.text)
        if program not in FIXES and program not in on_every_system
    ]
    assert violations == []


def test_a_file_that_cannot_be_examined_does_not_count_as_absent() -> None:
    """These methods of `Path` hide every error. `lib.base.paths` has replacements. The entry point cannot import it yet."""
    lenient = re.compile(r"\.(exists|is_file|is_dir)\(\)")
    users = [each for each in sources() if lenient.search(each.text)]
    assert [each.module for each in users if each.module != "dns_api.__main__"] == []


def test_every_http_server_uses_the_shared_listener() -> None:
    runner = re.compile(r"\b(AppRunner|ServerRunner|run_app|start_http_server)\(")
    users = [each.path for each in sources() if runner.search(each.text)]
    assert [path.name for path in users if "tests" not in path.parts] == ["http_server.py"]


def test_messages_from_the_network_are_not_parsed_by_dnspython() -> None:
    """One crafted message costs dnspython many seconds. `lib.zonemodel.protocol` has the bounded parsers."""
    unbounded = re.compile(r"(?<!`)\bdns\.(message\.from_wire|asyncquery|asyncresolver|query\.[a-z]|wire\.Parser\()")
    assert [each.path for each in sources() if unbounded.search(each.text)] == []


def test_time_and_randomness_come_from_one_module() -> None:
    """Any other source would make simulated runs differ between machines."""
    direct = re.compile(
        r"^\s*(import|from) (time|random)\b|\bdatetime\.(now|utcnow)\(|\bsecrets\.(token_|choice|rand)|\buuid4\b|\burandom\b",
        re.MULTILINE,
    )
    users = {each.path.name for each in sources() if direct.search(each.text)}
    assert users == {"system.py", "log_stream.py"}  # The log stream measures how long a real pipe blocks.


def test_no_process_creates_another_uvloop() -> None:
    importers = [str(each.path.relative_to(ROOT)) for each in sources() if "import uvloop" in each.text]
    assert importers == ["lib/base/event_loop.py"]
