"""Evaluate alerting rules and queries over made-up samples, with `promtool test rules`."""

import json
import subprocess
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

from lib.kube.objects import Manifest
from tests.support.requirements import require

type Labels = frozenset[tuple[str, str]]
"""The labels of a series. The metric's name is the label `__name__`."""
type Vector = dict[Labels, float]
type History = Mapping[Labels, str]
"""The samples of each series in promtool's notation. For example, `1+2x3 stale` is 1, 3, 5, 7 and a failed scrape."""

FIRING: Final = 'ALERTS{alertstate="firing"}'


@dataclass(frozen=True, slots=True)
class Expectation:
    """A query, and the labels of each series that it must return `at_s` seconds after the first sample."""

    query: str
    at_s: int
    series: Sequence[Mapping[str, str]]


def firing(names: Iterable[str], at_s: int) -> Expectation:
    """Expect exactly these alerts to fire."""
    return Expectation(f"group by (alertname) ({FIRING})", at_s, [{"alertname": name} for name in names])


def find_mismatches(
    groups: Sequence[Manifest], history: History, expectations: Iterable[Expectation], step_s: int
) -> str:
    """Return promtool's report of the expectations that are not met, or an empty string.

    `step_s` is the time between two samples, and between two evaluations of the rule `groups`. A query must return the
    value 1, as the aggregation `group` does.
    """
    test = {
        "interval": f"{step_s}s",
        "input_series": [{"series": _format(dict(labels)), "values": values} for labels, values in history.items()],
        "promql_expr_test": [
            {
                "expr": each.query,
                "eval_time": f"{each.at_s}s",
                "exp_samples": [{"labels": _format(labels), "value": 1} for labels in each.series],
            }
            for each in expectations
        ],
    }
    with tempfile.TemporaryDirectory() as folder:
        rules, tests = Path(folder, "rules.json"), Path(folder, "tests.json")
        rules.write_text(json.dumps({"groups": groups}))
        tests.write_text(json.dumps({"rule_files": [str(rules)], "evaluation_interval": f"{step_s}s", "tests": [test]}))
        done = subprocess.run(
            [require("promtool"), "test", "rules", tests], capture_output=True, text=True, check=False
        )
    return f"promtool exited with {done.returncode}:\n{done.stdout}{done.stderr}" if done.returncode else ""


def series(name: str, /, **labels: str) -> Labels:
    return frozenset({"__name__": name, **labels}.items())


def parse_samples(exposition: str, **target: str) -> Vector:
    """Parse the Prometheus text format and add the target labels."""
    return {
        series(sample.name, **(sample.labels | target)): sample.value
        for family in text_string_to_metric_families(exposition)
        for sample in family.samples
        if not sample.name.endswith("_created")
    }


def _format(labels: Mapping[str, str]) -> str:
    return "{" + ",".join(f"{name}={json.dumps(value)}" for name, value in labels.items()) + "}"
