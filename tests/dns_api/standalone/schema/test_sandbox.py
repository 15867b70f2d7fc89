"""Tests for the CEL evaluation subprocess."""

import os
import resource
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from dns_api.standalone.schema import sandbox
from dns_api.standalone.schema.errors import FieldError
from dns_api.standalone.schema.rules import inline_limit
from dns_api.standalone.schema.structural import StructuralSchema
from tests.dns_api.standalone.schema.builder import messages, obj, root, schema_with_rule

TEXTS = {"type": "array", "items": {"type": "string"}}
LOOP = "self.texts.all(text, text != 'no')"
MANY = [str(number) for number in range(1_000)]


@pytest.fixture
def loop_schema() -> StructuralSchema:
    return schema_with_rule({"rule": LOOP, "message": "no"}, texts=TEXTS)


def test_large_sandbox_response_does_not_affect_next_request(loop_schema: StructuralSchema) -> None:
    texts = {
        **TEXTS,
        "items": {"type": "string", "x-kubernetes-validations": [{"rule": "[self].all(each, each == '')"}]},
    }
    strict = StructuralSchema.parse(root({"type": "object", "properties": {"texts": texts}}))
    assert len(messages(strict, obj(texts=MANY))) == len(MANY)
    assert messages(loop_schema, obj(texts=MANY)) == []
    assert len(messages(loop_schema, obj(texts=[*MANY, "no"]))) == 1


def test_sandbox_restarts_after_being_killed(loop_schema: StructuralSchema) -> None:
    assert messages(loop_schema, obj(texts=MANY)) == []
    process = sandbox._WORKER._process
    assert process is not None
    process.kill()
    process.wait()
    assert messages(loop_schema, obj(texts=MANY)) == []


def test_interrupted_sandbox_request_leaves_no_stale_response(
    loop_schema: StructuralSchema, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert messages(loop_schema, obj(texts=MANY)) == []
    with monkeypatch.context() as patched:
        patched.setattr(sandbox, "_receive", _interrupted)
        with pytest.raises(KeyboardInterrupt):
            loop_schema.validate(obj(texts=[*MANY, "no"]))
    assert messages(loop_schema, obj(texts=MANY)) == []


def _interrupted(*_: Any) -> None:
    raise KeyboardInterrupt


def test_sandbox_starts_with_many_open_files_and_shadowing_modules(
    loop_schema: StructuralSchema, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("signal", "orjson", "standalone"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit\n")
    monkeypatch.chdir(tmp_path)
    sandbox._WORKER.stop()
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 2_048)), hard))
    with ExitStack() as opened:
        opened.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        for _ in range(1_100):
            opened.callback(os.close, os.open(os.devnull, os.O_RDONLY))
        assert messages(loop_schema, obj(texts=MANY)) == []
        opened.callback(sandbox._WORKER.stop)


def test_old_object_size_counts_toward_inline_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[Any] = []

    def evaluate(*args: Any) -> list[FieldError]:
        calls.append(args)
        return []

    monkeypatch.setattr(sandbox._WORKER, "evaluate", evaluate)
    checked = schema_with_rule({"rule": "oldSelf.texts.all(text, text != 'no')"}, texts=TEXTS)
    checked.validate(obj(texts=["a"]), obj(texts=["b"]))
    assert not calls
    checked.validate(obj(texts=["a"]), obj(texts=MANY))
    assert calls


@pytest.mark.parametrize(
    "rule",
    [
        "[self].all(a, [a + a].all(b, [b + b].all(c, c != '')))",
        "self.replace('', self) != ''",
        "true && " * 200 + "true",
    ],
    ids=["nested", "expanding", "long"],
)
def test_potentially_slow_rules_never_run_in_process(rule: str) -> None:
    assert inline_limit(rule) == 0
