"""A real Prometheus that scrapes the pods and evaluates the chart's alerts."""

import json
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from lib.kube.objects import Manifest
from tests.cluster.site import wait_until
from tests.helm.chart import find_object
from tests.pods.cluster import FEATURES, Cluster
from tools.chart import NAMESPACE, render
from tools.node import PROMETHEUS
from tools.polling import responds
from tools.ports import free_port
from tools.process import ManagedProcess

CRITICAL: Final = 'ALERTS{severity="critical"}'


@dataclass(frozen=True, slots=True)
class Prometheus:
    port: int

    def query(self, expression: str) -> list[Any]:
        url = f"http://127.0.0.1:{self.port}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
        with urllib.request.urlopen(url, timeout=30) as response:
            return list(json.load(response)["data"]["result"])

    def is_ready(self) -> bool:
        return responds(f"http://127.0.0.1:{self.port}/-/ready")

    def firing(self) -> list[dict[str, str]]:
        """Return the labels of the critical alerts that fire now."""
        return [each["metric"] for each in self.query('ALERTS{severity="critical",alertstate="firing"}')]

    def fired(self) -> set[str]:
        """Return the names of the alerts of any severity that have fired since the start."""
        return {each["metric"]["alertname"] for each in self.query('max_over_time(ALERTS{alertstate="firing"}[1d])')}

    def wait_until_calm(self, cluster: Cluster) -> None:
        """Wait until all current pods have been scraped, the rules have seen that, and no critical alert is pending."""
        pods = {pod["metadata"]["name"] for each in ("manager", "server") for pod in cluster.pods(each)}
        wait_until(lambda: {each["metric"]["pod"] for each in self.query("up == 1")} == pods, "a scrape of every pod")
        scraped_at = time.time()
        wait_until(lambda: self._last_evaluation() > scraped_at and not self.query(CRITICAL), "the alerts to end")

    def _last_evaluation(self) -> float:
        """Return the Unix time since which every rule group has been evaluated."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics", timeout=30) as response:
            lines = response.read().decode().splitlines()
        metric = "prometheus_rule_group_last_evaluation_timestamp_seconds"
        return min(float(line.split()[-1]) for line in lines if line.startswith(metric))


@contextmanager
def run_prometheus(cluster: Cluster, folder: Path) -> Iterator[Prometheus]:
    """Run Prometheus with the configuration that its operator would derive from the chart's objects."""
    manifests = render(*FEATURES, "monitoring.serviceMonitor.enabled=true", "monitoring.prometheusRule.enabled=true")
    rules, config, kubeconfig = folder / "rules.json", folder / "prometheus.json", folder / "kubeconfig"
    rules.write_text(json.dumps(find_object(manifests, "PrometheusRule", "dns-api")["spec"]))
    kubeconfig.write_text(cluster.kubectl.ok("config", "view", "--raw", "--flatten"))
    jobs = [_scrape_job(each, kubeconfig) for each in manifests if each["kind"] == "ServiceMonitor"]
    config.write_text(json.dumps({"rule_files": [str(rules)], "scrape_configs": jobs}))

    prometheus = Prometheus(free_port())
    flags = [f"--config.file={config}", f"--storage.tsdb.path={folder}/data"]
    flags.append(f"--web.listen-address=127.0.0.1:{prometheus.port}")
    process = ManagedProcess([PROMETHEUS, *flags], folder / "prometheus.log")

    def has_started() -> bool:
        process.assert_running()
        return prometheus.is_ready()

    process.start()
    try:
        wait_until(has_started, "Prometheus to start")
        yield prometheus
    finally:
        process.stop()


def _scrape_job(monitor: Manifest, kubeconfig: Path) -> Manifest:
    (endpoint,) = monitor["spec"]["endpoints"]
    labels = ",".join(f"{key}={value}" for key, value in monitor["spec"]["selector"]["matchLabels"].items())
    discovery = {
        "role": "endpoints",
        "kubeconfig_file": str(kubeconfig),
        "namespaces": {"names": [NAMESPACE]},
        "selectors": [{"role": "endpoints", "label": labels}],
    }
    return {
        "job_name": monitor["metadata"]["name"],
        "scrape_interval": endpoint["interval"],
        "metrics_path": endpoint["path"],
        "kubernetes_sd_configs": [discovery],
        "relabel_configs": [
            {"source_labels": ["__meta_kubernetes_endpoint_port_name"], "regex": endpoint["port"], "action": "keep"},
            {"source_labels": ["__meta_kubernetes_pod_name"], "target_label": "pod"},
        ],
    }
