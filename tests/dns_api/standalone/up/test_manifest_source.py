"""Tests for loading and applying manifests with `dns-api up -f`."""

import asyncio
import os
import shutil
from collections.abc import AsyncIterator, Sequence
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.standalone.up.manifest_source import ManifestSource, read_manifests
from dns_api.standalone.up.prune import Pruner
from lib.kube.client import Client
from lib.kube.documents import DocumentError, list_manifest_files
from lib.kube.errors import NotFound
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.support.large_yaml import ALIAS_BOMB, DEEP_YAML
from tests.support.objects import PROVIDER, manifest, record_set, to_yaml

CONFIG_MAPS = ResourceRef("", "v1", "configmaps", "ConfigMap")


@pytest.fixture
async def client(tmp_path: Path) -> AsyncIterator[Client]:
    async with InsecureApiServer(tmp_path / "api") as api, Client(ClientConfig(api.url)) as client:
        yield client


def config_map(name: str, value: str = "1", namespace: str | None = None) -> str:
    where = f"\n  namespace: {namespace}" if namespace else ""
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}{where}\ndata:\n  key: '{value}'\n"


def make_source(client: Client, root: Path, *, prune: bool = False) -> ManifestSource:
    return ManifestSource(client, [root], Pruner(client, root / "api/applied-objects", enabled=prune))


def write(path: Path, text: str) -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text, encoding="utf-8")
    return path


def test_directory_expands_to_sorted_manifest_files(tmp_path: Path) -> None:
    for name in ("b.yaml", "a.json", "sub/c.yml", "notes.txt", ".git/d.yaml", "data/e.json"):
        write(tmp_path / name, "{}")
    (tmp_path / "sub/loop").symlink_to(tmp_path)
    assert [path.name for path in list_manifest_files([tmp_path], tmp_path / "data")] == ["a.json", "b.yaml", "c.yml"]


def test_multi_document_files_and_lists_are_expanded(tmp_path: Path) -> None:
    text = config_map("one") + "---\n# nothing\n---\nkind: List\napiVersion: v1\nitems:\n"
    text += "- {apiVersion: v1, kind: ConfigMap, metadata: {name: two}}\n"
    found, _ = read_manifests(write(tmp_path / "m.yaml", text))
    assert [each.content["metadata"]["name"] for each in found] == ["one", "two"]
    assert found[1].location.endswith("m.yaml (document 2), item 1")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: [1, 2", "invalid YAML: line 2"),
        ("- 1\n- 2\n", "(document 1): a manifest must be a mapping"),
        ("a: &a [*a]", "(document 1): has a YAML alias *a that refers to itself"),
        (config_map("one") + "---\na: 1\na: 2", "(document 2): line 9, column 1: duplicate key"),
        ("kind: ConfigMap\nmetadata: {name: x}\n", "(document 1): apiVersion: must be"),
        ("apiVersion: v1\nmetadata: {name: x}\n", "(document 1): kind: must be"),
        ("apiVersion: v1\nkind: ConfigMap\n", "(document 1): metadata: must be a mapping with a name"),
    ],
)
def test_invalid_manifest_error_includes_location(tmp_path: Path, text: str, message: str) -> None:
    _, (error,) = read_manifests(write(tmp_path / "m.yaml", text))
    assert message in str(error)


def test_non_utf8_manifest_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "m.yaml"
    path.write_bytes(b"a: \xff")
    assert "byte 3 is not valid UTF-8" in str(read_manifests(path)[1][0])


@pytest.mark.parametrize(
    "prefix", ["\ufeff# comment\n---\n", "null\n---\n", "# a: 1 # note\n" * 60], ids=["bom", "null", "comments"]
)
def test_empty_prefix_is_ignored_and_dates_stay_strings(tmp_path: Path, prefix: str) -> None:
    (found,), _ = read_manifests(write(tmp_path / "m.yaml", prefix + config_map("one") + "  at: 2030-01-01 10:00:00"))
    assert found.content["data"]["at"] == "2030-01-01 10:00:00"


async def test_namespaces_are_applied_before_their_objects(client: Client, tmp_path: Path) -> None:
    write(tmp_path / "1.yaml", config_map("one", namespace="team"))
    write(tmp_path / "2.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: team}\n")
    applied, problems = await make_source(client, tmp_path).apply_all()
    assert problems == []
    assert [each.content["kind"] for each in applied] == ["Namespace", "ConfigMap"]
    assert (await client.get(CONFIG_MAPS, name="one", namespace="team"))["data"] == {"key": "1"}


async def test_invalid_manifest_does_not_block_others(client: Client, tmp_path: Path) -> None:
    write(tmp_path / "1.yaml", "a: [")
    write(tmp_path / "2.yaml", config_map("one") + "---\napiVersion: v9\nkind: Nothing\nmetadata: {name: x}\n")
    write(tmp_path / "3.yaml", config_map("lost", namespace="missing"))
    applied, problems = await make_source(client, tmp_path).apply_all()
    assert [each.content["metadata"]["name"] for each in applied] == ["one"]
    assert [problem.location for problem in problems] == [
        f"{tmp_path / '1.yaml'} (document 1)",
        f"{tmp_path / '2.yaml'} (document 2)",
        f"{tmp_path / '3.yaml'} (document 1)",
    ]
    assert (await client.get(CONFIG_MAPS, name="one", namespace="default"))["data"] == {"key": "1"}


async def test_manifest_with_unknown_field_is_rejected(client: Client, tmp_path: Path) -> None:
    write(tmp_path / "1.yaml", config_map("one") + "dta: {}\n")
    _, problems = await make_source(client, tmp_path).apply_all()
    assert len(problems) == 1
    assert "dta" in problems[0].messages[0]
    with pytest.raises(NotFound):
        await client.get(CONFIG_MAPS, name="one", namespace="default")


async def test_watch_applies_new_and_changed_files(
    client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dns_api.standalone.up.manifest_source.POLL_INTERVAL_S", 0.01)
    write(tmp_path / "1.yaml", config_map("one"))
    source = make_source(client, tmp_path)
    await source.apply_all()
    reports: asyncio.Queue[tuple[int, Sequence[DocumentError]]] = asyncio.Queue()
    watcher = asyncio.create_task(
        source.watch(lambda count, problems: reports.put_nowait((count, problems)), lambda _: None)
    )
    try:
        write(tmp_path / "2.yaml", config_map("two"))
        assert await reports.get() == (1, [])
        write(tmp_path / "1.yaml", config_map("one", "changed"))
        assert await reports.get() == (1, [])
        (tmp_path / "2.yaml").unlink()
        write(tmp_path / "1.yaml", "a: [")
        count, problems = await reports.get()
        assert (count, len(problems)) == (0, 1)
    finally:
        watcher.cancel()
        await asyncio.wait({watcher})
    assert (await client.get(CONFIG_MAPS, name="one", namespace="default"))["data"] == {"key": "changed"}
    assert (await client.get(CONFIG_MAPS, name="two", namespace="default"))["data"] == {"key": "1"}


async def watch_until(source: ManifestSource, text: str) -> None:
    batches: asyncio.Queue[Sequence[str]] = asyncio.Queue()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("dns_api.standalone.up.manifest_source.POLL_INTERVAL_S", 0.01)
        async with asyncio.timeout(20), asyncio.TaskGroup() as group:
            watcher = group.create_task(source.watch(lambda *_: None, batches.put_nowait))
            while not any(text in message for message in await batches.get()):
                pass
            watcher.cancel()


@pytest.mark.parametrize(
    ("prune", "other_file", "message"),
    [
        (True, config_map("kept"), "pruning     ConfigMap default/gone"),
        (False, config_map("kept"), "ConfigMap default/gone has no manifest; pass --prune"),
        (True, "a: [", "moved.yaml to resume pruning"),
        (True, config_map("kept") + "dta: {}", "moved.yaml to resume pruning"),
        (True, "", "contains no manifests"),
    ],
)
async def test_manifest_removed_while_stopped(
    client: Client, tmp_path: Path, prune: bool, other_file: str, message: str
) -> None:
    file = write(tmp_path / "sub/1.yaml", config_map("gone") + "---\n" + config_map("kept"))
    await make_source(client, tmp_path).apply_all()
    file.unlink()
    write(tmp_path / "moved.yaml", other_file)
    await watch_until(make_source(client, tmp_path, prune=prune), message)
    names = {each["metadata"]["name"] for each in (await client.list(CONFIG_MAPS, namespace="default")).items}
    assert names == ({"kept"} if message.startswith("pruning") else {"kept", "gone"})


async def test_objects_of_an_emptied_file_stay_until_the_file_is_deleted(client: Client, tmp_path: Path) -> None:
    write(tmp_path / "kept.yaml", config_map("kept"))
    generated = write(tmp_path / "generated.yaml", config_map("generated"))
    await make_source(client, tmp_path).apply_all()
    generated.write_text("")
    await watch_until(make_source(client, tmp_path, prune=True), "generated.yaml is empty")
    assert len((await client.list(CONFIG_MAPS, namespace="default")).items) == 2
    generated.unlink()
    await watch_until(make_source(client, tmp_path, prune=True), "pruning     ConfigMap default/generated")


async def test_zone_is_pruned_only_after_its_record_sets(client: Client, tmp_path: Path) -> None:
    for plural in ("zones", "recordsets"):
        shutil.copy(Path(__file__).parents[4] / f"crds/{plural}.dns.appthrust.io.yaml", tmp_path)
    await make_source(client, tmp_path).apply_all()
    record = record_set("www", "192.0.2.1")
    record["metadata"]["finalizers"] = ["example.test/guard"]
    spec = {"domainName": "a.test", "zoneClassRef": {"name": "class"}, "provider": PROVIDER}
    zone_file = write(tmp_path / "zone.yaml", to_yaml(manifest("Zone", "zone", spec)))
    record_file = write(tmp_path / "www.yaml", to_yaml(record))
    source = make_source(client, tmp_path, prune=True)
    assert (await source.apply_all())[1] == []
    zone_file.unlink()
    await watch_until(source, "RecordSet default/www still uses it")
    record_file.unlink()
    await watch_until(source, "waiting for the deletion of RecordSet default/www")
    assert (await client.list(ZONES)).items
    await client.patch_merge(RECORD_SETS, {"metadata": {"finalizers": None}}, name="www", namespace="default")
    await watch_until(source, "pruning     Zone default/zone")
    assert not (await client.list(ZONES)).items


@pytest.mark.parametrize("damage", ["size", "aliases", "depth", "encoding"])
async def test_refused_file_is_not_a_deletion(client: Client, tmp_path: Path, damage: str) -> None:
    root = tmp_path / "manifests"
    write(root / "other.yaml", config_map("other"))
    path = write(root / "kept.yaml", config_map("kept"))
    source = ManifestSource(client, [root], Pruner(client, tmp_path / "api/applied-objects", enabled=True))
    assert not (await source.apply_all())[1]
    if damage == "size":
        os.truncate(path, 3 * 2**30)
    else:
        path.write_bytes({"aliases": ALIAS_BOMB.encode(), "depth": DEEP_YAML.encode(), "encoding": b"# \xff"}[damage])

    applied, (problem,) = await source.apply_all()
    assert ([each.path.name for each in applied], str(path) in problem.location) == (["other.yaml"], True)
    assert await source._prune() == [f"not pruned  fix {path} to resume pruning"]
    assert await client.get(CONFIG_MAPS, name="kept", namespace="default")


async def test_copy_of_a_file_changes_nothing_until_one_is_removed(client: Client, tmp_path: Path) -> None:
    async def value() -> str:
        return (await client.get(CONFIG_MAPS, name="one", namespace="default"))["data"]["key"]

    write(tmp_path / "one.yaml", config_map("one", "live"))
    source = make_source(client, tmp_path, prune=True)
    await source.apply_all()
    problems: list[DocumentError] = []
    watcher = asyncio.create_task(source.watch(lambda _, found: problems.extend(found), lambda _: None))
    try:
        write(tmp_path / "one copy.yaml", config_map("one", "old", namespace="default"))
        await asyncio.sleep(10)
        assert (len(problems), await value()) == (2, "live")
        assert len((await make_source(client, tmp_path).apply_all())[1]) == 2
        assert await value() == "live"

        write(tmp_path / "one copy.yaml", config_map("one", "live"))
        await asyncio.sleep(10)
        (tmp_path / "one.yaml").unlink()
        await asyncio.sleep(120)
        assert (len(problems), await value()) == (2, "live")
    finally:
        watcher.cancel()
        await asyncio.wait({watcher})


@pytest.mark.parametrize("typo", ["---\nkey: [", "\tkey: value"], ids=["other document", "same document"])
async def test_typing_mistake_does_not_let_the_copy_win(client: Client, tmp_path: Path, typo: str) -> None:
    write(tmp_path / "one.yaml", config_map("one", "live"))
    source = make_source(client, tmp_path)
    await source.apply_all()
    write(tmp_path / "one copy.yaml", config_map("one", "old"))
    write(tmp_path / "one.yaml", config_map("one", "live") + typo)

    applied, problems = await source.apply_all()

    assert (applied, len(problems)) == ([], 2)
    assert "one.yaml also defines the object and has errors" in str(problems[1])
    assert (await client.get(CONFIG_MAPS, name="one", namespace="default"))["data"]["key"] == "live"


async def test_unquoted_text_is_reported_with_its_fix(client: Client, tmp_path: Path) -> None:
    write(tmp_path / "one.yaml", config_map("one") + "  answer: n\n")
    _, (problem,) = await make_source(client, tmp_path).apply_all()
    assert ".data.answer: expected string, got boolean; put the value in quotes" in str(problem)
