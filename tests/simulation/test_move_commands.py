"""`zone move`, and the other commands on a zone that is moving or has moved."""

import json
from functools import partial
from typing import Any, cast
from unittest.mock import patch

import pytest
import yaml

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.providers.route53.config import Route53Config
from tests.dns_api.cli.command import printed_restore
from tests.simulation.moving_zones import run_owner
from tests.simulator.cluster import Object
from tests.simulator.site import (
    HOSTED,
    NAME_SERVER_ADDRESS,
    SHOP,
    View,
    only,
    provider_ref,
)
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow


def test_move_finishes_while_an_edit_waits_for_the_next_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.simulator.backends.Route53Config", partial(Route53Config, max_pending_changes=1))
    with run_owner(HOSTED, "route53") as owner:
        owner.move("--zone-class next")
        changes = [owner.site.change(SHOP, label) for label in ("sent", "queued")]
        for each in changes:
            owner.cluster.apply(owner.site.public.record_set(each))
            owner.cluster.world.sleep(2.0)
        assert '"cause": "Queued"' in json.dumps(owner.cluster.list(ZONE_UNITS))

        owner.move("--finish")

        for each in changes:
            assert owner.away.answers(each.label) == only(each.value)


def identify(data: Object) -> str:
    return str(data.get("hostedZoneID") or data["zone"]["id"])


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_commands_follow_a_zone_away_from_a_cloud_and_back_into_the_kept_zone(provider: str) -> None:
    with run_owner(provider, HOSTED) as owner:
        run, home, away = owner.run, owner.site.public, owner.away
        cloud_zone = identify(owner.zone["status"]["provider"]["data"])
        assert f"{away.name_server}.example.test." in owner.move("--zone-class next")
        assert "to ZoneClass platform/next is ready" in run("zone show example")
        assert "is ready" in run("zone list")
        run("record add both.example.test A 192.0.2.2")
        assert home.answers("both") == away.answers("both") == only("192.0.2.2")
        owner.move("--finish")

        run("record delete both.example.test A")
        run("zone rollback example --yes")
        served: set[frozenset[str]] = set()
        owner.cluster.listeners.append(lambda _: served.update(away.answers("www")))
        run("record set www.example.test ALIAS both.example.test")
        assert away.answers("www") == only("192.0.2.2")
        assert served == only("192.0.2.1") | only("192.0.2.2")
        owner.cluster.listeners.pop()
        run("record delete www.example.test ALIAS")
        run("record add www.example.test A 192.0.2.9")
        run("zone set example --negative-ttl 77 --yes")
        assert "SERIAL" not in run("zone show example")
        exported = run("zone export example")
        assert (" 77" in exported, "placeholder" in exported) == (True, False)
        (path := owner.cluster.folder / "zone").write_text(
            owner.cluster.cli.ok("zone", "export", "platform/example") + "new 300 IN A 192.0.2.3\n"
        )
        assert "1 to create, 0 to change" in run(f"zone import {path} --apply")
        run("verify example")
        run("plan -f -", stdin=to_yaml(owner.site.public_zone()))

        owner.move("--zone-class example")
        owner.move("--cancel")
        owner.move("--zone-class example")
        owner.move("--finish")
        assert identify(owner.zone["status"]["provider"]["data"]) == cloud_zone
        assert (home.answers("www"), home.answers("new")) == (only("192.0.2.9"), only("192.0.2.3"))


def test_refusals_come_before_any_write_and_git_gets_its_lines() -> None:
    with run_owner(HOSTED, "rfc2136") as owner:
        cluster, manifest = owner.cluster, owner.site.public_zone()
        owner.run("record add app.example.test ALIAS www.example.test")
        assert "at app) cannot move" in owner.move("--zone-class next", 1)
        assert "moves" not in owner.zone["spec"]
        edited = manifest | {"spec": manifest["spec"] | {"zoneClassRef": {"name": "next"}}}
        assert "spec.moves" in owner.run("apply --force -f -", 1, to_yaml(edited))
        manifest["spec"]["moves"] = [{"zoneClassRef": {"name": "next"}, "provider": provider_ref("rfc2136")}]
        assert "move refused" in owner.run("plan -f -", 1, to_yaml(manifest))
        manifest["metadata"]["labels"] = {"kustomize.toolkit.fluxcd.io/name": "dns"}
        cluster.apply(manifest)
        cluster.world.poll_until(lambda: "move" in owner.zone["status"], lambda: "the refusal", 60)
        assert "at app) cannot move" in " ".join(owner.run("doctor", 1).split())
        assert "cannot finish yet" in owner.move("--finish", 1)

        owner.run("record delete app.example.test ALIAS")
        owner.move("--zone-class next")
        lines = owner.move("--finish", 1).partition("manifest:\n")[2].partition("warning:")[0]
        manifest["spec"] |= yaml.safe_load(lines)["spec"]
        cluster.apply(manifest)
        assert "is finished" in owner.move("--finish")


def test_generated_class_inherits_and_other_zones_keep_their_name_server() -> None:
    with run_owner(HOSTED, HOSTED, signed=True) as owner:
        settings = {"changeGuard": {"maxPercent": 40, "minRecords": 20}, "ttl": {"default": 120}}
        owner.cluster.patch(owner.site.public.zone_class(), {"spec": settings})
        owner.run("zone create other.test --zone-class example")
        owner.move("--name-server ns.example.net")

        def finish_meanwhile(_question: str) -> None:
            moves = [owner.zone["spec"]["moves"][0] | {"step": "Finish"}]
            owner.cluster.patch(owner.zone, {"spec": {"moves": moves}})
            owner.cluster.world.poll_until(lambda: owner.zone["status"]["move"]["switched"], lambda: "the switch", 60)

        with patch("dns_api.cli.change.require_confirmation", finish_meanwhile):
            assert "cannot be cancelled" in owner.run("zone move example --cancel", 1)
        owner.move("--finish")
        generated = owner.classes["example.test-hosted"]
        assert settings.items() <= generated.items()
        assert generated["parameters"]["dnssec"] == owner.classes["example"]["parameters"]["dnssec"]
        assert "Disabling" not in owner.run("dnssec status example")
        assert owner.site.public.answers(owner.site.public.name_server) == only(NAME_SERVER_ADDRESS)


def test_finish_waits_for_the_delegation_and_names_lost_settings() -> None:
    with run_owner(HOSTED, "rfc2136") as owner:
        owner.cluster.patch(owner.site.public.zone_class(), {"spec": {"changeGuard": {}}})
        owner.run("zone create test --name-server ns.example.net")
        owner.run(f"record add example NS {owner.site.public.name_server}.example.test. --zone test")
        assert "loses its change guard" in owner.move("--zone-class next")
        assert "still delegated" in owner.move("--finish", 1)
        servers = " ".join(f"{each}." for each in owner.zone["status"]["move"]["standby"]["nameServers"])
        owner.run(f"record set example NS {servers} --zone test")
        trace = " ".join(owner.run("trace www.example.test").split())
        assert "while it moves" in trace, trace
        assert "still delegated" in owner.move("--cancel", 1)
        owner.move("--finish")


def test_restore_during_and_after_a_move() -> None:
    with run_owner("rfc2136", HOSTED) as owner:
        run, cluster, home, away = owner.run, owner.cluster, owner.site.public, owner.away
        cluster.apply(home.record_set(owner.site.change(SHOP, "shop")))
        cast(Any, cluster.backends["rfc2136"]).backend.set_records(home.domain, "legacy.example.test", "A", 5)
        before, during = cluster.folder / "before", cluster.folder / "during"
        run(f"backup {before}")
        owner.move("--name-server ns.example.net")
        run(f"backup {during}")

        for backup in (None, during):
            output = run("zone delete example --with-records")
            assert "its copy" in output
            assert (set(owner.classes), cluster.list(ZONES), cluster.list(ZONE_UNITS)) == (
                {"example", "next"},
                [],
                [],
            )
            run(f"restore {backup or printed_restore(output)[1]} --zone example")
            home.wait_for("www", "192.0.2.1")
            away.wait_for("www", "192.0.2.1")

        run("record set www.example.test A 192.0.2.2")
        run(f"restore {before}")
        home.wait_for("www", "192.0.2.1")
        away.wait_for("www", "192.0.2.1")
        owner.move("--name-server ns.example.net")
        owner.move("--finish")
        run("record set www.example.test A 192.0.2.3")
        assert "where it is now" in run(f"restore {during}")
        away.wait_for("www", "192.0.2.1")
        assert [each["spec"]["provider"] for each in cluster.list(ZONE_UNITS)] == [provider_ref(HOSTED)]

        count = len(cluster.list(RECORD_SETS))
        cluster.cli.ok(*printed_restore(run("zone delete example --with-records")))
        away.wait_for("www", "192.0.2.1")
        assert len(cluster.list(RECORD_SETS)) == count
        run("dnssec enable example")
        assert json.loads(run("zone show example -o json"))["dnssec"]["keys"]


def test_unimported_records_stop_the_finish_but_a_confined_user_causes_no_transfer() -> None:
    with run_owner("rfc2136", HOSTED) as owner:
        assert "legacy.example.test A" in owner.move("--zone-class next", 1)
        assert "legacy.example.test A" in owner.move("--finish", 1)
        with patch("dns_api.operations.diagnose.observer.is_confined", return_value=True):
            assert "legacy.example.test" not in owner.move("")


def test_pointers_outlive_the_generated_class_and_kept_records_are_managed_again() -> None:
    with run_owner(HOSTED, "rfc2136") as owner:
        run, reverse = owner.run, View(owner.cluster, "reverse", "2.0.192.in-addr.arpa")
        run("zone create 192.0.2.0/24 --name-server ns.example.org")
        for destination in ("--name-server ns2.example.org", "--zone-class next"):
            owner.move(destination)
            owner.move("--finish")
        assert "example.test-hosted" not in owner.classes
        run("record add mail.example.test A 192.0.2.25")
        reverse.wait_for("25", "mail.example.test.", rdtype="PTR")

        owner.cluster.cli.ok(*printed_restore(run("zone delete example --keep-records --yes")))
        run("record set www.example.test A 192.0.2.7")
        assert owner.away.answers("www") == only("192.0.2.7")
