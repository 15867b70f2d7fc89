"""Tests for the limit on withdrawals per zone."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import ZONE_UNITS
from controllers.api.record_withdrawal import MAX_WITHDRAWALS, RECORD_WITHDRAWALS
from tests.controllers.probe.reference_servers import run_reference_server, zone_text
from tests.controllers.providers.external.harness import DOMAIN, NAMESPACE, Harness
from tools.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

BODY = "ns1 IN A 127.0.0.1\nns2 IN A 127.0.0.1\n* IN A 192.0.2.1\n"


@pytest.mark.parametrize("limit", [8, MAX_WITHDRAWALS])
async def test_exceeding_limit_rejects_all_withdrawals_but_keeps_their_entries(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: int
) -> None:
    monkeypatch.setattr("controllers.core.withdrawal.inventory.MAX_WITHDRAWALS", limit)
    last = f"c{limit - 1:03}"
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, BODY)}) as peer,
        Harness(tmp_path) as env,
    ):

        async def accepted() -> dict[str, int]:
            found: dict[str, int] = {}
            for claim in (await env.client.list(RECORD_WITHDRAWALS, namespace=NAMESPACE)).items:
                conditions = claim.get("status", {}).get("conditions", [])
                reason = next((each["reason"] for each in conditions if each["type"] == "Accepted"), "none")
                found[reason] = found.get(reason, 0) + 1
            return found

        async def until(desired: dict[str, int]) -> None:
            async def holds() -> bool:
                return await accepted() == desired

            await wait_until(holds)

        async def items() -> list[dict[str, Any]]:
            found = await env.get(ZONE_UNITS, "shop")
            return list(found["spec"]["withdrawals"])

        # The harness's timeout of one second suits tests of dead servers. A busy machine needs longer for this many names.
        await env.zone(peer.address, probeTimeout="10s")
        for start in range(0, limit, 32):
            await asyncio.gather(
                *(
                    env.withdrawal(f"c{number:03}", f"h{number}", "192.0.2.1")
                    for number in range(start, min(start + 32, limit))
                )
            )
        await until({"Accepted": limit})
        await env.wait_for_reason(RECORD_WITHDRAWALS, last, "False", "StillPublished", "Withdrawn")
        assert len(await items()) == limit

        await env.withdrawal("one-more", "h256", "192.0.2.1")
        await until({"InvalidWithdrawal": limit + 1})
        kept = await items()
        assert [each["claimName"] for each in kept] == [f"c{number:03}" for number in range(limit)]
        assert not any(each["allowed"] for each in kept)
        await env.wait_for_reason(RECORD_WITHDRAWALS, "c000", "False", "NotAccepted", "Ready")
        message = (await env.condition(RECORD_WITHDRAWALS, "one-more", "Accepted"))["message"]
        assert (
            message == f"The Zone has {limit + 1} RecordWithdrawals, but the limit is {limit}. "
            f"Namespace default has the most ({limit + 1}). Delete some to resume verification."
        )

        await env.delete(RECORD_WITHDRAWALS, "c003")
        await until({"Accepted": limit})
        assert {each["claimName"] for each in await items()} >= {"one-more", "c000", last}
        await env.wait_for_reason(RECORD_WITHDRAWALS, "one-more", "False", "StillPublished", "Withdrawn")
