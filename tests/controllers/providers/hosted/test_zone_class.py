"""Tests for the hosted ZoneClass controller."""

from __future__ import annotations

from typing import Any

import pytest

from controllers.api.condition import Condition, find_condition
from controllers.api.group import PROVIDERS
from controllers.providers.hosted.contract import provider_manifest
from kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import PARAMETERS, TEAM, Harness


def accepted(world: Harness) -> Condition | None:
    found = world.informers.zone_classes.get(ObjectKey(TEAM, "hosted"))
    return find_condition(found.status.conditions, "Accepted") if found is not None else None


async def test_accepted_condition_tracks_generation(world: Harness) -> None:
    await world.zone_class()
    await world.wait_until(lambda: world.has_reason(accepted(world), "True", "Accepted"))
    patch = {"spec": {"parameters": {"negativeTTL": 60}}}
    await world.client.patch_merge(world.class_ref, patch, namespace=TEAM, name="hosted")

    def is_current() -> bool:
        found = accepted(world)
        return found is not None and found.observed_generation == 2

    await world.wait_until(is_current)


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
async def test_invalid_zone_class_is_rejected(world: Harness, spec: dict[str, Any], reason: str, expected: str) -> None:
    await world.zone_class(**spec)
    await world.wait_until(lambda: world.has_reason(accepted(world), "False", reason))
    found = accepted(world)
    assert found is not None
    assert expected in found.message


async def test_class_waits_for_the_provider(world: Harness) -> None:
    await world.client.delete(PROVIDERS, name=world.config.binding.provider_name)
    await world.zone_class()
    await world.wait_until(lambda: world.has_reason(accepted(world), "Unknown", "ProviderStorageVersionNotResolved"))
    await world.client.create(PROVIDERS, provider_manifest())
    await world.wait_until(lambda: world.has_reason(accepted(world), "True", "Accepted"))


async def test_unsupported_storage_version_is_rejected(world: Harness) -> None:
    manifest = provider_manifest()
    (version,) = manifest["spec"]["versions"]
    newer = {**version, "name": "v1"}
    versions = {"spec": {"versions": [{**version, "storage": False}, newer]}}
    await world.client.patch_merge(PROVIDERS, versions, name=world.config.binding.provider_name)
    await world.zone_class()
    await world.wait_until(lambda: world.has_reason(accepted(world), "False", "InvalidProvider"))
