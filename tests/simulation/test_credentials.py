"""A new key gets what its client needs, and the keys and tokens of a deleted zone can be seen and revoked."""

import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Final

import pytest

from controllers.api.group import ZONES
from controllers.api.update_key import UPDATE_KEYS
from dns_api.cli.console.command import VIEWS
from dns_api.operations.access.key_formats import KeyFormat
from tests.simulation.console_pages import request
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.site import PLATFORM, View, create_namespaces, manifest
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

DOMAIN, OTHER = "example.test", "other.test"
HOSTED: Final = "--provider hosted --name-server ns.example.net"
ZONE: Final = next(each for each in VIEWS if each.endswith("/undelete")).removesuffix("/undelete")
KEY, TOKEN = f"the update key {PLATFORM}/router", "the token alice"
CHALLENGES: Final = ["_acme-challenge", "_acme-challenge.*"], ["TXT"]
SCOPES: Final = {
    **dict.fromkeys(("certbot", "acme.sh", "lego", "cert-manager"), CHALLENGES),
    **dict.fromkeys(("nsupdate", "terraform", "powerdns"), (["*"], ["*"])),
    "kea": (["*"], ["A", "AAAA", "DHCID"]),
    "dyndns": (["*"], ["A", "AAAA"]),
    "external-dns": (["*"], ["A", "AAAA", "CNAME", "TXT"]),
}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with run_cluster(Features()) as running:
        create_namespaces(running)
        run(running, f"zone create {DOMAIN} {HOSTED}")
        yield running


@pytest.fixture
def issued(cluster: Cluster) -> Cluster:
    run(cluster, f"key create router --zone {DOMAIN}")
    run(cluster, f"token create alice --role edit --zone {DOMAIN} --api localhost")
    run(cluster, "token create bob --role edit --api localhost")
    return cluster


def run(cluster: Cluster, line: str, code: int = 0, stdin: str = "") -> str:
    is_global = line.startswith(("token list", "token delete")) or " -n " in line
    cli = cluster.cli if is_global else cluster.cli.in_namespace(PLATFORM)
    result = cli.run(*shlex.split(line), stdin=stdin)
    assert result.code == code, result.output
    return result.output


def page(cluster: Cluster, route: str, form: Mapping[str, str] | None = None) -> str:
    return cluster.user.run(request(View(cluster, DOMAIN, DOMAIN), route, form or {}, is_post=form is not None))


def confirm(cluster: Cluster, route: str, plan: str, form: Mapping[str, str]) -> str:
    (token,) = re.findall(r'name="confirm" value="(\w+)"', plan)
    return page(cluster, route, {**form, "confirm": token})


def scopes(cluster: Cluster) -> dict[str, tuple[list[str], list[str]]]:
    return {
        each["metadata"]["name"]: (each["spec"]["names"], each["spec"]["types"]) for each in cluster.list(UPDATE_KEYS)
    }


def tokens(cluster: Cluster) -> list[str]:
    return [line.split()[0] for line in run(cluster, "token list").splitlines()[1:]]


@pytest.mark.parametrize("in_console", [False, True])
def test_key_gets_what_its_client_needs(cluster: Cluster, in_console: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def find_server(*_: object) -> tuple[str, int]:
        return "192.0.2.53", 53

    monkeypatch.setattr("dns_api.cli.console.keys.find_server", find_server)
    monkeypatch.setattr("dns_api.cli.key.find_server", find_server)
    for client in KeyFormat:
        if in_console:
            text = page(cluster, f"{ZONE}/keys", {"name": client, "client": client, "names": "", "types": ""})
        else:
            text = run(cluster, f"key create {client} --zone {DOMAIN} -o {client} {'--dyndns' * (client == 'dyndns')}")
        types = f"types {','.join(SCOPES[client][1])}".replace("types *", "all types")
        assert f"and {types} in {DOMAIN}" in text
    assert scopes(cluster) == SCOPES


def test_options_of_a_key_for_certificates(cluster: Cluster) -> None:
    cases = {
        "--type txt": CHALLENGES,
        "--name www --name @": (["_acme-challenge.www", "_acme-challenge"], ["TXT"]),
        "--name *.lan": (["_acme-challenge.lan", "_acme-challenge.*.lan"], ["TXT"]),
        "--name _acme-challenge.www": (["_acme-challenge.www"], ["TXT"]),
        "--name proofs --type TXT": (["proofs"], ["TXT"]),
        "--type *": (["*"], ["*"]),
    }
    for number, (options, expected) in enumerate(cases.items()):
        run(cluster, f"key create k{number} --zone {DOMAIN} -o lego --server 192.0.2.53:53 {options}")
        assert scopes(cluster)[f"k{number}"] == expected


def test_credentials_that_stay_are_named_listed_and_revoked_as_advised(issued: Cluster) -> None:
    plan = run(issued, f"zone delete {DOMAIN} --dry-run")
    assert (KEY in plan, TOKEN in plan, "bob" in plan, "add --revoke" in plan) == (True, True, False, True)
    advice = re.findall(r"revoke it with `dns-api (.*)`", run(issued, f"zone delete {DOMAIN} --yes"))

    assert "ZoneNotFound" in run(issued, "key list")
    assert f"{PLATFORM}/{DOMAIN} (deleted)" in run(issued, "token list")
    created = run(issued, f"zone create {DOMAIN} {HOSTED}")
    assert re.findall(r"if it should not, run `dns-api (.*)`", created) == advice
    for command in advice:
        run(issued, command)
    assert (scopes(issued), tokens(issued)) == ({}, ["bob"])


@pytest.mark.parametrize("in_console", [False, True])
def test_credentials_are_revoked_with_the_zone(issued: Cluster, in_console: bool) -> None:
    if in_console:
        plan = page(issued, f"{ZONE}/delete")
        assert f'name="revoke" >Also revoke {KEY}, {TOKEN}<' in plan
        result = confirm(issued, f"{ZONE}/delete", plan, {"revoke": "on", "typed-name": DOMAIN})
    else:
        run(issued, f"zone delete {DOMAIN} --revoke --dry-run")
        assert tokens(issued) == ["alice", "bob"]
        result = run(issued, f"zone delete {DOMAIN} --revoke --yes")

    assert (f"evoked {KEY}" in result, f"evoked {TOKEN}" in result) == (True, True)
    assert (issued.list(ZONES), scopes(issued), tokens(issued)) == ([], {}, ["bob"])
    assert "already exists for" not in run(issued, f"zone create {DOMAIN} {HOSTED}")


def test_console_lists_and_revokes_the_credentials_of_a_deleted_zone(issued: Cluster) -> None:
    assert f"Kept {KEY}" in confirm(issued, f"{ZONE}/delete", page(issued, f"{ZONE}/delete"), {"typed-name": DOMAIN})
    assert "Zone deleted" in page(issued, "/keys")
    assert page(issued, "/tokens").count("Zone deleted") == 1
    plan = page(issued, "/zones/new", {"zone": DOMAIN, "provider": "hosted", "servers": "ns.example.net"})
    assert (f"{KEY[1:]} already exists" in plan, f"{TOKEN[1:]} already exists" in plan) == (True, True)

    assert page(issued, "/keys", {"revoke": f"{PLATFORM}/router"}).startswith("Revoked the key")
    assert scopes(issued) == {}
    assert "Nothing was revoked" in page(issued, "/keys", {"revoke": f"{PLATFORM}/router"})


def test_revocation_does_not_lock_a_client_out_of_other_zones(cluster: Cluster) -> None:
    run(cluster, f"zone create {OTHER} {HOSTED}")
    run(cluster, f"key create first --zone {DOMAIN} --zone {OTHER}")
    run(cluster, f"key create second --zone {OTHER} --zone {DOMAIN}")

    result = run(cluster, f"zone delete {DOMAIN} --revoke --yes")

    assert f"{PLATFORM}/first is kept, because it also covers Zone {PLATFORM}/{OTHER}" in result
    assert "the secret of second-zone-2 is still valid for second" in result
    assert scopes(cluster).keys() == {"first", "first-zone-2", "second"}
    run(cluster, f"zone delete {OTHER} --revoke --yes")
    assert scopes(cluster).keys() == {"first"}


def test_manifests_get_the_same_warnings(issued: Cluster) -> None:
    zone = manifest("Zone", PLATFORM, DOMAIN, issued.list(ZONES)[0]["spec"])
    declared = manifest("UpdateKey", PLATFORM, "declared", issued.list(UPDATE_KEYS)[0]["spec"])
    assert f"{TOKEN} is kept" in run(issued, f"delete zone/{DOMAIN}")

    applied = run(issued, "apply -f -", stdin=to_yaml(zone, declared))

    assert re.findall("warning: (.*) already exists for", applied) == [KEY, TOKEN]


def test_import_that_creates_the_zone_again_names_its_credentials(issued: Cluster) -> None:
    run(issued, f"zone delete {DOMAIN} --yes")
    text = "@ 60 SOA ns.example.net. admin 1 3600 600 864000 60\n@ 60 NS ns.example.net.\nwww 60 A 192.0.2.1\n"
    imported = run(issued, f"zone import - --origin {DOMAIN} --apply --dry-run", stdin=text)
    assert re.findall("warning: (.*) already exists for", imported) == [KEY, TOKEN]


def test_revoking_a_key_that_a_tool_manages_says_that_it_can_return(issued: Cluster) -> None:
    issued.patch(issued.list(UPDATE_KEYS)[0], {"metadata": {"labels": {"kustomize.toolkit.fluxcd.io/name": "dns"}}})
    assert "is managed by Flux" in run(issued, "key delete router")


def test_empty_zone_option_does_not_give_a_token_for_all_zones(cluster: Cluster) -> None:
    assert "is empty" in run(cluster, "token create alice --role edit --zone '' --api localhost", code=2)
