"""Run kubectl and dns-api with each field of a kubeconfig, and compare what the server, proxy and plugin receive."""

import base64
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from string import Template
from typing import Any

import pytest

from lib.kube.context import CLUSTER_FIELDS, USER_FIELDS
from lib.kube.exec_plugin import EXEC_FIELDS
from tests.dns_api.cli.command import ROOT, TIMEOUT_S, Result, run_process, spawn
from tests.lib.kube.recording_api import RecordingApi, recording_api
from tests.support.requirements import require
from tools.polling import poll_until
from tools.process import GO_ENV

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

GROUP = "client.authentication.k8s.io"
PROMPT = "Enter the code ABCD-1234"
PLUGIN = f"""#!/bin/sh
echo '{PROMPT}' >&2
test -t 0 && terminal=true || terminal=false
printf '{{"info": %s, "args": "%s", "terminal": %s}}' "$KUBERNETES_EXEC_INFO" "$*" $terminal > "$HOME/call"
test "$1" = fail && exit 3
printf %s "$OUTPUT"
"""


@dataclass(frozen=True)
class Case:
    """A kubeconfig. Values can contain the `$variables` of `prepare`. Set one of the first three fields."""

    shows: str = ""
    """Both programs succeed, and this text is part of what they send."""
    invalid: str = ""
    """Both programs fail, and dns-api prints this text."""
    refused: str = ""
    """Only kubectl accepts the kubeconfig, and dns-api prints this text."""
    cluster: dict[str, Any] = field(default_factory=dict)
    user: dict[str, Any] = field(default_factory=lambda: {"token": "secret"})
    env: dict[str, str] = field(default_factory=dict)
    failures: tuple[int, ...] = ()
    has_terminal: bool = False


def plugin(status: dict[str, str] | None = None, version: str = "v1", **fields: Any) -> dict[str, Any]:
    header = {"apiVersion": f"{GROUP}/{version}"}
    output = json.dumps({**header, "kind": "ExecCredential", "status": status or {"token": "issued"}})
    env = [{"name": "OUTPUT", "value": output}]
    return {"exec": {**header, "command": "./sign-in", "interactiveMode": "Never", "env": env, **fields}}


def printing(output: str) -> dict[str, Any]:
    return plugin(env=[{"name": "OUTPUT", "value": output}])


def oidc(expires_at: int) -> dict[str, Any]:
    claims = base64.urlsafe_b64encode(json.dumps({"exp": expires_at}).encode()).decode().rstrip("=")
    config = {"idp-issuer-url": "https://127.0.0.1:1", "client-id": "a", "id-token": f"e30.{claims}.c2ln"}
    return {"auth-provider": {"name": "oidc", "config": config}}


def no_proxy(entries: str, shows: str) -> Case:
    return Case(shows, cluster=NOT_LOOPBACK, env={**PROXY, "NO_PROXY": entries})


DIRECT = "requests=['GET"  # A CONNECT would sort first.
NO_CA = {"certificate-authority": None}
INSECURE = {"insecure-skip-tls-verify": True}
REMOTE = {"server": "https://api.test:6443"}
NOT_LOOPBACK = {"server": "https://0.0.0.0:$port"}  # Linux connects to this machine, but the proxy variables apply.
PROXY = {"HTTPS_PROXY": "http://$proxy"}
KEY_FILES = {"client-certificate": "alice/tls.crt", "client-key": "alice/tls.key"}
KEY_STATUS = {"clientCertificateData": "$crt_pem", "clientKeyData": "$key_pem"}
VIEWER = {"token": "secret", "as": "viewer"}
EXTENSIONS = {"extensions": [{"name": "a", "extension": {}}, {"name": f"{GROUP}/exec", "extension": {"audience": 1}}]}
CASES = {
    "token": Case("Bearer secret"),
    "server with a path": Case("GET /k8s/c-1", cluster={"server": "https://127.0.0.1:$port/k8s/c-1/"}),
    "server with a query": Case(refused="server:", cluster={"server": "https://127.0.0.1:$port/c?a=b"}),
    "CA data": Case(DIRECT, cluster={**NO_CA, "certificate-authority-data": "$ca"}),
    "CA twice": Case(invalid="certificate-authority-data", cluster={"certificate-authority-data": "$ca"}),
    "CA missing": Case(invalid="certificate-authority:", cluster={"certificate-authority": "absent"}),
    "untrusted": Case(invalid="could not be verified", cluster={**NO_CA, "insecure-skip-tls-verify": False}),
    "insecure": Case("CN=alice", cluster=NO_CA | INSECURE, user=KEY_FILES),
    "insecure with CA": Case(invalid="insecure-skip-tls-verify", cluster=INSECURE),
    "insecure as text": Case(invalid="boolean", cluster={**NO_CA, "insecure-skip-tls-verify": "false"}),
    "server name": Case(
        "CONNECT b.test", cluster={"server": "https://b.test", "tls-server-name": "api.test"}, env=PROXY
    ),
    "wrong server name": Case(invalid="could not be verified", cluster={"tls-server-name": "other.test"}),
    "api-version": Case(DIRECT, cluster={"api-version": "v1"}),
    "compression": Case(DIRECT, cluster={"disable-compression": True}),
    "extensions": Case(DIRECT, cluster=EXTENSIONS, user={"token": "secret", **EXTENSIONS}),
    "unknown field": Case(refused="as-role: unsupported", user={**VIEWER, "as-role": "a"}),
    "empty fields": Case("CN=alice", user={**KEY_FILES, "client-key-data": "", "as-user-extra": {}, "exec": None}),
    "proxy-url": Case("CONNECT 127.0.0.1", cluster={"proxy-url": "http://$proxy"}, env={"NO_PROXY": "*"}),
    "proxy with TLS": Case("CONNECT api.test", cluster={**REMOTE, "proxy-url": "https://$tls_proxy"}),
    "proxy password": Case("proxy-authorization", cluster={"proxy-url": "http://me:%E2%82%AC%40@$proxy"}, user=VIEWER),
    "proxy denies": Case(
        invalid="407", cluster={"server": "https://denied.test", "proxy-url": "http://a:secret@$proxy"}
    ),
    "proxy is down": Case(invalid="HTTPS_PROXY", cluster=REMOTE, env={"HTTPS_PROXY": "http://a:secret@127.0.0.1:1"}),
    "proxy scheme": Case(invalid="proxy-url:", cluster={"proxy-url": "ftp://a:secret@$proxy"}),
    "SOCKS that is down": Case(invalid="proxy-url: SOCKS", cluster={"proxy-url": "socks5://127.0.0.1:1"}),
    "HTTPS_PROXY": Case(
        "CONNECT api.test", cluster=REMOTE, user=KEY_FILES, env={**PROXY, "https_proxy": "127.0.0.1:1"}
    ),
    "https_proxy": Case("CONNECT api.test", cluster=REMOTE, env={"https_proxy": "$proxy", "no_proxy": ".api.test"}),
    "other proxies": Case(DIRECT, cluster=NOT_LOOPBACK, env={"HTTP_PROXY": "$proxy", "ALL_PROXY": "$proxy"}),
    "loopback": Case(DIRECT, env=PROXY),
    "NO_PROXY *": no_proxy("a.test, *", DIRECT),
    "NO_PROXY network": no_proxy("fd00::/8,0.1.2.3/8", DIRECT),
    "NO_PROXY port": no_proxy("0.0.0.0:$port", DIRECT),
    "NO_PROXY IPv6": no_proxy("[::ffff:0:0]:$port", DIRECT),
    "NO_PROXY others": no_proxy("0.0.0.0:1,10.0.0.0/8,0.*,a/b,", "CONNECT"),
    "certificate and token": Case("CN=alice; authorization", user={**KEY_FILES, "token": "secret"}),
    "certificate data": Case("CN=alice", user={"client-certificate-data": "$crt", "client-key-data": "$key"}),
    "certificate alone": Case(invalid="client-key", user={"client-certificate": "alice/tls.crt"}),
    "wrong key": Case(invalid="client-key", user={**KEY_FILES, "client-key": "bob/tls.key"}),
    "token with a line break": Case(invalid="token:", user={"token": "secret\na: b"}),
    "tokenFile": Case("Bearer stored", user={"tokenFile": "token"}),
    "tokenFile and token": Case("Bearer stored", user={"tokenFile": "token", "token": "secret"}),
    "tokenFile missing": Case(invalid="tokenFile:", user={"tokenFile": "absent"}),
    "tokenFile missing and token": Case("Bearer secret", user={"tokenFile": "absent", "token": "secret"}),
    "password": Case("Basic", user={"username": "me", "password": "p€"}),
    "username alone": Case("Basic", user={"username": "me"}),
    "username and token": Case(invalid="username", user={"username": "me", "token": "secret"}),
    "as": Case("impersonate-user: viewer", user=VIEWER),
    "as is blank": Case(refused="as: is blank", user={**VIEWER, "as": " "}),
    "as-uid": Case("impersonate-uid: 7", user={**VIEWER, "as-uid": "7"}),
    "as-groups": Case("group: a; impersonate-group: b", user={**VIEWER, "as-groups": ["a", "b", "開発"]}),
    "as-groups alone": Case(invalid="as-groups:", user={"token": "secret", "as-groups": ["a"]}),
    "as-groups as text": Case(invalid="as-groups:", user={**VIEWER, "as-groups": "a"}),
    "as-user-extra": Case("extra-a.test%2fb%25: d", user={**VIEWER, "as-user-extra": {"a.test/b%": ["c", "d"]}}),
    "oidc": Case("Bearer e30.", user=oidc(2**33)),
    "oidc expired": Case(invalid="auth-provider: id-token", user=oidc(1)),
    "gcp": Case(invalid="auth-provider:", user={"auth-provider": {"name": "gcp"}}),
    "exec": Case("Bearer issued; impersonate-user", user={**plugin(args=["a", "b c"]), "as": "viewer"}),
    "exec on PATH": Case("has_prompt=True", user=plugin(command="sign-in")),
    "exec and token": Case("plugin_call=None", user={**plugin(), "token": "secret"}),
    "exec and certificate": Case("plugin_call=None", user=plugin() | KEY_FILES),
    "exec and oidc": Case(invalid="auth-provider", user=plugin() | oidc(2**33)),
    "exec fails": Case(invalid="exit code 3", user=plugin(args=["fail"])),
    "exec prints text": Case(invalid="ExecCredential", user=printing("secret")),
    "exec prints YAML": Case("Bearer a", user=printing(f"apiVersion: {GROUP}/v1\nstatus:\n  token: a")),
    "exec prints only a status": Case(invalid="apiVersion", user=printing('{"status": {"token": "a"}}')),
    "exec certificate": Case("CN=alice", user=plugin(KEY_STATUS)),
    "exec certificate and token": Case("CN=alice; authorization", user=plugin({**KEY_STATUS, "token": "a"})),
    "exec key alone": Case(invalid="clientCertificateData", user=plugin({"clientKeyData": "$key_pem"})),
    "exec expired": Case("Bearer a", user=plugin({"token": "a", "expirationTimestamp": "2001-01-01T00:00:00Z"})),
    "exec expiry invalid": Case(invalid="expirationTimestamp", user=plugin({"token": "a", "expirationTimestamp": "b"})),
    "installHint": Case(invalid="brew install it", user=plugin(command="absent", installHint="brew install it")),
    "v1alpha1": Case(invalid="apiVersion", user=plugin(version="v1alpha1")),
    "other version": Case(invalid="apiVersion", user=plugin(apiVersion=f"{GROUP}/v1beta1")),
    "v1 without a mode": Case(invalid="interactiveMode", user=plugin(interactiveMode=None)),
    "v1beta1": Case("'terminal': True", user=plugin(version="v1beta1", interactiveMode=None), has_terminal=True),
    "Never": Case("'terminal': False", user=plugin(), has_terminal=True),
    "IfAvailable": Case("'interactive': False", user=plugin(interactiveMode="IfAvailable")),
    "Always": Case("'interactive': True", user=plugin(interactiveMode="Always"), has_terminal=True),
    "Always without a terminal": Case(invalid="interactiveMode", user=plugin(interactiveMode="Always")),
    "cluster info": Case(
        "'config': {'audience': 1}",
        cluster={
            **EXTENSIONS,
            "tls-server-name": "api.test",
            "proxy-url": "http://$proxy",
            "disable-compression": True,
        },
        user=plugin(provideClusterInfo=True),
    ),
    "insecure cluster info": Case("verify': True", cluster=NO_CA | INSECURE, user=plugin(provideClusterInfo=True)),
    "429 ten times": Case(DIRECT, failures=(429,) * 10),
    "429 eleven times": Case(invalid="try again later", failures=(429,) * 11),
    "503": Case(DIRECT, failures=(503,)),
}


@dataclass(frozen=True)
class Outcome:
    succeeded: bool
    requests: list[str]
    plugin_call: object
    has_prompt: bool
    stderr: str = field(compare=False)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RecordingApi]:
    with recording_api(tmp_path_factory.mktemp("api")) as api:
        (api.folder / "token").write_text("stored\n")
        (api.folder / "sign-in").write_text(PLUGIN)
        (api.folder / "sign-in").chmod(0o700)
        yield api


def prepare(case: Case, server: RecordingApi, home: Path) -> dict[str, str]:
    """Reset the server, and return an environment in which KUBECONFIG lists files in two directories."""
    server.requests.clear()
    server.failures[:] = case.failures
    variables = {
        "port": str(server.port),
        "proxy": f"127.0.0.1:{server.proxy_port}",
        "tls_proxy": f"127.0.0.1:{server.tls_proxy_port}",
    }
    for name, path in {"ca": "ca.crt", "crt": "alice/tls.crt", "key": "alice/tls.key"}.items():
        pem = (server.folder / path).read_text()
        variables[name] = base64.b64encode(pem.encode()).decode()
        variables[f"{name}_pem"] = pem.replace("\n", r"\\n")  # It goes into JSON inside JSON.
    cluster = {"server": "https://127.0.0.1:$port", "certificate-authority": "ca.crt", **case.cluster}
    entries = {"clusters": [{"name": "c", "cluster": cluster}], "users": [{"name": "u", "user": case.user}]}
    (server.folder / "config").write_text(Template(json.dumps(entries)).substitute(variables))
    home.mkdir(exist_ok=True)
    (home / "empty").touch()
    (home / "first").write_text("current-context: a\ncontexts: [{name: a, context: {cluster: c, user: u}}]")
    return {
        **dict.fromkeys(("HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"), ""),
        "HOME": str(home),
        "PATH": f"{server.folder}:{os.defpath}",
        "KUBECONFIG": f"{home}/absent::{home}/empty:{home}/first:{server.folder}/config",
        **{name: Template(value).substitute(variables) for name, value in case.env.items()},
    }


def run_program(program: list[str], environment: dict[str, str], *, has_terminal: bool) -> Result:
    keyboard, terminal = os.openpty()
    with open(keyboard, "rb"), open(terminal, "rb"):
        stdin = terminal if has_terminal else subprocess.DEVNULL
        done = subprocess.run(
            [*program, "get", "zones"],
            env=environment,
            cwd=ROOT,
            stdin=stdin,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
    return Result(done.returncode, done.stdout, done.stderr)


def observe(program: str, case: Case, server: RecordingApi, folder: Path) -> Outcome:
    environment = prepare(case, server, folder / program)
    if program == "kubectl":
        result = run_program([str(require("kubectl"))], environment | GO_ENV, has_terminal=case.has_terminal)
    elif case.has_terminal:
        result = run_program([sys.executable, "-m", "dns_api.cli.main"], environment, has_terminal=True)
    else:
        result = run_process("get", "zones", environment=environment)
    call = folder / program / "call"
    plugin_call = json.loads(call.read_text()) if call.exists() else None
    return Outcome(result.code == 0, sorted(set(server.requests)), plugin_call, PROMPT in result.stderr, result.stderr)


@pytest.mark.parametrize("case", CASES.values(), ids=list(CASES))
def test_dns_api_does_what_kubectl_does_or_names_the_field(case: Case, server: RecordingApi, tmp_path: Path) -> None:
    kubectl = observe("kubectl", case, server, tmp_path)
    ours = observe("dns-api", case, server, tmp_path)
    assert kubectl.succeeded == (not case.invalid), kubectl.stderr
    if case.refused:
        assert (ours.succeeded, ours.requests) == (False, [])
    else:
        assert ours == kubectl, ours.stderr
    assert case.shows in repr(ours)
    assert (case.invalid or case.refused) in ours.stderr
    assert "Traceback" not in ours.stderr
    assert "secret" not in ours.stderr


def test_table_has_every_field() -> None:
    assert {name for case in CASES.values() for name in case.cluster} >= set(CLUSTER_FIELDS)
    assert {name for case in CASES.values() for name in case.user} >= set(USER_FIELDS)
    assert {name for case in CASES.values() for name in case.user.get("exec") or ()} >= set(EXEC_FIELDS)


def test_single_sign_on_refuses_a_kubeconfig_that_impersonates(server: RecordingApi, tmp_path: Path) -> None:
    (tmp_path / "shared").write_text("x" * 64)
    environment = prepare(CASES["as"], server, tmp_path)
    result = run_process("console", f"--proxy-secret={tmp_path}/shared", environment=environment)
    assert (result.code, server.requests) == (1, [])
    assert "field 'as'" in result.stderr


@pytest.mark.parametrize(
    "command",
    ["migrate external-dns", "manager --metrics-listen=127.0.0.1:0", "server --listen=127.0.0.1:0 --http=127.0.0.1:0"],
)
def test_other_programs_sign_in_and_impersonate_through_the_proxy(
    command: str, server: RecordingApi, tmp_path: Path
) -> None:
    case = Case(cluster=REMOTE, user={**plugin(KEY_STATUS), "as": "viewer"}, env=PROXY)
    expected = {"CONNECT api.test:6443", "GET  CN=alice; impersonate-user: viewer"}
    with spawn(*command.split(), environment=prepare(case, server, tmp_path)):
        poll_until(lambda: len(set(server.requests)) > 1, "a request")
    assert set(server.requests) == expected
