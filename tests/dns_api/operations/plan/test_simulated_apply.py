"""Unit tests for the apply simulation behind `dns-api plan`."""

import copy
from typing import Any

from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONES
from controllers.core.preview.zone_diff import FieldChange
from controllers.providers.hosted.contract import provider_manifest
from dns_api.operations.change.manifests import ApplyOptions
from dns_api.operations.change.predict.state import Objects
from dns_api.operations.plan.simulated_apply import AdmittedManifest, DryRun
from lib.kube.documents import Document, DocumentError
from lib.kube.objects import ObjectKey
from tests.support.objects import record_set, zone

NOW = "2026-11-30T12:00:00Z"


def objects(*claims: dict[str, Any]) -> Objects:
    """Return a cluster with the namespace `team`, the hosted Provider and the given objects."""
    namespace = {"metadata": {"name": "team", "uid": "u", "resourceVersion": "1"}}
    found: Objects = {
        NAMESPACES: {ObjectKey("", "team"): namespace},
        PROVIDERS: {ObjectKey("", "hosted.dns.appthrust.io"): stored(provider_manifest())},
        ZONES: {},
        RECORD_SETS: {},
    }
    for claim in claims:
        ref = ZONES if claim["kind"] == "Zone" else RECORD_SETS
        found[ref][ObjectKey("team", claim["metadata"]["name"])] = stored(claim)
    return found


def stored(manifest: dict[str, Any], **metadata: Any) -> dict[str, Any]:
    obj = copy.deepcopy(manifest)
    server = {"uid": "u", "resourceVersion": "1", "generation": 3, "creationTimestamp": "2026-11-01T00:00:00Z"}
    if obj["kind"] != "Provider":
        server["namespace"] = "team"
    obj["metadata"] |= {**server, **metadata}
    return obj


async def simulate(existing: Objects, *manifests: dict[str, Any], force: bool = False) -> tuple[DryRun, list[Any]]:
    dry_run = DryRun(existing, ApplyOptions("team", force=force), NOW)
    documents = [Document(f"document {number}", each) for number, each in enumerate(manifests, 1)]
    return dry_run, await dry_run.run(documents)


async def test_new_object_appears_only_in_the_after_state() -> None:
    dry_run, (outcome,) = await simulate(objects(), record_set("www"))

    key = ObjectKey("team", "www")
    assert isinstance(outcome, AdmittedManifest)
    assert (outcome.created, outcome.key) == (True, key)
    assert key not in dry_run.before.record_sets
    claim = dry_run.after.record_sets[key]
    assert (claim.meta.generation, claim.meta.creation_timestamp) == (1, NOW)


async def test_only_spec_changes_increment_generation() -> None:
    existing = objects(record_set("www"), record_set("api"))

    dry_run, _ = await simulate(existing, record_set("www", ttl=300), record_set("api", labels={"a": "b"}), force=True)

    generations = {key.name: claim.meta.generation for key, claim in dry_run.after.record_sets.items()}
    assert generations == {"www": 4, "api": 3}


async def test_unchanged_object_is_not_replaced() -> None:
    dry_run, (outcome,) = await simulate(objects(record_set("www")), record_set("www"))

    assert isinstance(outcome, AdmittedManifest)
    assert (outcome.created, outcome.changes) == (False, ())
    key = ObjectKey("team", "www")
    assert dry_run.after.record_sets[key] is dry_run.before.record_sets[key]


async def test_dry_run_does_not_mutate_its_inputs() -> None:
    manifest, existing = record_set("www", ttl=300), objects(record_set("www"))
    original_manifest, original_objects = copy.deepcopy(manifest), copy.deepcopy(existing)

    await simulate(existing, manifest, force=True)

    assert (manifest, existing) == (original_manifest, original_objects)


async def test_record_set_admission_sees_a_zone_from_the_same_run() -> None:
    long = ".".join(["a" * 60] * 4)

    _, (_, alone) = await simulate(objects(), record_set("www"), record_set("long", owner=long))
    _, (*_, together) = await simulate(objects(), zone("example.test"), record_set("long", owner=long))

    assert isinstance(alone, AdmittedManifest)
    assert isinstance(together, DocumentError)
    assert "fits in the zone example.test" in together.messages[0]


async def test_unparsable_object_is_reported_and_ignored() -> None:
    broken = record_set("broken")
    broken["spec"]["type"] = "SOA"

    dry_run, _ = await simulate(objects(broken))

    ((ref, message),) = dry_run.unreadable
    assert ref is RECORD_SETS
    assert message.startswith("cannot parse RecordSet team/broken: ")
    assert dry_run.before.record_sets == {}


async def test_manifest_status_is_ignored() -> None:
    manifest = {**record_set("www"), "status": {"conditions": []}}

    _, (outcome,) = await simulate(objects(), manifest)

    assert isinstance(outcome, AdmittedManifest)
    assert {change.field.partition(".")[0] for change in outcome.changes} == {"spec"}


async def test_schema_and_admission_errors_are_merged_without_duplicates() -> None:
    manifest = record_set("Bad_Name", ttl=0, labels={"a": "not a label!"})
    manifest["spec"]["a"] = {"addresses": [1]}

    _, (outcome,) = await simulate(objects(), manifest)

    assert isinstance(outcome, DocumentError)
    fields = [message.partition(": ")[0] for message in outcome.messages]
    assert "spec.a.addresses[0]" in fields
    assert "spec.ttl" in fields
    assert len(fields) == len(set(fields))


async def test_update_lists_the_changed_fields() -> None:
    _, (outcome,) = await simulate(objects(record_set("www")), record_set("www", ttl=300), force=True)

    assert isinstance(outcome, AdmittedManifest)
    assert outcome.changes == (FieldChange("spec.ttl", 60, 300),)
