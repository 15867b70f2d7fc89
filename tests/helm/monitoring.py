"""Load the chart's alerts and dashboards, and inject faults into metrics scraped from a healthy installation."""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml

from lib.kube.objects import Manifest
from tests.helm.promtool import History, Labels, Vector, find_mismatches, firing
from tools.chart import CHART

DASHBOARDS: Final = sorted((CHART / "dashboards").glob("*.json"))
ALERTS: Final = sorted((CHART / "files" / "alerts").glob("*.yaml"))
STEP_S: Final = 120
PASSED_S: Final = 80 * 60
"""Length of the simulated history, which exceeds every range selector and every `for` duration but one of a day."""


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """An override for a metric: its initial value (None removes it) and its growth per minute.

    `labels` are merged into those of the scraped series, which may create new series.
    """

    series: str
    labels: Mapping[str, str] = field(default_factory=dict)
    value: float | None = 0.0
    grows: float = 0.0


def rule_groups() -> list[Manifest]:
    return [group for path in ALERTS for group in yaml.load(path.read_text(encoding="utf-8"), yaml.CSafeLoader)]


def alerts() -> list[Manifest]:
    return [rule for group in rule_groups() for rule in group["rules"]]


def compare_alerts(history: History, expected: Iterable[str]) -> str:
    """Return how the alerts that fire at the end of the history differ from those expected, or an empty string."""
    groups = rule_groups()
    for group in groups:
        for rule in group["rules"]:
            if rule.get("for") == "1d":  # Evaluating every rule for a day would take twenty times as long.
                rule["for"] = "1h"
    # promtool needs most of its time to store samples, and most series belong to histograms that no alert uses.
    queries = " ".join(rule["expr"] for group in groups for rule in group["rules"])
    used = {labels: samples for labels, samples in history.items() if dict(labels)["__name__"] in queries}
    return find_mismatches(groups, used, [firing(expected, PASSED_S)], STEP_S)


def panels() -> Iterator[tuple[str, str, str]]:
    """Yield the title, expression and legend of each dashboard query, with Grafana's variable filled in."""
    for path in DASHBOARDS:
        dashboard: Any = json.loads(path.read_text(encoding="utf-8"))
        for panel in dashboard["panels"]:
            for target in panel["targets"]:
                yield panel["title"], target["expr"].replace("$__rate_interval", "5m"), target["legendFormat"]


def expressions(path: Path) -> Iterator[str]:
    """Yield every expression of a file."""
    loaded = yaml.safe_load(path.read_text(encoding="utf-8"))
    if path.suffix == ".json":
        yield from (target["expr"] for panel in loaded["panels"] for target in panel["targets"])
    else:
        yield from (rule["expr"] for group in loaded for rule in group["rules"])


def build_history(scraped: Vector, *faults: InjectedFault) -> History:
    """Repeat a scrape for `PASSED_S` seconds with the faults applied."""
    history = {labels: linear_samples(value, 0.0) for labels, value in scraped.items()}
    for fault in faults:
        for labels in _affected(fault, scraped):
            if fault.value is None:
                history.pop(labels)
            else:
                history[labels] = linear_samples(fault.value, fault.grows)
    return history


def linear_samples(value: float, grows: float) -> str:
    """Return samples for `PASSED_S` seconds that start at `value`, and grow by `grows` each minute."""
    return " ".join(str(value + grows * time_s / 60) for time_s in range(0, PASSED_S + 1, STEP_S))


def _affected(fault: InjectedFault, scraped: Vector) -> set[Labels]:
    alike = [dict(labels) for labels in scraped if dict(labels)["__name__"] == fault.series]
    if not alike:
        return {frozenset({"__name__": fault.series, "pod": "pod-0", **fault.labels}.items())}
    if fault.value is None:
        return {frozenset(each.items()) for each in alike}
    unknown = fault.labels.keys() - alike[0].keys()
    assert not unknown, f"{fault.series} has no labels {unknown}"
    return {frozenset({**each, **fault.labels}.items()) for each in alike}


FAULTS: Final[Mapping[str, tuple[InjectedFault, ...]]] = {
    "DnsApiNoLeader": (InjectedFault("dns_api_leader_election_master_status"),),
    "DnsApiRestoreUnfinished": (InjectedFault("dns_api_restore_paused", value=1),),
    "DnsApiNamespaceDeletionBlocked": (
        InjectedFault("aggregator_unavailable_apiservice", {"name": "v1alpha1.endpoint.route53.dns.appthrust.io"}, 1),
    ),
    "DnsApiMultipleLeaders": (InjectedFault("dns_api_leader_election_master_status", {"pod": "another"}, 1),),
    "DnsApiCannotWrite": (InjectedFault("dns_api_reconcile_blocked_seconds", {"controller": "core"}, 301),),
    "DnsApiReconcilesFail": (InjectedFault("dns_api_reconcile_errors_total", {"kind": "Forbidden"}, grows=10),),
    # One key keeps failing at the work queue's maximum backoff.
    "DnsApiUnexpectedErrors": (InjectedFault("dns_api_reconcile_errors_total", {"kind": "Unexpected"}, grows=0.2),),
    "DnsApiQueueGrows": (InjectedFault("dns_api_workqueue_depth", {"controller": "core"}, 200),),
    "DnsApiProviderFails": (
        InjectedFault("dns_api_provider_calls_total", {"code": "ok"}, grows=1),
        InjectedFault("dns_api_provider_calls_total", {"code": "Unavailable"}, grows=3),
    ),
    "DnsApiDriftRepaired": (InjectedFault("dns_api_drift_repairs_total", {"provider": "route53"}, grows=1),),
    "DnsApiAuditFindings": (InjectedFault("dns_api_audit_findings", {"owner": "shop", "cause": "Loop"}, 1),),
    "DnsApiChangeBlocked": (InjectedFault("dns_api_change_guard_held_zones", value=1),),
    "DnsApiOrphanedRecords": (InjectedFault("dns_api_orphaned_record_sets", {"zone": "a/b"}, 1),),
    "DnsApiNotProgrammed": (
        InjectedFault("dns_api_unprogrammed_seconds", {"kind": "RecordSet", "reason": "ProviderConflict"}, 1801),
    ),
    "DnsApiHostnameNotLive": (
        InjectedFault("dns_api_unprogrammed_seconds", {"kind": "Hostname", "reason": "NotAllowedByZone"}, 901),
    ),
    # The object predates the manager's start, so no counter increases.
    "DnsApiInvalidObjects": (InjectedFault("dns_api_informer_undecodable_objects", {"resource": "zones"}, 1),),
    # One manager keeps failing at the informer's maximum backoff.
    "DnsApiWatchFailures": (
        InjectedFault("dns_api_informer_failures_total", {"resource": "zones", "error": "Forbidden"}, grows=6.1),
    ),
    "DnsApiDnssecError": (InjectedFault("dns_api_dnssec_error", {"zone": "a/b"}, 1),),
    "DnsApiZoneServedStale": (InjectedFault("dns_api_zone_stale_servers", {"zone": "a/b"}, 1),),
    "DnsApiServedZoneInvalid": (InjectedFault("dns_api_served_zone_invalid", {"zone": "a/b"}, 1),),
    "DnsApiRecordUnhealthy": (InjectedFault("dns_api_record_set_unhealthy", {"record_set": "a/b"}, 1),),
    "DnsApiSignaturesExpiring": (InjectedFault("dns_api_dnssec_signature_expiry_seconds", {"zone": "a/b"}, 604799),),
    "DnsApiZoneNotServed": (InjectedFault("dns_api_zone_unserved", {"zone": "a/b"}, 1),),
    "DnsApiNameServersGone": (InjectedFault("dns_api_server_zones", value=None),),
    "DnsApiNameServerStale": (InjectedFault("dns_api_server_snapshot_age_seconds", value=301, grows=1),),
    "DnsApiNameServersDisagree": (InjectedFault("dns_api_server_zones", {"pod": "another"}, 9),),
    "DnsApiServerFailures": (
        InjectedFault("dns_api_server_queries_total", {"rcode": "NOERROR"}, grows=1000),
        InjectedFault("dns_api_server_queries_total", {"rcode": "SERVFAIL"}, grows=20),
    ),
    "DnsApiQueriesShed": (InjectedFault("dns_api_server_udp_shed_total", grows=100),),
    "DnsApiRateLimiting": (InjectedFault("dns_api_server_rate_limited_total", {"action": "dropped"}, grows=10_000),),
    "DnsApiConnectionsRefused": (InjectedFault("dns_api_server_tcp_refused_total", grows=100),),
    "DnsApiTlsFailures": (InjectedFault("dns_api_server_tls_errors_total", grows=100),),
    "DnsApiSecondariesNotNotified": (InjectedFault("dns_api_server_notices_failed_total", grows=0.1),),
    "DnsApiZonesWithheld": (InjectedFault("dns_api_server_zones_withheld", value=1),),
}
"""The smallest fault that must trigger each alert. test_monitoring.py has those that need a change over time."""
EVERYDAY: Final[Mapping[str, tuple[InjectedFault, ...]]] = {
    "another project's APIService": (
        InjectedFault("aggregator_unavailable_apiservice", {"name": "v1beta1.metrics.k8s.io"}, 1),
    ),
    "a server group with more zones": (InjectedFault("dns_api_server_zones", {"server_group": "internal"}, 9),),
    "a server group without zones": (InjectedFault("dns_api_server_zones"),),
    "an upgrade": (InjectedFault("dns_api_reconcile_blocked_seconds", value=120),),
    "conflicts": (InjectedFault("dns_api_reconcile_errors_total", {"kind": "Conflict"}, grows=60),),
    "a steady stream of pending changes": (
        InjectedFault("dns_api_unprogrammed_objects", {"kind": "RecordSet", "reason": "ProviderChangePending"}, 100),
        InjectedFault("dns_api_unprogrammed_seconds", {"kind": "RecordSet", "reason": "ProviderChangePending"}, 300),
        InjectedFault("dns_api_unprogrammed_seconds", {"kind": "Hostname", "reason": "NotSelected"}, 86400),
    ),
    "queries": (InjectedFault("dns_api_server_queries_total", {"rcode": "NOERROR"}, grows=1e6),),
    "a few failures of a provider": (
        InjectedFault("dns_api_provider_calls_total", {"code": "ok"}, grows=60),
        InjectedFault("dns_api_provider_calls_total", {"code": "ThrottledError"}, grows=1),
    ),
}
"""Normal activity that must not trigger an alert."""
