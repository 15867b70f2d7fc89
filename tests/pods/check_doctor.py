"""The documented `kubectl exec ... dns-api doctor`, which runs within the manager's memory limit."""

import json
from typing import Final

import pytest

from tests.cluster.site import HostedDomain, Site, object_path, wait_until
from tests.pods.cluster import Cluster, memory_limit_bytes

pytestmark = pytest.mark.usefixtures("no_restarts")

RUN_DOCTOR: Final = """
import resource, subprocess
subprocess.run(["dns-api", "doctor", "--output=json"], stdout=subprocess.DEVNULL)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024)
"""
RUN_DOCTOR_WITH_BALLAST: Final = """
import pathlib, re, subprocess, sys
stat = next(pathlib.Path("/sys/fs/cgroup").glob("**/memory.stat")).read_text()
used = int(re.search(r"^(?:anon|total_rss) (\\d+)", stat, re.MULTILINE)[1])
ballast = b"x" * (int(sys.argv[1]) - used - 140 * 2**20)
subprocess.run(["dns-api", "doctor"])
"""
"""Leaves 140 MiB of the limit in its argument, which is enough for doctor to start but not for its reserve."""


def test_doctor_finds_a_new_installation_healthy(cluster: Cluster, domain: HostedDomain) -> None:
    result = cluster.kubectl.run("exec", "deployment/dns-api-manager", "--", "dns-api", "doctor", "--output=json")
    findings = json.loads(result.stdout)["findings"]
    assert [each for each in findings if each["result"] == "failed"] == []
    # The NS records have example addresses, which doctor skips. It must find both pods nevertheless.
    answering = [each["subject"] for each in findings if (each["check"], each["result"]) == ("servers", "ok")]
    pods = [pod["metadata"]["name"] for pod in cluster.pods("server")]
    assert sorted(subject.split()[0] for subject in answering) == sorted(pods)
    assert result.code == 0


def test_memory_does_not_grow_with_the_record_sets(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    pod = cluster.pods("manager")[0]
    before_mib = int(cluster.exec(pod, "python", "-c", RUN_DOCTOR))

    # These are as large in total as 10,000 ordinary RecordSets, and much faster to create.
    records = [domain.record(f"bulk-{number}", "A", "192.0.2.1") for number in range(600)]
    for each in records:
        each["metadata"] |= {"annotations": {"example.com/note": "x" * 40_000}}
        site.api.create(each)
    after_mib = int(cluster.exec(pod, "python", "-c", RUN_DOCTOR))
    for each in records:
        site.api.delete(each)
    wait_until(lambda: not site.api.exists(object_path(records[-1])), "the RecordSets to be deleted")

    print(f"Peak resident memory: {before_mib} MiB, then {after_mib} MiB")
    assert after_mib - before_mib < 30


def test_doctor_stops_before_it_exhausts_the_memory_of_the_manager(cluster: Cluster) -> None:
    pod = cluster.pods("manager")[0]
    limit = memory_limit_bytes(pod)
    assert "MiB of its memory limit" in cluster.exec(pod, "python", "-c", RUN_DOCTOR_WITH_BALLAST, str(limit))
