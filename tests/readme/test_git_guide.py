"""Follow "Keep zones in Git", and repeat an import beside Ingresses. No command has a terminal, as in a CI job."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.readme.shell import Shell, code_blocks, read_page, read_section
from tests.readme.tutorials import run_up
from tools.polling import poll_until

pytestmark = pytest.mark.slow

GUIDE = "docs/guides/git.md"
# The code blocks are indented, because they are in a numbered list.
STEPS = re.sub(r"^ {4}", "", read_page(GUIDE).partition("## Serve a very large file")[0], flags=re.MULTILINE)
ZONE_FILE, TEAM_FILE = code_blocks(STEPS, "text")
IMPORT = "dns-api zone import example.com.zone --name example.com --apply --prune --strict"
CREATE_INGRESS = "kubectl create ingress shop --rule 'shop.example.com/*=shop:80' --annotation external-dns.kubernetes.io/target=192.0.2.10"
INGRESS_ADDRESS = "192.0.2.10"


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    with run_up(tmp_path) as (started, _):
        commit(started)
        yield started


def commit(shell: Shell, *lines: str) -> None:
    """Write the guide's zone file with additional lines."""
    (shell.folder / "example.com.zone").write_text(ZONE_FILE + "".join(f"{line}\n" for line in lines))


def address_of(shell: Shell, label: str) -> str:
    return shell.ok(f"dig +short @127.0.0.1 -p 1053 {label}.example.com").strip()


def wait_for_address(shell: Shell, label: str, address: str) -> None:
    poll_until(lambda: address_of(shell, label) == address, f"{label} to have the address {address!r}")


def run_job(shell: Shell, workflow: str, role: str):
    """Run the step of an example workflow that syncs, as GitHub would."""
    (job,) = yaml.safe_load(read_page(f"examples/ci/sync-{workflow}.yaml"))["jobs"].values()
    (script,) = (each["run"] for each in job["steps"] if "dns-api sync" in each.get("run", ""))
    return shell.run(f"export KUBECONFIG={role}.kubeconfig; set -e\n{script}")


def test_guide_and_its_jobs(shell: Shell) -> None:
    (shell.folder / "dns").mkdir()
    (file := shell.folder / "dns/example.com.zone").write_text(ZONE_FILE)
    shell.follow(STEPS)
    shell.ok("git init -q && git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m first")
    assert run_job(shell, "drift", "view").returncode == 0

    shell.ok("dns-api record set api.example.com A 192.0.2.11")
    assert run_job(shell, "drift", "view").returncode == 3
    file.write_text(file.read_text() + "blog A 192.0.2.5\n")
    assert run_job(shell, "pull-request", "view").returncode == 0
    assert all(each in (shell.folder / "plan.md").read_text() for each in ("+ blog.example.com", "stays so"))
    assert run_job(shell, "merge", "edit").returncode == 0
    assert (address_of(shell, "blog"), address_of(shell, "api")) == ("192.0.2.5", "192.0.2.11")
    assert shell.ok("git rev-parse HEAD").strip() in shell.ok("dns-api zone history example.com")

    file.write_text(file.read_text().replace("api  A   192.0.2.10\n", "").replace("192.0.2.5\n", "192.0.2.6\n"))
    assert run_job(shell, "drift", "view").returncode == 1
    file.write_text(file.read_text() + "typo A 192.0.2\n")
    assert [run_job(shell, *each).returncode for each in (("pull-request", "view"), ("merge", "edit"))] == [1, 1]

    (shell.folder / "team").mkdir()
    (shell.folder / "team/shop").write_text(TEAM_FILE)
    shell.ok(
        "dns-api token create shop --role edit -n shop > shop.kubeconfig && dns-api zone grant example.com shop shop"
    )
    shell.ok("dns-api sync team --name shop --kubeconfig shop.kubeconfig")
    assert address_of(shell, "shop") == "192.0.2.30"


def test_import_prunes_manual_records_but_not_those_of_an_ingress(shell: Shell) -> None:
    shell.ok(IMPORT)
    shell.ok(CREATE_INGRESS)
    wait_for_address(shell, "shop", INGRESS_ADDRESS)
    assert "Plan: 0 to create, 0 to change, 0 to delete" in shell.ok(IMPORT)

    shell.ok("dns-api record add manual.example.com A 192.0.2.7")
    assert "- manual.example.com" in shell.ok(f"{IMPORT} --dry-run")
    assert address_of(shell, "manual") == "192.0.2.7"
    shell.ok(IMPORT)
    assert (address_of(shell, "manual"), address_of(shell, "shop")) == ("", INGRESS_ADDRESS)


def test_ingress_keeps_a_name_that_the_file_gets_later(shell: Shell) -> None:
    shell.ok(IMPORT)
    shell.ok(CREATE_INGRESS)
    wait_for_address(shell, "shop", INGRESS_ADDRESS)

    commit(shell, "new A 192.0.2.3", "shop A 192.0.2.99")
    result = shell.run(IMPORT)
    assert result.returncode == 3, result.stdout
    assert "Ingress default/shop" in result.stdout
    assert address_of(shell, "shop") == INGRESS_ADDRESS
    assert address_of(shell, "new") == ""

    shell.ok("kubectl delete ingress shop")
    wait_for_address(shell, "shop", "")
    shell.ok(IMPORT)
    assert address_of(shell, "shop") == "192.0.2.99"


def test_equal_record_of_the_file_outlasts_the_ingress(shell: Shell) -> None:
    shell.ok(IMPORT)
    shell.ok(CREATE_INGRESS)
    wait_for_address(shell, "shop", INGRESS_ADDRESS)

    commit(shell, f"shop A {INGRESS_ADDRESS}")
    assert "Fallback: shop.example.com A" in shell.ok(f"{IMPORT} --dry-run")
    shell.ok(IMPORT)
    shell.ok("dns-api doctor")
    shell.ok("kubectl delete ingress shop")
    poll_until(lambda: "Fallback" not in shell.ok("dns-api record list"), "the file's record to take over")
    assert address_of(shell, "shop") == INGRESS_ADDRESS


def test_file_keeps_a_name_until_its_line_is_removed(shell: Shell) -> None:
    commit(shell, "shop A 192.0.2.99")
    shell.ok(IMPORT)
    shell.ok(CREATE_INGRESS)
    poll_until(lambda: "HostnameRefused" in shell.ok("kubectl describe ingress shop"), "the event")
    assert address_of(shell, "shop") == "192.0.2.99"

    commit(shell, 'shop TXT "verified"')
    shell.ok(IMPORT)
    wait_for_address(shell, "shop", INGRESS_ADDRESS)


def test_job_imports_a_private_address_into_a_public_zone_without_asking(shell: Shell) -> None:
    shell.ok(IMPORT)
    shell.ok("dns-api zone set example.com --reachable-from internet --yes")
    commit(shell, "intranet A 10.0.0.7")

    without_name = shell.run(IMPORT.replace(" --name example.com", ""))
    assert (without_name.returncode != 0, address_of(shell, "intranet")) == (True, "")
    shell.ok(IMPORT)
    assert address_of(shell, "intranet") == "10.0.0.7"


def test_job_fails_until_a_blocked_deletion_is_confirmed(shell: Shell) -> None:
    commit(shell, *(f"host{number} A 192.0.2.1" for number in range(12)))
    shell.ok(IMPORT)
    shell.ok("dns-api zone set example.com --change-guard 30% --yes")

    commit(shell)
    result = shell.run(f"{IMPORT} --max-prune 100")
    assert result.returncode == 1, result.stdout
    assert "change guard" in result.stdout

    poll_until(lambda: "12 of" in shell.ok("dns-api describe zone/example.com"), "the guard to see all deletions")
    shell.ok("dns-api zone confirm example.com --yes")
    shell.ok(IMPORT)
    assert address_of(shell, "host0") == ""


def test_child_zone_has_the_ingresses_below_a_served_file(tmp_path: Path) -> None:
    section = read_section(GUIDE, "Serve a very large file")
    (delegation,) = re.findall(r"with the line `(.+?)`", section)
    zones = tmp_path / "zones"
    zones.mkdir()
    (zones / "example.com.zone").write_text(f"{ZONE_FILE}{delegation}\n")

    with run_up(tmp_path, f"--zone-dir={zones}") as (shell, _):
        shell.follow(section)
        shell.ok(CREATE_INGRESS.replace("shop.example.com", "shop.apps.example.com"))
        wait_for_address(shell, "shop.apps", INGRESS_ADDRESS)
        assert address_of(shell, "old") == "192.0.2.2"
