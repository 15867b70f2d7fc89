"""The budgets of zone files and imports in docs/reference/limits.md, each tried under a cap on memory and CPU time."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from dns_api.cli.console.imports import LIMITS as CONSOLE_LIMITS
from dns_api.operations.imports.formats.input_files import IMPORT_LIMITS
from dns_api.operations.imports.formats.sources import read_zones
from lib.zonemodel.zonefile.budget import SERVER_LIMITS, LimitError, ReadBudget, ReadLimits, Unit
from tests.rules.source import ROOT

HEAD = "$ORIGIN z.test.\n$TTL 60\n@ SOA ns.example.net. admin 1 1 1 1 1\n@ NS ns.example.net.\n"
FULL_RANGE = "$GENERATE 0-65535 h$ A 192.0.2.1\n"
SPARSE = 3 * 2**30
CAPPED = 'ulimit -v 1048576 && ulimit -t 15 && ulimit -f "$0" && exec "$@"'


def chain(line: str, last: str, head: str = "") -> dict[str, str]:
    """Return eight files that each include the next one 20 times."""
    files = {f"part{number}": line.format(f"part{number + 1}") * 20 for number in range(1, 8)}
    return files | {"part8": last} | {"z.test.yaml" if head else "z": (head or HEAD) + line.format("part1")}


ALIASES = "a0: &a0 [x]\n" + "".join(f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * 10)}]\n" for n in range(1, 11))
CONFIGURATION = (
    "providers: {c: {class: octodns_bind.ZoneFileSource, directory: .}}\nzones:\n  z.test.: {sources: [c]}\n"
)
ZONE_FILES = {
    "nested generate": ({"z": HEAD + "$GENERATE 0-65535 $$GENERATE 0-65535 h$$.n$ A 192.0.2.1\n"}, "limit of 65,536"),
    "many ranges": ({"z": HEAD + FULL_RANGE * 256}, "records"),
    "wide ranges": ({"z": HEAD + "$GENERATE 0-65535 h$ TXT" + " ${0,250}" * 200 + "\n"}, "MiB"),
    "includes": (chain("$INCLUDE {}\n", "a A 192.0.2.1\n"), "100,000 files and includes"),
    "includes in parentheses": (chain('$include (\n"{}" )\n', "; nothing\n"), "limit of"),
    "ranges in includes": ({"z": HEAD + "$INCLUDE part\n" * 256, "part": FULL_RANGE}, "records"),
    "repeated text": ({"z": HEAD + "$INCLUDE part\n" * 3000, "part": ";" * 2**20}, "MiB"),
    "include lines": ({"z": HEAD + "$INCLUDE part\n" * 100_001, "part": ""}, "100,000 files and includes"),
    "included include lines": (
        {"z": HEAD + "$INCLUDE part\n" * 60_000 + "$INCLUDE part1\n", "part": "", "part1": "$INCLUDE part\n" * 60_000},
        "100,000 files and includes",
    ),
    "long line": ({"z": HEAD + "a TXT " + "x" * 50_000_000 + "\n"}, "z:5: the line exceeds the limit of 1 MiB"),
    "many strings": ({"z": HEAD + "a TXT" + " x" * 2_000_000 + "\n"}, "z:5: the line exceeds the limit of 1 MiB"),
    "large file": ({"z": SPARSE}, "MiB"),
    "large include": ({"z": HEAD + "$INCLUDE part\n", "part": SPARSE}, "MiB"),
}
LONG_LINES = ("long line", "many strings")
IMPORTS = {
    "records": ({"z": HEAD + "a A 192.0.2.1\n" * 500_000}, "500,000 records"),
    "long entry": ({"z": HEAD + "a TXT (\n" + " x\n" * 2_000_000 + ")\n"}, "z:5: the line exceeds the limit of 1 MiB"),
    "lines": ({"z": HEAD + "\n" * 5_000_000}, "5,000,000 lines"),
    "directory": ({".": None} | {f"{n}.zone": HEAD + FULL_RANGE for n in range(8)}, "500,000 records"),
    "aliases": ({"z.test.yaml": ALIASES}, "YAML aliases that expand to more than"),
    "nesting": ({"z.test.yaml": "[" * 100_000}, "at most 240 levels"),
    "YAML values": ({"z.test.yaml": "- a\n" * 2_000_001}, "2,000,000 YAML or JSON values"),
    "JSON values": ({"z": "[" + "{}," * 10_000_000 + "{}]"}, "2,000,000 YAML or JSON values"),
    "YAML includes": (chain("- !include {}\n", "a", "www:\n"), "2,000,000 YAML or JSON values"),
    "repeated YAML text": ({"z.test.yaml": "www:\n" + "- !include part\n" * 100, "part": "a" * 2**20}, "64 MiB"),
    "zone aliases": (
        {
            "config.yaml": CONFIGURATION + "".join(f"  z{n}.test.: {{alias: z.test.}}\n" for n in range(8)),
            "z.test.": HEAD + FULL_RANGE,
        },
        "500,000 records",
    ),
}


def write(directory: Path, files: dict) -> str:
    """Write the files, and return the name of the one to read."""
    for name, content in files.items():
        if content == SPARSE:
            (directory / name).touch()
            os.truncate(directory / name, SPARSE)
        elif content is not None:
            (directory / name).write_text(content)
    return next(name for name in files if not name.startswith("part"))


def run_capped(directory: Path, *arguments: str, file_blocks: str = "unlimited", stdin=None) -> tuple[int, str]:
    command = ["sh", "-c", CAPPED, file_blocks, sys.executable, *arguments]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "PYTHONDONTWRITEBYTECODE": "1"}
    result = subprocess.run(
        command, cwd=directory, env=environment, stdin=stdin, capture_output=True, text=True, check=False
    )
    return result.returncode, result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("case", [*ZONE_FILES, *IMPORTS])
def test_import_is_refused_in_one_line(tmp_path: Path, case: str) -> None:
    files, limit = (ZONE_FILES | IMPORTS)[case]
    code, message = run_capped(tmp_path, "-m", "dns_api", "zone", "import", write(tmp_path, files))
    assert (code, message.count("\n"), limit in message) == (1, 1, True), message


@pytest.mark.slow
def test_endless_standard_input_is_refused(tmp_path: Path) -> None:
    with Path("/dev/zero").open("rb") as endless:
        code, message = run_capped(tmp_path, "-m", "dns_api", "zone", "import", "-", stdin=endless)
    assert (code, "limit of 64 MiB" in message) == (1, True), message


@pytest.mark.slow
@pytest.mark.parametrize("case", ZONE_FILES)
def test_name_server_and_ownership_refuse_the_file(tmp_path: Path, case: str) -> None:
    files, limit = ZONE_FILES[case]
    script = f"""
import sys
from contextlib import suppress
from pathlib import Path
from ownership.backends.zone_file import open_zone_file
from server.config import ZoneFile
from server.sources.files import read_zone

readers = [open_zone_file, lambda path: read_zone(ZoneFile(path))]
with suppress(ImportError):  # The Rust extension is optional.
    from server.plane.catalog import bulk_load_file
    if {case not in LONG_LINES}:  # It leaves those to the readers above, after a scan in linear time.
        readers.append(lambda path: bulk_load_file(path, None))
    else:
        assert bulk_load_file(Path({write(tmp_path, files)!r}), None) is None
for read in readers:
    try:
        read(Path({write(tmp_path, files)!r}))
    except Exception as error:
        assert {limit!r} in str(error) and "limit of" in str(error), repr(error)
    else:
        sys.exit("not refused")
"""
    assert run_capped(tmp_path, "-c", script) == (0, "")


@pytest.mark.slow
@pytest.mark.parametrize("command", [("import", "z"), ("export", "./manifests.yaml")], ids=["import", "export"])
def test_failed_write_keeps_the_previous_file(tmp_path: Path, command: tuple[str, str]) -> None:
    write(tmp_path, {"z": HEAD + "$GENERATE 1-200 h$ A 192.0.2.$\n", "saved": "previous"})
    assert run_capped(tmp_path, "-m", "dns_api", "zone", "import", "z", "--output-file", "manifests.yaml")[0] == 0
    code, message = run_capped(tmp_path, "-m", "dns_api", "zone", *command, "--output-file", "saved", file_blocks="1")
    assert (code, "saved" in message, "Traceback" in message) == (1, True, False), message
    assert {each.name for each in tmp_path.iterdir()} == {"z", "saved", "manifests.yaml"}
    assert (tmp_path / "saved").read_text() == "previous"


def test_entries_of_a_directory_are_counted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(IMPORT_LIMITS.most, Unit.FILES, 3)
    write(tmp_path, {f"{number}.key": "" for number in range(4)})
    (error,) = read_zones(tmp_path).errors
    assert "limit of 3 files" in error


def test_only_the_selected_zone_of_a_configuration_counts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(IMPORT_LIMITS.most, Unit.RECORDS, 5)
    write(tmp_path, {"config.yaml": CONFIGURATION + "  y.test.: {alias: z.test.}\n", "z.test.": HEAD})
    assert "limit of 5 records" in read_zones(tmp_path).errors[0]
    assert [each.label for each in read_zones(tmp_path, "z.test").zones] == ["z.test"]


def test_record_on_several_lines_counts_once_and_a_comment_does_not() -> None:
    budget = ReadBudget(ReadLimits("the test", {Unit.RECORDS: 3}, "shorten it"))
    budget.reserve_zone('; $GENERATE 1-9 h$ TXT a\n\na TXT ( "b)" ; (\n c\n d )\nb TXT "("\nc TXT ")"\n', "z", None)
    with pytest.raises(LimitError, match="the test exceeds the limit of 3 records; shorten it"):
        budget.reserve_zone("d TXT a", "z", None)


@pytest.mark.parametrize(("column", "limits"), list(enumerate([IMPORT_LIMITS, CONSOLE_LIMITS, SERVER_LIMITS], 2)))
def test_documentation_states_the_limits(column: int, limits: ReadLimits) -> None:
    section = (
        (ROOT / "docs/reference/limits.md").read_text().partition("### Zone files and imports")[2].partition("\n## ")[0]
    )
    stated = {line.split("|")[column].strip() for line in section.splitlines() if line.startswith("|")}
    assert {
        f"{most // 2**20:,} MiB" if unit is Unit.BYTES else f"{most:,}" for unit, most in limits.most.items()
    } <= stated
