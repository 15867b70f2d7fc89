"""Error responses and injectable faults of the fake AWS services."""

import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import StrEnum


class AwsError(Exception):
    """An AWS error response."""

    def __init__(self, code: str, message: str, status: int = 400) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.status = status


def prior_request_not_complete() -> AwsError:
    message = "The request was rejected because Route 53 was still processing a prior request."
    return AwsError("PriorRequestNotComplete", message, 400)


def no_such_zone(zone_id: str) -> AwsError:
    return AwsError("NoSuchHostedZone", f"No hosted zone found with ID: {zone_id}", 404)


def invalid_batch(messages: Iterable[str]) -> AwsError:
    return AwsError("InvalidChangeBatch", f"[{', '.join(messages)}]")


def invalid_input(message: str) -> AwsError:
    return AwsError("InvalidInput", message)


def access_denied(who: str, action: str, resource: str) -> AwsError:
    return AwsError("AccessDenied", f"User: {who} is not authorized to perform: {action} on resource: {resource}", 403)


class FaultKind(StrEnum):
    CUT_BEFORE = "cut before"  # disconnect before applying the request
    CUT_AFTER = "cut after"  # disconnect after applying the request
    HALF_ANSWER = "half answer"  # disconnect partway through the response
    THROTTLING = "throttling"
    PRIOR_REQUEST = "prior request"
    UNAVAILABLE = "unavailable"
    NO_XML = "no xml"
    SLOW = "slow"
    DENIED = "denied"


@dataclass(slots=True)
class Fault:
    """A fault injected into `times` calls of `operation` (any if empty), after skipping the first `skip`."""

    fault_kind: FaultKind
    operation: str = ""
    times: int = 1
    skip: int = 0
    delay_s: float = 0.5
    retry_after: str | None = None


class FaultInjector:
    """A thread-safe queue of pending faults."""

    def __init__(self) -> None:
        self._planned: list[Fault] = []
        self._lock = threading.Lock()

    def inject(self, *faults: Fault) -> None:
        with self._lock:
            self._planned += faults

    def clear(self) -> None:
        with self._lock:
            self._planned.clear()

    def take(self, operation: str) -> Fault | None:
        """Consume and return the fault for this call, if any."""
        with self._lock:
            for fault in self._planned:
                if fault.operation not in {"", operation}:
                    continue
                if fault.skip > 0:
                    fault.skip -= 1
                    continue
                fault.times -= 1
                if fault.times <= 0:
                    self._planned.remove(fault)
                return fault
            return None

    @contextmanager
    def persistent(self, fault_kind: FaultKind, operation: str = "") -> Iterator[None]:
        """Fail every call of an operation while the context is active."""
        fault = Fault(fault_kind, operation, times=10**9)
        self.inject(fault)
        try:
            yield
        finally:
            with self._lock:
                self._planned.remove(fault)
