"""`dns-api key`."""

import asyncio
from pathlib import Path

import pytest
import yaml

from controllers.api.group import SECRETS
from controllers.api.update_key import UPDATE_KEYS
from dns_api.operations.backup.archive import load_backup
from lib.kube.objects import ObjectKey
from tests.dns_api.cli.command import Cli
from tests.product.claim import claim
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.update.client import nsupdate, opt_in


@pytest.mark.real_process
async def test_acme_key_works_with_nsupdate_until_it_is_deleted(product: Up, harness: Harness, tmp_path: Path) -> None:
    cli = Cli({"KUBECONFIG": str(product.kubeconfig)})

    async def run(*args: str) -> str:
        return await asyncio.to_thread(cli.in_namespace(harness.namespace).ok, "key", *args)

    def add(owner: str) -> None:
        nsupdate(product.dns.port, f"-k{tmp_path / 'key'}", f"add {owner}.{harness.domain} 60 TXT token")

    await harness.set_up()
    await opt_in(harness)
    create = ("create", "acme", "--zone", harness.domain)
    (tmp_path / "key").write_text(await run(*create, "--output=acme.sh"))  # acme.sh passes this file to nsupdate.
    await harness.until_condition(UPDATE_KEYS, "acme", "Accepted", "True", "Accepted")
    add("_acme-challenge.www")
    with pytest.raises(AssertionError, match="REFUSED"):
        add("www")
    assert (await run("list")).split()[-3:] == ["_acme-challenge,_acme-challenge.*", "TXT", "Accepted"]
    await asyncio.to_thread(cli.ok, "backup", str(tmp_path / "backup"))
    backup = load_backup(tmp_path / "backup").objects
    assert ObjectKey(harness.namespace, "acme") in backup[UPDATE_KEYS]
    assert ObjectKey(harness.namespace, "acme-tsig") in backup[SECRETS]
    await run("delete", "acme")
    with pytest.raises(AssertionError, match=r"BADKEY|NOTAUTH"):
        add("_acme-challenge")
    harness.assert_answered([claim("_acme-challenge.www", "TXT", "token")])
    solver = yaml.safe_load(await run(*create, "--format=cert-manager"))["solvers"][0]["dns01"]["rfc2136"]
    assert solver["nameserver"].endswith(f":{product.dns.port}")
    assert await harness.names(SECRETS) == [solver["tsigSecretSecretRef"]["name"]]
