"""The part of a trace that shows where the sources of a name are published."""

from collections.abc import Iterable
from dataclasses import dataclass

from dns_api.operations.read.hostnames import RequestedHostname, requested_hostnames
from dns_api.operations.read.store import describe_source
from lib.kube.objects import Manifest, ObjectKey


@dataclass(frozen=True, slots=True)
class SourceDecision:
    """What one Zone does with one source's hostname."""

    source: str
    zone: str
    reason: str
    message: str
    warning: str = ""


def find_decisions(endpoints: Iterable[Manifest], hostname: str) -> list[SourceDecision]:
    """Return what each Zone does with the sources that request a hostname, if there is a choice."""
    found = []
    for endpoint in endpoints:
        entries = (each for each in (endpoint.get("status") or {}).get("hostnames", ()) if each["hostname"] == hostname)
        for each in (placement for entry in entries for placement in entry.get("placements", ())):
            source, zone = describe_source(endpoint), str(ObjectKey(**each["ref"]))
            found.append(SourceDecision(source, zone, each["reason"], each["message"], each.get("warning", "")))
    return found


def find_requests(endpoints: Iterable[Manifest], hostname: str) -> list[RequestedHostname]:
    """Return the state of a hostname for each source that requests it."""
    return [each for endpoint in endpoints for each in requested_hostnames(endpoint) if each.hostname == hostname]
