"""What the credential of a name server allows, and the commands that issue it."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import orjson
import pytest

from controllers.api.group import CRDS, ENDPOINT_SLICES, HOSTED_ZONES, NAMESPACES, SECRETS
from controllers.manifests import manifests
from controllers.probe.address import Address
from dns_api.cli.run.cache_dir import default_cache_dir, prepare_default_cache
from dns_api.operations.access.name_server import NewServer, find_credential, issue_credential, revoke_credential
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.name_servers import list_name_servers
from dns_api.standalone.apiserver.name_servers import ServerIdentity, is_own_registration
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.record import Key
from dns_api.standalone.up.install import publish_server_endpoint
from lib.base.tls import client_context
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError
from lib.kube.objects import ObjectKey, has_condition
from lib.kube.transport import ClientConfig, config_with_token
from lib.zonemodel.hosted_zone import group_labels, group_selector
from server.credential import JoinCode
from server.registration import RENEWED_AT, build_endpoint_slice, registration_name, secret_key
from server.service import NAMESPACE

SERVER = NewServer("ns2.example.net", (Address("127.0.0.1"),))
OWN_SLICE = registration_name(SERVER.name, "")
STATUS: dict[str, Any] = {"status": {"servers": []}}


def config_over_http(api: ApiServer) -> ClientConfig:
    """Return the URL and the administrator's credentials for a client that uses HTTP."""
    return config_with_token(api.url, api.security.token, client_context(cadata=api.security.ca_pem.decode()))


@pytest.fixture
async def admin(tmp_path: Path) -> AsyncIterator[Client]:
    async with ApiServer(tmp_path / "data") as api, Client(config_over_http(api)) as client:
        name = f"{HOSTED_ZONES.plural}.{HOSTED_ZONES.group}"
        await client.create(CRDS, next(dict(each) for each in manifests() if each["metadata"]["name"] == name))
        await client.create(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
        await publish_server_endpoint(client, "127.0.0.1", 53)
        while not has_condition(await client.get(CRDS, name=name), "Established"):  # noqa: ASYNC110 - polls the API
            await asyncio.sleep(0)
        for zone, group in (("public", ""), ("private", "inside")):
            metadata = {"namespace": "default", "name": zone, "labels": group_labels(group)}
            obj = {"apiVersion": HOSTED_ZONES.api_version, "kind": HOSTED_ZONES.kind, "metadata": metadata, "spec": {}}
            await client.create(HOSTED_ZONES, obj)
        yield client


def registration(name: str = OWN_SLICE, server: str = SERVER.name, group: str = "") -> dict[str, Any]:
    manifest = build_endpoint_slice(name, server, "192.0.2.1", 53, group)
    manifest["metadata"]["annotations"] = {RENEWED_AT: "1"}
    return manifest


async def status_of(code: JoinCode) -> int:
    async with Client(code.client_config()) as client:
        try:
            await client.get_raw("/version")
        except KubeError as error:
            return error.code
    return 200


async def test_credential_allows_only_what_a_name_server_does(admin: Client) -> None:
    code = JoinCode.decode((await issue_credential(admin, SERVER, NAMESPACE)).encode())
    public, private = (ObjectKey("default", name)._asdict() for name in ("public", "private"))
    async with Client(code.client_config()) as client:
        listed = await client.list(HOSTED_ZONES, label_selector=group_selector(""))
        assert [each["metadata"]["name"] for each in listed.items] == ["public"]
        await client.patch_merge(HOSTED_ZONES, STATUS, subresource="status", **public)
        await client.apply(ENDPOINT_SLICES, registration(), manager="test")
        assert [(each.name, each.state, each.credential) for each in await list_name_servers(admin)] == [
            ("dns-api-up", "Ready", False),
            (SERVER.name, "Ready", True),
        ]

        denied: list[Callable[[], Awaitable[object]]] = [
            lambda: client.list(SECRETS),
            lambda: client.get(SECRETS, **secret_key(SERVER.name)._asdict()),
            lambda: client.list(NAMESPACES),
            lambda: client.get_raw("/apis"),
            lambda: client.list(HOSTED_ZONES),
            lambda: client.list(HOSTED_ZONES, label_selector=group_selector("inside")),
            lambda: client.get(HOSTED_ZONES, **private),
            lambda: client.get_raw(HOSTED_ZONES.path("default", "public", "status")),
            lambda: client.patch_merge(HOSTED_ZONES, STATUS, subresource="status", **private),
            lambda: client.patch_merge(HOSTED_ZONES, {"spec": {"serial": 1}}, **public),
            lambda: client.create(HOSTED_ZONES, listed.items[0]),
            lambda: client.delete(HOSTED_ZONES, **public),
            lambda: client.list(ENDPOINT_SLICES, namespace=NAMESPACE),
            lambda: client.delete(ENDPOINT_SLICES, namespace=NAMESPACE, name="dns-api-server"),
            lambda: client.delete(ENDPOINT_SLICES, namespace="default", name=OWN_SLICE),
            lambda: client.patch_merge(ENDPOINT_SLICES, registration(), namespace=NAMESPACE, name=OWN_SLICE),
            lambda: client.apply(ENDPOINT_SLICES, registration(server="dns-api-up"), manager="test"),
        ]
        for request in denied:
            with pytest.raises(Forbidden):
                await request()
        await client.delete(ENDPOINT_SLICES, namespace=NAMESPACE, name=OWN_SLICE)

    inside = await issue_credential(admin, replace(SERVER, name="ns.inside", group="inside"), NAMESPACE)
    async with Client(inside.client_config()) as client:
        listed = await client.list(HOSTED_ZONES, label_selector=group_selector("inside"))
        assert [each["metadata"]["name"] for each in listed.items] == ["private"]
        with pytest.raises(Forbidden):
            await client.list(HOSTED_ZONES, label_selector=group_selector(""))


async def test_revocation_and_rotation_end_requests_and_watches(admin: Client) -> None:
    old = await issue_credential(admin, SERVER, NAMESPACE)
    assert await status_of(old.model_copy(update={"token": f"{old.token}x"})) == 401
    for name, problem in ((SERVER.name, "--rotate"), ("ns2-example.net", "too similar"), ("dns-api-up", "reserved")):
        with pytest.raises(CommandError, match=problem):
            await issue_credential(admin, replace(SERVER, name=name), NAMESPACE)
    new = await issue_credential(admin, SERVER, NAMESPACE, rotate=True)
    assert (await status_of(old), await status_of(new)) == (401, 200)

    url, query = new.url + HOSTED_ZONES.path("", "", None), {"watch": "1", "labelSelector": group_selector("")}
    async with (
        aiohttp.ClientSession(headers={"Authorization": f"Bearer {new.token}"}) as session,
        session.get(url, params=query, ssl=False) as watch,
    ):
        assert b"ADDED" in await watch.content.readline()
        await revoke_credential(admin, await find_credential(admin, SERVER.name, NAMESPACE), NAMESPACE)
        with pytest.raises(aiohttp.ClientError):
            await watch.content.read()
    assert await status_of(new) == 401


def test_registration_must_be_the_servers_own() -> None:
    server = ServerIdentity(SERVER.name, "", Key("", "secrets", "", ""))
    two_endpoints = registration()
    two_endpoints["endpoints"] *= 2
    assert is_own_registration(server, orjson.dumps(registration()))
    for other in (registration(group="inside"), registration(server="other"), two_endpoints, {"a": 1}, [1], 1):
        assert not is_own_registration(server, orjson.dumps(other))
    for port in (0, 65536, "53"):
        manifest = registration()
        manifest["ports"] = [each | {"port": port} for each in manifest["ports"]]
        assert not is_own_registration(server, orjson.dumps(manifest))


@pytest.mark.parametrize("text", ["", "abc", "é", JoinCode(name="a", url="b", ca="c", token="d").encode()])
def test_invalid_join_code_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="name-server add"):
        JoinCode.decode(text)


def test_default_cache_depends_on_the_source_and_is_optional(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    environ = {"XDG_STATE_HOME": "/xdg"}
    assert default_cache_dir("a", environ).parent == Path("/xdg/dns-api/servers")
    assert default_cache_dir("a", environ) != default_cache_dir("b", environ)
    assert default_cache_dir("a", environ | {"STATE_DIRECTORY": "/one:/two"}).parent == Path("/one/servers")
    (tmp_path / "file").touch()
    monkeypatch.setenv("STATE_DIRECTORY", str(tmp_path / "file"))
    assert prepare_default_cache("a") is None


async def test_secret_of_another_type_or_in_deletion_is_no_credential(admin: Client) -> None:
    code = await issue_credential(admin, SERVER, NAMESPACE)
    key = ObjectKey(*secret_key(SERVER.name))._asdict()
    secret = await admin.get(SECRETS, **key)
    await admin.patch_merge(SECRETS, {"metadata": {"finalizers": ["example.com/keep"]}}, **key)
    await admin.delete(SECRETS, **key)
    assert await status_of(code) == 401
    await admin.patch_merge(SECRETS, {"metadata": {"finalizers": None}}, **key)
    await admin.create(SECRETS, secret | {"metadata": key, "type": "Opaque"})
    assert await status_of(code) == 401
