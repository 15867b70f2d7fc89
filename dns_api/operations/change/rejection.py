"""Reword the API server's validation errors about a RecordSet for users of a command or the console.

These users entered a name and values, and have never seen the manifest whose field paths the errors mention.
"""

import re
from typing import Final

from dns_api.operations.input.routing import explain_routing_error
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import parse_causes
from dns_api.operations.read.store import Record
from lib.kube.errors import Invalid
from lib.zonemodel.name import APEX
from lib.zonemodel.records import BODY_FIELDS

_SUBJECTS: Final = {
    "name": ("name", "the name"),
    "type": ("type", "the type"),
    "ttl": ("ttl", "the TTL"),
    **dict.fromkeys(BODY_FIELDS, ("values", "the value")),
}
"""For each field of a RecordSet's spec: the input field to show an error at, and the term to use in the message."""
_AT_APEX: Final = {
    "CNAME": "the zone's own name cannot be a CNAME; add A and AAAA records, or use the type ALIAS",
    "DS": "a zone's DS records belong in its parent; enter them at your registrar, or add them to the parent zone",
}


def explain_rejection(error: Invalid, record: Record) -> InputError:
    """Turn the API server's rejection of a RecordSet into an error that names the record and, if possible, a fix."""
    reasons = [explain_cause(each.field, each.message, record) for each in parse_causes(error)]
    field = reasons[0][0] if reasons else ""
    text = "; ".join(dict.fromkeys(text for _, text in reasons)) or error.message
    return InputError(field, f"cannot save {record}: {text}")


def explain_cause(path: str, message: str, record: Record) -> tuple[str, str]:
    """Return the input field and the words for one error about the field `path` of a RecordSet."""
    if path == "spec.name" and record.name == APEX and record.type in _AT_APEX:
        return "name", _AT_APEX[record.type]
    # A Provider's rule is reported for the whole spec, but the rule's own message can name a field.
    if path == "spec" and (rule := re.search(r"\((spec\.[\w.]+): (.*)\)$", message)):
        path, message = rule.groups()
    if about_routing := explain_routing_error(message) or explain_routing_error(f"{path}: {message}"):
        return about_routing
    step = re.match(r"spec\.(\w+)", path)
    if step is None or step[1] not in _SUBJECTS:
        return "", f"{path}: {message}" if path else message
    field, subject = _SUBJECTS[step[1]]
    return field, rephrase(subject, message)


def rephrase(subject: str, message: str) -> str:
    """Turn an admission message of the form `found X, expected Y` into `SUBJECT X is not allowed; use Y`.

    Any other message is only prefixed with `subject`.
    """
    if found := re.fullmatch(r"(?:[\w ]+: )?found (.*?), expected (.*)", message, re.DOTALL):
        return f"{subject} {found[1]} is not allowed; use {found[2]}"
    return f"{subject} {message}"
