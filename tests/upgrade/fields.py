"""Compare the fields of schemas and of stored objects with those that this version knows.

The CRDs and the Providers' schemas are generated from the models, so a field in them is one that a model reads.
"""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import yaml

from controllers.manifests import manifests

type Node = Mapping[str, Any]

PAYLOADS = {
    "ZoneClass.spec.parameters": "zoneClass.parameters",
    "Zone.spec.adoption": "zone.adoption",
    "Zone.status.provider.data": "zone.statusProviderData",
    "RecordSet.spec.options": "recordSet.options",
    "RecordSet.spec.adoption": "recordSet.adoption",
    "RecordSet.status.provider.data": "recordSet.statusProviderData",
    "RecordWithdrawal.status.provider.data": "recordWithdrawal.statusProviderData",
    "ZoneUnit.spec.zone.adoption": "zone.adoption",
    "ZoneUnit.spec.recordSets[].options": "recordSet.options",
    "ZoneUnit.spec.recordSets[].adoption": "recordSet.adoption",
    "ZoneUnit.status.zone.provider.data": "zone.statusProviderData",
    "ZoneUnit.status.recordSets[].provider.data": "recordSet.statusProviderData",
    "ZoneUnit.status.withdrawals[].provider.data": "recordWithdrawal.statusProviderData",
}
"""The fields that a CRD leaves open, and the schema of the object's Provider that describes each."""


def read_manifests(folder: Path) -> list[Node]:
    return [yaml.load(path.read_bytes(), yaml.CSafeLoader) for path in folder.rglob("*.yaml")]


def collect_schemas(definitions: Iterable[Node]) -> dict[str, Node]:
    """Return the schemas of CRDs as `API_VERSION KIND`, and those of Providers as `NAME/VERSION SECTION.PAYLOAD`."""
    schemas = {}
    for each in definitions:
        if each["kind"] == "CustomResourceDefinition":
            for version in each["spec"]["versions"]:
                name = f"{each['spec']['group']}/{version['name']} {each['spec']['names']['kind']}"
                schemas[name] = version["schema"]["openAPIV3Schema"]
        elif each["kind"] == "Provider":
            for version in each["spec"]["versions"]:
                for section in ("zoneClass", "zone", "recordSet", "recordWithdrawal"):
                    for payload, schema in version.get(section, {}).get("schemas", {}).items():
                        name = f"{each['metadata']['name']}/{version['name']} {section}.{payload}"
                        schemas[name] = schema["openAPIV3Schema"]
    return schemas


def find_lost_fields(old: Iterable[Node], new: Iterable[Node]) -> set[str]:
    """Return what the old CRDs and Providers could store and the new ones cannot: fields, types and enum values."""
    new_schemas = collect_schemas(new)
    return {
        lost for name, schema in collect_schemas(old).items() for lost in _compare(schema, new_schemas.get(name), name)
    }


def _compare(old: Node, new: Node | None, path: str) -> Iterator[str]:
    if new is None or old.get("type") != new.get("type"):
        yield path
        return
    if "enum" in new:
        yield from (f"{path}={value}" for value in old.get("enum", ()) if value not in new["enum"])
    for name, child in old.get("properties", {}).items():
        yield from _compare(child, new.get("properties", {}).get(name), f"{path}.{name}")
    for keyword in ("items", "additionalProperties"):
        if isinstance(old.get(keyword), dict):
            yield from _compare(old[keyword], new.get(keyword), f"{path}[]")


def find_missing_kinds(stored: Iterable[Node], crds: Path) -> set[str]:
    """Return the kinds that have a CRD in the folder, but no object."""
    definitions = [each for each in read_manifests(crds) if each["kind"] == "CustomResourceDefinition"]
    return {each["spec"]["names"]["kind"] for each in definitions} - {each["kind"] for each in stored}


def find_unread_fields(stored: Iterable[Node]) -> set[str]:
    """Return the paths of the fields in dns-api's objects that this version's models would ignore."""
    schemas = collect_schemas(manifests())
    unread: set[str] = set()
    for obj in stored:
        if "dns.appthrust.io/" not in obj["apiVersion"]:
            continue
        payloads = {}
        if provider := obj["spec"].get("provider"):
            prefix = f"{provider['name']}/{provider['version']}"
            payloads = {path: schemas.get(f"{prefix} {name}", {}) for path, name in PAYLOADS.items()}
        content = {section: obj[section] for section in ("spec", "status") if section in obj}
        unread.update(_find_unread(content, schemas[f"{obj['apiVersion']} {obj['kind']}"], obj["kind"], payloads))
    return unread


def list_provider_state(units: Iterable[Node]) -> set[str]:
    """Return the keys of `provider.state` in ZoneUnits, except those that describe a change in progress.

    No schema describes that state. A provider writes back only what it has read, so an unread key disappears.
    """
    keys = set()
    for unit in units:
        status = unit.get("status", {})
        sections = [("status", status), ("zone", status.get("zone", {}))]
        sections += [("recordSets", each) for each in status.get("recordSets", ())]
        for name, section in sections:
            state = section.get("provider", {}).get("state", {})
            keys |= {
                f"{unit['spec']['provider']['name']} {name} {key}" for key in state if not key.startswith("pending")
            }
    return keys


def _find_unread(value: Any, schema: Node, path: str, payloads: Mapping[str, Node]) -> Iterator[str]:
    schema = payloads.get(path, schema)
    if isinstance(value, list):
        for item in value:
            yield from _find_unread(item, schema["items"], f"{path}[]", payloads)
    elif isinstance(value, dict) and not schema.get("x-kubernetes-preserve-unknown-fields"):
        for name, child in value.items():
            child_schema = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
            if child_schema is None:
                yield f"{path}.{name}"
            else:
                yield from _find_unread(child, child_schema, f"{path}.{name}", payloads)
