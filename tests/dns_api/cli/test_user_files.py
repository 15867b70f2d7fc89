"""Every kind of file that a user gives us: how it can be saved, and the budgets of docs/reference/limits.md."""

import errno
import os
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization

from controllers.providers.webhook.config import load_endpoints
from dns_api.cli import dnssec
from dns_api.cli.run import config_file
from dns_api.cli.zone.secondary_command import SecondaryFlags
from dns_api.operations.backup import archive
from dns_api.operations.output.errors import CommandError
from dns_api.standalone.apiserver.security import _load_token
from dns_api.standalone.up.console_proxy import read_proxy_secret
from dns_api.standalone.up.kubeconfig import format_kubeconfig
from lib.base.files import MAX_FILE_BYTES, MAX_SETTINGS_BYTES
from lib.base.tls import MAX_KEY_PAIR_BYTES, load_key_pair_files
from lib.base.untrusted.yaml import MAX_FILE_ALIASED_CHARS, MAX_FILE_ALIASED_NODES, MAX_FILE_DEPTH, YamlBudget
from lib.kube import documents
from lib.kube.authentication import _read_token_file
from lib.kube.config import KubeconfigFiles, read_context
from lib.kube.documents import read_documents
from server.protocol.cookie import read_secrets
from server.protocol.keyring import read_keys
from tests.rules.source import ROOT
from tests.server.certificate import write_certificate
from tests.support.large_yaml import ALIAS_BOMB, DEEP_YAML, MERGE_BOMB, TEXT_BOMB

MANIFEST = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: one\ndata:\n  text: |\n    café\n    two\n"
TSIG_KEY = 'key "one" {\n  algorithm hmac-sha256;\n  secret "c2l4dGVlbiBieXRlcyBvciBtb3JlIG9mIGEgc2VjcmV0IQ==";\n};\n'
EMPTY_BACKUP = archive.Backup({ref: {} for ref in archive.RESOURCES}, [])


def read_manifests(path: Path) -> list[dict]:
    found, errors = read_documents([str(path)])
    if errors:
        raise ValueError(*map(str, errors))
    return [each.content for each in found]


READERS = {
    "manifest": (read_manifests, f"# comment\n---\n{MANIFEST}---\n{MANIFEST}"),
    "kubeconfig": (
        lambda path: read_context(KubeconfigFiles((path,), str(path)), None),
        format_kubeconfig("https://api.example.com", None, "token"),
    ),
    "config.toml": (config_file._read, 'dns = ["192.0.2.53:53"]\n# comment\n'),
    "TSIG keys": (lambda path: read_keys([path]), TSIG_KEY),
    "TSIG key of a primary": (lambda path: SecondaryFlags(tsig_keys=path).read_key(), TSIG_KEY),
    "token file": (_read_token_file, "token\n"),
    "token of the data directory": (_load_token, "token\n"),
    "cookie secrets": (read_secrets, f"# café\n{'ab' * 16}\n"),
    "proxy secret": (read_proxy_secret, "sixteen-characters-or-more\n"),
    "webhooks": (
        lambda path: load_endpoints(str(path)),
        "- name: one\n  url: http://hook.example.com\n  namespaces: ['*']\n  types: [A]\n",
    ),
    "backup": (archive.load_backup, archive.encode_backup(EMPTY_BACKUP).decode() + "\n"),
}
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"]


def save_on_windows(path: Path, encoding: str) -> None:
    path.write_bytes(path.read_text().replace("\n", "\r\n").encode(encoding))


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("kind", READERS)
def test_file_from_windows_gives_the_same_result(tmp_path: Path, kind: str, encoding: str) -> None:
    read, text = READERS[kind]
    (path := tmp_path / "file").write_text(text)
    expected = read(path)
    save_on_windows(path, encoding)
    assert expected
    assert read(path) == expected


@pytest.mark.parametrize("kind", READERS)
def test_huge_file_is_refused_with_its_name_and_the_limit(tmp_path: Path, kind: str) -> None:
    (path := tmp_path / "huge").touch()
    os.truncate(path, 3 * 2**30)
    with pytest.raises(Exception, match=r"larger than the limit of \d+ MiB") as caught:
        READERS[kind][0](path)
    assert str(path) in str(caught.value)


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_long_certificate_chain_from_windows_is_loaded(tmp_path: Path, encoding: str) -> None:
    chain, key = write_certificate(tmp_path, 1)
    chain.write_text("# café\n" + chain.read_text() * 200)  # More than a pipe holds by default.
    for path in (chain, key):
        save_on_windows(path, encoding)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    load_key_pair_files(context, chain, key)
    (tmp_path / "other").mkdir()
    with pytest.raises(OSError, match="belongs to another certificate"):
        load_key_pair_files(context, chain, write_certificate(tmp_path / "other", 2)[1])


def test_encrypted_or_endless_key_is_refused(tmp_path: Path) -> None:
    chain, key = write_certificate(tmp_path, 1)
    encrypted = serialization.load_pem_private_key(key.read_bytes(), None).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.BestAvailableEncryption(b"word")
    )
    key.write_bytes(encrypted)
    for path, problem in ((key, "the key is encrypted"), (Path("/dev/zero"), "/dev/zero: .* limit of 1 MiB")):
        with pytest.raises(OSError, match=problem):
            load_key_pair_files(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), chain, path)


def test_ordinary_anchors_are_far_below_the_budget(tmp_path: Path) -> None:
    labels = ", ".join(f"label{number}: value" for number in range(20))
    first = f"- &base {{apiVersion: v1, kind: ConfigMap, metadata: {{name: one}}, data: {{{labels}}}}}\n"
    others = "".join(f"- {{<<: *base, metadata: {{name: n{number}}}}}\n" for number in range(2000))
    (path := tmp_path / "list.yaml").write_text(f"kind: List\nitems:\n{first}{others}")
    assert [len(each["data"]) for each in read_manifests(path)] == [20] * 2001


@pytest.mark.parametrize("level", ["- ", "? ", "[", "{", "[a: "])
def test_every_form_of_nesting_counts(level: str) -> None:
    closer = {"[": "]", "{": "}"}.get(level[0], "")
    count = MAX_FILE_DEPTH // (2 if ":" in level else 1)
    YamlBudget().check(f"{level * count}x{closer * count}")
    with pytest.raises(ValueError, match=DEPTH):
        YamlBudget().check(f"{level * (count + 1)}x{closer * (count + 1)}")


@pytest.mark.parametrize("separate_files", [False, True])
def test_aliases_of_all_documents_count_together(tmp_path: Path, separate_files: bool) -> None:
    half = f"{MANIFEST}  a: &a {'x' * 2**16}\n  b: [{'*a, ' * (MAX_FILE_ALIASED_CHARS // 2**17)}]\n"
    texts = [half, half, half, MANIFEST]
    for number, text in enumerate(texts if separate_files else ["---\n".join(texts)]):
        (tmp_path / f"{number}.yaml").write_text(text)
    found, (error,) = read_documents([str(tmp_path)])
    assert (len(found), "aliases that expand" in str(error)) == (3, True)


def test_bytes_of_all_manifests_count_together(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(documents, "MAX_FILE_BYTES", 2 * len(MANIFEST.encode()))
    for name in "abc":
        (tmp_path / f"{name}.yaml").write_text(MANIFEST)
    found, (error,) = read_documents([str(tmp_path)])
    assert found == []
    assert "c.yaml: cannot be read: with the files before it, it is larger than the limit" in str(error)


def test_backup_is_written_only_if_a_restore_reads_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    content = archive.encode_backup(EMPTY_BACKUP)
    monkeypatch.setattr(archive, "MAX_BACKUP_BYTES", len(content))
    (path := tmp_path / "backup").write_bytes(archive.encode_backup(EMPTY_BACKUP))
    assert archive.load_backup(path).objects == EMPTY_BACKUP.objects
    monkeypatch.setattr(archive, "MAX_BACKUP_BYTES", len(content) - 1)
    with pytest.raises(CommandError, match="that a restore reads"):
        archive.encode_backup(EMPTY_BACKUP)


def test_failed_key_export_leaves_no_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fsync(_: int) -> None:
        if (tmp_path / "K.key").exists():
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fsync)
    with pytest.raises(CommandError, match=r"cannot write .*/K\.private: No space"):
        dnssec._write_new_files(tmp_path, {"K.key": "public", "K.private": "private"})
    assert os.listdir(tmp_path) == []


def test_documentation_states_the_budgets() -> None:
    section = (ROOT / "docs/reference/limits.md").read_text().partition("\n## Files\n")[2]
    sizes = (MAX_FILE_BYTES, MAX_SETTINGS_BYTES, MAX_KEY_PAIR_BYTES, archive.MAX_BACKUP_BYTES)
    counts = (MAX_FILE_ALIASED_NODES, MAX_FILE_ALIASED_CHARS, MAX_FILE_DEPTH)
    figures = [*(f"{size // 2**20:,} MiB" for size in sizes), *(f"{count:,}" for count in counts)]
    assert [each for each in figures if f" {each} " not in section] == []


CAPPED_COMMAND = """
import resource
resource.setrlimit(resource.RLIMIT_AS, (2 * 2**30,) * 2)
resource.setrlimit(resource.RLIMIT_CPU, (20, 20))
from dns_api.cli.main import main
main()
"""
ALIASES = f"aliases that expand to more than {MAX_FILE_ALIASED_NODES} nodes or {MAX_FILE_ALIASED_CHARS} characters"
DEPTH = f"at most {MAX_FILE_DEPTH} levels"


@pytest.fixture
def workplace(tmp_path: Path) -> Iterator[Path]:
    """A directory with files beyond each budget, and the kubeconfig of a port that refuses connections."""
    for name, text in {"aliases": ALIAS_BOMB, "merges": MERGE_BOMB, "texts": TEXT_BOMB, "deep": DEEP_YAML}.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "dense").write_text(f"items: [{'1,' * 10_000_001}]")
    for name in ("huge", "huge.key"):
        (tmp_path / name).touch()
        os.truncate(tmp_path / name, 3 * 2**30)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        (tmp_path / "kubeconfig").write_text(
            format_kubeconfig(f"http://127.0.0.1:{unused.getsockname()[1]}", None, None)
        )
        yield tmp_path


@pytest.mark.slow
@pytest.mark.real_process
@pytest.mark.parametrize(
    ("line", "name", "limit"),
    [
        ("apply -f huge", "huge", "limit of 256 MiB"),
        ("apply -f /dev/zero", "/dev/zero", "limit of 256 MiB"),
        ("apply -f -", "standard input", "limit of 256 MiB"),
        ("apply -f dense", "dense", "limit of 10,000,000 lines and values"),
        ("apply -f aliases", "aliases", ALIASES),
        ("apply -f merges", "merges", ALIASES),
        ("apply -f texts", "texts", ALIASES),
        ("apply -f deep", "deep", DEPTH),
        ("restore huge", "huge", "limit of 1024 MiB"),
        ("restore /dev/stdin", "/dev/stdin", "limit of 1024 MiB"),
        ("get zones --kubeconfig huge", "huge", "limit of 16 MiB"),
        ("get zones --kubeconfig merges", "merges", ALIASES),
        ("get zones --kubeconfig deep", "deep", DEPTH),
        ("up --check --config /dev/zero", "/dev/zero", "limit of 16 MiB"),
        ("dnssec import huge.key", "huge.key", "limit of 16 MiB"),
    ],
)
def test_command_refuses_within_a_cap_on_memory_and_time(workplace: Path, line: str, name: str, limit: str) -> None:
    environment = os.environ | {"KUBECONFIG": "kubeconfig", "PYTHONPATH": os.pathsep.join(sys.path)}
    with Path("/dev/zero").open("rb") as endless:
        done = subprocess.run(
            [sys.executable, "-c", CAPPED_COMMAND, *line.split()],
            stdin=endless,
            capture_output=True,
            text=True,
            cwd=workplace,
            env=environment,
            check=False,
        )
    assert done.returncode in (1, 2), done.stderr
    assert "Traceback" not in done.stderr
    assert [each for each in done.stderr.splitlines() if name in each and limit in each], done.stderr


@pytest.mark.parametrize(("text", "limit"), [(MERGE_BOMB, ALIASES), (DEEP_YAML, DEPTH)], ids=["aliases", "depth"])
def test_webhook_endpoints_have_the_yaml_budget(tmp_path: Path, text: str, limit: str) -> None:
    (path := tmp_path / "hooks.yaml").write_text(text)
    with pytest.raises(ValueError, match=f"hooks.yaml: .*{limit}"):
        load_endpoints(str(path))
