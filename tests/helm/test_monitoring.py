"""Checks of alerts and dashboards with made-up samples. test_least_privilege.py evaluates them against real metrics."""

import json
import re
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.helm.chart import find_object
from tests.helm.monitoring import ALERTS, DASHBOARDS, alerts, expressions, rule_groups
from tests.helm.promtool import FIRING, Expectation, History, find_mismatches, firing, series
from tests.readme.shell import code_blocks, read_page
from tools.chart import render

SCRAPE_S: Final = 30
"""The chart's default scrape interval."""
OUTAGE_S: Final = 600
"""The time of the first scrape that differs from the earlier ones, in samples that start with `x19`."""
LEADER: Final = series("dns_api_leader_election_master_status", pod="manager-0")
ZONES: Final = series("dns_api_server_zones", server_group="default", pod="server-0")
OTHER_ZONES: Final = series("dns_api_server_zones", server_group="default", pod="server-1")
UNSERVED: Final = series("dns_api_zone_unserved", zone="a/b", pod="manager-0")


@pytest.mark.parametrize("path", [*DASHBOARDS, *ALERTS], ids=lambda path: path.name)
def test_every_counter_is_used_as_a_rate(path: Path) -> None:
    for text in expressions(path):
        for found in re.finditer(r"dns_api_[a-z_]+_total", text):
            assert re.search(r"(rate|increase)\($", text[: found.start()]), text


def test_every_alert_has_severity_summary_and_description() -> None:
    names = []
    for path in ALERTS:
        for group in yaml.safe_load(path.read_text(encoding="utf-8")):
            for rule in group["rules"]:
                names.append(rule["alert"])
                assert rule["labels"]["severity"] in {"critical", "warning", "info"}
                assert rule["annotations"]["summary"].endswith(".")
                assert rule["annotations"]["description"].endswith(".")
    assert len(names) == len(set(names))


@pytest.mark.parametrize("path", DASHBOARDS, ids=lambda path: path.name)
def test_dashboard_panels_have_unique_positions_and_ids(path: Path) -> None:
    panels = json.loads(path.read_text(encoding="utf-8"))["panels"]
    positions = {(panel["gridPos"]["x"], panel["gridPos"]["y"]) for panel in panels}
    assert len(positions) == len(panels) == len({panel["id"] for panel in panels})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("zones_by_group", "expected"),
    [
        ({"default": (1, 1), "internal": (3, 3)}, []),
        ({"default": (1, 1), "internal": (3, 2)}, [("DnsApiNameServersDisagree", "internal")]),
        ({"internal": (3, 3)}, [("DnsApiNameServersGone", "default")]),
        ({"default": (1, 1)}, [("DnsApiNameServersGone", "internal")]),
        ({}, [("DnsApiNameServersGone", "default"), ("DnsApiNameServersGone", "internal")]),
    ],
)
def test_alerts_tell_server_groups_apart(
    zones_by_group: dict[str, tuple[int, ...]], expected: list[tuple[str, str]]
) -> None:
    hosted = ("providers.hosted.enabled=true", "providers.hosted.serverGroups.internal.replicas=2")
    rule = find_object(render(*hosted, "monitoring.prometheusRule.enabled=true"), "PrometheusRule", "dns-api")
    history = {LEADER: "1x20"}
    for group, counts in zones_by_group.items():
        for number, count in enumerate(counts):
            history[series("dns_api_server_zones", server_group=group, pod=f"{group}-{number}")] = f"{count}x20"
    labels = [{"alertname": name, "server_group": group} for name, group in expected]
    expectation = Expectation(f"group by (alertname, server_group) ({FIRING})", 15 * 60, labels)
    assert find_mismatches(rule["spec"]["groups"], history, [expectation], 60) == ""


def server_rules() -> list[dict[str, object]]:
    return [each for each in rule_groups() if each["name"] == "dns-api-name-server"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("history", "alert"),
    [
        ({LEADER: "1x40", ZONES: "2x19 1x20", UNSERVED: "_x20 1x20"}, "DnsApiZoneNotServed"),
        ({LEADER: "1x19 stale", ZONES: "2x19 stale"}, "DnsApiServerGroupDown"),
        ({LEADER: "1x19 0x20", ZONES: "2x19 0x20"}, "DnsApiServerGroupDown"),
    ],
    ids=["one zone is not served", "all pods are lost", "no leader and no zones"],
)
def test_outage_pages_within_three_minutes(history: History, alert: str) -> None:
    (group,) = server_rules()
    assert group["interval"] == f"{SCRAPE_S}s"
    # Kubernetes needs 50 seconds to notice a lost node. The next scrape and the next evaluation can each be an interval away.
    allowed_s = 180 - 50 - 2 * SCRAPE_S
    expectations = [firing([], OUTAGE_S - SCRAPE_S), firing([alert], OUTAGE_S + allowed_s)]
    assert find_mismatches([group], history, expectations, SCRAPE_S) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    "history",
    [
        {LEADER: "1x40", ZONES: "0x40"},
        {LEADER: "0x40", ZONES: "0x40"},
        {LEADER: "1x40", ZONES: "1x19 0x20"},
        {LEADER: "1x19 stale", ZONES: "1x40"},
        {LEADER: "1x19 stale", ZONES: "1x19 stale", OTHER_ZONES: "_x21 1x20"},
        {LEADER: "1x40", ZONES: "1x19 0 0 1x20", UNSERVED: "_x20 1 1 stale"},
        {LEADER: "_x8 1x32", ZONES: "_x8 0 1x31"},
    ],
    ids=["no zones yet", "no zones and no leader", "last zone deleted", "no leader", "new pods", "restart", "install"],
)
def test_name_server_alerts_stay_quiet_without_an_outage(history: History) -> None:
    never = Expectation(f"group by (alertname) (max_over_time({FIRING}[1h]))", 2 * OUTAGE_S, [])
    assert find_mismatches(server_rules(), history, [never], SCRAPE_S) == ""


@pytest.mark.slow
def test_orphan_alert_waits_a_day_and_outlasts_a_restart_of_the_manager() -> None:
    (rule,) = (each for each in alerts() if each["alert"] == "DnsApiOrphanedRecords")
    history = {
        series("dns_api_orphaned_record_sets", zone="a/b", pod="old"): "1x600 stale",
        series("dns_api_orphaned_record_sets", zone="a/b", pod="new"): "_x608 1x900",
    }
    day_s = 24 * 3600
    expectations = [firing([], day_s - 60), firing([rule["alert"]], day_s)]
    assert find_mismatches([{"name": "orphans", "rules": [rule]}], history, expectations, 60) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("primary", "secondary", "is_behind"),
    [
        ("1x9 2x30", "1x40", True),
        ("1+1x40", "1x40", True),
        ("1x9 2x30", "1x12 2x27", False),
        ("2+1x40", "1+1x40", False),
    ],
    ids=["missed one change", "missed all changes", "caught up", "follows a busy zone"],
)
def test_documented_probe_finds_a_secondary_that_is_behind(primary: str, secondary: str, is_behind: bool) -> None:
    blocks = code_blocks(read_page("docs/guides/monitoring.md"), "yaml")
    (rules,) = (yaml.safe_load(each) for each in blocks if each.startswith("groups:"))
    history = {
        series("probe_dns_serial", job="dns-probe", instance="primary"): primary,
        series("probe_dns_serial", job="dns-probe", instance="secondary"): secondary,
    }
    expected = [{"alertname": "NameServerBehind", "instance": "secondary"}] if is_behind else []
    ever = Expectation(f"group by (alertname, instance) (max_over_time({FIRING}[1h]))", 40 * 60, expected)
    assert find_mismatches(rules["groups"], history, [ever], 60) == ""
