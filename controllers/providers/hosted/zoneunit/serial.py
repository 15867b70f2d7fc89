"""The choice of SOA serials. They wrap around, so they are compared as RFC 1982 specifies."""

from collections.abc import Callable
from datetime import datetime
from typing import Final

from controllers.providers.hosted.zoneunit.view import ManifestObject
from lib.zonemodel.hosted_zone import SOA, ServerState, ServerStatus
from lib.zonemodel.protocol.record import is_newer
from lib.zonemodel.snapshot import next_serial

SERIAL_MODULUS: Final = 2**32
MAX_INCREMENT: Final = 2**31 - 1
"""A serial that is further ahead of another counts as behind it (RFC 1982 section 3.1)."""
MAX_SERIAL_LEAD_S: Final = 3600
"""A serial that is further ahead of the clock has jumped. A smaller lead comes from a burst of changes."""
MAX_REPORTED_JUMP: Final = 2**22
"""How far reports can move a serial beyond what the clock explains. For a date-based serial, this is centuries."""


class SerialAllocator:
    """An allocator of SOA serials that keep increasing when a domain is recreated or moves to another Zone.

    Serials are based on Unix time, so each is remembered only until the clock passes it.
    """

    def __init__(self, wall_clock: Callable[[], datetime]) -> None:
        self._wall_clock = wall_clock
        self._newest: dict[str, int] = {}
        self._offsets_before_reports: dict[str, int] = {}

    def __len__(self) -> int:
        return len(self._newest)

    def next(self, domain: str, previous: int | None) -> int:
        """Return a serial greater than `previous` and than any already allocated for the domain."""
        now_s = self._now_s()
        serial = next_serial(previous, now_s)
        newest = self._newest.pop(domain, None)
        if newest is not None:
            serial = next_serial(newest, serial)
        self._prune(now_s)
        self._newest[domain] = serial
        return serial

    def apply_minimum(self, domain: str, serial: int, soa: SOA, published: SOA | None) -> int:
        """Return `serial`, or a higher one if it is below a `soa.min_serial` that the `published` SOA does not have."""
        minimum = soa.min_serial
        if minimum is None:
            return serial
        # A minimum applies only once, because serials wrap around and would eventually fall behind it again.
        if published is not None and published.min_serial == minimum:
            return serial
        if is_newer(minimum, serial):
            return self.next(domain, minimum - 1)
        return serial

    def offset(self, serial: int, previous_offset: int | None) -> int | None:
        """Return `spec.serialOffset`, which keeps Unix time plus the offset ahead of the serials that follow."""
        offset = _lead(serial, self._now_s())
        growth = _lead(offset, previous_offset or 0)
        # Offsets wrap around like serials, so a growth above MAX_INCREMENT is a decrease. The old offset then still
        # suffices, as it does after the small growth that a burst of edits causes.
        has_jumped = MAX_SERIAL_LEAD_S < growth <= MAX_INCREMENT
        return offset if has_jumped else previous_offset

    def discarded_serial(self, manifest: ManifestObject, *, is_unverified: bool) -> int | None:
        """Return the highest serial that a restore may have discarded, or None if `spec.serial` can stay.

        `is_unverified` means that this manager has neither written nor verified the manifest.
        """
        spec = manifest.spec
        if spec.serial is None or spec.domain_name is None:
            return None
        # Name servers reject an older serial and report theirs.
        reported = [report.serial for report in manifest.servers if _serves_other_version(report, manifest)]
        used = [
            serial
            for serial in reported
            if self._accept_report(spec.domain_name, serial, spec.serial, spec.serial_offset or 0)
        ]
        # If they lost their caches too, a restore looks like a restart, and only secondaries know the later serials.
        # Assume that the zone has changed once a second.
        has_secondaries = spec.transfer is not None and bool(spec.transfer.allow)
        if is_unverified and has_secondaries:
            used += [spec.serial, self._now_s() + (spec.serial_offset or 0)]
        return _furthest_ahead(used, spec.serial)

    def _accept_report(self, domain: str, serial: int, published: int, offset: int) -> bool:
        """Return whether a serial that a name server reports is plausible. A stolen credential can forge reports."""
        now_s = self._now_s()
        expected = now_s + offset + MAX_SERIAL_LEAD_S - 1
        is_explained_by_clock = is_newer(expected, published) and _lead(serial, published) <= _lead(expected, published)
        if is_explained_by_clock:
            return True
        # An accepted jump raises the offset. Measuring from the earlier one keeps repeated reports from adding up.
        original_offset = self._offsets_before_reports.setdefault(domain, offset)
        return _lead(serial, now_s + original_offset) <= MAX_REPORTED_JUMP

    def _now_s(self) -> int:
        return int(self._wall_clock().timestamp())

    def _prune(self, now_s: int) -> None:
        """Drop the oldest entries until reaching one that is still ahead of the clock."""
        while self._newest:
            domain, serial = next(iter(self._newest.items()))
            clock_has_passed = is_newer(now_s, serial)
            if not clock_has_passed:
                return
            del self._newest[domain]


def supersedes(manifest: ManifestObject | None, replaced: ManifestObject) -> bool:
    """Return whether name servers can switch from `replaced` to `manifest` without a decrease of the serial."""
    if manifest is None or manifest.spec.serial is None:
        return False
    if manifest.spec.secondary is not None:  # Its primary chooses the serial.
        return True
    return replaced.spec.serial is None or is_newer(manifest.spec.serial, replaced.spec.serial)


def _lead(serial: int, other: int) -> int:
    """Return the number of increments from `other` to `serial`."""
    return (serial - other) % SERIAL_MODULUS


def _furthest_ahead(serials: list[int], base: int) -> int | None:
    """Return the serial with the greatest lead over `base`, or None if the zone can continue after none of them."""
    leads = [_lead(serial, base) for serial in serials]
    # The next serial is one higher, and must still count as ahead of `base`.
    usable = [lead for lead in leads if lead < MAX_INCREMENT]
    if not usable:
        return None
    return (base + max(usable)) % SERIAL_MODULUS


def _serves_other_version(report: ServerStatus, manifest: ManifestObject) -> bool:
    """Return whether a name server has rejected this manifest and serves another version of the zone instead."""
    has_rejected = report.state is ServerState.REJECTED and report.observed_generation == manifest.meta.generation
    if not has_rejected or not report.digest:
        return False
    return (report.serial, report.digest) != (manifest.spec.serial, manifest.spec.digest)
