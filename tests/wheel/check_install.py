"""Install the wheel in dist/ as a user would, and run it. Needs a package index, so only `make test-wheel` runs this."""

import json
import os
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

from dns_api.cli.main import COMMANDS
from tests.product.product import READY
from tests.rules.source import ROOT
from tests.server.client import DnsClient
from tests.wheel.neighbors import write_hostile_modules
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess

# The embedded API server evaluates expensive validation rules in a child process.
CRD_WITH_RULE = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.org}
spec:
  group: example.org
  names: {kind: Widget, plural: widgets}
  scope: Cluster
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          sizes: {type: array, items: {type: integer}, x-kubernetes-validations: [{rule: "self.all(a, self.all(b, a + b > 0))"}]}
"""
WIDGET = json.dumps(
    {"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "one"}, "sizes": [10**15] * 80}
)


def install(folder: Path) -> Path:
    """Install the wheel without the cloud SDKs, next to an unrelated package named `kube`. Return the command."""
    (wheel,) = (ROOT / "dist").glob("dns_api-*.whl")
    uv = Path(sys.executable).with_name("uv")
    directories = {"UV_TOOL_DIR": str(folder / "tools"), "UV_TOOL_BIN_DIR": str(folder / "bin")}
    options = ["--python", sys.executable, "--constraints", str(ROOT / "constraints.txt")]
    subprocess.run([uv, "tool", "install", *options, f"{wheel}[manager]"], env=os.environ | directories, check=True)
    (packages,) = folder.glob("tools/dns-api/lib/*/site-packages")
    assert {path.name for path in packages.iterdir()} & {"dns_api", "botocore", "cloudflare"} == {"dns_api"}
    (packages / "lib").mkdir()
    (packages / "lib/__init__.py").write_text("raise SystemExit('imported the wrong lib')")
    return folder / "bin/dns-api"


def test_installed_wheel_runs_up_with_the_extension_and_the_console(tmp_path: Path) -> None:
    program = install(tmp_path)
    hostile = write_hostile_modules(tmp_path / "hostile")
    environment = {"PYTHONPATH": str(hostile), "KUBECONFIG": str(tmp_path / "data/kubeconfig")}

    def run(*args: str, stdin: str = "") -> None:
        subprocess.run([program, *args], input=stdin, text=True, cwd=hostile, env=os.environ | environment, check=True)

    def has_started() -> bool:
        up.assert_running()
        return READY in up.output()

    dns = DnsClient("127.0.0.1", free_port())
    addresses = ["--api=127.0.0.1:0", "--console=127.0.0.1:0", f"--dns={dns.host}:{dns.port}"]
    up = ManagedProcess([program, "up", f"--data-dir={tmp_path / 'data'}", *addresses], tmp_path / "log", environment)
    up.start()
    try:
        poll_until(has_started, "dns-api up")
        run("zone", "create", "example.org")
        run("record", "add", "www.example.org", "A", "192.0.2.1")
        assert dns.query("www.example.org", "A").answer
        children = [pid for each in Path(f"/proc/{up.pid}/task").glob("*/children") for pid in each.read_text().split()]
        threads = [each.read_text() for pid in children for each in Path(f"/proc/{pid}/task").glob("*/comm")]
        assert any(name.startswith("dns-udp-") for name in threads)

        (login_url,) = re.findall(r"http://\S+token=\S+", up.output())
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        with browser.open(login_url, timeout=60) as page:
            assert b"example.org" in page.read()

        run("apply", "-f", "-", stdin=CRD_WITH_RULE)
        run("apply", "-f", "-", stdin=WIDGET)
        run("doctor")
        run("backup", str(tmp_path / "backup.json"))
        for name in COMMANDS:
            run(name, "--help")
    finally:
        up.stop()
    assert "Traceback" not in up.output()
