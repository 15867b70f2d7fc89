"""The check that a cluster which is rebuilt from its manifests can manage its zones at outside providers again."""

from collections.abc import AsyncIterator, Iterator, Mapping
from typing import Any, Final

from controllers.api.group import GROUP, ZONE_CLASSES, ZONES
from controllers.api.identities import CLASS_PARAMETERS
from controllers.api.managed_by import find_tool
from controllers.api.zone import count_switched
from dns_api.operations.diagnose.doctor.report import ok, warning
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.objects import Malformed, StoredZone, parse_object
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import scan
from dns_api.operations.read.tracking import is_tracking
from lib.kube.objects import Manifest, ObjectKey

_WEBHOOK: Final = f"webhook.{GROUP}"
_RFC2136: Final = f"rfc2136.{GROUP}"
_KUBECTL_WRITERS: Final = ("kubectl-client-side-apply", "kubectl-create", "kubectl-replace")


async def check_rebuild(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about each Zone whose records or provider zone are known only from the status of objects."""
    classes = {ObjectKey.parse(each): dict(each["spec"]) async for each in scan(reader, ZONE_CLASSES)}
    is_one_machine = await is_embedded_api(reader.client)
    async for each in scan(reader, ZONES):
        if is_one_machine and not _comes_from_manifest(each["metadata"]):
            continue  # Only a backup can bring back a Zone that a command has created, and a backup has the status too.
        zone = parse_object(StoredZone.parse, dict(each))
        if isinstance(zone, Malformed):
            continue  # The check of objects reports it.
        class_spec = classes.get(zone.class_key)
        if class_spec is None or "ownership" not in CLASS_PARAMETERS.get(zone.spec.provider.name, ()):
            continue
        subject = f"zones/{zone.key}"
        findings = [*_check_ownership(subject, zone, class_spec), *_check_zone_id(subject, zone)]
        for finding in findings or [ok("rebuild", subject, "a rebuilt cluster can resume managing its records")]:
            yield finding


def _comes_from_manifest(metadata: Mapping[str, Any]) -> bool:
    """Return whether a Zone was applied or created from a file. Commands and the console use plain writes."""
    writes = (each for each in metadata.get("managedFields") or () if not each.get("subresource"))
    is_declared = any(each.get("operation") == "Apply" or each.get("manager") in _KUBECTL_WRITERS for each in writes)
    return is_declared or find_tool(metadata) is not None


def _check_ownership(subject: str, zone: StoredZone, class_spec: Manifest) -> Iterator[Finding]:
    if is_tracking(class_spec):
        return
    if zone.spec.provider.name == _RFC2136:
        # Tracking would let anyone list the zone's names, so doctor does not recommend it there.
        yield ok("rebuild", subject, "ownership is not tracked, so a rebuild needs a backup, or must adopt the records")
        return
    problem = f"ZoneClass {zone.class_key} does not track ownership, so a rebuilt cluster could not update its records"
    remedy = (
        "set the chart's zones[].ownerID, add `ownership: {mode: Snapshot, ownerID: ID}` to the class's spec.parameters, "
        f"or run `dns-api zone set {zone.key} --owner-id ID`; "
        "generate the ID with `openssl rand -hex 16`, so that nobody can guess it, and keep it when you rebuild this one"
    )
    if zone.spec.provider.name == _WEBHOOK:
        remedy = (
            "run `dns-api backup` regularly, or turn tracking on if the service stores TXT values of 3,500 octets: "
            f"{remedy}"
        )
    yield warning("rebuild", subject, problem, remedy)


def _check_zone_id(subject: str, zone: StoredZone) -> Iterator[Finding]:
    """A provider that creates zones never finds one again by its domain, because several can have the same."""
    provider = find_registration(zone.spec.provider.name)
    if provider is None or provider.zone_adoption_key is None or zone.spec.adoption:
        return
    problem = f"the Zone does not name its zone at {provider.title}, so a rebuilt cluster would not find it"
    switched = count_switched(zone.spec, zone.status)
    place = f"spec.moves[{switched - 1}]" if switched else "spec"
    remedy = f"set {place}.adoption.{provider.zone_adoption_key} in its manifest to the ID in its status.provider.data"
    yield warning("rebuild", subject, problem, remedy)
