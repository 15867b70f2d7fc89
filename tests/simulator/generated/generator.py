"""Runs the steps of a seed, and reduces a run to the steps that matter."""

import hashlib
import traceback
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import Final

from tests.simulator import faults
from tests.simulator.backends import REAL_PENDING_S, Route53Backend
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.exact import generator as exact
from tests.simulator.exact.installation import Installation, contested_zone, zone_in_use
from tests.simulator.exact.installation import draw_installation as draw_exact_installation
from tests.simulator.exact.run import BrokenPromiseError
from tests.simulator.exact.run import Run as ExactRun
from tests.simulator.generated import coverage, handovers, upgrades
from tests.simulator.generated.checks import REGISTRY
from tests.simulator.generated.contest import ContestedRelease
from tests.simulator.generated.dice import Dice, NoCandidateError
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.installation import CAPPED, draw_installation, zone_manifest
from tests.simulator.generated.model import ABSENT
from tests.simulator.generated.run import STEPS, Run
from tests.simulator.generated.steps import edits, moves, signing, tenants, zones
from tests.simulator.promises import delete_all_zones
from tests.simulator.site import create_namespaces, wait_until_programmed
from tests.simulator.web_servers import WEB_ADDRESSES, start_web_server

OVERLAPPING_STEPS: Final = range(1, 41)
EXACT_STEPS: Final = range(101, 201)
IN_USE_STEPS: Final = range(201, 231)
CONTESTED_STEPS: Final = range(301, 316)
HANDOVER_STEPS: Final = range(351, 359)
VALUES_STEPS: Final = range(401, 410)
CONTESTED_VALUES_STEPS: Final = VALUES_STEPS[6:]
STEP_NUMBERS: Final = (
    *OVERLAPPING_STEPS,
    *EXACT_STEPS,
    *IN_USE_STEPS,
    *CONTESTED_STEPS,
    *HANDOVER_STEPS,
    *VALUES_STEPS,
)
_LAST_STEP: Final = 250
"""The number of the steps that end every run."""


@dataclass(frozen=True, slots=True)
class Report:
    """The result of a run.

    Attributes:
        findings: The broken promises, in the order in which they were found.
        steps: The numbers of the steps that were taken. A run ends with the step that has a finding.
        digest: It covers all writes to the API and to providers, with their times.
        situations: How often each situation was checked.
    """

    findings: list[str]
    steps: list[int]
    commands: set[str]
    pairs: set[coverage.Pair]
    transcript: list[str]
    digest: str
    writes: int
    situations: Counter[coverage.Situation] = field(default_factory=Counter)

    @property
    def outcome(self) -> str | None:
        """The promise of the first finding."""
        return self.findings[0].partition(":")[0] if self.findings else None


def run_seed(seed: int, numbers: Sequence[int] = STEP_NUMBERS) -> Report:
    """Take the steps with these numbers. Each part of a run has an installation of its own."""
    parts = {
        OVERLAPPING_STEPS: _run_overlapping,
        EXACT_STEPS: _run_exact,
        IN_USE_STEPS: _run_in_use,
        CONTESTED_STEPS: _run_contested,
        HANDOVER_STEPS: _run_handovers,
        VALUES_STEPS: _run_upgrades,
    }
    report = None
    for steps, run_part in parts.items():
        if selected := [each for each in numbers if each in steps]:
            part = run_part(seed, selected)
            report = part if report is None else _join(report, part)
            if report.findings:
                break
    return report or _run_overlapping(seed, [])


def tracks_ownership_at(provider: str, seed: int) -> bool:
    """Return whether each of the first four parts of a run has a zone with ownership tracking at this provider."""
    dice = Dice(str(seed))
    exact_parts = zone_in_use(seed), draw_exact_installation(dice.about("exact").about("installation"))
    if not all(each.model.main.provider == provider and "ownership" in each.options for each in exact_parts):
        return False
    return any(
        {provider, "ownership"} <= each.features for each in draw_installation(dice.about("installation")).model.zones
    )


@contextmanager
def _run_slow_cluster(features: Features, seed: int) -> Iterator[Cluster]:
    """Run a cluster whose Route 53, if it has one, is as slow as the real service."""
    with run_cluster(features, seed) as cluster:
        if isinstance(backend := cluster.backends.get("route53"), Route53Backend):
            backend.propagate_slowly(seed)
            cluster.world.propagation_s = 2 * max(
                REAL_PENDING_S
            )  # A hostname's next holder waits for a deletion first.
        yield cluster


def _join(first: Report, second: Report) -> Report:
    return replace(
        first,
        findings=second.findings,
        steps=second.steps if second.findings else [*first.steps, *second.steps],
        transcript=[*first.transcript, *second.transcript],
        digest=_digest([first.digest.encode(), second.digest.encode()]),
        writes=first.writes + second.writes,
        situations=first.situations + second.situations,
    )


def _run_exact(seed: int, numbers: Sequence[int]) -> Report:
    installation = draw_exact_installation(Dice(str(seed)).about("exact").about("installation"))
    return _run_one_by_one(seed, numbers, installation)


def _run_in_use(seed: int, numbers: Sequence[int]) -> Report:
    return _run_one_by_one(seed, numbers, zone_in_use(seed))


def _run_contested(seed: int, numbers: Sequence[int]) -> Report:
    return _run_one_by_one(seed, numbers, contested_zone(seed))


def _run_one_by_one(seed: int, numbers: Sequence[int], installation: Installation) -> Report:
    dice = Dice(str(seed)).about("exact")
    with _run_slow_cluster(installation.features, seed) as cluster:
        _lag_watches(cluster, dice.about("lag"))
        writes = _trace_writes(cluster)
        run = ExactRun(cluster, installation)
        taken: list[int] = []
        findings = []
        try:
            with run.cleanup:
                exact.set_up(run, dice.about("set-up"))
                for number in numbers:
                    taken.append(number)
                    exact.take_step(run, dice.about(number), number)
        except BrokenPromiseError as error:
            findings.append(str(error))
        except Exception:  # noqa: BLE001 - the transcript shows how it came to that
            findings.append(f"step_can_be_taken: {traceback.format_exc(limit=-5, chain=False)}")
        transcript = _with_log(run.transcript, cluster)
        # A failure of the set-up is repeated with the first step.
        steps = taken or list(numbers[:1])
        return Report(findings, steps, set(), set(), transcript, _digest(writes), len(writes))


def _run_handovers(seed: int, numbers: Sequence[int]) -> Report:
    dice = Dice(str(seed)).about("handovers")
    installation = handovers.draw_installation(dice)
    with _run_slow_cluster(installation.features, seed) as cluster:
        _lag_watches(cluster, dice.about("lag"))
        writes = _trace_writes(cluster)
        run = handovers.Handovers(cluster, installation)
        taken: list[int] = []
        findings = []
        try:
            with run.cleanup:
                run.set_up()
                for number in numbers:
                    taken.append(number)
                    run.take_step(dice.about(number), number)
        except BrokenPromiseError as error:
            findings.append(str(error))
        except Exception:  # noqa: BLE001 - the transcript shows how it came to that
            findings.append(f"step_can_be_taken: {traceback.format_exc(limit=-5, chain=False)}")
        transcript = _with_log(run.transcript, cluster)
        # A failure of the set-up is repeated with the first step.
        steps = taken or list(numbers[:1])
        return Report(findings, steps, set(), set(), transcript, _digest(writes), len(writes), run.situations)


def _run_upgrades(seed: int, numbers: Sequence[int]) -> Report:
    """Give each step a new installation, because the Zones that one has left behind would excuse the next."""
    report = Report([], [], set(), set(), [], "", 0)
    for number in numbers:
        dice = Dice(str(seed)).about("values").about(number)
        installation = upgrades.draw_installation(dice, seed + number)
        with _run_slow_cluster(installation.features, seed) as cluster:
            _lag_watches(cluster, dice.about("lag"))
            writes = _trace_writes(cluster)
            release_type = ContestedRelease if number in CONTESTED_VALUES_STEPS else upgrades.Release
            release = release_type(cluster, installation)
            release.note(f"step {number}: edit and revert the values of {installation}")
            try:
                upgrades.edit_and_revert(release, dice)
            except Exception:  # noqa: BLE001 - the transcript shows how it came to that
                release.findings.append(f"step_can_be_taken: {traceback.format_exc(limit=-5, chain=False)}")
            transcript = _with_log(release.transcript, cluster)
            step = Report(release.findings, [number], set(), set(), transcript, _digest(writes), len(writes))
        report = _join(report, step)
        if report.findings:
            break
    return report


def _lag_watches(cluster: Cluster, dice: Dice) -> None:
    """Give each watch of each component a lag of its own, so that some caches are always behind others."""

    @cache
    def bounds_s(component: str, plural: str) -> tuple[float, float]:
        longest_s = dice.about(component).pick(plural, (0.005, 0.05, 0.5))
        return longest_s / 10, longest_s

    faults.lag_watches(cluster, bounds_s)


def _with_log(transcript: list[str], cluster: Cluster) -> list[str]:
    log = [str(each) for each in cluster.world.log if each.level != "info"]
    return sorted([*transcript, *log], key=lambda line: float(line.partition(" ")[0]))


def _digest(writes: list[bytes]) -> str:
    return hashlib.sha256(b"\n".join(writes)).hexdigest()[:16]


def _run_overlapping(seed: int, numbers: Sequence[int]) -> Report:
    dice = Dice(str(seed))
    installation = draw_installation(dice.about("installation"))
    with _run_slow_cluster(installation.features, seed) as cluster:
        _lag_watches(cluster, dice.about("lag"))
        writes = _trace_writes(cluster)
        run = Run(cluster, installation, edits.repeat_edit)
        taken: list[int] = []
        try:
            _set_up(run, dice.about("set-up"))
            for number in numbers:
                if run.findings:
                    break
                taken.append(number)
                _take_step(run, dice.about(number), number)
            if not run.findings:
                _finish(run, dice.about("end"))
        except Exception:  # noqa: BLE001 - the transcript shows how it came to that
            run.report(Finding("step_can_be_taken", "a step", traceback.format_exc(limit=5, chain=False)))
        finally:
            run.checker.stop()
        _collect_other_findings(run)
        return Report(
            findings=[str(each) for each in run.findings],
            steps=taken,
            commands=run.commands,
            pairs=coverage.pairs_in(run.model),
            transcript=_with_log(run.transcript, cluster),
            digest=_digest(writes),
            writes=len(writes),
            situations=run.situations,
        )


def reduce_steps(steps: Sequence[int], still_fails: Callable[[list[int]], bool]) -> list[int]:
    """Return steps that still fail, but not without any one of them. It leaves out ever smaller blocks (delta debugging)."""
    kept = list(steps)
    size = max(1, len(kept) // 2)
    while True:
        count_before = len(kept)
        start = 0
        while start < len(kept):
            rest = kept[:start] + kept[start + size :]
            if still_fails(rest):
                kept = rest
            else:
                start += size
        if size == 1 and len(kept) == count_before:
            return kept
        size = max(1, min(size, len(kept)) // 2)


def _trace_writes(cluster: Cluster) -> list[bytes]:
    writes: list[bytes] = []

    def trace(write: bytes) -> None:
        writes.append(b"%.6f %s" % (cluster.world.now, write))

    cluster.listeners.append(lambda event: trace(event.record.body))
    faults.on_write(cluster, lambda sender, request: trace(f"{sender.name} {request}".encode()))
    return writes


def _set_up(run: Run, dice: Dice) -> None:
    cluster, installation = run.cluster, run.installation
    for line in installation.describe():
        run.note(line)
    create_namespaces(cluster)
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": CAPPED}})
    cluster.primary.add_zone(REGISTRY)
    cluster.listeners.append(partial(signing.follow_ds_records, run))
    run.web_servers = {each: start_web_server(run.world, each) for each in WEB_ADDRESSES}
    first = [each for each in run.model.zones if each not in installation.later]
    for zone in first:
        zones.prepare(run, zone)
        cluster.apply(zone_manifest(cluster, zone))
        wait_until_programmed(cluster, zone_manifest(cluster, zone))
    for zone in first:
        zones.fill(run, dice, zone)
    if run.model.reverse is not None:
        zones.apply_reverse_selection(run, dice, zones.draw_forward_zones(run, dice))
    run.settle()
    run.checker.start()
    for zone in signing.signed_zones(run):
        signing.wait_for_phase(run, zone, "Secure")


def _take_step(run: Run, dice: Dice, number: int) -> None:
    """Take the first kind of step that applies, in an order that follows their weights."""
    weights = {name: each.weight for name, each in STEPS.items()}
    while True:
        name = dice.pick_weighted("step", weights)
        run.begin_step(number, name)
        notes = len(run.transcript)
        with suppress(NoCandidateError):
            STEPS[name].take(run, dice.about(name))
            break
        if len(run.transcript) > notes:  # Only a later part of the step did not apply.
            break
        run.transcript.pop()
        del weights[name]
    run.world.sleep(dice.pick("pause", (0.0, 0.002, 0.01, 0.05, 0.5, 3.0)))
    run.checker.check_everything()
    _collect_other_findings(run)


def _finish(run: Run, dice: Dice) -> None:
    run.begin_step(_LAST_STEP, "end the moves and rollovers, and delete everything")
    for zone in [each for each in run.moves if each.is_open]:
        moves.end(run, dice.about(zone), zone)
    run.settle()
    for zone in signing.signed_zones(run):
        signing.wait_for_phase(run, zone, "Secure")
    run.checker.stop()
    _collect_other_findings(run)
    if run.findings or any(each.is_abandoned for each in run.model.zones):
        return
    run.monitors.stop_watching()
    for record in run.model.records:
        if record.writer in edits.SOURCE_WRITERS:
            edits.send(run, dice, record, ABSENT)
    tenants.withdraw_attacks(run)
    delete_all_zones(run.cluster)


def _collect_other_findings(run: Run) -> None:
    """Report what the monitors of all simulations have seen, and the errors in the log."""
    for each in run.monitors.violations:
        concerned = tuple(zone for zone in run.model.zones if each.zone == zone.name)
        if not any(zone.is_abandoned for zone in concerned):
            run.report(Finding(each.promise, f"{each.promise} on {each.zone or each.path}", each.message, concerned))
    if errors := run.world.logged_errors():
        run.report(Finding("nothing_crashes", "the log", errors))
