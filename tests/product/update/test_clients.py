"""Adoption of existing records, the case of targets, bursts and dyndns2."""

import asyncio
import json
import subprocess
from dataclasses import replace
from pathlib import Path

import dns.edns
import pytest

from controllers.api.group import RECORD_SETS
from controllers.api.update_key import DYNAMIC_LABEL
from tests.dns_api.cli.command import Cli
from tests.product.claim import claim
from tests.product.harness import Harness
from tests.product.run import run_product
from tests.product.update.client import Updater, create_key
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.control_plane import binary_dir
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


async def rejection(updater: Updater, *lines: str) -> str:
    reply = await updater.exchange(updater.build(*lines))
    assert reply.rcode().name == "REFUSED"
    return " ".join(str(each.text) for each in reply.options if isinstance(each, dns.edns.EDEOption))


async def test_key_adopts_records_in_place_but_not_those_of_a_tool(harness: Harness) -> None:
    home, old, synced = (claim(name, "A", "192.0.2.1") for name in ("home", "old", "synced"))
    await harness.set_up(home, old, synced)
    tracked = {"metadata": {"annotations": {"argocd.argoproj.io/tracking-id": "app"}}}
    await harness.client.patch_merge(RECORD_SETS, tracked, namespace=harness.namespace, name=synced.name)
    plain, adopter = await create_key(harness), await create_key(harness, "adopter", adopt=True)
    move = ("delete home A", "add home 60 A 192.0.2.2", "delete old")
    assert "spec.adopt" in await rejection(plain, *move)
    assert "Argo CD" in await rejection(adopter, *move, "delete synced")
    assert not (await harness.client.list(RECORD_SETS, namespace=harness.namespace, label_selector=DYNAMIC_LABEL)).items

    assert await adopter.send(*move) == "NOERROR"
    harness.assert_answered([claim("home", "A", "192.0.2.2", ttl=60), synced])
    assert harness.rcode("old", "A") == "NXDOMAIN"
    assert home.name in await harness.names(RECORD_SETS)
    assert await plain.send("delete home A") == "NOERROR"  # The keys of a namespace share their records.


async def test_targets_are_returned_as_sent(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness)
    sent = {
        ("@", "MX"): {"10 ASPMX.L.EXAMPLE.NET.", "20 alt.aspmx.l.example.net."},
        ("www", "CNAME"): {"Web.Example.net."},
        ("_x._tcp", "SRV"): {"0 0 1 Host.Example.net."},
    }
    lines = [f"add {name} 60 {kind} {value}" for (name, kind), values in sent.items() for value in values]
    # In one message, this client would compress the targets into the same case.
    for line in (*lines, "add sub 60 NS NS.Example.net."):
        assert await updater.send(line) == "NOERROR"
    for question, values in sent.items():
        for reply in (harness.query(*question), await updater.exchange(updater.signed_query(*question))):
            assert set(map(str, reply.answer[0])) == values
    # A target in the zone ends like the question, to which the response could point.
    in_zone = f"Web.{harness.domain.upper()}."
    assert await replace(updater, domain=harness.domain.upper()).send(f"add www 60 CNAME {in_zone}") == "NOERROR"
    for reply in (harness.query("www", "CNAME"), await updater.exchange(updater.signed_query("www", "CNAME"))):
        assert str(reply.answer[0][0]) == in_zone
    assert str(harness.query("sub", "NS").authority[0][0]) == "NS.Example.net."
    assert await updater.send("delete @ MX 10 aspmx.l.example.net.", "add www 60 CNAME web.test.") == "NOERROR"
    harness.assert_answered([claim("www", "CNAME", "web.test")])
    stored = (await harness.client.list(RECORD_SETS, namespace=harness.namespace)).items
    assert [each["spec"]["type"] for each in stored if "spelling" in each["spec"]] == ["NS"]


async def test_burst_is_served_whenever_its_keys_are_answered(harness: Harness) -> None:
    await harness.set_up()
    keys = [await create_key(harness), await create_key(harness, "early", respondWhen="Stored")]
    names = [f"host{number}" for number in range(10)]
    sends = (
        keys[number // 5].send(f"absent {name}", f"add {name} 60 A 192.0.2.1") for number, name in enumerate(names)
    )
    assert await asyncio.gather(*sends) == ["NOERROR"] * 10
    assert len(await harness.names(RECORD_SETS)) == 10
    assert await keys[1].send("absent host9", "add host9 60 A 192.0.2.2") == "YXDOMAIN"
    assert await keys[0].send(*(f"add {name} 60 A 192.0.2.1" for name in names)) == "NOERROR"
    harness.assert_answered([claim(name, "A", "192.0.2.1") for name in names])


@pytest.mark.skipif(binary_dir() is not None, reason="The listener is an option of `dns-api up`.")
def test_keys_for_a_router_and_for_kea(tmp_path: Path) -> None:
    authority, pair, port = CertificateAuthority(), KeyPairFiles(tmp_path), free_port()
    authority.write(pair, 2, "127.0.0.1")
    (tmp_path / "ca.pem").write_bytes(authority.pem)
    options = (f"--dyndns=127.0.0.1:{port}", f"--dyndns-certificate={pair.certificate}", f"--dyndns-key={pair.key}")

    def request(password: str, query: str, *flags: str) -> str:
        command = [
            "curl",
            "-sS",
            "--noproxy",
            "*",
            "--cacert",
            str(tmp_path / "ca.pem"),
            "-w",
            " (%{http_code})",
            *flags,
        ]
        url = f"https://router.default:{password}@127.0.0.1:{port}/nic/update?hostname={query}"
        return subprocess.check_output([*command, url], text=True)

    with run_product(tmp_path, *options) as product:
        cli = Cli({"KUBECONFIG": str(product.kubeconfig)})
        for zone in ("example.com", "192.0.2.0/24"):
            cli.ok("zone", "create", zone)
        cli.ok("record", "add", "home.example.com", "A", "192.0.2.1")
        cli.ok("record", "add", "link.example.com", "CNAME", "example.net.")
        password = cli.ok("key", "create", "router", "--zone=example.com", "--dyndns", "--adopt").split()[-1]
        assert cli.ok("key", "show", "router", "-o", "dyndns").split()[-1] == password
        assert f"Server: 127.0.0.1:{port}\n" in cli.ok("key", "show", "router", "-o", "dyndns")
        secret = cli.ok("key", "show", "router", "-o", "nsupdate").split('"')[3]
        cli.ok("wait", "updatekey/router", "--for=condition=Accepted")

        both = "home.example.com&myip=192.0.2.2,2001:db8::2"
        assert request(secret.replace("/", "%2F"), both) == "badauth (401)"
        assert "(403)" in request(password, both, "-H", "Sec-Fetch-Site: cross-site")
        assert request("wrong", both, "-H", "Host: a:b") == "badauth (401)"
        assert request(password, both) == "good 192.0.2.2,2001:db8::2 (200)"
        assert str(product.dns.query("home.example.com", "A").answer[0]) == "home.example.com. 300 IN A 192.0.2.2"
        assert request(password, both) == "nochg 192.0.2.2,2001:db8::2 (200)"
        assert (
            request(password, "home.example.com,example.net,link.example.com") == "good 127.0.0.1\nnohost\ndnserr (200)"
        )
        assert product.dns.query("home.example.com", "AAAA").answer[0].ttl == 60
        cli.ok("key", "delete", "router")
        assert request(password, both) == "badauth (401)"

        cli.ok("record", "add", "printer.example.com", "A", "192.0.2.9")
        created = cli.run("key", "create", "dhcp", "--zone=example.com", "--reverse-zone=192.0.2.0/24", "-o", "kea")
        assert "cannot change printer.example.com A: " in created.stderr
        (reverse,) = json.loads(created.stdout)["DhcpDdns"]["reverse-ddns"]["ddns-domains"]
        assert (reverse["name"], reverse["key-name"]) == ("2.0.192.in-addr.arpa.", "dhcp-reverse.default")
        assert cli.ok("key", "show", "dhcp", "-o", "kea") == created.stdout
        assert {"stored", "dhcp-reverse", "DHCID", "--adopt"} <= set(cli.ok("key", "show", "dhcp").split())
        cli.ok("zone", "delete", "2.0.192.in-addr.arpa", "--yes")
        assert cli.ok("key", "show", "dhcp", "-o", "kea") == created.stdout
        assert cli.ok("key", "delete", "dhcp").count("deleted") == 2
    assert product.logged_errors() == ""
