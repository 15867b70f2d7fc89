"""A signed zone keeps its keys when it moves, and no resolver can get a mix of answers that does not validate."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from controllers.api.group import DNSSEC_LABEL, RECORD_SETS, SECRETS
from controllers.providers.hosted.dnssec.bind import format_key_files
from controllers.providers.hosted.dnssec.keys import Role, ds_record, generate_key, load_private_key
from dns_api.operations.read.store import dnssec_status
from tests.simulation.moving_zones import LONG_S, MovingZone, publish, run_moving_site, wait_for_problem
from tests.simulator.backends import RFC2136_PORT, Rfc2136Backend
from tests.simulator.cluster import INTERNAL_GROUP, Features, Object, run_cluster
from tests.simulator.monitors import Validator
from tests.simulator.primary import FakePrimary
from tests.simulator.site import PLATFORM, SHOP, TTL, Site, View, create_namespaces, only

pytestmark = pytest.mark.slow


@contextmanager
def run_signed_site(*providers: str) -> Iterator[tuple[Site, MovingZone, Validator]]:
    with run_cluster(Features(providers=providers)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", signed=True)
        site.create()
        validator = Validator(site.public, "shop")
        validator.wait_until_secure()
        yield site, MovingZone(site.public, site.public_zone()), validator
        assert cluster.world.logged_errors() == ""


def other_group(view: View) -> View:
    away = replace(view, name="next", group=INTERNAL_GROUP, is_signed=True)
    view.cluster.apply(away.zone_class())
    return away


def key_secrets(view: View) -> list[Object]:
    return [each for each in view.cluster.list(SECRETS) if DNSSEC_LABEL in each["metadata"].get("labels", {})]


def wait_for_phase(view: View, phase: str) -> None:
    def read() -> Object:
        return dnssec_status(view.cluster.get(view.zone()) or {})

    view.cluster.world.poll_until(lambda: read().get("phase") == phase, lambda: f"{phase}: {read()}", LONG_S)


def primary_of(view: View) -> FakePrimary:
    return cast(FakePrimary, cast(Rfc2136Backend, view.cluster.backends[view.provider]).backend)


def sign_at_primary(view: View, *dnskeys: str) -> None:
    """Make the RFC 2136 server look as if it signed. tests/interop/check_move.py has one that does."""
    primary, domain = primary_of(view), view.domain
    primary.set_records(domain, domain, "DNSKEY", TTL, *dnskeys)
    for covered in ("SOA", "DNSKEY"):
        primary.set_records(domain, domain, "RRSIG", TTL, f"{covered} 13 2 {TTL} 2 1 1 {domain}. AAAA")


def test_keys_follow_the_zone_to_another_group_and_back_and_roll_over_only_in_between() -> None:
    with run_signed_site() as (site, zone, validator):
        cluster, home, away = site.cluster, site.public, other_group(site.public)
        validator.groups.append(away.group)
        (secret,) = key_secrets(home)
        for old, new in [(home, away), (away, home)]:
            keys = old.answers("@", "DNSKEY")
            zone.start(new)
            zone.wait_for("Ready")
            cluster.cli.ok("dnssec", "rollover", site.domain, "--key", "ksk", "-n", PLATFORM)
            publish(site, SHOP, "shop")
            cluster.world.sleep(20.0)
            assert old.answers("@", "DNSKEY") == new.answers("@", "DNSKEY") == keys
            assert "move" in validator.status["nextAction"]

            zone.edit(step="Finish")
            zone.wait_for("Finished")
            wait_for_phase(home, "RollingOver")
            validator.wait_until_secure()
            assert new.answers("@", "DNSKEY") != keys
            assert len(key_secrets(home)) == 1
            if new is away:  # A backup brings back the keys of the first stay.
                metadata = {name: secret["metadata"][name] for name in ("name", "namespace", "labels")}
                cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": secret["data"]})


def test_a_rollover_in_progress_pauses_and_a_cancellation_removes_the_copy() -> None:
    with run_signed_site() as (site, zone, validator):
        home, away = site.public, other_group(site.public)
        validator.groups.append(away.group)
        site.cluster.cli.ok("dnssec", "rollover", site.domain, "--key", "zsk", "-n", PLATFORM)
        wait_for_phase(home, "RollingOver")
        zone.start(away)
        zone.wait_for("Ready")
        keys = validator.status["keys"]
        site.cluster.world.sleep(TTL + 10.0)
        assert (validator.status["keys"], len(keys)) == (keys, 3)

        zone.edit(step="Cancel")
        zone.wait_for("Cancelled")
        validator.wait_until_secure()
        assert len(key_secrets(home)) == 1


def test_a_destination_that_would_not_keep_the_keys_is_refused() -> None:
    with run_signed_site("cloudflare") as (site, zone, validator):
        keys = site.public.answers("@", "DNSKEY")
        zone.start(zone.destination("cloudflare", "cloud"), step="Finish")
        wait_for_problem(zone, "Refused", "cannot use its keys")

        zone.moves.clear()
        same_servers = zone.destination("hosted")
        zone.start(same_servers, step="Finish")
        wait_for_problem(zone, "Refused", "Set dnssec.enabled")

        zone_class = replace(same_servers, is_signed=True).zone_class()
        zone_class["spec"]["parameters"]["dnssec"]["algorithm"] = "ED25519"
        site.cluster.apply(zone_class)
        wait_for_problem(zone, "Refused", "Unset dnssec.algorithm")

        zone_class["spec"]["parameters"]["dnssec"]["algorithm"] = "ECDSAP256SHA256"
        site.cluster.apply(zone_class)
        zone.wait_for("Finished")
        validator.wait_until_secure()
        assert site.public.answers("@", "DNSKEY") == keys


def test_an_unsigned_zone_gets_its_first_keys_after_the_move() -> None:
    with run_moving_site("hosted") as (site, zone):
        site.cluster.primary.add_zone("test")
        away = other_group(site.public)
        zone.start(away)
        zone.wait_for("Ready")
        site.cluster.apply(replace(site.public, is_signed=True).zone_class())
        wait_for_phase(site.public, "Signing")
        site.cluster.world.sleep(10.0)
        assert away.answers("@", "DNSKEY") == site.public.answers("@", "DNSKEY") == only()
        zone.edit(step="Finish")
        wait_for_phase(site.public, "WaitingForDS")
        assert len(key_secrets(away)) == 1


def test_a_zone_that_returns_with_other_keys_waits_for_their_import(tmp_path: Path) -> None:
    with run_signed_site("rfc2136") as (site, zone, _):
        cluster, home, away = site.cluster, site.public, zone.destination("rfc2136")
        (keys,) = home.answers("@", "DNSKEY")
        primary_of(away).set_records(site.domain, site.domain, "DNSKEY", TTL, *keys)  # Without signatures.
        zone.start(away)
        wait_for_problem(zone, "Publishing", "dns-api dnssec export platform/example")
        sign_at_primary(away, *keys)
        zone.edit(step="Finish")
        zone.wait_for("Finished")

        key, pem = generate_key(Role.KSK, 13, 0, ())
        sign_at_primary(away, key.dnskey)
        cluster.primary.set_records("test", site.domain, "DS", TTL, ds_record(site.domain, key))
        zone.start(home, step="Finish")
        wait_for_problem(zone, "Publishing", "dns-api dnssec import --namespace platform")
        assert f"({key.tag})" in zone.status["problems"][0]
        assert home.answers("@", "DNSKEY") == only()

        private = load_private_key(key, pem)
        assert private is not None
        for name, text in format_key_files(site.domain, key, private, 0).items():
            (tmp_path / name).write_text(text)
        cluster.cli.ok("dnssec", "import", "-n", PLATFORM, *map(str, tmp_path.glob("*.key")))
        zone.wait_for("Finished")
        wait_for_phase(home, "Secure")
        assert home.answers("@", "DNSKEY") == only(str(key.record))


def test_a_managed_parent_keeps_the_ds_record_of_a_moving_child() -> None:
    with run_moving_site("rfc2136") as (site, _):
        cluster, parent = site.cluster, site.public
        home = View(cluster, "child", f"child.{site.domain}", is_signed=True)
        zone = MovingZone(home, home.zone(delegation={"ttl": 5, "serverGroup": ""}))
        away = other_group(home)
        for zone_class in (home.zone_class(), away.zone_class()):
            zone_class["spec"]["parameters"]["dnssec"]["parentServers"] = [f"127.0.0.1:{RFC2136_PORT}"]
            cluster.apply(zone_class)
        cluster.apply(zone.manifest)
        wait_for_phase(home, "Secure")
        (keys,) = home.answers("@", "DNSKEY")
        seen: set[str] = set()

        def note_ds(_: object) -> None:
            found = [each for each in cluster.list(RECORD_SETS) if each["spec"]["type"] == "DS"]
            seen.add(str([(each["metadata"]["uid"], each["spec"]["ds"]) for each in found]))

        cluster.listeners.append(note_ds)
        for place in (away, home):
            zone.start(place, step="Finish")
            zone.wait_for("Finished")
            assert parent.answers("child", "NS") == only(f"{place.name_server}.{home.domain}.")

        # This server has the parent too, and publishes no CDS records.
        sign_at_primary(primary := zone.destination("rfc2136", "primary"), *keys)
        zone.start(primary, step="Finish")
        zone.wait_for("Finished")
        zone.start(home, step="Finish", deleteRecords=True)
        wait_for_problem(zone, "Draining", "Remove the zone from")
        primary_of(primary).remove_zone(home.domain)
        zone.wait_for("Finished")
        wait_for_phase(home, "Secure")
        assert len(seen) == 1
        assert seen != {"[]"}
