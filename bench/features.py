"""Each feature through the command, the API and the console, at a usual size and at ten times that.

The features run in order on one `dns-api up` for each size, which also sets the number of small zones beside the main one.
The result is the growth of the CPU time, divided by the growth of the work: 1 for one record, and 10 for a whole zone.
The worst result comes first. `fleet` times the cloud providers.
"""

import json
import re
import secrets
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatch
from typing import Final

import dns.message
import dns.query
import dns.tsig
import dns.zone

from bench import workload
from bench.feature_inputs import NETWORK, SHARED_ADDRESS, zone_file
from bench.feature_site import TIMEOUT_S, Cost, Site, open_site
from bench.installation import UNREACHABLE
from bench.report import Measurement
from bench.rfc2136 import Primary, send_updates
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.client import Client

FACTOR: Final = 10
DOMAIN: Final = "company.test"
_RECORD_SETS_PER_SMALL_ZONE: Final = 40
"""The installation has one small zone for this many record sets in the main zone."""
_PAGE: Final = f"/zones/default/{DOMAIN}"
_WAIT: Final = "--yes --timeout=15m"
_ANY_RESULT: Final = (0, 1, 2, 3)
"""The exit codes of a diagnosis, which finds that these zones are not delegated."""


@dataclass(frozen=True, slots=True)
class Feature:
    """An action. `is_bulk` says that its work grows with the size. Later features need those that are `required`."""

    title: str
    action: Callable[[Site], object]
    is_bulk: bool = False
    is_required: bool = False


def _command(line: str, *, is_bulk: bool = False, codes: tuple[int, ...] = (0,), is_required: bool = False) -> Feature:
    title = line.replace(f" {_WAIT}", "").replace(f" --resolver={UNREACHABLE}", "").replace(DOMAIN, "ZONE")
    return Feature(f"`{title}`", lambda site: site.run(line, codes), is_bulk, is_required)


def _page(title: str, path: str, *, is_bulk: bool = False) -> Feature:
    return Feature(f"console: {title}", lambda site: site.open(path), is_bulk)


def _form(title: str, path: str, **fields: str) -> Feature:
    return Feature(f"console: {title}", lambda site: site.submit(path, fields))


def _create_small_zones(site: Site) -> None:
    count = site.size // _RECORD_SETS_PER_SMALL_ZONE

    async def create(client: Client) -> None:
        await workload.apply_zones(client, count, 5)
        await workload.wait_until_programmed(client, count * 5, TIMEOUT_S)

    site.call(create)


def _write_inputs(site: Site) -> None:
    site.path("zone").write_text(zone_file(site.rng, DOMAIN, site.size))
    manifests = [workload.record_set(0, 100 + number) for number in range(site.size // 2)]
    site.path("records.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))


def _list_all(site: Site) -> None:
    async def read(client: Client) -> None:
        for ref in (RECORD_SETS, ZONES, ZONE_CLASSES):
            async for _ in client.list_pages(ref):
                pass

    site.call(read)


def _create_edit_delete(site: Site) -> None:
    manifest = workload.record_set(0, 99)
    manifest["spec"]["zoneRef"] = {"name": DOMAIN}

    async def write(client: Client) -> None:
        await workload.wait_for_edit(client, await client.create(RECORD_SETS, manifest))
        await workload.wait_for_edit(client, await workload.edit_record(client, 0, 99, "10.0.255.9"))
        await client.delete(RECORD_SETS, name=manifest["metadata"]["name"], namespace=workload.NAMESPACE)

    site.call(write)


def _create_keys(site: Site) -> None:
    site.path("tsig").write_text(site.run(f"key create tsig --zone={DOMAIN}"))
    site.path("powerdns").write_text(site.run(f"key create rest --zone={DOMAIN} -o powerdns"))


def _update_dynamically(site: Site) -> None:
    primary = Primary(site.up.dns_port, DOMAIN, dns.tsig.Key(*re.findall('"(.*)"', site.path("tsig").read_text())))
    for number in range(10):
        send_updates(primary, [f"dynamic-{number}"])


def _use_powerdns_api(site: Site, method: str) -> None:
    keys = site.path("powerdns").read_text()
    url = f"{site.http_url}/api/v1/servers/localhost/zones/{DOMAIN}."
    rrset = {"name": f"rest.{DOMAIN}.", "type": "TXT", "changetype": "REPLACE", "ttl": 60}
    body = json.dumps({"rrsets": [rrset | {"records": [{"content": '"text"'}]}]}).encode()
    headers = {"X-API-Key": re.findall("PDNS_API_KEY=(.*)", keys)[0]}
    request = urllib.request.Request(url, body if method == "PATCH" else None, headers, method=method)
    urllib.request.urlopen(request, timeout=TIMEOUT_S).close()


def _transfer(site: Site) -> None:
    dns.query.inbound_xfr("127.0.0.1", dns.zone.Zone(DOMAIN), port=site.up.dns_port, lifetime=TIMEOUT_S)


def _import_in_console(site: Site) -> None:
    text = "".join(f"pasted-{number} 300 A {NETWORK[number + 1]}\n" for number in range(site.size // 4))
    site.submit(f"{_PAGE}/import", {"text": text})


def _verify(site: Site) -> None:
    site.run(f"verify {DOMAIN} --server=127.0.0.1:{site.up.dns_port}")


FEATURES: Final = (
    _command(f"zone import zone --apply {_WAIT}", is_bulk=True, is_required=True),
    Feature("API: create small zones", _create_small_zones, is_bulk=True, is_required=True),
    _command(f"zone import zone --apply --prune {_WAIT}", is_bulk=True),
    _command("zone create new.test --zone-class=bench"),
    _command("zone list", is_bulk=True),
    _command(f"zone show {DOMAIN}"),
    _command(f"zone export {DOMAIN}", is_bulk=True),
    _command(f"zone set {DOMAIN} --allow-transfer=127.0.0.1 {_WAIT}", is_required=True),
    _command(f"record list {DOMAIN}", is_bulk=True),
    _command(f"record list www.{DOMAIN}"),
    _command(f"record list --value={SHARED_ADDRESS}", is_bulk=True),
    _command(f"record add new.{DOMAIN} A 10.0.255.3 {_WAIT}", is_required=True),
    _command(f"record add alias.{DOMAIN} CNAME www.{DOMAIN} {_WAIT}"),
    _command(f"record set new.{DOMAIN} A --ttl=60 {_WAIT}"),
    _command(f"record delete new.{DOMAIN} A {_WAIT}", is_required=True),
    _command(f"zone history {DOMAIN}"),
    _command(f"zone undo {DOMAIN} {_WAIT}"),
    _command(f"record replace {SHARED_ADDRESS} 10.0.255.4 {_WAIT}", is_bulk=True),
    _command(f"zone rollback {DOMAIN} {_WAIT}", is_bulk=True),
    _command("get recordsets", is_bulk=True),
    _command(f"describe zone {DOMAIN}"),
    _command("plan -f records.json", is_bulk=True, codes=(2,)),
    _command("apply -f records.json", is_bulk=True),
    _command("delete -f records.json", is_bulk=True),
    _command("doctor", is_bulk=True, codes=_ANY_RESULT),
    _command(f"trace web.{DOMAIN} --resolver={UNREACHABLE}", codes=_ANY_RESULT),
    Feature("`verify ZONE`", _verify, is_bulk=True),
    _command(f"token create editor --role=edit --zone={DOMAIN}"),
    _command("backup backup.json", is_bulk=True, is_required=True),
    _command("restore backup.json", is_bulk=True),
    Feature("API: list everything", _list_all, is_bulk=True),
    Feature("API: create, edit and delete a RecordSet", _create_edit_delete),
    Feature("`key create`, twice", _create_keys, is_required=True),
    Feature("API: ten dynamic updates", _update_dynamically),
    Feature("API: a change through the PowerDNS API", lambda site: _use_powerdns_api(site, "PATCH")),
    Feature("API: the zone through the PowerDNS API", lambda site: _use_powerdns_api(site, "GET"), is_bulk=True),
    Feature("API: zone transfer", _transfer, is_bulk=True),
    _page("the first visit to the zone", _PAGE, is_bulk=True),
    _page("records", _PAGE),
    _page("zones", "/", is_bulk=True),
    _page("search", "/search?q=www", is_bulk=True),
    _form("add a record", f"{_PAGE}/record", name="typed", type="A", values="10.0.255.5", ttl="300"),
    _form("add a CNAME", f"{_PAGE}/record", name="link", type="CNAME", values=f"www.{DOMAIN}.", ttl="300"),
    _page("history", f"{_PAGE}/history"),
    _page("settings", f"{_PAGE}/settings"),
    _page("DNSSEC", f"{_PAGE}/dnssec"),
    _page("update keys", f"{_PAGE}/keys"),
    _page("export", f"{_PAGE}/export", is_bulk=True),
    _page("diagnostics", "/doctor", is_bulk=True),
    _page("trace", f"/trace?name=web.{DOMAIN}"),
    _page("traffic", "/traffic"),
    Feature("console: import", _import_in_console, is_bulk=True),
    Feature("API: publish Ingresses", lambda site: site.publish_ingresses(DOMAIN, site.size // 4), is_bulk=True),
    _command(f"dnssec enable {DOMAIN} {_WAIT}", is_bulk=True),
    _command(f"record add signed.{DOMAIN} A 10.0.255.6 {_WAIT}"),
    _command(f"dnssec status {DOMAIN}"),
    _command(f"zone create {NETWORK} --zone-class=bench --timeout=15m", is_bulk=True),
    _command(f"record add with-ptr.{DOMAIN} A 10.0.255.7 {_WAIT}"),
    _command(
        f"zone create {DOMAIN} --name=inside --server-group=inside --name-server=ns.inside.test --no-wait", is_bulk=True
    ),
    _command(f"zone include inside {DOMAIN} --yes --no-wait", is_bulk=True),
    _command(f"record add viewed.{DOMAIN} A 10.0.255.8 --zone=default/{DOMAIN} {_WAIT}"),
    _command(f"zone delete default/{DOMAIN} --with-records --force {_WAIT}", is_bulk=True),
)


def measure(records: int = 200, seed: int | None = None, titles: Sequence[str] = ("*",)) -> Iterator[Measurement]:
    """Run the features whose titles match any of the shell patterns. Without a seed, a new one is drawn."""
    seed = secrets.randbelow(1_000_000) if seed is None else seed
    print(f"  seed {seed}", flush=True)
    features = [each for each in FEATURES if each.is_required or any(fnmatch(each.title, glob) for glob in titles)]
    usual, large = (_run_all(features, size, seed) for size in (records, FACTOR * records))
    results = map(_compare, features, usual, large, strict=True)
    yield from sorted(results, key=lambda each: each.value, reverse=True)


def _run_all(features: Sequence[Feature], size: int, seed: int) -> list[Cost]:
    costs = []
    with open_site(size, seed, options=["--ingress-source-enabled"]) as site:
        site.log_in()
        _write_inputs(site)
        for feature in features:
            costs.append(site.measure(feature.action))
            print(f"  with {size:,}: {costs[-1].cpu_s:6.2f} s for {feature.title}", flush=True)
    return costs


def _compare(feature: Feature, usual: Cost, large: Cost) -> Measurement:
    columns = {
        "CPU, s": usual.cpu_s,
        f"at {FACTOR} times, s": large.cpu_s,
        "Peak memory, MB": usual.memory_mb,
        f"at {FACTOR} times, MB": large.memory_mb,
    }
    growth = large.cpu_s / usual.cpu_s / (FACTOR if feature.is_bulk else 1)
    return Measurement(feature.title, growth, "x", servers=columns)
