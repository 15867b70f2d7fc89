"""JSON merge patch (RFC 7386)."""

from typing import Any

from dns_api.standalone.status import bad_request
from lib.base.text import describe_type


def merge_patch(document: dict[str, Any], patch: Any) -> dict[str, Any]:
    """Return `document` with `patch` merged in. Null removes a key, and lists are replaced.

    Raises ApiError 400 if the patch is not a JSON object.
    """
    if not isinstance(patch, dict):
        raise bad_request(f"error decoding patch: a merge patch must be an object, got {describe_type(patch)}")
    return _merge(document, patch)


def _merge(target: Any, patch: dict[str, Any]) -> dict[str, Any]:
    result = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        elif isinstance(value, dict):
            result[name] = _merge(result.get(name), value)
        else:
            result[name] = value
    return result
