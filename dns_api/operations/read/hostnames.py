"""The states of the hostnames that Services, Ingresses and routes request, as far as the user can read them."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.condition import Reason
from controllers.api.endpoint import LEFT_OUT_BY_CHOICE, HostnameState
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import EVERYTHING, mentioning
from dns_api.operations.read.store import describe_source
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest

_UNREPORTED: Final = {
    "state": HostnameState.WAITING.value,
    "reason": Reason.PROVIDER_CHANGE_PENDING.value,
    "message": "The latest change of the source has no result yet.",
    "fix": "Wait. If this lasts, ask the operator whether the manager is running.",
}


@dataclass(frozen=True, slots=True)
class RequestedHostname:
    """The state of one source's hostname."""

    hostname: str
    source: str
    state: str
    reason: str
    message: str
    fix: str

    @property
    def is_live(self) -> bool:
        return self.state == HostnameState.LIVE

    @property
    def is_left_out(self) -> bool:
        """Whether the Zones filter the hostname out."""
        return self.reason in LEFT_OUT_BY_CHOICE

    @property
    def needs_action(self) -> bool:
        """Whether the hostname stays as it is until someone acts, and no Zone's selection of sources intends that."""
        is_stuck = self.state in (HostnameState.REFUSED, HostnameState.FROZEN)
        return is_stuck and not self.is_left_out

    @property
    def summary(self) -> str:
        """The state and its cause, such as `refused (NotAllowedByZone): ...`."""
        return "live" if self.is_live else f"{self.state.lower()} ({self.reason}): {self.message.removesuffix('.')}"


async def list_endpoints(reader: Reader, name: str | None = None) -> list[Manifest]:
    """Return the EndpointRecordSets that the user can read. With a `name`, only those at or below it are needed."""
    with suppress(Forbidden, ResourceNotServed):
        return await reader.list_visible(ENDPOINT_RECORD_SETS, where=mentioning([name]) if name else EVERYTHING)
    return []


def requested_hostnames(endpoint: Mapping[str, Any]) -> Iterator[RequestedHostname]:
    """Yield the hostnames of an EndpointRecordSet that are inside a Zone. Tenants write the names and parts of messages."""
    source = escape_line(describe_source(dict(endpoint)))
    for hostname, found in _read_states(endpoint).items():
        if found:
            message, fix = escape_line(found.get("message", "")), found.get("fix", "")
            yield RequestedHostname(escape_line(hostname), source, found["state"], found["reason"], message, fix)


def find_private_addresses(endpoint: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each hostname with the key of a public Zone that has a private address for it only because it had one before."""
    for entry in (endpoint.get("status") or {}).get("hostnames", ()):
        for placement in entry.get("placements", ()):
            if placement.get("warning"):
                yield escape_line(entry["hostname"]), escape_line("{namespace}/{name}".format(**placement["ref"]))


def _read_states(endpoint: Mapping[str, Any]) -> dict[str, Mapping[str, str]]:
    """Return the `publication` of each hostname, which is empty outside the Zones."""
    status = endpoint.get("status") or {}
    states = {entry["hostname"]: entry.get("publication") or {} for entry in status.get("hostnames", ())}
    if status.get("observedGeneration") == endpoint["metadata"].get("generation"):
        return states
    # Ordinary progress is not written. The start and the end of a problem are, so a stored problem still applies.
    for hostname in endpoint.get("spec", {}).get("hostnames", ()):
        if hostname not in states or states[hostname].get("state") in (HostnameState.LIVE, HostnameState.WAITING):
            states[hostname] = _UNREPORTED
    return states
