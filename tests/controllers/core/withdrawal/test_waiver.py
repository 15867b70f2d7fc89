"""Tests for the Accepted condition of waivers."""

import asyncio
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    address_label,
    parse_record_withdrawal,
)
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from controllers.core.waiver.controller import WaiverReconciler, build_status
from controllers.core.withdrawal.waiver import spec_digest, waiver_mismatch
from controllers.runtime.recorder import EventRecorder
from dns_api.standalone.up.install import install
from lib.kube.client import Client
from lib.kube.informer import Change
from lib.kube.objects import ResourceRef
from lib.kube.transport import REQUEST_COUNTS, ClientConfig
from tests.controllers.core import build
from tests.controllers.core.withdrawal.build import waiver, withdrawal
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.lib.kube.virtual_loop import eventually
from tests.support import objects


def test_matching_waiver_is_accepted() -> None:
    claim = withdrawal()
    status = build_status(waiver(claim, metadata={"generation": 3}), claim, build.NOW)
    (accepted,) = status.conditions
    assert (accepted.status, accepted.reason, accepted.message) == ("True", "Accepted", "")
    assert (status.observed_generation, accepted.observed_generation) == (3, 3)


@pytest.mark.parametrize(
    ("difference", "field"),
    [
        ({"claimRef": {"name": "old-ip", "uid": "another"}}, "spec.claimRef.uid"),
        ({"specDigest": "sha256:" + "0" * 64}, "spec.specDigest"),
        ({"address": "192.0.2.2"}, "spec.address"),
    ],
)
def test_mismatched_waiver_reports_the_field(difference: dict[str, Any], field: str) -> None:
    claim = withdrawal()
    accepted, _ = build_status(waiver(claim, **difference), claim, build.NOW).conditions
    assert (accepted.status, accepted.reason) == ("False", "InvalidWaiver")
    assert accepted.message.startswith(field)


@pytest.mark.parametrize("others", [withdrawal(namespace="other"), withdrawal("new-ip")], ids=["namespace", "name"])
def test_waiver_does_not_match_another_namespace_or_name(others: RecordWithdrawal) -> None:
    claim = withdrawal()
    ref = {"name": claim.meta.name, "uid": others.meta.uid}
    reported = waiver_mismatch(waiver(claim, claimRef=ref, specDigest=spec_digest(others)), others)
    assert reported == "RecordWithdrawal team/old-ip does not exist."


def test_waiver_with_non_canonical_address_does_not_match() -> None:
    claim = withdrawal(address="2001:DB8::1")
    assert (waiver_mismatch(waiver(claim), claim) or "").startswith(
        "spec.address: must be in canonical form, got 2001:DB8::1"
    )


def test_waiver_reports_a_missing_withdrawal() -> None:
    claim = withdrawal()
    accepted, _ = build_status(waiver(claim), None, build.NOW).conditions
    assert (accepted.status, accepted.reason) == ("False", "InvalidWaiver")
    assert accepted.message == "RecordWithdrawal team/old-ip does not exist."


def _manifest(ref: ResourceRef, name: str, spec: dict[str, Any], **labels: str) -> dict[str, Any]:
    return objects.manifest(ref, name, spec, namespace="default", labels=labels)


async def test_waiver_status_tracks_its_withdrawal_without_redundant_writes(tmp_path: Path) -> None:
    spec = withdrawal().spec.dump()
    claim = _manifest(RECORD_WITHDRAWALS, "old-ip", spec, **{ADDRESS_LABEL: address_label(spec["address"])})

    async with (
        InsecureApiServer(tmp_path) as api,
        Client(ClientConfig(api.url)) as client,
        asyncio.TaskGroup() as tasks,
    ):
        await install(client)
        informers = WithdrawalInformers.from_client(client)
        informers.register_indexes()
        reconciler = WaiverReconciler(client, informers, EventRecorder(client, "test"))
        work = (informers.claims.run(), informers.waivers.run(), reconciler.controller.run())
        running = [tasks.create_task(each) for each in work]

        def reported() -> list[str]:
            return [each.message for _, found in informers.waivers.items() for each in found.status.conditions[:1]]

        made = await client.create(RECORD_WITHDRAWALS, claim)
        release = waiver(parse_record_withdrawal(made)).spec.dump()
        await client.create(RECORD_WITHDRAWAL_WAIVERS, _manifest(RECORD_WITHDRAWAL_WAIVERS, "release", release))
        await eventually(lambda: reported() == [""])
        far = withdrawal(namespace="default")  # waivers are looked up in the withdrawal's namespace, not the Zone's
        assert [each.meta.name for each in informers.waivers_for([far])["default"]] == ["release"]
        await client.delete(RECORD_WITHDRAWALS, namespace="default", name="old-ip")
        await eventually(lambda: reported() == ["RecordWithdrawal default/old-ip does not exist."])
        await client.create(RECORD_WITHDRAWALS, claim)
        await eventually(lambda: reported() and "spec.claimRef.uid: must be" in reported()[0])
        before = Counter(REQUEST_COUNTS)
        (key,) = (each for each, _ in informers.waivers.items())
        await reconciler.reconcile(key)
        assert not Counter(REQUEST_COUNTS) - before
        (found,) = (each for _, each in informers.claims.items())
        another = replace(found, meta=replace(found.meta, uid="another"))
        assert list(reconciler._keys_for_claim(Change(found.key, found, another))) == [key], (
            "a relist reports a recreated object as an update"
        )
        assert list(reconciler._keys_for_claim(Change(found.key, found, found))) == []
        for each in running:
            each.cancel()
