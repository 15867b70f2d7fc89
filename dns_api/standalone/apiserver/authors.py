"""Recording who has made a change, in the log and for a zone's history."""

import logging
from contextvars import ContextVar
from typing import Final
from urllib.parse import unquote

import structlog

from controllers.api.action import MAX_MESSAGE_CHARS, notes_in
from controllers.api.group import CHANGED_BY_ANNOTATION, RECORD_SETS, ZONES
from dns_api.standalone.apiserver.request import RequestTarget, UserInfo
from dns_api.standalone.resource import JsonObject
from lib.kube.transport import MESSAGE_MARK

log = structlog.get_logger()
_unfiltered_log = structlog.wrap_logger(None, wrapper_class=structlog.make_filtering_bound_logger(logging.INFO))
_USER_AGENT: Final = ContextVar("user_agent", default="")


def note_user_agent(text: str) -> None:
    """Keep the User-Agent of the current request, because it can have the message of a command."""
    _USER_AGENT.set(text)


def log_change(verb: str, target: RequestTarget, user: UserInfo) -> None:
    """Log a stored write, unless dns-api has made it itself.

    The log level does not apply to a user with a role, because nothing else says who has changed or deleted a Zone.
    """
    if user.is_client:
        kind, namespace, name = target.resource.kind, target.namespace, target.name
        logger = _unfiltered_log if user.is_limited else log
        message = unquote(_USER_AGENT.get().partition(MESSAGE_MARK)[2])[:MAX_MESSAGE_CHARS]
        reason = {"message": message} if message and message.isprintable() else {}
        logger.info("Object changed", user=user.name, verb=verb, kind=kind, namespace=namespace, name=name, **reason)


def record_author(target: RequestTarget, new: JsonObject, old: JsonObject | None, user: UserInfo) -> None:
    """Make the annotation of a RecordSet or a Zone name the user behind its spec and comment, whatever the request has set it to.

    It is absent if that was the owner or a controller. `new` must have its own `metadata`, which is changed in place.
    """
    if target.resource.storage_key not in ((RECORD_SETS.group, RECORD_SETS.plural), (ZONES.group, ZONES.plural)):
        return
    metadata = new["metadata"]
    if old is not None and _edited_fields(old["metadata"]) == _edited_fields(metadata):
        author = old["metadata"].get("annotations", {}).get(CHANGED_BY_ANNOTATION)
    else:
        author = user.name if user.is_limited else None
    annotations = dict(metadata.pop("annotations", {}))
    annotations.pop(CHANGED_BY_ANNOTATION, None)
    if author is not None:
        annotations[CHANGED_BY_ANNOTATION] = author
    if annotations:
        metadata["annotations"] = annotations


def _edited_fields(metadata: JsonObject) -> object:
    return metadata.get("generation"), notes_in(metadata.get("annotations") or {})


def keep_finalizers(new: JsonObject, old: JsonObject, user: UserInfo) -> None:
    """Restore the finalizers that a user with a role has left out, as a manifest does that replaces an object.

    Without them, the object would vanish at its deletion, and nothing would say who has deleted it.
    """
    held = old["metadata"].get("finalizers")
    if user.is_limited and held and "deletionTimestamp" not in old["metadata"]:
        new["metadata"]["finalizers"] = list(dict.fromkeys((*held, *new["metadata"].get("finalizers", ()))))
