"""The fields of the record form that edit `options.routing`."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from controllers.api.routing import HealthCheck, format_health_check
from dns_api.operations.input.routing import NO_EDIT, Member, RoutingEdit, Spec, listed_values, routing_of
from dns_api.operations.output.manifests import dump_yaml


def routing_form(spec: Spec) -> dict[str, str]:
    """Return the values of the fields. What the first three cannot express goes into the YAML field `routing`."""
    rest, form = dict(routing_of(spec)), {}
    with suppress(KeyError, ValueError):
        form["health_check"] = format_health_check(HealthCheck.model_validate(rest["healthCheck"]))
        del rest["healthCheck"]
    form["backup"] = "\n".join(rest.pop("backup", ()))
    members = rest.get("weighted", ())
    if all(listed_values(each) and each.keys() <= {"id", "weight", "value", "values"} for each in members):
        form["weights"] = "\n".join(_format_weight(each, members) for each in members)
        rest.pop("weighted", None)
    return form | {"routing": dump_yaml([rest]).removeprefix("---\n") if rest else ""}


def _format_weight(member: Member, members: Sequence[Member]) -> str:
    """Leave out an ID that repeats the values, unless the short form would also select another member."""
    values = listed_values(member)
    line = f"{','.join(values)}={member.get('weight')}"
    is_unique = sum(listed_values(each) == values for each in members) == 1
    return line if is_unique and member["id"] == ",".join(values) else f"{member['id']}={line}"


def read_routing_form(form: Mapping[str, str]) -> RoutingEdit:
    """Return the edit that a submitted form asks for. An edit replaces the routing, whereas a new value adds to it."""

    def lines(name: str) -> list[str] | None:
        return [line.strip() for line in form.get(name, "").splitlines() if line.strip()] or None

    if "routing" not in form:
        return NO_EDIT
    replaces = bool(form.get("key"))
    policy = form["routing"] if replaces or form["routing"].strip() else None
    return RoutingEdit(form.get("health_check", "").strip() or None, lines("backup"), lines("weights"), policy)
