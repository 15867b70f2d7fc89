"""A domain with a public and an internal Zone, in informer caches that a test fills."""

from typing import Any

from controllers.api.endpoint_group import SELECTED_BY_ANNOTATION
from controllers.api.group import GROUP
from tests.controllers.apps.caches import Caches, store


def as_targets(*values: str) -> list[dict[str, str]]:
    return [{"type": "IPAddress" if each[0].isdigit() else "Hostname", "value": each} for each in values]


def weighted(set_identifier: str) -> dict[str, Any]:
    return {"options": {"routing": {"sets": [{"id": set_identifier, "weight": 1}]}}}


def provider(name: str) -> dict[str, Any]:
    return {"provider": {"name": f"{name}.{GROUP}", "version": "v1alpha1"}}


class Views(Caches):
    def __init__(self) -> None:
        super().__init__()
        # In a named server group, a hosted Zone is neither public nor private.
        spec = {**provider("hosted"), "controllerName": "any", "parameters": {"serverGroup": "views"}}
        store(self.context.zone_classes, "class", {"spec": spec})

    def view(self, name: str, zone_status: object = None, **sources: Any) -> None:
        self.zone(name, zone_status, {"sources": sources or None})

    def ingress(self, name: str, target: str, override: dict[str, Any] | None = None, **origin: Any) -> None:
        origins = [{"kind": "Ingress", "ingressClass": name, "inferred": True, **origin}]
        self.endpoint(name, target, {"origins": origins, **(override or {})})

    def published_in(self, zone: str) -> None:
        """Store a RecordSet that the Zone's current settings have selected, so that it is not frozen."""
        inputs = self.inputs()
        (digest,) = (inputs.settings_of(each).digest for each in self.context.zones.values() if each.meta.name == zone)
        self.record_set(f"in-{zone}", {"zoneRef": {"name": zone}}, annotations={SELECTED_BY_ANNOTATION: digest})

    def targets(self) -> dict[str, list[str] | str]:
        """Return what each Zone gets, or why it keeps what it has."""
        found: dict[str, list[str] | str] = {}
        for each in self.inputs().placements():
            values = [target.value for target in each.spec.targets or ()] if each.spec else []
            found[each.zone.meta.name] = each.blocked_by.reason if each.blocked_by else values
        return found

    def reason(self, endpoint: str) -> str:
        return str(self.report(endpoint).hostnames[0].conditions[0].reason)

    def orphans(self) -> list[str]:
        return [each.meta.name for each in self.decide().deleted]
