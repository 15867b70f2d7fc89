"""Commands that delete or replace something check their assumptions first, and report what they left out."""

import errno
import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from controllers.api.group import DESCRIPTION, RECORD_SETS, ZONES
from controllers.api.update_key import DYNAMIC_LABEL
from dns_api.cli.console.command import VIEWS
from dns_api.operations.backup.archive import load_backup
from dns_api.operations.change.records import Change, apply_changes
from dns_api.operations.output.errors import StalePlanError
from dns_api.operations.read.store import Record
from lib.base import system
from lib.zonemodel.name import Fqdn
from ownership.backends.zone_file import open_zone_file
from tests.simulation.console_pages import request
from tests.simulator.cluster import PRIMARY_PORT, Cluster, Features, run_cluster
from tests.simulator.site import PLATFORM, SHOP, View, create_namespaces, manifest
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

DOMAIN: Final = "example.test"
HOSTED: Final = "--provider hosted --name-server ns.example.net"
ZONE_FILE: Final = (
    f"$ORIGIN {DOMAIN}.\n; Ask Ann first.\n@ 60 SOA ns.example.net. admin 1 3600 600 864000 60\n"
    "@ 60 NS ns.example.net.\nwww 60 A 192.0.2.1\n"
)
FLUX: Final = {"metadata": {"labels": {"kustomize.toolkit.fluxcd.io/name": "dns"}}}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with run_cluster(Features()) as running:
        create_namespaces(running)
        run(running, f"zone create {DOMAIN} {HOSTED}")
        run(running, f"record add www.{DOMAIN} A 192.0.2.1")
        yield running


def run(cluster: Cluster, line: str, code: int = 0, stdin: str = "") -> str:
    is_global = line.startswith(("backup", "name-server")) or " -n " in line
    result = (cluster.cli if is_global else cluster.cli.in_namespace(PLATFORM)).run(*shlex.split(line), stdin=stdin)
    assert result.code == code, result.output
    return result.output


def test_backup_keeps_another_file_and_the_backup_of_lost_zones(cluster: Cluster, tmp_path: Path) -> None:
    file, other = tmp_path / "backup.json", tmp_path / "db.example"
    other.write_text(ZONE_FILE)
    assert "is not a backup" in run(cluster, f"backup {other}", code=1)
    assert other.read_text() == ZONE_FILE
    file.touch()
    run(cluster, f"zone create other.test {HOSTED}")
    run(cluster, f"backup {file}")
    run(cluster, "zone delete other.test --yes")
    run(cluster, f"backup {file}")

    run(cluster, f"zone delete {DOMAIN} --yes")
    assert "has none of these Zones" in run(cluster, f"backup {file}", code=1)

    assert len(load_backup(file).objects[ZONES]) == 1
    run(cluster, f"backup {file} --force")
    assert load_backup(file).objects[ZONES] == {}


@pytest.mark.parametrize(
    "line", ["backup {} --force", f"zone export {DOMAIN} --output-file {{}}", "zone import - --output-file {}"]
)
def test_output_replaces_the_target_of_a_link_or_keeps_it_whole(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str
) -> None:
    def fail(_: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    (tmp_path / "out").mkdir()
    target, link = tmp_path / "out" / "target", tmp_path / "out" / "link"
    target.write_text("earlier")
    target.chmod(0o640)
    link.symlink_to(target)
    with monkeypatch.context() as patched:
        patched.setattr(os, "fsync", fail)
        with pytest.raises((OSError, AssertionError), match="No space left"):
            run(cluster, line.format(link), stdin=ZONE_FILE)
    assert (target.read_text(), set(target.parent.iterdir())) == ("earlier", {target, link})

    run(cluster, line.format(link), stdin=ZONE_FILE)
    assert (link.is_symlink(), "192.0.2.1" in target.read_text()) == (True, True)
    assert target.stat().st_mode & 0o777 == (0o600 if line.startswith("backup") else 0o640)


def test_conversion_does_not_replace_its_input(cluster: Cluster, tmp_path: Path) -> None:
    source, manifests = tmp_path / "example.zone", tmp_path / "example.yaml"
    source.write_text(ZONE_FILE)
    run(cluster, f"zone import {source} --with-zone-class --output-file {manifests}")
    for verb, file in (("import", source), ("export", manifests)):
        before = file.read_text()
        assert "would replace the input" in run(cluster, f"zone {verb} {file} --output-file {file}", code=1)
        assert file.read_text() == before


def test_rotation_keeps_a_name_server_in_its_group(cluster: Cluster) -> None:
    add = "name-server add ns2.example.net=192.0.2.53 --api localhost --no-update-zones"
    run(cluster, f"{add} --server-group internal")
    run(cluster, f"{add} --rotate")
    assert re.search(r"ns2.example.net +internal", run(cluster, "name-server list"))


def test_eviction_with_an_empty_option_or_a_wrong_namespace(cluster: Cluster) -> None:
    for option in ("--name", "--type"):
        assert "is empty" in run(cluster, f"zone evict {DOMAIN} {SHOP} {option} '' --yes", code=2)
    assert "evictions" not in cluster.list(ZONES)[0]["spec"]
    assert "no published record matches" in run(cluster, f"zone evict {DOMAIN} shpo")


def test_delete_of_manifests_does_not_ignore_the_namespace_or_a_selector(cluster: Cluster) -> None:
    (stored,) = cluster.list(RECORD_SETS)
    text = to_yaml(manifest("RecordSet", PLATFORM, stored["metadata"]["name"], stored["spec"]))
    assert "must match --namespace" in run(cluster, f"delete -f - -n {SHOP}", code=1, stdin=text)
    assert "cannot be combined" in run(cluster, "delete -f - -l team=shop", code=2, stdin=text)
    assert len(cluster.list(RECORD_SETS)) == 1
    run(cluster, "delete -f -", stdin=text)
    assert cluster.list(RECORD_SETS) == []


def test_command_that_gives_something_up_does_not_guess_the_view(cluster: Cluster) -> None:
    run(cluster, f"zone create {DOMAIN} --name inside --server-group internal {HOSTED} --no-wait --yes")
    for line in ("dnssec rollover", "dnssec reset", "dnssec confirm-no-ds", "zone move --finish --delete-records"):
        assert "has several views" in run(cluster, f"{line} {DOMAIN}", code=1)


def test_result_names_what_the_plan_left_out(cluster: Cluster) -> None:
    def post(form: dict[str, str]) -> str:
        return cluster.user.run(request(View(cluster, DOMAIN, DOMAIN), "/search", form, is_post=True))

    run(cluster, f"record add {DOMAIN} TXT 'v=spf1 ip4:192.0.2.0/31 -all'")
    form = {"value": "192.0.2.1", "new": "192.0.2.2"}
    (token,) = re.findall(r'name="confirm" value="(\w+)"', post(form))
    assert re.match(rf"Warning: Replace .*: saved .* Left undone: {DOMAIN} TXT", post(form | {"confirm": token}))


def test_rollback_says_that_it_skipped_a_record(cluster: Cluster) -> None:
    run(cluster, f"key create dhcp --zone {DOMAIN} --name pc")
    cluster.world.sleep(5)
    run(cluster, f"record add pc.{DOMAIN} A 192.0.2.2")
    run(cluster, f"record add new.{DOMAIN} A 192.0.2.3")
    dynamic = next(each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "pc")
    cluster.patch(dynamic, {"metadata": {"labels": {DYNAMIC_LABEL: "true"}}})
    cluster.world.sleep(5)
    assert f"left undone: pc.{DOMAIN} A" in run(cluster, f"zone rollback {DOMAIN} --to 0 --yes", 3)


def test_console_does_not_change_primaries_that_a_tool_would_change_back(cluster: Cluster) -> None:
    cluster.primary.add_zone("copy.test")
    run(cluster, f"zone create copy.test --primary 127.0.0.1:{PRIMARY_PORT} {HOSTED}")
    cluster.patch(manifest("Zone", PLATFORM, "copy.test", {}), FLUX)
    route, view = next(each for each in VIEWS if each.endswith("/primaries")), View(cluster, "copy.test", "copy.test")
    assert "managed by Flux" in cluster.user.run(request(view, route, {"primaries": "127.0.0.1:54"}, is_post=True))


def test_retry_of_a_write_does_not_replace_a_new_comment(cluster: Cluster) -> None:
    old = Record(cluster.list(RECORD_SETS)[0], Fqdn(DOMAIN))
    cluster.patch(old.manifest, {"metadata": {"annotations": {DESCRIPTION: "theirs"}}})
    with pytest.raises(StalePlanError):
        cluster.user.run(apply_changes(cluster.client, [Change(old, old.with_comment("mine"))]))


def test_hand_written_zone_file_is_copied_before_it_is_rewritten(tmp_path: Path) -> None:
    file, link = tmp_path / "db.example", tmp_path / "link"
    file.write_text(ZONE_FILE)
    link.symlink_to(file)
    for label in ("one", "two"):
        system.run(open_zone_file(link).add_txt(Fqdn(f"{label}.{DOMAIN}"), b"marker", ()))
    assert (link.is_symlink(), file.read_text().count("marker")) == (True, 2)
    assert [each.read_text() for each in tmp_path.glob("*.orig*")] == [ZONE_FILE]
