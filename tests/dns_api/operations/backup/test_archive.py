"""A provider's registration is all that `dns-api backup` needs to save its identities."""

import runpy
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import orjson
import pytest

from controllers.api.group import SECRETS
from controllers.providers.registration import IdentityKind
from controllers.registry import REGISTRATIONS
from dns_api.operations.backup import archive as backup
from dns_api.operations.output.errors import CommandError
from lib.kube.objects import ObjectKey, ResourceRef
from tools.identity_list import render_identities

PENS = ResourceRef("notebook.test", "v1alpha1", "pens", "Pen")
PEN = {"metadata": {"namespace": "team", "name": "pen"}, "spec": {"ink": {"secretRef": {"name": "ink"}}}}
SECRET = {"metadata": {"namespace": "team", "name": "ink"}}


class Api:
    """An API server that has one Pen and its Secret."""

    async def get(self, ref: ResourceRef, *, namespace: str, name: str) -> dict[str, Any]:
        assert (ref, namespace, name) == (SECRETS, "team", "ink")
        return SECRET

    async def list(self, ref: ResourceRef, **_: object) -> SimpleNamespace:
        return SimpleNamespace(items=[])


async def test_identities_of_a_new_provider_are_saved(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    notebook = replace(REGISTRATIONS[0], name="notebook", identity=IdentityKind(PENS, {}, ("ink", "secretRef")))
    monkeypatch.setattr("tools.identity_list.REGISTRATIONS", (*REGISTRATIONS, notebook))
    (tmp_path / "identities.py").write_text(render_identities(), encoding="utf-8")
    generated = runpy.run_path(str(tmp_path / "identities.py"))["IDENTITY_SECRET_REFS"]
    monkeypatch.setattr("controllers.api.identities.IDENTITY_SECRET_REFS", generated)
    collect = runpy.run_path(backup.__file__)["collect_backup"]  # a copy of the module that sees the new registration

    async def read_objects(client: Api, refs: list[ResourceRef]) -> backup.Objects:
        return {ref: {ObjectKey("team", "pen"): PEN} if ref == PENS else {} for ref in refs}

    collect.__globals__["read_objects"] = read_objects
    saved = orjson.loads(backup.encode_backup(backup.Backup(await collect(Api()))))["objects"]
    assert (saved["Pen"], saved["Secret"]) == ([PEN], [SECRET])


def test_incomplete_backup_is_refused_unchanged(tmp_path: Path) -> None:
    file, objects = tmp_path / "backup.json", {ref.kind: list[object]() for ref in backup.RESOURCES}
    content = orjson.dumps({"format": backup.FORMAT, "objects": objects})
    file.write_bytes(content)
    with pytest.raises(CommandError, match=rf"{file} is not a valid backup"):
        backup.load_backup(file)
    assert file.read_bytes() == content
