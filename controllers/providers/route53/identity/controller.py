"""The Route53Identity controller, which validates identities and checks their credentials with STS."""

import asyncio
from concurrent.futures import Executor
from dataclasses import dataclass
from typing import Final

import structlog

from controllers.api.condition import merge_conditions
from controllers.providers.route53.config import Intervals, Route53Config
from controllers.providers.route53.errors import (
    AccessDeniedError,
    AssumeRoleError,
    CredentialUnavailableError,
    InvalidCredentialsError,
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
from controllers.providers.shared.api import READY, identity_condition
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.credential_schedule import CredentialCheck, CredentialSchedule
from controllers.providers.shared.reporter import replace_status, report_identity_error
from controllers.runtime.controller import Controller, Requeue, Watches, own_key
from controllers.runtime.writes import send_patches
from lib.base.ratelimit import Backoff
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey

_log = structlog.get_logger(__name__)

READY_MESSAGE: Final = "The credentials are valid for the account in spec.accountID."
ACCOUNT_MISMATCH_MESSAGE: Final = (
    "The credentials belong to the account in status.accountID, which differs from spec.accountID."
)


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of a credential check. `account` is the account ID reported by STS, if any."""

    reason: IdentityReason
    message: str
    account: str | None = None
    retryable: bool = True
    retry_after_s: float | None = None

    @property
    def ready(self) -> bool:
        return self.reason is IdentityReason.READY


async def check_identity(chain: CredentialChain, sessions: SessionCache, executor: Executor) -> CheckResult:
    """Assume the roles and call GetCallerIdentity. AWS errors are returned in the result."""
    try:
        account = await asyncio.get_running_loop().run_in_executor(executor, sessions.get_caller_account, chain)
    except Route53Error as failure:
        if failure.sign_in_text:
            _log.warning("Cannot sign in to AWS", identity=str(chain.identity), cause=failure.sign_in_text)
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
        case InvalidCredentialsError():
            return CheckResult(IdentityReason.PROVIDER_ACCESS_DENIED, failure.message)
        case AccessDeniedError():
            return CheckResult(IdentityReason.PROVIDER_ACCESS_DENIED, "STS rejected the credentials.")
        case ServiceUnavailableError():
            return CheckResult(
                IdentityReason.PROVIDER_UNAVAILABLE, failure.message, retry_after_s=failure.retry_after_s
            )
    return CheckResult(IdentityReason.RECONCILE_ERROR, failure.message)


MAX_TOLERATED_FAILURES: Final = 2


class IdentityReconciler:
    def __init__(
        self,
        client: Client,
        context: ControllerContext,
        identities: Informer[Route53Identity],
        config: Route53Config,
        sessions: SessionCache,
        executor: Executor,
    ) -> None:
        self._kube = client
        self._context = context
        self._identities = identities
        self._config = config
        self._sessions = sessions
        self._executor = executor
        self._checks: CredentialSchedule[CheckResult] = CredentialSchedule(context)
        intervals = config.intervals
        self._backoff = Backoff(intervals.retry_s, 2 * intervals.retry_s, intervals.max_retry_s)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Validate the identity, check its credentials if due, and update its status."""
        identity = self._identities.get(key)
        if identity is None or identity.deleting:
            self._checks.forget(key)
            self._sessions.forget(key)
            return None
        errors = list(validate_identity(identity.spec, self._config.allowed_accounts, is_region))
        if errors:
            self._checks.forget(key)
            self._sessions.forget(key)
            await self._write_status(identity, _build_rejected_status(identity, errors, self._context.now_rfc3339()))
            return None
        check = await self._check_if_due(identity)
        await self._write_status(identity, self._build_status(identity, check))
        return self._checks.requeue(check)

    async def _check_if_due(self, identity: Route53Identity) -> CredentialCheck[CheckResult]:
        key, inputs = identity.key, (identity.meta.uid, identity.meta.generation)
        previous = self._checks.last(key, inputs)
        if previous is not None and not self._checks.is_due(previous):
            return previous
        check = await check_identity(CredentialChain(key, identity.spec), self._sessions, self._executor)
        failures = 0 if check.ready else (previous.failures if previous is not None else 0) + 1
        wait_s = self._next_check_s(check, failures, self._config.intervals)
        if previous is not None and previous.result.ready and _is_tolerated_failure(check, failures):
            check = previous.result
        return self._checks.record(key, inputs, check, failures, wait_s)

    def _next_check_s(self, check: CheckResult, failures: int, intervals: Intervals) -> float | None:
        if check.ready:
            return intervals.credential_check_s
        if not check.retryable:
            return None
        return max(self._backoff.delay_s(failures - 1), check.retry_after_s or 0.0)

    def _build_status(self, identity: Route53Identity, cached: CredentialCheck[CheckResult]) -> Route53IdentityStatus:
        check = cached.result
        desired = (
            identity_condition(identity, ACCEPTED_TYPE, IdentityReason.ACCEPTED),
            identity_condition(identity, READY, check.reason, check.message),
        )
        return Route53IdentityStatus(
            observed_generation=identity.meta.generation,
            account_id=check.account,
            conditions=merge_conditions(identity.status.conditions, desired, cached.last_check_time),
            last_credential_check_time=cached.last_check_time,
            next_credential_check_time=cached.next_check_time,
        )

    async def _write_status(self, identity: Route53Identity, status: Route53IdentityStatus) -> None:
        await send_patches(self._kube, [replace_status(ROUTE53_IDENTITIES, identity, status, self._context.recorder)])


def setup_identity_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[Route53Identity],
    config: Route53Config,
    sessions: SessionCache,
    executor: Executor,
) -> Controller[ObjectKey]:
    """Create the Route53Identity controller and register its watch."""
    reconciler = IdentityReconciler(client, context, identities, config, sessions, executor)

    async def report_error(key: ObjectKey, message: str) -> None:
        await send_patches(client, report_identity_error(ROUTE53_IDENTITIES, identities.get(key), message, context))

    controller = Controller("route53-identity", reconciler.reconcile, report_error=report_error)
    watches.watch(identities, own_key, controller)
    return controller


def _is_tolerated_failure(check: CheckResult, failures: int) -> bool:
    """Return whether to stay Ready through a brief outage, so that the conditions of its Zones do not flap."""
    return check.reason is IdentityReason.PROVIDER_UNAVAILABLE and failures <= MAX_TOLERATED_FAILURES


def _build_rejected_status(
    identity: Route53Identity, errors: list[IdentityFieldError], now: str
) -> Route53IdentityStatus:
    """Build the status of an invalid identity, which has no Ready condition."""
    desired = identity_condition(identity, ACCEPTED_TYPE, errors[0].reason, format_identity_errors(errors))
    previous = [condition for condition in identity.status.conditions if condition.type != READY]
    return Route53IdentityStatus(
        observed_generation=identity.meta.generation,
        conditions=merge_conditions(previous, [desired], now),
        last_credential_check_time=identity.status.last_credential_check_time,
    )
