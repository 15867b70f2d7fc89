"""Parsing of kubectl-style TYPE and TYPE/NAME arguments."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.discovery import ResourceMapper
from lib.kube.discovery import ApiResource


@dataclass(frozen=True, slots=True)
class ResourceArg:
    """A resource type and an optional object name."""

    kind: ApiResource
    name: str = ""


def parse_resource_args(kinds: ResourceMapper, args: Sequence[str]) -> list[ResourceArg]:
    """Parse `TYPE[,TYPE…] [NAME…]` or `TYPE/NAME…`, dropping duplicates. Raises CommandError."""
    if not args:
        raise CommandError("specify a resource as TYPE, TYPE NAME or TYPE/NAME, such as zones or zone/example")
    if slashed := [arg for arg in args if "/" in arg]:
        if len(slashed) < len(args):
            raise CommandError(f"cannot mix {slashed[0]!r} with bare names: use TYPE NAME… or TYPE/NAME…, not both")
        parsed = [each for arg in args for each in _parse_type_and_name(kinds, arg)]
    else:
        parsed = list(_parse_types_then_names(kinds, args))
    return list(dict.fromkeys(parsed))


def _parse_types_then_names(kinds: ResourceMapper, args: Sequence[str]) -> Iterator[ResourceArg]:
    if "" in args:
        raise CommandError("resource types and names must not be empty")
    types, *names = args
    for text in filter(None, types.split(",")):
        for kind in kinds.resolve(text):
            yield from (ResourceArg(kind, name) for name in names or [""])


def _parse_type_and_name(kinds: ResourceMapper, arg: str) -> Iterator[ResourceArg]:
    kind, _, name = arg.partition("/")
    if not kind or not name or "/" in name:
        raise CommandError(f"resource must be TYPE/NAME, such as zone/example, got {arg!r}")
    yield from (ResourceArg(each, name) for each in kinds.resolve(kind))
