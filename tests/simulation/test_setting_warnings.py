"""An edit of a Zone or ZoneClass warns every writer, and doctor reports the harmful state that lasts."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from dns_api.operations.diagnose.doctor.settings import check_transfers
from dns_api.operations.read.reader import Reader
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.simulator.monitors import Validator
from tests.simulator.site import PLATFORM, SHOP, Site, create_namespaces, wait_until_programmed

pytestmark = pytest.mark.slow
OPEN = {"transfer": {"allow": ["0.0.0.0/0"]}}
COPIED = "lets anyone on the Internet copy every record of example.test"


def start(*, admission: bool = True, signed: bool = False) -> Iterator[Site]:
    with run_cluster(Features(admission=admission)) as cluster:
        create_namespaces(cluster)
        created = Site(cluster, "example", signed=signed)
        created.create()
        yield created


@pytest.fixture
def site() -> Iterator[Site]:
    yield from start()


def apply_as_kubectl(cluster: Cluster, manifest: Object) -> list[str]:
    """Write a manifest, and return the warnings of the API server."""
    warnings: list[str] = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(cluster.client._require_transport(), "warn", warnings.append)
        cluster.apply(manifest)
    return warnings


def with_parameters(site: Site, parameters: Object) -> Object:
    zone_class = site.public.zone_class()
    zone_class["spec"]["parameters"] |= parameters
    return zone_class


def test_open_transfers_warn_once_and_name_no_zone_of_a_tenant(site: Site) -> None:
    tenants = replace(site.public, name="secret", domain="secret.test", namespace=SHOP)
    site.cluster.apply(tenants.zone(zoneClassRef={"namespace": PLATFORM, "name": "example"}))
    wait_until_programmed(site.cluster, tenants.zone())

    own, others = apply_as_kubectl(site.cluster, with_parameters(site, OPEN))

    assert COPIED in own
    assert "each zone of this class" in others
    assert apply_as_kubectl(site.cluster, with_parameters(site, OPEN | {"negativeTTL": 30})) == []


def test_new_class_warns_of_open_transfers(site: Site) -> None:
    zone_class = with_parameters(site, OPEN)
    zone_class["metadata"]["name"] = "new"
    (warning,) = apply_as_kubectl(site.cluster, zone_class)
    assert "anyone on the Internet" in warning


def test_replaced_name_servers_warn(site: Site) -> None:
    (warning,) = apply_as_kubectl(site.cluster, with_parameters(site, {"nameServers": [{"name": "ns.example.net"}]}))
    assert "if example.test is delegated, change its name servers" in warning


def test_dnssec_that_is_turned_off_below_a_ds_record_warns() -> None:
    for site in start(signed=True):
        Validator(site.public).wait_until_secure()
        (warning,) = apply_as_kubectl(site.cluster, with_parameters(site, {"dnssec": {"enabled": False}}))
        assert "remove the DS records of example.test" in warning


def test_lost_grant_warns(site: Site) -> None:
    site.granted.reverse()
    assert apply_as_kubectl(site.cluster, site.public_zone()) == []
    site.granted.remove(SHOP)
    (warning,) = apply_as_kubectl(site.cluster, site.public_zone())
    assert "takes a grant in Zone platform/example away from namespace shop" in warning


@pytest.mark.parametrize(
    ("namespace", "public"), [(PLATFORM, "the public Zone platform/example"), (SHOP, "a public Zone")]
)
def test_private_zone_on_public_servers_warns(site: Site, namespace: str, public: str) -> None:
    site.cluster.patch(site.public.zone(), {"spec": {"reachableFrom": "Internet"}})
    site.cluster.world.sleep(2.0)
    home = replace(site.public, name="home", domain="home.test", namespace=namespace)
    zone = home.zone(zoneClassRef={"namespace": PLATFORM, "name": "example"}, reachableFrom="PrivateNetwork")

    (warning,) = apply_as_kubectl(site.cluster, zone)

    assert f"the name servers of {public} also answer for the private Zone {namespace}/home" in warning


@pytest.mark.parametrize("admission", [True, False])
def test_commands_and_doctor_warn_of_open_transfers(admission: bool, tmp_path: Path) -> None:
    for site in start(admission=admission):
        cluster, file = site.cluster, tmp_path / "class.yaml"
        file.write_text(yaml.safe_dump(with_parameters(site, OPEN)))

        async def diagnose(cluster: Cluster = cluster) -> list[str]:
            return [each.subject async for each in check_transfers(Reader(cluster.client, ""))]

        assert cluster.user.run(diagnose()) == []
        for command in ("plan", "apply"):
            result = cluster.run_patiently(command, "-f", str(file), *(["--force"] if command == "apply" else []))
            assert result.output.count("anyone on the Internet") == 1, result.output
            assert COPIED in result.output
        assert cluster.user.run(diagnose()) == ["zoneclasses/platform/example"]
