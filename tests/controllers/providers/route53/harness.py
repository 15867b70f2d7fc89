"""Test harness that runs the manager with the Route 53 provider against the embedded API server and a fake AWS."""

import os
from dataclasses import replace
from pathlib import Path
from typing import Any
from uuid import uuid4

from controllers.api.group import RECONCILE_REQUEST, RECORD_SETS, ZONES
from controllers.providers.route53.config import Intervals, Route53Config
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from controllers.providers.route53.registration import enable_route53
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.support import objects
from tests.support.installation import Installation
from tests.support.objects import Object, manifest
from tools.polling import wait_until

TEAM = "team"
ACCOUNT = "111111111111"
OTHER_ACCOUNT = "222222222222"
KEY_ID, SECRET = "AKIAPLANTEDKEY000001", "planted/secret+access/key/of/the/test/00"
PROVIDER = {"name": "route53.dns.appthrust.io", "version": "v1alpha1"}
CONTROLLER = "route53.dns.appthrust.io/controller"
DOMAIN = "example.test"
INTERVALS = Intervals(
    resync_s=600.0,
    change_poll_s=0.05,
    rejection_retry_s=600.0,
    retry_s=0.02,
    max_retry_s=0.3,
    outage_s=0.2,
    grace_s=0.2,
    credential_check_s=600.0,
)
CONFIG = Route53Config(requests_per_s=2000.0, intervals=INTERVALS)


class Harness(Installation):
    """An installation with the Route 53 provider. A change to `config` applies when the manager next starts."""

    default_namespace = TEAM

    def __init__(self, folder: Path, aws: FakeAws, config: Route53Config = CONFIG) -> None:
        super().__init__(folder)
        aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
        self.aws = aws
        self.config = config

    async def start_manager(self) -> None:
        config = replace(self.config, endpoint_url=self.aws.url)
        self.configure(providers=(enable_route53(config),))
        await super().start_manager()

    @property
    def zones(self) -> list[HostedZone]:
        return list(self.aws.route53.zones.values())

    @property
    def zone(self) -> HostedZone:
        (zone,) = self.zones
        return zone

    def records(self, zone: HostedZone | None = None) -> dict[tuple[str, str], Object]:
        """Return the record sets other than the apex NS and SOA, by name and type."""
        found = (zone or self.zone).sorted()
        records = [
            each.to_response()
            for each in found
            if not (each.labels == (zone or self.zone).labels and each.type in {"NS", "SOA"})
        ]
        return {(each["Name"], each["Type"]): each for each in records}

    async def set_up(self, *records: Object, parameters: Object | None = None) -> None:
        """Create the identity, ZoneClass, Zone and RecordSets, and wait until they are Programmed."""
        await self.apply(identity(), zone_class(**(parameters or {})), zone(), *records)
        await self.wait_until_programmed(ZONES, "zone")
        for each in records:
            await self.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])

    async def wait_until_idle(self, rounds: int = 3) -> None:
        """Request `rounds` reconciles and wait for each to list the hosted zone."""
        for number in range(rounds):
            before = self.aws.count("ListResourceRecordSets")
            await self.request_reconcile(f"{number}-{before}")

            async def reconciled(before: int = before) -> bool:
                return self.aws.count("ListResourceRecordSets") > before

            await wait_until(reconciled, "a reconcile")

    async def request_reconcile(self, value: str) -> None:
        await self.annotate(ZONES, "zone", {RECONCILE_REQUEST: value})


def runtime_credentials() -> dict[str, str]:
    """Return environment variables that give the SDK test credentials and hide the host's."""
    nowhere = os.devnull
    return {
        "AWS_ACCESS_KEY_ID": KEY_ID,
        "AWS_SECRET_ACCESS_KEY": SECRET,
        "AWS_CONFIG_FILE": nowhere,
        "AWS_SHARED_CREDENTIALS_FILE": nowhere,
        "AWS_EC2_METADATA_DISABLED": "true",
    }


def identity(name: str = "identity", **spec: Any) -> Object:
    body = {"accountID": ACCOUNT, "region": "eu-central-1", "credentials": {"runtime": {}}, **spec}
    return manifest(ROUTE53_IDENTITIES, name, body)


def zone_class(name: str = "class", identity: str = "identity", **parameters: Any) -> Object:
    spec = {"identityRef": {"name": identity}, "parameters": parameters}
    return objects.zone_class(name, provider=PROVIDER, spec=spec)


def zone(name: str = "zone", domain: str = DOMAIN, adopt: str | None = None, zone_class: str = "class") -> Object:
    spec = {} if adopt is None else {"adoption": {"hostedZoneId": adopt}}
    return objects.zone(domain, name, zone_class, provider=PROVIDER, spec=spec)


def record(name: str, owner: str, rdtype: str, body: Object | None = None, ttl: int | None = 60, **more: Any) -> Object:
    return objects.typed_record_set(name, owner, rdtype, body, ttl=ttl, provider=PROVIDER, spec=more)


def a(owner: str, *addresses: str, name: str | None = None, **more: Any) -> Object:
    return record(name or owner, owner, "A", {"addresses": list(addresses or ("192.0.2.1",))}, **more)


def txt(owner: str, *values: str, name: str | None = None, **more: Any) -> Object:
    return record(name or owner, owner, "TXT", {"values": list(values)}, **more)


def cname(owner: str, target: str, name: str | None = None, **more: Any) -> Object:
    return record(name or owner, owner, "CNAME", {"target": target}, **more)


def alias(
    owner: str, dns_name: str, zone_id: str = "Z14GRHDCWA56QT", *, rdtype: str = "A", name: str | None = None
) -> Object:
    target = {"dnsName": dns_name, "hostedZoneID": zone_id, "evaluateTargetHealth": True}
    return record(name or owner, owner, rdtype, None, None, options={"alias": target})


def api_record_set(name: str, rdtype: str, *values: str, ttl: int = 60, **more: Any) -> Object:
    """Build a ResourceRecordSet for an out-of-band change."""
    return {
        "Name": name,
        "Type": rdtype,
        "TTL": str(ttl),
        "ResourceRecords": [{"Value": value} for value in values],
        **more,
    }


def foreign_zone(aws: FakeAws, domain: str = DOMAIN, *, private: bool = False) -> HostedZone:
    """Create a hosted zone out of band."""
    request = {"Name": domain, "CallerReference": str(uuid4()), "HostedZoneConfig": {}}
    if private:
        request["VPC"] = {"VPCId": "vpc-1"}
    with aws.lock:
        aws.route53.create_hosted_zone(ACCOUNT, request)
    return list(aws.route53.zones.values())[-1]
