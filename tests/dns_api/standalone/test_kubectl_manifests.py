"""dns-api reads the same objects from a file as `kubectl create --dry-run=client`."""

import json
from pathlib import Path
from typing import Any

import pytest

from lib.kube.documents import read_documents
from tests.dns_api.standalone.kubectl.command import Command

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

HEAD = "apiVersion: v1\nkind: ConfigMap\n"
A, B = (f"{HEAD}metadata: {{name: {name}}}\n" for name in "ab")
JSON_A, JSON_B = (json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}) for name in "ab")
SCALARS = """
    y n Y N yes NO on Off oN true ~ Null nULL = << 2001-01-01 2001-01-01T00:00:00Z 192.0.2.1 1.5.1 2001:db8::1
    1:30 1:30.5 2001:10:20:30:40:50:1:2 010 08 0_8 0o10 +0o7 0x1F 0X1F -0x1f 0x 0x_1 0b11 -0b11 0b2 1_000 1_ _1 +1 -0
    1e3 1E3 1e+3 12e03 0e0 1e400 1e 1.0 1. .5 +.5 ._5 1_0.5 09.5 99999999999999999999999 0/25 1-2 3scale
""".split()  # noqa: SIM905

SAME = {
    "scalars": A + "values:\n" + "".join(f"- {each}\n" for each in SCALARS),
    "keys": A + "values: {1: a, true: b, 1.5: c, =: d}\n",
    "merges": A + "base: &base {a: 1, b: 1}\nvalues: [{<<: *base, a: 2}, {a: 2, <<: *base}, {<<: [{a: 3}, *base]}]\n",
    "empty metadata": HEAD + "metadata:\n  name: a\n  namespace:\n  labels:\n  annotations:\n  finalizers:\n",
    "empty namespace": HEAD + "metadata: {name: a, namespace: ''}\n",
    "JSON lines": f"{JSON_A}\n{JSON_B}\n",
    "joined JSON": JSON_A + JSON_B,
    "JSON and null": f"{JSON_A}\nnull\n",
    "JSON and a comment": f"{JSON_A}\n# end\n",
    "JSON and YAML": f"{JSON_A}\n---\n{B}",
    "empty documents": f"---\n# Source: a.yaml\n---\nnull\n--- # b\n{A}---\n~\n---\n{B}...\n",
    "list": f"apiVersion: v1\nkind: List\nitems:\n- {JSON_A}\n- {JSON_B}\n",
    "list without items": f"apiVersion: v1\nkind: List\nitems:\n---\n{A}",
    "list of one kind": "apiVersion: v1\nkind: ConfigMapList\nitems:\n- metadata: {name: a}\n",
    "Windows": "\ufeff" + f"{A}text: |\n  a\n  b\n---\n{B}".replace("\n", "\r\n"),
    "UTF-16": f"{A}text: \u00e9\n".encode("utf-16"),
}
INVALID = {
    "no kind": "metadata: {name: a}\n",
    "no objects": "# nothing\n",
    "array": f"[{JSON_A}]",
    "tab": A + "data:\n\ta: b\n",
    "infinity": A + "value: .inf\n",
    "cut JSON": f"{JSON_A}\n{JSON_B[:-1]}",
}
AMBIGUOUS = {
    "repeated key": A + "value: 1\nvalue: 2\n",
    "boolean key": A + "values: {on: a}\n",
    "octal key": A + "values: {010: a}\n",
    "unknown tag": A + "value: !secret a\n",
    "text after the end": f"{A}...\n{B}",
}


def write(folder: Path, content: str | bytes) -> str:
    (folder / "m.yaml").write_bytes(content if isinstance(content, bytes) else content.encode())
    return str(folder / "m.yaml")


def dry_run(path: str) -> tuple[str, ...]:
    return "create", "--dry-run=client", "--validate=false", "-f", path, "-o", "json"


def parse_output(text: str) -> list[dict[str, Any]]:
    objects = [json.loads(f"{each}\n}}") for each in text.split("\n}\n") if each]
    for each in objects:
        del each["metadata"]["namespace"]
        each["metadata"] = {name: value for name, value in each["metadata"].items() if value is not None}
    return objects


@pytest.mark.parametrize("case", SAME)
def test_both_read_the_same_objects(kubectl: Command, tmp_path: Path, case: str) -> None:
    path = write(tmp_path, SAME[case])
    documents, errors = read_documents([path])
    assert errors == []
    # In Python, True equals 1, so compare the text.
    assert [json.dumps(each.content, sort_keys=True, indent=1) for each in documents] == [
        json.dumps(each, sort_keys=True, indent=1) for each in parse_output(kubectl.ok(*dry_run(path)))
    ]


@pytest.mark.parametrize("case", INVALID)
def test_both_refuse(kubectl: Command, tmp_path: Path, case: str) -> None:
    path = write(tmp_path, INVALID[case])
    kubectl.fails(*dry_run(path))
    assert read_documents([path])[1]


@pytest.mark.parametrize("case", AMBIGUOUS)
def test_only_dns_api_refuses_what_kubectl_silently_drops(kubectl: Command, tmp_path: Path, case: str) -> None:
    path = write(tmp_path, AMBIGUOUS[case])
    kubectl.ok(*dry_run(path))
    assert read_documents([path])[1]
