"""The chart's console, with its own permissions, behind a single sign-on proxy."""

import asyncio
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import aiohttp
import pytest

from dns_api.operations.read.identity import read_identity
from lib.kube.config import connect
from lib.kube.errors import Forbidden
from tests.cluster.installation import WITH_UPDATE_GATEWAY, Installation
from tests.cluster.product import ClusterProduct
from tests.dns_api.cli.command import spawn, with_overrides
from tests.dns_api.cli.console.roles import SECRET, proxy_headers, submit
from tests.dns_api.cli.console.session import Session, form_value
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import container
from tests.support.objects import to_yaml, zone, zone_class
from tools.chart import BIN, NAMESPACE, render
from tools.ports import free_port

pytestmark = pytest.mark.real_process

GROUPS = tuple(
    f"console.groups[{index}].{setting}"
    for index, role in enumerate(("view", "edit"))
    for setting in (f"name={role}-team", f"role={role}", "namespace=default")
)


@pytest.fixture
def kubeconfig(programs: Path, tmp_path: Path) -> Iterator[Path]:
    """Install the chart and a zone, and return the credentials of the console's ServiceAccount."""
    installation = partial(Installation, settings=(*WITH_UPDATE_GATEWAY, *GROUPS))
    product = ClusterProduct(tmp_path, programs, installation=installation)
    try:
        product.start()
        kubectl = Command(BIN / "kubectl", product.data_dir)
        kubectl.ok("apply", "-f", "-", stdin=to_yaml(zone_class(), zone("sso.test")))
        kubectl.ok("wait", "--for=condition=Programmed", "zone/zone")
        product.plane.write_kubeconfig(tmp_path / "console", product.plane.account_token(NAMESPACE, "dns-api-console"))
        yield tmp_path / "console"
    finally:
        product.stop()


async def visit(url: str, groups: str, name: str) -> str:
    """Try to add a record, and return the zone's page."""
    async with aiohttp.ClientSession(headers=proxy_headers(groups)) as http:
        session = Session(http, f"{url}/sso", "")
        session.csrf = form_value((await session.send("/zones/new"))[1], "csrf")
        await submit(session, "/zones/default/zone/record", {"name": name, "values": "192.0.2.1"})
        return (await session.send("/zones/default/zone"))[1]


async def test_groups_have_their_roles_and_the_console_has_no_others(kubeconfig: Path, tmp_path: Path) -> None:
    (tmp_path / "password").write_bytes(SECRET)
    arguments, port = container(render(*GROUPS), "console")["args"], free_port()
    overrides = f"--port={port}", f"--proxy-secret={tmp_path}/password"
    command = with_overrides(arguments, overrides)
    with spawn(*command, environment={"KUBECONFIG": str(kubeconfig), "HOME": str(tmp_path)}) as console:
        await asyncio.to_thread(console.stdout.read_until, "Waiting for the proxy")
        assert "by-editor" in await visit(f"http://127.0.0.1:{port}", "unlisted,edit-team", "by-editor")
        page = await visit(f"http://127.0.0.1:{port}", "view-team", "by-viewer")
        assert ("by-editor" in page, "by-viewer" in page) == (True, False)

    own_user = "Impersonate-User", "dns-api-console"
    async with connect(kubeconfig) as client:
        for headers in (
            [("Impersonate-User", "system:kube-scheduler")],
            [own_user, ("Impersonate-Group", "system:masters")],
        ):
            async with client.for_user(headers=headers) as other:
                with pytest.raises(Forbidden):
                    await read_identity(other)
