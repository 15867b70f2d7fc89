"""Run the images that `make test-images` builds. The file name keeps these tests out of a plain pytest run."""

import json
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import dns.message
import dns.query
import pytest
import yaml

from tests.dns_api.cli.command import Process, spawn
from tests.helm.chart import ALL_ENABLED, container, find_object
from tests.server.threaded_server import ZONES
from tools.chart import ROOT, render
from tools.ports import free_port

# `buildah run` ignores ENTRYPOINT and has no read-only mode, so the image is entered directly.
ENTER = """
root=$1 volume=$2 user=$3; shift 3
mount --bind -o ro "$root" "$root"
mount --bind -o ro "$volume" "$root/mnt"
if [ -d "$volume/volume" ]; then
    mount --bind "$volume/volume" "$root/var/lib/dns-api"
    mount --bind "$volume/tmp" "$root/tmp"
fi
mount --rbind /dev "$root/dev"
mount --rbind /proc "$root/proc"
exec setpriv --no-new-privs chroot --userspec="$user" --groups= "$root" "$@"
"""


@dataclass(frozen=True)
class Image:
    """A mounted image, its OCI configuration, and a directory that its processes see as /mnt.

    If that directory contains `volume` and `tmp`, they are the writable volumes of compose.yaml.
    """

    root: Path
    config: dict[str, Any]
    volume: Path

    def command(self, *words: str) -> list[str]:
        """Return a command line that runs a program in the image."""
        config = self.config
        enter = ["unshare", "--mount", "sh", "-ec", ENTER, "sh", str(self.root), str(self.volume), config["User"]]
        return [*enter, "env", "-i", "-C", config["WorkingDir"], *config["Env"], *words]

    @contextmanager
    def run(self, *arguments: str) -> Iterator[Process]:
        """Run the default command with extra arguments, then check that SIGTERM stops it cleanly."""
        command = self.command(*self.config["Entrypoint"], *self.config["Cmd"], *arguments)
        process = Process(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        try:
            yield process
        finally:
            process.stop()
        assert process.wait() == 0, process.stderr.read_all()


def buildah(*arguments: str) -> str:
    return subprocess.check_output(["buildah", *arguments], text=True).strip()


def get(port: int, path: str) -> bytes:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=30) as response:
        return bytes(response.read())


@pytest.fixture
def image(target: str, tmp_path: Path) -> Iterator[Image]:
    tmp_path.chmod(0o755)
    name = buildah("from", "--pull-never", f"localhost/dns-api-{target}")
    yield Image(Path(buildah("mount", name)), json.loads(buildah("inspect", name))["OCIv1"]["config"], tmp_path)
    buildah("rm", name)


@pytest.mark.parametrize("target", ["server", "manager"])
def test_image_matches_the_chart(image: Image, target: str) -> None:
    chart = render(*ALL_ENABLED)
    security = find_object(chart, "Deployment", f"dns-api-{target}")["spec"]["template"]["spec"]["securityContext"]
    assert image.config["User"] == f"{security['runAsUser']}:{security['runAsGroup']}"
    assert image.config["Cmd"][0] == container(chart, target)["args"][0]


@pytest.mark.parametrize("target", ["server", "manager"])
def test_image_contains_only_what_it_needs(image: Image, target: str) -> None:
    packages = {path.name for path in (image.root / "opt/dns-api/lib/python3.14/site-packages").iterdir()}
    extras = {"botocore", "cloudflare", "cel_expr_python", "re2", "jsonschema"}
    assert packages & extras == (extras if target == "manager" else set())
    assert not [path for path in ("usr/bin/gcc", "usr/bin/cargo", "opt/uv", "source") if (image.root / path).exists()]


@pytest.mark.parametrize("target", ["server", "manager"])
def test_start_compiles_no_module(image: Image, target: str) -> None:
    command = image.command("PYTHONVERBOSE=1", "dns-api", target, "--help")
    log = subprocess.run(command, capture_output=True, text=True, check=True).stderr
    assert set(re.findall(r"^# code object from .*\.(pyc?)'?$", log, re.MULTILINE)) == {"pyc"}


@pytest.mark.parametrize("target", ["server"])
def test_server_answers_with_the_native_data_plane(image: Image) -> None:
    shutil.copy(ZONES / "ent.test.zone", image.volume)
    port, http = free_port(), free_port()
    image.config["Cmd"] = [{":5353": f":{port}", ":8080": f":{http}"}.get(word, word) for word in image.config["Cmd"]]
    with image.run("--zonefile", "/mnt/ent.test.zone") as server:
        server.stderr.read_until("Name server started")
        query = dns.message.make_query("short.ent.test.", "A")
        assert dns.query.udp(query, "127.0.0.1", 30, port).answer
        assert dns.query.tcp(query, "::1", 30, port).answer
        assert b"dns_api_server_queries_total" in get(http, "/metrics")
        threads = Path(f"/proc/{server.pid}/task").glob("*/comm")
        assert any(name.read_text().startswith("dns-udp-") for name in threads)


@pytest.mark.parametrize("target", ["manager"])
def test_manager_becomes_ready_with_every_provider(image: Image, tmp_path: Path) -> None:
    # The embedded API server uses TLS only on an address other than loopback.
    up = ["up", "--data-dir", str(tmp_path / "data"), "--api", "0.0.0.0:0", "--dns", "127.0.0.1:0"]
    with spawn(*up, environment={"HOME": str(tmp_path)}) as api:
        api.stdout.read_until("Ctrl-C")
        kubeconfig = (tmp_path / "data/kubeconfig").read_text()
        # Pass the CA as a file, as in a pod. Inline certificate data needs a writable temporary directory.
        (image.volume / "ca.crt").write_bytes((tmp_path / "data/ca.crt").read_bytes())
        kubeconfig = re.sub("certificate-authority-data: .*", "certificate-authority: /mnt/ca.crt", kubeconfig)
        assert "https://" in kubeconfig
        (image.volume / "kubeconfig").write_text(kubeconfig)
        port = free_port()
        providers = [f"--{name}-controller-enabled=true" for name in ("hosted", "external", "route53", "cloudflare")]
        with image.run("--kubeconfig=/mnt/kubeconfig", f"--metrics-listen=127.0.0.1:{port}", *providers) as manager:
            manager.stderr.read_until("caches synced")
            assert get(port, "/readyz")


@pytest.mark.parametrize("target", ["standalone"])
def test_compose_service_keeps_its_zones_in_the_volume(image: Image) -> None:
    ports = {default: str(free_port()) for default in ("5353", "8053", "8080")}
    text = re.sub("|".join(ports), lambda match: ports[match[0]], (ROOT / "compose.yaml").read_text())
    service = yaml.safe_load(text)["services"]["dns-api"]
    assert [each.partition(":")[2] for each in service["volumes"]] == list(image.config["Volumes"])
    # A container engine initializes a new volume from the image.
    subprocess.run(["cp", "-a", image.root / "var/lib/dns-api", image.volume / "volume"], check=True)
    subprocess.run(["install", "-d", "-m", "1777", image.volume / "tmp"], check=True)
    image.config["Cmd"] = [*service["command"], "--api=127.0.0.1:0"]

    with image.run() as up:
        up.stdout.read_until("Ctrl-C")
        subprocess.run(image.command("dns-api", "zone", "create", "example.com"), check=True)
        (console_url,) = re.findall(r"http://\S+token=\S+", "\n".join(up.stdout.seen))
        browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        with browser.open(console_url, timeout=60) as page:
            assert b"example.com" in page.read()

    with image.run() as up:
        up.stdout.read_until("Ctrl-C")
        subprocess.run(image.command(*service["healthcheck"]["test"][1:]), check=True)
        assert dns.query.udp(dns.message.make_query("example.com.", "SOA"), "127.0.0.1", 30, int(ports["5353"])).answer
