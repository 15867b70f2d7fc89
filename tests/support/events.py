"""Selecting Events as `kubectl describe` does. An Event that lacks the UID of its object is never shown."""

from tests.support.objects import Object


def is_shown_for(event: Object, obj: Object) -> bool:
    """Return whether `describe` shows an Event for an object that was read from the API."""
    involved, metadata = event["involvedObject"], obj["metadata"]
    is_same_name = all(involved.get(field) == metadata.get(field) for field in ("namespace", "name"))
    return bool(is_same_name and involved["kind"] == obj["kind"] and involved.get("uid") == metadata["uid"])


def is_shown_for_name(event: Object, name: str) -> bool:
    """Return whether `describe` can show an Event for an object of this name, which may have been deleted since."""
    involved = event["involvedObject"]
    return bool(involved["name"] == name and involved.get("uid"))
