"""Deletion and error handling shared by the cleanup controllers."""

from __future__ import annotations

from collections.abc import Awaitable

from kube.client import PropagationPolicy
from standalone.apiserver.context import ApiContext
from standalone.apiserver.delete import DeleteOptions, delete
from standalone.apiserver.request import RequestTarget, UserInfo
from standalone.status import ApiError
from standalone.store.errors import StoreError
from standalone.store.record import Key, Record

RETRYABLE_ERRORS = (ApiError, StoreError)
MAX_CONCURRENT_DELETES = 32


def resolve_target(api: ApiContext, key: Key) -> RequestTarget | None:
    """Return the request target for a stored object, or None if its resource is not served."""
    resource = api.registry.lookup_stored(key.group, key.plural)
    return None if resource is None else RequestTarget(resource, key.namespace, key.name)


async def delete_record(
    api: ApiContext, record: Record, propagation: PropagationPolicy | None, user: UserInfo, *, check_uid: bool = True
) -> None:
    """Delete an object, unless it is terminating, gone, recreated or not served. Raises ApiError."""
    if not record.terminating and (target := resolve_target(api, record.key)):
        options = DeleteOptions(propagation, record.uid if check_uid else None)
        await ignore_not_found_or_conflict(delete(api, target, options, user))


async def ignore_not_found_or_conflict(write: Awaitable[object]) -> None:
    """Await a write, ignoring errors that mean the object was deleted or recreated."""
    try:
        await write
    except ApiError as error:
        if error.code not in (404, 409):
            raise
