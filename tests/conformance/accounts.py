"""Drivers for an existing, empty zone in a real account, which `make test-cloud` selects.

They use only the public APIs, with the credentials and endpoints of the SDKs' environment variables. The zone is
adopted, never created or deleted. All of its records are deleted after each test, so it must have none to begin with.
"""

import os
import time
from abc import abstractmethod
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, AsyncExitStack
from typing import Any, cast

import botocore.session
import httpx
import pytest
from botocore.config import Config

from controllers.providers.cloudflare import config as cloudflare_config
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.config import URL_ENV
from controllers.providers.cloudflare.registration import enable_cloudflare
from controllers.providers.registration import EnabledProvider
from controllers.providers.route53 import config as route53_config
from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.registration import enable_route53
from tests.conformance.drivers import TTL, Object, Record, RRset, SharedZoneDriver, route53_records, rrset
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53

PROVIDER_ENV, ZONE_ENV = "DNS_API_CLOUD", "DNS_API_CLOUD_ZONE"
SERVER_ENV = "DNS_API_CLOUD_SERVER"
NO_FAULTS = "Faults cannot be injected into a real service."
CHANGE_POLL_S = 1.0
RETRY_S = 1.0
CLOUDFLARE_URL = "https://api.cloudflare.com/client/v4"
CLOUDFLARE_PAUSE_S = 0.25
"""Keeps a test that polls within Cloudflare's 1,200 requests per five minutes."""


class AccountDriver(SharedZoneDriver):
    """One zone that all tests use in turn."""

    _writes = 0

    @property
    def domain(self) -> str:
        return os.environ[ZONE_ENV].lower().removesuffix(".")

    @abstractmethod
    def _records(self) -> set[Record]:
        """Return the records, without those that the service maintains itself."""

    def zones(self) -> Iterator[tuple[str, set[Record]]]:
        yield self.domain, self._records()

    def has_zone(self, domain: str) -> bool:
        return domain == self.domain and len(self._find_zone_ids()) == 1

    @abstractmethod
    def _find_zone_ids(self) -> list[str]: ...

    def choose_domain(self, unused: str) -> str:
        return self.domain

    def class_spec(self, policy: str) -> Object:
        parameters = {"zoneCreationPolicy": "Deny", "zoneDeletionPolicy": "Retain"}
        return {"identityRef": {"name": self.name}, "parameters": parameters}

    def lookup(self, domain: str, name: str, rdtype: str) -> RRset:
        records = (each for each in self._records() if each[:2] == (name, rdtype))
        return {each for _, _, ttl, text in records for each in rrset(rdtype, text, ttl=ttl)}

    def revision(self) -> object:
        return self._writes

    def outage(self) -> AbstractContextManager[None]:
        pytest.skip(NO_FAULTS)

    def intercept_batches(self, patch: pytest.MonkeyPatch, rejected: str, after: Callable[[], None]) -> None:
        pytest.skip(NO_FAULTS)

    def disconnect_next_batch(self, *, applied: bool) -> None:
        pytest.skip(NO_FAULTS)

    def _require_empty_zone(self) -> None:
        zone_ids = self._find_zone_ids()
        if len(zone_ids) != 1:
            pytest.exit(f"The account must have one zone named {self.domain}, but has {len(zone_ids)}.", returncode=2)
        self._zone_id = zone_ids[0]
        if self._records():
            pytest.exit(f"Zone {self.domain} is not empty. Use a throwaway zone without records.", returncode=2)

    def _count_batches(self, stack: AsyncExitStack, client: type[Route53Api | CloudflareClient]) -> None:
        """Count the provider's writes on their way out, because a listing does not show one that changes nothing."""
        original: Callable[..., Any] = client.submit_batch

        def submit_batch(*arguments: Any, **options: Any) -> Any:
            self._writes += 1
            return original(*arguments, **options)

        stack.enter_context(pytest.MonkeyPatch.context()).setattr(client, "submit_batch", submit_batch)


class Route53Account(AccountDriver):
    name = "route53"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        session = cast("Any", botocore.session.get_session())
        self._region = session.get_config_variable("region") or "us-east-1"
        config = Config(region_name=self._region, retries={"mode": "standard", "max_attempts": 10})
        self._api, sts = (session.create_client(each, config=config) for each in ("route53", "sts"))
        stack.callback(self._api.close)
        stack.callback(sts.close)
        self._account_id = sts.get_caller_identity()["Account"]
        self._require_empty_zone()
        self._count_batches(stack, Route53Api)
        intervals = route53_config.Intervals(change_poll_s=CHANGE_POLL_S, retry_s=RETRY_S)
        return enable_route53(route53_config.Route53Config(intervals=intervals))

    def credentials(self) -> list[Object]:
        return [route53.identity(accountID=self._account_id, region=self._region)]

    def required_adoption(self) -> Object:
        return {"hostedZoneId": self._zone_id}

    def record_adoption(self, domain: str, name: str) -> Object:
        return {"enabled": True}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        if addresses:
            self._change("UPSERT", [{**route53.api_record_set(name, "A", *addresses), "TTL": TTL}])
        else:
            self._change("DELETE", [each for each in self._list() if (each["Name"], each["Type"]) == (f"{name}.", "A")])

    def add(self, record_sets: list[Object]) -> None:
        self._change("CREATE", record_sets)

    def release_zone(self) -> None:
        self._change("DELETE", sorted(self._list(), key=lambda each: "AliasTarget" not in each))

    def _find_zone_ids(self) -> list[str]:
        zones = self._api.list_hosted_zones_by_name(DNSName=self.domain)["HostedZones"]
        public = [each for each in zones if not each["Config"]["PrivateZone"]]
        return [each["Id"].removeprefix("/hostedzone/") for each in public if each["Name"] == f"{self.domain}."]

    def _records(self) -> set[Record]:
        return route53_records(self._list())

    def _list(self) -> list[Object]:
        pages = self._api.get_paginator("list_resource_record_sets").paginate(HostedZoneId=self._zone_id)
        built_in = {(f"{self.domain}.", "NS"), (f"{self.domain}.", "SOA")}
        return [each for each in pages.search("ResourceRecordSets[]") if (each["Name"], each["Type"]) not in built_in]

    def _change(self, action: str, record_sets: list[Object]) -> None:
        changes = [{"Action": action, "ResourceRecordSet": each} for each in record_sets]
        if changes:
            self._api.change_resource_record_sets(HostedZoneId=self._zone_id, ChangeBatch={"Changes": changes})


class CloudflareAccount(AccountDriver):
    name = "cloudflare"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        self._token, url = os.environ["CLOUDFLARE_API_TOKEN"], os.environ.get(URL_ENV, CLOUDFLARE_URL)
        headers = {"Authorization": f"Bearer {self._token}"}
        self._http = stack.enter_context(httpx.Client(base_url=url, headers=headers, timeout=60))
        self._require_empty_zone()
        self._count_batches(stack, CloudflareClient)
        address = cloudflare_config.ApiEndpoint(url)
        intervals = cloudflare_config.Intervals(change_poll_s=CHANGE_POLL_S, retry_s=RETRY_S)
        return enable_cloudflare(cloudflare_config.CloudflareConfig(address=address, intervals=intervals))

    def credentials(self) -> list[Object]:
        return [cloudflare.secret(self._token), cloudflare.identity(self.name)]

    def required_adoption(self) -> Object:
        return {"zoneID": self._zone_id}

    def record_adoption(self, domain: str, name: str) -> Object:
        return {"recordIDs": [each["id"] for each in self._list() if (each["name"], each["type"]) == (name, "A")]}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        # Records keep their IDs, as they do when someone edits them in the dashboard.
        ids = self.record_adoption(domain, name)["recordIDs"]
        bodies = [{"type": "A", "name": name, "content": each, "ttl": TTL} for each in addresses]
        self._batch(
            deletes=[{"id": each} for each in ids[len(bodies) :]],
            patches=[{"id": each, **body} for each, body in zip(ids, bodies, strict=False)],
            posts=bodies[len(ids) :],
        )

    def add(self, body: Object, is_paid: bool) -> bool:
        """Create a record. Return False if it needs a paid plan, and Cloudflare refuses it."""
        time.sleep(CLOUDFLARE_PAUSE_S)
        response = self._http.post(f"/zones/{self._zone_id}/dns_records/batch", json={"posts": [body]})
        assert response.is_success or (is_paid and response.status_code == 400), f"{body}: {response.text}"
        return response.is_success

    def release_zone(self) -> None:
        self._batch(deletes=[{"id": each["id"]} for each in self._list()])

    def _find_zone_ids(self) -> list[str]:
        return [each["id"] for each in self._request("GET", "/zones", params={"name": self.domain})]

    def _records(self) -> set[Record]:
        return {
            (each["name"], each["type"], each["ttl"], f"{each.get('priority', '')} {each['content']}".strip())
            for each in self._list()
        }

    def _list(self) -> list[Object]:
        return self._request("GET", f"/zones/{self._zone_id}/dns_records", params={"per_page": 5000})

    def _batch(self, **body: list[Object]) -> None:
        if any(body.values()):
            self._request("POST", f"/zones/{self._zone_id}/dns_records/batch", json=body)

    def _request(self, method: str, path: str, **options: Any) -> list[Object]:
        time.sleep(CLOUDFLARE_PAUSE_S)
        response = self._http.request(method, path, **options)
        assert response.is_success, response.text
        return list(response.json()["result"])


def selected_account() -> type[AccountDriver] | None:
    """Return the driver that `make test-cloud` asks for, or None in any other run."""
    name = os.environ.get(PROVIDER_ENV)
    return {"route53": Route53Account, "cloudflare": CloudflareAccount}[name] if name else None
