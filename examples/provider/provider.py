"""A dns-api provider that writes each zone to the file $ZONE_DIRECTORY/DOMAIN.zone.

It needs only the `kubernetes` package, and follows docs/reference/provider-contract.md. Run one replica.
"""

import logging
import os
import threading
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

from kubernetes import client, config, watch

type Object = dict[str, Any]
type Outcome = tuple[str, str, str]
"""The status, reason and message of a condition."""

API = ("dns.appthrust.io", "v1alpha1")
PROVIDER = {"name": "zonefile.example.com", "version": "v1alpha1"}
CONTROLLER = "zonefile.example.com/controller"
FINALIZER = "zonefile.example.com/zone"
NAME_SERVER = "ns.example.net"
RESYNC_S = 30
RETRY_S = 1

ACCEPTED: Outcome = ("True", "Accepted", "")
PROGRAMMED: Outcome = ("True", "Programmed", "")
WRONG_PROVIDER: Outcome = ("False", "InvalidProvider", f"{CONTROLLER} supports only {'/'.join(PROVIDER.values())}.")
NO_CLASS: Outcome = ("False", "InvalidZoneClassRef", "The ZoneClass does not exist.")
NOT_ALLOWED: Outcome = ("False", "ProviderChangeDeferred", "The records stay as they are until they are allowed.")

log = logging.getLogger("provider")


class ZoneFile:
    """The backend. The first line of a file names the Zone that owns it, because several Zones can have one domain."""

    def __init__(self, zone: Object) -> None:
        self._domain = zone["domainName"]
        self._path = Path(os.environ["ZONE_DIRECTORY"], f"{quote(self._domain, safe='')}.zone")
        self._header = f"; Zone {zone['ref']['namespace']}/{zone['ref']['name']}"
        self._lines = self._path.read_text().splitlines() if self._path.exists() else []

    @property
    def is_foreign(self) -> bool:
        return bool(self._lines) and self._lines[0] != self._header

    def write(self, items: list[Object]) -> None:
        records = [line for item in items for line in self._records_of(item)]
        if self._lines and self._lines[3:] == records:
            return
        serial = int(time.time())
        if self._lines:
            serial = max(serial, int(self._lines[1].split()[6]) + 1)
        soa = f"{self._domain}. 300 IN SOA {NAME_SERVER}. hostmaster.{self._domain}. {serial} 3600 600 604800 300"
        temporary = self._path.with_suffix(".tmp")
        temporary.write_text("\n".join([self._header, soa, f"{self._domain}. 300 IN NS {NAME_SERVER}.", *records, ""]))
        temporary.replace(self._path)

    def delete(self) -> None:
        if self._lines and not self.is_foreign:
            self._path.unlink()
            log.info("deleted zone %s", self._domain)

    def _records_of(self, item: Object) -> list[str]:
        if item.get("deletionRequested"):
            return []
        owner = f"{self._domain}." if item["name"] == "@" else f"{item['name']}.{self._domain}."
        if not item.get("allowed", True):
            return [line for line in self._lines[3:] if (line.split()[0], line.split()[3]) == (owner, item["type"])]
        return [f"{owner} {item['ttl']} IN {item['type']} {value}" for value in format_values(item)]


def format_values(item: Object) -> list[str]:
    """Return the record data of an item in zone file syntax."""
    body = item[item["type"].lower()]
    match item["type"]:
        case "A" | "AAAA":
            return list(body["addresses"])
        case "CNAME":
            return [f"{body['target']}."]
        case "NS":
            return [f"{name}." for name in body["nameServers"]]
        case "MX":
            return [f"{each['preference']} {each['exchange'].removesuffix('.')}." for each in body["records"]]
        case "CAA":
            return [f"{each['flags']} {each['tag']} {quoted(each['value'].encode())}" for each in body["records"]]
        case _:
            return [format_txt(value.encode()) for value in body["values"]]


def format_txt(value: bytes) -> str:
    return " ".join(quoted(value[start : start + 255]) for start in range(0, len(value), 255))


def quoted(value: bytes) -> str:
    characters = (chr(octet) if 32 <= octet < 127 and octet not in b'"\\' else f"\\{octet:03}" for octet in value)
    return f'"{"".join(characters)}"'


def build_conditions(before: Object, generation: int, **outcomes: Outcome) -> list[Object]:
    """Return conditions by type. `before` has the stored ones, whose transition times stay if their status does."""
    times = {(each["type"], each["status"]): each.get("lastTransitionTime") for each in before.get("conditions", ())}
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return [
        {
            "type": kind,
            "status": status,
            "reason": reason,
            "message": message,
            "observedGeneration": generation,
            "lastTransitionTime": times.get((kind, status)) or now,
        }
        for kind, (status, reason, message) in outcomes.items()
    ]


def build_result(item: Object, before: Object, accepted: Outcome, programmed: Outcome, *, is_clean: bool) -> Object:
    """Return an item's entry in `status.recordSets`. `is_clean` means that no deleted record is left in the backend."""
    result = {field: item[field] for field in ("recordSetNamespace", "recordSetName", "observedGeneration")}
    if item.get("deletionRequested") and is_clean:
        return result | {"deletionCompleted": True}
    if programmed == PROGRAMMED and not item.get("allowed", True):
        programmed = NOT_ALLOWED
    if accepted == NO_CLASS:
        accepted = ("False", "ZoneNotAccepted", NO_CLASS[2])  # A RecordSet has other reasons than a Zone.
    generation = item["observedGeneration"]
    return result | {"conditions": build_conditions(before, generation, Accepted=accepted, Programmed=programmed)}


def build_status(unit: Object, accepted: Outcome, programmed: Outcome, *, is_clean: bool = False) -> Object:
    spec, before, generation = unit["spec"], unit.get("status", {}), unit["metadata"]["generation"]
    results = {item_key(each): each for each in before.get("recordSets", ())}
    zone_conditions = build_conditions(
        before.get("zone", {}), spec["zone"]["observedGeneration"], Accepted=accepted, Programmed=programmed
    )
    return {
        "observedGeneration": generation,
        "conditions": build_conditions(before, generation, Programmed=programmed),
        "zone": {"nameServers": [NAME_SERVER], "conditions": zone_conditions},
        "recordSets": [
            build_result(item, results.get(item_key(item), {}), accepted, programmed, is_clean=is_clean)
            for item in spec.get("recordSets", ())
        ],
    }


def item_key(item: Object) -> tuple[str, str]:
    return item["recordSetNamespace"], item["recordSetName"]


class Controller:
    def __init__(self) -> None:
        self._api = client.CustomObjectsApi()
        self._changed = threading.Event()

    def run(self) -> None:
        """Reconcile everything after each change. That is simple, and enough for a few hundred zones."""
        for plural in ("zoneclasses", "zoneunits"):
            threading.Thread(target=self._watch, args=(plural,), daemon=True).start()
        while True:
            self._changed.clear()
            try:
                is_done = self._reconcile_all()
            except Exception:  # The API server may be unreachable for a while.
                log.exception("failed to list objects")
                is_done = False
            self._changed.wait(RESYNC_S if is_done else RETRY_S)

    def _watch(self, plural: str) -> None:
        while True:
            try:
                for _ in watch.Watch().stream(self._api.list_cluster_custom_object, *API, plural, timeout_seconds=300):
                    self._changed.set()
            except Exception as error:  # noqa: BLE001 - the resync covers what is missed
                log.warning("watch of %s failed: %s", plural, error)
                time.sleep(RETRY_S)

    def _reconcile_all(self) -> bool:
        """Return whether every object was reconciled. One that fails does not stop the others."""
        units = self._api.list_cluster_custom_object(*API, "zoneunits")["items"]
        # The classes are read last, so that the class of a new ZoneUnit is never missing.
        listed = self._api.list_cluster_custom_object(*API, "zoneclasses")["items"]
        classes = {(each["metadata"]["namespace"], each["metadata"]["name"]): each for each in listed}
        is_done = True
        for obj in (*listed, *units):
            try:
                if obj["kind"] == "ZoneClass":
                    self._reconcile_class(obj)
                else:
                    ref = obj["spec"]["zone"]["zoneClassRef"]
                    self._reconcile_unit(obj, classes.get((ref["namespace"], ref["name"])))
            except (client.ApiException, OSError) as error:
                log.warning("failed to reconcile %s %s: %s", obj["kind"], obj["metadata"]["name"], error)
                is_done = False
        return is_done

    def _reconcile_class(self, zone_class: Object) -> None:
        if zone_class["spec"]["controllerName"] != CONTROLLER:
            return
        accepted = ACCEPTED if zone_class["spec"]["provider"] == PROVIDER else WRONG_PROVIDER
        generation = zone_class["metadata"]["generation"]
        conditions = build_conditions(zone_class.get("status", {}), generation, Accepted=accepted)
        self._write_status("zoneclasses", zone_class, {"observedGeneration": generation, "conditions": conditions})

    def _reconcile_unit(self, unit: Object, zone_class: Object | None) -> None:
        spec, finalizers = unit["spec"], unit["metadata"].get("finalizers", [])
        if zone_class is not None and zone_class["spec"]["controllerName"] != CONTROLLER:
            return
        if zone_class is None and spec["provider"]["name"] != PROVIDER["name"]:
            return
        if "deletionTimestamp" in unit["metadata"]:
            if FINALIZER in finalizers:
                ZoneFile(spec["zone"]).delete()
                self._set_finalizers(unit, [each for each in finalizers if each != FINALIZER])
            return
        if zone_class is None or spec["provider"] != PROVIDER:
            accepted = NO_CLASS if zone_class is None else WRONG_PROVIDER
            waiting = ("Unknown", "Reconciling", "The zone is not accepted.")
            self._write_status("zoneunits", unit, build_status(unit, accepted, waiting))
            return
        if FINALIZER not in finalizers:
            self._set_finalizers(unit, [*finalizers, FINALIZER])
        self._write_status("zoneunits", unit, self._program(unit))

    def _program(self, unit: Object) -> Object:
        """Apply a ZoneUnit to the backend and return its status."""
        try:
            zone_file = ZoneFile(unit["spec"]["zone"])
            if zone_file.is_foreign:
                conflict = ("False", "ProviderConflict", "Another Zone has the file of this domain.")
                return build_status(unit, ACCEPTED, conflict, is_clean=True)
            zone_file.write(unit["spec"].get("recordSets", []))
        except OSError as error:
            return build_status(unit, ACCEPTED, ("False", "ProviderUnavailable", f"Cannot write: {error.strerror}."))
        return build_status(unit, ACCEPTED, PROGRAMMED, is_clean=True)

    def _set_finalizers(self, unit: Object, finalizers: list[str]) -> None:
        # A merge patch replaces the list, so the resourceVersion protects the finalizers of others.
        patch = {"metadata": {"resourceVersion": unit["metadata"]["resourceVersion"], "finalizers": finalizers}}
        self._patch(self._api.patch_namespaced_custom_object, "zoneunits", unit, patch)

    def _write_status(self, plural: str, obj: Object, status: Object) -> None:
        if status != obj.get("status"):
            patch = {"metadata": {"uid": obj["metadata"]["uid"]}, "status": status}
            self._patch(self._api.patch_namespaced_custom_object_status, plural, obj, patch)

    def _patch(self, request: Any, plural: str, obj: Object, patch: Object) -> None:
        namespace, name = obj["metadata"]["namespace"], obj["metadata"]["name"]
        request(*API, namespace, plural, name, patch, _content_type="application/merge-patch+json")


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    if "KUBERNETES_SERVICE_HOST" in os.environ and "KUBECONFIG" not in os.environ:
        config.load_incluster_config()
    else:
        config.load_kube_config()
    Controller().run()
