"""A signed zone under a validating Unbound, while libfaketime makes the clock of `dns-api up` wrong."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from lib.kube.config import connect
from tests.interop.daemons import CLOCK_DOMAIN, unbound
from tests.interop.signed_network import resolve
from tests.product.claim import claim
from tests.product.commands import run_cli
from tests.product.dnssec.signed import signed_class, until_phase, until_status
from tests.product.harness import Harness
from tests.product.product import ENTRY, Product
from tests.support.objects import zone

LIBFAKETIME = "/usr/$LIB/faketime/libfaketimeMT.so.1"  # The dynamic loader expands $LIB.


def reports_clock(status: Mapping[str, object], *, is_wrong: bool) -> bool:
    return ("clockWarning" in status) == is_wrong


async def test_zone_validates_during_and_after_clock_errors(tmp_path: Path) -> None:
    def set_clock(offset: str) -> None:
        (new := tmp_path / "next").write_text(offset)
        new.replace(clock)

    clock, product = tmp_path / "clock", Product(tmp_path)
    set_clock("+0")
    settings = (
        f"FAKETIME_TIMESTAMP_FILE={clock}",
        "FAKETIME_CACHE_DURATION=1",
        "FAKETIME_DONT_FAKE_MONOTONIC=1",
        "NO_FAKE_STAT=1",
    )
    product.entry = ("env", f"LD_PRELOAD={LIBFAKETIME}", *settings, *ENTRY)
    product.start()
    try:
        async with connect(product.kubeconfig) as client:
            harness = Harness(client, product.dns, "default", CLOCK_DOMAIN)
            for manifest in (signed_class(harness), zone(CLOCK_DOMAIN)):
                await harness.apply(manifest)
            (ds,) = (await until_phase(harness, "WaitingForDS"))["ds"]
            with unbound(tmp_path, product.dns, ds) as resolver:
                for number, offset in enumerate(("+20d", "+0", "-45d", "+0")):
                    set_clock(offset)
                    await until_status(harness, partial(reports_clock, is_wrong=offset != "+0"))
                    await harness.publish(claim(f"host{number}", "A", "192.0.2.1"))
                    for name in ("host0", f"host{number}", "missing"):
                        assert resolve(resolver, f"{name}.{CLOCK_DOMAIN}", "A") == "secure", offset
            doctor = (await run_cli(product, "doctor", "--all")).stdout
            assert "serves 1 zone" in doctor
            assert "fails DNSSEC validation" not in doctor
    finally:
        product.stop()
