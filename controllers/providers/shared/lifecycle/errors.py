"""The errors that a backend raises. A provider's own errors derive from `ProviderError`."""

from enum import Enum, auto
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false

_REJECTION_REASONS: Final = (Reason.PROVIDER_ACCESS_DENIED, Reason.PROVIDER_INVALID_REQUEST, Reason.PROVIDER_CONFLICT)


class Scope(Enum):
    """How much an error affects, which determines how the lifecycle retries.

    | Scope | Example of an error | What the lifecycle does |
    |---|---|---|
    | RECORD | A policy forbids one type. | Splits the batch. If the request was no batch, acts as for ZONE. |
    | ZONE | The zone is busy, or a response is lost. | Ends the reconcile, and retries it with backoff. |
    | OPERATION | The account may create no more zones. | As for ZONE, but waits at least `rejection_retry_s`. |
    | ACCOUNT | The rate limit, or revoked credentials. | As for ZONE. Only this scope may pause a rate limiter. |

    For example, if a policy forbids MX records, a batch with an MX and an A record is split, and the A record is still
    published.
    """

    RECORD = auto()
    ZONE = auto()
    OPERATION = auto()
    ACCOUNT = auto()


class ProviderError(Exception):
    """A failed request.

    Attributes:
        message: Text that tenants may read, so it must not contain credentials or response bodies.
        outcome_unknown: The request may have taken effect.
        retry_after_s: The minimum delay that the service asked for.
    """

    reason = Reason.PROVIDER_UNAVAILABLE
    outcome_unknown = False
    retry_after_s = 0.0

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message

    @property
    def scope(self) -> Scope:
        """How much the error affects: RECORD or ZONE, unless a subclass knows that more is affected.

        The scope is RECORD if the service definitely rejected the request as forbidden, invalid or conflicting. A
        subclass overrides this if, for example, the response proves that the whole account is throttled.
        """
        is_definite_rejection = self.reason in _REJECTION_REASONS and not self.outcome_unknown
        return Scope.RECORD if is_definite_rejection else Scope.ZONE

    @property
    def condition(self) -> ConditionResult:
        """The Programmed condition of the resources that the failure affects."""
        return condition_false(self.reason, self.message)


class RequestDelayedError(ProviderError):
    """The client's own rate limiter did not send the request.

    Nothing is known to be wrong with the zone. So if the request was to read the zone or list its records, the
    reconcile is requeued without reporting a failure. A batch of record changes that is delayed does count as failed.
    """


class CreationTokenUsedError(ProviderError):
    """The saved creation token was already used for a zone that has been deleted. A new zone needs a new token."""


class Rejection(Enum):
    """Why a batch was rejected, which determines when it is retried."""

    # A change is invalid, or conflicts with other records.
    INVALID = auto()
    # The error does not point at one change. The service may be refusing all, as after a revoked permission.
    UNSPECIFIC = auto()
    # Someone changed a record between the listing and the request.
    STALE = auto()
    # The zone would exceed the service's limit on the number of records.
    QUOTA = auto()
    # The service accepted the change, but the next listing still shows different records.
    INEFFECTIVE = auto()


class ChangeRejectedError(ProviderError):
    """The service rejected a batch of changes. Some of the changes may succeed if they are sent separately.

    Attributes:
        is_partial: The service has no transactions, and may have applied a part of the batch.
    """

    scope = Scope.RECORD

    def __init__(self, kind: Rejection, reason: Reason, message: str, *, is_partial: bool = False) -> None:
        super().__init__(message)
        self.kind = kind
        self.reason = reason
        self.is_partial = is_partial


def as_rejection(error: ProviderError) -> ChangeRejectedError | None:
    """Convert the error of a batch to a ChangeRejectedError, so that the caller can split the batch and try again.

    Return None if the error concerns more than single records, because a smaller batch would then fail too.
    """
    if isinstance(error, ChangeRejectedError):
        return error
    if error.scope is not Scope.RECORD:
        return None
    return ChangeRejectedError(Rejection.UNSPECIFIC, error.reason, error.condition.message)
