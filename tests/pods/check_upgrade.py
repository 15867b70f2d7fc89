"""`helm upgrade` replaces every pod while clients send queries and writes."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from tests.cluster.site import ApiError, HostedDomain, Site
from tests.pods.cluster import Cluster, annotate_pods
from tests.pods.updates import create_update_key, nsupdate

pytestmark = pytest.mark.usefixtures("no_restarts")


@contextmanager
def repeated(request: Callable[[int], str], pause_s: float) -> Iterator[list[str]]:
    """Send numbered requests in a thread, without retries. Yield the error of each, which is empty on success."""
    results: list[str] = []
    stop = threading.Event()

    def send() -> None:
        for number in itertools.count():
            results.append(request(number))
            if stop.wait(pause_s):
                return

    with ThreadPoolExecutor(1) as thread:
        sending = thread.submit(send)
        try:
            yield results
        finally:
            stop.set()
            sending.result()


def test_no_query_and_no_write_fails(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    key = create_update_key(site, domain)
    old_pods = {pod["metadata"]["uid"] for pod in cluster.pods()}

    def query(number: int) -> str:
        answer = site.query(f"www.{domain.name}", tcp=number % 2 == 1)
        return "" if answer == ["192.0.2.1"] else f"query {number}: {answer}"

    def write(number: int) -> str:
        try:
            site.api.create(domain.record(f"written-{number}", "A", "192.0.2.2"))
        except ApiError as error:
            return f"write {number}: {error}"
        return ""

    def update(number: int) -> str:
        return nsupdate(site, key, f"add updated-{number}.{domain.name} 60 A 192.0.2.3")

    with repeated(query, 0.01) as queries, repeated(write, 0.25) as writes, repeated(update, 0.5) as updates:
        # The new name servers also bind port 53 itself, which the restricted standard must allow.
        cluster.deploy(*annotate_pods("upgraded", "again"), "providers.hosted.server.port=53")

    print(f"{len(queries)} queries, {len(writes)} writes, {len(updates)} updates")
    assert old_pods.isdisjoint(pod["metadata"]["uid"] for pod in cluster.pods())
    errors = [error for error in (*queries, *writes, *updates) if error]
    assert not errors, "\n".join(errors)
    for number in range(len(writes)):
        site.wait_for_answer(f"written-{number}.{domain.name}", ["192.0.2.2"])
    for number in range(len(updates)):
        site.wait_for_answer(f"updated-{number}.{domain.name}", ["192.0.2.3"])
