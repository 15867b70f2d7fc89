"""Adding a name server to the NS records of all zones in its server group, or removing it from them."""

from dataclasses import dataclass

from controllers.api.group import HOSTED_ZONES, ZONE_CLASSES
from controllers.api.server_group import group_in
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.setting import NAME_SERVERS, ListMode
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.reader import fetch_zones
from dns_api.operations.zones.settings import edit_classes, propose_settings
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey


@dataclass(frozen=True, slots=True)
class NameServerEdit:
    """The addition or removal of one server. `entry` is the value for `zone set --name-server`."""

    name: str
    entry: str
    group: str
    mode: ListMode


async def propose_name_server_edit(client: Client, edit: NameServerEdit, system_namespace: str) -> Proposal:
    """Plan one ZoneClass at a time, so that a class that cannot be changed does not hold up the others."""
    zones = await fetch_zones(client)
    steps = []
    for zone_class in (await client.list(ZONE_CLASSES)).items:
        key = ObjectKey.parse(zone_class)
        members = [each for each in zones if each.class_key == key and not is_secondary_or_catalog(each)]
        if not members or not _is_affected(zone_class, edit):
            continue
        try:
            (step,) = await edit_classes(client, members, {NAME_SERVERS.name: [edit.entry]}, edit.mode)
            if step.owner is not None:
                raise CommandError(f"it is managed by {step.owner.name}; {step.owner.hint}")
            await step.validate(client, is_thorough=True)
        except CommandError as error:
            warn(f"skipped ZoneClass {key}: {error}")
            continue
        if not step.is_empty:
            steps.append(step)
    return propose_settings(steps, system_namespace)


def _is_affected(zone_class: Manifest, edit: NameServerEdit) -> bool:
    parameters = zone_class["spec"].get("parameters") or {}
    if zone_class["spec"]["provider"]["name"] != HOSTED_ZONES.group or group_in(parameters) != edit.group:
        return False
    return edit.mode is ListMode.ADD or any(each["name"] == edit.name for each in parameters.get("nameServers", ()))
