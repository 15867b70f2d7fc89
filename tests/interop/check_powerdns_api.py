"""The PowerDNS API over HTTPS with octoDNS, external-dns and lego, and a differential test against PowerDNS."""

import json
import re
import shlex
import sqlite3
import ssl
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from bench.external_dns import find_binary
from controllers.apps.update.powerdns import ROUTES
from tests.interop.pebble import certificate_names, run_pebble
from tests.readme.shell import Shell, code_blocks, read_section
from tests.readme.tutorials import run_up
from tests.support.requirements import require
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess

PAGE = read_section("docs/guides/update-keys.md", "Tools with a PowerDNS plugin")
SCHEMA = Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql")
SERVER = "/api/v1/servers/localhost"


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """An installation whose zone example.org has two records that no client may change."""
    folder, authority = tmp_path_factory.mktemp("api"), CertificateAuthority(is_strict=True)
    pair = KeyPairFiles(folder)
    authority.write(pair, 2, "localhost")
    (folder / "ca.pem").write_bytes(authority.pem)
    options = ("--dyndns=127.0.0.1:0", f"--dyndns-certificate={pair.certificate}", f"--dyndns-key={pair.key}")
    # The Ingresses are for external-dns.
    with run_up(folder, *options, "--no-ingress-source-enabled") as (shell, _):
        shell.ok("dns-api zone create example.org; dns-api record add www.example.org A 192.0.2.80")
        shell.ok("dns-api record add example.org MX '10 mail.example.net.'")
        yield shell
        assert dig(shell, "www.example.org A example.org MX") == ["192.0.2.80", "10 mail.example.net."]


def create_key(shell: Shell, name: str, options: str) -> dict[str, str]:
    """Write NAME.env, and return its variables."""
    shell.ok(f"dns-api key create {name} {options} --output powerdns > {name}.env")
    return dict(re.findall(r"export (\w+)=(\S+)", (shell.folder / f"{name}.env").read_text()))


def dig(shell: Shell, question: str) -> list[str]:
    return shell.ok(f"dig +short @127.0.0.1 -p 1053 {question}").splitlines()


def stored_versions(shell: Shell) -> str:
    fields = "{range .items[*]}{.metadata.uid} {.metadata.generation} {.metadata.annotations}{end}"
    return shell.ok(f"kubectl get recordsets,hostedzones -o jsonpath='{fields}'")


def configure_octodns(shell: Shell, name: str, options: str, records: dict[str, Any]) -> str:
    """Return the command that synchronizes example.org with a new key."""
    port = int(create_key(shell, name, f"--zone example.org {options}")["PDNS_API_URL"].rpartition(":")[2])
    target = yaml.safe_load(code_blocks(PAGE, "yaml")[0])
    target |= {"host": "localhost", "port": port, "scheme": "https", "ssl_verify": "ca.pem", "notify": True}
    files = {"class": "octodns.provider.yaml.YamlProvider", "directory": "octodns", "enforce_order": False}
    zones = {"*": {"sources": ["files"], "targets": ["target"]}}
    config = {"providers": {"files": files | {"escaped_semicolons": True}, "target": target}, "zones": zones}
    (shell.folder / "octodns").mkdir(exist_ok=True)
    (shell.folder / "config.yaml").write_text(yaml.safe_dump(config))
    write_zone(shell, records)
    return f". ./{name}.env; env -u REQUESTS_CA_BUNDLE -u CURL_CA_BUNDLE octodns-sync --config-file=config.yaml --doit --force"


def write_zone(shell: Shell, records: dict[str, Any]) -> None:
    (shell.folder / "octodns/example.org.yaml").write_text(json.dumps(records))


def test_octodns_manages_its_scope_and_a_second_run_changes_nothing(shell: Shell) -> None:
    address = {"type": "A", "values": ["192.0.2.1", "192.0.2.2"]}
    https = {"svcpriority": 1, "targetname": ".", "svcparams": {"alpn": ["h2", "h3"], "port": 443}}
    tlsa = {"certificate_usage": 3, "selector": 1, "matching_type": 1, "certificate_association_data": "ab" * 32}
    naptr = {"order": 1, "preference": 1, "flags": "U", "service": "sip", "regexp": "!^.*$!a!", "replacement": "."}
    location: dict[str, object] = {"altitude": 2, "size": 1, "precision_horz": 10000, "precision_vert": 10}
    for axis, direction in (("lat", "N"), ("long", "W")):
        location |= {f"{axis}_degrees": 1, f"{axis}_minutes": 2, f"{axis}_seconds": 3, f"{axis}_direction": direction}
    fixed = {
        "all.lab": [
            {"type": "AAAA", "value": "2001:db8::1"},
            {"type": "MX", "value": {"preference": 1, "exchange": "mx.example.net."}},
            {"type": "CAA", "value": {"flags": 0, "tag": "issue", "value": "ca.example.net; account=1"}},
            {"type": "TXT", "values": ["v=spf1 -all", "v=DKIM1\\; p=" + "k" * 600]},
            {"type": "SSHFP", "value": {"algorithm": 1, "fingerprint_type": 1, "fingerprint": "ab" * 20}},
            {"type": "HTTPS", "value": https},
            {"type": "LOC", "value": location},
            {"type": "NAPTR", "value": naptr},
        ],
        "_443._tcp.lab": {"type": "TLSA", "value": tlsa},
        "_sip._tcp.lab": {"type": "SRV", "value": {"priority": 0, "weight": 1, "port": 2, "target": "example.net."}},
        "*.lab": dict(address),
        "sub.lab": {"type": "NS", "values": ["a.example.net.", "b.example.net."]},
    }
    hosts = {f"host{number}.lab": dict(address) for number in range(100)}
    changed = {"host0.lab": {"type": "CNAME", "value": "example.net."}, "host1.lab": {**address, "ttl": 5}}
    sync = configure_octodns(shell, "octodns", "--name '*.lab'", {})
    for records, answer in ((fixed | hosts, address["values"]), (fixed | changed, ["example.net."]), ({}, [])):
        write_zone(shell, records)
        assert "No changes were planned" not in shell.ok(sync)
        assert sorted(dig(shell, "host0.lab.example.org A")) == answer
        before = stored_versions(shell)
        assert "No changes were planned" in shell.ok(sync)
        assert stored_versions(shell) == before


@pytest.mark.parametrize(("name", "options"), [("whole", ""), ("narrow", "--name '*.lab' --adopt")])
def test_octodns_cannot_damage_the_rest_of_the_zone(shell: Shell, name: str, options: str) -> None:
    records = {
        "": {"type": "NS", "values": ["a.example.net.", "b.example.net."]},
        "www": {"type": "A", "value": "192.0.2.66"},
        "new.lab": {"type": "A", "value": "192.0.2.1"},
    }
    sync, before = configure_octodns(shell, name, options, records), stored_versions(shell)
    result = shell.run(sync)
    assert (result.returncode, "status=422" in result.stdout) == (1, True), result.stdout
    assert stored_versions(shell) == before


def ingress(name: str, target: str) -> str:
    metadata = {"name": name, "annotations": {"external-dns.kubernetes.io/target": target}}
    spec = {"rules": [{"host": f"{name}.apps.example.org"}]}
    return json.dumps({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec})


@pytest.mark.timeout(5400)
def test_external_dns_manages_its_scope_and_a_second_run_changes_nothing(shell: Shell) -> None:
    create_key(shell, "external", "--zone example.org --name '*.apps'")
    (documented,) = re.findall(r"^external-dns (--.*) --source=service", PAGE, re.MULTILINE)
    flags = (
        f"{documented} --source=ingress --metrics-address=127.0.0.1:0 --once --tls-ca=ca.pem --kubeconfig=$KUBECONFIG"
    )

    def synchronize(*answers: str) -> None:
        command = f". ./external.env; {shlex.quote(str(find_binary()))} {flags}"
        output = shell.ok(command)
        assert "Changes pushed out" in output, output
        assert dig(shell, "shop.apps.example.org A blog.apps.example.org CNAME") == list(answers)
        before = stored_versions(shell)
        assert "All records are already up to date" in shell.ok(command)
        assert stored_versions(shell) == before

    shell.ok("kubectl apply -f -", ingress("shop", "192.0.2.1") + ingress("blog", "lb.example.net"))
    synchronize("192.0.2.1", "lb.example.net.")
    shell.ok("kubectl apply -f -", ingress("shop", "192.0.2.2"))
    synchronize("192.0.2.2", "lb.example.net.")
    shell.ok("kubectl delete ingress shop blog")
    synchronize()
    assert "apps" not in shell.ok("dns-api get recordsets")


def test_lego_gets_a_wildcard_certificate_and_a_second_run_changes_nothing(shell: Shell, tmp_path: Path) -> None:
    create, load, run = code_blocks(PAGE, "text")[-1].splitlines()
    shell.ok(create)
    with run_pebble(tmp_path, shell.dns_port) as url:
        flags = f"--server={url} -a --dns.resolvers=127.0.0.1:1053 --dns.disable-cp"
        lego = f"{load}; SSL_CERT_FILE=ca.pem {run.removesuffix('run')} {flags}"
        shell.ok(f"{lego} run")
        assert certificate_names(shell.folder / ".lego/certificates/example.org.crt") == {
            "example.org",
            "*.example.org",
        }
        assert dig(shell, "_acme-challenge.example.org TXT") == []
        before = stored_versions(shell)
        assert "no renewal" in shell.ok(f"{lego} renew")
        assert stored_versions(shell) == before


@pytest.mark.parametrize(("output", "plugin"), [("powerdns", "pdns"), ("lego", "rfc2136")])
def test_lego_gets_one_certificate_for_two_zones_with_one_key(
    shell: Shell, tmp_path: Path, output: str, plugin: str
) -> None:
    other = f"{plugin}.example"
    shell.ok(f"dns-api zone create {other}")
    shell.ok(f"dns-api key create {plugin} --zone example.org --zone {other} --acme -o {output} > two.env")
    with run_pebble(tmp_path, shell.dns_port) as url:
        shell.ok(
            f". ./two.env; SSL_CERT_FILE=ca.pem RFC2136_SEQUENCE_INTERVAL=1 lego --server={url} --path={tmp_path} "
            f"-a -m admin@example.org --dns={plugin} --dns.resolvers=127.0.0.1:1053 --dns.disable-cp "
            f"-d example.org -d {other} run"
        )
    assert certificate_names(tmp_path / "certificates/example.org.crt") == {"example.org", other}
    assert dig(shell, f"_acme-challenge.example.org TXT _acme-challenge.{other} TXT") == []
    shell.ok(f"dns-api key delete {plugin}")
    assert plugin not in shell.ok("dns-api key list")


def test_signed_zone_lists_its_keys(shell: Shell) -> None:
    shell.ok("dns-api zone create signed.example --dnssec")
    variables = create_key(shell, "signed", "--zone signed.example")
    url = f"{variables['PDNS_API_URL']}{SERVER}/zones/signed.example./cryptokeys"
    keys = json.loads(shell.ok(f"curl -sS --cacert ca.pem -H 'X-API-Key: {variables['PDNS_API_KEY']}' {url}"))
    served = shell.ok("dig +multi @127.0.0.1 -p 1053 signed.example DNSKEY")
    assert {str(each["id"]) for each in keys} == set(re.findall(r"key id = (\d+)", served))
    assert any(each["active"] and each["published"] for each in keys)


@dataclass(frozen=True, slots=True)
class Server:
    url: str
    key: str
    tls: ssl.SSLContext | None = None

    def call(self, method: str, path: str, body: object = None, key: str = "") -> tuple[int, Any]:
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        headers = {"X-API-Key": key or self.key, "Accept": "application/json", "Content-Type": "application/json"}
        request = urllib.request.Request(self.url + path, data, headers, method=method)
        try:
            response = urllib.request.urlopen(request, context=self.tls, timeout=60)
        except urllib.error.HTTPError as error:
            response = error
        with closing(response):
            return response.status, json.loads(response.read() or "null")


@pytest.fixture
def powerdns(tmp_path: Path) -> Iterator[Server]:
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.executescript(SCHEMA.read_text())
    port = free_port()
    options = (
        f"--no-config --launch=gsqlite3 --gsqlite3-database={tmp_path}/db --socket-dir={tmp_path} --security-poll-suffix= "
        f"--local-address=127.0.0.1 --local-port={free_port()} --api --api-key=key --webserver-port={port}"
    )
    process = ManagedProcess([require("pdns_server"), *options.split()], tmp_path / "pdns.log")
    server = Server(f"http://127.0.0.1:{port}", "key")

    def is_ready() -> bool:
        process.assert_running()
        with suppress(OSError):
            return server.call("GET", "/api")[0] == 200
        return False

    process.start()
    try:
        poll_until(is_ready, "PowerDNS")
        yield server
    finally:
        process.stop()


OWN_VALUES = {"error", "result", "version", "serial", "edited_serial", "notified_serial"}
"""Fields of which only the type is compared."""
OMITTED = {"autoprimaries_url", "config_url"}
"""Links to parts of the API that dns-api does not have."""


def comparable(value: Any) -> Any:
    """Remove the order of lists, and the values that each server chooses."""
    if isinstance(value, list):
        return sorted(map(comparable, value), key=lambda each: json.dumps(each, sort_keys=True))
    if not isinstance(value, dict):
        return value
    if value.get("type") == "SOA":
        value = {**value, "records": len(value["records"]), "ttl": 0}
    kept = {name: each for name, each in value.items() if name not in OMITTED}
    return {name: type(each).__name__ if name in OWN_VALUES else comparable(each) for name, each in kept.items()}


def patches(domain: str) -> tuple[list[Any], list[Any]]:
    """Return the bodies on which both servers agree, and those that only PowerDNS accepts."""

    def put(label: str, kind: str, *contents: str, **fields: object) -> dict[str, Any]:
        records = [{"content": each, "disabled": False} for each in contents]
        name = f"{label}.{domain}".removeprefix("@.")
        return {"name": name, "type": kind, "ttl": 60, "changetype": "REPLACE", "records": records, **fields}

    def delete(label: str, kind: str) -> dict[str, Any]:
        return {"name": f"{label}.{domain}", "type": kind, "changetype": "DELETE"}

    contents = {
        "AAAA": ["2001:db8::1"],
        "MX": ["10 Mail.Example.net.", "20 b.example.net."],
        "TXT": ['"a" "b"', '"v=DKIM1; k=rsa"', f'"{"k" * 600}"', '"é"', r'"q\"x\\"'],
        "CAA": ['0 issue "ca.example.net; a=b"'],
        "SRV": ["0 1 2 example.net."],
        "PTR": ["example.net."],
        "SSHFP": [f"1 1 {'ab' * 20}"],
        "TLSA": [f"3 1 0 {'ab' * 70}"],
        "LOC": [
            "52 22 23.000 N 4 53 32.000 E -2.00m 2.00m 10000.00m 10.00m",
            "1 2 3.000 S 4 5 6.000 W 0.00m 1.00m 10000.00m 10.00m",
        ],
        "HTTPS": ["1 . mandatory=alpn alpn=h2,h3 no-default-alpn port=443 ipv4hint=192.0.2.1 ipv6hint=::1"],
        "SVCB": ["0 example.net."],
        "NAPTR": [r'1 1 "U" "sip" "!^(.*)$!\\1!" .'],
        "URI": ['1 1 "https://example.net/"'],
        "TYPE65280": [r"\# 1 00"],
    }
    one = "192.0.2.1"
    agreed: list[list[dict[str, Any]]] = [
        [],
        [put("a", "A", "192.0.2.2", one), put("*.w", "A", one), put("@", "TXT", '"apex"')],
        [put("a", "A", "192.0.2.2", one)],
        [put("a", "A", one, ttl=300)],
        *([put("_x._tcp", kind, *values)] for kind, values in contents.items()),
        [put("sub", "NS", "a.example.net."), put("sub", "DS", f"1 13 2 {'ab' * 32}")],
        [put("UP", "a", changetype="replace", ttl="60", records=[{"content": one}], comments=[])],
        [put("a", "CNAME", "example.net.")],
        [delete("a", "A"), put("a", "CNAME", "Example.NET.")],
        [put("b", "A", one), put("a", "A", one)],
        [put("a", "CNAME", "a.example.net.", "b.example.net.")],
        [put("a", "CNAME", "relative")],
        [put("@", "CNAME", "example.net.")],
        [put("a", "CNAME"), delete("absent", "A"), delete("*.w", "A")],
        [delete("b", "A"), put("b", "A", one)],
        [put("b", "A", one), put("b", "A", "192.0.2.2")],
        [put("c", "A", one, one)],
        *([put("c", kind, text)] for kind, text in (("A", "x"), ("TXT", "unquoted"), ("FOO", "1"), ("MX", "1"))),
        *([put("c", "A", one, name=name)] for name in ("c.example.net.", f"c.{domain}"[:-1], f"c..{domain}")),
        [put("c", "A", one, ttl=None)],
        [put("c", "A", records=None)],
        [{**delete("c", "A"), "ttl": None, "records": [{"content": None, "disabled": None}]}],
        [put("tf", "A", records=[{"name": "", "type": "A", "content": one, "ttl": 60, "set-ptr": False}])],
        [{**delete("tf", "A"), "ttl": 0}],
        [put("c", "A", one, changetype="OTHER")],
        [put("note", "TXT", r'"a\;b"', comments=[{"content": "first", "account": "ipam", "modified_at": 7}])],
        [put("note", "TXT", f'"{"k" * 255}" "k"')],
        [put("note", "TXT", records=None, comments=[])],
        [put("note", "TXT", records=None, comments=[{"content": "second", "account": "", "modified_at": 8}])],
    ]
    unsupported = [
        put("z", "A", records=[{"content": one, "disabled": True}]),
        put("z", "ALIAS", "example.net."),
        put("@", "NS", "other.example.net."),
    ]
    return [b"{", {}, *({"rrsets": each} for each in agreed)], [{"rrsets": [each]} for each in unsupported]


@pytest.mark.parametrize(
    ("domain", "zone_id"),
    [("example.com.", "example.com."), ("0/25.2.0.192.in-addr.arpa.", "0=2F25.2.0.192.in-addr.arpa.")],
)
def test_responses_match_powerdns(shell: Shell, powerdns: Server, domain: str, zone_id: str) -> None:
    name = "reverse" if "/" in domain else "forward"
    shell.ok(f"dns-api zone create {domain[:-1]}")
    variables = create_key(shell, name, f"--zone {'192.0.2.0/25' if '/' in domain else domain[:-1]}")
    shell.ok(f"""kubectl patch updatekey {name} --type=merge -p '{{"spec": {{"requestsPerSecond": 1000}}}}'""")
    tls = ssl.create_default_context(cafile=shell.folder / "ca.pem")
    ours, zone = Server(variables["PDNS_API_URL"], variables["PDNS_API_KEY"], tls), f"{SERVER}/zones/{zone_id}"
    initial = [each for each in ours.call("GET", zone)[1]["rrsets"] if each["type"] != "SOA"]
    assert powerdns.call("POST", f"{SERVER}/zones", {"name": domain, "kind": "Native", "rrsets": initial})[0] == 201
    statuses = []

    def compare(method: str, path: str, body: object = None, key: str = "") -> None:
        actual, expected = (each.call(method, path, body, key) for each in (ours, powerdns))
        assert actual[0] == expected[0], (method, path, body, actual, expected)
        texts = [json.dumps(comparable(each[1]), indent=1, sort_keys=True) for each in (actual, expected)]
        assert texts[0] == texts[1], (method, path, body)
        statuses.append(actual[0])

    agreed, unsupported = patches(domain)
    for body in agreed:
        compare("PATCH", zone, body)
        compare("GET", zone)
    for query in (
        f"up.{domain[:-1]}",
        "UP.*",
        "?.*.none",
        "*DKIM1*",
        "second",
        "192.0.2.?&object_type=record",
        "*&object_type=zone",
        "",
    ):
        compare("GET", f"{SERVER}/search-data?q={query}")
    for method, route in ROUTES:
        if route == "/api/docs":  # Each server describes what it supports.
            continue
        body = {"rrsets": []} if method == "PATCH" else None
        compare(method, route.format(zone=zone_id), body)
        compare(method, route.format(zone=zone_id), body, key="wrong")
        compare(method, route.format(zone="missing.example."), body)
    # PowerDNS 4.7 does not apply the filters to comments.
    compare("PATCH", zone, {"rrsets": [{"name": f"note.{domain}", "type": "TXT", "changetype": "DELETE"}]})
    filters = ("rrsets=false", "rrsets=x", f"rrset_name={domain}", f"rrset_name=up.{domain}&rrset_type=A")
    for query in (*filters, f"rrset_name=_x._tcp.{domain}&rrset_type=MX", f"rrset_name=absent.{domain}"):
        compare("GET", f"{zone}?{query}")
    for path in (zone[:-1], f"{SERVER}/zones?zone={domain}", f"{SERVER}/zones?zone=no.", "/api/v1/servers/x", "/api/x"):
        compare("GET", path)
    assert set(statuses) == {200, 204, 400, 401, 404, 422}
    for body in unsupported:
        assert [each.call("PATCH", zone, body)[0] for each in (ours, powerdns)] == [422, 204], body
    print(f"{len(statuses)} responses match")
