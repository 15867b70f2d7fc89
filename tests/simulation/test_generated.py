"""Generated runs, as `python -m tests.simulator` makes them."""

import subprocess
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import MagicMock, PropertyMock, patch

import pytest

from controllers.api.zone_tree import Servers
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotSyncer
from ownership.view import ZoneOwnership
from tests.effort import SEED, effort, vary_seed
from tests.rules.source import ROOT
from tests.simulator.exact.run import STEPS as EXACT_STEPS
from tests.simulator.exact.run import Run
from tests.simulator.exact.steps import commands as command_steps
from tests.simulator.exact.steps import ownership as ownership_steps
from tests.simulator.generated import coverage, handovers, previews, reachability, upgrades, values
from tests.simulator.generated.generator import (
    CONTESTED_STEPS,
    HANDOVER_STEPS,
    IN_USE_STEPS,
    VALUES_STEPS,
    Report,
    reduce_steps,
    run_seed,
)
from tests.simulator.generated.run import STEPS

SIGNED_SEED = 10
"""Its second part has a signed zone with a view, a child, a reverse zone, aliases and health checks."""
PROVIDER_SEED = 1
"""The second parts of this seed and of the next are at other providers."""
IN_USE_SEED = 3
"""The third parts of this seed and of the next two are at other providers than that of SIGNED_SEED."""
MISSPELT_SEED = 4262
"""The first two steps of its sixth part misspell the Ingress class, with hosted zones and at Route 53."""
DECLARED_CHILD_SEED, UNDELEGATED_CHILD_SEED = 731008, 254
"""Their first parts have a child at home below Cloudflare. It is private by its field, or by default."""
CLOUDFLARE_SEED = 28
"""The second step of its sixth part is at Cloudflare, and has the hosted provider too."""
PREVIEW_SEED = 550049
RECORD_STEP, REVERSE_STEP = 1, 9
"""In PREVIEW_SEED, these steps compare the previews of `record add` and `zone set --reverse-from`."""
CHILD_SEED, CHILD_STEP = 550059, 22
"""This step compares the preview of a `zone create` that changes another Zone."""
HANDOVER_SEED = 550002
"""Its fifth part has a view, and both safe and unsafe handovers."""
FULL_ZONE_SEED, FULL_ZONE_STEPS = 1100013, range(201, 220)
"""The last of these steps fills a zone whose snapshot needs a further page."""
STEPS_HAVE_CHANGED = "The seed no longer draws the situation of this test. If the steps have changed, choose another."


def simulate(seed: int, *options: str) -> list[str]:
    command = [sys.executable, "-m", "tests.simulator", "--seed", str(seed), "--jobs", "1", "--reduce", "none"]
    done = subprocess.run([*command, *options], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()


def digests(lines: list[str]) -> list[str]:
    return [line for line in lines if line.startswith("seed ")]


@pytest.mark.slow
def test_runs_keep_all_promises() -> None:
    simulate(
        SEED or SIGNED_SEED, "--count", str(effort(1, full=30)), f"--steps=1-{effort(HANDOVER_STEPS[-1], full=409)}"
    )


@pytest.mark.slow
def test_generator_draws_every_counted_situation() -> None:
    with_previews = run_seed(PREVIEW_SEED, [RECORD_STEP, REVERSE_STEP])
    with_child = run_seed(CHILD_SEED, [CHILD_STEP])
    with_handovers = run_seed(HANDOVER_SEED, HANDOVER_STEPS)
    assert with_previews.findings + with_child.findings + with_handovers.findings == []
    drawn = with_previews.situations + with_child.situations + with_handovers.situations
    assert set(drawn) == set(coverage.Situation), "If the steps have changed, choose other seeds."


@pytest.mark.slow
def test_runs_catch_a_preview_that_omits_derived_records() -> None:
    with patch("dns_api.operations.change.predict.consequences.Consequences.list_changes", return_value=[]):
        assert run_seed(PREVIEW_SEED, [REVERSE_STEP]).outcome == previews.PROMISE


@pytest.mark.slow
def test_runs_catch_a_missing_warning_of_an_unsafe_handover() -> None:
    with patch("controllers.apps.endpoint.status.report._warn_of_unsafe_handover", return_value=None):
        assert run_seed(HANDOVER_SEED, HANDOVER_STEPS).outcome == handovers.PROMISE


@pytest.mark.slow
def test_zones_in_use_keep_all_promises() -> None:
    simulate(SEED or IN_USE_SEED, "--count", str(effort(3, full=20)), f"--steps=201-{effort(212, full=230)}")


@pytest.mark.slow
def test_edited_values_keep_all_promises() -> None:
    report = run_seed(SEED or MISSPELT_SEED, VALUES_STEPS[:2])
    transcript = "\n".join(report.transcript)
    assert report.findings == [], transcript
    assert SEED or transcript.count('"gninx"') == 2, "The edits have changed. Choose another MISSPELT_SEED."


@pytest.mark.slow
def test_name_that_first_resolves_after_its_rollback_may_go() -> None:
    """This step kills the leader and rolls back at once, so the internal name is served only after the rollback."""
    select_all = {"sources": {"select": [{"ingressClasses": [values.PUBLIC_CLASS]}, {}]}}
    with patch.object(values, "edit", lambda zones, _dice: [zones[0] | select_all]):
        assert run_seed(120003, [404]).findings == []


@pytest.mark.slow
def test_model_follows_an_internal_referral_to_a_child_on_the_public_name_servers() -> None:
    """The first upgrade adds an internal view, and the second adds a delegated child to the public entry."""

    def edit(zones: list[dict[str, Any]], _dice: object) -> list[dict[str, Any]]:
        public, *internal = zones
        if not internal:
            return [public, values.lan_entry("lan", {"ingressClasses": [values.PUBLIC_CLASS]})]
        domains = [{"name": values.DOMAIN}, {"name": values.CHILD, "delegate": True}]
        return [public | {"domains": domains}, *internal]

    with patch.object(values, "edit", edit):
        assert run_seed(1080026, [405]).findings == []
        # The same referral must lead nowhere if the values have given its name servers to no server group.
        with patch.object(upgrades, "_list_home_name_servers", return_value={"ns.elsewhere.test"}):
            assert run_seed(1080026, [405]).outcome == "edit_keeps_names", STEPS_HAVE_CHANGED


@pytest.mark.slow
def test_model_keeps_a_waiting_manifest_after_an_update_deletes_its_name() -> None:
    """A delegation blocks the manifest of step 111. Step 114 deletes its name, and step 151 evicts the delegation."""
    report = run_seed(1090015, range(101, 152))
    assert report.findings == []
    transcript = "\n".join(report.transcript)
    assert "set api.shop TXT of platform step-111-1" in transcript, STEPS_HAVE_CHANGED
    assert "remove Change(author='platform', label='api.shop', value='second', type='TXT')" in transcript


def fill_zone() -> Report:
    """Take the steps of FULL_ZONE_SEED, which was found before the generator had the step `inherit_proxy`."""
    with patch.dict(EXACT_STEPS):
        del EXACT_STEPS["inherit_proxy"]
        return run_seed(FULL_ZONE_SEED, FULL_ZONE_STEPS)


@pytest.mark.slow
def test_snapshot_that_needs_a_further_page_catches_up_after_the_quota() -> None:
    """Step 216 restores a record. Step 219 fills the zone before the snapshot lists that record."""
    assert fill_zone().findings == []


@pytest.mark.slow
def test_runs_catch_a_snapshot_that_lags_at_a_quota_without_a_report() -> None:
    with patch.object(SnapshotSyncer, "_explain_failure", return_value=None):
        report = fill_zone()
    assert (report.outcome, report.steps[-1]) == ("snapshot_follows_the_zone", FULL_ZONE_STEPS[-1]), STEPS_HAVE_CHANGED


@pytest.mark.slow
def test_runs_catch_a_snapshot_that_waits_at_a_quota_and_then_adds_no_page() -> None:
    with patch.object(ownership_steps, "_count_pages", return_value=1):
        findings = fill_zone().findings
    assert any("a revision that adds no page" in each for each in findings), STEPS_HAVE_CHANGED


@pytest.mark.slow
def test_generator_rolls_back_no_wildcard_that_another_tenant_waits_for() -> None:
    """Step 118 must not delete `*.shop`, because a waiting RecordSet would replace that wildcard before the rollback."""
    assert run_seed(1100014, range(101, 119)).findings == []
    with patch.object(command_steps, "_has_successor", return_value=False):
        assert run_seed(1100014, range(101, 119)).outcome == "command_shows_its_change", STEPS_HAVE_CHANGED


@pytest.mark.slow
def test_run_waits_until_route53_has_removed_a_disabled_delegation() -> None:
    """Step 128 adds a record below the delegation that step 126 has disabled, which is refused until then."""
    assert run_seed(802909094, range(101, 129)).findings == []


@pytest.mark.slow
def test_model_lets_an_alias_keep_the_addresses_of_an_overtaken_edit() -> None:
    """Step 169 points an alias at a CNAME. In step 177, that CNAME leads to an address for a moment."""
    assert run_seed(1110016, range(101, 178)).findings == []
    with patch.object(Run, "note_passing_state"):
        assert run_seed(1110016, range(101, 178)).outcome == "change_has_its_exact_result", STEPS_HAVE_CHANGED


@pytest.mark.slow
def test_runs_catch_an_owner_that_takes_all_entries_for_its_own(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ZoneOwnership, "is_own", lambda _view, _entry: True)
    outcomes = (run_seed(vary_seed(number), IN_USE_STEPS).outcome for number in range(10))
    symptoms = ("foreign_record_is_unchanged", "sharing_needs_an_adoption", "orphans_are_listed")
    assert any(each in symptoms for each in outcomes)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "result", "step", "promise"),
    [
        (
            "providers.shared.lifecycle.holders.Holders.may_stand_beside",
            True,
            "intrude_on_someone_else",
            "holder_decides_the_answer",
        ),
        (
            "providers.shared.lifecycle.plan.Plan.is_rejected",
            False,
            "wait_with_unusable_request",
            "holder_decides_the_answer",
        ),
        ("apps.endpoint.retention.is_replaced", True, "add_child", "requested_name_resolves"),
        ("core.zoneunit.items.is_type_change", False, "change_type_and_back", "ordinary_change_is_quiet"),
        (
            "apps.source.gateway_plan._is_unprogrammed",
            False,
            "lose_address_beside_unprogrammed_gateway",
            "published_source_keeps_its_name",
        ),
        (
            "providers.shared.lifecycle.ownership.tracker.OwnershipTracker._keeps_entries",
            True,
            "reuse_name_after_restart",
            "change_has_its_exact_result",
        ),
    ],
)
def test_contested_zone_catches_a_planted_fault(function: str, result: bool, step: str, promise: str) -> None:
    only_this_step = patch.dict(EXACT_STEPS, {step: EXACT_STEPS[step]}, clear=True)
    stub = PropertyMock if ".Plan." in function else MagicMock
    with only_this_step, patch(f"controllers.{function}", new_callable=stub, return_value=result):
        assert run_seed(PROVIDER_SEED, CONTESTED_STEPS[:1]).outcome == promise


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "symptom"), [(DECLARED_CHILD_SEED, "home.two.test NS"), (UNDELEGATED_CHILD_SEED, "tv.home.two.test A")]
)
def test_runs_catch_a_public_parent_that_follows_a_private_child(seed: int, symptom: str) -> None:
    only_this_step = patch.dict(STEPS, {"create": STEPS["create_child_at_home"]}, clear=True)
    with only_this_step, patch.object(Servers, "stays_out_of", return_value=False):
        findings = run_seed(seed, [1]).findings
    assert any(each.startswith(f"{reachability.PROMISE}: {symptom}") for each in findings), findings


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "symptom"),
    [
        ({"delegate": True, "reachableFrom": reachability.PRIVATE_NETWORK}, f"has {values.CHILD} NS"),
        ({"delegate": False}, f"has app.{values.CHILD} A"),
    ],
)
def test_edited_values_catch_a_public_parent_that_follows_a_private_child(
    settings: dict[str, Any], symptom: str
) -> None:
    child = values.home_entry("192.168.1.53", settings)
    with patch.object(values, "edit", lambda zones, _dice: [zones[0], child]):
        assert run_seed(CLOUDFLARE_SEED, VALUES_STEPS[1:2]).findings == []
        with patch.object(Servers, "stays_out_of", return_value=False):
            findings = run_seed(CLOUDFLARE_SEED, VALUES_STEPS[1:2]).findings
    assert any(each.startswith(reachability.PROMISE) and symptom in each for each in findings), findings


@pytest.mark.slow
def test_run_repeats_exactly_whatever_ran_before_it() -> None:
    seed = SEED or PROVIDER_SEED
    steps = f"--steps=1-{effort(3, full=40)},101-{effort(110, full=200)}"
    lines = simulate(seed, "--count", "2", steps)
    assert digests(simulate(seed + 1, steps)) == digests(lines)[-1:]
    assert any(line.startswith("Changing commands that never succeeded") for line in lines)
    assert any(line.startswith("Pairs of features that never met") for line in lines)


def test_every_command_that_changes_dns_has_a_step() -> None:
    with_steps = {command for each in STEPS.values() for command in each.commands}
    advice = "Add a step in tests/simulator/generated/steps, or give the reason in coverage.LEAVE_DNS_ALONE."
    assert coverage.changing_commands() == with_steps, advice
    assert coverage.LEAVE_DNS_ALONE.keys() <= set(coverage.all_commands())


def find_strings_without_a_value(schema: dict[str, Any], field: str) -> Iterator[str]:
    schema = values.resolve(schema)
    if schema.get("type") == "string" and "enum" not in schema and not values.words_for(field, schema):
        yield field
    for name, each in schema.get("properties", {}).items():
        yield from find_strings_without_a_value(each, name)
    if "items" in schema:
        yield from find_strings_without_a_value(schema["items"], field)


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "hosted"])
def test_every_field_of_the_zones_values_can_be_generated(provider: str) -> None:
    missing = list(find_strings_without_a_value(values.entry_schema(provider), ""))
    assert not missing, "Add a word that fits the field's pattern in tests/simulator/generated/values.py."


@pytest.mark.parametrize("needed", [set(), {1}, {40}, {3, 4, 17}, {2, 20, 21, 39}])
def test_reduction_keeps_exactly_the_steps_that_matter(needed: set[int]) -> None:
    assert reduce_steps(range(1, 41), lambda steps: needed <= set(steps)) == sorted(needed)
