"""What turning DNSSEC on or off means for the registrar, where that needs no warning."""

from collections.abc import Iterator

from dns_api.operations.change.setting import DNSSEC
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.store import dnssec_status
from dns_api.operations.zones.parent import has_automatic_delegation
from lib.kube.objects import Manifest


def find_setting_notes(zone: StoredZone, old: Manifest, new: Manifest) -> Iterator[str]:
    """Yield the sentences about an edit of the spec of a zone's ZoneClass."""
    was_signed, is_signed = bool(DNSSEC.stored(old)), bool(DNSSEC.stored(new))
    if was_signed == is_signed or is_secondary_or_catalog(zone):
        return
    if has_automatic_delegation(zone):
        yield f"The DS record of {zone.domain} in its parent zone follows automatically."
    elif is_signed:
        yield (
            f"The DS record for your registrar is offered when the unsigned answers of {zone.domain} have left all "
            "caches. With the default TTLs, that takes 65 minutes."
        )
    elif not dnssec_status(zone.manifest).get("ds"):
        yield f"No DS record is offered for {zone.domain}. If your registrar has one, the zone stays signed until it is gone."
