"""Keys and DS records of a domain that is signed in two server groups."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controllers.providers.hosted.dnssec.inputs import ZoneInputs
from controllers.providers.hosted.dnssec.managed_parent import find_managed_parent
from tests.controllers.providers.hosted.dnssec.rig import POLICY, SECURE, ZONE_TTL_S, FakeUnits, Rig, zone_unit


async def test_view_gets_its_own_keys_although_the_parent_has_the_ds_record_of_the_other() -> None:
    rig = Rig()
    await rig.secure()
    public_ds, view = rig.status["ds"], zone_unit(rig.inputs.domain, name="internal")
    rig.units.units.append(view)
    rig.status = {}
    rig.inputs = ZoneInputs(
        key=view.key, domain=rig.inputs.domain, group="internal", policy=POLICY, header=rig.inputs.header
    )
    await rig.run()
    assert await rig.run(ZONE_TTL_S + 1) == "WaitingForDS: KSK Ready, ZSK Active"
    assert (len(rig.api.secrets), rig.status["ds"] == public_ds) == (2, False)
    rig.ds = [*public_ds, *rig.status["ds"]]
    assert await rig.run() == SECURE

    # Only its own DS record keeps it from becoming unsigned.
    rig.ds = public_ds
    rig.inputs = replace(rig.inputs, policy=POLICY.model_copy(update={"enabled": False}))
    assert [await rig.run(ZONE_TTL_S) for _ in range(4)][-1] == "Unsigned"


@pytest.mark.parametrize(
    ("parents", "children", "expected"),
    [(["a", "b"], ["a"], "a"), (["b"], ["a"], "b"), (["b"], ["a", "b"], None), (["b", "c"], ["a", "c"], "b")],
)
def test_parent_in_the_same_group_is_preferred_and_that_of_another_view_is_left_alone(
    parents: list[str], children: list[str], expected: str | None
) -> None:
    units = [zone_unit("z.test", name=f"{each}-child", zone={"serverGroup": each}) for each in children]
    units += [zone_unit("test", name=f"{each}-parent", zone={"serverGroup": each}) for each in parents]
    found = find_managed_parent(FakeUnits(*units), units[0])  # type: ignore[arg-type]
    assert (found and found.unit.spec.zone.group) == expected
