"""A tenant with every permission in its own namespace still cannot write the objects that controllers trust."""

import json
from pathlib import Path

from tests.cluster.harness import run_cluster
from tests.conformance.harness import INTRUDER, forged, zone
from tests.product import claim
from tests.support import objects

POLICY = "dns-api-controller-objects"


def test_namespace_admin_cannot_write_controller_objects(programs: Path, tmp_path: Path) -> None:
    with run_cluster(tmp_path, programs) as cluster:
        kubectl = cluster.kubectl.with_namespace(INTRUDER)
        kubectl.ok("create", "namespace", INTRUDER)
        kubectl.ok("create", "rolebinding", "tenant", "--clusterrole=cluster-admin", "--user=tenant")
        for each in (claim.zone_class(), objects.zone("own.test")):
            kubectl.ok("create", "--as=tenant", "-f", "-", stdin=json.dumps(each))
        kubectl.ok("wait", "--for=condition=Programmed", "zone/zone", "--timeout=60s")

        for kind in ("HostedZone", "ZoneUnit"):
            manifest = forged(kind, zone(INTRUDER, "hosted", "other.test"), "203.0.113.66")
            assert POLICY in kubectl.fails("create", "--as=tenant", "-f", "-", stdin=json.dumps(manifest))
        history = json.dumps(objects.manifest("ZoneHistory", "forged", {}))
        assert POLICY in kubectl.fails("create", "--as=tenant", "-f", "-", stdin=history)
        for kind, patch in (
            ("hostedzone", {"spec": {"serial": 1}}),
            ("zoneunit", {"spec": {"parts": [1]}}),
            ("zoneunit", {"status": {"provider": {"state": {"hostedZone": {"id": "Z1"}}}}}),
            ("zone", {"status": {"conditions": None}}),
        ):
            flags = ["--subresource=status"] if "status" in patch else []
            assert POLICY in kubectl.fails(
                "patch", kind, "zone", "--as=tenant", "--type=merge", "-p", json.dumps(patch), *flags
            )

        kubectl.ok("delete", "zone/zone", "--as=tenant", "--timeout=60s")
