"""`helm upgrade` replaces every pod while clients send queries and writes."""

import secrets
from typing import Final

import pytest

from tests.cluster.site import ApiError, HostedDomain, Site
from tests.pods.cluster import Cluster, annotate_pods
from tests.pods.load import errors, repeated
from tests.pods.updates import create_update_key, nsupdate

pytestmark = pytest.mark.usefixtures("no_restarts")

UPDATE_CLIENTS: Final = 4


def test_no_query_and_no_write_fails(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    key = create_update_key(site, domain)
    run = secrets.token_hex(3)  # With `--keep-duplicates`, the test is repeated in one zone.
    old_pods = {pod["metadata"]["uid"] for pod in cluster.pods()}

    def query(number: int) -> str:
        answer = site.query(f"www.{domain.name}", tcp=number % 2 == 1)
        return "" if answer == ["192.0.2.1"] else f"query: {answer}"

    def write(number: int) -> str:
        try:
            site.api.create(domain.record(f"written-{run}-{number}", "A", "192.0.2.2"))
        except ApiError as error:
            return f"write: {error}"
        return ""

    def update(number: int) -> str:
        return nsupdate(site, key, f"add updated-{run}-{number}.{domain.name} 60 A 192.0.2.3", tcp=number % 2 == 0)

    with (
        repeated(query, 0.02) as queries,
        repeated(write, 0.5) as writes,
        repeated(update, 1.0, UPDATE_CLIENTS) as updates,
    ):
        # The new name servers also bind port 53 itself, which the restricted standard must allow.
        cluster.deploy(*annotate_pods("upgraded", f"run-{run}"), "providers.hosted.server.port=53")

    print(f"{len(queries)} queries, {len(writes)} writes, {len(updates)} updates")
    assert old_pods.isdisjoint(pod["metadata"]["uid"] for pod in cluster.pods())
    failures = [*errors(queries), *errors(writes), *errors(updates)]
    assert not failures, "\n".join(failures)
    for number in writes:
        site.wait_for_answer(f"written-{run}-{number}.{domain.name}", ["192.0.2.2"])
    for number in updates:
        site.wait_for_answer(f"updated-{run}-{number}.{domain.name}", ["192.0.2.3"])
