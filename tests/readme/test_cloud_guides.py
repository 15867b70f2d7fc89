"""Follow the guides for Route 53 and Cloudflare in a shell, against moto and the Cloudflare fake."""

import asyncio
from base64 import b64encode
from collections.abc import Callable, Iterator
from pathlib import Path

import boto3
import pytest
from moto.server import ThreadedMotoServer

from tests.controllers.providers.cloudflare.fake.server import serving_in_thread
from tests.controllers.providers.route53.harness import runtime_credentials
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.session import sign_in
from tests.product.run import run_product
from tests.readme.shell import code_blocks, read_section
from tests.readme.tutorials import run_up

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

TOKEN = "YOUR_API_TOKEN"
type ReadAddresses = Callable[[], set[tuple[str, str]]]
"""Returns the name and the address of each A record at the provider."""


@pytest.fixture
def route53(monkeypatch: pytest.MonkeyPatch) -> Iterator[ReadAddresses]:
    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    for name, value in (runtime_credentials() | {"AWS_ENDPOINT_URL": f"http://{host}:{port}"}).items():
        monkeypatch.setenv(name, value)
    client = boto3.Session(region_name="us-east-1").client("route53")

    def read_addresses() -> set[tuple[str, str]]:
        return {
            (record["Name"].removesuffix("."), value["Value"])
            for zone in client.list_hosted_zones()["HostedZones"]
            for record in client.list_resource_record_sets(HostedZoneId=zone["Id"])["ResourceRecordSets"]
            for value in record.get("ResourceRecords", ())
            if record["Type"] == "A"
        }

    yield read_addresses
    server.stop()


@pytest.fixture
def cloudflare(monkeypatch: pytest.MonkeyPatch) -> Iterator[ReadAddresses]:
    with serving_in_thread() as fake:
        fake.state.add_token(TOKEN, fake.state.add_account())
        monkeypatch.setenv("CLOUDFLARE_BASE_URL", fake.url)
        monkeypatch.setenv("CLOUDFLARE_API_TOKEN", TOKEN)
        zones = fake.state.records.values()
        yield lambda: {
            (each["name"], each["content"]) for zone in zones for each in zone.values() if each["type"] == "A"
        }


@pytest.mark.parametrize(("provider", "name"), [("route53", "www.aws.example"), ("cloudflare", "www.shop.example")])
def test_three_commands_publish_a_record(
    provider: str, name: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    read_addresses = request.getfixturevalue(provider)
    section = read_section(f"docs/guides/{provider}.md", "Publish a record")
    assert code_blocks(section, "sh") == [f"dns-api up --{provider}\n"]
    assert section.count("\n$ ") == 2
    assert "yaml" not in section.lower()

    with run_up(tmp_path, f"--{provider}") as (shell, _):
        shell.follow(section)

    assert (name, "192.0.2.1") in read_addresses()


@pytest.mark.usefixtures("route53")
def test_manifests_of_both_guides_apply_together(cloudflare: ReadAddresses, tmp_path: Path) -> None:
    with run_up(tmp_path, "--route53", "--cloudflare") as (shell, _):
        for provider in ("route53", "cloudflare"):
            section = read_section(f"docs/guides/{provider}.md", "Use manifests")
            (tmp_path / f"{provider}.yaml").write_text(code_blocks(section, "yaml")[0])
            assert "kubectl" not in section
            shell.ok(code_blocks(section, "sh")[0])
        assert shell.ok("dns-api zone list").count("Live") == 2
    assert ("www.cloudflare.example", "192.0.2.1") in cloudflare()


@pytest.mark.usefixtures("cloudflare")
def test_replaced_token_is_deleted_with_its_zone(tmp_path: Path) -> None:
    (replace_token,) = code_blocks(read_section("docs/guides/cloudflare.md", "Replace a stored token"), "sh")
    with run_up(tmp_path, "--cloudflare") as (shell, _):
        shell.ok("dns-api zone create shop.example --provider cloudflare")
        shell.ok(f"CLOUDFLARE_API_TOKEN=replacement\n{replace_token}")
        assert b64encode(b"replacement").decode() in shell.ok("dns-api get secrets -o json")
        shell.ok(f"{replace_token}dns-api zone delete shop.example")
        assert "shop.example" not in shell.ok("dns-api get secrets")


@pytest.mark.usefixtures("cloudflare")
def test_unproxied_tunnel_is_reported_once_with_a_command_that_fixes_it(tmp_path: Path) -> None:
    (tmp_path / "shop.zone").write_text(
        "$ORIGIN shop.example.\n$TTL 300\n@ SOA ns.test. admin.test. 1 600 120 1209600 300\n@ NS ns.test.\n"
        "app CNAME id.cfargotunnel.com.\n"
    )
    with run_up(tmp_path, "--cloudflare") as (shell, _):
        plan = shell.ok("dns-api zone import shop.zone --provider cloudflare --apply --dry-run 2>&1")
        assert plan.count("Cloudflare Tunnel") == 1
        shell.ok("dns-api zone create shop.example --provider cloudflare")
        shell.ok("dns-api record add app.shop.example CNAME id.cfargotunnel.com")
        listing = shell.ok("dns-api zone list 2>&1")
        assert "warning: app.shop.example CNAME: " in listing
        shell.ok(listing.split("`")[1])
        assert "Live" in shell.ok("dns-api zone list")


@pytest.mark.usefixtures("cloudflare")
def test_console_names_the_command_and_the_missing_flag(tmp_path: Path) -> None:
    async def visit(banner: str, path: str, form: dict[str, str] | None = None) -> str:
        url = next(line.split()[1] for line in banner.splitlines() if line.startswith("  console "))
        async with sign_in(url) as session:
            return (await session.send(path, form))[1]

    form = {"zone": "other.example", "provider": "cloudflare"}
    with run_product(tmp_path, "--cloudflare", "--console=127.0.0.1:0") as up:
        Cli({"KUBECONFIG": str(up.kubeconfig)}).ok("zone", "create", "shop.example", "--provider=cloudflare")
        # The token is in the environment of `dns-api up` too, but the console must not lend it to its users.
        assert "zone create other.example --provider cloudflare" in asyncio.run(visit(up.banner, "/zones/new", form))
    with run_product(tmp_path, "--console=127.0.0.1:0") as up:
        (warning,) = (line for line in up.banner.splitlines() if "provider is off" in line)
        assert "dns-api up --cloudflare" in warning
        for path, sent in (("/", None), ("/zones/default/shop.example", None), ("/zones/new", form)):
            assert "dns-api up --cloudflare" in asyncio.run(visit(up.banner, path, sent)), path
    with run_product(tmp_path, "--cloudflare") as up:
        assert "provider is off" not in up.banner
