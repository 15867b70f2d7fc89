"""The state of one generated run, and what its steps have in common: commands, faults and waiting."""

from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from ipaddress import IPv4Address, IPv6Address
from typing import Any, Final
from unittest.mock import patch

from controllers.api.group import RECORD_SETS, ZONES
from lib.kube.errors import KubeError
from tests.dns_api.cli.command import Result
from tests.simulator import faults
from tests.simulator.cluster import Cluster, Object
from tests.simulator.generated import previews
from tests.simulator.generated.checks import Checker
from tests.simulator.generated.coverage import Situation
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.installation import Installation, ZoneView, view_of
from tests.simulator.generated.model import REVERSE_PREFIX, Probe, Record, Zone
from tests.simulator.monitors import Monitors
from tests.simulator.published import SETTLE_S
from tests.simulator.world import Process

CALM_S: Final = 30.0
"""The time after a fault by which all components have noticed that it is over."""
CONVERGENCE_S: Final = 1200.0
"""It exceeds the longest backoff and resync period."""
QUIET_S: Final = 6.0
"""How long the final answers must last. It exceeds the delay before the records of a source are deleted."""
KILLED: Final = 137


@dataclass(frozen=True, slots=True)
class Interruption:
    """What happens when a command has sent a number of writes. Without `action`, the command is killed."""

    writes: int
    action: Callable[[], None] | None = None


class Run:
    """One cluster and its model. `repeat_edit` is what a user does after an edit has failed.

    Attributes:
        findings: The broken promises.
        commands: The commands that have succeeded.
        situations: How often each situation was checked.
        compares_previews: Whether commands now run as a dry run first, and are compared with that.
        attacks: The objects that attackers have written, each with the zone that it aims at.
    """

    def __init__(
        self, cluster: Cluster, installation: Installation, repeat_edit: Callable[[Run, Record], None]
    ) -> None:
        self.cluster = cluster
        self.world = cluster.world
        self.installation = installation
        self.model = installation.model
        self.monitors = Monitors(cluster)
        self.checker = Checker(cluster, self.model, self.report)
        self.findings: list[Finding] = []
        self.last_output = ""
        self.last_code = 0
        self.commands: set[str] = set()
        self.situations: Counter[Situation] = Counter()
        self.compares_previews = False
        self.transcript: list[str] = []
        self._repeat_edit = repeat_edit
        self.web_servers: dict[str, Process] = {}
        self.attacks: list[tuple[Zone, Object]] = []
        self.registered_ds: dict[Zone, list[str]] = {}
        self._faults: dict[ExitStack, str] = {}
        self._disturbed_at = -CALM_S
        self.step_number = 0
        self._values = 0
        self._on_command_write: Callable[[Process], None] | None = None
        faults.on_write(cluster, self._on_sent)

    def begin_step(self, number: int, name: str) -> None:
        self.step_number = number
        self._values = 0
        self.note(f"step {number}: {name}")

    def note(self, text: str) -> None:
        self.transcript.append(f"{self.world.now:.3f} {text}")

    def report(self, finding: Finding) -> None:
        if finding.subject in self.checker.muted:
            return
        self.checker.muted.add(finding.subject)
        self.note(f"VIOLATION of {finding}")
        self.findings.append(finding)

    def abandon(self, zone: Zone, promise: str, command: str, message: str) -> None:
        """Report a fault after which the state of a zone is unknown."""
        self.report(Finding(promise, f"{command} of {zone}", message, (zone,), command))
        zone.abandon()

    def new_value(self, rdtype: str = "A") -> str:
        """Return a value that no other change has. It contains the number of the step."""
        self._values += 1
        first = IPv6Address("2001:db8::") if rdtype == "AAAA" else IPv4Address(f"{REVERSE_PREFIX}0.0")
        address = str(first + 256 * self.step_number + self._values)
        return f"token-{address}" if rdtype == "TXT" else address

    # The objects of the model

    def view(self, zone: Zone) -> ZoneView:
        return view_of(self.cluster, zone)

    def stored(self, zone: Zone) -> Object | None:
        return self.cluster.find(ZONES, namespace=zone.namespace, name=zone.name)

    @property
    def open_zones(self) -> list[Zone]:
        return [each for each in self.model.zones if each.is_open]

    @property
    def moves(self) -> list[Zone]:
        return [each for each in self.model.zones if each.move is not None]

    @property
    def open_records(self) -> list[Record]:
        return [each for each in self.model.records if each.zone.is_open]

    def probes_of(self, zone: Zone, *records: Record) -> list[Probe]:
        """Return the questions for some records of a zone, or else for all, at the zone's own servers."""
        own = [each for each in self.model.probes() if each.zones[0] is zone and each.kind in ("record", "included")]
        return [each for each in own if each.record in (records or zone.records.values())]

    # Requests and commands

    def retry(self, request: Callable[[], None]) -> None:
        """Send a request, and again without faults if it fails."""
        try:
            request()
        except KubeError:
            self.calm_down()
            request()

    def command(
        self,
        *arguments: str,
        zone: Zone | None = None,
        interruption: Interruption | None = None,
        stdin: str | None = None,
    ) -> Result:
        """Run a command. Its preview can be compared only if the caller names the `zone` that it works on."""
        self.note(f"  $ dns-api {' '.join(arguments)}")
        has_preview = " ".join(arguments[:2]) in previews.SITUATIONS
        if zone is not None and has_preview and self.compares_previews:
            return self._run_after_preview(zone, arguments)
        return self._run_command(arguments, interruption, stdin)

    def _run_command(self, arguments: tuple[str, ...], interruption: Interruption | None, stdin: str | None) -> Result:
        try:
            with self._interrupting(interruption):
                result = self.cluster.run_patiently(*arguments, stdin=stdin)
        except faults.CommandKilledError:
            result = Result(KILLED, "", "killed")
            self.world.sleep(0.1)  # Its last request is still on its way.
        self.last_output, self.last_code = result.stdout, result.code
        if result.code == 0:
            self.commands |= {arguments[0], " ".join(arguments[:2])}
        else:
            self.note(f"  exit {result.code}: {' '.join(result.stderr.split())[-700:]}")
        return result

    def zone_command(self, zone: Zone, command: str, *more: str, interruption: Interruption | None = None) -> Result:
        return self.command(
            *command.split(), f"{zone.namespace}/{zone.name}", *more, zone=zone, interruption=interruption
        )

    def insist(
        self,
        zone: Zone,
        command: str,
        *more: str,
        interruption: Interruption | None = None,
        is_done: Callable[[], bool] = lambda: False,
    ) -> bool:
        """Run a command on a zone, and repeat it without faults if it fails. Return False if it cannot be finished.

        `is_done` returns whether a failed attempt has got so far that the command rightly finds nothing left to do.
        """
        result = self.zone_command(zone, command, *more, interruption=interruption)
        if result.code != 0:
            self.world.sleep(2.0)  # A watch can lag without any fault, so a new ZoneClass may have no status yet.
            self.calm_down()
            self.confirm_blocked_changes()
            result = self.zone_command(zone, command, *more)
            self.world.sleep(2.0)  # If it has found nothing left to write, it has not waited for the first attempt.
        if result.code == 0 or is_done():
            return True
        self.abandon(zone, "command_can_be_repeated", command, " ".join(result.stderr.split())[-700:])
        return False

    def expect_done(self, command: str, probes: list[Probe]) -> None:
        """Check that a command which has waited for its change, and exited with 0, has told the truth."""
        if not self.is_calm:
            return  # Controllers do not wait for a name server that is cut off.
        for each in self.checker.divergences(probes, is_settled=False):
            message = f"`{command}` has succeeded, but {each.message}"
            self.report(replace(each, promise="command_does_what_it_says", message=message))

    def _on_sent(self, sender: Process, _request: str) -> None:
        if sender.name == "command" and self._on_command_write is not None:
            self._on_command_write(sender)

    @contextmanager
    def _interrupting(self, interruption: Interruption | None) -> Iterator[None]:
        if interruption is None:
            yield
            return
        world = self.world
        writes = 0
        is_due = False
        is_killed = False

        def count(_sender: Process) -> None:
            nonlocal writes, is_due
            writes += 1
            is_due = is_due or writes == interruption.writes

        def run_command(main: Coroutine[Any, Any, Any]) -> Any:
            nonlocal is_due, is_killed
            if is_killed:
                main.close()
                raise faults.CommandKilledError
            process = world.spawn("command", main)
            world.run_until(lambda: process.has_ended or is_due)
            if not process.has_ended:
                is_due = False
                self.note(f"  at write {writes}, the command is {'held up' if interruption.action else 'killed'}")
                if interruption.action is None:
                    is_killed = True
                    process.kill()
                    raise faults.CommandKilledError
                with faults.paused(process):
                    interruption.action()
                world.run_until(lambda: process.has_ended)
            assert process.main is not None
            return process.main.result()

        with patch.object(world, "run", run_command), patch.object(self, "_on_command_write", count):
            yield

    # Previews

    @contextmanager
    def comparing_previews(self) -> Iterator[None]:
        """Compare each command within a block with its preview. No other change may be in progress when one starts."""
        with patch.object(self, "compares_previews", new=True):
            yield

    def _run_after_preview(self, zone: Zone, arguments: tuple[str, ...]) -> Result:
        self.world.sleep(2.0)  # A watch can lag without any fault, so a new ZoneClass may have no status yet.
        self._wait_for_pending_deletions()
        preview = previews.Preview(self.cluster, self.model, zone, arguments)
        result = self._run_command(arguments, None, None)
        if preview.result.code == 0:
            problems = self._wait_for_outcome(preview)
            self._count_preview(preview, zone)
        elif result.code == 0:
            problems = [f"the command succeeds, but its dry run has failed: {preview.result.stderr}"]
        else:
            problems = []
        for each in problems:
            self.report(Finding(previews.PROMISE, f"`{preview.command}` of {zone}", each, (zone,), preview.command))
        return result

    def _wait_for_pending_deletions(self) -> None:
        """Wait for the deletions that are still PENDING at Route 53, which `settle` takes for finished.

        Route 53 stops listing a record at once, but its RecordSet and the copies in views stay until the change is INSYNC.
        """
        deadline = self.world.now + self.world.propagation_s  # An attacker's finalizer can block a deletion forever.
        while self.world.now < deadline:
            if not any("deletionTimestamp" in each["metadata"] for each in self.cluster.list(RECORD_SETS)):
                return
            self.world.sleep(QUIET_S)

    def _wait_for_outcome(self, preview: previews.Preview) -> list[str]:
        """Wait for the consequences of a command, and return what its preview has got wrong.

        This cannot use `settle`, because the model may already expect the step's next change.
        """
        deadline = self.world.now + 2 * (SETTLE_S + self.world.propagation_s)
        while True:
            self.world.sleep(SETTLE_S)
            problems = preview.find_wrong_lines()
            if not problems or self.world.now > deadline:
                return problems
            # A preview shows the changes that the change guard blocks, but not the removal of frozen names.
            for zone in self.model.zones:
                if self.is_blocked(zone) and not self._has_frozen_names(zone):
                    self._confirm(zone)

    def _count_preview(self, preview: previews.Preview, zone: Zone) -> None:
        changed = preview.list_changed_zones()
        self.note(f"  compared with the preview, which changes the Zones {sorted(changed)}")
        if changed:
            self.situations[previews.SITUATIONS[preview.command]] += 1
        if changed - {zone.name}:
            self.situations[Situation.PREVIEW_OF_OTHER_ZONE] += 1

    # Faults

    def start_fault(self, name: str, fault: AbstractContextManager[None], duration_s: float) -> None:
        self.note(f"  {name} for {duration_s:g} s")
        stack = ExitStack()
        stack.enter_context(fault)
        self._faults[stack] = name
        self.cluster.user.loop.call_later(duration_s, self._end_fault, stack)

    def has_fault(self, prefix: str) -> bool:
        return any(name.startswith(prefix) for name in self._faults.values())

    def disturb(self) -> None:
        """Note that a fault has just happened or ended."""
        self._disturbed_at = self.world.now

    def _end_fault(self, stack: ExitStack) -> None:
        if name := self._faults.pop(stack, None):
            self.note(f"  end of {name}")
            stack.close()
            self.disturb()

    @property
    def is_calm(self) -> bool:
        return not self._faults and self.world.now - self._disturbed_at >= CALM_S

    def calm_down(self) -> None:
        """End all faults, and wait until their effects have passed."""
        for stack in list(self._faults):
            self._end_fault(stack)
        while not self.is_calm:
            self.world.sleep(5.0)
        self.cluster.wait_until_healthy()

    # Convergence

    def settle(self) -> None:
        """Wait without faults until every server has the final answers. From then on, no earlier one is allowed."""
        self.calm_down()
        started_at = self.world.now
        interval_s = 1.0
        was_converged = False
        while True:
            self.confirm_blocked_changes()
            for record in self._uncertain_records():
                self._repeat_edit(self, record)
            divergences = [*self.checker.divergences(), *self._unacknowledged_edits()]
            is_converged = not divergences
            if is_converged and was_converged:
                break
            if self.world.now - started_at > CONVERGENCE_S:
                self._report_unsettled(divergences)
                break
            was_converged = is_converged
            self.world.sleep(QUIET_S if is_converged else interval_s)
            interval_s = min(2 * interval_s, 30.0)
        self.model.settle()
        self.note("  settled")

    def _unacknowledged_edits(self) -> Iterator[Finding]:
        for record in self._uncertain_records():
            message = "no edit is acknowledged, although there are no faults"
            yield Finding("everything_converges", str(record), message, (record.zone,), "edit", record)

    def _report_unsettled(self, divergences: list[Finding]) -> None:
        for each in divergences:
            self.report(replace(each, message=f"{each.message}. Status: {self._describe_problems(each)}"))

    def _uncertain_records(self) -> list[Record]:
        """Return the records whose last edit has an unknown outcome, and can be repeated."""
        editable = [each for each in self.open_records if each.is_editable and str(each) not in self.checker.muted]
        return [each for each in editable if not each.history.is_certain]

    def _describe_problems(self, finding: Finding) -> list[str]:
        """Return the conditions that are not true, of the Zones and RecordSets that a finding is about."""
        names = {each.name for each in finding.zones}
        label = finding.record.label if finding.record else None
        objects = [each for each in map(self.stored, finding.zones) if each is not None]
        for each in self.cluster.list(RECORD_SETS):
            if each["spec"]["zoneRef"]["name"] in names and each["spec"]["name"] == label:
                objects.append(each)
        problems = []
        for each in objects:
            conditions = each.get("status", {}).get("conditions", ())
            for found in (one for one in conditions if one["status"] != "True" and one["type"] != "Delegated"):
                problems.append(f"{each['kind']} {each['metadata']['name']}: {found['type']}: {found['message']}")
        return problems

    def is_blocked(self, zone: Zone) -> bool:
        """Return whether the change guard waits for a confirmation."""
        stored = self.stored(zone)
        return bool(stored and "blockedChange" in stored.get("status", {}))

    def confirm_blocked_changes(self) -> None:
        for zone in self.model.zones:
            if self.is_blocked(zone) and not zone.is_abandoned:
                self._confirm(zone)

    def _has_frozen_names(self, zone: Zone) -> bool:
        status = (self.stored(zone) or {}).get("status", {})
        return bool(status.get("blockedChange", {}).get("cause") == "FrozenNames")

    def _confirm(self, zone: Zone) -> None:
        with suppress(KubeError):
            self.zone_command(zone, "zone confirm", "--yes", "--timeout", "20s")


@dataclass(frozen=True, slots=True)
class Step:
    """One kind of step. `weight` is its relative frequency, and `commands` are those that it runs."""

    take: Callable[[Run, Dice], None]
    weight: float
    commands: tuple[str, ...]


STEPS: Final[dict[str, Step]] = {}


def step(weight: float, *commands: str) -> Callable[[Callable[[Run, Dice], None]], Callable[[Run, Dice], None]]:
    """Register a kind of step. It raises NoCandidateError, before it changes anything, if it does not apply."""

    def register(take: Callable[[Run, Dice], None]) -> Callable[[Run, Dice], None]:
        STEPS[take.__name__] = Step(take, weight, commands)
        return take

    return register
