"""The check for requested hostnames that are not live, or that have a private address in a public zone."""

from collections import Counter, defaultdict
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from dns_api.operations.diagnose.doctor.privacy import report_kept_names
from dns_api.operations.diagnose.doctor.report import failed, ok, warning
from dns_api.operations.diagnose.doctor.zones import MAX_REPORTED_OBJECTS
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.hostnames import find_private_addresses, requested_hostnames
from dns_api.operations.read.manifests import find_invalid_spec
from dns_api.operations.read.objects import servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import scan_all
from lib.base.text import pluralize
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectKey

MAX_REPORTED_PER_NAMESPACE: Final = 10
"""Keeps one tenant's hostnames from crowding out the others."""
_PAGE_ITEMS: Final = 25
"""An EndpointRecordSet can have hundreds of hostnames."""


async def check_hostnames(reader: Reader) -> AsyncIterator[Finding]:
    """Report each hostname that a Zone selects and that is waiting, refused or frozen."""
    total = 0
    reported = Counter[str]()
    omitted, omitted_needs_action = 0, False
    private: dict[str, set[str]] = defaultdict(set)
    async for endpoint in scan_all(reader, ENDPOINT_RECORD_SETS, _PAGE_ITEMS):
        if problem := find_invalid_spec(endpoint):
            yield failed(
                "hostnames", str(ObjectKey.parse(endpoint)), problem, "correct or delete the EndpointRecordSet"
            )
            continue
        namespace = endpoint["metadata"]["namespace"]
        for hostname, zone in find_private_addresses(endpoint):
            private[zone].add(hostname)
        for each in requested_hostnames(endpoint):
            if each.is_left_out:
                continue
            total += 1
            if each.is_live:
                continue
            if reported[namespace] >= MAX_REPORTED_PER_NAMESPACE or reported.total() >= MAX_REPORTED_OBJECTS:
                omitted += 1
                omitted_needs_action |= each.needs_action
                continue
            reported[namespace] += 1
            report = failed if each.needs_action else warning
            yield report("hostnames", f"{each.hostname} ({each.source})", each.summary, each.fix)
    for zone, hostnames in sorted(private.items()):
        key, is_inferred = ObjectKey(*zone.split("/", 1)), False
        with suppress(Forbidden, NotFound):
            is_inferred = servers_of(await reader.read_zone(key)).is_inferred
        yield report_kept_names(key, hostnames, is_public_by_default=is_inferred)
    if omitted:
        report = failed if omitted_needs_action else warning
        yield report("hostnames", "sources", f"{omitted} more not live", "dns-api get endpointrecordsets -A")
    if not reported:
        yield ok("hostnames", "sources", f"{pluralize(total, 'hostname')} live" if total else "none")
