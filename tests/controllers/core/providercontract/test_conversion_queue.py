"""Tests for caching, fairness and backoff in ConversionQueue."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from itertools import pairwise
from types import TracebackType

from controllers.api.provider import ConversionWebhook
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.conversion import (
    ConversionFailed,
    ConversionKey,
    ConversionOutcome,
    ConversionRequest,
    ConversionUnavailable,
    Converted,
)
from controllers.core.providercontract.conversion_queue import BATCH_SIZE, WORKERS_PER_WEBHOOK, ConversionQueue
from lib.kube.objects import ObjectKey
from tests.lib.kube.virtual_loop import eventually

ZONE, OTHER = ObjectKey("team", "example"), ObjectKey("team", "other")
DOWN = ConversionUnavailable("connection refused")
CALL_S = 0.01

type Answer = Callable[[ConversionRequest], ConversionOutcome]


def done(request: ConversionRequest) -> ConversionOutcome:
    return Converted(request.payload)


class Webhook:
    """A fake webhook client. `calls` records the object ID and loop time of each request."""

    def __init__(self, answer: Answer = done, call_s: float = CALL_S) -> None:
        self.answer = answer
        self.call_s = call_s
        self.calls: list[tuple[str, float]] = []
        self.running = 0
        self.max_concurrency = 0

    @property
    def object_ids(self) -> list[str]:
        return [subject for subject, _ in self.calls]

    async def __aenter__(self) -> Webhook:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self.running == 0

    async def convert(self, request: ConversionRequest) -> ConversionOutcome:
        self.calls.append((request.key.object_id, asyncio.get_running_loop().time()))
        self.running += 1
        self.max_concurrency = max(self.max_concurrency, self.running)
        try:
            await asyncio.sleep(self.call_s)
            return self.answer(request)
        finally:
            self.running -= 1


class Harness:
    """A queue with one fake webhook. `notified` records the owners passed to the callback."""

    def __init__(self, webhook: Webhook) -> None:
        self.webhook = webhook
        self.notified: list[ObjectKey] = []
        self.queue = ConversionQueue(webhook, self.notified.append, asyncio.get_running_loop().time)

    async def wait_for_results(
        self, owner: ObjectKey, requests: list[ConversionRequest]
    ) -> dict[ConversionKey, ConversionOutcome]:
        """Wait until every request has an outcome."""
        await eventually(lambda: len(self.queue.submit(owner, requests)) == len(requests))
        return self.queue.submit(owner, requests)


@asynccontextmanager
async def running_queue(answer: Answer = done, call_s: float = CALL_S) -> AsyncIterator[Harness]:
    opened = Harness(Webhook(answer, call_s))
    running = asyncio.create_task(opened.queue.run())
    yield opened
    running.cancel()
    await asyncio.wait([running])


def make_request(
    subject: str, generation: int = 1, *, provider: int = 1, service: str = "convert", ca_bundle: str = "one"
) -> ConversionRequest:
    config = {"service": {"namespace": "dns-system", "name": service}, "caBundle": ca_bundle}
    return ConversionRequest(
        key=ConversionKey(subject, generation, "provider", provider),
        webhook=ConversionWebhook.model_validate({"clientConfig": config}),
        target=ClaimKind.RECORD_SET,
        provider="edge.example.com",
        from_version="v1",
        to_version="v2",
        payload={"options": {"subject": subject, "generation": generation}},
        context={},
    )


async def test_successful_conversion_is_cached() -> None:
    async with running_queue() as harness:
        requests = [make_request("a"), make_request("b")]
        assert harness.queue.submit(ZONE, requests) == {}
        answers = await harness.wait_for_results(ZONE, requests)
        assert answers == {each.key: Converted(each.payload) for each in requests}
        assert set(harness.notified) == {ZONE}
        await asyncio.sleep(3600)
        assert harness.queue.submit(ZONE, requests) == answers
        assert sorted(harness.webhook.object_ids) == ["a", "b"]


async def test_new_generation_is_converted_again() -> None:
    async with running_queue() as harness:
        await harness.wait_for_results(ZONE, [make_request("a")])
        assert harness.queue.submit(ZONE, [make_request("a", 2)]) == {}
        answers = await harness.wait_for_results(ZONE, [make_request("a", 2)])
        assert answers == {make_request("a", 2).key: Converted({"options": {"subject": "a", "generation": 2}})}


async def test_previous_result_is_used_while_reconverting_after_a_provider_change() -> None:
    async with running_queue() as harness:
        previous = await harness.wait_for_results(ZONE, [make_request("a")])
        harness.webhook.answer = lambda request: ConversionFailed("no longer")
        again = make_request("a", provider=2)
        assert list(harness.queue.submit(ZONE, [again]).values()) == list(previous.values())
        await eventually(lambda: harness.queue.submit(ZONE, [again]) == {again.key: ConversionFailed("no longer")})


async def test_dropped_request_is_evicted_from_the_cache() -> None:
    async with running_queue() as harness:
        await harness.wait_for_results(ZONE, [make_request("a")])
        assert harness.queue.submit(ZONE, []) == {}
        assert harness.queue.submit(ZONE, [make_request("a")]) == {}
        await harness.wait_for_results(ZONE, [make_request("a")])
        harness.queue.forget(ZONE)
        await harness.wait_for_results(ZONE, [make_request("a")])
        assert harness.webhook.object_ids == ["a", "a", "a"]


async def test_result_is_discarded_when_its_request_was_dropped_in_flight() -> None:
    async with running_queue() as harness:
        harness.queue.submit(ZONE, [make_request("a")])
        await eventually(lambda: harness.webhook.running)
        harness.queue.submit(ZONE, [])
        await asyncio.sleep(1)
        assert harness.queue.submit(ZONE, []) == {}


async def test_concurrency_per_webhook_is_limited() -> None:
    async with running_queue() as harness:
        owners = [ObjectKey("team", f"zone-{number}") for number in range(10)]
        requests = {owner: [make_request(f"{owner}-{number}") for number in range(50)] for owner in owners}
        for owner in owners:
            harness.queue.submit(owner, requests[owner])
        for owner in owners:
            await harness.wait_for_results(owner, requests[owner])
        assert harness.webhook.max_concurrency == WORKERS_PER_WEBHOOK * BATCH_SIZE
        assert len(harness.webhook.calls) == 500


async def test_large_zone_does_not_starve_a_small_one() -> None:
    async with running_queue() as harness:
        large = [make_request(f"large-{number}") for number in range(1000)]
        harness.queue.submit(ZONE, large)
        await eventually(lambda: harness.webhook.running)
        await harness.wait_for_results(OTHER, [make_request("small")])
        assert len(harness.webhook.calls) < 10 * BATCH_SIZE


async def test_slow_webhook_does_not_block_other_webhooks() -> None:
    async with running_queue(call_s=30.0) as harness:
        for number in range(20):
            harness.queue.submit(ObjectKey("slow", f"{number}"), [make_request(f"slow-{number}")])
        await eventually(lambda: harness.webhook.running == WORKERS_PER_WEBHOOK)
        harness.webhook.call_s = CALL_S
        before = asyncio.get_running_loop().time()
        await harness.wait_for_results(OTHER, [make_request("quick", service="other")])
        assert asyncio.get_running_loop().time() - before < 5


async def test_outage_fails_all_requests_and_retries_one_with_backoff() -> None:
    async with running_queue(lambda _: DOWN) as harness:
        requests = [make_request(f"a-{number}") for number in range(500)]
        answers = await harness.wait_for_results(ZONE, requests)
        assert set(answers.values()) == {DOWN}
        assert len(harness.webhook.calls) == BATCH_SIZE

        start = asyncio.get_running_loop().time()
        await asyncio.sleep(3600)
        tries = [moment - start for _, moment in harness.webhook.calls[BATCH_SIZE:]]
        assert 55 < len(tries) < 140
        assert all(30 <= later - earlier <= 61 for earlier, later in pairwise(tries[10:]))
        assert harness.webhook.max_concurrency == BATCH_SIZE

        harness.webhook.answer = done
        harness.notified.clear()
        await eventually(lambda: DOWN not in harness.queue.submit(ZONE, requests).values())
        assert ZONE in harness.notified


async def test_new_request_fails_fast_during_an_outage() -> None:
    async with running_queue(lambda _: DOWN) as harness:
        await harness.wait_for_results(ZONE, [make_request("a")])
        calls = len(harness.webhook.calls)
        assert await harness.wait_for_results(OTHER, [make_request("b")]) == {make_request("b").key: DOWN}
        assert len(harness.webhook.calls) == calls


async def test_failing_request_does_not_block_others() -> None:
    poison = make_request("poison")
    async with running_queue(lambda request: DOWN if request.key == poison.key else done(request)) as harness:
        requests = [poison, *(make_request(f"a-{number}") for number in range(40))]
        harness.queue.submit(ZONE, requests)
        await eventually(
            lambda: sum(isinstance(each, Converted) for each in harness.queue.submit(ZONE, requests).values()) == 40
        )
        assert harness.queue.submit(ZONE, requests)[poison.key] == DOWN


async def test_retryable_failure_retries_only_that_request() -> None:
    later = make_request("later")
    rejection = ConversionUnavailable("the webhook returned Busy", reachable=True)
    async with running_queue(lambda request: rejection if request.key == later.key else done(request)) as harness:
        requests = [later, make_request("a")]
        answers = await harness.wait_for_results(ZONE, requests)
        assert answers[later.key] == rejection
        await asyncio.sleep(60)
        assert harness.webhook.object_ids.count("a") == 1
        assert harness.webhook.object_ids.count("later") >= 4
        harness.webhook.answer = done
        await eventually(lambda: isinstance(harness.queue.submit(ZONE, requests)[later.key], Converted))


async def test_repeated_failure_does_not_notify_again() -> None:
    async with running_queue(lambda _: DOWN) as harness:
        await harness.wait_for_results(ZONE, [make_request("a")])
        harness.notified.clear()
        await asyncio.sleep(600)
        assert harness.notified == []
        assert len(harness.webhook.calls) > 5


async def test_permanent_failure_is_retried_after_several_minutes() -> None:
    async with running_queue(lambda _: ConversionFailed("no")) as harness:
        requests = [make_request("a")]
        await harness.wait_for_results(ZONE, requests)
        await asyncio.sleep(290)
        assert len(harness.webhook.calls) == 1
        harness.webhook.answer = done
        await eventually(
            lambda: harness.queue.submit(ZONE, requests) == {requests[0].key: Converted(requests[0].payload)}, 700
        )


async def test_changed_webhook_configuration_resets_backoff() -> None:
    async with running_queue(lambda _: DOWN) as harness:
        await harness.wait_for_results(ZONE, [make_request("a")])
        await asyncio.sleep(900)
        harness.webhook.answer = done
        fixed = make_request("a", provider=2, ca_bundle="two")
        start = asyncio.get_running_loop().time()
        harness.queue.submit(ZONE, [fixed])
        await eventually(lambda: harness.queue.submit(ZONE, [fixed]) == {fixed.key: Converted(fixed.payload)})
        assert asyncio.get_running_loop().time() - start < 1
