"""Tests for asking the API server whether a namespace or the RecordSet CRD caused a deletion."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.core.state.inputs import (
    GuardInputs,
    ZoneInputs,
)
from controllers.core.zoneunit.cascade import RECORD_SET_CRD, read_cascades
from controllers.core.zoneunit.compose import compose
from lib.kube.client import Client
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from tests.controllers.core.build import deleting, inputs, record_set, units, zone_class

PROTECTED = zone_class(deletionProtection=True)
STORED = units(compose(inputs(record_set("www"), zone_class=PROTECTED)))
UNCHANGED = inputs(record_set("www"), zone_class=PROTECTED, units=STORED)
WITH_DELETION = inputs(record_set("www", metadata=deleting()), zone_class=PROTECTED, units=STORED)


class Cluster(Client):
    """A client for which the named objects are terminating. It records what is read."""

    def __init__(self, *terminating: str) -> None:
        super().__init__(ClientConfig("http://127.0.0.1:1"))
        self._terminating = terminating
        self.read: list[str] = []

    async def get(self, ref: ResourceRef, *, name: str, **_: Any) -> dict[str, Any]:
        self.read.append(name)
        return {"metadata": {"name": name, **(deleting() if name in self._terminating else {})}}


async def corrected_by(cluster: Cluster, given: ZoneInputs) -> ZoneInputs:
    return await read_cascades(cluster, given, compose(given))


@pytest.mark.parametrize("cause", ["team", RECORD_SET_CRD])
async def test_deletion_is_blocked_although_its_cause_is_not_cached_yet(cause: str) -> None:
    assert not compose(WITH_DELETION).find_held()
    corrected = await corrected_by(Cluster(cause), WITH_DELETION)
    assert corrected.namespaces.terminating == {cause} - {RECORD_SET_CRD}
    assert corrected.guard.is_crd_terminating is (cause == RECORD_SET_CRD)
    assert compose(corrected).find_held() == {record_set("www").key}


async def test_deliberate_deletion_is_checked_and_not_composed_again() -> None:
    cluster = Cluster()
    assert await corrected_by(cluster, WITH_DELETION) is WITH_DELETION
    assert cluster.read == ["team", RECORD_SET_CRD]


@pytest.mark.parametrize("given", [UNCHANGED, replace(WITH_DELETION, zone_class=zone_class())])
async def test_nothing_is_read_without_a_deletion_in_a_protected_zone(given: ZoneInputs) -> None:
    cluster = Cluster("team", RECORD_SET_CRD)
    assert await corrected_by(cluster, given) is given
    assert cluster.read == []


async def test_reinstalled_crd_is_noticed_without_a_new_deletion() -> None:
    corrected = await corrected_by(Cluster(), replace(UNCHANGED, guard=GuardInputs(is_crd_terminating=True)))
    assert not corrected.guard.is_crd_terminating
