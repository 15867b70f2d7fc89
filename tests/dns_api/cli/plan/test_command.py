"""End-to-end tests for `dns-api plan`."""

import asyncio
import copy
import json
import random
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import API_VERSION, RECORD_SETS, ZONE_CLASSES, ZONES
from dns_api.operations.change.manifests import FIELD_MANAGER
from dns_api.standalone.up.install import install
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.dns_api.cli.api import ApiClient
from tests.dns_api.cli.command import Cli, run_process
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.effort import effort
from tests.support.objects import config_map, new_namespace, record_set, to_yaml, zone, zone_class

NO_CHANGE, REJECTED, CHANGED = 0, 1, 2


def plan(cli: Cli, *manifests: dict[str, Any], code: int = CHANGED, args: tuple[str, ...] = ()) -> str:
    result = cli.run("plan", "-f", "-", *args, stdin=to_yaml(*manifests))
    assert (result.code, result.stderr) == (code, ""), result
    return result.stdout


def plan_json(cli: Cli, *manifests: dict[str, Any], code: int = CHANGED) -> dict[str, Any]:
    document: dict[str, Any] = json.loads(plan(cli, *manifests, code=code, args=("-o", "json")))
    return document


def apply(cli: Cli, *manifests: dict[str, Any]) -> None:
    """Apply manifests and wait for the RecordSets to be Programmed."""
    cli.ok("apply", "-f", "-", stdin=to_yaml(*manifests))
    for each in manifests:
        if each["kind"] == "RecordSet":
            cli.ok("wait", f"rrset/{each['metadata']['name']}")


def test_plan_shows_creations_and_is_empty_after_apply(cli: Cli, namespace: str, domain: str) -> None:
    manifests = [zone_class(), zone(domain), record_set("www"), record_set("api", "192.0.2.7", "192.0.2.8")]

    output = plan(cli, *manifests)

    assert output.splitlines() == [
        f"+ ZoneClass {namespace}/class",
        "    spec.provider.name: hosted.dns.appthrust.io",
        "    spec.provider.version: v1alpha1",
        "    spec.controllerName: hosted.dns.appthrust.io/controller",
        '    spec.parameters.nameServers: {"name": "ns1.example.net", "addresses": ["192.0.2.53"]}',
        f"+ Zone {namespace}/zone ({domain})",
        f"    domainName: {domain}",
        "    zoneClassRef.name: class",
        "    provider.name: hosted.dns.appthrust.io",
        "    provider.version: v1alpha1",
        "    allowedRecordSets: []",
        f"  + api A, RecordSet {namespace}/api",
        "      a.addresses: 192.0.2.7, 192.0.2.8",
        "      ttl: 60",
        f"  + www A, RecordSet {namespace}/www",
        "      a.addresses: 192.0.2.1",
        "      ttl: 60",
        f"assumed: ZoneClass {namespace}/class is accepted by its controller",
        "Plan: 4 to create, 0 to change, 0 to delete",
    ]
    apply(cli, *manifests)
    assert plan(cli, *manifests, code=NO_CHANGE).splitlines() == [
        f"= ZoneClass {namespace}/class",
        f"= Zone {namespace}/zone ({domain})",
        "  2 unchanged",
        "Plan: 0 to create, 0 to change, 0 to delete, 3 unchanged",
    ]


@pytest.mark.slow
def test_plan_shows_field_level_changes(cli: Cli, namespace: str, served_zone: str) -> None:
    apply(cli, record_set("www", "192.0.2.1", "192.0.2.2"), record_set("api"))

    output = plan(cli, record_set("www", "192.0.2.2", "192.0.2.3", ttl=300), record_set("api"))

    assert output.splitlines() == [
        f"= Zone {namespace}/zone ({served_zone})",
        f"  ~ www A, RecordSet {namespace}/www",
        "      a.addresses: -192.0.2.1 +192.0.2.3",
        "      ttl: 60 -> 300",
        "  1 unchanged",
        "Plan: 0 to create, 1 to change, 0 to delete, 1 unchanged",
    ]


def test_validation_errors_are_listed_under_the_zone(cli: Cli, namespace: str, served_zone: str) -> None:
    wrong = record_set("bad", "x", owner="WWW", ttl=0)
    wrong["spec"]["tll"] = 1

    output = plan(cli, wrong, record_set("good"), code=REJECTED)

    lines = output.splitlines()
    assert lines[:5] == [
        f"= Zone {namespace}/zone ({served_zone})",
        f"  + good A, RecordSet {namespace}/good",
        "      a.addresses: 192.0.2.1",
        "      ttl: 60",
        "  ! standard input (document 1), recordset.dns.appthrust.io/bad",
    ]
    fields = ["spec.tll", "spec.name", "spec.ttl", "spec.a.addresses[0]"]
    assert [line.split(": ")[:2] for line in lines[5:-1]] == [["      rejected", field] for field in fields]
    assert lines[-1] == "Plan: 1 to create, 0 to change, 0 to delete, 1 rejected"


@pytest.mark.slow
def test_plan_predicts_record_set_conflicts(cli: Cli, namespace: str, served_zone: str) -> None:
    apply(cli, record_set("first", owner="www"))

    output = plan(cli, record_set("second", owner="www"), code=REJECTED)

    assert (
        f"  ! www A, RecordSet {namespace}/second\n      rejected: RecordSetConflict: RecordSet {namespace}/first owns"
        in output
    )


def test_plan_rejects_changes_to_immutable_fields(cli: Cli, served_zone: str) -> None:
    apply(cli, record_set("www"))

    output = plan(cli, record_set("www", owner="other"), code=REJECTED)

    assert "spec.name: " in output
    assert "immutable" in output


def test_record_sets_with_the_same_condition_are_grouped(cli: Cli, namespace: str, domain: str) -> None:
    wrong = zone(domain, zone_class="none")
    manifests = [wrong, *(record_set(f"r{number}") for number in range(9))]

    output = plan(cli, *manifests)

    assert (
        f"? Zone {namespace}/zone ({domain})\n    pending: ZoneClassNotResolved: ZoneClass {namespace}/none" in output
    )
    assert f"  ? 9 record sets, {namespace}/r0 and others\n      pending: ZoneClassNotResolved" in output
    assert len(plan_json(cli, *manifests)["zones"][0]["recordSets"]) == 9


def test_record_set_without_a_zone_is_pending(cli: Cli, namespace: str) -> None:
    output = plan(cli, record_set("www"))

    assert output.splitlines() == [
        f"= Zone {namespace}/zone (not found)",
        f"  ? www A, RecordSet {namespace}/www",
        f"      pending: ZoneNotResolved: Zone {namespace}/zone does not exist yet.",
        "Plan: 0 to create, 0 to change, 0 to delete, 1 pending",
    ]


def test_namespace_must_exist_or_be_in_the_manifests(cluster_cli: Cli, namespace: str, domain: str) -> None:
    new = f"{namespace}-new"
    manifests = [zone_class(), zone(domain), record_set("www")]
    for each in manifests:
        each["metadata"]["namespace"] = new

    rejected = plan(cluster_cli, *manifests, code=REJECTED)
    granted = plan(cluster_cli, *manifests, new_namespace(new))

    assert rejected.count(f"rejected: metadata.namespace: namespace '{new}' does not exist") == 3
    assert granted.startswith(f"+ Namespace {new}\n+ ZoneClass {new}/class\n")


def test_namespace_flag_rejects_other_namespaces(cli: Cli, namespace: str) -> None:
    output = plan(cli, record_set("www", namespace="default"), code=REJECTED)

    assert f"metadata.namespace: must match --namespace '{namespace}', got 'default'" in output


@pytest.mark.slow
def test_allowed_record_sets_are_matched_by_namespace_labels(
    cluster_cli: Cli, cli: Cli, namespace: str, served_zone: str
) -> None:
    guest = f"{namespace}-guest"
    grant = {
        "namespaces": {"selector": {"matchLabels": {"secret-label": "secret-value"}}},
        "records": [{"name": {"pattern": "secret-[a-z]+|www"}, "types": ["A"]}],
    }
    granting = zone(served_zone, namespace=namespace)
    granting["spec"]["allowedRecordSets"] = [grant]
    apply(cli, granting)
    claim = record_set("www", namespace=guest)
    claim["spec"]["zoneRef"]["namespace"] = namespace
    guest_namespace: dict[str, Any] = new_namespace(guest)

    denied = plan(cluster_cli, guest_namespace, claim, code=REJECTED)
    guest_namespace["metadata"]["labels"] = {"secret-label": "secret-value"}
    allowed = plan(cluster_cli, guest_namespace, claim)

    assert "rejected: NotAllowedByZone: RecordSet namespace is not allowed by the referenced Zone.\n" in denied
    assert "secret" not in denied
    assert f"  + www A, RecordSet {guest}/www\n" in allowed


def test_json_output_includes_changes_rejections_and_summary(cli: Cli, namespace: str, served_zone: str) -> None:
    apply(cli, record_set("www"))
    manifests = [
        record_set("www", ttl=300),
        record_set("bad", ttl=0),
        record_set("other", owner="www"),
        config_map("c"),
    ]

    document = plan_json(cli, *manifests, code=REJECTED)

    (found,) = document["zones"]
    assert document["ignored"] == ["standard input (document 4)"]
    assert document["rejected"] == []
    assert document["summary"] == {"create": 0, "change": 1, "delete": 0, "rejected": 2, "pending": 0, "unchanged": 0}
    assert (found["namespace"], found["name"], found["domainName"]) == (namespace, "zone", served_zone)
    assert (found["effect"], found["unchanged"]) == ("none", 0)
    other, www = found["recordSets"]
    assert (other["name"], other["effect"], other["accepted"]["reason"]) == ("other", "none", "RecordSetConflict")
    assert (www["name"], www["type"], www["recordName"], www["effect"]) == ("www", "A", "www", "change")
    assert www["changes"] == [{"field": "ttl", "before": 60, "after": 300}]
    (rejected,) = found["rejected"]
    assert rejected == {
        "location": "standard input (document 2)",
        "object": "recordset.dns.appthrust.io/bad",
        "errors": ["spec.ttl: found 0, expected an integer from 1 to 2147483647"],
    }


@pytest.mark.slow
def test_plan_rejects_unserved_kinds_like_apply(cli: Cli, namespace: str, served_zone: str) -> None:
    sets = {"apiVersion": "apps/v9", "kind": "ReplicaSet", "metadata": {"name": "web"}}
    manifests = [{**record_set("www"), "apiVersion": "dns.appthrust.io/v1"}, sets, config_map("c")]

    output = plan(cli, *manifests, code=REJECTED)
    stderr = cli.fails("apply", "-f", "-", stdin=to_yaml(*manifests))

    unserved = (
        "the server does not serve kind 'RecordSet' in 'dns.appthrust.io/v1'; available in 'dns.appthrust.io/v1alpha1'"
    )
    assert f"standard input (document 1), RecordSet www\n    rejected: {unserved}\n" in output
    assert (
        "standard input (document 2), ReplicaSet web\n    rejected: the server does not serve kind 'ReplicaSet'"
        in output
    )
    assert "ignored: standard input (document 3), ConfigMap" in output
    assert unserved in stderr
    definition: dict[str, Any] = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "replicasets.apps"},
        "spec": {"group": "apps", "names": {"kind": "ReplicaSet"}, "versions": [{"name": "v9"}]},
    }
    assert "rejected" not in plan(cli, definition, sets, code=NO_CHANGE)


@pytest.mark.slow
def test_field_manager_conflict_requires_force(cli: Cli, api: ApiClient, namespace: str, served_zone: str) -> None:
    api.apply(RECORD_SETS, record_set("www", namespace=namespace), manager="gitops")
    cli.ok("wait", "rrset/www")

    rejected = plan(cli, record_set("www", ttl=300), code=REJECTED)
    forced = plan(cli, record_set("www", ttl=300), args=("--force",))

    assert 'spec.ttl: conflict with "gitops"' in rejected
    assert "ttl: 60 -> 300" in forced


@pytest.mark.slow
def test_plan_preserves_fields_of_other_managers(cli: Cli, api: ApiClient, namespace: str, served_zone: str) -> None:
    manifest = record_set("www")
    apply(cli, manifest)
    metadata = {"name": "www", "namespace": namespace, "labels": {"a": "b"}}
    api.apply(RECORD_SETS, {"apiVersion": API_VERSION, "kind": "RecordSet", "metadata": metadata}, manager="gitops")
    del manifest["spec"]["ttl"]

    output = plan(cli, record_set("www"), code=NO_CHANGE)
    without = plan(cli, manifest, code=REJECTED)

    assert "1 unchanged" in output
    assert "spec.ttl: found nothing" in without


def test_plan_continues_after_malformed_documents(cli: Cli, tmp_path: Path, served_zone: str) -> None:
    path = tmp_path / "many.yaml"
    path.write_text(f"a: b: c\n---\n{to_yaml(record_set('www'))}---\n{to_yaml(record_set('www'))}", encoding="utf-8")

    result = cli.run("plan", "-f", str(path), "-f", str(tmp_path / "absent"))

    assert result.code == REJECTED
    assert "  + www A" in result.stdout
    assert f"! {path} (document 1)\n    rejected: invalid YAML" in result.stdout
    assert "absent\n    rejected: cannot be read: No such file or directory" in result.stdout
    assert "2 rejected" in result.stdout


@pytest.mark.slow
def test_plan_escapes_control_characters(cli: Cli, served_zone: str) -> None:
    output = plan(cli, record_set("www", annotations={"note": "\x1b[2J two\nlines"}), record_set("api"))

    assert "\x1b" not in output
    apply(cli, record_set("www"))
    output = plan(cli, record_set("www", annotations={"note": "\x1b[2J two\nlines"}))
    assert 'metadata.annotations[note]: <none> -> "\\u001b[2J two\\nlines"' in output


def test_plan_fails_when_the_api_server_is_unreachable(home: Path, tmp_path: Path) -> None:
    path = tmp_path / "kubeconfig"
    write_kubeconfig(path, "http://127.0.0.1:1")

    stderr = Cli({"KUBECONFIG": str(path), "HOME": str(home)}).fails("plan", "-f", "-", stdin=to_yaml(record_set("a")))

    assert "cannot connect to the API server" in stderr


@pytest.mark.slow
@pytest.mark.real_process
async def test_plan_makes_no_writes(home: Path, tmp_path: Path) -> None:
    """Use a dedicated API server so that no controller writes are counted."""
    manifests = [zone_class(), zone("example.test"), record_set("www"), record_set("bad", ttl=0)]
    file = tmp_path / "all.yaml"
    file.write_text(to_yaml(*manifests, record_set("new", namespace="default")), encoding="utf-8")
    async with InsecureApiServer(tmp_path / "data") as api, Client(ClientConfig(api.url)) as client:
        await install(client)
        for ref, each in zip((ZONE_CLASSES, ZONES, RECORD_SETS), manifests, strict=False):
            own = copy.deepcopy(each)
            own["metadata"]["namespace"] = "default"
            await client.apply(ref, own, manager=FIELD_MANAGER)
        kubeconfig = tmp_path / "kubeconfig"
        write_kubeconfig(kubeconfig, api.url)
        before = api.writes
        result = await asyncio.to_thread(
            run_process, "plan", "-f", str(file), environment={"HOME": str(home), "KUBECONFIG": str(kubeconfig)}
        )

        assert (result.code, result.stderr) == (REJECTED, "")
        assert api.writes == before


@pytest.mark.parametrize("seed", range(effort(2, full=4)))
@pytest.mark.slow
def test_zone_unit_matches_the_plan_after_apply(cli: Cli, namespace: str, served_zone: str, seed: int) -> None:
    rng = random.Random(seed)
    apply(cli, *(claim for claim in random_record_sets(rng, 6) if not conflicting(claim, 6)))
    before = zone_unit_items(cli)
    manifests = random_record_sets(rng, 12)

    document = plan_json(cli, *manifests, code=REJECTED)

    cli.run("apply", "-f", "-", stdin=to_yaml(*manifests))
    (found,) = document["zones"]
    for name in {each["metadata"]["name"] for each in manifests}:
        expected = [each for each in found["recordSets"] if each["name"] == name]
        accepted = not expected or expected[0]["accepted"]["status"] == "True"
        if accepted and name not in {each["object"].rpartition("/")[2] for each in found["rejected"]}:
            cli.ok("wait", f"rrset/{name}")
    after = zone_unit_items(cli)
    effects = {each["name"]: each["effect"] for each in found["recordSets"] if each["effect"] != "none"}
    assert effects == {
        name: "create" if name not in before else "change"
        for name in before.keys() | after.keys()
        if before.get(name) != after.get(name)
    }
    for each in found["recordSets"]:
        for change in each["changes"]:
            assert get_path(after[each["name"]], change["field"]) == change["after"]
            assert get_path(before.get(each["name"], {}), change["field"]) == change["before"]


def random_record_sets(rng: random.Random, count: int) -> list[dict[str, Any]]:
    """Generate RecordSets. Larger counts include name conflicts and invalid TTLs."""
    found = []
    for number in range(count):
        ttl = rng.choice([60, 60, 300, 0 if count > 6 else 60])
        found.append(record_set(f"c{number}", f"192.0.2.{rng.randint(1, 3)}", owner=f"n{number % 8}", ttl=ttl))
    return found


def conflicting(claim: dict[str, Any], count: int) -> bool:
    return int(claim["metadata"]["name"][1:]) >= min(count, 8)


def zone_unit_items(cli: Cli) -> dict[str, dict[str, Any]]:
    """Return the ZoneUnit's items by RecordSet name, without observedGeneration."""
    unit = cli.object("zoneunit/zone")
    return {
        item["recordSetName"]: {name: value for name, value in item.items() if name != "observedGeneration"}
        for item in unit["spec"].get("recordSets", ())
    }


def get_path(value: Any, path: str) -> Any:
    for name in path.split("."):
        value = value.get(name) if isinstance(value, dict) else None
    return value


@pytest.mark.parametrize(
    "metadata",
    [{"annotations": None}, {"labels": None}, {"namespace": None}, {"finalizers": None}, {"labels": {"a": None}}],
)
def test_plan_and_apply_agree_on_metadata_without_a_value(cli: Cli, served_zone: str, metadata: dict) -> None:
    www = record_set("www")
    www["metadata"] |= metadata
    assert "  + www A" in plan(cli, www, code=2)
    cli.ok("apply", "-f", "-", stdin=to_yaml(www))
    cli.ok("wait", "rrset")
    assert "1 unchanged" in plan(cli, www, code=NO_CHANGE)


def ingress(domain: str, **spec: object) -> dict[str, Any]:
    metadata = {"name": "web", "annotations": {"external-dns.kubernetes.io/target": "192.0.2.7"}}
    spec = {"rules": [{"host": f"web.{domain}"}], **spec}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


@pytest.mark.parametrize("command", ["plan", "apply"])
@pytest.mark.parametrize(
    ("old", "new", "field"),
    [
        ("name: www\n", "name: y\n", "name"),
        ("name: web\n", "name: 08\n", "metadata.name"),
        ("ingressClassName: edge", "ingressClassName: n", "spec.ingressClassName"),
        ("target: 192.0.2.7", "target: 1e3", "external-dns.kubernetes.io/target"),
    ],
)
def test_unquoted_text_is_rejected_with_its_fix(
    cli: Cli, served_zone: str, domain: str, command: str, old: str, new: str, field: str
) -> None:
    text = to_yaml(record_set("www"), ingress(domain, ingressClassName="edge"), record_set("other"))

    result = cli.run(command, "-f", "-", stdin=text.replace(old, new))

    (line,) = (each for each in result.output.splitlines() if "put the value in quotes" in each)
    assert (result.code, f"{field}: " in line, "other" in result.stdout) == (REJECTED, True, True)


def test_plan_reads_a_source_with_keys_without_a_value(cli: Cli, served_zone: str, domain: str) -> None:
    metadata = {"name": "db", "annotations": {"external-dns.kubernetes.io/hostname": f"db.{domain}"}}
    spec = {"type": None, "clusterIP": None, "ports": [{"port": 80, "name": None, "protocol": None}], "selector": None}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    alias = service | {"metadata": {"name": "alias"}, "spec": {"type": "ExternalName", "externalName": None}}

    assert "  + web A" in plan(cli, service, alias, ingress(domain, tls=None, ingressClassName=None))


def test_plan_rejects_an_object_whose_copy_has_an_unknown_version(cli: Cli, served_zone: str) -> None:
    copy = record_set("www", "192.0.2.9") | {"apiVersion": "dns.appthrust.io/v1beta1"}
    output = plan(cli, record_set("www"), copy, code=REJECTED)
    assert "0 to create" in output
    assert output.count("defines the same object differently") == 2


def test_plan_names_a_source_with_an_empty_list_item(cli: Cli, served_zone: str, domain: str) -> None:
    stderr = cli.fails("plan", "-f", "-", stdin=to_yaml(ingress(domain, tls=[None])))
    assert f"Ingress {cli.namespace}/web is malformed: a list has an item without a value" in stderr
