"""Tests for `dns-api zone export`."""

from pathlib import Path

import pytest
import yaml

from dns_api.cli.connection import ConnectionFlags
from dns_api.cli.zone.export_command import FoundZone
from dns_api.operations.input.manifests import ManifestError
from lib.zonemodel.zonefile.codec import parse_zone_text, read_zone_file
from tests.dns_api.cli.command import Cli, Result
from tests.dns_api.operations.zone_files import ZONES, address, comparable, zone, zone_class


def run(*arguments: str | Path, stdin: str | None = None) -> Result:
    return Cli({}).run("zone", "export", *map(str, arguments), stdin=stdin)


def test_export_command_prints_a_zone_file(tmp_path: Path) -> None:
    manifests = tmp_path / "zone.yaml"
    imported = Cli({}).run(
        "zone", "import", str(ZONES / "small.zone"), "--with-zone-class", "--output-file", str(manifests)
    )
    assert imported.code == 0
    result = run(manifests, "--serial", "2030010100")
    assert result.code == 0
    text = result.stdout
    assert text.splitlines()[:3] == [
        "$ORIGIN small.example.",
        "@ 3600 IN SOA ns1.small.example. hostmaster.small.example. 2030010100 7200 900 1209600 60",
        "@ 3600 IN NS ns.backup.example.net.",
    ]
    assert comparable(parse_zone_text(text, None, "x")) == comparable(read_zone_file(ZONES / "small.zone", None))


def test_export_reads_files_directories_and_stdin(tmp_path: Path) -> None:
    (tmp_path / "1.yaml").write_text(yaml.safe_dump_all([zone_class(), zone()]))
    (tmp_path / "2.json").write_text('{"apiVersion": "v1", "kind": "List", "items": []}')
    (tmp_path / "notes.txt").write_text("no manifest")
    records = yaml.safe_dump(address("www"))
    assert "www 300 IN A 192.0.2.1\n" in run(tmp_path, "-", stdin=records).stdout
    output = tmp_path / "zone"
    assert run(tmp_path / "1.yaml", "-", "--output-file", output, stdin=records).stdout == ""
    assert "www 300 IN A 192.0.2.1\n" in output.read_text()


@pytest.mark.parametrize(("namespace", "options"), [("default", ()), ("dns", ("-n", "dns"))])
def test_manifest_without_a_namespace_is_in_the_default_one(namespace: str, options: tuple[str, ...]) -> None:
    www = address("www")
    www["metadata"]["namespace"] = namespace
    result = run("-", *options, stdin=yaml.safe_dump_all([zone_class(), zone(), www]))
    assert (result.code, "www 300 IN A 192.0.2.1\n" in result.stdout) == (0, True)


def test_skipped_objects_exit_with_code_3() -> None:
    text = yaml.safe_dump_all([zone_class(), zone(), address("b", zone_name="other")])
    result = run("-", stdin=text)
    assert result.code == 3
    assert "skipped: RecordSet b-a: belongs to the Zone other\n" in result.stderr


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: [", "standard input (document 1): invalid YAML"),
        ("- 1", "standard input (document 1): a manifest must be a mapping"),
        (
            "---\n---\nfoo: bar\n",
            "standard input (document 1): must be a Kubernetes manifest, got a mapping without a kind",
        ),
        ("kind: Zone\non: x\n", "standard input (document 1): line 2, column 1: key on must be a string"),
    ],
)
def test_malformed_input_is_rejected(text: str, message: str) -> None:
    result = run("-", stdin=text)
    assert result.code == 1
    assert message in result.stderr


def test_missing_file_or_source_is_reported(tmp_path: Path) -> None:
    assert "--kubeconfig: file not found" in run("example.com", "--kubeconfig=absent").stderr
    assert (
        run(tmp_path / "absent").stderr == f"error: {tmp_path / 'absent'}: cannot be read: No such file or directory\n"
    )
    assert "give a zone, or manifest files" in " ".join(run().stderr.replace("│", " ").split())
    assert run().code == 2


def test_zone_flag_reads_from_the_api(monkeypatch: pytest.MonkeyPatch) -> None:
    queries: list[tuple[str, ConnectionFlags]] = []

    def read(name: str, flags: ConnectionFlags) -> FoundZone:
        queries.append((name, flags))
        return FoundZone([zone_class(), zone(), address("www")])

    monkeypatch.setattr("dns_api.cli.zone.export_command.read_zone_objects", read)
    result = run("--zone", "z", "--serial", "1", "--kubeconfig", "config")
    assert "www 300 IN A 192.0.2.1\n" in result.stdout
    assert queries == [("z", ConnectionFlags(kubeconfig=Path("config")))]


def test_api_read_error_is_printed(monkeypatch: pytest.MonkeyPatch) -> None:
    def read(name: str, flags: ConnectionFlags) -> FoundZone:
        raise ManifestError("the API at https://127.0.0.1:1 does not answer")

    monkeypatch.setattr("dns_api.cli.zone.export_command.read_zone_objects", read)
    result = run("--zone", "z")
    assert (result.code, result.stderr) == (1, "error: the API at https://127.0.0.1:1 does not answer\n")


def test_missing_kubeconfig_is_reported(tmp_path: Path) -> None:
    result = run("--zone", "z", "--kubeconfig", tmp_path / "absent")
    assert result.code == 1
    assert "error: --kubeconfig: file not found:" in result.stderr
