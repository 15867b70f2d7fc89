"""`dns-api sync` makes the installation equal to a directory, and touches nothing else."""

import json
from copy import deepcopy
from dataclasses import replace
from itertools import count

import pytest

from controllers.api.group import FALLBACK_ANNOTATION, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.sync_state import SYNC_STATES
from controllers.probe.address import Address
from dns_api.operations.diagnose.zone_servers import ServerFinder, Target, ZoneServers
from tests.simulation.undo_sites import on_call
from tests.simulator.cluster import PRIMARY_PORT, Features, run_cluster
from tests.simulator.kills import Killer
from tests.simulator.site import FOREIGN, HOSTED, PLATFORM, SHOP, Change, View, create_namespaces
from tests.support.gateway_move import ingress
from tests.support.objects import new_namespace
from tests.support.pull_requests import HEAD, Repository, changed_names, live_through_pull_requests

pytestmark = pytest.mark.slow
FILE = "z0.zone"
RECORDS = "api A 192.0.2.10\napi A 192.0.2.11\nwww A 192.0.2.20\nold A 192.0.2.21\n"


def as_token(cluster, folder, name, role, *scope):
    (folder / name).write_text(cluster.cli.ok("token", "create", name, "--role", role, *scope))
    return replace(cluster.cli, environment={**cluster.cli.environment, "KUBECONFIG": str(folder / name)})


def open_repository(user, folder, records=RECORDS):
    """Return a repository with a file for z0.test, whose jobs have the roles edit and view."""
    merger, planner = (as_token(user.cluster, folder, role, role, "-n", PLATFORM) for role in ("edit", "view"))
    repository = Repository(folder / "dns", merger, planner)
    repository.write(FILE, f"$ORIGIN z0.test.\n$TTL 60\n{records}")
    return repository


@pytest.fixture
def user():
    with on_call(HOSTED, sources=frozenset({"ingress"}), gateway=True) as user:
        yield user


@pytest.fixture
def repository(user, tmp_path):
    repository = open_repository(user, tmp_path)
    repository.merge()
    return repository


def as_owner(user, repository):
    repository.merger = user.cluster.cli.in_namespace(PLATFORM)
    return repository


def test_pull_requests_at_three_providers(tmp_path):
    with run_cluster(Features(providers={"route53", "cloudflare"})) as cluster:
        create_namespaces(cluster)
        views = {
            f"{each}.test": View(cluster, each, f"{each}.test", each) for each in (HOSTED, "route53", "cloudflare")
        }
        zones = {domain: [view.zone_class(), view.zone()] for domain, view in views.items()}
        zones["hosted.test"][0]["spec"]["parameters"]["nameServers"] = [{"name": "ns1.example.net"}]

        def addresses(domain, label):
            (answer,) = views.get(domain, View(cluster, domain, domain)).answers(label)
            return set(answer)

        planner = as_token(cluster, tmp_path, "plan", "view", "-n", PLATFORM)
        repository = Repository(tmp_path / "dns", cluster.cli.in_namespace(PLATFORM), planner)
        live_through_pull_requests(repository, zones, addresses)


def test_emergency_edits_stay_until_git_follows_or_overwrites(user, repository, tmp_path):
    alice = as_token(user.cluster, tmp_path, "alice", "edit", "-n", PLATFORM)
    alice.ok("record", "set", "api.z0.test", "A", "192.0.2.11", "--message", "OPS-1")
    alice.ok("record", "set", "www.z0.test", "A", "--disable")
    alice.ok("record", "set", "old.z0.test", "CNAME", "api.z0.test.")
    alice.ok("record", "add", "status.z0.test", "A", "192.0.2.30")
    repository.edit(FILE, "api A 192.0.2.10", "api A 192.0.2.10 ; only a new comment")
    repository.edit(FILE, "", "blog A 192.0.2.40\n")

    result = repository.merge(code=3)
    assert changed_names(result) == ["blog.z0.test"]
    problems = {each["problem"].split()[0]: each for each in result["leftovers"]}
    assert all(each in problems["api.z0.test"]["problem"] for each in ("changed by dns-api-record", "OPS-1"))
    assert (
        f"the lines 3, 4 of {repository.folder / FILE} with `api 60 IN A 192.0.2.11`" in problems["api.z0.test"]["fix"]
    )
    assert "`; disabled: www 60 IN A 192.0.2.20`" in problems["www.z0.test"]["fix"]
    assert "`old 60 IN CNAME api.z0.test.`" in problems["old.z0.test"]["fix"]
    assert (user.values("api"), user.values("www"), user.values("status")) == ({"192.0.2.11"}, set(), {"192.0.2.30"})

    repository.edit(FILE, "www A 192.0.2.20", "; disabled: www 60 IN A 192.0.2.20")
    assert len(repository.merge(code=3)["leftovers"]) == 2
    restored = repository.merge("--overwrite")
    assert sum(each.startswith("Replaces an edit") for each in restored["notes"]) == 2
    assert (user.values("api"), user.stored("old", "CNAME")) == ({"192.0.2.10", "192.0.2.11"}, None)
    assert (user.values("www"), user.values("status")) == (set(), {"192.0.2.30"})


def test_deletion_by_kubectl_stays_and_a_changed_file_wins(user, repository):
    user.cluster.delete(user.stored("old"))
    user.act("record set www.z0.test A 192.0.2.99")
    assert f"remove {repository.folder / FILE}:6" in repository.merge(code=3)["leftovers"][1]["fix"]
    assert user.values("old") == set()

    repository.edit(FILE, "192.0.2.20", "192.0.2.22")
    repository.edit(FILE, "192.0.2.21", "192.0.2.23")
    notes = repository.merge()["notes"]
    assert [each.split(" by ")[0] for each in notes if each.startswith("Replaces")] == [
        "Replaces an edit: www.z0.test A was changed",
        "Replaces an edit: old.z0.test A was deleted",
    ]
    repository.edit(FILE, "192.0.2.22", "192.0.2.24")
    assert not any(each.startswith("Replaces") for each in repository.merge()["notes"])


def test_undo_of_a_sync_stays(user, repository):
    repository.edit(FILE, "192.0.2.20", "192.0.2.22")
    repository.edit(FILE, "old A 192.0.2.21\n", "")
    action = repository.merge("--message abc123")["action"]
    assert user.actions()[-1]["message"] == "abc123"
    user.run(f"zone undo --action {action} --yes")
    assert repository.merge(code=3)["status"] == "unchanged"
    assert (user.values("www"), user.values("old")) == ({"192.0.2.20"}, {"192.0.2.21"})


def test_record_that_an_undo_has_brought_back_is_still_deleted(user, repository):
    user.run(f"zone undo --action {user.act('record delete old.z0.test A')} --yes")
    repository.edit(FILE, "old A 192.0.2.21\n", "")
    assert changed_names(repository.merge()) == ["old.z0.test"]


def test_first_run_takes_over_equal_records_and_asks_about_others(user, tmp_path):
    for line in ("www.z0.test A 192.0.2.20 --ttl 60", "api.z0.test A 192.0.2.99", "old.z0.test CNAME example.net."):
        user.act(f"record add {line}")
    repository = open_repository(user, tmp_path)
    plan = repository.plan().output
    assert all(each in plan for each in ("Takes over: api.z0.test A", "Takes over: old.z0.test CNAME", "will ask"))
    assert "Not in Git, and left alone: sso.z0.test A" in plan
    assert "--yes" in repository.run(code=1, stdin="n\n").stderr
    assert (user.values("api"), user.cluster.list(SYNC_STATES)) == ({"192.0.2.99"}, [])

    assert "took over 1 equal record set" in repository.run(stdin="y\n").stdout
    assert repository.run().output == "nothing was changed; not in Git: sso.z0.test A\n"
    repository.edit(FILE, "www A 192.0.2.20\n", "")
    repository.merge()
    assert (user.values("www"), user.values("old"), user.values("sso")) == (set(), {"192.0.2.21"}, {"192.0.2.1"})


def test_without_its_state_a_run_is_the_first(user, repository):
    user.cluster.delete(*user.cluster.list(SYNC_STATES))
    user.act("record set www.z0.test A 192.0.2.99")
    repository.edit(FILE, "old A 192.0.2.21\n", "")
    repository.run(code=1, stdin="n\n")
    repository.merge()
    repository.merge()
    assert user.values("old") == {"192.0.2.21"}


def test_mistakes_about_the_directory_delete_nothing(user, repository, tmp_path):
    (tmp_path / "empty" / ".git").mkdir(parents=True)
    for path, problem in (("empty", "has no zone files"), ("missing", "is not a directory")):
        assert problem in repository.merger.fails("sync", str(tmp_path / path), "--name", "git", "--yes")
    repository.edit(FILE, "old A 192.0.2.21\n", "new A 192.0.2.22\n")
    refusal = repository.merger.fails("sync", str(repository.folder), "--name", "other", "--yes")
    assert "the directory platform/git has written api.z0.test A" in refusal

    for text, problem in (("", "has no records"), ("$ORIGIN z0.test.\n$TTL 60\n", "3 of 3 record sets")):
        repository.write(FILE, text)
        assert problem in repository.merge(code=1)["error"]
    assert (user.values("old"), user.values("new")) == ({"192.0.2.21"}, set())
    assert len(repository.merge("--max-prune 100")["records"]) == 3
    assert user.values("sso") == {"192.0.2.1"}


@pytest.mark.parametrize(
    ("name", "text", "emptied"),
    [
        ("more.txt", "$ORIGIN z0.test.\nmore 60 A 192.0.2.50\n", ""),
        ("more.txt", "$ORIGIN z0.test.\nmore 60 A 192.0.2.50\n", "404: Not Found\n"),
        ("z0.test.yaml", "more: {type: A, ttl: 60, value: 192.0.2.50}\n", "---\n"),
        ("z0.test.yaml", "more: {type: A, ttl: 60, value: 192.0.2.50}\n", "message: Not Found\n"),
    ],
)
def test_file_that_has_lost_its_content_is_no_deletion(user, repository, name, text, emptied):
    repository.write(name, text)
    repository.merge()
    repository.write(name, emptied)
    assert name in repository.merge(code=1)["error"]
    assert user.values("more") == {"192.0.2.50"}
    repository.remove(name)
    assert changed_names(repository.merge()) == ["more.z0.test"]


def test_included_file_needs_no_soa_and_must_not_be_empty(user, repository):
    repository.write("hosts.inc", "more A 192.0.2.50\n")
    repository.edit(FILE, "", "$INCLUDE hosts.inc\n")
    assert changed_names(repository.merge()) == ["more.z0.test"]
    repository.write("hosts.inc", "")
    assert "hosts.inc is empty" in repository.merge(code=1)["error"]
    repository.write("hosts.inc", "; none\n")
    assert changed_names(repository.merge()) == ["more.z0.test"]


def test_mistyped_origin_creates_no_zone(user, repository):
    as_owner(user, repository).write("z1.test.zone", HEAD.format(domain="z1.tset"))
    assert "is named after z1.test" in repository.merge(code=1)["error"]
    assert len(user.cluster.list(ZONES)) == 1


def test_cnames_of_an_emergency_edit_go_when_the_file_changes_the_name(user, repository):
    repository.edit(FILE, "", 'old TXT "one"\n')
    repository.merge()
    user.act("record delete old.z0.test TXT")
    user.act("record set old.z0.test CNAME api.z0.test.")
    repository.edit(FILE, '"one"', '"two"')
    repository.merge()
    assert (user.values("old"), user.stored("old", "CNAME")) == ({"192.0.2.21"}, None)


def test_token_stores_a_fallback_beside_an_ingress(user, repository):
    manifest = ingress({"namespace": PLATFORM, "name": "shop"}, "shop.z0.test", address="192.0.2.60")
    user.cluster.apply(manifest)
    user.cluster.apply(manifest, subresource="status")
    user.views[0].wait_for("shop", "192.0.2.60")
    repository.edit(FILE, "", "shop A 192.0.2.60\n")
    repository.merge()
    assert any(
        FALLBACK_ANNOTATION in each["metadata"].get("annotations", {}) for each in user.cluster.list(RECORD_SETS)
    )


def test_undo_of_an_edit_needs_no_commit(user, repository):
    action = user.act("record set www.z0.test A 192.0.2.98")
    assert "in Git" not in user.run(f"zone undo --action {action} --yes").output
    assert repository.merge()["status"] == "unchanged"


def test_released_record_is_edited_without_a_word_about_git(user, repository):
    assert "in Git" in user.run("record set www.z0.test A 192.0.2.98").output
    user.cluster.delete(*user.cluster.list(SYNC_STATES))
    assert "in Git" not in user.run("record set www.z0.test A 192.0.2.99").output


def test_edit_of_the_name_servers_survives_a_new_serial(tmp_path):
    with run_cluster(Features()) as cluster:
        repository = Repository(tmp_path / "dns", cluster.cli)
        repository.write("a", HEAD.format(domain="a.test") + "www A 192.0.2.1\n")
        assert "ZoneClass, so it needs more than a token's role" in repository.plan().stderr
        repository.merge()
        repository.merge()
        (zone_class,) = cluster.list(ZONE_CLASSES)
        zone_class["spec"]["parameters"]["nameServers"].append({"name": "ns2.example.net"})
        del zone_class["metadata"]["managedFields"]
        cluster.apply(zone_class)
        repository.edit("a", "admin 1 ", "admin 2 ")
        (leftover,) = repository.merge(code=3)["leftovers"]
        assert "`@ NS ns2.example.net.`" in leftover["fix"]
        repository.merge("--overwrite")
        assert len(cluster.list(ZONE_CLASSES)[0]["spec"]["parameters"]["nameServers"]) == 1


def test_cut_off_file_deletes_nothing_beyond_the_limit(user, tmp_path):
    lines = [f"h{number} A 192.0.2.{100 + number}\n" for number in range(10)]
    repository = open_repository(user, tmp_path, "".join(lines))
    repository.merge()
    repository.edit(FILE, "".join(lines[6:]), "")
    assert "--max-prune 40" in repository.merge(code=1)["error"]
    repository.run(code=1, stdin="n\n")
    repository.edit(FILE, "", lines[6])
    assert changed_names(repository.merge()) == ["h7.z0.test", "h8.z0.test", "h9.z0.test"]


def test_zone_moves_to_another_directory_after_a_release(user, repository, tmp_path):
    other = Repository(tmp_path / "other", repository.merger, name="other")
    other.write(FILE, "$ORIGIN z0.test.\n$TTL 60\nmore A 192.0.2.50\n")
    other.merge()
    other.edit(FILE, "", RECORDS)
    other.follow(other.merge(code=1)["error"], "delete syncstate")
    assert "took over 3 equal record sets" in other.merge()["message"]


def test_records_of_sources_keys_and_tools_are_never_touched(user, repository):
    user.cluster.apply(
        manifest := ingress({"namespace": PLATFORM, "name": "shop"}, "shop.z0.test", address="192.0.2.60")
    )
    user.cluster.apply(manifest, subresource="status")
    user.views[0].wait_for("shop", "192.0.2.60")
    user.update(0, "laptop", "192.0.2.61")
    managed = user.views[0].record_set(Change(PLATFORM, "flux", "192.0.2.62"))
    managed["metadata"]["labels"] = {"kustomize.toolkit.fluxcd.io/name": "dns"}
    user.cluster.apply(managed)
    user.views[0].wait_for("flux", "192.0.2.62")
    for label, owner in (("shop", "Ingress"), ("laptop", "UpdateKey"), ("flux", "Flux")):
        repository.edit(FILE, "", line := f"{label} A 192.0.2.99\n")
        assert f"is managed by {owner}" in repository.merge("--overwrite", code=1)["error"]
        repository.edit(FILE, line, "")
    repository.edit(FILE, "", "flux A 192.0.2.62\n")
    assert repository.merge()["status"] == "unchanged"
    repository.edit(FILE, "flux A 192.0.2.62\n", "")
    assert repository.merge()["status"] == "unchanged"


def test_team_syncs_into_a_shared_zone_within_its_grant(user, repository, tmp_path):
    merger, planner = (as_token(user.cluster, tmp_path, f"shop-{role}", role, "-n", SHOP) for role in ("edit", "view"))
    team = Repository(tmp_path / "team", merger, planner)
    team.write("names", "$ORIGIN z0.test.\ncart A 192.0.2.70\npay A 192.0.2.71\n")
    assert "fails only in the sync" in team.merge()["warnings"][0]
    assert user.stored("cart")["metadata"]["namespace"] == SHOP
    assert repository.merge()["status"] == "unchanged"

    team.edit("names", "pay A 192.0.2.71\n", 'cart TXT "no grant"\n')
    knowing = Repository(team.folder, user.cluster.cli.in_namespace(SHOP))
    assert "names:3: cart.z0.test TXT" in knowing.plan(code=1).stderr
    assert "NotAllowedByZone" in team.run(code=1).stderr
    assert "is saved, but not served" in team.plan(code=3).stderr
    team.edit("names", "192.0.2.70", "192.0.2.72")
    assert changed_names(team.merge(code=3)) == ["cart.z0.test"]
    team.edit("names", 'cart TXT "no grant"\n', "")
    team.merge()
    assert (user.stored("cart", "TXT"), user.values("pay")) == (None, set())

    (team.folder / "names").rename(tmp_path / "names")
    imported = merger.run("zone", "import", str(tmp_path / "names"), "--zone", f"{PLATFORM}/z0", "--apply", "--dry-run")
    assert (imported.code, "0 to create" in imported.stdout) == (0, True)
    (tmp_path / "names").write_text("".join(f"{each} A 192.0.2.7{number}\n" for number, each in enumerate("abc")))
    merger.ok(
        "zone", "import", str(tmp_path / "names"), "--zone", f"{PLATFORM}/z0", "--apply", "--prune", "--max-prune=100"
    )
    assert (user.values("b"), user.values("cart"), user.values("www")) == ({"192.0.2.71"}, set(), {"192.0.2.20"})


def test_list_shows_a_token_that_a_teams_record_is_frozen(user, repository):
    user.cluster.cli.in_namespace(SHOP).ok(
        "record", "add", "cart.z0.test", "A", "192.0.2.70", "--zone", f"{PLATFORM}/z0"
    )
    user.sites[0].revoke(SHOP)
    user.cluster.world.sleep(5)
    (line,) = (each for each in repository.planner.ok("record", "list", "z0.test").splitlines() if "cart" in each)
    assert "NotAllowedByZone" in line


def test_record_set_manifests_are_exact_and_deleted_when_they_leave(user, repository):
    first, second = (user.views[0].record_set(Change(PLATFORM, each, "192.0.2.80")) for each in ("one", "two"))
    first["metadata"]["annotations"] = {"dns.appthrust.io/description": "why"}
    repository.write("manifests/one.yaml", [first])
    repository.write("manifests/two.yaml", [second])
    repository.merge()
    assert (user.stored("one")["metadata"]["name"], user.comment("one")) == (first["metadata"]["name"], "why")

    for addresses in (["192.0.2.80", "192.0.2.81"], ["192.0.2.81", "192.0.2.80"]):
        first["spec"]["a"]["addresses"] = addresses
        repository.write("manifests/one.yaml", [first])
        repository.merge()
    del first["metadata"]["annotations"]
    first["metadata"]["name"] = "renamed"
    second["spec"]["name"] = "three"
    repository.write("manifests/one.yaml", [first])
    repository.write("manifests/two.yaml", [second])
    repository.merge()
    assert (user.comment("one"), user.values("two"), user.values("three")) == ("", set(), {"192.0.2.80"})
    repository.remove("manifests/two.yaml")
    assert changed_names(repository.merge()) == ["three.z0.test"]

    repository.edit(FILE, "", "one A 192.0.2.80\n")
    assert f"{FILE}:7 and in {repository.folder}/manifests/one.yaml (document 1)" in repository.merge(code=1)["error"]
    repository.edit(FILE, "one A 192.0.2.80", "one CNAME www")
    assert "cannot share its name" in repository.merge(code=1)["error"]


def test_zone_manifest_keeps_an_emergency_edit_and_is_never_deleted(user, repository):
    as_owner(user, repository).write("zone.yaml", [declared := user.sites[0].public_zone()])
    assert repository.merge()["status"] == "unchanged"
    user.sites[0].revoke(SHOP)
    labelled = deepcopy(declared)
    labelled["metadata"]["labels"] = {"team": "platform"}
    repository.write("zone.yaml", [labelled])
    (leftover,) = repository.merge(code=3)["leftovers"]
    assert "Zone platform/z0 was changed in spec.allowedRecordSets" in leftover["problem"]
    (stored,) = user.cluster.list(ZONES)
    assert (len(stored["spec"]["allowedRecordSets"]), stored["metadata"]["labels"]["team"]) == (1, "platform")
    repository.write("zone.yaml", [declared])
    repository.merge(code=3)
    assert "team" not in user.cluster.list(ZONES)[0]["metadata"].get("labels", {})
    repository.merge("--overwrite")
    assert len(user.cluster.list(ZONES)[0]["spec"]["allowedRecordSets"]) == 2

    repository.remove("zone.yaml")
    assert "Zone platform/z0 stays" in repository.merge(code=3)["leftovers"][0]["problem"]
    assert repository.merge()["status"] == "unchanged"


@pytest.mark.parametrize(
    ("spec", "problem"),
    [
        ({}, "z0.test already exists"),
        ({"domainName": "other.test", "zoneClassRef": {"name": "missing"}}, "would be refused"),
        ({"domainName": "Not a domain"}, "spec.domainName"),
    ],
)
def test_zone_that_the_manager_would_refuse_fails_the_plan(user, repository, spec, problem):
    zone = user.views[0].zone(**spec)
    zone["metadata"]["name"] = "second"
    as_owner(user, repository).write("zone.yaml", [zone])
    repository.edit(FILE, "$TTL", "; dns-api-zone: z0\n$TTL")
    assert problem in repository.merge(code=1)["error"]
    assert len(user.cluster.list(ZONES)) == 1


def test_secret_is_applied_but_never_shown_digested_or_deleted(user, repository):
    metadata = {"namespace": "new-team", "name": "account"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"token": "hunter2"}}
    as_owner(user, repository).write("account.yaml", [secret, new_namespace("new-team")])
    created = repository.run("-o json")
    assert ("created Secret new-team/account" in created.output, "hunter2" in created.output) == (True, False)
    assert repository.run().output == "nothing was changed; not in Git: sso.z0.test A\n"
    assert "not compared: Secret new-team/account" in repository.plan().output
    assert 'v1 Secret new-team/account ["data", "token"] -\n' in "".join(
        each["spec"]["digests"] for each in user.cluster.list(SYNC_STATES)
    )

    repository.edit("account.yaml", "hunter2", "hunter3")
    assert "saved Secret new-team/account" in repository.run().output
    repository.write("account.yaml", [new_namespace("new-team")])
    repository.follow(repository.run(code=3).stderr, "delete secrets")
    assert user.cluster.get(secret) is None


def test_file_names_its_view(user, repository):
    view = View(user.cluster, "inside", "z0.test", group="internal")
    as_owner(user, repository).write("inside/zone.yaml", [view.zone_class(), view.zone()])
    repository.write("inside/hosts", "; dns-api-zone: inside\n$ORIGIN z0.test.\nwww A 10.0.0.1\n")
    assert "has several views" in repository.merge(code=1)["error"]
    repository.edit(FILE, "$TTL", f"; dns-api-zone: {PLATFORM}/z0\n$TTL")
    repository.merge()
    view.wait_for("www", "10.0.0.1")
    assert user.values("www") == {"192.0.2.20"}


def test_name_servers_follow_the_file_of_a_zone_with_its_own_class(tmp_path):
    with run_cluster(Features()) as cluster:
        repository = Repository(tmp_path / "dns", cluster.cli)
        repository.write("a", HEAD.format(domain="a.test") + "www A 192.0.2.1\n")
        repository.merge()
        repository.edit("a", "admin 1 ", "admin 2 ")
        assert repository.merge()["status"] == "unchanged"
        repository.edit("a", "", "@ NS ns2.example.net.\n")
        repository.merge()
        (zone_class,) = cluster.list(ZONE_CLASSES)
        assert [each["name"] for each in zone_class["spec"]["parameters"]["nameServers"]][1:] == ["ns2.example.net"]

        cluster.cli.ok("zone", "delete", "a.test", "--with-records")
        assert changed_names(repository.merge()) == ["www.a.test"]


@pytest.mark.parametrize("provider", ["rfc2136", "route53"])
def test_plan_finds_records_that_were_made_at_the_provider(provider, tmp_path, monkeypatch):
    with on_call(provider) as user:
        repository = open_repository(user, tmp_path)
        if provider == "route53":  # Its fake has no name servers, so another server answers in their place.
            assert "not checked for records" in repository.plan().stderr
            user.cluster.primary.add_zone(
                "z0.test", HEAD.format(domain="z0.test") + f"{FOREIGN} A 192.0.2.2\n* A 192.0.2.3\n"
            )

            async def find(*_, **__):
                return ZoneServers().with_target(Target("ns", Address("127.0.0.1", PRIMARY_PORT)))

            monkeypatch.setattr(ServerFinder, "find", find)
        assert repository.merge()["warnings"] == []
        for line in (f"{FOREIGN} A 192.0.2.97\n", f"{FOREIGN} CNAME www\n"):
            repository.edit(FILE, "", line)
            assert f"{FILE}:7: the provider has {FOREIGN}.z0.test A 192.0.2.2" in repository.merge(code=1)["error"]
            repository.edit(FILE, line, "")
        repository.edit(FILE, "www A 192.0.2.20", "www CNAME api")
        repository.merge()


def test_comment_has_the_plan_and_no_markup_of_the_pull_request(user, repository):
    assert repository.plan("-o markdown").stdout.startswith("### DNS sync `git`: nothing changes")
    repository.edit(FILE, "old A 192.0.2.21", 'new TXT "``` @everyone"')
    comment = repository.plan("-o markdown").stdout
    assert "````diff\n" in comment
    assert all(
        each in comment for each in ('\n+ new.z0.test 60 TXT "``` @everyone"\n', "\n- old.z0.test 60 A 192.0.2.21\n")
    )
    repository.edit(FILE, "", "typo AA 192.0.2.1\n")
    assert all(each in repository.plan("-o markdown", code=1).stdout for each in ("cannot be applied", f"{FILE}:7"))


def test_held_deletion_is_reported_until_a_revert_takes_it_back(user, repository):
    zone_class = user.views[0].zone_class()
    zone_class["spec"]["changeGuard"] = {"minRecords": 1}
    user.cluster.apply(zone_class)
    repository.edit(FILE, removed := "www A 192.0.2.20\nold A 192.0.2.21\n", "")
    assert "change guard will block" in repository.plan().stderr
    repository.run("--timeout 20s", code=1)
    assert "zone confirm" in repository.run(code=3).stderr
    (soa,) = (each for each in user.run("record list z0.test").stdout.splitlines() if " SOA " in each)
    assert "Live" in soa
    repository.edit(FILE, "", removed)
    repository.merge()
    assert user.values("old") == {"192.0.2.21"}


def test_restore_brings_the_state_back(user, repository, tmp_path):
    user.cluster.cli.ok("backup", str(tmp_path / "backup.json"))
    user.run("zone delete z0.test --with-records --force")
    user.cluster.delete(*user.cluster.list(SYNC_STATES))
    user.cluster.cli.ok("restore", str(tmp_path / "backup.json"), "--zone", "z0.test", "--yes")
    user.views[0].wait_for("old", "192.0.2.21")
    repository.edit(FILE, "old A 192.0.2.21\n", "")
    assert changed_names(repository.merge()) == ["old.z0.test"]


@pytest.mark.parametrize("is_reverted", [False, True])
def test_sync_that_is_killed_at_any_write_is_finished_by_the_next(tmp_path, is_reverted):
    old, new = RECORDS + "swap A 192.0.2.5\n", "api A 192.0.2.10\nwww A 192.0.2.20\nnew A 192.0.2.22\nswap CNAME www\n"
    with run_cluster(Features()) as cluster:
        killer = Killer(cluster)
        for number in count(1):
            domain = f"z{number}.test"
            repository = Repository(tmp_path / domain, cluster.cli, name=f"z{number}")
            repository.write("a", HEAD.format(domain=domain) + old)
            repository.run()
            repository.write("a", HEAD.format(domain=domain) + new)
            repository.write("b", HEAD.format(domain=f"b{domain}") + "www A 192.0.2.1\n")
            if killer.run(" ".join(repository.arguments), lambda writes, due=number: len(writes) >= due):
                break
            cluster.world.sleep(2)
            if is_reverted:
                repository.write("a", HEAD.format(domain=domain) + old)
            assert json.loads(repository.run("-o json").stdout)["result"]["leftovers"] == [], killer.writes
            stored = [each["spec"] for each in cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == domain]
            expected = {tuple(each.split()[:2]) for each in (old if is_reverted else new).splitlines()}
            assert {(each["name"], each["type"]) for each in stored} == expected, killer.writes
            assert View(cluster, "", f"b{domain}").answers("www") == {frozenset({"192.0.2.1"})}, killer.writes
            assert repository.run().output == "nothing was changed\n"
        assert number > 10


def test_import_names_the_edits_that_it_takes_back(user, tmp_path):
    (path := tmp_path / FILE).write_text(HEAD.format(domain="z0.test") + RECORDS + "sso 60 A 192.0.2.1\n")
    line = f"zone import {path} --apply --prune"
    user.run(line)
    as_token(user.cluster, tmp_path, "alice", "edit", "-n", PLATFORM).ok(
        "record", "set", "api.z0.test", "A", "192.0.2.11"
    )
    path.write_text(path.read_text().replace("192.0.2.20", "192.0.2.22"))
    assert "Takes back: the edits of dns-api-record to api.z0.test A\n" in user.run(f"{line} --dry-run").stdout
