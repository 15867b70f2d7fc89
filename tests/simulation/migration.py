"""A zone that external-dns has filled, for the tests of a migration."""

import json
from typing import Any, cast

import yaml

from dns_api.operations.imports.external_dns.values import declared_objects
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.cli.command import Cli, Result
from tests.simulator.cluster import Cluster, Object
from tests.simulator.promises import QUIET_S
from tests.simulator.site import PLATFORM, SHOP

DOMAIN = "w.example"


def entry(owner: str, label: str) -> str:
    return f'"heritage=external-dns,external-dns/owner={owner},external-dns/resource=ingress/{SHOP}/{label}"'


class Migration:
    """A zone at a provider, in which external-dns has run with the owner ID `blue`."""

    def __init__(self, cluster: Cluster, provider: str) -> None:
        self.cluster, self.provider = cluster, provider
        self.backend = cast(Any, cluster.backends[provider])
        (self.zone_id,) = self.backend.create_zone(DOMAIN).values()

    @property
    def environment(self) -> dict[str, str]:
        if self.provider == "route53":
            return {"AWS_ENDPOINT_URL": self.backend._aws.url, **route53.runtime_credentials()}
        return {"CLOUDFLARE_API_TOKEN": cloudflare.TOKEN, "CLOUDFLARE_BASE_URL": self.backend._api.url}

    def add(self, label: str, address: str, owner: str = "", **fields: object) -> None:
        self._add_record(f"{label}.{DOMAIN}", "A", address, fields)
        if owner:
            self._add_record(f"a-{label}.{DOMAIN}", "TXT", entry(owner, label), fields)

    def _add_record(self, name: str, kind: str, value: str, fields: Object) -> None:
        if self.provider == "cloudflare":
            self.backend._state.add_record(self.zone_id, type=kind, name=name, content=value, ttl=1, **fields)
        else:
            record = {"Name": name, "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}], **fields}
            request = {"ChangeBatch": {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}}
            self.backend._aws.route53.change_record_sets(self.backend._zone(DOMAIN).account, self.zone_id, request)

    def addresses(self, label: str) -> set[str]:
        return self.values(f"{label}.{DOMAIN}", "A")

    def values(self, name: str, kind: str) -> set[str]:
        return {text for _, text in self.backend.lookup(DOMAIN, name, kind)}

    def run(self, *options: str, flags: tuple[str, ...] = ()) -> Result:
        theirs = (f"--provider={self.provider.replace('route53', 'aws')}", "--source=ingress", "--txt-owner-id=blue")
        cli = Cli({**self.cluster.cli.environment, **self.environment})
        namespace = () if "-n" in options else ("-n", PLATFORM)
        return cli.run("migrate", "external-dns", *namespace, *options, "--", *theirs, *flags)

    def outcomes(self, *options: str, flags: tuple[str, ...] = ()) -> dict[str, str]:
        revision = self.backend.revision()
        result = self.run("-o", "json", *options, flags=flags)
        assert result.code in (0, 3), result.stderr
        assert self.backend.revision() == revision
        return {
            f"{each['name'].removesuffix(f'.{DOMAIN}')} {each['setIdentifier']}".strip(): each["outcome"]
            for each in json.loads(result.stdout)["results"]
        }

    def owner_id(self) -> str:
        return str(yaml.safe_load(self.run("-o", "values").stdout)["zones"][0]["ownerID"])

    def switch(self, *options: str, flags: tuple[str, ...] = ()) -> None:
        declared = declared_objects(yaml.safe_load(self.run("-o", "values", *options, flags=flags).stdout), PLATFORM)
        for each in declared:
            if "identityRef" in each["spec"]:
                each["spec"]["identityRef"] = {"name": self.provider}  # The cluster has this identity already.
        self.apply(*(each for each in declared if not each["kind"].endswith("Identity")))

    def apply(self, *manifests: Object) -> None:
        self.cluster.apply(*manifests)
        self.cluster.world.sleep(QUIET_S)
