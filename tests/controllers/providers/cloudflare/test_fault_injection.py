"""Property tests that random edits, faults and crashes converge without modifying unowned records."""

import asyncio
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from controllers.api.group import RECORD_SETS
from lib.kube.errors import Conflict, NotFound
from tests.controllers.providers.cloudflare.fake.errors import Call, FaultKind
from tests.controllers.providers.cloudflare.harness import DOMAIN, INTERVALS, TEAM, Harness, a, cname, txt
from tests.effort import effort
from tests.support.objects import Object
from tools.polling import wait_until

OWNERS = ("www", "mail", "@")
LIMIT_S = 30.0


@dataclass(frozen=True)
class Step:
    verb: str
    owner: str = "www"
    kind: str = "A"
    values: tuple[int, ...] = (1,)
    fault: FaultKind = FaultKind.SERVER_ERROR
    where: str = "batch"
    times: int = 1


def claim_name(kind: str, owner: str) -> str:
    return f"{kind.lower()}-{owner.replace('@', 'apex')}"


def claim(step: Step) -> Object:
    name = claim_name(step.kind, step.owner)
    match step.kind:
        case "A":
            return a(step.owner, *(f"192.0.2.{each}" for each in step.values), name=name)
        case "TXT":
            return txt(step.owner, *(f"text {each}" for each in step.values), name=name)
    return cname(step.owner, f"target{step.values[0]}.example.net", name=name)


KINDS = st.sampled_from(["A", "A", "TXT", "CNAME"])
VALUES = st.lists(st.integers(1, 4), min_size=1, max_size=3, unique=True).map(tuple)
STEPS = st.one_of(
    st.builds(Step, st.just("apply"), st.sampled_from(OWNERS), KINDS, VALUES),
    st.builds(Step, st.just("apply"), st.sampled_from(OWNERS), KINDS, VALUES),
    st.builds(Step, st.just("delete"), st.sampled_from(OWNERS), KINDS),
    st.builds(
        Step,
        st.just("fault"),
        fault=st.sampled_from(list(FaultKind)),
        where=st.sampled_from(["batch", "batch", "list", "zones", "any"]),
        times=st.integers(1, 3),
    ),
    st.builds(Step, st.just("foreign"), st.sampled_from([*OWNERS, "theirs"]), st.sampled_from(["A", "TXT"])),
    st.builds(Step, st.just("drift"), times=st.integers(0, 5)),
    st.just(Step("restart")),
    st.just(Step("crash")),
    st.just(Step("pause")),
)


def call_filter(where: str) -> Any:
    def choose(call: Call) -> bool:
        match where:
            case "batch":
                return call.path.endswith("/batch")
            case "list":
                return call.path.endswith("/dns_records")
            case "zones":
                return call.path.startswith("/zones") and not call.path.endswith(("/batch", "/dns_records"))
        return True

    return choose


class Run:
    """One run of a schedule. `foreign` holds the original content of unowned records."""

    def __init__(self, env: Harness) -> None:
        self.env = env
        self.foreign: dict[str, Object] = {}

    async def play(self, steps: Sequence[Step]) -> None:
        await self.env.set_up()
        for step in steps:
            await self._do(step)
        self.env.cloudflare.faults.clear()
        await self.env.wait_until(lambda: self.env.has_reason(self.env.zone, "Programmed", "True", "Programmed"))
        await self.env.request_reconcile()  # out-of-band changes do not trigger a reconcile
        await wait_until(self._converged, "convergence", LIMIT_S)
        await self.env.wait_until_idle()
        writes = len(self.env.cloudflare.writes)
        await self.env.request_reconcile()
        assert len(self.env.cloudflare.writes) == writes
        assert await self._converged()
        self._assert_others_untouched()

    async def _do(self, step: Step) -> None:
        env = self.env
        match step.verb:
            case "apply":
                with suppress(Conflict):  # the RecordSet is terminating
                    await env.apply(claim(step))
            case "delete":
                with suppress(NotFound):
                    await env.delete(RECORD_SETS, claim_name(step.kind, step.owner))
            case "fault":
                env.cloudflare.fail(step.fault, call_filter(step.where), times=step.times)
            case "foreign":
                self._add_foreign(step)
            case "drift":
                self._drift(step)
            case "restart":
                await env.stop_manager()
                await env.start_manager()
            case "crash":
                await self._crash_at_the_next_write()
            case "pause":
                await asyncio.sleep(0.05)

    def _drift(self, step: Step) -> None:
        """Modify a record whose ID is already in a RecordSet's status."""
        listed = [self.env.record_ids(each.meta.name) for _, each in self.env.record_sets.items()]
        managed = {each for ids in listed for each in ids}
        found = [each for zone in self.env.cloudflare.state.records.values() for each in zone.values()]
        own = [each for each in found if each["id"] in managed]
        if own:
            own[step.times % len(own)]["ttl"] = 3600

    def _add_foreign(self, step: Step) -> None:
        state = self.env.cloudflare.state
        for zone_id, records in state.records.items():
            name = DOMAIN if step.owner == "@" else f"{step.owner}.{DOMAIN}"
            content = "198.51.100.1" if step.kind == "A" else '"theirs"'
            existing = [each for each in records.values() if each["name"] == name]
            if any(each["type"] == "CNAME" for each in existing) and step.kind == "A":
                return
            if any(each["content"] == content for each in existing):
                return
            found = state.add_record(zone_id, type=step.kind, name=name, content=content, ttl=300)
            self.foreign[found] = dict(records[found])

    async def _crash_at_the_next_write(self) -> None:
        """Restart the manager during its next write, if one happens soon."""
        write_started = asyncio.Event()
        self.env.cloudflare.before_write = lambda _: write_started.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(0.2):
                await write_started.wait()
        self.env.cloudflare.before_write = lambda _: None
        await self.env.stop_manager()
        await self.env.start_manager()

    async def _converged(self) -> bool:
        """Return whether every RecordSet is in sync or has a real conflict, and no records have leaked."""
        env = self.env
        listing = await env.client.list(RECORD_SETS, namespace=TEAM)
        claims = [obj for obj in listing.items if "deletionTimestamp" not in obj["metadata"]]
        blockers = [f"RecordSet {TEAM}/{obj['metadata']['name']} blocks" for obj in claims if self._has_conflict(obj)]
        expected: set[str] = set()
        for obj in listing.items:
            data = (obj.get("status", {}).get("provider") or {}).get("data", {})
            ids = {each["id"] for each in data.get("records", ())}
            is_held = any(each in str(obj.get("status")) for each in blockers)
            if not is_held and (obj not in claims or not self._is_reconciled(obj, ids)):
                return False
            expected |= ids
        return {each["id"] for each in env.records()} == expected | self.foreign.keys()

    def _is_reconciled(self, obj: Object, ids: set[str]) -> bool:
        conditions = {
            each["type"]: (each["status"], each["reason"])
            for each in obj.get("status", {}).get("conditions", ())
            if each["observedGeneration"] == obj["metadata"]["generation"]
        }
        if conditions.get("Accepted") == ("False", "RecordSetConflict"):
            return True
        if conditions.get("Programmed") == ("False", "ProviderConflict"):
            return self._has_conflict(obj)
        return conditions.get("Programmed") == ("True", "Programmed") and self._records_match(obj, ids)

    def _has_conflict(self, obj: Object) -> bool:
        name = DOMAIN if obj["spec"]["name"] == "@" else f"{obj['spec']['name']}.{DOMAIN}"
        types = {each["type"] for each in self.foreign.values() if each["name"] == name}
        return obj["spec"]["type"] in types or (obj["spec"]["type"] == "CNAME" and "A" in types)

    def _records_match(self, obj: Object, ids: set[str]) -> bool:
        spec = obj["spec"]
        records = [each for each in self.env.records() if each["id"] in ids]
        body = spec[spec["type"].lower()]
        desired = body.get("addresses") or [f'"{each}"' for each in body.get("values", ())] or [body["target"]]
        return (
            len(records) == len(ids)
            and sorted(each["content"] for each in records) == sorted(desired)
            and {(each["type"], each["ttl"]) for each in records} == {(spec["type"], spec["ttl"])}
        )

    def _assert_others_untouched(self) -> None:
        now = {each["id"]: each for each in self.env.records()}
        assert {key: now.get(key) for key in self.foreign} == self.foreign


QUICK = replace(INTERVALS, credential_retry_s=0.3)
"""Shortens the token recheck interval, because a fault may hit the token check."""


async def play(steps: Sequence[Step]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with Harness(Path(folder), intervals=QUICK) as env:
            await Run(env).play(steps)


SCHEDULES = st.lists(STEPS, min_size=3, max_size=14)
SETTINGS: dict[str, Any] = {
    "deadline": None,
    "suppress_health_check": [HealthCheck.too_slow],
    "print_blob": True,
    "phases": (Phase.explicit, Phase.reuse, Phase.generate),  # runs are too slow to shrink
}


@pytest.mark.slow
@pytest.mark.timeout(3600)
@settings(max_examples=effort(20, full=300), **SETTINGS)
@given(steps=SCHEDULES)
def test_many_random_fault_schedules_converge(steps: list[Step]) -> None:
    asyncio.run(play(steps))
