"""Tests for aliases to names in their own hosted zone."""

import pytest

from controllers.api.group import RECORD_SETS
from tests.controllers.providers.route53.harness import DOMAIN, Harness, a, alias, api_record_set, cname, record
from tests.support.objects import Object

pytestmark = pytest.mark.slow

OWNERSHIP = {"ownership": {"mode": "Snapshot", "ownerID": "team"}}
WEB_AAAA = record("web6", "web", "AAAA", {"addresses": ["2001:db8::1"]})


def pair(env: Harness, owner: str, target: str) -> list[Object]:
    """Return the A and AAAA aliases that an Ingress or an ALIAS line becomes."""
    return [
        alias(owner, f"{target}.{DOMAIN}.", env.zone.id, rdtype=each, name=f"{owner}-{each.lower()}")
        for each in ("A", "AAAA")
    ]


async def publish(env: Harness, *manifests: Object) -> None:
    await env.apply(*manifests)
    for each in manifests:
        await env.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])


def types_at(env: Harness, owner: str) -> set[str]:
    return {rdtype for name, rdtype in env.records() if name == f"{owner}.{DOMAIN}."}


def rejections(env: Harness) -> int:
    return sum(call.code == "InvalidChangeBatch" for call in env.aws.calls)


@pytest.mark.parametrize("parameters", [{}, OWNERSHIP])
async def test_pair_replaces_a_cname_and_follows_the_types_of_its_target(env: Harness, parameters: Object) -> None:
    await env.set_up(a("web"), a("old"), cname("app", "old.example.net"), parameters=parameters)
    await env.apply(*pair(env, "app", "web"))
    await env.delete(RECORD_SETS, "app")
    await publish(env, *pair(env, "app", "web"))
    assert types_at(env, "app") == {"A"}

    await publish(env, WEB_AAAA)
    await env.wait_until_idle()
    assert types_at(env, "app") == {"A", "AAAA"}

    await publish(env, *pair(env, "app", "old"))
    assert types_at(env, "app") == {"A"}, "IPv6 clients must not stay with the previous target"

    for name in ("app-a", "app-aaaa"):
        await env.delete(RECORD_SETS, name)
        await env.wait_for_deletion(RECORD_SETS, name)
    assert (types_at(env, "app"), rejections(env)) == (set(), 0)


async def test_chain_is_created_from_its_end(env: Harness) -> None:
    await env.set_up()
    await env.stop_manager()
    chain = [*pair(env, "first", "second"), *pair(env, "second", "web")]
    await env.apply(*chain, WEB_AAAA)
    await env.start_manager()
    await publish(env, *chain)
    assert (types_at(env, "first"), rejections(env)) == ({"AAAA"}, 0)


async def test_alias_follows_an_update_of_its_target_in_the_same_batch(env: Harness) -> None:
    await env.set_up(a("web"))
    await env.stop_manager()
    changed = [pair(env, "app", "web")[0], a("web", "192.0.2.2")]
    await env.apply(*changed)
    await env.start_manager()
    await publish(env, *changed)
    assert (env.aws.count("ChangeResourceRecordSets"), rejections(env)) == (2, 0)


async def test_missing_target_is_named_and_keeps_the_old_records(env: Harness) -> None:
    await env.set_up(cname("app", "old.example.net"))
    await env.apply(*pair(env, "app", "web"))
    await env.delete(RECORD_SETS, "app")
    found = await env.wait_for_condition(RECORD_SETS, "app-a", "Programmed", "False", "ProviderInvalidRequest")
    assert f"web.{DOMAIN} has no A records" in found["message"]
    assert types_at(env, "app") == {"CNAME"}

    with env.aws.lock:
        env.zone.apply([("CREATE", api_record_set(f"web.{DOMAIN}.", "A", "192.0.2.1"))])
    await env.wait_until_idle()
    await env.wait_until_programmed(RECORD_SETS, "app-a")
    assert (types_at(env, "app"), rejections(env)) == ({"A"}, 0)


async def test_single_alias_waits_for_its_own_type(env: Harness) -> None:
    await env.set_up(a("web"))
    _, ipv6 = pair(env, "app", "web")
    await env.apply(ipv6)
    await env.wait_for_condition(RECORD_SETS, "app-aaaa", "Programmed", "False", "ProviderInvalidRequest")

    # The target is declared, but has to wait itself.
    await env.apply(pair(env, "web", "absent")[1])
    await env.wait_for_condition(RECORD_SETS, "app-aaaa", "Programmed", "False", "ProviderChangeDeferred")


async def test_alias_outlives_its_target(env: Harness) -> None:
    await env.set_up(a("web"), WEB_AAAA)
    await publish(env, *pair(env, "app", "web"))
    await env.delete(RECORD_SETS, "web6")
    await env.wait_for_deletion(RECORD_SETS, "web6")
    await env.wait_until_idle()
    assert types_at(env, "app") == {"A", "AAAA"}


async def test_routing_members_exist_only_for_the_types_of_their_targets(env: Harness) -> None:
    await env.set_up(a("web"), WEB_AAAA, a("old"))
    members = [
        {"id": each, "weight": 1, "alias": pair(env, "app", each)[0]["spec"]["options"]["alias"]}
        for each in ("web", "old")
    ]
    options = {"routing": {"weighted": members}}
    await publish(env, *(record(each.lower(), "app", each, None, None, options=options) for each in ("A", "AAAA")))
    published = {(each.type, each.identifier) for each in env.zone.sorted() if each.identifier}
    assert published == {("A", "web"), ("A", "old"), ("AAAA", "web")}
