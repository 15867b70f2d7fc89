"""What dnsweaver writes to a zone, built from its format and without the `ownership` package."""

import base64
import gzip
import hashlib
import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from tests.conformance.drivers import TTL, CloudflareDriver, Route53Driver
from tests.conformance.existing_zones import ExistingZoneDriver, Rfc2136Driver
from tests.conformance.scenario import Scenario
from tests.controllers.providers.route53.harness import api_record_set

INSTANCE: Final = "weaver"


def marker(rdtype: str, target: str, preference: int | None = None) -> str:
    mx = "" if preference is None else f"record-mx-preference={preference},"
    member = f"record-target={_encode(target.encode())},record-type={rdtype},record-version=2"
    return f"heritage=dnsweaver,instance={INSTANCE},{mx}{member}"


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _decode(value: str) -> bytes:
    return base64.urlsafe_b64decode(value.partition(":")[2] + "==")


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def _quote(value: str) -> str:
    return " ".join(f'"{value[start : start + 255]}"' for start in range(0, len(value), 255))


@dataclass
class Dnsweaver:
    """One instance, which stores its claims as markers or, if it `is_compact`, in a snapshot."""

    case: Scenario
    is_compact: bool = False
    _written: list[tuple[str, str]] = field(default_factory=list)
    _manifests: list[str] = field(default_factory=list)

    def claim(self, *claims: tuple[str, str]) -> None:
        """Replace all claims. Each is a relative name and a marker."""
        entries = sorted((f"_dnsweaver.{self.case.fqdn(name)}", value) for name, value in claims)
        texts = self._build_snapshot(entries) if self.is_compact else entries
        for name, value in texts:
            self._set_texts(name, [*self.texts(name), value])
        for name, value in self._written:
            self._set_texts(name, [each for each in self.texts(name) if each != value])
        self._written = texts

    def read_snapshot(self) -> set[str]:
        """Return the markers on the pages that dnsweaver reads."""
        prefix = f"_dw-p.{_digest(INSTANCE)[:16]}."
        names = {name for name, *_ in self._records() if name.startswith(prefix)}
        pages = (json.loads(gzip.decompress(_decode(value))) for name in names for value in self.texts(name))
        return {entry["value"] for page in pages for entry in page}

    def texts(self, name: str) -> list[str]:
        found = (text for *key, _, text in self._records() if key == [name, "TXT"])
        return [text.replace('" "', "").strip('"') for text in found]

    def _records(self) -> set[Any]:
        driver: Any = self.case.driver
        return dict(driver.zones())[self.case.domain]

    def _build_snapshot(self, entries: Sequence[tuple[str, str]]) -> list[tuple[str, str]]:
        content = json.dumps([{"name": name, "value": value} for name, value in entries])
        pages = [f"dnsweaver-page=v1:{_encode(gzip.compress(content.encode()))}"] if entries else []
        manifest = {
            "entries": len(entries),
            "owner": INSTANCE,
            "pages": list(map(_digest, pages)),
            "previous": _digest(self._manifests[-1]) if self._manifests else "",
            "revision": len(self._manifests) + 1,
            "version": 1,
        }
        self._manifests.append(f"dnsweaver-state=v1:{_encode(json.dumps(manifest).encode())}")
        owner = _digest(INSTANCE)[:16]
        label = "_dnsweaver-state" if isinstance(self.case.driver, Rfc2136Driver) else f"_dnsweaver-state.{owner}"
        texts = [(f"_dw-p.{owner}.{_digest(page)[:32]}", page) for page in pages]
        return [(self.case.fqdn(name), value) for name, value in (*texts, (label, self._manifests[-1]))]

    def _set_texts(self, name: str, values: Sequence[str]) -> None:
        driver, domain, quoted = self.case.driver, self.case.domain, list(map(_quote, values))
        if isinstance(driver, ExistingZoneDriver):
            driver.backend.set_records(domain, name, "TXT", TTL, *quoted)
        elif isinstance(driver, Route53Driver):
            record_set = api_record_set(name, "TXT", *(quoted or map(_quote, self.texts(name))), ttl=TTL)
            with driver._aws.lock:
                driver._zone(domain).apply([("UPSERT" if values else "DELETE", record_set)])
        else:
            assert isinstance(driver, CloudflareDriver)
            zone_id = driver._zone_id(domain)
            records = driver._state.records[zone_id]
            for record_id in [key for key, each in records.items() if (each["name"], each["type"]) == (name, "TXT")]:
                del records[record_id]
            for text in quoted:
                driver._state.add_record(zone_id, type="TXT", name=name, content=text, ttl=TTL)

    def add_address(self, name: str, address: str) -> None:
        """Add one value, as dnsweaver does to a record set that exists."""
        driver, fqdn = self.case.driver, self.case.fqdn(name)
        if isinstance(driver, CloudflareDriver):
            driver._state.add_record(driver._zone_id(self.case.domain), type="A", name=fqdn, content=address, ttl=TTL)
        else:
            self.case.set_addresses(name, *(text for *key, _, text in self._records() if key == [fqdn, "A"]), address)
