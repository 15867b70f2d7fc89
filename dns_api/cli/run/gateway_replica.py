"""One of several update gateways. The leader answers requests, and the others relay theirs to it.

All replicas can therefore be ready, and a failover does not wait for Kubernetes to change the Service's endpoints.
A relay cannot loop: the holder of a Lease has always seen a later version of it than anyone who names that holder.
"""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from http import HTTPStatus
from typing import Final

from controllers.apps.update.dyndns import AddressRequest, Code, HostResult
from controllers.apps.update.dyndns_server import DyndnsConfig, Relay
from controllers.apps.update.gateway import UpdateGateway, is_request, reject_unavailable
from controllers.apps.update.listener import DATAGRAM_PREAMBLE
from controllers.apps.update.powerdns import ApiRequest, ApiResponse
from lib.base import system
from lib.base.address import split_host_port
from lib.kube.leader_election import LeaderElector
from lib.zonemodel.hosted_zone import GROUP_PREAMBLE
from server.answer.gateway_client import CONNECT_TIMEOUT_S, LEADER_WAIT_S, RETRY_DELAY_S, send_once, until_answered
from server.protocol.address import Address

_NO_LEADER: Final = "No gateway is the leader."


def holder_identity(name: str, address: Address | None) -> str:
    """Return a gateway's identity in the Lease, which tells the other replicas where it listens."""
    return name if address is None else f"{name}@{address}"


def _address_of(identity: str) -> Address | None:
    _, separator, address = identity.rpartition("@")
    try:
        host, port = split_host_port(address)
    except ValueError:
        return None
    return Address(host, port) if separator and port else None


class GatewayReplica:
    """The request handlers of a gateway process. `address` is where the other replicas reach it."""

    def __init__(
        self, gateway: UpdateGateway, elector: LeaderElector, address: Address | None, dyndns: DyndnsConfig | None
    ) -> None:
        self._gateway = gateway
        self._elector = elector
        self._address = address
        self._dyndns = dyndns

    async def handle(
        self, wire: bytes, client: str, udp: bool = False, group: str | None = None
    ) -> AsyncGenerator[bytes]:
        """Yield the leader's responses. The arguments are those of `UpdateGateway.handle`."""
        if not is_request(wire):
            return
        attempt = partial(self._ask_leader, wire, client, udp, group)
        # A name server repeats its request itself, and may then reach a replica that knows more.
        is_from_name_server = group is not None
        with suppress(OSError):
            async with aclosing(attempt() if is_from_name_server else until_answered(wire, attempt)) as replies:
                async for reply in replies:
                    yield reply
            return
        if not is_from_name_server:
            yield reject_unavailable(wire, udp=udp)

    async def update_addresses(self, request: AddressRequest) -> list[HostResult]:
        """Return the leader's results for a dyndns2 request."""
        results = await self._call_leader(lambda leader: leader.update_addresses(request))
        if results is None:
            self.log_rejection(request.client, _NO_LEADER, response=Code.UNAVAILABLE)
        return results or [HostResult(Code.UNAVAILABLE)]

    async def call_api(self, request: ApiRequest) -> ApiResponse:
        """Return the leader's response to a request to the PowerDNS API."""
        response = await self._call_leader(lambda leader: leader.call_api(request))
        if response is None:
            self.log_rejection(request.client, _NO_LEADER, "powerdns")
        return response or ApiResponse.error(HTTPStatus.SERVICE_UNAVAILABLE, _NO_LEADER)

    async def _call_leader[T](self, call: Callable[[UpdateGateway | Relay], Awaitable[T]]) -> T | None:
        """Repeat an HTTP request until a leader answers, or return None. Both protocols replace whole RRsets, so that is safe."""
        assert self._dyndns is not None
        deadline = system.monotonic() + LEADER_WAIT_S
        while system.monotonic() < deadline:
            if self._gateway.ready.is_set():
                return await call(self._gateway)
            if leader := self._find_other_leader():
                with suppress(OSError):
                    return await call(Relay(leader.host, self._dyndns, CONNECT_TIMEOUT_S))
            await asyncio.sleep(RETRY_DELAY_S)
        return None

    def log_rejection(self, client: str, error: str, protocol: str = "dyndns2", **fields: str) -> None:
        self._gateway.log_rejection(client, error, protocol, **fields)

    def _ask_leader(self, wire: bytes, client: str, udp: bool, group: str | None) -> AsyncGenerator[bytes]:
        if self._gateway.ready.is_set():
            return self._gateway.handle(wire, client, udp, group)
        leader = self._find_other_leader()
        if leader is None:
            raise ConnectionError("no gateway is the leader")
        preambles = [DATAGRAM_PREAMBLE] if udp else []
        if group is not None:
            preambles.append(GROUP_PREAMBLE + group.encode("latin-1"))
        return send_once(leader, (*preambles, wire))

    def _find_other_leader(self) -> Address | None:
        address = _address_of(self._elector.leader)
        return None if address == self._address else address
