"""The CloudflareIdentity controller, which verifies API tokens and registers their accounts.

A Ready identity stays Ready during a Cloudflare outage. Each identity polls its Secret. Watching all Secrets would load
every tenant's data into the manager, and a watch for each one would let a tenant use up its connections.
"""

from dataclasses import dataclass
from datetime import datetime
from typing import Final

from controllers.api.condition import Condition, ConditionType, replace_conditions
from controllers.core.providercontract.field import format_errors
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import TokenInfo
from controllers.providers.cloudflare.config import CloudflareConfig
from controllers.providers.cloudflare.errors import (
    AccessDeniedError,
    CloudflareError,
    InvalidTokenError,
    UnavailableError,
)
from controllers.providers.cloudflare.identity.resource import (
    CLOUDFLARE_IDENTITIES,
    AccountStatus,
    CloudflareIdentity,
    CloudflareIdentityStatus,
    IdentityReason,
    TokenStatus,
)
from controllers.providers.cloudflare.session import AccountRegistry, ApiToken, MissingToken, read_token
from controllers.providers.cloudflare.webhook import validate_spec
from controllers.providers.shared.api import READY, identity_condition
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.credential_schedule import CredentialCheck, CredentialSchedule
from controllers.providers.shared.reporter import replace_status, report_identity_error
from controllers.runtime.controller import Controller, Requeue, Watches, own_key
from controllers.runtime.writes import send_patches
from lib.base.ratelimit import Backoff, KeyedRateLimiter
from lib.base.timestamp import format_time
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey

ACTIVE: Final = "active"


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of a token check. `retry_after_s` is the delay that the API requested."""

    reason: IdentityReason
    message: str = ""
    token: TokenStatus | None = None
    account: AccountStatus | None = None
    expires: datetime | None = None
    retry_after_s: float = 0.0

    @property
    def transient(self) -> bool:
        """Whether the check was inconclusive because the API was unavailable."""
        return self.reason is IdentityReason.PROVIDER_UNAVAILABLE


async def check_token(client: CloudflareClient, now: datetime, known_account_id: str | None) -> CheckResult:
    """Verify the token and find its account. API errors are returned in the result.

    A token must have exactly one account only until the identity has chosen one. A user's token for all zones gains
    an account whenever that user joins one, which must not stop the zones of `known_account_id`.
    """
    try:
        token = await client.verify_token(known_account_id)
        token_status = _build_token_status(token)
        if token.status != ACTIVE or (token.expires is not None and token.expires <= now):
            state = token.status if token.status != ACTIVE else "expired"
            return CheckResult(
                IdentityReason.ACCESS_TOKEN_INACTIVE, f"Cloudflare reports that the token is {state}.", token_status
            )
        if token.not_before is not None and token.not_before > now:
            return CheckResult(
                IdentityReason.ACCESS_TOKEN_INACTIVE,
                "The token is not valid yet.",
                token_status,
                expires=token.not_before,
            )
        accounts = await client.list_accounts(known_account_id)
    except InvalidTokenError as error:
        return CheckResult(IdentityReason.ACCESS_TOKEN_INVALID, error.message)
    except AccessDeniedError as error:
        return CheckResult(IdentityReason.PROVIDER_ACCESS_DENIED, error.message)
    except UnavailableError as error:
        return CheckResult(IdentityReason.PROVIDER_UNAVAILABLE, error.message, retry_after_s=error.retry_after_s)
    except CloudflareError as error:
        return CheckResult(IdentityReason.RECONCILE_ERROR, error.message)
    if not accounts:
        message = "The token can read no zone and no account. Grant it Zone Read, or Account Settings Read if there is no zone yet."
        return CheckResult(IdentityReason.CLOUDFLARE_ACCOUNT_NOT_FOUND, message, token_status)
    if len(accounts) > 1:
        message = f"The token can access {len(accounts)} accounts. Restrict it to one."
        return CheckResult(IdentityReason.CLOUDFLARE_ACCOUNT_AMBIGUOUS, message, token_status)
    found = accounts[0]
    account = AccountStatus(id=found.id, name=found.name, type=found.type)
    return CheckResult(IdentityReason.READY, "", token_status, account, token.expires)


def _build_token_status(token: TokenInfo) -> TokenStatus:
    return TokenStatus(
        id=token.id,
        status=token.status,
        expires_on=format_time(token.expires) if token.expires is not None else None,
        not_before=format_time(token.not_before) if token.not_before is not None else None,
    )


def _select_account(previous: AccountStatus | None, result: CheckResult | None) -> AccountStatus | None:
    """Return the account for the status. `result` is None if the identity has no token to check.

    Only the status remembers which of several accounts the identity uses, so a failure must not erase that account.
    """
    if result is None:
        return previous
    if result.reason is IdentityReason.CLOUDFLARE_ACCOUNT_AMBIGUOUS:
        return None  # Cloudflare has listed the token's accounts, and the previous account is not among them.
    return result.account or previous


MIN_REQUEUE_S: Final = 1.0


class IdentityReconciler:
    def __init__(
        self,
        client: Client,
        context: ControllerContext,
        identities: Informer[CloudflareIdentity],
        accounts: AccountRegistry,
        limiters: KeyedRateLimiter,
        config: CloudflareConfig,
    ) -> None:
        self._kube = client
        self._context = context
        self._identities = identities
        self._accounts = accounts
        self._limiters = limiters
        self._config = config
        self._checks: CredentialSchedule[CheckResult] = CredentialSchedule(context)
        intervals = config.intervals
        self._backoff = Backoff(intervals.retry_s, intervals.retry_s, intervals.max_retry_s)

    def expire_check(self, key: ObjectKey) -> tuple[ObjectKey]:
        """Make the token check due, unless it has just run, and return the key to reconcile.

        Cloudflare can reject a request while it still reports the token as active, which must not cause a busy loop.
        """
        self._checks.expire(key, self._config.intervals.rejection_retry_s)
        return (key,)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Check the identity's token, then update its status and the account registry."""
        identity = self._identities.get(key)
        if identity is None or identity.deleting:
            self._forget(key)
            return None
        errors = validate_spec({"spec": identity.spec.dump()}, None)
        if errors:
            self._forget(key)
            message = f"{format_errors(errors)}."
            rejection = identity_condition(identity, ConditionType.ACCEPTED, IdentityReason.INVALID_SECRET_REF, message)
            await self._write_status(identity, self._build_status(identity, [rejection], None))
            return None
        accepted = identity_condition(identity, ConditionType.ACCEPTED, IdentityReason.ACCEPTED)
        token = await read_token(self._kube, key.namespace, identity.spec.access_token.secret_ref)
        poll_s = self._config.intervals.secret_poll_s
        if isinstance(token, MissingToken):
            self._forget(key)
            not_ready = identity_condition(identity, READY, token.reason, token.message)
            await self._write_status(identity, self._build_status(identity, [accepted, not_ready], None))
            return Requeue(poll_s)
        check = await self._check_if_due(identity, token)
        ready = identity_condition(identity, READY, check.result.reason, check.result.message)
        await self._write_status(identity, self._build_status(identity, [accepted, ready], check))
        next_check = self._checks.requeue(check)
        return Requeue(min(poll_s, next_check.after_s) if next_check else poll_s)

    async def _check_if_due(self, identity: CloudflareIdentity, token: ApiToken) -> CredentialCheck[CheckResult]:
        """Return the cached token check, or run a new one if it is due."""
        key = identity.key
        inputs = (identity.meta.uid, identity.meta.generation, token.version)
        previous = self._checks.last(key, inputs)
        if previous is not None and not self._checks.is_due(previous):
            return previous
        account = self._accounts.get(key) if previous is not None else None
        client = account.client if account is not None else self._create_client(key, token)
        known = account or identity.status.account
        result = await check_token(client, self._context.wall_clock(), known.id if known is not None else None)
        failures = previous.failures + 1 if previous is not None and result.transient else int(result.transient)
        if previous is not None and result.transient and previous.result.reason is IdentityReason.READY:
            result = previous.result
        check = self._checks.record(key, inputs, result, failures, self._next_check_s(result, failures))
        if result.account is None:
            self._accounts.remove(key)
            if account is None:
                self._accounts.retire(client)
        elif account is None or account.id != result.account.id:
            client.limiter = self._limiters.for_key(result.account.id)
            self._accounts.put(key, result.account.id, client)
        return check

    def _create_client(self, key: ObjectKey, token: ApiToken) -> CloudflareClient:
        return CloudflareClient(token.text, self._config.address, self._limiters.for_key(f"identity {key}"))

    def _next_check_s(self, result: CheckResult, failures: int) -> float:
        intervals = self._config.intervals
        if failures:
            return max(self._backoff.delay_s(failures), result.retry_after_s)
        due_s = intervals.credential_check_s if result.reason is IdentityReason.READY else intervals.credential_retry_s
        if result.expires is not None:
            remaining_s = (result.expires - self._context.wall_clock()).total_seconds()
            due_s = min(due_s, max(remaining_s, MIN_REQUEUE_S))
        return due_s

    def _forget(self, key: ObjectKey) -> None:
        self._checks.forget(key)
        self._accounts.remove(key)

    def _build_status(
        self, identity: CloudflareIdentity, desired: list[Condition], check: CredentialCheck[CheckResult] | None
    ) -> CloudflareIdentityStatus:
        old = identity.status
        return CloudflareIdentityStatus(
            observed_generation=identity.meta.generation,
            account=_select_account(old.account, check.result if check is not None else None),
            access_token=check.result.token if check is not None else None,
            conditions=replace_conditions(old.conditions, desired, self._context.now_rfc3339()),
            last_credential_check_time=check.last_check_time if check is not None else old.last_credential_check_time,
            next_credential_check_time=check.next_check_time if check is not None else None,
        )

    async def _write_status(self, identity: CloudflareIdentity, status: CloudflareIdentityStatus) -> None:
        await send_patches(
            self._kube, [replace_status(CLOUDFLARE_IDENTITIES, identity, status, self._context.recorder)]
        )


def setup_identity_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[CloudflareIdentity],
    accounts: AccountRegistry,
    config: CloudflareConfig,
) -> Controller[ObjectKey]:
    """Create the CloudflareIdentity controller and register its watches."""
    limiters = KeyedRateLimiter(config.rate_limit, context.now)
    reconciler = IdentityReconciler(client, context, identities, accounts, limiters, config)

    async def report_error(key: ObjectKey, message: str) -> None:
        await send_patches(client, report_identity_error(CLOUDFLARE_IDENTITIES, identities.get(key), message, context))

    controller = Controller("cloudflare-identity", reconciler.reconcile, report_error=report_error, workers=2)
    watches.watch(identities, own_key, controller)
    watches.watch(accounts.token_rejected, reconciler.expire_check, controller)
    return controller
