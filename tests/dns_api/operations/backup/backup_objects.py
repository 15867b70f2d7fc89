"""The objects of a backup from which a test restores one zone."""

from typing import Any

from dns_api.operations.backup.archive import RESOURCES, Objects
from lib.kube.objects import ObjectKey

KEY = ObjectKey("n", "zone")


def objects(*manifests: dict[str, Any]) -> Objects:
    found: Objects = {ref: {} for ref in RESOURCES}
    for each in manifests:
        each["metadata"].setdefault("namespace", "n")
        each["metadata"].setdefault("uid", each["metadata"]["name"])
        found[next(ref for ref in RESOURCES if ref.kind == each["kind"])][ObjectKey.parse(each)] = each
    return found
