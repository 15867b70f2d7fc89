"""The example zone of `make run` is created once, and is an ordinary zone from then on."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from dns_api.operations.change.manifests import FIELD_MANAGER
from dns_api.standalone.up.example import APPLY_FIELD_MANAGER
from tests.dns_api.cli.command import Cli
from tests.product.product import EXAMPLE, ROOT, Product

MANIFESTS = ROOT / "examples/hosted"


@contextmanager
def running(folder: Path, *options: str) -> Iterator[Cli]:
    product = Product(folder, options=["--console=off", *options])
    try:
        product.start()
        yield Cli({"KUBECONFIG": str(product.kubeconfig)})
    finally:
        product.stop()
    assert product.logged_errors() == ""


def record_sets(cli: Cli) -> list[str]:
    return cli.ok("get", "recordsets", "-o", "name").split()


def test_make_run_passes_the_example() -> None:
    assert " --example examples/hosted\n" in (ROOT / "Makefile").read_text()


def test_example_has_the_field_manager_of_apply() -> None:
    assert APPLY_FIELD_MANAGER == FIELD_MANAGER


@pytest.mark.slow
@pytest.mark.real_process
@pytest.mark.parametrize("first_start", [EXAMPLE, f"--filename={MANIFESTS}"], ids=["new", "applied with -f"])
def test_example_keeps_edits_and_can_be_signed(tmp_path: Path, first_start: str) -> None:
    with running(tmp_path, first_start) as cli:
        cli.ok("record", "add", "mine.example.com", "A", "192.0.2.7")
        cli.ok("delete", "recordset", "www-cname.example.com")
        before = record_sets(cli)
        assert len(before) == 13
    with running(tmp_path, EXAMPLE) as cli:
        assert record_sets(cli) == before
        assert "1 to change" in cli.run("plan", "-f", str(ROOT / "examples/tour/change.yaml")).stdout
        cli.ok("record", "add", "api.example.com", "A", "192.0.2.99")
    with running(tmp_path, EXAMPLE) as cli:
        assert "192.0.2.99" in cli.ok("record", "list", "example.com")
        # The parent's DS records are looked up on loopback.
        zone_class = tmp_path / "class.yaml"
        text = (MANIFESTS / "1-zone-class.yaml").read_text()
        zone_class.write_text(text + '    resolvers: ["127.0.0.1:9"]\n')
        cli.ok("apply", "-f", str(zone_class))
        cli.ok("dnssec", "enable", "example.com")


@pytest.mark.slow
@pytest.mark.real_process
@pytest.mark.parametrize("first_start", [EXAMPLE, f"--filename={MANIFESTS}"], ids=["new", "applied with -f"])
def test_deleted_example_does_not_come_back(tmp_path: Path, first_start: str) -> None:
    with running(tmp_path, first_start) as cli:
        force = [] if first_start == EXAMPLE else ["--force"]
        cli.ok("zone", "delete", "example.com", "--with-records", "--yes", *force)
    with running(tmp_path, EXAMPLE) as cli:
        assert cli.ok("get", "zones,recordsets", "-o", "name") == ""


@pytest.mark.slow
@pytest.mark.real_process
def test_incomplete_first_start_is_finished_by_the_next(tmp_path: Path) -> None:
    addresses = Path(shutil.copytree(MANIFESTS, tmp_path / "manifests")) / "3-addresses.yaml"
    addresses.write_text(addresses.read_text().replace("192.0.2.20", "rejected"))
    with running(tmp_path, f"--example={addresses.parent}") as cli:
        assert len(record_sets(cli)) == 12
        cli.ok("record", "add", "example.com", "A", "192.0.2.99")
    with running(tmp_path, EXAMPLE) as cli:
        assert len(record_sets(cli)) == 13
        assert "192.0.2.99" in cli.ok("record", "list", "example.com")


@pytest.mark.slow
@pytest.mark.real_process
def test_own_zone_of_the_same_name_gets_no_example_records(tmp_path: Path) -> None:
    with running(tmp_path) as cli:
        assert cli.ok("get", "zones", "-o", "name") == ""
        cli.ok("zone", "create", "example.com")
        before = record_sets(cli)
    with running(tmp_path, EXAMPLE) as cli:
        assert record_sets(cli) == before
