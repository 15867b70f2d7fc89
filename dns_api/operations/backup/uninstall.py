"""The removal of dns-api's finalizers after its controllers are gone. Nothing here prints or contacts a DNS provider."""

import asyncio
from contextlib import suppress
from functools import partial
from typing import Final

from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import (
    CORE_FINALIZERS,
    GO_ENDPOINT_FINALIZER,
    LEASES,
    PROVIDER_FINALIZERS,
    RECORD_SETS,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.pause import LEASE_NAME
from dns_api.operations.diagnose.doctor.installation import ADMISSION_POLICIES, POLICY_NAME, WEBHOOK_CONFIGURATIONS
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.installation import find_up_address, installed_name
from lib.base import system
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Conflict, NotFound, ResourceNotServed
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef

FINALIZERS: Final = CORE_FINALIZERS | PROVIDER_FINALIZERS | {DELEGATION_FINALIZER, GO_ENDPOINT_FINALIZER}
FINALIZED_KINDS: Final = (ENDPOINT_RECORD_SETS, RECORD_SETS, ZONES, ZONE_UNITS)
STOP_TIMEOUT_S: Final = 60.0
"""How long to wait for the managers, whose pods are still terminating when `helm uninstall` returns."""
POLL_INTERVAL_S: Final = 1.0
CONCURRENT_PATCHES: Final = 8
_REMOVE_FIRST: Final = "remove the installation first, for example with `helm uninstall dns-api -n dns-api-system`"


async def require_stopped(client: Client) -> None:
    """Raise CommandError unless the installation is gone. A manager would add the finalizers again."""
    if await find_up_address(client):
        raise CommandError(
            "this is the API server of `dns-api up`; to remove it, stop it and delete its data directory"
        )
    # A Deployment that is only scaled down leaves its webhooks, and they would reject every patch.
    if name := await _find_webhook_configuration(client):
        raise CommandError(f"ValidatingWebhookConfiguration {name} still exists", _REMOVE_FIRST)
    with suppress(NotFound, ResourceNotServed):  # An installation without webhooks still has its policy.
        policy = await client.get(ADMISSION_POLICIES, name=await installed_name(client, POLICY_NAME))
        raise CommandError(f"{ADMISSION_POLICIES.kind} {policy['metadata']['name']} still exists", _REMOVE_FIRST)
    await _wait_for_managers(client)


async def _find_webhook_configuration(client: Client) -> str | None:
    with suppress(ResourceNotServed):
        for each in (await client.list(WEBHOOK_CONFIGURATIONS)).items:
            if any(hook["name"].endswith(f".validate.{ZONES.group}") for hook in each.get("webhooks") or ()):
                return str(each["metadata"]["name"])
    return None


async def _wait_for_managers(client: Client) -> None:
    """Wait until each Lease is released, or is not renewed for its duration. That needs no agreement between clocks.

    Nothing shows any more which namespace had the managers, and a tenant can create a Lease of the same name with any
    duration. All Leases therefore share one timeout.
    """
    deadline = system.monotonic() + STOP_TIMEOUT_S
    previous: dict[ObjectKey, ReadOnlyManifest] = {}
    expires_at: dict[ObjectKey, float] = {}
    while True:
        held = await _list_held_leases(client)
        now = system.monotonic()
        for key, spec in held.items():
            if spec != previous.get(key):
                expires_at[key] = now + (spec.get("leaseDurationSeconds") or 0)
        namespaces = [key.namespace for key in held if expires_at[key] > now]
        if not namespaces:
            return
        if now > deadline:
            commands = " and ".join(f"`dns-api delete lease {LEASE_NAME} -n {each} --no-wait`" for each in namespaces)
            raise CommandError(
                f"Lease {LEASE_NAME} says that a manager is still running in {', '.join(namespaces)}",
                f"{_REMOVE_FIRST}; if no manager runs there, run {commands}",
            )
        previous = held
        await asyncio.sleep(POLL_INTERVAL_S)


async def _list_held_leases(client: Client) -> dict[ObjectKey, ReadOnlyManifest]:
    leases = (await client.list(LEASES, field_selector=f"metadata.name={LEASE_NAME}")).items
    # A deleted Lease does not count, because a tenant's finalizer can keep it forever.
    remaining = (each for each in leases if not each["metadata"].get("deletionTimestamp"))
    specs = {ObjectKey.parse(each): each.get("spec") or {} for each in remaining}
    return {key: spec for key, spec in specs.items() if spec.get("holderIdentity")}


async def remove_finalizers(client: Client, ref: ResourceRef, *, dry_run: bool) -> int:
    """Remove dns-api's finalizers from all objects of a kind, and return how many had one. Raises KubeError."""
    try:
        objects = (await client.list(ref)).items
    except ResourceNotServed:
        return 0
    held = [each for each in objects if not FINALIZERS.isdisjoint(_finalizers_of(each))]
    await map_concurrently(partial(_release, client, ref, dry_run=dry_run), held, CONCURRENT_PATCHES)
    return len(held)


async def _release(client: Client, ref: ResourceRef, obj: ReadOnlyManifest, *, dry_run: bool) -> None:
    key = ObjectKey.parse(obj)._asdict()
    with suppress(NotFound):
        while True:
            # The patch replaces the whole list, so the version protects the finalizers of other controllers.
            others = [each for each in _finalizers_of(obj) if each not in FINALIZERS]
            patch = {"metadata": {"resourceVersion": obj["metadata"]["resourceVersion"], "finalizers": others}}
            with suppress(Conflict):
                await client.patch_merge(ref, patch, **key, dry_run=dry_run)
                return
            obj = await client.get(ref, **key)


def _finalizers_of(obj: ReadOnlyManifest) -> list[str]:
    return list(obj["metadata"].get("finalizers") or ())
