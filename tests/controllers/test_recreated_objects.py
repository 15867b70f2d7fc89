"""Tests that watch filters notice a recreated object, which a relist delivers as an update at the same generation."""

from dataclasses import replace
from typing import Any
from unittest.mock import MagicMock

import pytest

from controllers.apps.source.controller import SourceController
from controllers.core.zoneunit.controller import CoreReconciler
from lib.kube.informer import Change
from tests.controllers.core import build


@pytest.mark.parametrize("keys_for", [SourceController._map_endpoint, CoreReconciler._keys_for_waiver])
def test_new_uid_is_not_a_status_only_update(keys_for: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    old: Any = replace(build.zone(), spec=MagicMock(), status=MagicMock())
    new = replace(old, meta=replace(old.meta, uid="recreated"))
    owner = MagicMock()
    monkeypatch.setattr("controllers.apps.source.controller.find_owner", lambda _, meta: meta.key)
    assert not list(keys_for(owner, Change(old.key, old, old)))
    assert list(keys_for(owner, Change(old.key, old, new)))
