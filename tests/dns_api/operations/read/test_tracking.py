"""The owner IDs that commands choose."""

import re

from controllers.api.group import NAMESPACES
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.tracking import choose_owner_id, choose_secret_owner_id, track_ownership
from lib.kube.client import Client
from tests.dns_api.operations.objects import store, zone_class
from tests.lib.kube.fake_api import FakeApi


async def test_cloud_zone_avoids_the_id_that_a_dns_update_server_publishes(api: FakeApi, client: Client) -> None:
    api.put(NAMESPACES.path(), {"metadata": {"name": "own"}})
    usual = await choose_owner_id(client, "own")
    assert await choose_secret_owner_id(client, "own") == usual

    on_server = zone_class("bind", provider=RFC2136.dump())
    on_server["spec"]["parameters"] = {"ownership": track_ownership(usual)}
    store(api, on_server)
    secret = await choose_secret_owner_id(client, "own")
    assert secret != usual
    assert re.fullmatch("dns-api-[0-9a-f]{16}", secret)
    assert await choose_secret_owner_id(client, "own") == secret
