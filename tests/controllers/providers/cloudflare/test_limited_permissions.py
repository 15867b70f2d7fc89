"""Tests for the token of external-dns, and for records that no token can change."""

import pytest

from controllers.providers.cloudflare.account import open_account
from controllers.providers.cloudflare.config import URL_ENV
from controllers.providers.cloudflare.ownership_backend import open_cloudflare_backend
from controllers.providers.cloudflare.zone_access import TOKEN_ENV
from controllers.providers.shared.account import ExternalDnsFlags
from controllers.providers.shared.source_zone import SkipReason
from tests.controllers.providers.cloudflare.fake.errors import UNAUTHORIZED
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import DOMAIN, TOKEN, Harness, a, record_set

pytestmark = pytest.mark.slow


def add_zone(env: Harness) -> str:
    env.cloudflare.state.tokens[TOKEN].zone_read_and_dns_edit_only = True
    env.cloudflare.state.add_zone(env.account, "other.example")
    return env.cloudflare.state.add_zone(env.account, DOMAIN)


@pytest.fixture(params=["empty", "denied"])
def accounts_response(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    def deny(*_: object) -> None:
        raise UNAUTHORIZED

    if request.param == "denied":
        monkeypatch.setattr(FakeCloudflare, "_accounts", deny)


@pytest.mark.parametrize("account_owned", [False, True])
async def test_account_comes_from_the_zones(accounts_response: None, env: Harness, account_owned: bool) -> None:
    env.cloudflare.state.tokens[TOKEN].account_owned = account_owned
    await env.ready_zone(
        adoption={"zoneID": add_zone(env)}, parameters={"ownership": {"mode": "Snapshot", "ownerID": "a"}}
    )
    await env.publish(a("www"))
    assert (f"www.{DOMAIN}", "A", "192.0.2.1") in env.contents()
    assert env.identity is not None
    assert env.identity.status.account is not None
    assert env.identity.status.account.dump() == {"id": env.account, "name": "Example Inc."}


async def test_zones_of_two_accounts_are_reported_by_the_trial_and_the_identity(
    env: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    state = env.cloudflare.state
    zone_id, second = add_zone(env), state.add_account("Second")
    state.tokens[TOKEN].accounts.append(second)
    state.add_zone(second, "second.example")
    monkeypatch.setenv(TOKEN_ENV, TOKEN)
    monkeypatch.setenv(URL_ENV, env.cloudflare.url)
    async with open_account(ExternalDnsFlags({}), "dns") as account:
        assert len(account.zones) == 3
        assert "zones of 2 accounts" in account.preparation
    await env.set_up(adoption={"zoneID": zone_id})
    await env.wait_until(lambda: env.has_reason(env.identity, "Ready", "False", "CloudflareAccountAmbiguous"))


async def test_read_only_record_is_neither_imported_nor_adopted(env: Harness) -> None:
    state, zone_id = env.cloudflare.state, add_zone(env)
    worker = state.add_record(zone_id, type="AAAA", name=f"api.{DOMAIN}", content="100::", proxied=True, ttl=1)
    state.records[zone_id][worker]["meta"] = {"read_only": True}
    state.add_record(zone_id, type="A", name=f"www.{DOMAIN}", content="192.0.2.1", ttl=300)

    async with open_cloudflare_backend(zone_id, TOKEN, env.cloudflare.url) as backend:
        source = await backend.read_zone()
    assert [(each.type, each.reason) for each in source.skipped] == [("AAAA", SkipReason.UNMANAGED)]
    assert [kind for _, kind in source.provider_fields] == ["A"]

    await env.ready_zone(adoption={"zoneID": zone_id})
    options = {"proxied": True, "ttl": "Auto"}
    body = {"addresses": ["100::"]}
    await env.apply(record_set("AAAA", "api", body, ttl=None, options=options, adoption={"recordIDs": [worker]}))
    await env.wait_until(lambda: env.record_has_reason("api", "False", "ProviderConflict"))
    assert env.cloudflare.writes == []
