"""An import deletes only what it knows that the source no longer has."""

import json
import os
import random
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path
from typing import Final

import pytest
import yaml

from dns_api.operations.imports.formats.sources import read_piped_zones
from dns_api.operations.imports.pruning import PrunedShare
from lib.base import system
from tests.dns_api.cli.command import Cli, Result
from tests.dns_api.operations.imports import source_texts as texts
from tests.dns_api.operations.imports.source_texts import FORMATS, Hosts
from tests.effort import effort, vary_seed
from tests.product.run import SharedProducts
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

HOSTS: Final[Hosts] = {f"h{number}": [f"192.0.2.{number}", f"198.51.100.{number}"] for number in range(10, 22)}
JOB: Final = ("--prune", "--strict")
UNREADABLE_ADDRESS: Final = "192.0.2,2"


def first(count: int) -> Hosts:
    return dict(list(HOSTS.items())[:count])


@dataclass(frozen=True)
class Zone:
    """A hosted zone that starts with HOSTS, and a job without a terminal that imports into it."""

    cli: Cli
    domain: str
    folder: Path

    def run(self, source: object, *flags: str, stdin: str = "") -> Result:
        return self.cli.run("zone", "import", str(source), f"--origin={self.domain}", "--apply", *flags, stdin=stdin)

    def from_file(self, text: str, *flags: str, name: str = "db.zone", answer: str = "") -> Result:
        (self.folder / name).write_text(text)
        return self.run(self.folder / name, *flags, stdin=answer)

    def from_stdin(self, text: str, *flags: str, name: str = "") -> Result:
        return self.run("-", *flags, stdin=text)

    def from_device(self, text: str, *flags: str, name: str = "") -> Result:
        return self.run("/dev/stdin", *flags, stdin=text)

    def from_pipe(self, text: str, *flags: str, name: str = "") -> Result:
        """Pass the text as the shell's `<(COMMAND)` does."""
        reading, writing = os.pipe()
        with open(reading, "rb"):
            with open(writing, "w") as pipe:
                pipe.write(text)
            return self.run(f"/dev/fd/{reading}", *flags)

    @property
    def ways(self) -> list[Callable[..., Result]]:
        return [self.from_file, self.from_stdin, self.from_device, self.from_pipe]

    def text(self, hosts: Hosts = HOSTS) -> str:
        return texts.zone_file(self.domain, hosts)

    def hosts(self) -> Hosts:
        specs = [each["spec"] for each in json.loads(self.cli.ok("get", "recordsets", "-o", "json"))["items"]]
        return {each["name"]: each.get("a", {}).get("addresses", []) for each in specs}

    def reset(self) -> None:
        result = self.from_file(self.text(), "--prune", "--max-prune=100")
        assert result.code == 0, result.output


@pytest.fixture
def zone(shared_products: SharedProducts, tmp_path: Path) -> Zone:
    name = f"prune-{system.token_hex(4)}"
    cli = Cli({"KUBECONFIG": str(shared_products.get("pruning").kubeconfig)})
    cli.ok("apply", "-f", "-", stdin=json.dumps(new_namespace(name)))
    found = Zone(cli.in_namespace(name), f"{name}.test", tmp_path)
    found.reset()
    return found


@pytest.mark.parametrize("name", FORMATS)
def test_every_format_is_a_whole_zone_through_a_pipe(zone: Zone, name: str) -> None:
    for count, send in zip((12, 11, 10, 9), reversed(zone.ways), strict=True):
        result = send(FORMATS[name](zone.domain, first(count)), *JOB, name=name)
        assert (result.code, zone.hosts()) == (0, first(count)), result.output


def damage(text: str, rng: random.Random) -> Iterator[tuple[str, bool]]:
    """Yield damaged forms of a source, and whether each has a line that nothing can read."""
    lines, position = text.splitlines(keepends=True), rng.randrange(len(text))
    start = rng.randrange(len(lines))
    yield rng.choice(["", "\n", "---\n", "{}", "[]", "null\n", "error: access denied\n"]), True
    yield text[:position], False
    yield "".join(lines[:start]), False
    yield "".join(lines[start:]), False
    yield "".join(lines[:start] + lines[start + rng.randint(1, len(lines) // 2) :]), False
    yield text[:position] + rng.choice('\0 ,.:;"#{(-\n') + text[position + 1 :], False
    # The last host is missing too, so that pruning has something to delete.
    address = rng.choice([each for values in first(11).values() for each in values])
    yield text.replace(address, UNREADABLE_ADDRESS).replace("h21", "renamed"), True


@pytest.mark.parametrize("name", FORMATS)
def test_damaged_source_deletes_no_more_than_the_stated_share(zone: Zone, name: str) -> None:
    rng = random.Random(f"{vary_seed(1)} {name}")
    for _ in range(effort(3, full=40)):
        for text, is_unreadable in damage(FORMATS[name](zone.domain, HOSTS), rng):
            limit = rng.choice([None, None, 0, 10, 60])
            flags = [*JOB, *rng.choice([[], ["--yes"]]), *([] if limit is None else [f"--max-prune={limit}"])]
            result = rng.choice(zone.ways)(text, *flags, name=name)
            after, context = zone.hosts(), f"{flags}\n{text}\n{result.output}"
            assert 100 * len(HOSTS.keys() - after.keys()) <= (30 if limit is None else limit) * len(HOSTS), context
            if is_unreadable or re.search("^(skipped|error):", result.stderr, re.MULTILINE):
                assert (result.code != 0, after) == (True, HOSTS), context
            if after != HOSTS:
                zone.reset()


def list_partial_sources(domain: str) -> Iterator[tuple[str, str, str]]:
    """Yield the file name and text of sources that lack one host, and a part of the reason not to prune from them."""
    hosts = first(11)
    whole, transfer = texts.zone_file(domain, hosts), texts.dig_output(domain, hosts)
    broken_off = "".join(transfer.splitlines(keepends=True)[:-2])
    yield "a.json", json.dumps({"ResourceRecordSets": texts.route53_sets(domain, hosts)[2:]}), "without the SOA"
    yield "a.json", json.dumps(texts.google_sets(domain, hosts)[2:]), "without the SOA"
    yield (
        "a.json",
        json.dumps({"ResourceRecordSets": texts.route53_sets(domain, hosts), "IsTruncated": True}),
        "incomplete",
    )
    yield "a.json", json.dumps([{"name": "www", "type": "A", "ttl": 600, "data": "192.0.2.1"}]), "format is unknown"
    yield "a.json", texts.dnscontrol_output(domain, hosts, unmanaged=[{"label_pattern": "h21"}]), "IGNORE"
    yield "a.json", texts.dnscontrol_output(domain, hosts, keepunknown=True), "NO_PURGE"
    yield "a.json", texts.dnscontrol_output(domain, {}, nameservers=[{"name": "ns.example.net"}]), "no records"
    yield "a.yaml", "", "is empty"
    yield "a.yaml", "{}", "no records"
    yield "a.yaml", "message: Forbidden\n", "no DNS records"
    octodns = yaml.safe_dump(texts.octodns_zone(hosts))
    yield "a.yaml", octodns + "x: {type: A, value: 192.0.2.1, octodns: {ignored: true}}\n", "octoDNS ignores x A"
    yield "a.yaml", octodns + "h10: {type: TXT, value: text}\n", "'h10' is repeated"
    yield "a.yaml", octodns + "h21: {value: 192.0.2.21}\n", "unreadable"
    yield "a.txt", broken_off, "closing SOA"
    yield "a.txt", broken_off + ";; communications error to 192.0.2.53#53: end of file\n", "transfer is incomplete"
    yield "a.zone", whole + "h21. A 192.0.2.21\n", "outside the zone"
    yield "a.zone", whole + "h21\\032 A 192.0.2.21\n", "unreadable"
    yield "a.zone", whole + f"other A {UNREADABLE_ADDRESS}\n", "unreadable"


def test_source_that_is_not_the_whole_zone_prunes_and_writes_nothing(zone: Zone) -> None:
    for name, text, reason in list_partial_sources(zone.domain):
        result = zone.from_file(text.replace("192.0.2.10", "192.0.2.99"), "--prune", "--max-prune=100", name=name)
        assert (result.code, reason in result.stderr, zone.hosts()) == (1, True, HOSTS), result.output


@pytest.mark.parametrize("owner", ["h21.", "h21.{domain}"], ids=["stray-dot", "lost-dot"])
def test_value_with_a_misplaced_dot_in_its_name_stays(zone: Zone, owner: str) -> None:
    kept, misplaced = HOSTS["h21"]
    line = f"{owner.format(domain=zone.domain)} A {misplaced}\n"
    result = zone.from_file(zone.text({**HOSTS, "h21": [kept]}) + line)
    assert (result.code, "skipped: h21 A" in result.stderr, zone.hosts()["h21"]) == (3, True, HOSTS["h21"])


def test_octodns_zone_is_whole_only_with_all_of_its_files(zone: Zone) -> None:
    parts = zone.folder / f"{zone.domain}."
    parts.mkdir()
    (parts / "a.yaml").write_text(yaml.safe_dump(texts.octodns_zone(first(11))))
    (parts / "h21.yaml").write_text("")
    for path, reason in ((parts, "h21.yaml is empty"), (parts / "a.yaml", "only one part")):
        result = zone.run(path, "--prune")
        assert (result.code, reason in result.stderr, zone.hosts()) == (1, True, HOSTS), result.output


@pytest.mark.parametrize("name", FORMATS)
def test_line_ends_and_encoding_do_not_hide_the_format(name: str) -> None:
    text = FORMATS[name]("z.test", HOSTS)
    expected = read_piped_zones(BytesIO(text.encode()), "z.test")
    assert [each.gap for each in expected.zones] == [""]
    for newline, encoding in (("\r\n", "utf-8-sig"), ("\r\n", "utf-16"), ("\r", "utf-8")):
        assert read_piped_zones(BytesIO(text.replace("\n", newline).encode(encoding)), "z.test") == expected


def test_infinite_ttl_is_unreadable() -> None:
    text = FORMATS["gcloud.json"]("z.test", HOSTS).replace('"ttl": 60', '"ttl": Infinity', 1)
    assert [each.reason for each in read_piped_zones(BytesIO(text.encode())).zones[0].skipped] == ["unreadable record"]


def test_signed_transfer_is_a_whole_zone(zone: Zone) -> None:
    signature = "key.\t0\tANY\tTSIG\thmac-sha256. 1700000000 300 32 AAAA 1 NOERROR 0\n"
    result = zone.from_file(texts.dig_output(zone.domain, first(11)) + signature, *JOB)
    assert (result.code, zone.hosts()) == (0, first(11)), result.output


@pytest.mark.parametrize(
    "line", [f"h10 A {UNREADABLE_ADDRESS}", "h10 AA 198.51.100.10", "h10 198.51.100.10", "h..10 A 198.51.100.10"]
)
def test_record_set_with_an_unreadable_line_stays_as_it_is(zone: Zone, line: str) -> None:
    result = zone.from_file(zone.text({**HOSTS, "new": ["192.0.2.1"]}).replace("h10 A 198.51.100.10", line))
    assert (result.code, zone.hosts()) == (3, {**HOSTS, "new": ["192.0.2.1"]}), result.output
    assert "skipped: h10 A" in result.stderr


def test_record_stays_if_its_replacement_is_skipped(zone: Zone) -> None:
    zone_data = texts.octodns_zone(first(11)) | {"h21": {"type": "URLFWD", "ttl": 60, "value": "x"}}
    result = zone.from_file(yaml.safe_dump(zone_data), "--prune", name="a.yaml")
    assert (result.code, zone.hosts()) == (3, HOSTS), result.output


def test_owner_that_ends_with_an_at_sign_is_relative(zone: Zone) -> None:
    for owner in ("_sip._tls", "_sip._tls.@"):
        result = zone.from_file(f"{zone.text()}{owner} SRV 100 1 443 sip.example.net.\n", *JOB)
        assert (result.code, zone.hosts()) == (0, {**HOSTS, "_sip._tls": []}), result.output


@pytest.mark.parametrize(
    "line",
    [
        "h21.{} A 192.0.2.21",
        "{} TXT text",
        "$ORIGIN {}\nwww A 192.0.2.1",
        "www CNAME h10.{}",
        "@ MX 10 {}",
        "@ NS ns2.example.net",
        "@ HTTPS 1 cdn.example.net",
        "_a._tcp SRV 1 1 1 h10.{}",
        "www ALIAS lb.example.net",
        "ns.example.net A 192.0.2.53",
    ],
)
def test_strict_import_stops_at_a_lost_dot(zone: Zone, line: str) -> None:
    result = zone.from_file(zone.text(first(11)) + line.format(zone.domain), *JOB)
    assert (result.code, "trailing dot" in result.stderr, zone.hosts()) == (3, True, HOSTS), result.output


def test_name_that_has_lost_its_dot_is_not_pruned(zone: Zone) -> None:
    zone.from_file(f"{zone.text(first(11))}h21.{zone.domain} A 192.0.2.21\n", "--prune")
    assert zone.hosts()["h21"] == HOSTS["h21"]


def test_large_deletion_needs_an_answer_or_a_limit(zone: Zone) -> None:
    text = zone.text(first(8))
    for flags in ([], ["--yes"], ["--dry-run"], ["--max-prune=33"]):
        refused = zone.from_file(text, *JOB, *flags)
        assert (refused.code, zone.hosts()) == (1, HOSTS), refused.output
        assert "4 of 12 record sets" in refused.stderr
    (advice,) = re.findall(r"with (--max-prune \d+)", refused.stderr)
    assert (zone.from_file(text, *JOB, *advice.split()).code, zone.hosts()) == (0, first(8))
    assert (zone.from_file(zone.text({}), *JOB, answer="n\n").code, zone.hosts()) == (1, first(8))
    assert (zone.from_file(zone.text({}), *JOB, answer="y\n").code, zone.hosts()) == (0, {})


@pytest.mark.parametrize("flags", ["--max-prune=50", "--prune --max-prune=101", "--prune --max-prune=0.5"])
def test_invalid_limit_is_a_usage_error(zone: Zone, flags: str) -> None:
    assert zone.from_file(zone.text(), *flags.split()).code == 2


@pytest.mark.parametrize(
    ("deleted", "total", "limit", "exceeds"),
    [
        (0, 0, None, False),
        (1, 1, None, True),
        (8, 9, None, False),
        (3, 10, None, False),
        (4, 10, None, True),
        (1, 9, 10, True),
        (1, 1000, 0, True),
        (5, 5, 100, False),
    ],
)
def test_share_that_needs_consent(deleted: int, total: int, limit: int | None, exceeds: bool) -> None:
    assert PrunedShare(deleted, total).exceeds(limit) == exceeds
