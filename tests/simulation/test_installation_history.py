"""The history has all zones, their settings, the names of sources, and the edits that were reverted at a provider."""

import json
from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone_history import ZONE_HISTORIES, ZoneHistorySpec
from controllers.runtime.recorder import EVENTS
from dns_api.cli.console.command import VIEWS
from tests.simulation.console_pages import request
from tests.simulation.held_zones import Zone
from tests.simulation.undo_sites import on_call
from tests.simulator.site import ANCHOR, HOSTED, PLATFORM, SHOP, Change
from tests.support.gateway_move import ingress

pytestmark = pytest.mark.slow
(ZONE_HISTORY,) = (each for each in VIEWS if each.endswith("}/history"))


@pytest.fixture
def user():
    with on_call(HOSTED, HOSTED, sources=frozenset({"ingress"})) as user:
        yield user


def as_token(user, folder, name, *scope):
    (folder / name).write_text(user.cluster.cli.ok("token", "create", name, *scope))
    return replace(user.cluster.cli, environment={**user.cluster.cli.environment, "KUBECONFIG": str(folder / name)})


def test_actions_of_all_zones_are_listed_and_narrowed(user, tmp_path):
    user.act("record add old.z0.test A 192.0.2.11")
    user.world.sleep(3600)
    user.act("record add www.z1.test A 192.0.2.11")
    alice = as_token(user, tmp_path, "alice", "--role", "edit", "-n", PLATFORM)
    replaced = alice.run(
        "record", "replace", "192.0.2.11", "192.0.2.2", "--yes", "--message", "OPS-12: new host\n\nbody"
    )

    def summaries(options):
        return [each["summary"] for each in user.actions(options)]

    both = "Changed old A, changed www A"
    assert summaries("--since 30m") == ["Created www A", both]
    assert summaries("--by dns-api-replace") == [both]
    assert summaries("--name old.z0.test") == ["Created old A", "Changed old A"]
    latest = user.actions()[-1]
    assert latest["message"] == "OPS-12: new host"
    assert f"--action {latest['action']}`" in replaced.stderr
    assert all(each in user.run("zone history").stdout for each in (latest["action"], "2 zones", "(OPS-12: new host)"))
    assert f"--action {latest['action']}`" in user.run("zone undo z0.test --dry-run").stdout

    bob = as_token(user, tmp_path, "bob", "--role", "edit", "--zone", f"{PLATFORM}/z1")
    assert ("z1.test" in (listed := bob.ok("zone", "history")), "z0" in listed) == (True, False)

    page = user.cluster.user.run(request(user.views[0], "/history", {"by": "dns-api-replace"}, is_post=False))
    assert ("OPS-12: new host" in page, f"/undo?action={latest['action']}" in page, "Created" in page) == (
        True,
        True,
        False,
    )
    plan = user.cluster.user.run(request(user.views[0], "/undo", {"action": latest["action"]}, is_post=False))
    assert ("old.z0.test" in plan, "www.z1.test" in plan) == (True, True)


def test_user_is_told_what_is_out_of_reach(user, tmp_path):
    tenant = as_token(user, tmp_path, "tenant", "--role", "edit", "-n", SHOP)
    for zone in range(2):
        tenant.ok("record", "add", f"blog.z{zone}.test", "A", "192.0.2.11")
    replaced = tenant.run("record", "replace", "192.0.2.11", "192.0.2.2", "--yes")
    assert (replaced.code, "zone undo" in replaced.output) == (0, False)
    assert "you cannot read the history" in tenant.run("zone", "history").stderr
    assert "give the full name" in user.run("zone history --name blog").stderr

    elsewhere = user.cluster.cli.run("zone", "undo", "--action", user.actions()[-1]["action"], "-n", SHOP, "--yes")
    assert (elsewhere.code, "omit -n" in elsewhere.stderr, user.values("blog")) == (1, True, {"192.0.2.2"})


def test_message_of_a_command_without_an_entry_is_in_the_log(user):
    with capture_logs() as logged:
        user.run("token create carol --role view --message 'für OPS-13'")
    assert {each.get("message") for each in logged if each["event"] == "Object changed"} == {"für OPS-13"}
    assert (
        "at most 200 characters" in user.run(f"record add x.z0.test A 192.0.2.11 --message {201 * 'x'}", code=2).stderr
    )


def test_apply_and_delete_are_one_action_with_their_message(user, tmp_path):
    manifests = [each.record_set(Change(PLATFORM, "www", "192.0.2.11")) for each in user.views]
    (path := tmp_path / "all.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))
    user.run(f"apply -f {path} --message abc123")
    user.world.sleep(10)
    user.act("record set www.z0.test A 192.0.2.2 --force")
    user.run(f"apply -f {path} --force --message def456")
    user.world.sleep(10)
    deleted = user.run(f"delete -f {path} --message gone")
    assert [(each["message"], len(each["zones"])) for each in user.actions()[-4:]] == [
        ("abc123", 2),
        (None, 1),
        ("def456", 1),
        ("gone", 2),
    ]
    user.follow(deleted.stderr, "zone undo")
    assert [user.values("www", zone=zone) for zone in range(2)] == [{"192.0.2.11"}] * 2


@pytest.mark.parametrize(
    ("edit", "summary", "earlier"),
    [
        ("zone set z0.test --name-server ns.example.net", "the settings", "Name servers was ns-z0.z0.test="),
        ("zone set z0.test --negative-ttl 77 --allow-transfer 192.0.2.53", "the settings", "Allow transfers was none"),
        ("zone set z0.test --change-guard 30%", "the settings", "Change guard was off"),
        ("zone set z0.test --deletion-protection", "the settings", "Deletion protection was off"),
        ("zone set z0.test --reachable-from private-network", "the settings", "reachableFrom was not set"),
        ("zone grant z0.test blog blog", "the grants", "Grant was "),
        ("zone sources z0.test --select ingress-class=public", "the sources", "sources was not set"),
    ],
)
def test_edit_of_a_setting_is_an_entry_that_an_undo_refuses_with_the_way_back(user, edit, summary, earlier):
    def specs():
        return [each["spec"] for ref in (ZONES, ZONE_CLASSES) for each in user.cluster.list(ref)]

    user.act("record add www.z0.test A 192.0.2.11")
    shown = user.run("zone show z0.test -o json").stdout
    before = specs()
    user.act(f"{edit} --message why")
    entry = user.entries()[-1]
    assert (entry["summary"], entry["message"], specs() != before) == (f"Changed {summary}", "why", True)
    assert summary in user.cluster.user.run(request(user.views[0], ZONE_HISTORY, {}, is_post=False))

    refused = user.run("zone undo z0.test --yes", code=1).stderr
    assert (earlier in refused, user.values("www")) == (True, {"192.0.2.11"})
    for line in refused.splitlines():
        if "take that back with" in line:
            user.follow(line, "zone set")
    user.world.sleep(30)
    now, then = (json.loads(each) for each in (user.run("zone show z0.test -o json").stdout, shown))
    assert (now["settings"], now["grants"], specs()[:2]) == (then["settings"], then["grants"], before[:2])


@pytest.mark.parametrize(
    ("edit", "first", "later"),
    [
        ("zone grant z0.test {0} {0}", "pay", "blog"),
        ("zone set z0.test --add --allow-transfer {}", "198.51.100.7", "198.51.100.8"),
    ],
)
def test_way_back_from_an_edit_of_a_setting_keeps_later_edits(user, edit, first, later):
    action = user.act(edit.format(first))
    user.act(edit.format(later))
    user.world.sleep(5)
    user.follow(user.run(f"zone undo --action {action}", code=1).stderr, "zone set")
    shown = user.run("zone show z0.test").stdout
    assert (first in shown, later in shown) == (False, True)
    assert "has no entry 999" in user.run("zone history z0.test --revision 999", code=1).stderr


def test_history_keeps_no_secret_and_nothing_of_a_class_in_another_namespace(user):
    tenant = replace(user.views[0], name="tenant", domain="tenant.test", namespace=SHOP)
    user.cluster.apply(tenant.zone(zoneClassRef={"namespace": PLATFORM, "name": "z0"}))
    user.world.sleep(30)
    user.cluster.patch(user.views[0].zone_class(), {"spec": {"parameters": {"transfer": {"allow": ["192.0.2.53"]}}}})
    user.world.sleep(30)
    (stored,) = (each for each in user.cluster.list(ZONE_HISTORIES) if each["metadata"]["namespace"] == SHOP)
    (revision,) = ZoneHistorySpec.model_validate(stored["spec"]).decode()
    assert [each.path for each in revision.settings] == ["ZoneClass"]
    assert "192.0.2.53" not in f"{revision}{stored}"
    assert "192.0.2.53" in json.dumps(user.entries()[-1])


def test_entry_of_a_source_names_the_ingress(user):
    manifest = ingress({"namespace": PLATFORM, "name": "oops"}, "login.z0.test")
    user.cluster.apply(manifest)
    user.cluster.apply(
        manifest | {"status": {"loadBalancer": {"ingress": [{"ip": "198.18.0.9"}]}}}, subresource="status"
    )
    user.world.sleep(30)
    user.cluster.delete(manifest)
    user.world.sleep(600)
    assert [each["by"] for each in user.entries(0, "--name login")] == [f"Ingress {PLATFORM}/oops"] * 2
    assert len(user.actions(f"--by {PLATFORM}/oops")) == 2


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "rfc2136", "webhook"])
def test_reverted_edit_at_the_provider_keeps_its_value(provider):
    with on_call(provider) as user:
        user.act("record add mq.z0.test A 192.0.2.11 --ttl 300")
        user.cluster.patch(user.views[0].zone_class(), {"spec": {"ttl": {"minimum": 600}}})
        user.world.sleep(900)
        assert [each["summary"] for each in user.entries() if each["reverts"]] == []
        count = len(user.entries())

        user.cluster.backends[provider].set_addresses("z0.test", "mq.z0.test", "192.0.2.99")
        user.world.poll_until(lambda: user.values("mq") == {"192.0.2.11"}, "the repair", timeout_s=7200)
        (entry,) = user.entries()[count:]
        assert entry["summary"] == "Reverted an edit of mq A at the provider"
        assert "A 192.0.2.99" in user.run("zone history z0.test --name mq").stdout
        (event,) = (each for each in user.cluster.list(EVENTS) if each["reason"] == "OutsideEditReverted")
        assert ("192.0.2.99" in event["message"], ANCHOR in event["message"]) == (True, False)
        assert "changed no record set" in user.run(f"zone undo z0.test --revision {entry['number']}", code=1).stderr


def test_held_deletion_that_is_taken_back_with_other_values_is_no_edit_at_the_provider():
    with on_call("route53") as user:
        zone = Zone(user.cluster, "route53")
        zone.prune()
        zone.settle()
        user.cluster.apply(*(zone.view.record_set(replace(each, value="198.18.9.9")) for each in zone.changes))
        zone.view.wait_for("h0", "198.18.9.9")
        zone.settle()
        assert [each["summary"] for each in user.actions() if "Reverted" in each["summary"]] == []
