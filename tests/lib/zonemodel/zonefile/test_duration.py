"""Durations that would be expensive to parse."""

import pytest

from lib.zonemodel.zonefile.reader import ZoneFileError, ZoneReader


@pytest.mark.parametrize("line", ["$TTL {}", "a. {} A 192.0.2.1", "a. 60 SOA a. a. 1 {} 1 1 1"])
def test_long_duration_is_rejected(line: str) -> None:
    list(ZoneReader(line.format("01h"), "file", None, None).records())
    with pytest.raises(ZoneFileError):
        list(ZoneReader(line.format("0" * 300 + "1h"), "file", None, None).records())
