"""The console and the PowerDNS API as pods, which curl reaches through their Services."""

import base64
import html
import json
import re
import secrets
import shlex
from typing import Final

import pytest

from tests.cluster.installation import gateway_opt_in
from tests.cluster.site import HostedDomain, Site, new_object, wait_until
from tests.pods.cluster import Cluster, on_node
from tools.chart import NAMESPACE

PROXY_PASSWORD: Final = "the-password-of-the-proxy"
API_PASSWORD: Final = "the-password-of-a-script"
API_HOST: Final = "dns-api.test"
CERT_MANAGER: Final = "cert-manager.io/v1"

pytestmark = pytest.mark.usefixtures("listeners", "no_restarts")


@pytest.fixture(scope="module")
def domain(site: Site) -> HostedDomain:
    """A zone that fits on one page of the console. Other tests add hundreds of records to the shared one."""
    made = site.new_domain()
    site.publish(made.record("www", "A", "192.0.2.1"))
    return made


def create_issuer(cluster: Cluster, name: str) -> None:
    """Create a private CA. curl rejects a self-signed certificate that has no subject."""
    authority = {"isCA": True, "commonName": "test", "secretName": f"{name}-ca", "issuerRef": {"name": f"{name}-root"}}
    for each in (
        new_object(CERT_MANAGER, "Issuer", NAMESPACE, f"{name}-root", spec={"selfSigned": {}}),
        new_object(CERT_MANAGER, "Certificate", NAMESPACE, f"{name}-ca", spec=authority),
        new_object(CERT_MANAGER, "Issuer", NAMESPACE, name, spec={"ca": {"secretName": f"{name}-ca"}}),
    ):
        cluster.api.apply(each)


@pytest.fixture(scope="module")
def listeners(cluster: Cluster, domain: HostedDomain) -> None:
    """Add the console and the gateway's HTTPS listener to the release."""
    password = {"password": PROXY_PASSWORD}
    cluster.api.apply(new_object("v1", "Secret", NAMESPACE, "dns-api-console-proxy", stringData=password))
    create_issuer(cluster, "listener")
    listener = ("enabled=true", f"dnsNames={{{API_HOST}}}", "issuerRef.kind=Issuer", "issuerRef.name=listener")
    values = [f"updateGateway.dyndns.{each}" for each in (*listener, "service.type=ClusterIP")]
    for index, role in enumerate(("view", "edit")):
        fields = (f"name={role}-team", f"role={role}", f"namespace={domain.namespace}")
        values += (f"console.groups[{index}].{each}" for each in fields)
    cluster.enforce_pod_security("restricted")
    cluster.deploy(*values)
    cluster.wait_for_rollout("console")


def curl(*arguments: str, stdin: str = "") -> tuple[int, str]:
    """Return the status and the body. The request is repeated until kube-proxy has set up the Service."""
    options = ("--silent", "--show-error", "--noproxy", "*", "--retry", "5", "--retry-connrefused")
    output = on_node(shlex.join(("curl", *options, "--write-out", "\n%{http_code}", *arguments)), stdin)
    body, _, status = output.rpartition("\n")
    return int(status), body


def service_address(cluster: Cluster, name: str) -> str:
    return str(cluster.kubectl.json("get", f"service/dns-api-{name}")["spec"]["clusterIP"])


def hidden_field(page: str, name: str) -> str | None:
    found = re.search(rf'name="{name}" value="([^"]+)"', page)
    return html.unescape(found[1]) if found else None


def test_console_gives_each_group_its_role(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    root = f"http://{service_address(cluster, 'console')}/sso"
    zone = f"{root}/zones/{domain.namespace}/{domain.zone['metadata']['name']}"

    def send(group: str, url: str, password: str = PROXY_PASSWORD, **form: str | None) -> tuple[int, str]:
        headers = ("--header", "X-Forwarded-Email: erin@example.com", "--header", f"X-Forwarded-Groups: {group}")
        fields = [each for name, value in form.items() if value for each in ("--data-urlencode", f"{name}={value}")]
        return curl("--user", f"erin:{password}", *headers, *fields, url)

    def add_record(group: str) -> None:
        csrf = hidden_field(send(group, f"{root}/zones/new")[1], "csrf")
        form = {"csrf": csrf, "name": group, "values": "192.0.2.8"}
        if confirmation := hidden_field(send(group, f"{zone}/record", PROXY_PASSWORD, **form)[1], "confirm"):
            send(group, f"{zone}/record", PROXY_PASSWORD, **form, confirm=confirmation)

    status, page = send("view-team", zone)
    assert (status, "192.0.2.1" in page) == (200, True)
    status, page = send("edit-team", zone, "not-the-password-of-the-proxy")
    assert (status in (401, 403), "192.0.2.1" in page) == (True, False)

    add_record("view-team")
    add_record("edit-team")
    site.wait_for_answer(f"edit-team.{domain.name}", ["192.0.2.8"])
    assert site.query(f"view-team.{domain.name}") != ["192.0.2.8"]


def test_powerdns_api_changes_only_the_scope_of_its_key(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    scope = {"names": ["allowed"], "types": ["A"], "powerdns": {}}
    spec = {"zoneRef": {"name": domain.zone["metadata"]["name"]}, "secretRef": {"name": "script"}, **scope}
    key = new_object(domain.zone["apiVersion"], "UpdateKey", domain.namespace, "script", spec=spec)
    entries = {"secret": base64.b64encode(secrets.token_bytes(32)).decode(), "api-password": API_PASSWORD}
    secret = new_object("v1", "Secret", domain.namespace, "script", stringData=entries)
    for each in (*gateway_opt_in(domain.namespace), secret, key):
        site.api.apply(each)
    site.api.wait_for(key, "Accepted")
    authority = cluster.kubectl.json("get", "secret/dns-api-dyndns-tls")["data"]["ca.crt"]

    def send(*arguments: str) -> tuple[int, str]:
        connection = ("--cacert", "/dev/stdin", "--resolve", f"{API_HOST}:443:{service_address(cluster, 'dyndns')}")
        api_key = ("--header", f"X-API-Key: script.{domain.namespace}:{API_PASSWORD}")
        url = f"https://{API_HOST}/api/v1/servers/localhost/zones/{domain.name}."
        return curl(*connection, *api_key, *arguments, url, stdin=base64.b64decode(authority).decode())

    def patch(label: str) -> int:
        rrset = {"name": f"{label}.{domain.name}.", "type": "A", "ttl": 60, "changetype": "REPLACE"}
        body = json.dumps({"rrsets": [rrset | {"records": [{"content": "192.0.2.9"}]}]})
        return send("--request", "PATCH", "--data", body)[0]

    wait_until(lambda: send()[0] == 200, "the gateways to read the key")
    assert (patch("allowed"), patch("www")) == (204, 422)
    assert site.query(f"allowed.{domain.name}") == ["192.0.2.9"]
    assert site.query(f"www.{domain.name}") == ["192.0.2.1"]
    assert "192.0.2.1" not in send()[1]
