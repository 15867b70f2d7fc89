"""What must hold between this version and each earlier release, without starting either."""

import copy
import tomllib
from pathlib import Path

import pytest
import yaml

from controllers.manifests import manifests
from tests.rules.source import ROOT
from tests.upgrade.fields import (
    collect_schemas,
    find_lost_fields,
    find_missing_kinds,
    find_unread_fields,
    read_manifests,
)
from tests.upgrade.previous import extract_previous_version, list_releases, parse_version

VERSION_FILES = ("pyproject.toml", "helm/Chart.yaml", "server/native/Cargo.toml")


def read_versions(root: Path) -> set[tuple[int, ...]]:
    """Return the versions of the package, the chart, the images and the crate."""
    package, chart, crate = ((root / name).read_text(encoding="utf-8") for name in VERSION_FILES)
    texts = [tomllib.loads(package)["project"]["version"], tomllib.loads(crate)["package"]["version"]]
    texts += [yaml.safe_load(chart)[field] for field in ("version", "appVersion")]
    return set(map(parse_version, texts))


@pytest.mark.parametrize("revision", list_releases())
def test_version_is_higher_than_that_of_a_release(tmp_path: Path, revision: str) -> None:
    """With the same image tag, a node would go on running its cached image against the new CRDs."""
    release = extract_previous_version(tmp_path / "release", revision, paths=VERSION_FILES)
    (version,) = read_versions(ROOT)
    assert version > max(read_versions(release.root)), "raise the version, as docs/development/releases.md describes"


@pytest.mark.parametrize("revision", list_releases())
def test_no_field_has_left_a_crd_or_a_provider(tmp_path: Path, revision: str) -> None:
    """The API server drops such a field from stored objects as soon as it has the new CRD."""
    release = extract_previous_version(tmp_path / "release", revision, paths=["crds"])
    old = read_manifests(release.root / "crds")
    assert "dns.appthrust.io/v1alpha1 Zone" in collect_schemas(old)
    assert find_lost_fields(old, manifests()) == set()


def test_lost_fields_types_and_values_are_found() -> None:
    changed = copy.deepcopy(manifests())
    schemas = collect_schemas(changed)
    zone, parameters = "dns.appthrust.io/v1alpha1 Zone", "cloudflare.dns.appthrust.io/v1alpha1 zoneClass.parameters"
    spec = schemas[zone]["properties"]["spec"]["properties"]
    del spec["delegation"]["properties"]["skipPublicParents"]
    spec["sources"]["properties"]["excludeNetworks"]["items"]["type"] = "object"
    schemas[parameters]["properties"]["zoneCreationPolicy"]["enum"].remove("Deny")
    assert find_lost_fields(manifests(), changed) == {
        f"{zone}.spec.delegation.skipPublicParents",
        f"{zone}.spec.sources.excludeNetworks[]",
        f"{parameters}.zoneCreationPolicy=Deny",
    }


def test_unread_fields_and_missing_kinds_are_found() -> None:
    spec = {
        "provider": {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"},
        "parameters": {"nameServers": [{"name": "ns1.example.com", "weight": 1}]},
        "paused": True,
    }
    stored = [{"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "ZoneClass", "spec": spec}]
    assert find_unread_fields(stored) == {"ZoneClass.spec.paused", "ZoneClass.spec.parameters.nameServers[].weight"}
    assert find_missing_kinds(stored, ROOT / "crds") & {"Zone", "ZoneClass"} == {"Zone"}
