"""Issuing and revoking the credentials of name servers.

With `dns-api up`, a credential is a token that the embedded API limits to a name server's requests. In a cluster, it is
a token of the name servers' ServiceAccount. Either way, it lasts as long as one Secret.
"""

from base64 import b64decode
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final
from urllib.parse import urlsplit

from controllers.api.group import ENDPOINT_SLICES, SECRETS
from controllers.probe.address import Address
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.diagnose.doctor.rbac import DEPLOYMENTS
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.installation import (
    NAME_SERVER_ADDRESS,
    NAME_SERVER_LABEL,
    installed_name,
    is_embedded_api,
    trusted_authorities,
)
from dns_api.operations.read.name_servers import (
    SERVICE_ACCOUNT_TOKEN,
    NameServerInfo,
    list_joined_servers,
    list_name_servers,
)
from dns_api.operations.read.waiting import wait_for
from dns_api.standalone.up.config import SERVER_NAME
from lib.base.address import is_loopback, join_host_port, split_host_port
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, KubeError, NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, group_labels, group_service
from server.credential import DIGEST_ENTRY, SECRET_TYPE, JoinCode, digest_entry, generate_token
from server.registration import reachable_address, registration_name, secret_key
from server.service import SERVICE

_TOKEN_TIMEOUT_S: Final = 30
_CHECK_TIMEOUT_S: Final = 5


@dataclass(frozen=True, slots=True)
class NewServer:
    """A name server to add. `api` replaces the host, and the port if it has one, at which it reaches the API server."""

    name: str
    addresses: tuple[Address, ...]
    group: str = DEFAULT_SERVER_GROUP
    api: str | None = None


async def issue_credential(client: Client, server: NewServer, namespace: str, *, rotate: bool = False) -> JoinCode:
    """Create a server's credential. `rotate` revokes an existing one. Raises CommandError or KubeError."""
    await _require_free_name(client, server, namespace, rotate=rotate)
    secret = _build_secret(server, namespace)
    if not await is_embedded_api(client):
        return await _issue_in_cluster(client, server, secret)

    token = generate_token(server.name)
    code = JoinCode(
        name=server.name,
        url=_api_url(client.url, server),
        ca=trusted_authorities(client),
        token=token,
        # The CA signs only the API's certificate, which always has this name but may lack the machine's addresses.
        tls_server_name="localhost",
        group=server.group,
        address=server.addresses[0].host,
    )
    if server.api is None:  # An address that the user gives may work only from outside.
        await _require_listening(code)
    await _create_secret(client, secret | {"type": SECRET_TYPE, "data": {DIGEST_ENTRY: digest_entry(token)}})
    return code


async def _require_free_name(client: Client, server: NewServer, namespace: str, *, rotate: bool) -> None:
    """A server's name identifies its status entries and its registration, so another one must not have it."""
    registration = registration_name(server.name, server.group)
    for other in await list_name_servers(client, namespace):
        if other.name == server.name and other.credential:
            if not rotate:
                raise CommandError(f"name server {server.name} exists; to replace its credential, add --rotate")
        elif other.name != server.name and registration_name(other.name, other.group) == registration:
            raise CommandError(f"the name {server.name} is too similar to that of {other.name}; choose another")
    if server.name == SERVER_NAME:
        raise CommandError(f"the name {server.name} is reserved; choose another")


def _build_secret(server: NewServer, namespace: str) -> Manifest:
    metadata = {
        "namespace": namespace,
        "name": secret_key(server.name).name,
        "labels": {NAME_SERVER_LABEL: "true", **group_labels(server.group)},
        "annotations": {NAME_SERVER_ADDRESS: ",".join(map(str, server.addresses))},
    }
    return {"apiVersion": SECRETS.api_version, "kind": SECRETS.kind, "metadata": metadata}


async def _create_secret(client: Client, secret: Manifest) -> Manifest:
    try:
        return await client.create(SECRETS, secret)
    except AlreadyExists:
        await client.delete(SECRETS, **ObjectKey.parse(secret)._asdict())
        return await client.create(SECRETS, secret)


def _api_url(own_url: str, server: NewServer) -> str:
    """Return the API server's URL as the new server sees it."""
    own = urlsplit(own_url)
    if server.api is not None:
        try:
            host, port = split_host_port(server.api)
        except ValueError as error:
            raise CommandError(f"--api must be HOST or HOST:PORT, got {server.api!r}; {error}") from error
        return f"https://{join_host_port(host, port or own.port or 443)}"
    peer = server.addresses[0].host
    if not is_loopback(own.hostname or "") or is_loopback(peer):
        return own_url
    is_v6 = ip_address(peer).version == 6
    try:
        host = reachable_address("::" if is_v6 else "0.0.0.0", f"https://{join_host_port(peer, None)}")
    except OSError:
        raise CommandError(f"this machine has no route to {peer}; set --api to an address that it can reach") from None
    return f"https://{join_host_port(host, own.port)}"


async def _require_listening(code: JoinCode) -> None:
    try:
        async with Client(code.client_config(), timeout_s=_CHECK_TIMEOUT_S) as probe:
            await probe.get_raw("/version")
    except KubeError as error:
        if error.code == 401:  # The credential does not exist yet.
            return
        address = urlsplit(code.url).netloc
        fix = f"restart `dns-api up` with --api {address}, and run this command again"
        raise CommandError(f"the API does not listen on {address}, so {code.name} cannot reach it; {fix}") from error


async def _issue_in_cluster(client: Client, server: NewServer, secret: Manifest) -> JoinCode:
    namespace, name = (
        secret["metadata"]["namespace"],
        group_service(await installed_name(client, SERVICE), server.group),
    )
    try:
        pod = (await client.get(DEPLOYMENTS, namespace=namespace, name=name))["spec"]["template"]["spec"]
    except NotFound:
        fix = "enable providers.hosted in the chart, or correct --system-namespace or --server-group"
        raise CommandError(f"Deployment {namespace}/{name} does not exist; {fix}") from None
    url = _api_url(client.url, server) if server.api is not None else client.url

    secret["metadata"]["annotations"]["kubernetes.io/service-account.name"] = pod["serviceAccountName"]
    created = await _create_secret(client, secret | {"type": SERVICE_ACCOUNT_TOKEN})
    if problems := await wait_for(client, SECRETS, [created], _has_token, _TOKEN_TIMEOUT_S):
        await client.delete(SECRETS, **ObjectKey.parse(created)._asdict())
        raise CommandError("\n  ".join(["Kubernetes did not issue a token", *problems]))
    data = (await client.get(SECRETS, **ObjectKey.parse(created)._asdict()))["data"]

    arguments = pod["containers"][0].get("args", ())
    watched = next((each.partition("=")[2] for each in arguments if each.startswith("--namespace=")), None)
    return JoinCode(
        name=server.name,
        url=url,
        ca=trusted_authorities(client),  # The CA in the Secret may be valid only inside the cluster.
        token=b64decode(data["token"]).decode(),
        group=server.group,
        namespace=watched,
    )


def _has_token(secret: Manifest | None) -> WaitState:
    return WaitState("token" in (secret or {}).get("data", {}), "the Secret has no token")


async def find_credential(client: Client, name: str, namespace: str) -> NameServerInfo:
    """Return the server with this credential. Raises CommandError if there is none."""
    for info in await list_joined_servers(client, namespace):
        if info.name == name:
            return info
    raise CommandError(f"name server {name} has no credential of its own; see `dns-api name-server list`")


async def revoke_credential(client: Client, server: NameServerInfo, namespace: str) -> None:
    """Revoke a credential and drop the server's registration, so that changes no longer wait for it."""
    await client.delete(SECRETS, namespace=namespace, name=secret_key(server.name).name)
    with suppress(NotFound):
        await client.delete(ENDPOINT_SLICES, namespace=namespace, name=registration_name(server.name, server.group))


def describe_revocation(name: str) -> Result:
    """Return the result of `revoke_credential`."""
    return done([Deed(Verb.REVOKE, f"the credential of {name}")], notes=["It serves its last data until you stop it."])
