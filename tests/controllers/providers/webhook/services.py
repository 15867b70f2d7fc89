"""What is behind a webhook in tests: a fake, or the real external-dns with PowerDNS or moto's Route 53."""

import json
import signal
import sys
import urllib.request
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import ExitStack
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

import aiohttp
import boto3
import dns.name
import dns.rdata

from bench.external_dns import find_binary
from tests.controllers.providers.rfc2136.servers import PowerDns, Record
from tests.support.name_servers import HOST, wait_for
from tools.ports import free_port
from tools.process import ManagedProcess

type Object = dict[str, Any]
WEBHOOK_SERVER_URL = "http://127.0.0.1:8888"
"""The only address on which `external-dns --webhook-server` listens."""


class Service(ABC):
    """A webhook, and direct access to the zones behind it. `stack` stops the processes that it starts."""

    types: tuple[str, ...]

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack

    @abstractmethod
    async def handle(self, method: str, path: str, body: Any) -> tuple[int, Any]:
        """Return the status and JSON body of the response to a request."""

    @abstractmethod
    def add_zone(self, domain: str) -> None: ...

    @abstractmethod
    def records(self, domain: str) -> set[Record]: ...

    @abstractmethod
    def set_records(self, domain: str, name: str, rdtype: str, ttl: int, *texts: str) -> None: ...


class FakeWebhook(Service):
    """Behaves like the PowerDNS provider of external-dns: a creation overwrites, and a name outside all zones is ignored."""

    types = ("A", "AAAA", "CNAME", "TXT", "MX", "NS", "CAA", "SRV", "HTTPS", "NAPTR")

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        super().__init__(folder, stack)
        self._domains: list[str] = []
        self.minimum_ttl_s = 0
        self.rrsets: dict[tuple[str, str], Object] = {}

    async def handle(self, method: str, path: str, body: Any) -> tuple[int, Any]:
        if path == "/":
            return 200, {"include": self._domains}
        if path == "/adjustendpoints":
            return 200, [self._with_minimum_ttl(each) for each in body] or None
        if method == "GET":
            return 200, list(self.rrsets.values())
        for each in (*body["create"], *body["updateNew"]):
            if any(f".{each['dnsName']}".endswith(f".{domain}") for domain in self._domains):
                self._store(self._with_minimum_ttl(each))
        for each in body["delete"]:
            self.rrsets.pop((each["dnsName"], each["recordType"]), None)
        return 204, None

    def add_zone(self, domain: str) -> None:
        self._domains.append(domain)
        self.set_records(domain, domain, "NS", 300, "ns.example.net.")

    def records(self, domain: str) -> set[Record]:
        return {
            (name, rdtype, each["recordTTL"], _absolute(rdtype, target))
            for (name, rdtype), each in self.rrsets.items()
            if f".{name}".endswith(f".{domain}")
            for target in each["targets"]
        }

    def set_records(self, domain: str, name: str, rdtype: str, ttl: int, *texts: str) -> None:
        self.rrsets.pop((name, rdtype), None)
        if texts:
            self._store({"dnsName": name, "recordType": rdtype, "recordTTL": ttl, "targets": texts})

    def _with_minimum_ttl(self, rrset: Object) -> Object:
        return rrset | {"recordTTL": max(rrset["recordTTL"], self.minimum_ttl_s)}

    def _store(self, rrset: Object) -> None:
        keeps_dots = rrset["recordType"] in ("TXT", "SRV", "NAPTR")
        targets = [each if keeps_dots else each.removesuffix(".") for each in rrset["targets"]]
        self.rrsets[rrset["dnsName"], rrset["recordType"]] = {**rrset, "targets": targets}


@lru_cache(maxsize=1024)
def _absolute(rdtype: str, target: str) -> str:
    text = f"{target}." if target.endswith(" ") else target
    return dns.rdata.from_text("IN", rdtype, text, origin=dns.name.root, relativize=False).to_text()


class ExternalDns(Service):
    """`external-dns --webhook-server`, which needs a network namespace of its own because of its fixed port."""

    def _start_webhook(self, *flags: str, **environment: str) -> None:
        common = ["--webhook-server", "--source=fake", "--policy=sync", f"--metrics-address={HOST}:{free_port()}"]
        process = self._start([str(find_binary()), *common, *flags], "external-dns", environment)
        wait_for(lambda: urllib.request.urlopen(WEBHOOK_SERVER_URL).close() is None, process)

    def _start(self, command: list[str], name: str, environment: dict[str, str] | None = None) -> ManagedProcess:
        process = ManagedProcess(command, self._folder / f"{name}.log", environment)
        process.start()
        self._stack.callback(process.stop, signal.SIGKILL)
        return process

    async def handle(self, method: str, path: str, body: Any) -> tuple[int, Any]:
        async with aiohttp.request(method, WEBHOOK_SERVER_URL + path, json=body) as response:
            return response.status, json.loads(await response.read() or "null")


class PowerDnsWebhook(ExternalDns):
    types = FakeWebhook.types

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        super().__init__(folder, stack)
        self._server = PowerDns(folder / "powerdns-webhook")
        stack.callback(self._server.stop)
        self._server.start()
        self._start_webhook(
            "--provider=pdns", f"--pdns-server={self._server.api_url}", f"--pdns-api-key={PowerDns.API_KEY}"
        )

    def add_zone(self, domain: str) -> None:
        self._server.add_zone(domain)

    def records(self, domain: str) -> set[Record]:
        return self._server.records(domain)

    def set_records(self, domain: str, name: str, rdtype: str, ttl: int, *texts: str) -> None:
        self._server.set_records(domain, name, rdtype, ttl, *texts)


class MotoWebhook(ExternalDns):
    """With `private`, each domain has a private hosted zone and a public one that must stay empty."""

    types = ("A", "AAAA", "CNAME", "TXT", "MX", "NS", "SRV", "NAPTR")

    def __init__(self, folder: Path, stack: ExitStack, *, private: bool) -> None:
        super().__init__(folder, stack)
        self._private = private
        self._zone_ids: dict[str, str] = {}
        self._public_twins: dict[str, str] = {}
        port = free_port()
        url = f"http://{HOST}:{port}"
        moto = self._start([sys.executable, "-m", "moto.server", "-H", HOST, "-p", str(port)], "moto")
        wait_for(lambda: urllib.request.urlopen(f"{url}/moto-api/data.json").close() is None, moto)
        self._api: Any = boto3.client(
            "route53", endpoint_url=url, region_name="us-east-1", aws_access_key_id="id", aws_secret_access_key="key"
        )
        self._start_webhook(
            "--provider=aws",
            f"--aws-zone-type={'private' if private else 'public'}",
            "--aws-prefer-cname",
            "--aws-batch-change-interval=0s",
            AWS_ENDPOINT_URL=url,
            AWS_REGION="us-east-1",
            AWS_ACCESS_KEY_ID="id",
            AWS_SECRET_ACCESS_KEY="key",
        )

    def add_zone(self, domain: str) -> None:
        self._zone_ids[domain] = self._create_zone(domain, "public")
        if self._private:
            self._public_twins[domain] = self._zone_ids[domain]
            vpc = {"VPCRegion": "us-east-1", "VPCId": "vpc-1"}
            self._zone_ids[domain] = self._create_zone(
                domain, "private", VPC=vpc, HostedZoneConfig={"PrivateZone": True}
            )

    def records(self, domain: str) -> set[Record]:
        if self._private:
            assert {each["Type"] for each in self._list(self._public_twins[domain])} == {"NS", "SOA"}
        return {
            (each["Name"].replace("\\052", "*").rstrip("."), each["Type"], each["TTL"], value["Value"])
            for each in self._list(self._zone_ids[domain])
            for value in each["ResourceRecords"]
        }

    def set_records(self, domain: str, name: str, rdtype: str, ttl: int, *texts: str) -> None:
        zone_id = self._zone_ids[domain]
        existing = [each for each in self._list(zone_id) if (each["Name"], each["Type"]) == (f"{name}.", rdtype)]
        changes = [{"Action": "DELETE", "ResourceRecordSet": each} for each in existing]
        if texts:
            new = {"Name": name, "Type": rdtype, "TTL": ttl, "ResourceRecords": [{"Value": each} for each in texts]}
            changes = [{"Action": "UPSERT", "ResourceRecordSet": new}]
        if changes:
            self._api.change_resource_record_sets(HostedZoneId=zone_id, ChangeBatch={"Changes": changes})

    def _create_zone(self, domain: str, kind: str, **fields: object) -> str:
        created = self._api.create_hosted_zone(Name=domain, CallerReference=f"{kind}-{domain}", **fields)
        return str(created["HostedZone"]["Id"])

    def _list(self, zone_id: str) -> list[Object]:
        return list(self._api.list_resource_record_sets(HostedZoneId=zone_id)["ResourceRecordSets"])


SERVICES: dict[str, Callable[[Path, ExitStack], Service]] = {
    "fake": FakeWebhook,
    "powerdns": PowerDnsWebhook,
    "route53": partial(MotoWebhook, private=False),
    "route53-private": partial(MotoWebhook, private=True),
}
