"""Who has written an object, as far as its metadata tells."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from controllers.api.action import Stamp, read_stamp
from controllers.api.group import CHANGED_BY_ANNOTATION
from lib.kube.objects import ObjectMeta

MAX_AUTHOR_CHARS: Final = 200
_USER_PREFIXES: Final = ("token:", "sso:")


@dataclass(frozen=True, slots=True)
class Authors:
    """Set `trusts_users` only if the API server writes CHANGED_BY_ANNOTATION. In a cluster, any tenant can."""

    trusts_users: bool

    def find_user(self, meta: ObjectMeta) -> str | None:
        """Return the authenticated user who last wrote an object."""
        user = meta.annotations.get(CHANGED_BY_ANNOTATION) if self.trusts_users else None
        return user and user[:MAX_AUTHOR_CHARS]

    def check(self, author: str) -> str:
        """Return a name that a client has chosen, unless it could be taken for an authenticated one.

        A user can leave any field manager on a RecordSet, under which a later change by the owner may appear.
        """
        could_be_user = ":" in author or not author.isascii()
        resembles_user = could_be_user if self.trusts_users else author.startswith(_USER_PREFIXES)
        return "" if resembles_user else author[:MAX_AUTHOR_CHARS]


def find_stamp(meta: ObjectMeta, write: str) -> Stamp | None:
    """Return the stamp of an action, unless it was left by another write than `write`."""
    stamp = read_stamp(meta.annotations)
    return stamp if stamp and stamp.write == write else None


def find_manager(meta: ObjectMeta, changed: Collection[str]) -> str:
    """Return a field manager that owns one of these fields of the spec, or "". Clients choose this name themselves."""
    return next((name for name, fields in meta.spec_managers if any(each in changed for each in fields)), "")
