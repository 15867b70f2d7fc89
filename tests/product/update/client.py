"""Create UpdateKeys, and send updates written in a subset of nsupdate's syntax."""

import asyncio
import subprocess
from base64 import b64encode
from contextlib import closing
from dataclasses import dataclass
from typing import Any

import dns.asyncquery
import dns.edns
import dns.message
import dns.query
import dns.rcode
import dns.tsig
import dns.update

from controllers.api.group import SECRETS
from controllers.api.update_key import UPDATE_KEYS
from lib.base import system
from lib.kube.objects import ResourceRef
from tests.cluster.installation import gateway_opt_in
from tests.product.claim import ZONE
from tests.product.harness import TIMEOUT_S, Harness, condition
from tests.server.client import query_udp
from tests.support.objects import manifest
from tools.control_plane import binary_dir


@dataclass(frozen=True, slots=True)
class Updater:
    port: int
    domain: str
    key: dns.tsig.Key | None

    @property
    def key_option(self) -> str:
        assert self.key is not None
        return f"-yhmac-sha256:{self.key.name}:{b64encode(self.key.secret).decode()}"

    def build(self, *lines: str) -> dns.update.UpdateMessage:
        """Build a message from `add NAME TTL TYPE DATA` and `delete|present|absent NAME [TYPE [DATA]]` lines."""
        message = dns.update.UpdateMessage(self.domain, keyring=self.key)
        # The cookie keeps equal updates with the same ID from being retransmissions.
        message.use_edns(
            request_payload=65535, options=[dns.edns.GenericOption(dns.edns.OptionType.COOKIE, system.token_bytes(8))]
        )
        for line in lines:
            verb, *args = line.split(maxsplit=4 if line.startswith("add") else 3)
            getattr(message, verb)(*args)
        return message

    def signed_query(self, owner: str, rdtype: str) -> dns.message.Message:
        query = dns.message.make_query(f"{owner}.{self.domain}".removeprefix("@."), rdtype)
        query.use_tsig(self.key)
        return query

    async def exchange(self, message: dns.message.Message, *, udp: bool = False) -> dns.message.Message:
        """Send a message and verify the response's signature."""
        async with asyncio.timeout(TIMEOUT_S):
            if udp:
                return await query_udp(message, "127.0.0.1", port=self.port)
            return await dns.asyncquery.tcp(message, "127.0.0.1", port=self.port)

    async def send(self, *lines: str, udp: bool = False) -> str:
        return (await self.exchange(self.build(*lines), udp=udp)).rcode().name

    async def send_wire(self, wire: bytes) -> str:
        """Send exact bytes, and return the TSIG error or else the RCODE."""
        async with asyncio.timeout(TIMEOUT_S):
            reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
            with closing(writer):
                writer.write(len(wire).to_bytes(2) + wire)
                reply = dns.message.from_wire(
                    await reader.readexactly(int.from_bytes(await reader.readexactly(2))), False
                )
        return dns.rcode.to_text(dns.rcode.Rcode(reply.tsig_error or reply.rcode()), tsig=True)

    def transfer(self) -> set[str]:
        """Return the zone's records without the SOA and apex NS."""
        assert self.key is not None
        messages = dns.query.xfr(
            "127.0.0.1", self.domain, port=self.port, keyring={self.key.name: self.key}, lifetime=TIMEOUT_S
        )
        return {
            f"{rrset.name} {rrset.ttl} {rrset.rdtype.name} {rdata}"
            for message in messages
            for rrset in message.answer
            for rdata in rrset
            if rrset.name or rrset.rdtype.name not in ("SOA", "NS")
        }


def nsupdate(port: int, key_option: str, *lines: str) -> None:
    """Run BIND's client, which finds the zone with an SOA query."""
    script = "\n".join([f"server 127.0.0.1 {port}", *lines, "send", ""])
    command = ["nsupdate", "-u", "30", key_option]
    done = subprocess.run(command, input=script, capture_output=True, text=True, timeout=2 * TIMEOUT_S, check=False)
    assert (done.returncode, done.stderr) == (0, ""), done.stderr


def key_manifests(namespace: str, name: str, **spec: Any) -> tuple[dns.tsig.Key, dict[str, Any], dict[str, Any]]:
    """Return a key, its Secret and its UpdateKey."""
    secret, metadata = system.token_bytes(32), {"metadata": {"namespace": namespace, "name": name}}
    spec = {"zoneRef": {"name": ZONE}, "secretRef": {"name": name}, "names": ["*"], "types": ["*"], **spec}
    return (
        dns.tsig.Key(f"{name}.{namespace}", secret),
        {"apiVersion": "v1", "kind": "Secret", **metadata, "data": {"secret": b64encode(b64encode(secret)).decode()}},
        manifest("UpdateKey", name, spec) | metadata,
    )


async def opt_in(harness: Harness) -> None:
    """On a real control plane, let the gateway serve the test's namespace."""
    for each in gateway_opt_in(harness.namespace) if binary_dir() else ():
        ref = ResourceRef("rbac.authorization.k8s.io", "v1", f"{each['kind'].lower()}s", each["kind"])
        await harness.client.apply(ref, each)


async def create_key(harness: Harness, name: str = "key", **spec: Any) -> Updater:
    def is_evaluated(obj: Any) -> bool:
        accepted = condition(obj, "Accepted")
        return accepted is not None and accepted["reason"] != "GatewayNotAllowed"  # RBAC takes a moment to apply.

    key, secret, update_key = key_manifests(harness.namespace, name, **spec)
    await opt_in(harness)
    await harness.client.create(SECRETS, secret)
    await harness.client.create(UPDATE_KEYS, update_key)
    await harness.until_exists(UPDATE_KEYS, name, is_evaluated)
    return Updater(harness.server.port, harness.domain, key)
