"""Finding records that were made at the provider, where a directory declares a new record set.

The provider would refuse such a RecordSet after the merge. The job for a pull request has no credentials to list the
zone, so this asks the zone's name servers.
"""

import asyncio
from collections.abc import Container, Sequence
from dataclasses import dataclass, field
from typing import Final

from controllers.api.traits import traits_of
from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind, Question
from dns_api.operations.diagnose.comparison import desired_record_set, strip_final_dots
from dns_api.operations.diagnose.zone_servers import DiagnosticClient, ServerFinder
from dns_api.operations.output.progress import ProgressCallback
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from lib.base import system
from lib.base.ratelimit import map_concurrently
from lib.zonemodel.records import RecordType

_BESIDE_CNAME: Final = (RecordType.A, RecordType.AAAA, RecordType.TXT, RecordType.MX)
_MAX_SERVERS: Final = 4
_CONCURRENT_NAMES: Final = 32


@dataclass(slots=True)
class Findings:
    """`taken` has each new record with what the provider has in its place. `cause` says why others are `unchecked`."""

    taken: list[tuple[Record, str]] = field(default_factory=list)
    unchecked: list[Record] = field(default_factory=list)
    cause: str = "the zone's name servers do not answer"


async def find_provider_records(
    reader: Reader, zone: StoredZone, stored: Sequence[Record], new: Sequence[Record], on_progress: ProgressCallback
) -> Findings:
    """Ask a zone's name servers about the `new` records. `stored` are the zone's RecordSets. Raises KubeError."""
    managed = {(each.fqdn, each.type) for each in stored if not each.is_unpublished}
    new = [each for each in new if not each.disabled and not each.is_fallback and (each.fqdn, each.type) not in managed]
    new = [each for each in new if (each.adoption or {}).get("match") != "Any"]
    traits = traits_of(zone.spec.provider.name)
    starts_empty = zone.is_readable and not zone.meta.uid and traits.creates_zones and not zone.spec.adoption
    if not new or traits.has_only_declared_records or traits.is_written_by_hand or starts_empty:
        return Findings()
    if not zone.status.name_servers:
        return Findings(unchecked=list(new), cause="the zone's name servers are not known")

    client = DiagnosticClient(on_progress, is_confined=False)
    servers = await ServerFinder(reader, "", [zone], stored, client).find(zone, prefer_direct=True)
    apex = Question(zone.domain, RecordType.NS.code)
    answers = await asyncio.gather(*(client.ask(each, apex, zone.domain) for each in servers.targets))
    working = [server for server, answer in zip(servers.targets, answers, strict=True) if answer.outcome.is_answer]
    if not working:
        return Findings(unchecked=list(new))
    prober, findings = _Prober(client, zone, working[:_MAX_SERVERS], managed), Findings()
    for record, found in zip(new, await map_concurrently(prober.find_rival, new, _CONCURRENT_NAMES), strict=True):
        if found is None:
            findings.unchecked.append(record)
        elif found:
            findings.taken.append((record, found))
    return findings


class _Prober:
    def __init__(
        self,
        client: DiagnosticClient,
        zone: StoredZone,
        servers: Sequence[Address],
        managed: Container[tuple[str, RecordType]],
    ) -> None:
        self._client, self._zone, self._servers, self._managed = client, zone, servers, managed
        self._label, self._asked = f"dns-api-{system.token_hex(4)}", 0

    async def _ask(self, name: str, kind: RecordType) -> Answer:
        self._asked += 1  # Each server has a rate limit, so the questions go to all in turn.
        server = self._servers[self._asked % len(self._servers)]
        return await self._client.ask(server, Question(name, kind.code), self._zone.domain)

    async def find_rival(self, record: Record) -> str | None:
        """Describe what the provider has in the place of a new record. Return None if its servers do not tell."""
        flattens = traits_of(record.provider_name).flattens_cnames or record.fqdn == self._zone.domain
        others = _BESIDE_CNAME[: 2 if flattens else None] if record.type is RecordType.CNAME else ()
        for kind in (record.type, *others):
            answer = await self._ask(record.fqdn, kind)
            if not answer.outcome.is_answer:
                return None
            if answer.outcome is AnswerKind.NO_NAME:
                break
            found = self._read(record, kind, answer)
            if found and not await self._is_from_wildcard(record, kind, answer):
                return found
        return ""

    def _read(self, record: Record, kind: RecordType, answer: Answer) -> str:
        """Describe the records in an answer, unless a RecordSet explains them or `record` may adopt them."""
        if answer.outcome is AnswerKind.ALIAS:
            kind, values = RecordType.CNAME, frozenset(answer.chain[:1])
        elif answer.outcome is AnswerKind.DATA or (kind is RecordType.NS and answer.cut == record.fqdn):
            values = answer.values
        else:
            return ""
        # An alias or a flattened CNAME answers for both address types.
        explaining = (kind, RecordType.CNAME) if kind in _BESIDE_CNAME[:2] else (kind,)
        if any((record.fqdn, each) in self._managed for each in explaining):
            return ""
        if record.adoption and kind is record.type:
            declared = desired_record_set(record.parsed, self._zone).values
            if record.alias or record.is_proxied or strip_final_dots(kind, values) <= strip_final_dots(kind, declared):
                return ""
        return f"{kind} {', '.join(sorted(values))}"

    async def _is_from_wildcard(self, record: Record, kind: RecordType, answer: Answer) -> bool:
        """A wildcard gives the same answer for a name beside this one. For `*.a`, that is a name beside `a`."""
        name = record.fqdn.removeprefix("*.")
        if name == self._zone.domain:
            return False
        other = await self._ask(f"{self._label}.{name.partition('.')[2]}", kind)
        if (other.outcome, other.chain[:1]) != (answer.outcome, answer.chain[:1]):
            return False
        return other.values == answer.values or answer.outcome is AnswerKind.ALIAS
