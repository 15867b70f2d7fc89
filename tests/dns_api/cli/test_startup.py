"""What the everyday commands load at start-up. Imports are most of their CPU time."""

import json
import os
import subprocess
import sys
from typing import Any

import pytest
from typer.testing import CliRunner

from dns_api.cli.main import build_app
from dns_api.standalone.up.dns import MAIN_MODULE
from tests.dns_api.cli.command import Cli
from tests.product.run import Products
from tools.process import ROOT

pytestmark = pytest.mark.slow

SLOW_IMPORTS = {
    "botocore",
    "cel_expr_python",
    "controllers.api.crd",
    "controllers.runtime",
    "cryptography",
    "jsonschema",
    "lib.kube.informer",
    "prometheus_client",
    "rich",
    "server",
    "structlog",
}
"""Modules that take 10 ms or more. Import them, and the modules that need them, in the function that uses them."""

_SCRIPT = """
import atexit, json, os, sys
from dns_api.cli.main import main

def report():
    from aiohttp.connector import _SSL_CONTEXT_VERIFIED as context
    from lib.kube.transport import REQUEST_COUNTS
    from lib.zonemodel.hosted_zone import HostedZoneSpec
    state = {
        "modules": list(sys.modules),
        "requests": sum(REQUEST_COUNTS.values()),
        "is_built": HostedZoneSpec.__pydantic_complete__,
        "trusted": context.cert_store_stats()["x509"],
        "ca_file": os.environ.get("SSL_CERT_FILE"),
    }
    print(json.dumps(state))

atexit.register(report)
main()
"""


def start(*arguments: str, **environment: str) -> Any:
    return run(*arguments, "--help", **environment)


def run(*arguments: str, **environment: str) -> Any:
    inherited = {name: value for name, value in os.environ.items() if name != "SSL_CERT_FILE"}
    command = [sys.executable, "-c", _SCRIPT, *arguments]
    done = subprocess.run(command, env=inherited | environment, cwd=ROOT, capture_output=True, text=True, check=True)
    return json.loads(done.stdout.splitlines()[-1])


@pytest.mark.parametrize("command", ["record list", "zone list", "zone show"])
def test_everyday_command_skips_slow_work(command: str) -> None:
    state = start(*command.split())
    assert SLOW_IMPORTS.intersection(state["modules"]) == set(), "to find the importer, use `python -X importtime`"
    assert not state["is_built"]
    assert (state["trusted"], state["ca_file"]) == (0, None)


@pytest.mark.parametrize(
    ("command", "needed"),
    [
        ("trace", {"controllers.runtime", "prometheus_client", "server"}),
        ("plan", SLOW_IMPORTS - {"botocore", "cryptography", "rich"}),  # It runs admission and composition.
    ],
)
def test_diagnosis_loads_no_controller(command: str, needed: set[str]) -> None:
    state = start(command)
    of_manager = {"aiohttp.web", "controllers.registry", "controllers.runtime.controller", "ownership"}
    assert ((SLOW_IMPORTS - needed) | of_manager).intersection(state["modules"]) == set()
    assert not state["is_built"]


@pytest.mark.parametrize("command", ["manager", "server", "up", "update-gateway"])
def test_service_logs_without_rich(command: str) -> None:
    assert {"rich", "structlog"}.intersection(start(command)["modules"]) == {"structlog"}


def test_name_server_process_of_up_logs_without_rich() -> None:
    script = f"import sys, {MAIN_MODULE}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", script], cwd=ROOT, capture_output=True, text=True, check=True)
    assert {"rich", "structlog"}.intersection(done.stdout.split()) == {"structlog"}


def test_record_list_imports_no_api_types_that_it_does_not_use() -> None:
    unused = {f"controllers.api.{name}" for name in ("endpoint", "provider", "record_set", "zone_history", "zone_unit")}
    assert unused.intersection(start("record", "list")["modules"]) == set()
    # The command imports the health checks only when it runs, so `--help` does not show what those checks import.
    script = "import sys, dns_api.cli.record.faults, dns_api.operations.diagnose.health; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", script], cwd=ROOT, capture_output=True, text=True, check=True)
    assert unused.intersection(done.stdout.split()) == set()


@pytest.mark.real_process
def test_record_add_stays_light_until_the_record_is_served(products: Products) -> None:
    with products.run() as up:
        Cli({"KUBECONFIG": str(up.kubeconfig)}).ok("zone", "create", "z.test", "--name-server=ns.z.test=192.0.2.53")
        state = run("record", "add", "www.z.test", "A", "192.0.2.1", KUBECONFIG=str(up.kubeconfig))
    assert SLOW_IMPORTS.intersection(state["modules"]) == {"lib.kube.informer"}
    assert {"dns_api.operations.diagnose.health", "re2"}.intersection(state["modules"]) == set()
    # Three to find the Zone, seven small reads, the dry run, the write, and two lists and watches to wait for it.
    assert 0 < state["requests"] <= 16


@pytest.mark.real_process
def test_zone_list_loads_no_more_modules_than_record_list(products: Products) -> None:
    """Both commands run, because `record list` imports some modules only then."""
    with products.run() as up:
        Cli({"KUBECONFIG": str(up.kubeconfig)}).ok("zone", "create", "z.test", "--name-server=ns.z.test=192.0.2.53")
        of_zones = set(run("zone", "list", KUBECONFIG=str(up.kubeconfig))["modules"])
        of_records = set(run("record", "list", KUBECONFIG=str(up.kubeconfig))["modules"])
    assert len(of_zones) <= len(of_records), sorted(of_zones - of_records)


@pytest.mark.parametrize("arguments", [["--help"], ["--help-all"], ["-h"]])
def test_zone_help_imports_no_subcommand(arguments: list[str]) -> None:
    modules = run("zone", *arguments)["modules"]
    assert [each for each in modules if each.startswith("dns_api.cli.zone.")] == ["dns_api.cli.zone.command"]


@pytest.mark.parametrize("flag", ["--help", "--help-all"])
def test_zone_help_is_the_same_without_the_subcommands(flag: str) -> None:
    light, full = (CliRunner().invoke(build_app("zone", each), ["zone", flag]).output for each in (flag, ""))
    assert "Delete a zone." in light
    assert light == full


@pytest.mark.real_process
def test_export_of_a_hosted_zone_loads_no_admission(products: Products) -> None:
    with products.run() as up:
        cli = Cli({"KUBECONFIG": str(up.kubeconfig)})
        cli.ok("zone", "create", "z.test", "--name-server=ns.z.test=192.0.2.53")
        cli.ok("record", "add", "www.z.test", "A", "192.0.2.1")
        state = run("zone", "export", "z.test", KUBECONFIG=str(up.kubeconfig))
    assert SLOW_IMPORTS.intersection(state["modules"]) == set()


def test_main_help_imports_no_parsers() -> None:
    command = [sys.executable, "-X", "importtime", "-m", "dns_api.cli.main", "--help"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    assert {"dns_api.cli.flags", "pydantic", "yaml"}.intersection(done.stderr.split()) == {"dns_api.cli.flags"}


def test_entry_point_imports_no_models() -> None:
    """They would be built at once, before a command can defer that."""
    script = "import sys, dns_api.cli.main; assert 'lib.base.model' not in sys.modules"
    subprocess.run([sys.executable, "-c", script], cwd=ROOT, check=True)


def test_api_client_still_sees_the_users_trust_store() -> None:
    assert start("get", SSL_CERT_FILE="/etc/company-ca.pem")["ca_file"] == "/etc/company-ca.pem"


def test_other_commands_build_their_models_at_import() -> None:
    assert start("backup")["is_built"]
