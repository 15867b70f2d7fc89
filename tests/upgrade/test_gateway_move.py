"""Upgrade while hostnames are at each stage of "Move from an Ingress to a Gateway" (docs/guides/endpoints.md)."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import CRDS, NAMESPACES
from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES
from controllers.apps.source.ingress import INGRESSES
from kube.client import Client
from kube.config import connect
from tests.controllers.apps.gateway_api import definitions
from tests.product.harness import Harness, Object
from tests.product.product import ENTRY, Product
from tests.support.gateway_move import EDGE, NEW_ADDRESS, OLD_ADDRESS, gateway, ingress, route, without
from tests.support.objects import new_namespace
from tests.upgrade.previous import extract_previous_version
from tools.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

PREFIX = "external-dns.kubernetes.io/"
REFS = {each.kind: each for each in (GATEWAYS, HTTP_ROUTES, INGRESSES)}
ANSWERS = {
    "waiting": {OLD_ADDRESS},
    "moved": {NEW_ADDRESS},
    "finished": {NEW_ADDRESS},
    "undone": {OLD_ADDRESS},
}


async def create(client: Client, manifest: Object) -> None:
    ref = REFS[manifest["kind"]]
    await client.apply(ref, without(manifest, "status"), manager="test")
    await client.apply(ref, without(manifest, "spec"), manager="test", subresource="status")


async def annotate(client: Client, kind: str, name: str, **values: str | None) -> None:
    annotations = {PREFIX + key: value for key, value in values.items()}
    await client.patch_merge(REFS[kind], {"metadata": {"annotations": annotations}}, name=name, namespace=EDGE)


async def test_upgrade_keeps_the_answers_of_every_stage(tmp_path: Path) -> None:
    product = Product(tmp_path, options=["--gateway-source-enabled"])
    product.entry = extract_previous_version(tmp_path / "previous").entry
    try:
        product.start()
        async with connect(product.kubeconfig) as client:
            harness = Harness(client, product.dns, EDGE, "example.test")

            def read_answers() -> dict[str, set[str]]:
                replies = {name: harness.query(name, "A") for name in ANSWERS}
                return {
                    name: {str(each) for rrset in reply.answer for each in rrset} for name, reply in replies.items()
                }

            async def until_answers(expected: dict[str, set[str]]) -> None:
                await wait_until(lambda: read_answers() == expected, f"the answers {expected}")

            await client.create(NAMESPACES, new_namespace(EDGE))
            for each in definitions():
                await client.create(CRDS, each)
            await harness.set_up()
            await create(client, gateway(NEW_ADDRESS))
            for name in ANSWERS:
                await create(client, ingress({"namespace": EDGE, "name": name}, f"{name}.example.test"))
            await until_answers({name: {OLD_ADDRESS} for name in ANSWERS})
            for name in ANSWERS:
                await create(client, route({"namespace": EDGE, "name": name}, f"{name}.example.test"))
            for name in ("moved", "finished", "undone"):
                await annotate(client, "Ingress", name, controller="none")
            await until_answers(ANSWERS | {"undone": {NEW_ADDRESS}})
            await client.delete(INGRESSES, name="finished", namespace=EDGE)
            await annotate(client, "Ingress", "undone", controller=None)
            await annotate(client, "HTTPRoute", "undone", controller="none")
            await until_answers(ANSWERS)
            serial = harness.serial()

            await asyncio.to_thread(product.stop)  # Meanwhile, the client sees its connections close.
            product.entry = ENTRY
            product.start()

            # This edit changes no record, but shows when the new version has planned each hostname again.
            for name in ANSWERS:
                kind = "Ingress" if ANSWERS[name] == {OLD_ADDRESS} else "HTTPRoute"
                await annotate(client, kind, name, ttl="300")

            async def is_planned() -> bool:
                endpoints = (await client.list(ENDPOINT_RECORD_SETS)).items
                edited = [each for each in endpoints if "ttl" in json.dumps(each["spec"])]
                current = [
                    each for each in edited if each["status"]["observedGeneration"] == each["metadata"]["generation"]
                ]
                return [each["status"]["state"] for each in current] == ["Live"] * len(ANSWERS)

            await wait_until(is_planned, "the edited hostnames to be live")
            assert (read_answers(), harness.serial()) == (ANSWERS, serial)

            await annotate(client, "Ingress", "waiting", controller="none")
            await annotate(client, "Ingress", "moved", controller=None)
            await until_answers(ANSWERS | {"waiting": {NEW_ADDRESS}, "moved": {OLD_ADDRESS}})
            assert product.logged_errors() == ""
    finally:
        product.stop()
