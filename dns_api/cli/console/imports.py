"""The page that imports a zone file.

The form has either pasted `text`, or the bytes of a chosen `file` in base64url. The browser does not decode the file,
because it would replace the octets that are not UTF-8. The plan repeats both fields, so the confirmation reads the same
bytes as the preview.
"""

import base64
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from controllers.providers.shared.source_zone import SkipReason, SourceZone
from dns_api.cli.console.changes import FIELD_MANAGER, collect_errors, require_write_access
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.permissions import namespace_for_records
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.server import MAX_FORM_BYTES, Page, Redirect, Request
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.imports.apply import ImportOptions, list_leftovers, propose_import
from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.imports.formats.mistakes import find_unreadable_lines, split_errors
from dns_api.operations.imports.importer import list_warnings
from dns_api.operations.input.values import InputError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.zones.lifecycle import ZoneRequest
from lib.base.text import pluralize
from lib.zonemodel.zonefile.budget import ReadBudget, ReadLimits, Unit
from lib.zonemodel.zonefile.reader import ZoneFileError, decode_zone_text

_NAME: Final = "zone file"
_USE_COMMAND: Final = "run `dns-api zone import` on your own machine"
LIMITS: Final = ReadLimits(
    "an import in the console", {Unit.RECORDS: 20_000, Unit.LINES: 200_000, Unit.BYTES: MAX_FORM_BYTES}, _USE_COMMAND
)
"""Lower than those of the command, because the plan is one page, and all users share the console's process."""


async def import_records(request: Request) -> Page | Redirect:
    zone, errors, text = await request.cluster.zone(request.path), dict[str, str](), request.form.get("text", "")
    mistakes: list[tuple[int, str]] = []
    with collect_errors(errors):
        if request.is_post:
            await require_write_access(request, namespace_for_records(request.cluster, zone))
            if request.field("file"):
                text = await request.cluster.worker.run_in_thread(lambda: _decode(request.field("file")))
        if request.is_post and "back" not in request.form:
            proposal = await _propose_import(request, zone, text, mistakes)
            return await review_change(request, proposal, Dialog(zone_path(zone), zone, has_form=True))
    shown = {"form": {"text": text}, "max_bytes": MAX_FORM_BYTES, "mistakes": mistakes}
    return Page("import", zone=zone, errors=errors, lines=re.split(r"\r\n?|\n", text) if mistakes else (), **shown)


def _decode(encoded: str) -> str:
    try:
        return decode_zone_text(base64.urlsafe_b64decode(encoded), _NAME)
    except ValueError as error:
        raise InputError("text", "the file did not arrive whole", "choose it again") from error
    except OSError as error:
        raise InputError("text", f"cannot read the file: {error.strerror}") from error


async def _propose_import(request: Request, zone: StoredZone, text: str, mistakes: list[tuple[int, str]]) -> Proposal:
    """Raise InputError for text that the user can correct, after adding each line and message to `mistakes`."""
    if request.user and "$GENERATE" in text.upper():  # It would get around the size of a user's form.
        raise InputError("text", "only the owner can use $GENERATE in the console", _USE_COMMAND)
    wanted = ZoneRequest(zone.domain, namespace_for_records(request.cluster, zone))
    options = ImportOptions(zone=zone, field_manager=FIELD_MANAGER)
    try:
        source = await request.cluster.worker.run_in_thread(lambda: _read(text, zone.domain))
        imported = await propose_import(request.cluster, source, wanted, options)
    except ZoneImportError as error:
        raise InputError("text", str(error)) from error
    except ZoneFileError as error:
        mistakes += ((each.line, each.message) for each in split_errors(error))
        raise _count(mistakes) from error
    for skipped in (each for each in imported.result.skipped if each.reason is SkipReason.UNREADABLE):
        located = next(find_unreadable_lines([skipped], _NAME), None)
        mistakes.append((located.line, located.message) if located else (0, f"{skipped.name}: {skipped.detail}"))
    if mistakes:
        raise _count(mistakes)
    warnings = list_warnings(imported.result)
    return replace(imported.proposal, warnings=warnings, skipped=list_leftovers(imported.result))


def _count(mistakes: Sequence[object]) -> InputError:
    return InputError("text", f"nothing was imported, because the text has {pluralize(len(mistakes), 'mistake')}")


def _read(text: str, domain: str) -> SourceZone:
    ReadBudget(LIMITS).reserve_zone(text, _NAME, None)
    return read_pasted_text(text, domain, _NAME)
