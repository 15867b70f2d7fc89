"""Background calls to conversion webhooks, with an in-memory result cache.

Each webhook has its own work queue and processes owners in round-robin batches, so a slow webhook or a large zone
does not delay others.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from types import TracebackType
from typing import Final, Protocol

from controllers.api.condition import ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.meta import ProviderRef
from controllers.api.provider import ConversionWebhook, Provider
from controllers.api.zone_class import ZoneClass
from controllers.core.providercontract.compiler import ClaimKind, claim_variables
from controllers.core.providercontract.contract import Contract, ContractCache, UnresolvedVersion
from controllers.core.providercontract.conversion import (
    ConversionFailed,
    ConversionKey,
    ConversionOutcome,
    ConversionRequest,
    ConversionUnavailable,
    Converted,
    get_validated_result,
    plan_conversion,
)
from controllers.core.providercontract.field import format_errors
from controllers.runtime.controller import Controller, Requeue
from lib.base import system
from lib.base.field import Field, FieldError
from lib.base.ratelimit import Backoff
from lib.kube.objects import ObjectKey

WORKERS_PER_WEBHOOK: Final = 4
"""Number of owners whose requests are sent to one webhook concurrently."""
BATCH_SIZE: Final = 8
"""Number of concurrent requests for one owner."""
RETRY_BACKOFF: Final = Backoff(first_s=0.5, base_s=1.0, cap_s=60.0)
RECHECK_BACKOFF: Final = Backoff(first_s=600.0, base_s=600.0, cap_s=600.0)
"""Permanent failures are retried too, because a webhook can be fixed without any object changing."""


class Converter(Protocol):
    """A conversion webhook client, used as an async context manager."""

    async def __aenter__(self) -> object: ...

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None: ...

    async def convert(self, request: ConversionRequest) -> ConversionOutcome:
        """Send one request and return its outcome."""


@dataclass(slots=True)
class _WebhookState:
    """The work queue and backoff state of one webhook. No request is sent before `resume_s`."""

    webhook: ConversionWebhook
    controller: Controller[ObjectKey]
    last_failure: ConversionUnavailable | None = None
    failures: int = 0
    resume_s: float = 0.0

    def record(self, outcomes: Sequence[ConversionOutcome], now: float) -> None:
        """Back off if no request in the batch reached the webhook; otherwise reset the backoff."""
        unreachable = [
            outcome for outcome in outcomes if isinstance(outcome, ConversionUnavailable) and not outcome.reachable
        ]
        if len(unreachable) < len(outcomes):
            self.reset_backoff()
            return
        self.failures += 1
        self.last_failure = unreachable[-1]
        self.resume_s = now + RETRY_BACKOFF.delay_s(self.failures)

    def reset_backoff(self) -> None:
        self.last_failure, self.failures, self.resume_s = None, 0, 0.0


@dataclass(slots=True)
class _QueuedConversion:
    """A request and its latest outcome, which may come from an earlier generation of the Provider."""

    request: ConversionRequest
    webhook_state: _WebhookState
    outcome: ConversionOutcome | None = None
    failures: int = 0
    due_s: float = 0.0
    done: bool = False

    def record(self, outcome: ConversionOutcome, now: float) -> bool:
        """Store an outcome, schedule any retry, and return whether the outcome changed."""
        changed = outcome != self.outcome
        if changed:
            self.outcome = outcome
        self.done = isinstance(outcome, Converted)
        if isinstance(outcome, ConversionFailed):
            self.due_s = now + RECHECK_BACKOFF.delay_s(0)
        elif isinstance(outcome, ConversionUnavailable):
            self.due_s = now + RETRY_BACKOFF.delay_s(self.failures)
            self.failures += 1
        return changed


@dataclass(slots=True)
class ConversionQueue:
    """Conversion requests grouped by owner (a Zone or ZoneClass). `notify` is called when an owner's results change."""

    client: Converter
    notify: Callable[[ObjectKey], None]
    clock: Callable[[], float] = system.monotonic
    _entries: dict[ObjectKey, dict[str, _QueuedConversion]] = field(default_factory=dict)
    _webhooks: dict[tuple[str, str, int, str], _WebhookState] = field(default_factory=dict)
    _new_webhooks: asyncio.Queue[_WebhookState] = field(default_factory=asyncio.Queue)

    def submit(self, owner: ObjectKey, requests: Iterable[ConversionRequest]) -> dict[ConversionKey, ConversionOutcome]:
        """Replace the owner's requests and return the results that are already available."""
        before = self._entries.pop(owner, {})
        entries: dict[str, _QueuedConversion] = {}
        for request in requests:
            entry = before.get(request.key.object_id)
            if entry is None or entry.request.key != request.key:
                entry = self._create_entry(request, entry)
                entry.webhook_state.controller.enqueue(owner)
            entries[request.key.object_id] = entry
        if entries:
            self._entries[owner] = entries
        return {value.request.key: value.outcome for value in entries.values() if value.outcome is not None}

    def forget(self, owner: ObjectKey) -> None:
        """Drop an owner's requests and results."""
        self._entries.pop(owner, None)

    async def run(self) -> None:
        """Process requests until cancelled."""
        async with self.client, asyncio.TaskGroup() as tasks:
            while True:
                state = await self._new_webhooks.get()
                tasks.create_task(state.controller.run())

    def _create_entry(self, request: ConversionRequest, previous: _QueuedConversion | None) -> _QueuedConversion:
        same_input = previous is not None and previous.request.input_key == request.input_key
        return _QueuedConversion(
            request, self._get_webhook_state(request.webhook), previous.outcome if previous and same_input else None
        )

    def _get_webhook_state(self, webhook: ConversionWebhook) -> _WebhookState:
        service = webhook.client_config.service
        address = (service.namespace, service.name, service.port, service.path)
        state = self._webhooks.get(address)
        if state is None:
            controller = Controller(
                f"conversion {service.namespace}/{service.name}",
                partial(self._process_batch, address),
                workers=WORKERS_PER_WEBHOOK,
            )
            state = self._webhooks[address] = _WebhookState(webhook, controller)
            self._new_webhooks.put_nowait(state)
        elif state.webhook != webhook:  # the new configuration may have fixed the failure
            state.webhook = webhook
            state.reset_backoff()
        return state

    async def _process_batch(self, address: tuple[str, str, int, str], owner: ObjectKey) -> Requeue | None:
        """Send one batch of an owner's requests. A failing webhook gets a single request after its backoff."""
        state, now = self._webhooks[address], self.clock()
        due = [item for item in self._pending_entries(owner, state) if item.due_s <= now]
        changed = False
        if due and now >= state.resume_s:
            due.sort(key=lambda item: item.failures)
            batch = due[:1] if state.last_failure is not None else due[:BATCH_SIZE]
            outcomes = await asyncio.gather(*(self.client.convert(item.request) for item in batch))
            now = self.clock()
            state.record(outcomes, now)
            changes = [item.record(outcome, now) for item, outcome in zip(batch, outcomes, strict=True)]
            changed = any(changes)
        remaining = self._pending_entries(owner, state)
        if state.last_failure is not None:
            for item in remaining:
                if item.due_s <= now and item.outcome != state.last_failure:
                    item.outcome, changed = state.last_failure, True
        if changed:
            self.notify(owner)
        return (
            Requeue(max(0.0, min(max(item.due_s, state.resume_s) for item in remaining) - now)) if remaining else None
        )

    def _pending_entries(self, owner: ObjectKey, state: _WebhookState) -> list[_QueuedConversion]:
        return [
            value for value in self._entries.get(owner, {}).values() if value.webhook_state is state and not value.done
        ]


CONVERSION_PENDING: Final = condition_unknown(
    Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED, "Waiting for the conversion of the parameters to the storage version."
)
"""The result while the webhook has not responded. Callers should leave the status unchanged."""

type ConvertedClass = ZoneClass | ConditionResult
type ClassConversionPlan = ConditionResult | Converted | ConversionFailed | ConversionRequest


@dataclass(slots=True)
class _CachedClass:
    """The conversion state for one revision of a ZoneClass and its Provider."""

    zone_class: ZoneClass
    provider: Provider
    plan: ClassConversionPlan
    outcome: ConversionOutcome | None = None
    converted: ConvertedClass | None = None


@dataclass(slots=True)
class ZoneClassConverter:
    """A converter of ZoneClass parameters to `provider_ref`, the version that a provider's controllers implement.

    The queue's `notify` callback must requeue the ZoneClass.
    """

    queue: ConversionQueue
    provider_ref: ProviderRef
    contracts: ContractCache = field(default_factory=ContractCache)
    _cache: dict[ObjectKey, _CachedClass] = field(default_factory=dict)

    def get(self, zone_class: ZoneClass, provider: Provider | None) -> ConvertedClass:
        """Return the ZoneClass with converted parameters, or the condition that explains why it is unavailable.

        If the Provider or its storage version differs from `provider_ref`, the ZoneClass is returned unchanged
        for the controller to reject.
        """
        ref = zone_class.spec.provider
        if provider is None or ref.name != self.provider_ref.name or ref.version == self.provider_ref.version:
            return zone_class
        storage = self.contracts.storage(provider, ref.name)
        if isinstance(storage, UnresolvedVersion):
            return condition_unknown(Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED, f"{storage.message}.")
        if storage.version.name != self.provider_ref.version:
            return zone_class
        served = self.contracts.resolve(provider, ref)
        if isinstance(served, UnresolvedVersion):
            return condition_false(Reason.INVALID_PROVIDER, f"{served.message}.")
        return self._convert(zone_class, provider, served, storage)

    def forget(self, key: ObjectKey) -> None:
        """Drop the cached state of a deleted ZoneClass."""
        self._cache.pop(key, None)
        self.queue.forget(key)

    def _convert(
        self, zone_class: ZoneClass, provider: Provider, served: Contract, storage: Contract
    ) -> ConvertedClass:
        cached = self._cache.get(zone_class.key)
        if cached is None or cached.zone_class is not zone_class or cached.provider is not provider:
            cached = _CachedClass(zone_class, provider, _plan_class_conversion(zone_class, provider, served, storage))
            self._cache[zone_class.key] = cached
        plan = cached.plan
        if not isinstance(plan, ConversionRequest):
            self.queue.forget(zone_class.key)
            cached.converted = cached.converted or self._apply_outcome(zone_class, served, plan)
            return cached.converted
        conversion_results = self.queue.submit(zone_class.key, [plan])
        outcome = conversion_results.get(plan.key)
        if cached.converted is None or outcome is not cached.outcome:
            cached.outcome = outcome
            cached.converted = self._apply_outcome(
                zone_class, served, get_validated_result(plan, conversion_results, storage)
            )
        return cached.converted

    def _apply_outcome(
        self, zone_class: ZoneClass, served: Contract, outcome: ConversionOutcome | ConditionResult | None
    ) -> ConvertedClass:
        prefix = f"The conversion of the parameters from {served.version.name} to {self.provider_ref.version}"
        match outcome:
            case None:
                return CONVERSION_PENDING
            case ConditionResult():
                return outcome
            case ConversionFailed():
                return condition_false(Reason.INVALID_PARAMETERS, f"{prefix} failed: {outcome.message}.")
            case Converted():
                spec = {"provider": self.provider_ref, "parameters": outcome.payloads.get("parameters")}
                return replace(zone_class, spec=zone_class.spec.model_copy(update=spec))
        return condition_unknown(
            Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED, f"{prefix} is not available: {outcome.message}."
        )


def _plan_class_conversion(
    zone_class: ZoneClass, provider: Provider, served: Contract, storage: Contract
) -> ClassConversionPlan:
    parameters = {"parameters": zone_class.spec.parameters or {}}
    errors = list(_validate_class(zone_class, served))
    if errors:
        return condition_false(Reason.INVALID_PARAMETERS, f"{format_errors(errors)}.")
    plan = plan_conversion(ClaimKind.ZONE_CLASS, parameters, served, storage)
    if isinstance(plan, Converted | ConversionFailed):
        return plan
    meta = zone_class.meta
    return ConversionRequest(
        key=ConversionKey(meta.uid, meta.generation, provider.meta.uid, provider.meta.generation),
        webhook=plan,
        target=ClaimKind.ZONE_CLASS,
        provider=served.provider,
        from_version=served.version.name,
        to_version=storage.version.name,
        payload=parameters,
        context={},
    )


def _validate_class(zone_class: ZoneClass, served: Contract) -> Iterator[FieldError]:
    spec, meta = zone_class.spec.dump(), zone_class.meta
    yield from served.validate_payload(ClaimKind.ZONE_CLASS, "parameters", Field("spec", spec), required=True)
    if (rule_set := served.rule_set(ClaimKind.ZONE_CLASS)) is not None:
        metadata = {"name": meta.name, "namespace": meta.namespace, "labels": dict(meta.labels)}
        values = rule_set.bind(claim_variables({"metadata": metadata, "spec": spec}))
        if isinstance(values, FieldError):
            yield values
        else:
            evaluation = rule_set.evaluate(values)
            yield from (*evaluation.errors, *evaluation.failures)
