"""The state of one run. A step declares something, updates the model, and calls `check`."""

import shlex
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from copy import deepcopy
from dataclasses import dataclass
from typing import Final

from lib.kube.errors import KubeError
from tests.dns_api.cli.command import Result
from tests.simulator import faults
from tests.simulator.backends import CloudflareBackend
from tests.simulator.cluster import Cluster, Object
from tests.simulator.exact import manifests
from tests.simulator.exact.checks import SERVERS, Observations, gaps
from tests.simulator.exact.content import APEX, Content, Key, Reply, ancestors
from tests.simulator.exact.holders import HolderWatch
from tests.simulator.exact.installation import Installation
from tests.simulator.exact.model import ADDRESS_PREFIX, HOSTED, Model, Zone
from tests.simulator.exact.registry import Registry
from tests.simulator.exact.snapshots import read_snapshots
from tests.simulator.exact.tenancy import Claim, Spec
from tests.simulator.generated.dice import Dice
from tests.simulator.monitors import Monitors
from tests.simulator.world import Process

QUIET_S: Final = 7.0
"""How long a change is given at least. It exceeds the delay before the records of a source are deleted."""
PROMPT_S: Final = 60.0
"""How long a change may take without faults. It is far below any resync period, so a lost event is noticed."""
RECOVERY_S: Final = 400.0
"""How long it may take after a fault."""


class BrokenPromiseError(Exception):
    """Ends a run. Its message starts with the name of the promise."""


class Run:
    """One cluster and its model.

    Attributes:
        registry: The parent of the main zone, if that can be signed.
        second_owner: The other installation in a zone that is in use.
        cleanup: What ends with the run.
    """

    def __init__(self, cluster: Cluster, installation: Installation) -> None:
        self.cluster = cluster
        self.world = cluster.world
        self.installation = installation
        self.model = installation.model
        self.main = self.model.main
        self.seen = Observations(cluster)
        self.monitors = Monitors(cluster)
        self.holders = HolderWatch(cluster, self.seen, self.main)
        self.registry: Registry | None = None
        self.second_owner: Cluster | None = None
        self.web_servers: dict[str, Process] = {}
        self.transcript: list[str] = []
        self.cleanup = ExitStack()
        self._number = 0
        self._objects = 0
        self._is_disturbed = False
        self._broken: list[str] = []
        self._origins: set[tuple[Key, str]] = set()
        self._public_values: set[tuple[Key, str]] = set()
        self._replies: dict[Zone, list[dict[Key, Reply]]] = {}
        self._serials: dict[Zone, int] = {}

    def begin_step(self, number: int, name: str) -> None:
        self._number = number
        self._objects = 0
        self.note(f"step {number}: {name}")

    def note(self, text: str) -> None:
        self.transcript.append(f"{self.world.now:.3f} {text}")

    # Declarations

    def new_name(self) -> str:
        """Return a name for an object. It stays the same when other steps are left out."""
        self._objects += 1
        return f"step-{self._number}-{self._objects}"

    def ask_for(self, zone: Zone, name: str, rdtype: str) -> None:
        """Watch a name from now on, with the names around it, in every view of its domain."""
        names = [each for each in (name, *ancestors(name)) if each != APEX]
        around = {(each, "A") for near in names for each in (near, f"z.{near.removeprefix('*.')}") if each != "z.*"}
        for view in (each for each in self.model.zones if each.domain == zone.domain):
            self.seen.questions.setdefault(view.name, {("z", "A")}).update(around, {(name, rdtype)})

    def create(self, zone: Zone, author: str, key: Key, spec: Spec, **more: object) -> Claim:
        """Create a RecordSet. `more` are other fields of its spec."""
        claim = Claim(author, *key, spec, object_name=self.new_name())
        self.ask_for(zone, *key)
        zone.tenancy.claims.append(claim)
        self.write(zone, claim, spec, **more)
        return claim

    def declare(self, claim: Claim, spec: Spec) -> None:
        """Give a RecordSet another spec in the model only."""
        claim.spec = spec
        declared = self._origins if spec.is_proxied else self._public_values
        declared.update((claim.key, each) for each in spec.values)

    def write(self, zone: Zone, claim: Claim, spec: Spec, **more: object) -> None:
        self.declare(claim, spec)
        self.note(f"  set {claim} in {zone} to {spec}")
        manifest = manifests.record_set(self.cluster, zone, claim)
        has_had_proxy = any(name == claim.name for (name, _), _ in self._origins)
        if (
            has_had_proxy
            and not spec.is_proxied
            and claim.type in ("A", "AAAA", "CNAME")
            and zone.provider == "cloudflare"
        ):
            manifest["spec"].setdefault("options", {})["proxied"] = False  # Otherwise, the name would stay proxied.
        manifest["spec"] |= more
        self.send(self.cluster.apply, manifest)

    def delete(self, zone: Zone, claim: Claim) -> None:
        self.note(f"  delete {claim} in {zone}")
        zone.tenancy.remove(claim)
        self.send(self.cluster.delete, manifests.record_set(self.cluster, zone, claim))

    def set_zone(self, zone: Zone, **spec: object) -> None:
        self.note(f"  set {spec} in the Zone {zone}")
        self.send(lambda each: self.cluster.patch(each, {"spec": spec}), manifests.view_of(self.cluster, zone).zone())

    def set_class(self, zone: Zone, **spec: object) -> None:
        self.note(f"  set {spec} in the ZoneClass {zone}")
        manifest = manifests.view_of(self.cluster, zone).zone_class()
        self.send(lambda each: self.cluster.patch(each, {"spec": spec}), manifest)

    def send(self, request: Callable[[Object], None], manifest: Object) -> None:
        """Send a request. If a fault makes it fail, send it again."""
        try:
            request(manifest)
        except KubeError:
            if not self._is_disturbed:
                raise
            self.world.sleep(faults.TAKEOVER_S)
            request(manifest)

    def command(self, *arguments: str, stdin: str | None = None, code: int = 0, or_code: int | None = None) -> Result:
        """Run a command. Raises BrokenPromiseError unless it exits with `code` or `or_code`."""
        self.note(f"  dns-api {shlex.join(arguments)}")
        result = self.cluster.run_patiently(*arguments, stdin=stdin)
        if result.code not in (code, or_code):
            raise BrokenPromiseError(f"command_does_what_it_says: the exit code is not {code}: {result}")
        return result

    # Faults

    @contextmanager
    def disturbed(self, name: str) -> Iterator[None]:
        """Allow the checks within a block the time to recover from a fault."""
        self.note(f"  fault: {name}")
        self._is_disturbed = True
        yield
        self.world.sleep(faults.TAKEOVER_S)
        self.cluster.wait_until_healthy()
        self.check()
        self._is_disturbed = False

    # Checks

    def start_watching(self) -> None:
        self.cluster.zone_listeners.append(self._on_zone_change)

    def _on_zone_change(self, server: str, domain: str) -> None:
        for zone in self.model.zones:
            if zone.provider == HOSTED and (SERVERS[zone.group], zone.domain) == (server, domain):
                self._replies.setdefault(zone, []).append(self.seen.replies(zone))

    def on_provider_write(self) -> None:
        self.holders.observe()
        self._replies.setdefault(self.main, []).append(self.seen.replies(self.main))
        for problem in self.seen.changed_foreign_records(self.main):
            self._report("foreign_record_is_unchanged", problem)
        if secrets := self._origins - self._public_values:
            backend = self.cluster.backends[self.main.provider]
            for name, rdtype, value in (
                backend.unproxied(self.main.domain) if isinstance(backend, CloudflareBackend) else ()
            ):
                if ((name.removesuffix(f".{self.main.domain}"), rdtype), value) in secrets:
                    self._report("origin_stays_secret", f"{name} {rdtype} {value} is not proxied")
            for entry in read_snapshots(self.cluster, self.main).all_entries():
                if (entry.key, entry.value) in secrets:
                    self._report("origin_stays_secret", f"a page has {entry}")

    def report_bogus(self, problem: str) -> None:
        self._report("signed_zone_validates", problem)

    def _report(self, promise: str, problem: str) -> None:
        """Note a broken promise for the next check. An exception would end up in the process that is running."""
        self._broken.append(f"{promise}: at {self.world.now:.3f}, {problem}")

    def check(self, *, allows_gaps: bool = False, has_several_writes: bool = False, within_s: float = PROMPT_S) -> None:
        """Wait until every zone has the content that the declarations lead to. Raises BrokenPromiseError.

        Unless `allows_gaps`, each name must have had its old or its new records since the last check.
        `has_several_writes` says that a command or a renamed source has written several RecordSets, one after another.
        """
        is_slow = self._is_disturbed or self._awaits_retry()
        deadline = self.world.now + max(within_s, RECOVERY_S if is_slow else 0.0) + self.world.propagation_s
        self.world.sleep(QUIET_S)
        while not self._broken and (difference := self._first_difference()):
            if self.world.now > deadline:
                self._check_holders()
                raise BrokenPromiseError(f"change_has_its_exact_result: {difference}")
            self.world.sleep(QUIET_S)
        if self._broken:
            raise BrokenPromiseError(self._broken[0])
        self._check_holders()
        before = {zone: zone.content for zone in self.model.zones}
        old_addresses = self.model.forward_addresses()
        old_requests = self.model.pointer_requests()
        self.model.advance(self.seen)
        # An address that came or went can have a PTR record for as long as its forward record answers.
        touched = _pointer_keys(old_addresses ^ self.model.forward_addresses())
        # Suppose that an import takes an address from `www`, and then gives it to `shop`. Between the two writes, no
        # name requests a PTR record for the address, so the address rightly has none.
        always_requested = _pointer_keys(old_requests & self.model.pointer_requests())
        interrupted = touched - always_requested if has_several_writes else set()
        replies, self._replies = self._replies, {}
        for zone, seen in replies.items():
            if not allows_gaps and (gap := next(gaps(zone, before[zone], seen, touched, interrupted), None)):
                raise BrokenPromiseError(f"name_has_old_or_new_value: {gap}")
        self._check_serials(before)
        if self.registry is not None:
            self.registry.validate()
        if self._broken:
            raise BrokenPromiseError(self._broken[0])
        for each in self.monitors.violations:
            raise BrokenPromiseError(f"{each.promise}: {each.message}")
        if errors := self.world.logged_errors():
            raise BrokenPromiseError(f"nothing_crashes: {errors}")

    def wait_for(self, promise: str, problems: Callable[[], Iterator[str]], within_s: float = PROMPT_S) -> None:
        """Wait until there are no problems. Raises BrokenPromiseError."""
        deadline = self.world.now + within_s + self.world.propagation_s
        while problem := next(problems(), None):
            if self.world.now > deadline:
                raise BrokenPromiseError(f"{promise}: {problem}")
            self.world.sleep(2.0)

    def note_passing_state(self) -> None:
        """Tell the model that aliases may follow the current declarations, although another edit comes before a check."""
        for zone, predicted in zip(self.model.others, self._predict().others, strict=True):
            for key, addresses in predicted.alias_addresses.items():
                zone.passing_addresses.setdefault(key, set()).add(addresses)

    def _awaits_retry(self) -> bool:
        """Return whether a RecordSet that the provider has refused is now due, which it learns only at its next attempt."""
        refused = {str(each) for each in self.main.tenancy.claims if each.is_refused}
        if not refused:
            return False
        return any(str(each) in refused for each in self._predict().main.tenancy.published)

    def _check_holders(self) -> None:
        if self.holders.is_started and (broken := self.holders.review(self._predict())):
            raise BrokenPromiseError(broken)

    def _check_serials(self, before: dict[Zone, Content]) -> None:
        """A secondary transfers a zone only if its serial has advanced (RFC 1982)."""
        last_serials = self._serials
        self._serials = {each: self.seen.serial(each) for each in self.model.zones if each.provider == HOSTED}
        for zone, last in last_serials.items():
            advance = (self._serials[zone] - last) % 2**32
            is_missed_change = advance == 0 and zone.content != before[zone]
            if advance >= 2**31 or is_missed_change:
                raise BrokenPromiseError(f"serial_advances: that of {zone} went from {last} to {self._serials[zone]}")

    def _first_difference(self) -> str | None:
        return next(self.seen.differences(self._predict()), None)

    def _predict(self) -> Model:
        # The model adopts choices of the product, so it must not advance while that is still at work.
        trial = deepcopy(self.model)
        trial.advance(self.seen)
        return trial


def _pointer_keys(addresses: Iterable[tuple[object, str]]) -> set[Key]:
    return {(address.removeprefix(ADDRESS_PREFIX), "PTR") for _, address in addresses}


@dataclass(frozen=True, slots=True)
class Step:
    """One kind of step. One that `tolerates_faults` sometimes meets one.

    Attributes:
        weight: Its relative frequency.
        in_use: Its relative frequency in a zone that is in use.
        contested: Its relative frequency where namespaces compete for hostnames.
    """

    take: Callable[[Run, Dice], None]
    weight: float
    in_use: float
    contested: float
    tolerates_faults: bool

    def weight_in(self, installation: Installation) -> float:
        if installation.is_contested:
            return self.contested
        return self.in_use if installation.is_in_use else self.weight


STEPS: Final[dict[str, Step]] = {}
type StepFunction = Callable[[Run, Dice], None]


def step(
    weight: float = 0, *, in_use: float = 0, contested: float = 0, tolerates_faults: bool = False
) -> Callable[[StepFunction], StepFunction]:
    """Register a kind of step. It raises NoCandidateError, before it changes anything, if it does not apply."""

    def register(take: StepFunction) -> StepFunction:
        STEPS[take.__name__] = Step(take, weight, in_use, contested, tolerates_faults)
        return take

    return register


def require(condition: object, dice: Dice) -> None:
    """Raise NoCandidateError unless the installation has what a step needs."""
    dice.pick("requirement", [True] if condition else [])
