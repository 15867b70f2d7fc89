"""Commands send requests concurrently, but their output must not depend on which response arrives first."""

import asyncio
from itertools import pairwise
from typing import Any

import pytest

from dns_api.cli.objects.wait import ObjectRef, WaitTracker
from dns_api.operations.read.conditions import DeletionGoal
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.discovery import ApiResource
from lib.kube.objects import ObjectKey
from lib.kube.watch import ObjectChange
from tests.dns_api.cli.api import CONFIG_MAPS, ApiClient
from tests.dns_api.cli.command import Cli
from tests.support.objects import config_map, record_set, to_yaml


def reverse_responses(monkeypatch: pytest.MonkeyPatch, method: str, names: list[str]) -> None:
    """Make each request about one of `names` start after the request about the next one has finished."""
    original = getattr(Client, method)
    finished = {name: asyncio.Event() for name in names}
    successors = dict(pairwise(names))

    async def delayed(*args: Any, **options: Any) -> Any:
        name = options.get("name") or args[2]["metadata"]["name"]
        if name in successors:
            await finished[successors[name]].wait()
        try:
            return await original(*args, **options)
        finally:
            if name in finished:
                finished[name].set()

    monkeypatch.setattr(Client, method, delayed)


@pytest.mark.parametrize(
    ("option", "expected"),
    [
        ("--no-wait", ["a deleted", "held deleting", "b deleted"]),
        ("--timeout=0s", ["a deleted", "b deleted"]),
    ],
)
def test_delete_prints_in_the_order_of_its_arguments(
    option: str, expected: list[str], cli: Cli, api: ApiClient, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, finalizers in (("a", []), ("held", ["example.com/hold"]), ("b", [])):
        api.create(CONFIG_MAPS, config_map(name, namespace=namespace, finalizers=finalizers))
    names = ["a", "missing-1", "held", "missing-2", "b"]
    reverse_responses(monkeypatch, "delete", names)

    result = cli.run("delete", "cm", *names, option)

    assert result.stdout.splitlines() == [f"configmap/{line}" for line in expected]
    assert result.stderr.index("missing-1") < result.stderr.index("missing-2")
    assert result.code == 1


def test_get_prints_errors_in_the_order_of_its_arguments(cli: Cli, monkeypatch: pytest.MonkeyPatch) -> None:
    reverse_responses(monkeypatch, "get", ["missing-1", "missing-2"])
    stderr = cli.fails("get", "cm/missing-1", "zone/missing-2", "-o", "yaml")
    assert stderr.index("missing-1") < stderr.index("missing-2")


def test_apply_sorts_warnings(cli: Cli, monkeypatch: pytest.MonkeyPatch) -> None:
    aliases = [record_set(name) for name in ("first", "second")]
    for alias in aliases:
        del alias["spec"]["a"]
        alias["spec"] |= {"type": "CNAME", "cname": {"target": f"{alias['metadata']['name']}-target"}}
    reverse_responses(monkeypatch, "apply", ["first", "second"])
    stderr = cli.run("apply", "-f", "-", stdin=to_yaml(*aliases)).stderr
    assert stderr.index("first-target") < stderr.index("second-target")


def test_wait_prints_an_object_when_all_before_it_are_done(capsys: pytest.CaptureFixture[str]) -> None:
    kind = ApiResource(CONFIG_MAPS, "configmap")
    keys = {name: ObjectKey("default", name) for name in "abcd"}
    tracker = WaitTracker(DeletionGoal(), {ObjectRef(kind, key): "" for key in keys.values()})

    def finish(name: str) -> list[str]:
        tracker.observe(kind, [ObjectChange(keys[name], None)])
        return capsys.readouterr().out.splitlines()

    assert finish("d") == finish("b") == []
    assert finish("a") == ["configmap/a deleted", "configmap/b deleted"]
    tracker.print_remaining()
    assert capsys.readouterr().out == "configmap/d deleted\n"


async def test_concurrent_work_raises_the_error_of_the_earliest_item() -> None:
    last_failed = asyncio.Event()

    async def work(item: int) -> None:
        if item == 0:
            await asyncio.sleep(0)  # Let the other worker take item 1. This one continues with item 2.
            return
        if item == 1:
            await last_failed.wait()
        last_failed.set()
        raise ValueError(item)

    with pytest.raises(ValueError, match="1"):
        await map_concurrently(work, [0, 1, 2], 2)
