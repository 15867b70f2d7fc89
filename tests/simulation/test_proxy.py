"""A name that Cloudflare proxies stays proxied, however its records are written, unless someone says otherwise."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

import pytest

from controllers.api.group import RECORD_SETS
from controllers.runtime.recorder import EVENTS
from dns_api.cli.console.command import VIEWS
from tests.simulation.console_pages import request
from tests.simulation.hostnames import events
from tests.simulation.orphans import SETTLE_S, rebuild, run_tracked_zone
from tests.simulation.public_zones import expose as expose_ingress
from tests.simulation.tracked_zones import check_drift, expose, list_entries, publications
from tests.simulator.backends import CloudflareBackend
from tests.simulator.cluster import Object
from tests.simulator.site import PLATFORM, SHOP, Change, Site, View

pytestmark = pytest.mark.slow

ORIGIN, OTHER, THIRD = "203.0.113.50", "203.0.113.51", "203.0.113.52"
IPV6: Final = "2001:db8::50"
BALANCER: Final = "lb.example.net"
RECORD_PAGE: Final = next(each for each in VIEWS if each.endswith("/record"))


@dataclass
class Cloudflare:
    """A zone at the fake. `exposed` has each label that any request has ever given an unproxied address or CNAME."""

    site: Site
    zone: Object
    exposed: set[str] = field(default_factory=set)

    @property
    def backend(self) -> CloudflareBackend:
        backend = self.site.cluster.backends["cloudflare"]
        assert isinstance(backend, CloudflareBackend)
        return backend

    @property
    def records(self) -> dict[str, Any]:
        return self.backend._state.records[self.backend._zone_id(self.site.domain)]

    def label_of(self, record: Object) -> str:
        return str(record["name"].removesuffix(f".{self.site.domain}"))

    def add_by_hand(self, label: str, content: str, kind: str = "A", *, proxied: bool = True) -> None:
        name = f"{label}.{self.site.domain}".removeprefix("@.")
        zone_id = self.backend._zone_id(self.site.domain)
        self.backend._state.add_record(zone_id, type=kind, name=name, content=content, ttl=1, proxied=proxied)

    def delete_by_hand(self, label: str) -> None:
        for key in [key for key, each in self.records.items() if self.label_of(each) == label]:
            del self.records[key]

    def at(self, label: str) -> set[tuple[str, bool]]:
        return {(each["content"], each["proxied"]) for each in self.records.values() if self.label_of(each) == label}

    def record_set(self, label: str, value: str, kind: str = "A", **spec: object) -> Object:
        manifest = self.site.public.record_set(
            Change(PLATFORM, label.replace("*", "any").replace("_", ""), value, kind)
        )
        manifest["spec"] |= {"name": label, **spec}
        if "ttl" in manifest["spec"].get("options", {}):
            del manifest["spec"]["ttl"]
        return manifest

    def apply(self, *manifests: Object) -> None:
        self.site.cluster.apply(*manifests)
        self.settle()

    def settle(self) -> None:
        self.site.cluster.world.sleep(SETTLE_S)

    def run(self, *arguments: str) -> str:
        result = self.site.cluster.cli.run(*arguments, "-n", PLATFORM)
        assert result.code == 0, result.stderr
        return result.stdout + result.stderr


PROXIED: Final = {"proxied": True, "ttl": "Auto"}


@pytest.fixture
def cloudflare(monkeypatch: pytest.MonkeyPatch) -> Iterator[Cloudflare]:
    with run_tracked_zone("cloudflare") as (site, zone):
        zone_at_fake = Cloudflare(site, zone)
        batch = zone_at_fake.backend._state.batch

        def watch(*arguments: Any) -> Any:
            result = batch(*arguments)
            for record in (each for kind in ("posts", "patches", "puts") for each in result.get(kind) or ()):
                if record["type"] in ("A", "AAAA", "CNAME") and not record["proxied"]:
                    zone_at_fake.exposed.add(zone_at_fake.label_of(record))
            return result

        monkeypatch.setattr(zone_at_fake.backend._state, "batch", watch)
        yield zone_at_fake
        assert site.cluster.world.logged_errors() == ""


@pytest.mark.parametrize("is_by_hand", [True, False])
def test_new_names_below_a_proxied_wildcard(cloudflare: Cloudflare, is_by_hand: bool) -> None:
    site = cloudflare.site
    if is_by_hand:
        cloudflare.add_by_hand("*", ORIGIN)
    else:
        cloudflare.apply(cloudflare.record_set("*", ORIGIN, options=PROXIED))
    expose(site, "admin", OTHER)
    expose(site, "cdn", BALANCER)
    expose(site, "direct", THIRD, cloudflare_proxied="false")
    cloudflare.apply(
        cloudflare.record_set("same", ORIGIN),
        cloudflare.record_set("same", IPV6, "AAAA"),
        cloudflare.record_set("mail", THIRD),
        cloudflare.record_set("_service", ORIGIN),
        cloudflare.record_set("ssh", ORIGIN, options={"proxied": False}),
    )
    cloudflare.apply(cloudflare.record_set("api.admin", ORIGIN))
    added = cloudflare.run("record", "add", f"new.{site.domain}", "A", ORIGIN)
    leaving = cloudflare.run("record", "add", f"smtp.{site.domain}", "A", THIRD)
    cloudflare.run("record", "add", f"vpn.{site.domain}", "A", ORIGIN, "--no-proxied")

    assert cloudflare.exposed == {"direct", "mail", "_service", "ssh", "smtp", "vpn"}
    assert cloudflare.at("same") == {(ORIGIN, True), (IPV6, True)}
    for label, target in {"admin": OTHER, "cdn": BALANCER, "api.admin": ORIGIN, "new": ORIGIN}.items():
        assert cloudflare.at(label) == {(target, True)}
    assert not {f"admin {OTHER}", f"same {ORIGIN}", f"new {ORIGIN}"} & list_entries(site)

    wildcard = f"*.{site.domain}"
    assert f"is proxied, like {wildcard}" in added
    assert f"leaves the proxy of {wildcard}" in leaving
    assert f"is proxied, like {wildcard}" in events(site, SHOP, "admin")[-1]["message"]
    warnings = [each["message"] for each in site.cluster.list(EVENTS) if each["reason"] == "NotProxied"]
    assert sorted(each.partition(".")[0] for each in warnings) == ["_service", "mail", "smtp"]
    (row,) = (
        each.split() for each in cloudflare.run("record", "list", site.domain).splitlines() if each.startswith("new.")
    )
    assert row[2:4] == ["auto", "proxied"]
    assert '"proxyReason": "Wildcard"' in json.dumps(
        json.loads(cloudflare.run("record", "list", site.domain, "-o", "json"))
    )


def test_plan_says_what_happens_below_a_wildcard(cloudflare: Cloudflare) -> None:
    cloudflare.apply(cloudflare.record_set("*", ORIGIN, options=PROXIED))
    add = ("record", "add", f"new.{cloudflare.site.domain}", "A", "--dry-run")
    assert "is proxied, like *." in cloudflare.run(*add, ORIGIN)
    assert "leaves the proxy of *." in cloudflare.run(*add, OTHER)
    assert "proxy" not in cloudflare.run(*add, OTHER, "--no-proxied")


def test_which_wildcard_covers_a_name(cloudflare: Cloudflare) -> None:
    cloudflare.add_by_hand("@", ORIGIN)
    cloudflare.add_by_hand("*", cloudflare.site.domain, "CNAME")
    cloudflare.add_by_hand("*.lab", OTHER, proxied=False)
    cloudflare.add_by_hand("office", OTHER, proxied=False)
    cloudflare.add_by_hand("_acme-challenge.empty", '"proof"', "TXT", proxied=False)
    labels = ("plain", "a.b.c", "empty", "x.empty", "*.dev", "x.lab", "x.office")
    for label in labels:
        cloudflare.apply(cloudflare.record_set(label, ORIGIN))
    assert all(map(cloudflare.at, labels))
    assert cloudflare.exposed == {"x.lab", "x.office"}


def test_glue_does_not_inherit_the_proxy(cloudflare: Cloudflare) -> None:
    cloudflare.add_by_hand("*", ORIGIN)
    delegation = cloudflare.record_set("lab", f"ns1.lab.{cloudflare.site.domain}", "NS")
    cloudflare.apply(delegation, cloudflare.record_set("ns1.lab", ORIGIN))
    assert cloudflare.at("ns1.lab") == {(ORIGIN, False)}


def test_decision_outlasts_edits_restarts_and_a_rebuild(cloudflare: Cloudflare) -> None:
    site = cloudflare.site
    early, late = cloudflare.record_set("early", ORIGIN), cloudflare.record_set("late", ORIGIN)
    cloudflare.apply(early)
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.apply(late)
    expose(site, "web", ORIGIN)
    cloudflare.settle()

    cloudflare.delete_by_hand("early")
    check_drift(site)
    assert cloudflare.at("early") == {(ORIGIN, False)}

    cloudflare.delete_by_hand("*")
    cloudflare.delete_by_hand("late")
    site.cluster.remove_managers()
    site.cluster.restore_managers()
    cloudflare.settle()
    check_drift(site)
    assert cloudflare.at("late") == {(ORIGIN, True)}
    for target in (OTHER, BALANCER, IPV6, THIRD):
        expose(site, "web", target)
        cloudflare.settle()
        assert cloudflare.at("web") == {(target, True)}

    cloudflare.apply(cloudflare.record_set("late", ORIGIN, disabled=True))
    assert not cloudflare.at("late")
    cloudflare.apply(late)
    assert cloudflare.at("late") == {(ORIGIN, True)}

    cloudflare.add_by_hand("*", ORIGIN)
    rebuild(site, cloudflare.zone)
    cloudflare.apply(early, cloudflare.record_set("late", OTHER))
    assert [cloudflare.at(each) for each in ("early", "late", "web")] == [
        {(ORIGIN, False)},
        {(OTHER, True)},
        {(THIRD, True)},
    ]
    assert cloudflare.exposed == {"early"}


@pytest.mark.parametrize("target", [OTHER, IPV6, BALANCER])
def test_takeover_keeps_the_proxy(cloudflare: Cloudflare, target: str) -> None:
    site = cloudflare.site
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.add_by_hand("pay", ORIGIN)
    cloudflare.add_by_hand("open", ORIGIN, proxied=False)
    for label in ("pay", "open"):
        expose(site, label, target)
    cloudflare.settle()
    cloudflare.run("zone", "set", site.domain, "--take-over", f"{SHOP}/pay", "--take-over", f"{SHOP}/open", "--yes")
    cloudflare.settle()
    assert (cloudflare.at("pay"), cloudflare.at("open")) == ({(target, True)}, {(target, False)})
    assert cloudflare.exposed == {"open"}
    assert "The name stays proxied." in [each.get("message") for each in publications(site.cluster)]


@pytest.mark.parametrize("match", ["Exact", "Targets", "Any"])
def test_adoption_keeps_the_proxy(cloudflare: Cloudflare, match: str) -> None:
    cloudflare.add_by_hand("pay", ORIGIN)
    for address in (ORIGIN, OTHER):
        cloudflare.apply(cloudflare.record_set("pay", address, adoption={"enabled": True, "match": match}))
    assert cloudflare.at("pay") == {(OTHER, True)}
    assert not cloudflare.exposed


def test_only_false_turns_the_proxy_off(cloudflare: Cloudflare) -> None:
    site = cloudflare.site
    for label in ("annotated", "defaulted"):
        expose(site, label, ORIGIN, cloudflare_proxied="true")
        cloudflare.settle()
        expose(site, label, ORIGIN)
    expose(site, "plain", OTHER)
    cloudflare.settle()
    assert cloudflare.exposed == {"plain"}

    expose(site, "annotated", ORIGIN, cloudflare_proxied="false")
    cloudflare.settle()
    assert cloudflare.exposed == {"plain", "annotated"}

    site.cluster.patch(cloudflare.zone, {"spec": {"sources": {"defaults": {"proxied": False}}}})
    cloudflare.settle()
    assert cloudflare.at("defaulted") == {(ORIGIN, False)}
    (plain,) = (each for each in site.cluster.list(RECORD_SETS) if each["spec"]["name"] == "plain")
    assert plain["metadata"]["generation"] == 1


def test_proxy_returns_after_a_private_address(cloudflare: Cloudflare) -> None:
    cloudflare.add_by_hand("*", ORIGIN)
    for address, is_proxied in [(ORIGIN, True), ("10.0.0.7", False), (OTHER, True)]:
        cloudflare.apply(cloudflare.record_set("app", address))
        assert cloudflare.at("app") == {(address, is_proxied)}


def test_edits_of_a_name_that_has_inherited_the_proxy(cloudflare: Cloudflare) -> None:
    name = f"app.{cloudflare.site.domain}"
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.run("record", "add", name, "A", ORIGIN)
    assert "is unchanged" in cloudflare.run("record", "set", name, "A", ORIGIN)
    assert f"{OTHER} (proxied)" in cloudflare.run("record", "set", name, "A", OTHER)
    refused = cloudflare.site.cluster.cli.run("record", "set", name, "A", "--ttl", "10m", "-n", PLATFORM)
    assert "cannot have a fixed TTL" in refused.stderr
    assert not cloudflare.exposed
    assert "origin becomes public" in cloudflare.run("record", "set", name, "A", "--no-proxied")
    assert cloudflare.at("app") == {(OTHER, False)}


def test_console_can_refuse_the_proxy(cloudflare: Cloudflare) -> None:
    cloudflare.add_by_hand("*", ORIGIN)
    view = cloudflare.site.public
    for label, switches in {"web": {}, "mail": {"dns_only": "on"}}.items():
        form = {"name": label, "type": "A", "values": ORIGIN, **switches}
        plan = view.cluster.user.run(request(view, RECORD_PAGE, form, is_post=True))
        for token in re.findall(r'name="confirm" value="(\w+)"', plan):
            view.cluster.user.run(request(view, RECORD_PAGE, form | {"confirm": token}, is_post=True))
    cloudflare.settle()
    assert (cloudflare.at("web"), cloudflare.exposed) == ({(ORIGIN, True)}, {"mail"})


def test_import_keeps_an_unproxied_name_out_of_the_wildcards_proxy(cloudflare: Cloudflare, tmp_path: Path) -> None:
    export = tmp_path / "export.txt"
    export.write_text(f"* 1 A {ORIGIN} ; cf_tags=cf-proxied:true\nmail 1 A {ORIGIN} ; cf_tags=cf-proxied:false\n")
    with patch("dns_api.cli.zone.apply.verify_import", return_value=None):  # The fake has no name servers to query.
        cloudflare.run("zone", "import", str(export), "--origin", cloudflare.site.domain, "--apply")
    cloudflare.settle()
    assert (cloudflare.at("*"), cloudflare.at("mail")) == ({(ORIGIN, True)}, {(ORIGIN, False)})


def test_inherited_proxy_gets_no_pointer(cloudflare: Cloudflare) -> None:
    site = cloudflare.site
    reverse = View(site.cluster, "reverse", "113.0.203.in-addr.arpa")
    cloudflare.apply(reverse.zone_class(), reverse.zone(reverse={"zones": [site.public.name]}))
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.apply(cloudflare.record_set("app", ORIGIN), cloudflare.record_set("mail", OTHER))
    assert [each["spec"]["name"] for each in site.cluster.list(RECORD_SETS) if each["spec"]["type"] == "PTR"] == ["51"]


def test_restore_of_a_deleted_zone_keeps_the_proxy(cloudflare: Cloudflare) -> None:
    site = cloudflare.site
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.apply(cloudflare.record_set("app", ORIGIN))
    cloudflare.delete_by_hand("*")
    site.cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneDeletionPolicy": "Retain"}}})
    cloudflare.settle()
    output = cloudflare.run("zone", "delete", site.domain, "--yes", "--with-records")
    cloudflare.settle()
    assert not cloudflare.at("app")
    backup = re.search(r"dns-api restore ([^\s`]+)", output)
    assert backup, output
    restored = site.cluster.cli.run("restore", backup[1], "--zone", f"{PLATFORM}/{site.public.name}")
    assert restored.code == 0, restored.stderr
    cloudflare.settle()
    assert (cloudflare.at("app"), cloudflare.exposed) == ({(ORIGIN, True)}, set())


def test_rollback_of_a_deletion_keeps_the_proxy(cloudflare: Cloudflare) -> None:
    domain = cloudflare.site.domain
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.apply(cloudflare.record_set("app", ORIGIN), cloudflare.record_set("mail", THIRD))
    cloudflare.apply(cloudflare.record_set("app", OTHER))
    cloudflare.site.cluster.delete(cloudflare.record_set("app", OTHER), cloudflare.record_set("mail", THIRD))
    cloudflare.settle()
    cloudflare.run("zone", "rollback", domain, "--yes")
    assert (cloudflare.at("app"), cloudflare.at("mail")) == ({(OTHER, True)}, {(THIRD, False)})
    assert cloudflare.exposed == {"mail"}


@pytest.mark.parametrize("value", [("A", OTHER), ("CNAME", BALANCER)], ids=["edit", "change of type"])
@pytest.mark.parametrize("was_proxied", [False, True])
def test_undo_of_a_switch_returns_to_the_setting_that_the_provider_had_chosen(cloudflare, was_proxied, value):
    domain = cloudflare.site.domain
    cloudflare.add_by_hand("*", ORIGIN, proxied=was_proxied)
    cloudflare.apply(cloudflare.record_set("app", ORIGIN))
    cloudflare.run("record", "set", f"app.{domain}", *value, "--no-proxied" if was_proxied else "--proxied", "--yes")
    assert cloudflare.at("app") == {(value[1], not was_proxied)}
    cloudflare.run("zone", "undo", domain, "--yes")
    assert cloudflare.at("app") == {(ORIGIN, was_proxied)}


def test_undo_of_a_deletion_does_not_inherit_the_proxy_of_a_later_wildcard(cloudflare):
    domain = cloudflare.site.domain
    cloudflare.apply(cloudflare.record_set("ssh", ORIGIN))
    cloudflare.run("record", "delete", f"ssh.{domain}", "A")
    cloudflare.run("record", "add", f"*.{domain}", "A", ORIGIN, "--proxied")
    cloudflare.run("zone", "undo", domain, "--name", "ssh", "--yes")
    assert cloudflare.at("ssh") == {(ORIGIN, False)}


def test_undo_of_the_deletion_of_a_disabled_record_keeps_the_proxy(cloudflare):
    domain = cloudflare.site.domain
    cloudflare.add_by_hand("*", ORIGIN)
    cloudflare.apply(cloudflare.record_set("app", ORIGIN))
    cloudflare.delete_by_hand("*")
    cloudflare.run("record", "set", f"app.{domain}", "A", "--disable")
    cloudflare.run("record", "delete", f"app.{domain}", "A")
    cloudflare.run("zone", "undo", domain, "--yes")
    cloudflare.run("record", "set", f"app.{domain}", "A", "--enable")
    assert (cloudflare.at("app"), cloudflare.exposed) == ({(ORIGIN, True)}, set())


@pytest.mark.parametrize("by_other_tool", [False, True])
def test_undelete_keeps_the_proxy(cloudflare: Cloudflare, by_other_tool: bool) -> None:
    site, child = cloudflare.site, f"eu.{cloudflare.site.domain}"
    cloudflare.run("zone", "create", child, f"--zone-class={site.public.name}", "--yes", "--timeout=600s")
    cloudflare.run("record", "add", f"*.{child}", "A", ORIGIN, "--proxied")
    cloudflare.run("record", "add", f"app.{child}", "A", ORIGIN)
    cloudflare.run("record", "set", f"app.{child}", "A", OTHER)
    cloudflare.settle()
    if by_other_tool:
        cloudflare.run("delete", "zone", child, "--no-wait")
        site.cluster.delete(
            *(each for each in site.cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == child)
        )
    else:
        cloudflare.run("zone", "delete", child, "--with-records", "--yes", "--no-wait")
    site.cluster.world.sleep(30)
    cloudflare.run("zone", "undelete", child)
    in_child = cloudflare.backend._state.records[cloudflare.backend._zone_id(child)].values()
    assert ([each["proxied"] for each in in_child if each["content"] == OTHER], cloudflare.exposed) == ([True], set())


def test_name_keeps_its_inherited_proxy_in_a_new_child_zone(cloudflare: Cloudflare) -> None:
    site, cluster = cloudflare.site, cloudflare.site.cluster
    cloudflare.add_by_hand("*", ORIGIN)
    expose_ingress(cluster, f"app.eu.{site.domain}", ORIGIN)
    cloudflare.run("record", "add", f"pay.eu.{site.domain}", "A", ORIGIN)
    cloudflare.settle()

    child = f"eu.{site.domain}"
    cloudflare.run("zone", "create", child, f"--zone-class={site.public.name}", "--yes", "--timeout=600s")
    cloudflare.settle()
    expose_ingress(cluster, f"app.{child}", OTHER)
    cloudflare.settle()
    in_child = cloudflare.backend._state.records[cloudflare.backend._zone_id(child)].values()
    assert {(each["content"], each["proxied"]) for each in in_child if each["type"] == "A"} == {
        (ORIGIN, True),
        (OTHER, True),
    }
    assert (cloudflare.at("app.eu"), cloudflare.exposed) == (set(), set())
