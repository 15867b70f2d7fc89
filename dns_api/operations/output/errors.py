"""The errors of operations, and the wording of errors from the API server."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from lib.kube.errors import Conflict, Forbidden, KubeError, NotFound, StatusCause, add_quoting_hint

_TYPE_ERROR_PATTERN: Final = re.compile(r"(?:^\s*|\): )\.(?P<field>\S+): (?P<message>.+)$", re.MULTILINE)
_STRICT_ERROR_PATTERN: Final = re.compile(r'(?P<message>unknown field|duplicate field) "(?P<field>[^"]+)"')
_MISSING_NAMESPACE_PATTERN: Final = re.compile(r'namespaces "(?P<name>[^"]+)" not found')
_RBAC_PATTERN: Final = re.compile(
    r'cannot (?P<verb>\w+) resource "(?P<resource>\w+)".*?(namespace "(?P<namespace>.+?)"|$)'
)
_NAMED_USER_PATTERN: Final = re.compile(r'User "(token|sso):')
_OWNER_HINT: Final = "ask the owner of the installation to do this, or for another role"
_FORCE_HINT: Final = (
    "other field managers own these fields; remove them from the manifest, or take ownership with --force"
)


class CommandError(Exception):
    """An operation cannot continue.

    `problem` and `fix` must be right for every front end, so they name no flags. `cli_fix` replaces `fix` on the
    command line, where `str(error)` is printed. The console shows `plain`.
    """

    def __init__(self, problem: str, fix: str = "", *, cli_fix: str = "") -> None:
        super().__init__("; ".join(filter(None, (problem, cli_fix or fix))))
        self.problem, self.fix, self.cli_fix = problem, fix, cli_fix
        self.plain = "; ".join(filter(None, (problem, fix)))


class StalePlanError(CommandError):
    """Something changed between planning and writing."""


class NotInEffectError(CommandError):
    """A change is saved, but has not taken effect yet."""


class RefusedError(NotInEffectError):
    """A change is saved, but a controller or provider has refused it. Waiting longer will not help."""


class UnconfirmedError(NotInEffectError):
    """A change is saved, but a safeguard holds it back until someone confirms it."""


class LeftoverError(CommandError):
    """A change has taken effect, except for `leftovers` that could not be known before it was made."""

    def __init__(self, leftovers: Sequence[CommandError]) -> None:
        super().__init__("\n".join(map(str, leftovers)))
        self.leftovers = leftovers


def format_api_error(error: KubeError) -> Iterator[str]:
    """Yield one line per field error, or the error message if there are none, followed by any hints."""
    causes = parse_causes(error)
    if not causes:
        yield from error.message.splitlines()
    for cause in causes:
        yield add_quoting_hint(f"{cause.field}: {cause.message}") if cause.field else cause.message
    if isinstance(error, NotFound) and (absent := _MISSING_NAMESPACE_PATTERN.fullmatch(error.message)):
        yield f"choose an existing namespace, or apply a manifest of kind Namespace with the name {absent['name']}"
    if isinstance(error, Conflict) and any(cause.reason == "FieldManagerConflict" for cause in causes):
        yield _FORCE_HINT
    if isinstance(error, Forbidden) and (denied := _RBAC_PATTERN.search(error.message)):
        has_named_role = _NAMED_USER_PATTERN.search(error.message) and denied["resource"] != "zoneclasses"
        yield _OWNER_HINT if has_named_role else _rbac_hint(**denied.groupdict())


def _rbac_hint(verb: str, resource: str, namespace: str | None) -> str:
    if namespace is None:
        return "this needs cluster-wide access; ask an administrator to do it"
    if verb == "list":
        return f"select your own namespace with -n, or ask for access to namespace {namespace}"
    if resource == "zoneclasses":
        return "name servers and DNSSEC are set in a ZoneClass; ask an administrator to create or change it"
    return f"ask an administrator of namespace {namespace} to do this"


def parse_causes(error: KubeError) -> list[StatusCause]:
    """Extract the field errors from an API error.

    Server-side apply and strict decoding report unknown fields and type mismatches only in the message, so the
    message is parsed when `details.causes` is empty.
    """
    if error.causes:
        return [StatusCause(_field_path(each.field), each.reason, each.message) for each in error.causes]
    for pattern in (_TYPE_ERROR_PATTERN, _STRICT_ERROR_PATTERN):
        if found := list(pattern.finditer(error.message)):
            return [StatusCause(each["field"], "FieldValueInvalid", each["message"]) for each in found]
    return []


def _field_path(field: str) -> str:
    """Normalize a field path. The API server uses `<nil>` for errors that have no field."""
    return "" if field == "<nil>" else field.removeprefix(".")
