"""Prometheus gauges that have one series for each Zone or RecordSet, even while the Zone is moving.

A moving Zone is published at two places, and each place is reconciled separately. If both set the same series directly,
each would overwrite or remove the value of the other.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from prometheus_client import Gauge

from controllers.api.move import zone_of_place
from controllers.runtime import metrics
from lib.kube.objects import ObjectKey


class PlaceGauge:
    """A gauge that stores a value for each place of a Zone, and exports the worst of these values.

    `worst` selects that value, such as `max` for an error flag. A series is labeled with the `subject` passed to the
    methods, such as a RecordSet's key, or else with the Zone's key.
    """

    def __init__(self, gauge: Gauge, worst: Callable[[Iterable[float]], float] = max) -> None:
        self._gauge = gauge
        self._worst = worst
        self._readers: dict[ObjectKey, dict[ObjectKey, Callable[[], float]]] = {}

    def set(self, place: ObjectKey, value: float, subject: ObjectKey | None = None) -> None:
        self.set_function(place, lambda: value, subject)

    def set_or_remove(self, place: ObjectKey, value: float) -> None:
        """Set a value, or remove it if it is zero, so that healthy Zones have no series."""
        if value:
            self.set(place, value)
        else:
            self.remove(place)

    def set_function(self, place: ObjectKey, read: Callable[[], float], subject: ObjectKey | None = None) -> None:
        subject = subject or zone_of_place(place)
        self._readers.setdefault(subject, {})[place] = read
        self._export(subject)

    def remove(self, place: ObjectKey, subject: ObjectKey | None = None) -> None:
        subject = subject or zone_of_place(place)
        if self._readers.get(subject, {}).pop(place, None) is not None:
            self._export(subject)

    def clear(self) -> None:
        self._readers.clear()
        self._gauge.clear()

    def _export(self, subject: ObjectKey) -> None:
        if readers := list(self._readers[subject].values()):
            self._gauge.labels(str(subject)).set_function(lambda: self._worst(read() for read in readers))
            return
        del self._readers[subject]
        with suppress(KeyError):
            self._gauge.remove(str(subject))


DNSSEC_ERROR: Final = PlaceGauge(metrics.DNSSEC_ERROR)
SERVED_ZONE_INVALID: Final = PlaceGauge(metrics.SERVED_ZONE_INVALID)
SIGNATURE_EXPIRY: Final = PlaceGauge(metrics.SIGNATURE_EXPIRY, min)
STALE_SERVERS: Final = PlaceGauge(metrics.STALE_SERVERS)
UNSERVED_ZONES: Final = PlaceGauge(metrics.UNSERVED_ZONES)
UNHEALTHY_RECORD_SETS: Final = PlaceGauge(metrics.UNHEALTHY_RECORD_SETS)
