"""What the conformance suite accepts from the author of a provider."""

from pathlib import Path

import pytest
import yaml

from tests.conformance.provider_process import ProcessDriver, parse_dump, read_manifests

SOA = "example.test. 60 IN SOA ns.test. admin.test. 1 60 60 60 60\n"
WWW = "www.example.test. 60 IN A 192.0.2.1\n"


def write_manifests(folder: Path, *kinds: str) -> str:
    path = folder / "provider.yaml"
    path.write_text(yaml.safe_dump_all({"kind": kind} for kind in kinds))
    return str(path)


def test_command_needs_manifests() -> None:
    with pytest.raises(ValueError, match="set DNS_API_PROVIDER_MANIFESTS"):
        read_manifests("provider", None)


@pytest.mark.parametrize("kinds", [("Provider",), ("ZoneClass",), ("Provider", "ZoneClass", "ZoneClass")])
def test_manifests_need_one_provider_and_one_class(tmp_path: Path, kinds: tuple[str, ...]) -> None:
    with pytest.raises(ValueError, match="needs exactly one"):
        read_manifests("provider", write_manifests(tmp_path, *kinds))


def test_other_objects_are_kept_in_order(tmp_path: Path) -> None:
    path = write_manifests(tmp_path, "Secret", "Provider", "ConfigMap", "ZoneClass", "Secret")
    _, _, others = read_manifests("provider", path)
    assert [each["kind"] for each in others] == ["Secret", "ConfigMap", "Secret"]


@pytest.mark.parametrize("text", ["", "\n", "; Transfer failed.\n"])
def test_dump_without_records_is_empty(text: str) -> None:
    assert parse_dump(text, "example.test") == {}


def test_revision_changes_only_with_the_records(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.conformance.provider_process.DUMP_COMMAND", None)
    driver = ProcessDriver(tmp_path / "kubeconfig", tmp_path)
    driver.prepare_zone("example.test")

    def revision_of(text: str) -> object:
        (tmp_path / "zones" / "example.test.zone").write_text(text)
        return driver.revision()

    before = revision_of(SOA + WWW)
    assert revision_of(f"{WWW}{SOA}{SOA};; Query time: 3 msec\n") == before
    assert revision_of(SOA.replace(" 1 ", " 2 ") + WWW) != before
