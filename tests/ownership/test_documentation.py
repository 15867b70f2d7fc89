"""Tests for the examples in the ownership reference."""

import json
import re
import shlex
from pathlib import Path

import pytest

from ownership.codec.encoding import Digest
from ownership.codec.snapshot import assemble_snapshot, decode_manifest, decode_page
from ownership.errors import FormatError
from tests.dns_api.cli.command import Cli
from tests.ownership import golden

PAGE = (Path(__file__).parents[2] / "docs/reference/ownership.md").read_text("utf-8")


def blocks(kind: str) -> list[str]:
    return re.findall(rf"^```{kind}\n(.*?)^```$", PAGE, re.DOTALL | re.MULTILINE)


def values() -> dict[str, bytes]:
    """Return the example's TXT values, keyed by the first label of their names."""
    found = re.findall(r'^(_[a-z-]+)\.\S+ 300 IN TXT "(dnsweaver-\S+)"$', PAGE, re.MULTILINE)
    return {label: text.encode() for label, text in found}


def test_documented_commands_produce_documented_output(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (zone,) = blocks("zone")
    Path("example.com.zone").write_text(zone)
    steps = [step for block in blocks("console") for step in re.split(r"^\$ dns-api ", block, flags=re.MULTILINE)[1:]]
    assert len(steps) == 5
    for step in steps:
        command, _, shown = step.partition("\n")
        assert Cli({}).ok(*shlex.split(command)) == shown
        if "migrate" in command:
            text = Path("example.com.zone").read_text()
            assert all(value.decode() in text for value in values().values())


def test_documented_snapshot_decodes() -> None:
    found = values()
    encoded = decode_manifest(found["_dnsweaver-state"])
    page = decode_page(found["_dw-p"])
    (entry,) = assemble_snapshot(encoded, {page.digest: page.value}).entries
    assert (entry.name, entry.value) == golden.WWW


def test_documented_snapshot_decodes_with_standard_library() -> None:
    import base64
    import hashlib
    import zlib

    manifest_json, page_json = (json.loads(block) for block in blocks("json"))
    found = values()
    state, page = found["_dnsweaver-state"].decode(), found["_dw-p"].decode()

    def octets(text: str) -> bytes:
        text = text.partition("=v1:")[2]
        return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))

    assert json.loads(octets(state)) == manifest_json
    member = octets(page)
    assert json.loads(zlib.decompress(member, 31)) == page_json
    assert manifest_json["pages"] == [hashlib.sha256(page.encode()).hexdigest()]
    owner = hashlib.sha256(b"prod").hexdigest()[:16]
    assert f"\n_dnsweaver-state.{owner} 300" in PAGE
    assert f"\n_dw-p.{owner}.{manifest_json['pages'][0][:32]} 300" in PAGE


def test_documented_page_is_rejected_when_corrupted() -> None:
    found = values()
    encoded, page = decode_manifest(found["_dnsweaver-state"]), found["_dw-p"]
    digest = Digest(golden.sha(page))
    for at in range(len(page)):
        with pytest.raises(FormatError):
            assemble_snapshot(encoded, {digest: page[:at] + bytes([page[at] ^ 3]) + page[at + 1 :]})
