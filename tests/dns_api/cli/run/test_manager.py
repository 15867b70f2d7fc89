"""Subprocess tests for `dns-api manager`."""

import json
import re
import socket
import ssl
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from controllers.api.pause import LEASE_NAME
from dns_api.standalone.up.config import SERVER_NAME
from lib.kube.config import connect
from lib.kube.leader_election import LEASES
from tests.controllers.core.webhook.build import review
from tests.dns_api.cli.command import run_process, spawn
from tests.product.product import Up
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.ports import free_port

pytestmark = pytest.mark.real_process

ZONES = "/validate/dns.appthrust.io/v1alpha1/zones"


@pytest.fixture(scope="module")
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
def cert_dir(authority: CertificateAuthority, tmp_path: Path) -> Path:
    authority.write(KeyPairFiles(tmp_path), serial=1)
    return tmp_path


def test_non_leader_serves_admission(up: Up, home: Path, authority: CertificateAuthority, cert_dir: Path) -> None:
    environment = {
        "HOME": str(home),
        "WEBHOOK_LISTEN": "127.0.0.1:0",
        "WEBHOOK_CERT_DIR": str(cert_dir),
        "POD_NAME": "second",
        "DRAIN_DELAY": "0",
    }
    args = ["manager", "--kubeconfig", str(up.kubeconfig)]
    with spawn(*args, environment=environment) as process:
        line = process.stderr.read_until("webhook.listening")
        port = json.loads(line)["port"]
        admission_review = review("zones", "CREATE", {"metadata": {"namespace": "a", "name": "b"}, "spec": {}})
        health, answer = (
            _request(port, path, body, authority.client_context())
            for path, body in (("/readyz", None), (ZONES, admission_review))
        )
        log_entry = json.loads(process.stderr.read_until("waiting to acquire the lease"))
        process.send_signal(15)
        assert process.wait() == 0
        assert "became leader" not in process.stderr.read_all()

    assert health == "ok"
    assert log_entry["leader"] == SERVER_NAME
    fields = [cause["field"] for cause in json.loads(answer)["response"]["status"]["details"]["causes"]]
    assert fields == ["spec.domainName", "spec.zoneClassRef", "spec.provider"]


@pytest.mark.slow
def test_sigterm_fails_readiness_and_keeps_serving_admission(
    up: Up, home: Path, authority: CertificateAuthority, cert_dir: Path
) -> None:
    args = ["--webhook-listen", "127.0.0.1:0", "--webhook-cert-dir", str(cert_dir), "--drain-delay", "600"]
    with spawn("manager", "--kubeconfig", str(up.kubeconfig), *args, environment={"HOME": str(home)}) as process:
        port = json.loads(process.stderr.read_until("webhook.listening"))["port"]
        process.send_signal(15)
        process.stderr.read_until("webhook.draining")

        context = authority.client_context()
        with pytest.raises(urllib.error.HTTPError, match="503") as unready:
            _request(port, "/readyz", None, context)
        unready.value.close()
        assert _request(port, "/healthz", None, context) == "ok"
        admission_review = review("zones", "CREATE", {"metadata": {"namespace": "a", "name": "b"}, "spec": {}})
        assert "response" in json.loads(_request(port, ZONES, admission_review, context))

        process.send_signal(15)
        assert process.wait() == 0


@pytest.mark.slow
async def test_lease_duration_flag_sets_the_lease_duration(up: Up, home: Path, namespace: str) -> None:
    args = ["--namespace", namespace, "--lease-duration-seconds", "300", "--no-hosted-controller-enabled"]
    with spawn("manager", "--kubeconfig", str(up.kubeconfig), *args, environment={"HOME": str(home)}) as process:
        process.stderr.read_until("became leader")
        async with connect(up.kubeconfig, field_manager="test") as client:
            lease = await client.get(LEASES, namespace=namespace, name=LEASE_NAME)
        process.send_signal(15)
        assert process.wait() == 0
    assert lease["spec"]["leaseDurationSeconds"] == 300


@pytest.mark.slow
def test_webhook_address_in_use_is_reported(up: Up, home: Path, cert_dir: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        args = ["manager", "--kubeconfig", str(up.kubeconfig), "--webhook-listen", address]
        result = run_process(*args, "--webhook-cert-dir", str(cert_dir), environment={"HOME": str(home)})

    assert result.code == 1
    assert re.search(r"^error: cannot listen on 127\.0\.0\.1, port \d+: ", result.stderr, re.MULTILINE)
    assert "Traceback" not in result.stderr


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (["--webhook-listen", ":9443"], "specify a directory containing tls.crt and tls.key"),
        (["--webhook-cert-dir", "/nowhere"], "/nowhere/tls.crt, /nowhere/tls.key: "),
        (["--webhook-listen", "9443", "--webhook-cert-dir", "."], "or :PORT for all addresses, got '9443'"),
        (["--lease-duration-seconds", "14"], "must be at least 15, got '14'"),
    ],
    ids=["no cert dir", "missing cert dir", "invalid address", "lease too short"],
)
def test_invalid_flags_are_usage_errors(home: Path, args: list[str], message: str) -> None:
    result = run_process("manager", *args, environment={"HOME": str(home)})

    assert result.code == 2
    assert message in " ".join(result.stderr.split())


def _request(port: int, path: str, body: object, context: ssl.SSLContext) -> str:
    headers = {"Content-Type": "application/json"}
    data = json.dumps(body).encode() if body is not None else None
    request = urllib.request.Request(f"https://localhost:{port}{path}", data, headers)
    with urllib.request.urlopen(request, context=context, timeout=30) as answer:
        text: str = answer.read().decode()
        return text


@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]"])
@pytest.mark.slow
def test_bare_port_listens_on_ipv4_and_ipv6(
    up: Up, home: Path, authority: CertificateAuthority, cert_dir: Path, host: str
) -> None:
    metrics, webhook = free_port(), free_port()
    args = ["--metrics-listen", f":{metrics}", "--webhook-listen", f":{webhook}", "--webhook-cert-dir", str(cert_dir)]
    args += ["--drain-delay", "0"]
    with spawn("manager", "--kubeconfig", str(up.kubeconfig), *args, environment={"HOME": str(home)}) as process:
        process.stderr.read_until("webhook.listening")
        with urllib.request.urlopen(f"http://{host}:{metrics}/metrics", timeout=30) as answer:
            assert answer.status == 200
        with socket.create_connection((host.strip("[]"), webhook), timeout=30) as plain:
            authority.client_context().wrap_socket(plain, server_hostname="localhost").close()


@pytest.mark.slow
def test_metrics_listener_serves_metrics_and_probes(up: Up, home: Path) -> None:
    environment = {"HOME": str(home), "METRICS_LISTEN": "127.0.0.1:0", "POD_NAME": "measured"}
    with spawn("manager", "--kubeconfig", str(up.kubeconfig), environment=environment) as process:
        port = json.loads(process.stderr.read_until("metrics server started"))["port"]
        process.stderr.read_until("caches synced")
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/readyz", timeout=30) as answer:
            assert answer.read() == b"ok\n", "probes must be available without the webhook listener"
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
            text = answer.read().decode()
        process.send_signal(15)
        assert process.wait() == 0
    assert 'dns_api_leader_election_master_status{name="dns-api-manager"} 0.0' in text
    assert re.search(r'dns_api_rest_client_requests_total\{code="200",method="GET"\} \d', text)
