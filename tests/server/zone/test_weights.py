"""Weighted answers in each engine, from snapshots that the manager's signer produces."""

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import dns.dnssec
import dns.message
import dns.name
import dns.rdatatype
import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.hosted.dnssec.signer import ZoneSigner
from controllers.providers.hosted.zoneunit.snapshot import SnapshotEntries, build_desired
from lib.kube.objects import ObjectKey
from server.answer.matcher import Matcher
from server.sources.hosted.content import PageLines, SnapshotContent, SnapshotHeader
from server.sources.hosted.store import SnapshotStore
from server.zone.catalog import Catalog
from server.zone.validation import InvalidZoneError
from tests.controllers.providers.hosted.dnssec.signing import DOMAIN, HEADER, NOW, ORIGIN, new_signer
from tests.support.requirements import require_native

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.

BLUE, GREEN, RED = "192.0.2.1", "192.0.2.2", "192.0.2.3"


def weighted(name: str, weights: dict[str, int]) -> dict[str, Any]:
    """Return the fields of an item. The keys of `weights` are the members' values, separated by spaces."""
    members = [{"id": str(index), "values": key.split(), "weight": weights[key]} for index, key in enumerate(weights)]
    values = list(dict.fromkeys(" ".join(weights).split()))
    body = {"type": "A", "a": {"addresses": values}}
    if not values[0][0].isdigit():
        body = {"type": "CNAME", "cname": {"target": values[0]}}
    return {"name": name, **body, "options": {"routing": {"weighted": members}}}


def to_entries(*items: dict[str, Any]) -> SnapshotEntries:
    common = {"recordSetNamespace": "team", "recordSetName": "any", "observedGeneration": 1, "ttl": 60}
    desired = [build_desired(UnitRecordSet.model_validate(common | each), DOMAIN) for each in items]
    assert [each.error for each in desired] == [""] * len(items)
    return {each.record_key: each.entry for each in desired if each.entry is not None}


class Server:
    def __init__(self, catalog: Catalog, answer: Callable[[bytes], object]) -> None:
        self.store = SnapshotStore(catalog, lambda _: False)
        self._answer = answer
        self._serial = 0

    async def load(self, entries: SnapshotEntries) -> None:
        self._serial += 1
        header = SnapshotHeader(DOMAIN, self._serial, HEADER.soa, HEADER.name_servers, HEADER.transfer)
        page = PageLines.from_lines(sorted(entry.json for entry in entries.values()))
        await self.store.replace(ObjectKey("team", "zone"), SnapshotContent(header, page.digest, {page.digest: page}))

    def replies(
        self, name: str, kind: str, count: int, *, dnssec: bool = False
    ) -> list[tuple[dns.message.Message, int]]:
        """Send the same packet `count` times, and return the distinct replies with their numbers."""
        packet = dns.message.make_query(f"{name}.{DOMAIN}".lstrip("."), kind, want_dnssec=dnssec, id=0).to_wire()
        replies: Counter[Any] = Counter(self._answer(packet) for _ in range(count))
        return [(dns.message.from_wire(wire), number) for wire, number in replies.items()]

    def shares(self, name: str, kind: str = "A", count: int = 4000) -> dict[str, float]:
        """Return the share of each answer's last RRset. Five points are more than six standard deviations."""
        shares: Counter[str] = Counter()
        for reply, number in self.replies(name, kind, count):
            shares[" ".join(sorted(map(str, reply.answer[-1])))] += number
        return {answer: number / count for answer, number in shares.items()}


@pytest.fixture(params=["python", "native"])
def server(request: pytest.FixtureRequest) -> Server:
    if request.param != "native":
        catalog = Catalog()
        matcher = Matcher(catalog)
        return Server(catalog, lambda packet: matcher.answer(packet, "127.0.0.1"))
    require_native()
    from server.plane.catalog import NativeCatalog

    native = NativeCatalog(1232, 0)
    return Server(native, lambda packet: native.native.answer(packet, "127.0.0.1", False))


@pytest.mark.slow
@pytest.mark.pure_python
async def test_answers_follow_the_weights_through_edits(server: Server) -> None:
    other = {"name": "other", "type": "TXT", "txt": {"values": ['"variants":']}}
    www = weighted("www", {BLUE: 4, f"{GREEN} {RED}": 1})
    for entries in (to_entries(www), to_entries(www, other)):
        await server.load(entries)
        assert server.shares("www") == pytest.approx({BLUE: 0.8, f"{GREEN} {RED}": 0.2}, abs=0.05)
    assert server.shares("www", "ANY", 20) == {f"{BLUE} {GREEN} {RED}": 1}

    await server.load(to_entries(weighted("www", {BLUE: 1, GREEN: 1, RED: 0})))
    assert server.shares("www") == pytest.approx({BLUE: 0.5, GREEN: 0.5}, abs=0.05)
    assert server.shares("www", "ANY", 1) == {f"{BLUE} {GREEN}": 1}

    await server.load(to_entries(weighted("www", {BLUE: 0, GREEN: 1})))
    assert server.shares("www", count=50) == {GREEN: 1}
    await server.load(to_entries(weighted("www", {BLUE: 0, GREEN: 0})))
    assert server.shares("www", count=100).keys() == {BLUE, GREEN}


@pytest.mark.slow
@pytest.mark.pure_python
async def test_each_step_of_a_chain_chooses_independently(server: Server) -> None:
    plain = {"name": "plain", "type": "A", "a": {"addresses": [RED]}}
    alias = weighted("*.apps", {f"pool.{DOMAIN}": 1, f"plain.{DOMAIN}": 1})
    await server.load(to_entries(alias, weighted("pool", {BLUE: 1, GREEN: 1}), plain))
    assert server.shares("a.apps") == pytest.approx({BLUE: 0.25, GREEN: 0.25, RED: 0.5}, abs=0.05)
    assert server.shares("b.apps", "CNAME", 100).keys() == {f"pool.{DOMAIN}.", f"plain.{DOMAIN}."}


@pytest.mark.parametrize("algorithm", ["ECDSAP256SHA256", "ED25519"])
async def test_every_variant_validates_after_edits_and_renewal(server: Server, algorithm: str) -> None:
    signer = new_signer(algorithm=algorithm)
    alias = weighted("*.apps", {f"www.{DOMAIN}": 1, "elsewhere.test": 1})
    first = to_entries(alias, weighted("www", {BLUE: 1, f"{GREEN} {RED}": 1}))
    regrouped = to_entries(alias, weighted("www", {RED: 1, f"{BLUE} {GREEN}": 1}))  # The whole RRset is the same.
    for entries, now_s in ((first, NOW), (regrouped, NOW + 1), (regrouped, NOW + 40 * 86400)):
        signed = signer.update(entries, now_s)
        assert ZoneSigner(HEADER, signer.config, signer.rrsets()).update(entries, now_s) == signed
        await server.load(signed)
        keys: dict[dns.name.Name, Any] = {ORIGIN: server.replies("", "DNSKEY", 1)[0][0].answer[0]}
        replies = server.replies("a.apps", "A", 200, dnssec=True)
        assert len(replies) == 3
        for reply, _ in replies:
            assert reply.authority[0].rdtype == dns.rdatatype.NSEC
            for rrset, signatures in zip(reply.answer[::2], reply.answer[1::2], strict=True):
                assert len(signatures) == 1
                dns.dnssec.validate(rrset, signatures, keys, now=now_s)


async def test_an_invalid_variant_rejects_the_snapshot(server: Server) -> None:
    ((key, entry),) = to_entries(weighted("www", {"a.test": 1, "b.test": 1})).items()
    with pytest.raises(InvalidZoneError, match="one CNAME target"):
        await server.load({key: replace(entry, json=entry.json.replace(b'["b.test"]', b'["b.test","c.test"]'))})
