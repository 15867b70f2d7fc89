"""`dns-api zone history` and `dns-api zone rollback`."""

import asyncio
import json
from dataclasses import replace

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES
from tests.dns_api.cli.command import Cli, Result
from tests.product.change_guard import annotate, guarded, until_blocked, until_unblocked
from tests.product.claim import ZONE_CLASS, claim
from tests.product.harness import Harness
from tests.product.product import Up

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

WWW = claim("www", "A", "192.0.2.1")
MOVED = replace(WWW, values=("192.0.2.2",))


async def test_rollback_needs_confirmation_and_obeys_the_guard(
    product: Up, harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dns_api.operations.history.reading.CATCH_UP_DELAYS_S", (0, *[0.2] * 300))
    cli = Cli({"KUBECONFIG": str(product.kubeconfig)}, harness.namespace)

    async def run(command: str, *args: str, stdin: str = "", code: int = 0) -> Result:
        result = await asyncio.to_thread(cli.run, "zone", command, harness.domain, *args, stdin=stdin)
        assert result.code == code, result
        return result

    await harness.set_up(WWW)
    patch = {"spec": MOVED.manifest()["spec"]}
    await harness.client.patch_merge(
        RECORD_SETS, patch, namespace=harness.namespace, name=WWW.name, field_manager="editor"
    )
    await harness.until_programmed(RECORD_SETS, WWW.name)
    rows = [line.split() for line in (await run("history", "--name", "www")).stdout.splitlines()[1:]]
    assert [" ".join(row[:1] + row[2:]) for row in rows] == [
        "1 test Created www A",
        "+ 60 A 192.0.2.1",
        "2 editor Changed www A",
        "- 60 A 192.0.2.1",
        "+ 60 A 192.0.2.2",
    ]
    assert "to revision 2" in (await run("rollback", "--to", rows[2][1])).stdout
    assert "history begins after" in (await run("rollback", "--to", "24h", code=1)).stderr
    assert "1 to delete" in (await run("rollback", "--to", "0", "--dry-run", "--yes")).stdout
    assert "1 to change" in (await run("rollback", code=1)).stdout
    harness.assert_answered([MOVED])
    await run("rollback", stdin="y\n")
    harness.assert_answered([WWW])
    assert json.loads((await run("history", "-o", "json")).stdout)["latest"] == 3

    await harness.apply(guarded(maxPercent=30, minRecords=1))
    await harness.until_condition(ZONE_CLASSES, ZONE_CLASS, "Accepted", "True", "Accepted")
    await harness.apply(MOVED.manifest())
    await until_blocked(harness, "1 changed")
    assert "; the change is live" in (await run("rollback", "--yes")).stdout
    await until_unblocked(harness)
    blocked = await run("rollback", "--to", "2", "--yes", code=1)
    harness.assert_answered([WWW])
    await annotate(harness, blocked.stderr.split()[-1])
    await harness.until_programmed(RECORD_SETS, WWW.name)
    harness.assert_answered([MOVED])
