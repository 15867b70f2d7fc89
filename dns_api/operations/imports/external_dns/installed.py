"""The Zones that the cluster has already, and what the values of a trial would do to them."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone import Zone
from controllers.core.preview.zone_diff import ClusterState
from controllers.registry import REGISTRATIONS
from dns_api.operations.change.predict.state import parse_state
from dns_api.operations.imports.external_dns.values import declared_objects
from dns_api.operations.output.errors import CommandError
from lib.kube.client import Client
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey

EXISTING_ZONES: Final = "existing-zones"
"""The name under which the user accepts that the values replace Zones."""
_CHART_LABEL: Final = "helm.sh/chart"


async def read_installed(client: Client) -> ClusterState:
    """Return the cluster's Zones and ZoneClasses. Raises CommandError if it may have some that cannot be listed."""
    try:
        # Every user may read discovery, whereas a list is forbidden even if the resource does not exist.
        await client.get_raw(f"/apis/{ZONES.api_version}")
        return parse_state({ref: (await client.list(ref)).items for ref in (ZONE_CLASSES, ZONES)})
    except ResourceNotServed:
        return parse_state({})
    except Forbidden as error:
        raise CommandError(
            "dns-api is installed, and the trial cannot check that its values leave the existing Zones alone",
            "use credentials that may list Zones and ZoneClasses in all namespaces",
        ) from error


def find_replaced(installed: ClusterState, values: Manifest, namespace: str) -> Iterator[str]:
    """Yield each existing Zone that a release with these values would affect, and how."""
    objects = declared_objects(values, namespace)
    declared = parse_state(
        {ref: [each for each in objects if each["kind"] == ref.kind] for ref in (ZONE_CLASSES, ZONES)}
    )
    disabled = {each.binding.provider.name for each in REGISTRATIONS if not values["providers"][each.name]["enabled"]}
    upgrade = _Upgrade(installed, declared, disabled)
    for key in sorted(installed.zones):
        if effect := upgrade.describe_effect(installed.zones[key]):
            yield f"Zone {key} {effect}"


@dataclass(frozen=True, slots=True)
class _Upgrade:
    before: ClusterState
    after: ClusterState
    disabled_providers: set[str]

    def describe_effect(self, zone: Zone) -> str | None:
        new = self.after.zones.get(zone.key)
        if new is not None and (fields := _find_replaced_fields(zone, new)):
            return f"would get other values for {', '.join(fields)}"
        class_key = zone.spec.zone_class_ref.resolve_key(zone.meta.namespace)
        is_class_replaced = class_key in self.after.zone_classes and class_key in self.before.zone_classes
        if is_class_replaced and _class_settings(self.before, class_key) != _class_settings(self.after, class_key):
            return f"would get other settings from ZoneClass {class_key}"
        if new is not None:
            return None
        if zone.meta.labels.get(_CHART_LABEL, "").startswith("dns-api-"):
            return "would be dropped from the release"
        if zone.spec.provider.name in self.disabled_providers:
            return "would lose its provider"
        if any(_is_same_zone(zone, each) for each in self.after.zones.values()):
            return "would be declared a second time"
        return None


def _find_replaced_fields(old: Zone, new: Zone) -> list[str]:
    before, after = old.spec.dump(), new.spec.dump()
    # A second switch grants the names that external-dns has added since the first.
    if all(each in after["allowedRecordSets"] for each in before.get("allowedRecordSets") or [None]):
        before["allowedRecordSets"] = after["allowedRecordSets"]
    # A takeover has served its purpose once the first switch is done.
    compared = sorted((before | after).keys() - {"takeovers"})
    return [f"spec.{each}" for each in compared if before.get(each) != after.get(each)]


def _class_settings(state: ClusterState, key: ObjectKey) -> Manifest:
    """Return the spec of a ZoneClass without the registries, which are read once and differ with each trial."""
    spec = state.zone_classes[key].spec.dump()
    parameters = {name: value for name, value in spec.get("parameters", {}).items() if name != "importRegistries"}
    return spec | {"parameters": parameters}


def _is_same_zone(old: Zone, new: Zone) -> bool:
    """Return whether two Zones may be one zone at the provider. Only different IDs show that they are not."""
    if (old.spec.domain_name, old.spec.provider.name) != (new.spec.domain_name, new.spec.provider.name):
        return False
    return old.spec.adoption is None or old.spec.adoption == new.spec.adoption
