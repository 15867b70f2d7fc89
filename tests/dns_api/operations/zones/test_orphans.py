"""What commands, doctor and the console show of a Zone's `status.ownership`."""

import pytest

from dns_api.cli.console.cluster import _find_zone_problems
from dns_api.operations.diagnose.doctor.ownership import _evaluate
from dns_api.operations.diagnose.finding import Status
from dns_api.operations.diagnose.health import Health
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import SharedZone, StoredZone
from dns_api.operations.read.orphans import tracked_places
from dns_api.operations.zones.orphans import RemoveOrphans, propose_orphan_removal
from lib.kube.objects import Manifest, ObjectKey
from tests.dns_api.operations.objects import HOSTED, KEPT_ORPHAN, NO_ORPHANS, ORPHANS, SERVED, zone

pytestmark = pytest.mark.usefixtures("own_namespace")

ONLY_RETAINED = NO_ORPHANS | {"orphanCount": 1, "orphans": [KEPT_ORPHAN]}
DUPLICATE: Manifest = {"problem": {"reason": "DuplicateOwner", "message": "Another cluster is prod too."}}


def tracked(ownership: Manifest) -> StoredZone:
    return StoredZone.parse(zone(state=SERVED | {"ownership": ownership}))


@pytest.mark.parametrize(
    ("ownership", "expected"),
    [(NO_ORPHANS, [Status.OK]), (ORPHANS, [Status.WARNING]), (ORPHANS | DUPLICATE, [Status.PROBLEM, Status.WARNING])],
)
def test_doctor_and_console_fail_on_a_problem_and_warn_about_orphans(
    ownership: Manifest, expected: list[Status]
) -> None:
    (place,) = tracked_places(tracked(ownership))

    assert [each.status for each in _evaluate(place)] == expected
    shown = [each.finding.status for each in _find_zone_problems(place.zone)]
    assert shown == [each for each in expected if each is not Status.OK]


@pytest.mark.parametrize(("ownership", "expected"), [(ORPHANS, "Live"), (NO_ORPHANS | DUPLICATE, "Degraded")])
def test_lists_do_not_call_a_zone_with_a_problem_live(ownership: Manifest, expected: str) -> None:
    assert Health().zone_status(tracked(ownership)) == expected


def test_removal_shows_what_it_deletes_and_warns_about_a_problem() -> None:
    proposal = propose_orphan_removal(tracked(ORPHANS | DUPLICATE))

    (step,) = proposal.steps
    assert [row.name for section in step.sections() for row in section.rows] == ["old.z.test"]
    assert "DuplicateOwner" in proposal.warnings[0]
    assert proposal.scope != propose_orphan_removal(tracked(ORPHANS)).scope


def test_retained_orphans_are_listed_but_cannot_be_removed() -> None:
    proposal = propose_orphan_removal(tracked(ONLY_RETAINED))

    assert not proposal.steps
    assert "kept.z.test A (retained)" in proposal.notes[0]


@pytest.mark.parametrize(
    ("later", "is_reached", "is_terminal"),
    [(ORPHANS, False, False), (ONLY_RETAINED, True, False), (ORPHANS | {"removalToken": "second"}, False, True)],
)
def test_removal_waits_until_the_orphans_are_gone(later: Manifest, is_reached: bool, is_terminal: bool) -> None:
    (step,) = propose_orphan_removal(tracked(ORPHANS)).steps_of(RemoveOrphans)

    state = step._evaluate(tracked(later).manifest)

    assert (state.reached, state.terminal) == (is_reached, is_terminal)


def test_tenant_cannot_ask_for_the_orphans() -> None:
    shared = SharedZone.from_hint(ObjectKey("own", "z"), {"domainName": "z.test", "provider": HOSTED})

    with pytest.raises(CommandError, match="cannot read"):
        propose_orphan_removal(shared)
