"""The DNS services that outlive an installation: both cloud fakes, and a BIND primary on the LAN."""

import base64
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import dns.query
import dns.tsig
import dns.zone
import pytest

from tests.product.availability.cloud import Cloud, serving_cloudflare, serving_route53
from tests.support.name_servers import ThirdPartyServer

PRIMARY_DOMAIN = "ad.example.com"
PRIMARY_ZONE = """\
@ 60 SOA dc admin 1 3600 600 86400 60
@ 60 NS dc
dc 60 A 10.9.0.53
"""
KEY = dns.tsig.Key("writer", b"k" * 32)


@dataclass(frozen=True, slots=True)
class Outside:
    clouds: dict[str, Cloud]
    primary: ThirdPartyServer

    @property
    def options(self) -> list[str]:
        """The flags with which `dns-api up` uses the clouds."""
        url = self.clouds["cloudflare"].environment["CLOUDFLARE_API_URL"]
        return ["--route53", "--route53-change-check-seconds=0.1", "--cloudflare", f"--cloudflare-api-url={url}"]

    @property
    def primary_options(self) -> list[str]:
        """The flags with which `dns-api zone create` connects the primary's zone."""
        address = f"{self.primary.host}:{self.primary.port}"
        return ["--provider=rfc2136", f"--primary={address}", f"--tsig-keys={self.primary.folder / 'key'}"]

    def transfer_primary(self) -> dns.zone.Zone:
        host, port = self.primary.host, self.primary.port
        messages = dns.query.xfr(host, PRIMARY_DOMAIN, port=port, keyring={KEY.name: KEY}, relativize=False)
        return dns.zone.from_xfr(messages, relativize=False)


@contextmanager
def serve_outside(folder: Path) -> Iterator[Outside]:
    """Serve the services, and direct the processes that start meanwhile to the cloud fakes."""
    primary = ThirdPartyServer("bind", folder / "bind")
    (primary.folder / "zone").write_text(PRIMARY_ZONE)
    (primary.folder / "key").write_text(f"hmac-sha256:writer:{base64.b64encode(KEY.secret).decode()}\n")
    with (
        primary.running(primary.updatable_configuration({PRIMARY_DOMAIN: primary.folder / "zone"}, KEY)),
        serving_route53() as route53,
        serving_cloudflare() as cloudflare,
        pytest.MonkeyPatch.context() as patch,
    ):
        for name, value in (route53.environment | cloudflare.environment).items():
            patch.setenv(name, value)
        primary.wait_until_serving(PRIMARY_DOMAIN)
        yield Outside({"route53": route53, "cloudflare": cloudflare}, primary)
