"""Keys and DS records of a domain that is signed in two server groups."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.dnssec.inputs import ZoneInputs, find_active_place
from controllers.providers.hosted.dnssec.managed_parent import find_managed_parent
from controllers.providers.hosted.dnssec.secret import secret_name
from controllers.providers.hosted.zoneunit.view import PublishAction, PublishDecision
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from tests.controllers.providers.hosted.builders import DOMAIN, KEY
from tests.controllers.providers.hosted.dnssec.rig import POLICY, SECRET, SECURE, ZONE_TTL_S, FakeUnits, Rig, zone_unit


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


def view_of(own: ZoneUnit, **fields: Any) -> Any:
    """Return the inputs of a reconcile for a zone that has no snapshot yet."""
    defaults = {"manifest": None, "replaced_manifest": None, "other_manifest": None, "other_place": None}
    return SimpleNamespace(key=own.key, parts=(own,), **defaults | {"conflicting_zones": (), "endpoints": ()} | fields)


def place(group: str, **zone: Any) -> ZoneUnit:
    return zone_unit(DOMAIN, name=f"in-{group}", zone={"serverGroup": group, **zone})


@pytest.mark.parametrize(("is_standby", "followed_group"), [(True, "other"), (False, None)])
def test_only_a_standby_follows_the_other_place(is_standby: bool, followed_group: str | None) -> None:
    own, other = place("own", standby=is_standby), place("other", standby=not is_standby)
    active = find_active_place(view_of(own, other_place=other))
    assert (active and active.group) == followed_group


@pytest.mark.parametrize("has_successor", [False, True])
async def test_old_place_deletes_its_keys_unless_another_zone_in_its_group_has_the_domain(
    secure: Rig, has_successor: bool
) -> None:
    copy = ObjectKey(SECRET.namespace, secret_name(KEY.namespace, DOMAIN, "new"))
    secure.api.secrets[copy] = secure.api.secrets[SECRET] | {"metadata": copy._asdict()}
    successors = (Mock(),) if has_successor else ()
    old = place(DEFAULT_SERVER_GROUP, standby=True)
    view = view_of(old, group=DEFAULT_SERVER_GROUP, other_place=place("new"), conflicting_zones=successors)
    await secure.manager.release(view)
    assert (SECRET in secure.api.secrets, copy in secure.api.secrets) == (has_successor, True)


async def test_zone_in_conflict_leaves_the_keys_to_the_zone_that_serves_the_domain(secure: Rig) -> None:
    loser = zone_unit(DOMAIN, name="second")
    view = view_of(loser, group=DEFAULT_SERVER_GROUP)
    assert await secure.manager.prepare(view, loser, PublishDecision(PublishAction.CONFLICT), None) is None
    assert not secure.manager.has_keys(loser.key)
