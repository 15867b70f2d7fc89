"""The CPU time to sign a zone, compared with Knot's kzonesign, and the edit latency of a signed zone."""

import asyncio
import resource
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from bench.edit import OPERATIONS, measure_latencies
from bench.report import Measurement, median
from bench.standalone_process import run_standalone
from bench.workload import NAMESPACE, run_workload
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.providers.hosted.dnssec.keys import KeyRing, load_private_key
from controllers.providers.hosted.dnssec.rollover import add_keys
from controllers.providers.hosted.dnssec.signer import SigningConfig, ZoneSigner
from controllers.providers.hosted.parameters import DnssecPolicy, Parameters, build_header
from controllers.providers.hosted.zoneunit.layout import build_layout
from controllers.providers.hosted.zoneunit.snapshot import SnapshotEntry
from dns_api.operations.read.store import dnssec_status
from lib.kube.config import connect
from lib.zonemodel.hosted_zone import HostedRecordSet
from lib.zonemodel.name import Fqdn

DOMAIN: Final = Fqdn("bench.test")
SIGNED_RECORDS: Final = 10_000
EDITED_RECORDS: Final = (100, 5000)
ROUNDS: Final = 3


def measure() -> Iterator[Measurement]:
    ours_s, knot_s = (median([sign() for _ in range(ROUNDS)]) for sign in (_sign, _sign_with_knot))
    yield Measurement(f"first signing of {SIGNED_RECORDS} record sets", ours_s, "s")
    yield Measurement("the same zone with kzonesign", knot_s, "s")
    yield Measurement("first signing / kzonesign", ours_s / knot_s, "x", 3.0)
    for records in EDITED_RECORDS:
        with run_standalone() as unsigned, run_standalone() as signed:
            for each in (unsigned, signed):
                run_workload(each.kubeconfig, 1, records, 600.0)
            asyncio.run(_enable(signed.kubeconfig))
            for operation in OPERATIONS:
                unsigned_s, signed_s = asyncio.run(
                    measure_latencies([(records, unsigned), (records, signed)], operation)
                )
                yield Measurement(f"{operation}, {records} signed RecordSets: median", 1000 * signed_s, "ms")
                yield Measurement(
                    f"{operation}, {records} RecordSets: signed / unsigned", signed_s / unsigned_s, "x", 1.5
                )


def _sign() -> float:
    """Time key generation, signing and the encoding of pages."""
    body = {"type": "A", "ttl": 60, "a": {"addresses": ["192.0.2.1"]}}
    records = (HostedRecordSet.model_validate({"name": f"host-{number}", **body}) for number in range(SIGNED_RECORDS))
    entries = {entry.key: entry for entry in map(SnapshotEntry.from_record, records)}
    header = build_header(Parameters.model_validate({"nameServers": [{"name": "ns.test"}]}), DOMAIN)
    started_s, now_s = time.process_time(), int(time.time())
    ring, pems = add_keys(KeyRing((), policy=DnssecPolicy(enabled=True)), (), now_s)
    private = {key.entry: loaded for key in ring.keys if (loaded := load_private_key(key, pems[key.entry]))}
    signed = ZoneSigner(header, SigningConfig.build(DOMAIN, ring, private)).update(entries, now_s)
    build_layout("bench", header, signed, 0, None)
    return time.process_time() - started_s


def _sign_with_knot() -> float:
    with tempfile.TemporaryDirectory() as name:
        hosts = "".join(f"host-{number} 60 A 192.0.2.1\n" for number in range(SIGNED_RECORDS))
        Path(name, f"{DOMAIN}.zone").write_text(
            f"@ 60 SOA ns.test. h 1 1 1 1 60\n@ 60 NS ns.test.\n{hosts}", encoding="ascii"
        )
        config = f"database:\n  storage: {name}\nzone:\n- domain: {DOMAIN}\n  storage: {name}\n  dnssec-signing: on\n"
        Path(name, "knot.conf").write_text(config, encoding="ascii")
        started_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run(["kzonesign", "--rollover", "-c", f"{name}/knot.conf", DOMAIN], check=True, capture_output=True)
        assert Path(name, f"{DOMAIN}.zone").read_bytes().count(b"\tRRSIG\t") > 2 * SIGNED_RECORDS
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - started_s


async def _enable(kubeconfig: Path) -> None:
    """Enable signing and wait until the name server has the signed zone, which starts the first waiting period."""
    patch = {"spec": {"parameters": {"dnssec": {"enabled": True, "parentServers": ["127.0.0.1:9"]}}}}
    async with connect(kubeconfig) as client, asyncio.timeout(120):
        await client.patch_merge(ZONE_CLASSES, patch, namespace=NAMESPACE, name="bench")
        while True:
            await asyncio.sleep(1)
            if "nextActionTime" in dnssec_status(await client.get(ZONES, namespace=NAMESPACE, name="zone-0")):
                return
