"""The manager's Prometheus metrics.

Metric names follow controller-runtime, with a `dns_api_` prefix.
"""

from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from prometheus_client import Counter, Gauge, Histogram

WORKQUEUE_DEPTH: Final = Gauge("dns_api_workqueue_depth", "Number of keys waiting in the work queue.", ("controller",))
ACTIVE_WORKERS: Final = Gauge("dns_api_active_workers", "Number of reconciles in progress.", ("controller",))
RECONCILE_SECONDS: Final = Histogram(
    "dns_api_reconcile_time_seconds",
    "Reconcile duration in seconds.",
    ("controller",),
    buckets=(0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0),
)
RECONCILE_ERRORS: Final = Counter(
    "dns_api_reconcile_errors", "Total number of failed reconciles, by error type.", ("controller", "kind")
)
BLOCKED_SECONDS: Final = Gauge(
    "dns_api_reconcile_blocked_seconds",
    "Longest time in seconds for which the reconciles of one object have failed for lack of access to the API.",
    ("controller",),
)
EVENTS_DROPPED: Final = Counter(
    "dns_api_events_dropped", "Total number of Kubernetes Events dropped, by cause.", ("cause",)
)
PROVIDER_CALLS: Final = Counter(
    "dns_api_provider_calls", "Total number of requests to DNS providers, by result code.", ("provider", "code")
)
DRIFT_REPAIRS: Final = Counter(
    "dns_api_drift_repairs", "Total number of changes submitted to repair drift.", ("provider",)
)
GUARD_HOLDS: Final = Counter(
    "dns_api_change_guard_holds", "Total number of times that a zone began to wait for a confirmation."
)
GUARD_HELD_ZONES: Final = Gauge(
    "dns_api_change_guard_held_zones", "Number of zones with a blocked change or frozen names."
)
UNPROGRAMMED: Final = Gauge(
    "dns_api_unprogrammed_objects",
    "Number of Zones and RecordSets that are not Programmed, and of requested hostnames that are not live, by reason.",
    ("kind", "reason"),
)
UNPROGRAMMED_SECONDS: Final = Gauge(
    "dns_api_unprogrammed_seconds",
    "Longest time in seconds that a current object has been waiting to be Programmed.",
    ("kind", "reason"),
)
ORPHANS: Final = Gauge(
    "dns_api_orphaned_record_sets",
    "Number of a zone's orphaned record sets that are not retained. Absent without any, and during DuplicateOwner.",
    ("zone",),
)
SIGNATURE_EXPIRY: Final = Gauge(
    "dns_api_dnssec_signature_expiry_seconds", "Seconds until a zone's first published signature expires.", ("zone",)
)
DNSSEC_ERROR: Final = Gauge("dns_api_dnssec_error", "Whether a zone's DNSSEC phase is Error.", ("zone",))
STALE_SERVERS: Final = Gauge(
    "dns_api_zone_stale_servers", "Name servers that have stopped loading a hosted zone's changes.", ("zone",)
)
UNSERVED_ZONES: Final = Gauge(
    "dns_api_zone_unserved", "Present while no ready name server answers for a published hosted zone.", ("zone",)
)
SERVED_ZONE_INVALID: Final = Gauge(
    "dns_api_served_zone_invalid",
    "Whether a name server's answers for a hosted zone are wrong or fail validation.",
    ("zone",),
)
HEALTH_CHECKS: Final = Counter("dns_api_health_checks", "Total number of health checks, by result.", ("result",))
UNHEALTHY_RECORD_SETS: Final = Gauge(
    "dns_api_record_set_unhealthy",
    "Present while a RecordSet has a value that fails its health check or whose health is unknown.",
    ("record_set",),
)
AUDIT_FINDINGS: Final = Gauge(
    "dns_api_audit_findings",
    "Number of findings that are not dismissed, by the namespace of the RecordSet.",
    ("owner", "cause"),
)

SUCCESS_CODE: Final = "ok"


def start_provider_counters(provider: str) -> None:
    """Export a provider's counters with the value zero, so that `rate` sees their first event."""
    DRIFT_REPAIRS.labels(provider)
    PROVIDER_CALLS.labels(provider, SUCCESS_CODE)


_CALL_OBSERVER: Final[ContextVar[Callable[[], None] | None]] = ContextVar("provider_call_observer", default=None)


@contextmanager
def observe_provider_calls(observer: Callable[[], None]) -> Iterator[None]:
    """Call `observer` before each provider request of the current task, and of those that it starts, within the block."""
    token = _CALL_OBSERVER.set(observer)
    try:
        yield
    finally:
        _CALL_OBSERVER.reset(token)


@contextmanager
def provider_call(provider: str) -> Iterator[None]:
    """Count a provider request. The `code` label is `ok` or the exception's class name."""
    if (observer := _CALL_OBSERVER.get()) is not None:
        observer()
    code = SUCCESS_CODE
    try:
        yield
    except BaseException as error:
        code = type(error).__name__
        raise
    finally:
        PROVIDER_CALLS.labels(provider, code).inc()


class StateGauge:
    """A gauge of the keys in some state, paired with a counter of transitions into that state."""

    def __init__(self, counter: Counter, gauge: Gauge) -> None:
        self._counter = counter
        self._gauge = gauge
        self._keys: set[Hashable] = set()
        gauge.set(0)

    def update(self, key: Hashable, active: bool) -> None:
        """Record whether a key is in the state."""
        if active and key not in self._keys:
            self._keys.add(key)
            self._counter.inc()
        elif not active:
            self._keys.discard(key)
        self._gauge.set(len(self._keys))

    def close(self) -> None:
        """Reset the gauge at the end of a leader term."""
        self._keys.clear()
        self._gauge.set(0)
