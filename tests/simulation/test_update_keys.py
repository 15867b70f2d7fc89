"""Update keys do what their clients mean: how long records last, whether they are proxied, and that a revoked key stays so."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, SECRETS
from controllers.api.update_key import UPDATE_KEYS
from dns_api.cli.console.command import VIEWS
from tests.simulation.console_pages import request
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.paths import UpdatePath
from tests.simulator.site import PLATFORM, Change, Site, View, create_namespaces, wait_until_programmed

pytestmark = pytest.mark.slow
ORIGIN = "203.0.113.50"


@dataclass
class KeyPath(UpdatePath):
    """Dynamic updates with a key that has these `settings`."""

    settings: Object

    def objects(self, site: Site, change: Change) -> list[Object]:
        secret, key = super().objects(site, change)
        return [secret, {**key, "spec": key["spec"] | self.settings}]


@pytest.fixture
def site() -> Iterator[Site]:
    with run_cluster(Features(("cloudflare",), gateway=True)) as cluster:
        create_namespaces(cluster)
        Site(cluster, "hosted").create()
        created = Site(cluster, "example", "cloudflare")
        created.create()
        yield created


def is_proxied(site: Site, label: str) -> bool:
    site.cluster.world.sleep(10.0)
    (record_set,) = (each for each in site.cluster.list(RECORD_SETS) if each["spec"]["name"] == label)
    wait_until_programmed(site.cluster, record_set)
    unproxied = site.cluster.backends["cloudflare"].unproxied(site.domain)
    return all(name != f"{label}.{site.domain}" for name, _, _ in unproxied)


@pytest.mark.parametrize(("settings", "expected"), [({}, True), ({"proxied": False}, False)])
def test_key_can_keep_its_names_out_of_a_wildcards_proxy(site: Site, settings: Object, expected: bool) -> None:
    added = site.cluster.run_patiently("record", "add", f"*.{site.domain}", "A", ORIGIN, "--proxied", "-n", PLATFORM)
    assert added.code == 0, added.output

    assert KeyPath(settings).publish(site, Change(PLATFORM, "vpn", ORIGIN))

    assert is_proxied(site, "vpn") == expected


def test_setting_of_a_key_applies_to_the_next_change_of_a_record(site: Site) -> None:
    for number, proxied in enumerate((None, True, False)):
        path, change = KeyPath({"proxied": proxied} if number else {}), Change(PLATFORM, "home", f"203.0.113.6{number}")
        site.cluster.apply(*path.objects(site, change))
        site.cluster.world.sleep(2.0)

        assert path.publish(site, change)
        assert is_proxied(site, "home") == bool(proxied)


def create_key(site: Site, name: str, *options: str) -> Object:
    command = ("key", "create", name, "--zone", "example", "-n", PLATFORM, *options)
    created = site.cluster.run_patiently(*command)
    assert created.code == 0, created.output
    return site.cluster.find(UPDATE_KEYS, namespace=PLATFORM, name=name)


def test_command_states_only_what_the_user_has_chosen(site: Site) -> None:
    assert not create_key(site, "terraform", "-o", "terraform", "--server", "192.0.2.53:53")["spec"].keys() & {
        "challengeLifetimeSeconds",
        "proxied",
    }
    assert create_key(site, "vpn", "--no-proxied")["spec"]["proxied"] is False


def test_console_offers_the_proxy_only_where_there_is_one(site: Site) -> None:
    (route,) = (each for each in VIEWS if each.endswith("}/keys"))

    def visit(view: View, **form: str) -> str:
        return site.cluster.user.run(request(view, route, form, is_post=bool(form)))

    assert 'name="proxied"' in visit(site.public)
    assert 'name="proxied"' not in visit(Site(site.cluster, "hosted").public)

    visit(site.public, name="vpn", client="nsupdate", proxied="off")
    assert site.cluster.find(UPDATE_KEYS, namespace=PLATFORM, name="vpn")["spec"]["proxied"] is False


@pytest.mark.parametrize("deleted", ["key", "secret"])
@pytest.mark.parametrize("scope", [(), ("--zone", "example.test", "--prune")], ids=["all", "zone"])
def test_restore_asks_before_a_revoked_key_is_valid_again(
    site: Site, tmp_path: Path, deleted: str, scope: tuple[str, ...]
) -> None:
    cluster, file = site.cluster, str(tmp_path / "backup.json")
    create_key(site, "acme", "--acme")
    assert cluster.run_patiently("backup", file).code == 0
    assert cluster.run_patiently("restore", file, *scope).code == 0
    revocation = ("key", "delete", "acme") if deleted == "key" else ("delete", "secret", "acme-tsig")
    assert cluster.run_patiently(*revocation, "-n", PLATFORM).code == 0
    cluster.world.sleep(5.0)

    refused = cluster.run_patiently("restore", file, *scope)
    assert (refused.code, "UpdateKey platform/acme" in refused.stderr) == (1, True), refused.output
    assert cluster.find(SECRETS, namespace=PLATFORM, name="acme-tsig") is None

    assert cluster.run_patiently("restore", file, *scope, "--yes").code == 0
    assert cluster.find(SECRETS, namespace=PLATFORM, name="acme-tsig") is not None
