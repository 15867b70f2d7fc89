"""Tests for the hosted ZoneClass controller."""

from typing import Any

import pytest

from controllers.api.condition import Condition, find_condition
from controllers.api.group import PROVIDERS
from controllers.providers.hosted.contract import provider_manifest
from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import PARAMETERS, TEAM, Harness


def accepted(env: Harness) -> Condition | None:
    found = env.informers.zone_classes.get(ObjectKey(TEAM, "hosted"))
    return find_condition(found.status.conditions, "Accepted") if found is not None else None


async def test_accepted_condition_tracks_generation(env: Harness) -> None:
    await env.zone_class()
    await env.wait_until(lambda: env.has_reason(accepted(env), "True", "Accepted"))
    patch = {"spec": {"parameters": {"negativeTTL": 60}}}
    await env.client.patch_merge(env.class_ref, patch, namespace=TEAM, name="hosted")

    def is_current() -> bool:
        found = accepted(env)
        return found is not None and found.observed_generation == 2

    await env.wait_until(is_current)


@pytest.mark.parametrize(
    ("spec", "reason", "expected"),
    [
        (
            {"provider": {"name": "other.example", "version": "v1alpha1"}},
            "InvalidProvider",
            "must be hosted.dns.appthrust.io/v1alpha1 for hosted.dns.appthrust.io/controller, got other.example/v1alpha1",
        ),
        (
            {"provider": {"name": "hosted.dns.appthrust.io", "version": "v2"}},
            "InvalidProvider",
            'spec.provider.version: found "v2"',
        ),
        (
            {"identityRef": {"name": "me"}},
            "InvalidIdentityRef",
            'spec.identityRef: must not be set for this provider, got "me"',
        ),
        ({"parameters": {}}, "InvalidParameters", "spec.parameters.nameServers: found nothing"),
        (
            {"parameters": {**PARAMETERS, "negativeTTL": -1, "color": "red"}},
            "InvalidParameters",
            "spec.parameters.negativeTTL: found -1, expected 0 or more; spec.parameters.color: found",
        ),
    ],
)
async def test_invalid_zone_class_is_rejected(env: Harness, spec: dict[str, Any], reason: str, expected: str) -> None:
    await env.zone_class(**spec)
    await env.wait_until(lambda: env.has_reason(accepted(env), "False", reason))
    found = accepted(env)
    assert found is not None
    assert expected in found.message


async def test_class_waits_for_the_provider(env: Harness) -> None:
    await env.client.delete(PROVIDERS, name=env.config.binding.provider_name)
    await env.zone_class()
    await env.wait_until(lambda: env.has_reason(accepted(env), "Unknown", "ProviderStorageVersionNotResolved"))
    await env.client.create(PROVIDERS, provider_manifest())
    await env.wait_until(lambda: env.has_reason(accepted(env), "True", "Accepted"))


async def test_unsupported_storage_version_is_rejected(env: Harness) -> None:
    manifest = provider_manifest()
    (version,) = manifest["spec"]["versions"]
    newer = {**version, "name": "v1"}
    versions = {"spec": {"versions": [{**version, "storage": False}, newer]}}
    await env.client.patch_merge(PROVIDERS, versions, name=env.config.binding.provider_name)
    await env.zone_class()
    await env.wait_until(lambda: env.has_reason(accepted(env), "False", "InvalidProvider"))
