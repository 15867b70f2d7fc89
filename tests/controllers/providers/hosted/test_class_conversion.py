"""Tests for ZoneClasses that use a Provider version other than the storage version."""

from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from controllers.api.condition import Condition, find_condition
from controllers.api.group import PROVIDERS
from controllers.providers.hosted.contract import provider_manifest
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import schema
from tests.controllers.core.providercontract.fake_webhook import ConversionServer, failure, uid_of
from tests.controllers.providers.hosted.harness import TEAM, Harness, item
from tools.certificates import CertificateAuthority

pytestmark = pytest.mark.slow

SERVERS = {"servers": ["ns1.dns.test", "ns2.dns.test"]}
TO_STORAGE = "{'parameters': {'nameServers': self.parameters.servers.map(s, {'name': s})}}"
OLDER: dict[str, Any] = {"provider": {"name": "hosted.dns.appthrust.io", "version": "v1alpha0"}, "parameters": SERVERS}


def accepted(env: Harness) -> Condition | None:
    found = env.informers.zone_classes.get(ObjectKey(TEAM, "hosted"))
    return find_condition(found.status.conditions, "Accepted") if found is not None else None


async def add_version(env: Harness, to_storage: dict[str, Any]) -> None:
    """Add a served version v1alpha0 whose parameters are a list of server names."""
    (version,) = provider_manifest()["spec"]["versions"]
    names = {"type": "array", "maxItems": 16, "items": {"type": "string", "maxLength": 253}}
    older = {
        **version,
        "name": "v1alpha0",
        "storage": False,
        "zoneClass": {
            "schemas": {"parameters": schema(servers=names)},
            "validationRules": [
                {"rule": "self.spec.parameters.servers.size() > 1", "message": "Two servers at least."}
            ],
            "conversion": {"toStorage": to_storage},
        },
    }
    spec = {"spec": {"versions": [version, older]}}
    await env.client.patch_merge(PROVIDERS, spec, name=env.config.binding.provider_name)


async def test_parameters_are_converted_by_cel(env: Harness) -> None:
    await add_version(env, {"cel": TO_STORAGE})
    await env.start_servers("ns-a")
    await env.zone_class(**OLDER)
    await env.wait_until(lambda: env.has_reason(accepted(env), "True", "Accepted"))
    await env.unit("example", [item("www")])
    await env.wait_until(lambda: env.is_programmed("example", "www"))


@pytest.mark.parametrize(
    ("parameters", "expression", "expected"),
    [
        ({"servers": ["ns1.dns.test"]}, TO_STORAGE, "Two servers at least."),
        ({"servers": "ns1.dns.test"}, TO_STORAGE, "spec.parameters.servers"),
        (
            SERVERS,
            "{'parameters': {'nameServers': self.parameters.servers}}",
            "failed: the output is invalid for hosted.dns.appthrust.io/v1alpha1",
        ),
        (SERVERS, "{'parameters': {'nameServers': [{'name': 'Ns.dns.test'}]}}", "nameServers[0].name"),
    ],
)
async def test_unconvertible_parameters_are_invalid(
    env: Harness, parameters: dict[str, Any], expression: str, expected: str
) -> None:
    await add_version(env, {"cel": expression})
    await env.zone_class(**{**OLDER, "parameters": parameters})
    await env.wait_until(lambda: env.has_reason(accepted(env), "False", "InvalidParameters"))
    found = accepted(env)
    assert found is not None
    assert expected in found.message


async def test_parameters_are_converted_by_webhook(env: Harness, tmp_path: Path) -> None:
    (tmp_path / "tls").mkdir()
    async with ConversionServer(CertificateAuthority(), tmp_path / "tls") as webhook:
        down = True

        async def handle(request: web.Request) -> web.StreamResponse:
            return web.Response(status=503) if down else await webhook.convert(request)

        webhook.handler = handle
        webhook.convert_payload = lambda request: {
            "parameters": {"nameServers": [{"name": name} for name in request["payload"]["parameters"]["servers"]]}
        }
        await add_version(env, {"webhook": webhook.declaration()})
        await env.start_servers("ns-a")
        await env.zone_class(**OLDER)
        await env.wait_until(lambda: env.has_reason(accepted(env), "Unknown", "ProviderStorageVersionNotResolved"))
        found = accepted(env)
        assert found is not None
        assert "is not available: Service dns-system/convert returned HTTP status 503." in found.message
        assert webhook.requests[0]["request"]["target"] == "ZoneClass"
        assert webhook.requests[0]["request"]["context"] == {}

        down = False
        await env.wait_until(lambda: env.has_reason(accepted(env), "True", "Accepted"))
        await env.unit("example", [item("www")])
        await env.wait_until(lambda: env.is_programmed("example", "www"))


async def test_webhook_rejection_makes_parameters_invalid(env: Harness, tmp_path: Path) -> None:
    (tmp_path / "tls").mkdir()
    async with ConversionServer(CertificateAuthority(), tmp_path / "tls") as webhook:

        async def reject(request: web.Request) -> web.StreamResponse:
            return web.json_response(failure(await uid_of(request), retryable=False, message="too old"))

        webhook.handler = reject
        await add_version(env, {"webhook": webhook.declaration()})
        await env.zone_class(**OLDER)
        await env.wait_until(lambda: env.has_reason(accepted(env), "False", "InvalidParameters"))
        found = accepted(env)
        assert found is not None
        assert "failed: the webhook returned Unsupported: too old." in found.message
