"""The live check of an identity: whether its credential works, and whose it is.

Owns the translation of failures into the identity's own reasons. Tells shapes and steps, never a credential, an ARN or an account.

The Route53Identity controller: says of each identity whether it is accepted as it is written, and whether its credential works.

Owns `Route53Identity.status` and the events of its conditions.
"""

from __future__ import annotations

import asyncio
from concurrent.futures import Executor
from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from controllers.api.condition import (
    Condition,
    ConditionStatus,
    changed_conditions,
    merge_conditions,
    summarize_condition,
)
from controllers.providers.route53.config import Intervals, Route53Config
from controllers.providers.route53.errors import (
    AccessDeniedError,
    AssumeRoleError,
    CredentialUnavailableError,
    Route53Error,
    ServiceUnavailableError,
)
from controllers.providers.route53.identity.resource import (
    ACCEPTED_TYPE,
    ROUTE53_IDENTITIES,
    IdentityReason,
    Route53Identity,
    Route53IdentityStatus,
)
from controllers.providers.route53.session import CredentialChain, SessionCache, is_region
from controllers.providers.route53.webhook import IdentityFieldError, format_identity_errors, validate_identity
from controllers.providers.shared.api import READY
from controllers.providers.shared.context import ProviderContext
from controllers.runtime.controller import Requeue
from controllers.runtime.recorder import EventType
from kube.errors import NotFound
from kube.informer import Informer
from kube.objects import ObjectKey, ObjectReference
from kube.ratelimit import Backoff
from kube.timestamp import format_time

READY_MESSAGE: Final = "The credential works and belongs to spec.accountID."
ACCOUNT_MISMATCH_MESSAGE: Final = (
    "The credential belongs to the account in status.accountID, which is not spec.accountID."
)


@dataclass(frozen=True, slots=True)
class CheckResult:
    """What a check found out; `account` is the one that STS named, None when it named none.

    `passes` says whether the same check may end otherwise later on without anybody changing anything.
    """

    reason: IdentityReason
    message: str
    account: str | None = None
    retryable: bool = True
    retry_after_s: float | None = None

    @property
    def ready(self) -> bool:
        return self.reason is IdentityReason.READY


async def check_identity(chain: CredentialChain, sessions: SessionCache, executor: Executor) -> CheckResult:
    """Open the chain and ask STS whose credential its last one is; never raises Failure."""
    try:
        account = await asyncio.get_running_loop().run_in_executor(executor, sessions.get_caller_account, chain)
    except Route53Error as failure:
        return _result_from_error(failure)
    if account != chain.spec.account_id:
        return CheckResult(IdentityReason.ACCOUNT_MISMATCH, ACCOUNT_MISMATCH_MESSAGE, account, retryable=False)
    return CheckResult(IdentityReason.READY, READY_MESSAGE, account)


def _result_from_error(failure: Route53Error) -> CheckResult:
    match failure:
        case CredentialUnavailableError():
            return CheckResult(IdentityReason.CREDENTIAL_UNAVAILABLE, failure.message)
        case AssumeRoleError():
            return CheckResult(IdentityReason.ASSUME_ROLE_FAILED, failure.message)
        case AccessDeniedError():
            return CheckResult(IdentityReason.PROVIDER_ACCESS_DENIED, "STS refuses the credential.")
        case ServiceUnavailableError():
            return CheckResult(
                IdentityReason.PROVIDER_UNAVAILABLE, failure.message, retry_after_s=failure.retry_after_s
            )
    return CheckResult(IdentityReason.RECONCILE_ERROR, failure.message)


MIN_REQUEUE_S: Final = 0.05
MAX_TOLERATED_FAILURES: Final = 2


@dataclass(slots=True)
class _CachedCheck:
    """The last check of one state of an identity; `due` is the moment of the next one, None for none.

    `at` and `next_at` are both as times of day.
    """

    generation: int
    result: CheckResult
    due: float | None
    failures: int
    last_check_time: str
    next_check_time: str | None


class IdentityReconciler:
    """Reconciles one identity by key."""

    def __init__(
        self,
        context: ProviderContext,
        identities: Informer[Route53Identity],
        config: Route53Config,
        sessions: SessionCache,
        executor: Executor,
    ) -> None:
        self._context = context
        self._identities = identities
        self._config = config
        self._sessions = sessions
        self._executor = executor
        self._checks: dict[ObjectKey, _CachedCheck] = {}
        intervals = config.intervals
        self._backoff = Backoff(intervals.retry_s, 2 * intervals.retry_s, intervals.max_retry_s)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Judge an identity, check its credential when that is due, and write what is new."""
        identity = self._identities.get(key)
        if identity is None or identity.deleting:
            self._checks.pop(key, None)
            self._sessions.forget(key)
            return None
        errors = list(validate_identity(identity.spec, self._config.allowed_accounts, is_region))
        if errors:
            self._checks.pop(key, None)
            self._sessions.forget(key)
            await self._write_status(
                identity, _build_rejected_status(identity, errors, format_time(self._context.wall_clock()))
            )
            return None
        cached, now = self._checks.get(key), self._context.clock()
        if (
            cached is None
            or cached.generation != identity.meta.generation
            or (cached.due is not None and cached.due <= now)
        ):
            cached = await self._check(key, identity, cached)
        await self._write_status(identity, self._build_status(identity, cached))
        return Requeue(max(cached.due - self._context.clock(), MIN_REQUEUE_S)) if cached.due is not None else None

    async def _check(self, key: ObjectKey, identity: Route53Identity, last: _CachedCheck | None) -> _CachedCheck:
        check = await check_identity(CredentialChain(key, identity.spec), self._sessions, self._executor)
        previous = last if last is not None and last.generation == identity.meta.generation else None
        failures = 0 if check.ready else (previous.failures if previous is not None else 0) + 1
        wait_s = self._next_check_s(check, failures, self._config.intervals)
        timestamp, due, next_at = self._context.wall_clock(), None, None
        if wait_s is not None:
            due, next_at = self._context.clock() + wait_s, format_time(timestamp + timedelta(seconds=wait_s))
        if previous is not None and previous.result.ready and _is_tolerated_failure(check, failures):
            check = previous.result
        cached = _CachedCheck(identity.meta.generation, check, due, failures, format_time(timestamp), next_at)
        self._checks[key] = cached
        return cached

    def _next_check_s(self, check: CheckResult, failures: int, intervals: Intervals) -> float | None:
        if check.ready:
            return intervals.credential_check_s
        if not check.retryable:
            return None
        return max(self._backoff.delay_s(failures - 1), check.retry_after_s or 0.0)

    def _build_status(self, identity: Route53Identity, cached: _CachedCheck) -> Route53IdentityStatus:
        check = cached.result
        status = ConditionStatus.TRUE if check.ready else ConditionStatus.FALSE
        desired = (
            _build_condition(identity, ACCEPTED_TYPE, ConditionStatus.TRUE, IdentityReason.ACCEPTED, ""),
            _build_condition(identity, READY, status, check.reason, check.message),
        )
        return Route53IdentityStatus(
            observed_generation=identity.meta.generation,
            account_id=check.account,
            conditions=merge_conditions(identity.status.conditions, desired, cached.last_check_time),
            last_credential_check_time=cached.last_check_time,
            next_credential_check_time=cached.next_check_time,
        )

    async def _write_status(self, identity: Route53Identity, status: Route53IdentityStatus) -> None:
        old = identity.status
        if status == old:
            return
        meta = identity.meta
        dumped = status.dump()
        cleared = {name: None for name in old.dump() if name not in dumped}  # a merge patch drops what is null
        patch = {"metadata": {"resourceVersion": meta.resource_version}, "status": {**cleared, **dumped}}
        try:
            await self._context.client.patch_merge(
                ROUTE53_IDENTITIES, patch, name=meta.name, namespace=meta.namespace, subresource="status"
            )
        except NotFound:
            return
        regarding = ObjectReference.from_meta(ROUTE53_IDENTITIES, meta)
        for condition in changed_conditions(old.conditions, status.conditions):
            kind = EventType.NORMAL if condition.status is ConditionStatus.TRUE else EventType.WARNING
            self._context.recorder.event(regarding, kind, condition.reason, summarize_condition(condition))


def _is_tolerated_failure(check: CheckResult, failures: int) -> bool:
    """Say whether an identity that was ready stays so for now: every zone of it would be told otherwise, and a moment later again."""
    return check.reason is IdentityReason.PROVIDER_UNAVAILABLE and failures <= MAX_TOLERATED_FAILURES


def _build_rejected_status(
    identity: Route53Identity, errors: list[IdentityFieldError], now: str
) -> Route53IdentityStatus:
    """Return the status of an identity that is not accepted: nothing is known of its credential then."""
    desired = _build_condition(
        identity, ACCEPTED_TYPE, ConditionStatus.FALSE, errors[0].reason, format_identity_errors(errors)
    )
    previous = [condition for condition in identity.status.conditions if condition.type != READY]
    return Route53IdentityStatus(
        observed_generation=identity.meta.generation,
        conditions=merge_conditions(previous, [desired], now),
        last_credential_check_time=identity.status.last_credential_check_time,
    )


def _build_condition(
    identity: Route53Identity, kind: str, status: ConditionStatus, reason: IdentityReason, message: str
) -> Condition:
    return Condition(
        type=kind,
        status=status,
        observed_generation=identity.meta.generation,
        reason=reason,
        message=message,
    )
