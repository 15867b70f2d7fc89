"""The rule that no record redirects the name of a name server. `dns-api plan` applies it too."""

from typing import Final

from controllers.providers.hosted.zoneunit.snapshot import RecordKey
from controllers.providers.shared.status import invalid_item_result
from lib.zonemodel.name import APEX, ancestors
from lib.zonemodel.records import RecordType

CNAME_AT_NAME_SERVER: Final = invalid_item_result(
    "name: must not be a CNAME at, or a DNAME above, a name that the ZoneClass uses for a name server (RFC 2181 section 10.3)"
)


def redirecting_keys(name: str) -> list[RecordKey]:
    """Return the record sets that would redirect a name: a CNAME at the name, or a DNAME above it."""
    above = () if name == APEX else (*ancestors(name), APEX)
    return [RecordKey(name, RecordType.CNAME), *(RecordKey(each, RecordType.DNAME) for each in above)]
