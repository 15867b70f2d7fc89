"""Tests for RecordWithdrawal status patches."""

from pathlib import Path

import pytest

from controllers.api.record_withdrawal import RECORD_WITHDRAWALS, RecordWithdrawalStatus, parse_record_withdrawal
from controllers.api.zone import ProviderData
from controllers.runtime.writes import send_patch, status_patch
from dns_api.standalone.up.install import install
from lib.kube.client import Client
from lib.kube.errors import Conflict, NotFound
from lib.kube.transport import ClientConfig
from tests.controllers.core import build
from tests.dns_api.standalone.insecure import InsecureApiServer

SPEC = {
    "zoneRef": {"name": "example"},
    "provider": build.PROVIDER,
    "name": "www",
    "address": "192.0.2.1",
}
CLAIM = {
    "apiVersion": RECORD_WITHDRAWALS.api_version,
    "kind": RECORD_WITHDRAWALS.kind,
    "metadata": {"namespace": "default", "name": "old", "labels": {"dns.appthrust.io/address": "c0000201"}},
    "spec": SPEC,
}
GOOD = RecordWithdrawalStatus(observed_generation=1, provider=ProviderData(data={"serial": 1}))


async def test_status_patch_replaces_status_and_rejects_a_recreated_object(tmp_path: Path) -> None:
    async with InsecureApiServer(tmp_path) as api, Client(ClientConfig(api.url), field_manager="test") as client:
        await install(client)
        previous = parse_record_withdrawal(await client.create(RECORD_WITHDRAWALS, CLAIM))
        await send_patch(client, status_patch(RECORD_WITHDRAWALS, previous.meta, GOOD))
        seen = parse_record_withdrawal(await client.get(RECORD_WITHDRAWALS, namespace="default", name="old"))
        assert seen.status == GOOD
        await send_patch(
            client, status_patch(RECORD_WITHDRAWALS, seen.meta, RecordWithdrawalStatus(observed_generation=1))
        )
        found = await client.get(RECORD_WITHDRAWALS, namespace="default", name="old")
        assert "provider" not in found["status"]

        await client.delete(RECORD_WITHDRAWALS, namespace="default", name="old")
        await client.create(RECORD_WITHDRAWALS, CLAIM)
        with pytest.raises(Conflict):
            await send_patch(client, status_patch(RECORD_WITHDRAWALS, seen.meta, GOOD))
        again = await client.get(RECORD_WITHDRAWALS, namespace="default", name="old")
        assert again["status"] == {"observedGeneration": 0}
        await client.delete(RECORD_WITHDRAWALS, namespace="default", name="old")
        with pytest.raises(NotFound):
            await send_patch(client, status_patch(RECORD_WITHDRAWALS, seen.meta, GOOD))
