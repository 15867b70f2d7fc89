"""Only lib/base reads and decodes users' files, writes files, and splits or joins HOST:PORT.

Copies of this plumbing come to disagree: one forgets UTF-16 or the size limit, and another leaves half a file.
"""

import ast
import re
from collections.abc import Iterator
from functools import cache

import pytest

from tests.rules.source import ROOT, sources

READ, DECODE, WRITE, YAML, ADDRESS = "read", "decode", "write", "yaml", "address"
FIXES = {
    READ: "Read with lib.base.files, or with lib.base.tls for PEM files.",
    DECODE: "Decode with lib.base.files.decode_text.",
    WRITE: "Write with lib.base.files.replace_file or replace_state_file.",
    YAML: "Check the text with lib.base.untrusted.yaml.YamlBudget before loading it.",
    ADDRESS: "Use split_host_port or join_host_port of lib.base.address.",
}
CALLS = {
    READ: re.compile(
        r".*\.read_(text|bytes)\(((encoding=|errors=|'utf).*)?\)"
        r"|(open|(io|os|codecs|gzip)\.(fd)?open|fileinput\.input)\(.*(?<!devnull, os.O_WRONLY\))"
        r"|.*\.open\(('[rwxa][bt+]*'|(mode|encoding)=).*|.*([pP]ath|file)(\(.*\))?\.open\(\)"
        r"|sys\.stdin(\.buffer)?\.read(lines?)?\(.*|.*\.load_cert_chain\(.*|.*[( ]cafile=.*"
    ),
    DECODE: re.compile(r".*\bdetect_encoding\(.*|.*\b(decode|str|open|read_text)\(.*'(?i:utf.?(8.sig|16|32)).*"),
    WRITE: re.compile(
        r"(?!formatter\.|super\(\)\.).*\.write_(text|bytes)\(.*"
        r"|os\.(replace|rename)\(.*|shutil\.(copy\w*|move)\(.*|(tempfile\.)?(mkstemp|NamedTemporaryFile)\(.*"
    ),
    YAML: re.compile(r"yaml\.(\w+_)?(load|compose)(_all)?\(.*"),
}
_NOT_FILES = {"self._catalog", "self._store"}
"""Objects that have a `replace` method with one argument, as a Path does."""
_ADDRESS_SYNTAX = re.compile(
    r"""port\w* = .*(partition|split)\(":"|rpartition\("\]"\)|\.count\(":"\) == 1|\?P<port>|\[\{[\w.]+\}\]:\{|f"\[\{\w+\}\]" if ":" in"""
)
_COLON_SPLIT = re.compile(r"\.r?(split|partition)\('\]?:'")
_ADDRESS_NAME = re.compile(r"(?<![a-z])(host|port)(?![a-z])")

EXCEPTIONS = {
    # Data that is part of the package
    "dns_api/operations/diagnose/runbook.py": {READ, YAML},
    "dns_api/standalone/openapi/builtin/__init__.py": {READ, YAML},
    "server/plane/factory.py": {READ},
    "controllers/manifests.py": {WRITE},  # A developer's tool that generates it.
    # What the kernel or the kubelet provides
    "dns_api/operations/read/scan.py": {READ},
    "dns_api/cli/connection.py": {READ},
    # State that only dns-api writes
    "dns_api/operations/read/zone_backups.py": {READ},
    "dns_api/standalone/up/console_login.py": {READ},
    "dns_api/standalone/up/dns/groups.py": {READ},
    "dns_api/standalone/up/example.py": {READ},
    "dns_api/standalone/up/kubeconfig.py": {READ},
    "dns_api/standalone/up/prune.py": {READ},
    "server/sources/hosted/cache.py": {READ},
    "server/transfer/journal.py": {READ},
    "dns_api/standalone/store/database.py": {WRITE},  # SQLite fills the file that is renamed.
    # Descriptors for locks and for Landlock's rules
    "dns_api/standalone/store/data_dir.py": {READ},
    "dns_api/standalone/up/dns/linux.py": {READ},
    "dns_api/standalone/up/instances.py": {READ, WRITE},
    "ownership/backends/zone_file.py": {READ},
    "server/storage.py": {READ},
    # It checks the owner of the open file, and then passes that file to the reader.
    "lib/kube/config.py": {READ},
    # It counts the lines of an open file in chunks, to measure a large zone file without loading it.
    "lib/zonemodel/zonefile/budget.py": {READ},
    # Its caller in input_files.py checks each text against the import's YamlBudget.
    "dns_api/operations/imports/formats/documents.py": {YAML},
}


def find_plumbing(text: str) -> Iterator[tuple[str, int]]:
    """Yield the kind and the line of each piece of plumbing in Python source."""
    for match in _ADDRESS_SYNTAX.finditer(text):
        yield ADDRESS, text.count("\n", 0, match.start()) + 1
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Call):
            call = ast.unparse(node) if _may_be_plumbing(node) else ""
            kinds = {kind for kind, pattern in CALLS.items() if pattern.fullmatch(call)}
            if _is_rename(node):
                kinds.add(WRITE)
            if "YamlBudget" in text:
                kinds.discard(YAML)
            yield from ((kind, node.lineno) for kind in kinds)
        elif isinstance(node, ast.Assign | ast.Return | ast.NamedExpr) and _splits_address(node):
            yield ADDRESS, node.lineno


def _may_be_plumbing(call: ast.Call) -> bool:
    """Look at the function's name first, because turning every call back into text is slow."""
    name = getattr(call.func, "attr", None) or getattr(call.func, "id", "")
    return bool(
        re.search("read|open|input|load|compose|context|cod|^str$|write|re(name|place)|copy|move|[tT]emp", name)
    )


def _is_rename(call: ast.Call) -> bool:
    match call:
        case ast.Call(func=ast.Attribute(value=receiver, attr="replace" | "rename"), args=[_], keywords=[]):
            return ast.unparse(receiver) not in _NOT_FILES
    return False


def _splits_address(statement: ast.AST) -> bool:
    if not any(isinstance(each, ast.Constant) and each.value in (":", "]:") for each in ast.walk(statement)):
        return False
    code = ast.unparse(statement)
    return bool(_COLON_SPLIT.search(code) and _ADDRESS_NAME.search(code))


@cache
def find_in_product() -> list[tuple[str, str, int]]:
    return [
        (str(source.path.relative_to(ROOT)), kind, line)
        for source in sources()
        if not source.module.startswith("lib.base.")
        for kind, line in find_plumbing(source.text)
    ]


def test_only_base_has_plumbing() -> None:
    found = find_in_product()
    assert [f"{path}:{line}: {FIXES[kind]}" for path, kind, line in found if kind not in EXCEPTIONS.get(path, ())] == []


def test_every_exception_is_needed() -> None:
    used = {(path, kind) for path, kind, _ in find_in_product()}
    assert {(path, kind) for path, kinds in EXCEPTIONS.items() for kind in kinds} - used == set()


@pytest.mark.parametrize(
    ("code", "kind"),
    [
        ("path.read_text(encoding='utf-8')", READ),
        ("Path(name).read_bytes().decode()", READ),
        ("with open(name) as file: pass", READ),
        ("with flags.keys.open('rb') as file: pass", READ),
        ("with Path(name).open() as file: pass", READ),
        ("sys.stdin.read()", READ),
        ("sys.stdin.buffer.read()", READ),
        ("context.load_cert_chain(chain, key)", READ),
        ("ssl.create_default_context(cafile=name)", READ),
        ("data.decode('utf-8-sig')", DECODE),
        ("str(data, 'UTF-16')", DECODE),
        ("json.detect_encoding(data)", DECODE),
        ("output.write_text(text)", WRITE),
        ("temporary.replace(target)", WRITE),
        ("os.replace(temporary, target)", WRITE),
        ("shutil.move(temporary, target)", WRITE),
        ("tempfile.mkstemp(dir=directory)", WRITE),
        ("yaml.safe_load(text)", YAML),
        ("yaml.compose_all(text, Loader)", YAML),
        ("host, _, port = text.rpartition(':')", ADDRESS),
        ("port = int(text.split(':')[1])", ADDRESS),
        ("address, port_text = text.rsplit(']:', 1)", ADDRESS),
        ('f"[{host}]:{port}"', ADDRESS),
        ("read_text(path)", None),
        ("files.read_bytes(path)", None),
        ("read_stream(sys.stdin.buffer, name)", None),
        ("text.replace('a', 'b')", None),
        ("backend.open()", None),
        ("YamlBudget().check(text); yaml.safe_load(text)", None),
        ("user, _, password = text.partition(':')", None),
    ],
)
def test_plumbing_is_recognized(code: str, kind: str | None) -> None:
    assert {each for each, _ in find_plumbing(code)} == ({kind} if kind else set())
