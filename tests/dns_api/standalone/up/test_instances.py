"""Which `dns-api up` a command uses, and which objects `--prune` deletes."""

import os
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from dns_api.standalone.up import instances
from dns_api.standalone.up.instances import DEFAULT_KUBECONFIG, UP_CONTEXT, register_instance, select_files
from dns_api.standalone.up.prune import Pruner
from lib.kube.documents import list_manifest_files
from lib.kube.errors import ConfigError
from lib.kube.objects import ObjectMeta, ResourceRef

CONFIG_MAPS = ResourceRef("", "v1", "configmaps", "ConfigMap")
SECRETS = ResourceRef("", "v1", "secrets", "Secret")


@pytest.fixture(autouse=True)
def _no_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(instances, "SERVICE_KUBECONFIG", tmp_path / "service" / "kubeconfig")
    for name in ("KUBECONFIG", "KUBERNETES_SERVICE_HOST"):
        monkeypatch.delenv(name, raising=False)


def write(path: Path, mode: int = 0o600) -> Path:
    path.parent.mkdir(exist_ok=True)
    path.write_text("current-context: a")
    path.chmod(mode)
    return path


def select() -> tuple[Path, str]:
    warnings: list[str] = []
    files = select_files(None, None, warnings.append)
    assert files is not None
    return files.paths[0], "".join(warnings)


def test_cluster_is_used_with_a_warning_if_there_is_any_local_server(tmp_path: Path) -> None:
    cluster = write(tmp_path / ".kube/config")
    with register_instance(write(tmp_path / "other")):
        assert f"using {cluster}" in select()[1]
    write(DEFAULT_KUBECONFIG)
    assert f"using {cluster}" in select()[1]


@pytest.mark.parametrize(("mode", "reason"), [(0o600, "its server is stopped"), (0o666, "another user")])
def test_running_server_wins_over_the_working_directory(tmp_path: Path, mode: int, reason: str) -> None:
    write(DEFAULT_KUBECONFIG, mode)
    with register_instance(running := write(tmp_path / "other")):
        path, warning = select()
    assert (path, reason in warning) == (running, True)


def test_service_needs_a_regular_file_that_the_user_can_read(monkeypatch: pytest.MonkeyPatch) -> None:
    instances.SERVICE_KUBECONFIG.mkdir(mode=0o700, parents=True)
    with pytest.raises(ConfigError, match="no local server found"):
        select_files(None, UP_CONTEXT, print)
    instances.SERVICE_KUBECONFIG.rmdir()
    write(instances.SERVICE_KUBECONFIG)
    monkeypatch.setattr(os, "access", lambda *_: False)
    with pytest.raises(ConfigError, match="as root"):
        select_files(None, UP_CONTEXT, print)


def test_named_file_and_broken_link_are_read_whatever_their_suffix(tmp_path: Path) -> None:
    named, link = write(tmp_path / "zones.txt"), tmp_path / "link"
    link.symlink_to(tmp_path / "unmounted")
    assert list_manifest_files([named, tmp_path], tmp_path / "data") == [named, link]


@pytest.mark.parametrize(
    ("refs", "live_uid", "blocked", "deleted"),
    [
        ([CONFIG_MAPS, CONFIG_MAPS], "", "", ["0", "1"]),
        ([SECRETS, CONFIG_MAPS], "", "", ["1"]),
        ([CONFIG_MAPS], "recreated", "", []),
        ([CONFIG_MAPS], "", "no manifests", []),
    ],
)
async def test_objects_are_pruned_in_stages_and_by_uid(
    tmp_path: Path, refs: list[ResourceRef], live_uid: str, blocked: str, deleted: list[str]
) -> None:
    def live(name: str, uid: str) -> dict[str, dict[str, str]]:
        return {"metadata": {"namespace": "ns", "name": name, "uid": uid, "resourceVersion": "1"}}

    client = AsyncMock()
    client.get.side_effect = lambda ref, name, namespace: live(name, live_uid or name)
    client.list.return_value.items = []
    pruner = Pruner(client, tmp_path / "inventory", enabled=True)
    for number, ref in enumerate(refs):
        pruner.record(ref, ObjectMeta.parse(live(str(number), str(number))), tmp_path / "a.yaml")
    await pruner.save()
    await Pruner(client, tmp_path / "inventory", enabled=True).prune([tmp_path], (), blocked)
    assert [each.kwargs["uid"] for each in client.delete.call_args_list] == deleted
