"""The warnings about refused transfers and unknown keys, and their rate limits."""

from pathlib import Path
from unittest.mock import Mock

import dns.message
import dns.tsig
import pytest
from structlog.testing import capture_logs

from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from server.protocol.keyring import KeyStore
from server.transfer.config import TransferConfig
from server.transfer.policy import TransferPolicies
from server.transfer.warning_log import (
    REFUSAL_INTERVAL_S,
    UNKNOWN_KEY_INTERVAL_S,
    UNKNOWN_KEY_WARNINGS_PER_INTERVAL,
    RefusalLog,
    UnknownKeyLog,
)
from server.zone.catalog import Catalog
from tests.server.transfer.daemon import KEY_NAME
from tests.server.transfer.harness import edit, query, run_primary, send_tcp
from tests.server.transfer.zone import MutableZone
from tests.support.name_servers import HOST


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Mock:
    monkeypatch.setattr("lib.base.system.monotonic", clock := Mock(return_value=0.0))
    return clock


def test_refusals_are_limited_for_each_reason_whoever_sends_them(clock: Mock) -> None:
    refusals = RefusalLog()
    with capture_logs() as logs:
        for number in range(100):
            refusals.record(to_wire(f"{number}.test"), f"192.0.2.{number}", "unknown zone")
        refusals.record(to_wire("a.test"), HOST, "wrong key")
        clock.return_value = REFUSAL_INTERVAL_S
        refusals.record(to_wire("a.test"), HOST, "unknown zone")
    entries = [(each["reason"], each.get("suppressed")) for each in logs]
    assert entries == [("unknown zone", None), ("wrong key", None), ("unknown zone", 99)]


def test_unknown_keys_of_many_zones_are_limited_and_reported_later(clock: Mock) -> None:
    catalog, config = Catalog(), TransferConfig(all_zones=Transfer(notify=("192.0.2.1#nosuch.test",)))
    unknown_keys = UnknownKeyLog(catalog, TransferPolicies(catalog, config), KeyStore())
    apexes = [to_wire(f"{number}.test") for number in range(UNKNOWN_KEY_WARNINGS_PER_INTERVAL + 3)]
    for expected in (UNKNOWN_KEY_WARNINGS_PER_INTERVAL, 3, 0):
        with capture_logs() as logs:
            for apex in apexes:
                unknown_keys.on_zone_change(apex, None, Mock())
        assert len(logs) == expected
        clock.return_value += UNKNOWN_KEY_INTERVAL_S


async def test_unknown_key_is_reported_once_and_again_when_a_key_is_removed(tmp_path: Path) -> None:
    zone, rules = MutableZone(), Transfer(allow=(f"key:{KEY_NAME}", "key:nosuch.test"))
    with capture_logs() as logs:
        async with run_primary(zone, tmp_path, all_zones=rules) as (server, file):
            await edit(server, zone, file)
            (tmp_path / "keys").write_text("hmac-sha256:nosuch.test:c2VjcmV0")
            await server.reload()
    warnings = [each["keys"].rstrip(".") for each in logs if each["log_level"] == "warning" and "keys" in each]
    assert warnings == ["nosuch.test", KEY_NAME.rstrip(".")]


async def test_refused_transfers_are_warnings_with_a_reason(tmp_path: Path) -> None:
    wrongly_signed = query("AXFR")
    wrongly_signed.use_tsig(dns.tsig.Key(KEY_NAME, b"wrong"))
    async with run_primary(MutableZone(), tmp_path) as (server, _):
        with capture_logs() as logs:
            await send_tcp(server, query("AXFR"))
            with pytest.raises(dns.tsig.PeerBadSignature):
                await send_tcp(server, wrongly_signed)
    denied, invalid = (each["reason"] for each in logs if each["log_level"] == "warning")
    assert "no transfer rule" in denied
    assert "TSIG" in invalid
