"""The check for features that are switched off."""

from collections.abc import AsyncIterator
from contextlib import suppress

from controllers.api.group import ZONE_CLASSES
from controllers.api.switches import DYNAMIC_UPDATES, DYNDNS, HEALTH_CHECKS, Switch, provider_switch, source_switch
from controllers.api.update_key import UPDATE_KEYS, uses_http
from controllers.apps.registry import SOURCES
from controllers.registry import REGISTRATIONS
from dns_api.operations.diagnose.doctor.report import skipped, warning
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.switches import read_switches
from lib.kube.errors import KubeError


async def check_features(reader: Reader, system_namespace: str) -> AsyncIterator[Finding]:
    """List what is off with its setting, and warn if an object needs it. `objects` reports unchecked records."""
    switches = await read_switches(reader.client, system_namespace)
    needed = await _find_needed(reader)
    providers = [provider_switch(each.name) for each in REGISTRATIONS]
    for switch in (HEALTH_CHECKS, DYNAMIC_UPDATES, DYNDNS, *providers):
        if switch.key not in switches.off:
            continue
        advice = switch.advice(switches.config_file)
        if switch in needed:
            yield warning("features", switch.title, f"off, but {needed[switch]} needs it", advice)
        else:
            yield skipped("features", switch.title, f"off; {advice}", "")
    if sources := [each.name for each in SOURCES if source_switch(each.name).key in switches.off]:
        example = source_switch(sources[0]).advice(switches.config_file)
        yield skipped("features", "sources", f"off: {', '.join(sources)}; for the first, {example}", "")


async def _find_needed(reader: Reader) -> dict[Switch, str]:
    """Return an object that needs each feature, as far as the user can see."""
    needed = {}
    with suppress(KubeError):
        for each in await reader.list_visible(ZONE_CLASSES):
            needed[provider_switch(each["spec"]["provider"]["name"])] = f"ZoneClass {each['metadata']['name']}"
    with suppress(KubeError):
        for each in await reader.list_visible(UPDATE_KEYS):
            needed[DYNAMIC_UPDATES] = f"the key {each['metadata']['name']}"
            if uses_http(each["spec"]):
                needed[DYNDNS] = needed[DYNAMIC_UPDATES]
    return needed
