"""A restore from a full backup succeeds only if the provider serves the zone again."""

from pathlib import Path

import pytest

from dns_api.operations.backup import restore
from dns_api.operations.output.errors import CommandError
from tests.simulation.zone_edits import SETTLE_S, ZONE, assert_holds, delete_zone, publish, run_shared_site
from tests.simulator.site import ANCHOR, ANCHOR_ADDRESS, FOREIGN, FOREIGN_ADDRESS, PLATFORM, SHOP, Change, only

pytestmark = pytest.mark.slow

CLOUDS = ["route53", "cloudflare"]


def back_up(site):
    site.cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneDeletionPolicy": "Delete"}}})
    site.cluster.world.sleep(SETTLE_S)
    file = str(site.cluster.folder / "all.json")
    site.cluster.cli.ok("backup", file)
    return file


def erase(site, provider):
    site.cluster.backends[provider].set_addresses(site.domain, f"{FOREIGN}.{site.domain}")
    command = delete_zone(site)
    assert not site.cluster.backends[provider].has_zone(site.domain)
    return command


@pytest.mark.parametrize("provider", CLOUDS)
@pytest.mark.parametrize("scope", [(), ("--zone", ZONE)])
@pytest.mark.parametrize("tracking", [False, True])
def test_zone_that_was_erased_after_the_backup_is_created_again(provider, scope, tracking):
    with run_shared_site(provider, tracking=tracking) as site:
        cart = publish(site, "recordset", site.change(SHOP, "cart"))
        web = publish(site, "ingress", site.change(SHOP, "web"))
        file = back_up(site)
        erase(site, provider)
        # The fakes give every zone the same name servers.
        Path(file).write_text(Path(file).read_text().replace("awsdns-00", "awsdns-01").replace("ada.ns", "eve.ns"))

        result = site.cluster.cli.run("restore", file, *scope)

        assert result.code == 0, result
        assert site.cluster.backends[provider].has_zone(site.domain)
        assert_holds(site, "recordset", cart)
        assert_holds(site, "ingress", web)
        servers = site.cluster.get(site.public.zone())["status"]["nameServers"]
        assert f"delegate {site.domain} to {', '.join(servers)}" in result.stderr


@pytest.mark.parametrize("provider", CLOUDS)
@pytest.mark.parametrize("was_deleted", [False, True])
def test_adopted_records_return_in_a_new_zone(provider, was_deleted):
    with run_shared_site(provider) as site:
        cluster, backend = site.cluster, site.cluster.backends[provider]
        adopter = site.public.record_set(Change(PLATFORM, FOREIGN, FOREIGN_ADDRESS))
        adopter["spec"]["adoption"] = backend.record_adoption(site.domain, f"{FOREIGN}.{site.domain}")
        cluster.apply(adopter)
        file = back_up(site)
        if was_deleted:
            delete_zone(site)
        else:
            backend.delete_zone(site.domain)
            cluster.world.sleep(3600)

        cluster.cli.ok("restore", file)

        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)
        site.public.wait_for(FOREIGN, FOREIGN_ADDRESS)


def test_restore_that_was_killed_before_it_created_the_zone_can_be_repeated(monkeypatch):
    async def die(*_):
        raise CommandError("killed")

    with run_shared_site("cloudflare") as site:
        file = back_up(site)
        erase(site, "cloudflare")
        with monkeypatch.context() as patch:
            patch.setattr(restore, "await_reports", die)
            assert site.cluster.cli.run("restore", file).code == 1
        site.cluster.world.sleep(SETTLE_S)

        site.cluster.cli.ok("restore", file)

        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)


@pytest.mark.parametrize("provider", CLOUDS)
def test_erased_zone_that_was_adopted_fails_until_the_backup_of_its_deletion_is_restored(provider):
    with run_shared_site(provider) as site:
        cluster, backend = site.cluster, site.cluster.backends[provider]
        cluster.patch(site.public.zone(), {"spec": {"adoption": backend.zone_adoption(site.domain)}})
        file = back_up(site)
        restore_deleted = erase(site, provider)

        for _ in range(2):
            result = cluster.cli.run("restore", file)
            assert result.code == 1
            assert f"Zone {ZONE}: " in result.stderr
            assert "restore that command's backup" in result.stderr
            cluster.world.sleep(SETTLE_S)
        cluster.cli.ok(*restore_deleted)

        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)


@pytest.mark.parametrize("provider", CLOUDS)
def test_zone_that_someone_else_has_created_since_is_reported_and_left_alone(provider):
    with run_shared_site(provider) as site:
        file = back_up(site)
        erase(site, provider)
        site.cluster.backends[provider].create_zone(site.domain)

        result = site.cluster.cli.run("restore", file)

        assert (result.code, f"Zone {ZONE}: " in result.stderr) == (1, True)
        site.cluster.world.sleep(SETTLE_S)
        assert site.public.answers(ANCHOR) == only()
