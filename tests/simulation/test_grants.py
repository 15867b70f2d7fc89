"""`dns-api zone grant`, the list of grants, and the warnings of every command that takes a grant away."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.read.store import summarize_status
from lib.kube.client import Client
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.site import PLATFORM, SHOP, create_namespaces, manifest
from tests.support.advice import follow_advice
from tests.support.objects import new_namespace, to_yaml

pytestmark = pytest.mark.slow

DOMAIN: Final = "example.test"
PAY: Final = "pay"
GRANT: Final = f"zone grant {DOMAIN}"
FOR_ALL: Final = {"namespaces": {"from": "All"}}


def written(labels: dict[str, str] | str, pattern: str, *types: str, **fields: Any) -> dict[str, Any]:
    """Return a grant as a person writes it in a manifest. A string for `labels` is the name of a namespace."""
    selector = {"matchLabels": {"kubernetes.io/metadata.name": labels} if isinstance(labels, str) else labels}
    records = [{"name": {"pattern": pattern}, "types": list(types)}]
    return {"namespaces": {"selector": selector}, "records": records, **fields}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with run_cluster(Features()) as running:
        create_namespaces(running)
        running.apply(new_namespace(PAY))
        run(running, f"zone create {DOMAIN} --provider hosted --name-server ns.example.net -n {PLATFORM}")
        yield running


def run(cluster: Cluster, line: str, code: int = 0, stdin: str = "") -> str:
    result = cluster.cli.run(*shlex.split(line), stdin=stdin)
    assert result.code == code, result.output
    return result.output


def publish(cluster: Cluster, namespace: str, name: str, data: str = "A 192.0.2.1", code: int = 0) -> str:
    return run(cluster, f"record add '{name}.{DOMAIN}' {data} -n {namespace}", code)


def stored(cluster: Cluster) -> list[dict[str, Any]]:
    return list(cluster.list(ZONES)[0]["spec"].get("allowedRecordSets", ()))


def store(cluster: Cluster, *grants: dict[str, Any]) -> None:
    cluster.patch(cluster.list(ZONES)[0], {"spec": {"allowedRecordSets": list(grants)}})


def listed(cluster: Cluster) -> list[str]:
    lines = run(cluster, f"zone show {DOMAIN}").splitlines()
    return [each.removeprefix("Grant:").strip() for each in lines if each.startswith("Grant:")]


def zone_with(cluster: Cluster, *grants: dict[str, Any]) -> str:
    spec = cluster.list(ZONES)[0]["spec"] | {"allowedRecordSets": list(grants)}
    return to_yaml(manifest("Zone", PLATFORM, DOMAIN, spec))


def test_two_teams_publish_their_own_names_and_no_others(cluster: Cluster) -> None:
    for team in (SHOP, PAY):
        run(cluster, f"{GRANT} {team} {team} '*.{team}'")
    for name in ("shop", "api.shop", "a.b.shop", "*.shop"):
        publish(cluster, SHOP, name)
    publish(cluster, SHOP, "_acme-challenge.shop", "TXT proof")
    publish(cluster, PAY, "api.pay")
    for name in ("shopping", "myshop", "shop.eu", "www.pay"):
        assert "not allowed" in publish(cluster, SHOP, name, code=1)
    assert "not allowed" in publish(cluster, SHOP, "shop", "MX '10 mail.example.net.'", code=1)

    assert listed(cluster) == [
        "namespace shop: shop, *.shop (A, AAAA, CNAME, TXT)",
        "namespace pay: pay, *.pay (A, AAAA, CNAME, TXT)",
    ]
    assert json.loads(cluster.cli.ok("zone", "show", DOMAIN, "-o", "json"))["grants"][0] == {
        "namespace": SHOP,
        "who": "namespace shop",
        "names": ["shop", "*.shop"],
        "patterns": [],
        "types": ["A", "AAAA", "CNAME", "TXT"],
        "open": False,
        "maxRecordSets": None,
    }


def test_spellings_of_a_name_are_one_grant(cluster: Cluster) -> None:
    run(cluster, f"{GRANT} shop SHOP.{DOMAIN}. Bücher {DOMAIN} '*.{DOMAIN}' --type a,mx")
    assert listed(cluster) == ["namespace shop: shop, xn--bcher-kva, @, * (A, MX)"]
    again = cluster.cli.ok(*shlex.split(f"{GRANT} shop shop xn--bcher-kva @ '*' --type MX --type A -o json"))
    assert json.loads(again)["result"]["status"] == "unchanged"


def test_written_grants_are_kept_and_listed(cluster: Cluster) -> None:
    others = [
        FOR_ALL,
        written({"tier": "apps"}, r".*\.apps", "A", maxRecordSets=50),
        written(SHOP, "pr-[0-9]+", "A", open=True),
        written(SHOP, r"(.*\.)?old", "A", maxRecordSets=1),
    ]
    store(cluster, *others)
    run(cluster, f"{GRANT} shop shop --type MX")
    assert listed(cluster) == [
        "all namespaces: any hostname (A, AAAA, CNAME; only unused names)",
        "namespaces with tier = apps: *.apps (A; at most 50 record sets)",
        "namespace shop: names that match pr-[0-9]+ (A; only unused names)",
        "namespace shop: old, *.old (A; at most 1 record set)",
        "namespace shop: shop (MX)",
    ]
    run(cluster, f"{GRANT} shop shop --type MX --remove --yes")
    assert stored(cluster) == others
    assert "no longer limited" in run(cluster, f"{GRANT} shop a.old --dry-run")
    assert "overlaps the grant to namespace shop: old" in run(cluster, f"{GRANT} pay old --dry-run")


def test_concurrent_grant_is_kept(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    original, pending = PatchZone.store, [written(PAY, "pay", "A")]

    async def store_after_another(step: PatchZone, client: Client) -> object:
        if pending:
            await client.patch_merge(ZONES, {"spec": {"allowedRecordSets": [pending.pop()]}}, **step.zone.key._asdict())
        return await original(step, client)

    monkeypatch.setattr(PatchZone, "store", store_after_another)
    run(cluster, f"{GRANT} shop shop --type A")
    assert listed(cluster) == ["namespace pay: pay (A)", "namespace shop: shop (A)"]


def test_removal_names_what_it_freezes_and_keeps_the_rest(cluster: Cluster) -> None:
    run(cluster, f"{GRANT} shop shop '*.shop' cart")
    for name in ("shop", "api.shop"):
        publish(cluster, SHOP, name)
    before = stored(cluster)
    assert f"freezes api.shop.{DOMAIN} A of namespace shop" in run(cluster, f"{GRANT} shop '*.shop' --remove", 1, "n\n")
    run(cluster, f"{GRANT} shop '*.shop' --remove --dry-run")
    assert stored(cluster) == before

    run(cluster, f"{GRANT} shop '*.shop' --remove --yes")
    assert "freezes" not in run(cluster, f"{GRANT} shop shop --type TXT --remove --yes")
    assert listed(cluster) == ["namespace shop: shop (A, AAAA, CNAME)", "namespace shop: cart (A, AAAA, CNAME, TXT)"]
    states = {each["spec"]["name"]: summarize_status(each) for each in cluster.list(RECORD_SETS)}
    assert states == {"shop": "Live", "api.shop": "NotAllowedByZone"}
    assert "has no such grant" in run(cluster, f"{GRANT} shop '*.shop' --remove")
    run(cluster, f"{GRANT} shop shop cart --remove --yes")
    assert stored(cluster) == []


def test_removal_under_a_wider_grant_is_no_success(cluster: Cluster) -> None:
    cluster.patch(new_namespace(SHOP), {"metadata": {"labels": {"tier": "apps"}}})
    wider = [written(SHOP, r".*\.shop", "A"), written(SHOP, "a.*", "A"), written({"tier": "apps"}, "api.shop", "A")]
    for grant in (*wider, FOR_ALL):
        store(cluster, grant)
        assert "can still publish api.shop" in run(cluster, f"{GRANT} shop api.shop --remove --yes", 1)
        run(cluster, f"{GRANT} shop api.shop")
        assert "can still publish api.shop" in run(cluster, f"{GRANT} shop api.shop --remove --yes", 3)
        assert stored(cluster) == [grant]
    assert "can still publish *.shop" in run(cluster, f"{GRANT} shop '*.shop' --remove --yes", 1)


def test_wide_grant_is_narrowed_without_freezing(cluster: Cluster) -> None:
    run(cluster, f"{GRANT} shop '*.shop'")
    publish(cluster, SHOP, "api.shop")
    run(cluster, f"{GRANT} shop api.shop")
    assert "freezes" not in run(cluster, f"{GRANT} shop '*.shop' --remove --yes")
    assert listed(cluster) == ["namespace shop: api.shop (A, AAAA, CNAME, TXT)"]


def test_challenge_does_not_share_a_pattern(cluster: Cluster) -> None:
    run(cluster, f"{GRANT} shop '*.shop' _acme-challenge.www --type TXT")
    assert [each["name"]["pattern"] for each in stored(cluster)[0]["records"]] == [r".*\.shop", r"_acme-challenge\.www"]


def test_bad_input_changes_nothing(cluster: Cluster) -> None:
    for arguments, error in {
        "Shop shop": "not the name of a namespace",
        f"{PLATFORM} shop": "needs no grant",
        "shop ''": "the name is empty",
        "shop 'sh*p'": "the name 'sh*p'",
        "shop 'a|b'": "the name 'a|b'",
        "shop shop.example.org.": "outside the zone",
        "shop shop --type AA": "unsupported record type",
        "shop shop --type '' --remove": "unsupported record type",
    }.items():
        assert error in run(cluster, f"{GRANT} {arguments}", 1)
    run(cluster, f"{GRANT} shop", 2)
    assert stored(cluster) == []
    assert "namespace shpo does not exist" in run(cluster, f"{GRANT} shpo shop")


def test_views_and_managed_zones_need_an_explicit_choice(cluster: Cluster) -> None:
    cluster.patch(cluster.list(ZONES)[0], {"metadata": {"labels": {"kustomize.toolkit.fluxcd.io/name": "dns"}}})
    refusal = run(cluster, f"{GRANT} shop shop", 1)
    assert ("is managed by" in refusal, "`--dry-run -o yaml`" in refusal) == (True, True)
    assert "allowedRecordSets" in cluster.cli.ok(*shlex.split(f"{GRANT} shop shop --dry-run -o yaml"))
    assert stored(cluster) == []
    view = f"--name lan --server-group internal --name-server ns.example.net -n {PLATFORM}"
    run(cluster, f"zone create {DOMAIN} --provider hosted {view}")
    assert "several views" in run(cluster, f"{GRANT} shop shop --force", 1)
    run(cluster, f"zone grant {PLATFORM}/{DOMAIN} shop shop --force")
    assert [each["metadata"]["name"] for each in cluster.list(ZONES) if "allowedRecordSets" in each["spec"]] == [DOMAIN]


def test_grant_says_how_to_end_an_eviction(cluster: Cluster) -> None:
    run(cluster, f"zone evict {DOMAIN} shop --name api.shop --yes")
    follow_advice(cluster.cli, run(cluster, f"{GRANT} shop '*.shop'"), "zone evict")
    publish(cluster, SHOP, "api.shop")


def test_refusals_recommend_the_missing_grant(cluster: Cluster) -> None:
    follow_advice(cluster.cli, publish(cluster, SHOP, "*.shop", code=1), "zone grant")
    publish(cluster, SHOP, "*.shop")
    child = f"zone create pay.{DOMAIN} --provider hosted --name-server ns.example.net -n {PAY}"
    follow_advice(cluster.cli, run(cluster, child, 1), "zone grant")
    run(cluster, child)
    assert listed(cluster) == ["namespace shop: *.shop (A)", "namespace pay: pay (NS)"]


def test_plan_and_apply_say_who_loses_what(cluster: Cluster) -> None:
    run(cluster, f"{GRANT} shop shop '*.shop' --type A,TXT")
    publish(cluster, SHOP, "api.shop")
    reworded = zone_with(cluster, written(PAY, "pay", "A"), written(SHOP, r"(.*\.)?shop", "TXT", "A", "MX"))
    assert "warning" not in run(cluster, "apply -f - --force", stdin=reworded)

    replaced = zone_with(cluster, written(PAY, "pay", "A"), written(SHOP, "shop", "A", "MX"))
    for line, code in (("plan -f -", 1), ("apply -f - --dry-run", 0), ("apply -f -", 0)):
        output = run(cluster, line, code, replaced)
        assert "away from namespace shop: shop (TXT)" in output
        assert "away from namespace shop: *.shop (A, MX, TXT)" in output
        assert f"freezes api.shop.{DOMAIN} A of namespace shop" in output
        assert "namespace pay" not in output


def test_apply_names_a_frozen_child_zone(cluster: Cluster) -> None:
    run(cluster, f"{GRANT} shop shop --type NS")
    run(cluster, f"zone create shop.{DOMAIN} --provider hosted --name-server ns.example.net -n {SHOP}")
    output = run(cluster, "apply -f - --force", stdin=zone_with(cluster))
    assert f"freezes the child zone shop.{DOMAIN} of namespace shop" in output


def test_restore_says_who_loses_a_newer_grant(cluster: Cluster, tmp_path: Path) -> None:
    run(cluster, f"backup {tmp_path}/backup.json")
    run(cluster, f"{GRANT} shop shop --type A")
    assert "away from namespace shop: shop (A)" in run(cluster, f"restore {tmp_path}/backup.json")
    assert stored(cluster) == []


@pytest.mark.parametrize("option", ["", "--remove --yes"])
def test_command_returns_once_the_manager_applies_the_grants(cluster: Cluster, option: str) -> None:
    run(cluster, f"{GRANT} {SHOP} shop")
    output = run(cluster, f"{GRANT} {SHOP} shop www {option}")
    (zone,) = cluster.list(ZONES)
    assert zone["status"]["observedGeneration"] == zone["metadata"]["generation"]
    assert "pending" not in output
