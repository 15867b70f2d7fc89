"""The order of a delegation: it exists only while its zone does, in caches too, whatever crashes."""

import json
from contextlib import suppress
from dataclasses import replace

import dns.rdatatype
import pytest

from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.derived import DELEGATION
from controllers.api.group import CONFIRM_CHANGE, HOSTED_ZONES, RECORD_SETS
from dns_api.operations.read.store import dnssec_status
from dns_api.standalone.store.record import Event
from lib.kube.errors import KubeError
from tests.product.harness import condition
from tests.simulation.delegations import (
    LABEL,
    LONG_S,
    child_of,
    delegated,
    generated,
    kill_at_every_write,
    run_parent_site,
    wait_for_reason,
    wait_until_gone,
)
from tests.simulator import faults
from tests.simulator.cluster import API, INTERNAL_GROUP, MANAGERS, Object
from tests.simulator.site import (
    HOSTED,
    NAME_SERVER_ADDRESS,
    OTHER_TEAM,
    PLATFORM,
    SHOP,
    TTL,
    Change,
    View,
    only,
    wait_until_programmed,
)
from tests.support.objects import new_namespace, to_yaml

pytestmark = pytest.mark.slow


class Resolver:
    """A resolver that caches the parent's NS records for their TTL. It checks at every write that they lead to a zone."""

    def __init__(self, parent: View, child: View) -> None:
        self.lame_at: list[float] = []
        self.referrals = 0
        self._parent, self._child = parent, child
        self._was_delegated, self._cached_until = False, 0.0
        parent.cluster.listeners.append(self._check)

    def _check(self, _: Event) -> None:
        cluster = self._parent.cluster
        now, is_delegated = cluster.world.now, self._is_delegated()
        if is_delegated or self._was_delegated:  # The records may have been served until just now.
            self._cached_until = now + TTL
            self.referrals += 1
        self._was_delegated = is_delegated
        if now < self._cached_until and not self._child_exists():
            self.lame_at.append(now)

    def _is_delegated(self) -> bool:
        parent = self._parent
        if parent.provider != HOSTED:
            return parent.answers(LABEL, "NS") != only()
        cluster = parent.cluster
        replies = (cluster.query(each, self._child.domain, "NS") for each in cluster.ready_servers(parent.group))
        return any(rrset.rdtype == dns.rdatatype.NS for each in replies for rrset in each.authority)

    def _child_exists(self) -> bool:
        child, cluster = self._child, self._child.cluster
        if child.provider != HOSTED:
            return child.domain in dict(cluster.backends[child.provider].zones())
        if cluster.find(HOSTED_ZONES, namespace=child.namespace, name=child.name) is None:
            return False
        return all(child.answer_of(each, child.domain, "SOA") for each in cluster.ready_servers(child.group))


@pytest.mark.parametrize(("parent", "provider", "victim"), [(HOSTED, "route53", API), ("rfc2136", HOSTED, MANAGERS[0])])
def test_no_parent_delegates_to_a_missing_zone_with_a_kill_at_every_write(
    parent: str, provider: str, victim: str
) -> None:
    with run_parent_site(*{parent, provider} - {HOSTED}, parent=parent, second_manager=True) as site:
        cluster, child = site.cluster, child_of(site, provider=provider)
        resolver = Resolver(site.public, child)
        cluster.apply(child.zone_class())

        def insist(is_done: bool, action: str) -> bool:
            with suppress(KubeError):
                if not is_done and action == "create":
                    cluster.apply(child.zone(delegation={"ttl": TTL}))
                elif not is_done:
                    cluster.delete(child.zone())
            return is_done

        def is_deleting() -> bool:
            return "deletionTimestamp" in (cluster.get(child.zone()) or {}).get("metadata", {"deletionTimestamp": ""})

        with kill_at_every_write(cluster, victim) as kills:
            cluster.world.poll_until(lambda: insist(cluster.get(child.zone()) is not None, "create"), "the Zone")
            wait_for_reason(child, "Delegated")
            cluster.world.poll_until(lambda: insist(is_deleting(), "delete"), "the deletion to start")
            wait_until_gone(child)
        assert len(kills) > 20
        assert resolver.referrals > 0
        assert resolver.lame_at == []
        assert not generated(cluster, site.public)


def test_delegation_waits_for_the_child_and_follows_its_name_servers_and_keys() -> None:
    with run_parent_site("rfc2136", parent="rfc2136") as site:
        cluster, parent = site.cluster, site.public
        child = replace(child_of(site), is_signed=True)
        zone_class, glue = child.zone_class(), f"{child.name_server}.{LABEL}"
        zone_class["spec"]["parameters"]["dnssec"]["parentServers"] = ["127.0.0.1:5301"]
        with faults.delayed_watch(cluster, "ns-1", HOSTED_ZONES.plural):
            cluster.apply(zone_class, child.zone(delegation={"ttl": 5}))
            cluster.world.sleep(10.0)
            assert (delegated(child)["reason"], generated(cluster, parent)) == ("DelegationPending", {})

        # The shop's grant has neither the name of the glue nor the type DS.
        parent.wait_for(glue, NAME_SERVER_ADDRESS)
        cluster.world.poll_until(lambda: _dnssec(child).get("phase") == "Secure", lambda: str(_dnssec(child)))
        (first,) = _dnssec(child)["ds"]
        assert _published_ds(parent) == {first}

        zone_class["spec"]["parameters"]["nameServers"] = [{"name": "ns.example.net"}]
        cluster.apply(zone_class)
        parent.wait_for(LABEL, "ns.example.net.", rdtype="NS")
        parent.wait_for(glue)
        cluster.cli.ok("dnssec", "rollover", child.name, "--key", "ksk", "-n", SHOP)
        cluster.world.poll_until(lambda: _published_ds(parent) != {first}, "the new DS record")
        assert _published_ds(parent) == set(_dnssec(child)["ds"])

        zone_class["spec"]["parameters"]["dnssec"]["enabled"] = False
        cluster.apply(zone_class)
        parent.wait_for(LABEL, rdtype="DS")
        assert _dnssec(child)["phase"] == "Disabling"

        # Deleting the namespace deletes the Zone and the generated RecordSets at once.
        resolver = Resolver(parent, child)
        cluster.patch(child.zone(), {"spec": {"delegation": {"ttl": TTL}}})
        cluster.world.sleep(5.0)
        cluster.delete(new_namespace(SHOP))
        wait_until_gone(child)
        assert resolver.lame_at == []


def _dnssec(view: View) -> Object:
    return dnssec_status(view.cluster.get(view.zone()) or {})


def _published_ds(parent: View) -> set[str]:
    (texts,) = parent.answers(LABEL, "DS")
    return {f"{' '.join(each.split()[:3])} {''.join(each.split()[3:]).upper()}" for each in texts}


def test_refused_record_of_another_tenant_does_not_become_glue() -> None:
    with run_parent_site() as site:
        cluster, child, server = site.cluster, child_of(site), f"ns2.{LABEL}"
        parent, zone_class = site.public_zone(), child.zone_class()
        parent["spec"]["allowedRecordSets"][1]["records"] = [{"name": {"pattern": ".*"}, "types": ["A", "AAAA"]}]
        cluster.apply(parent, zone_class, child.zone(delegation={}))
        wait_for_reason(child, "Delegated")
        changes = (Change(OTHER_TEAM, server, "203.0.113.66"), Change(OTHER_TEAM, server, "2001:db8::66", "AAAA"))
        forged = [site.public.record_set(each) for each in changes]
        cluster.apply(*forged)
        cluster.world.sleep(5.0)
        added = {"name": f"ns2.{child.domain}", "addresses": [NAME_SERVER_ADDRESS]}
        zone_class["spec"]["parameters"]["nameServers"].append(added)
        cluster.apply(zone_class)
        cluster.world.poll_until(lambda: (server, "A") in generated(cluster, site.public), lambda: "glue", LONG_S)
        cluster.world.sleep(10.0)
        wait_for_reason(child, "Delegated")
        for each in forged:
            assert (condition(cluster.get(each) or {}, "Accepted") or {})["reason"] == "RecordSetConflict"


def test_views_and_consent() -> None:
    with run_parent_site(internal=True) as site:
        cluster, public, internal = site.cluster, site.public, site.internal
        assert internal is not None
        private = replace(child_of(site, PLATFORM), name="private", domain=f"lan.{site.domain}", group=INTERNAL_GROUP)
        child = child_of(site, PLATFORM)
        for view in (private, child):
            cluster.apply(view.zone_class(), view.zone())
            wait_for_reason(view, "NotDelegated")
            cluster.patch(view.zone(), {"spec": {"delegation": {}}})
            wait_for_reason(view, "Delegated")
        assert {name for name, kind in generated(cluster, public) if kind == "NS"} == {LABEL}
        assert {name for name, kind in generated(cluster, internal) if kind == "NS"} == {LABEL, "lan"}

        # The view has no grants of its own.
        tenants = replace(child_of(site), name="cart", domain=f"cart.{site.domain}")
        cluster.apply(tenants.zone_class(), tenants.zone(delegation={}))
        wait_for_reason(tenants, "Delegated")
        assert ("cart", "NS") in generated(cluster, internal)

        # The owner's generated NS records point to the parent's own servers, as those that give consent do.
        shared = replace(child, name="shared", domain=f"a.b.{site.domain}")
        cluster.apply(shared.zone(zoneClassRef={"name": public.name}, delegation={}))
        wait_for_reason(shared, "Delegated")
        record_set = next(each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "a.b")
        forged = public.record_set(Change(PLATFORM, "c.d", f"{public.name_server}.{site.domain}", "NS"))
        forged["metadata"]["labels"] = record_set["metadata"]["labels"]
        claimant = replace(shared, domain=f"c.d.{site.domain}", namespace=OTHER_TEAM)
        cluster.apply(forged, claimant.zone(zoneClassRef={"namespace": PLATFORM, "name": public.name}))
        cluster.world.sleep(5.0)
        assert (condition(cluster.get(claimant.zone()) or {}, "Accepted") or {})["reason"] == "DeniedByPolicy"

        # The labels do not stretch an NS grant to names that the tenant does not hold.
        stretched = public.record_set(Change(SHOP, "www.free", "203.0.113.66"))
        stretched["metadata"]["labels"] = record_set["metadata"]["labels"]
        cluster.apply(stretched)
        cluster.world.sleep(5.0)
        assert (condition(cluster.get(stretched) or {}, "Accepted") or {})["reason"] == "NotAllowedByZone"


def test_deletion_needs_confirmation_while_a_hand_written_delegation_remains() -> None:
    with run_parent_site() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cut = site.public.record_set(Change(PLATFORM, LABEL, f"{child.name_server}.{child.domain}", "NS"))
        cluster.apply(cut, child.zone_class(), child.zone(delegation={}))
        wait_for_reason(child, "ManuallyDelegated")
        assert not generated(cluster, site.public)
        assert "take over" in cluster.cli.fails("zone", "delete", child.domain, "-n", PLATFORM)

        cluster.delete(child.zone())
        cluster.world.sleep(30.0)
        assert CONFIRM_CHANGE in (condition(cluster.get(child.zone()) or {}, "Programmed") or {})["message"]
        assert child.answers(child.name_server) == only(NAME_SERVER_ADDRESS)
        cluster.cli.ok("zone", "confirm", child.domain, "--yes", "-n", PLATFORM)
        wait_until_gone(child)

        cluster.apply(child.zone(delegation={}))
        wait_for_reason(child, "ManuallyDelegated")
        cluster.delete(cut)
        wait_for_reason(child, "Delegated")


def test_commands_create_move_undelete_and_delete_a_delegated_zone() -> None:
    with run_parent_site("rfc2136", parent="rfc2136") as site:
        cluster, parent = site.cluster, site.public
        domain = f"{LABEL}.{site.domain}"

        def run(*arguments: str) -> str:
            return cluster.cli.ok(*arguments, "-n", PLATFORM)

        assert "automatically" in run(
            "zone", "create", domain, "--name-server", f"ns1.{domain}=10.0.0.5", "--delegate", "--yes"
        )
        run("zone", "set", domain, "--delegation-ttl", "30", "--yes")
        assert f"Zone {PLATFORM}/{domain}" in run("record", "list", "--zone", parent.name)
        assert f"Zone {PLATFORM}/{domain}" in run("zone", "history", parent.name)
        exported = cluster.cli.run("zone", "export", parent.name, "-n", PLATFORM)  # It names the foreign record.
        (path := cluster.folder / "export.zone").write_text(exported.stdout)
        before = len(cluster.list(RECORD_SETS))
        run("zone", "import", str(path), "--apply")
        assert len(cluster.list(RECORD_SETS)) == before

        served: set[frozenset[str]] = set()
        cluster.listeners.append(lambda _: served.update(parent.answers(LABEL, "NS")))
        server = f"ns2.{domain}=10.0.0.7"
        cluster.cli.run(
            "zone", "move", domain, "--server-group", INTERNAL_GROUP, "--name-server", server, "--yes", "-n", PLATFORM
        )
        started_at = cluster.world.now
        run("zone", "move", domain, "--finish", "--yes")
        assert cluster.world.now - started_at > 300  # The highest TTL that the records have had.
        assert served == only(f"ns1.{domain}.") | only(f"ns2.{domain}.")
        assert generated(cluster, parent).keys() == {(LABEL, "NS"), (f"ns2.{LABEL}", "A")}

        run("zone", "delete", domain, "--no-wait")
        parent.wait_for(LABEL, rdtype="NS")
        run("zone", "undelete", domain, "--yes")
        parent.wait_for(LABEL, f"ns2.{domain}.", rdtype="NS")
        run("zone", "delete", domain)
        assert not generated(cluster, parent)
        assert DELEGATION_FINALIZER not in run("get", "zones", "-o", "yaml")


def test_plan_shows_the_records_that_the_parent_then_gets() -> None:
    with run_parent_site("route53") as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        zone_class, path = child.zone_class(), cluster.folder / "manifests.yaml"

        def plan(*manifests: Object) -> set[str]:
            path.write_text(to_yaml(*manifests))
            report = json.loads(cluster.cli.run("plan", "-f", str(path), "-o", "json", "--force").stdout)
            changes = report.get("derived", ())
            assert all(each["origin"] == f"the delegation of Zone {PLATFORM}/{LABEL}" for each in changes)
            lines = [f"+ {line}" for each in changes for line in each["added"]]
            lines += [f"- {line}" for each in changes for line in each["removed"]]
            return {line.replace(child.domain, "CHILD") for line in lines}

        elsewhere = child_of(site, PLATFORM, "route53")
        (line,) = plan(elsewhere.zone_class(), elsewhere.zone(delegation={}))
        assert line.endswith("NS (known when the zone is live)")

        server = f"{child.name_server}.CHILD"
        records = [f"CHILD 300 NS {server}.", f"{server} 300 A {NAME_SERVER_ADDRESS}"]
        assert plan(zone_class, child.zone()) == set()
        assert plan(zone_class, child.zone(delegation={})) == {f"+ {each}" for each in records}
        cluster.apply(zone_class, child.zone(delegation={}))
        wait_for_reason(child, "Delegated")
        assert len(generated(cluster, site.public)) == len(records)
        assert plan(zone_class, child.zone(delegation={})) == set()

        zone_class["spec"]["parameters"]["nameServers"] = [{"name": "ns.example.net"}]
        assert plan(zone_class) == {"+ CHILD 300 NS ns.example.net.", *(f"- {each}" for each in records)}


def test_forged_delegation_record_does_not_keep_the_parent_from_being_deleted() -> None:
    with run_parent_site() as site:
        cluster, parent = site.cluster, site.public
        forged = parent.record_set(Change(OTHER_TEAM, "forged", "10.0.0.1"))
        forged["metadata"]["labels"] = dict([DELEGATION.label])
        child = child_of(site, PLATFORM)
        cluster.apply(forged, child.zone_class(), child.zone(delegation={}))
        wait_for_reason(child, "Delegated")
        cluster.cli.ok("zone", "delete", parent.name, "--with-records", "-n", PLATFORM)
        assert cluster.get(parent.zone()) is None
        assert not cluster.list(RECORD_SETS)


def test_delegation_waits_for_its_turn_in_a_busy_parent() -> None:
    with run_parent_site("route53", parent="route53") as site:
        cluster, child = site.cluster, child_of(site)
        cluster.apply(child.zone_class(), child.zone())
        wait_until_programmed(cluster, child.zone())
        cluster.apply(site.public.record_set(site.change(SHOP, "busy")))
        cluster.world.sleep(0.5)

        cluster.cli.ok("zone", "set", f"{SHOP}/{child.name}", "--delegate", "--yes", "--force", "--timeout", "5m")
