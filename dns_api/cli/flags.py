"""Typer extensions and parsers for common flag values."""

import functools
import inspect
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import is_dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, Final, get_type_hints, override

import orjson
import typer
from typer.core import TyperArgument, TyperCommand, TyperGroup, TyperOption

from dns_api.cli.output import escaped_output
from dns_api.operations.input.arguments import FALSE_VALUES, TRUE_VALUES
from lib.base import duration
from lib.base.address import split_host_port

if TYPE_CHECKING:
    from pydantic import ValidationError

_EXPECTED_VALUES: Final = {
    "int_parsing": "an integer",
    "float_parsing": "a number",
    "greater_than_equal": "at least {ge}",
    "less_than_equal": "at most {le}",
}
_METAVARS: Final = {
    "<str>": "TEXT",
    "<list[str]>": "TEXT",
    "<path>": "PATH",
    "<list[Path]>": "PATH",
    "<int>": "N",
    "<int range>": "N",
    "<float>": "N",
    "<float range>": "N",
}


class RootGroup(TyperGroup):
    """The top-level command, which applies the rules that all commands share.

    It escapes all output, rejects repeated options, and removes Python type names from help and validation errors.
    """

    @override
    def main(self, *args: Any, **kwargs: Any) -> Any:
        # Without `color`, Typer would silently drop ANSI sequences from a pipe before they can be escaped.
        kwargs["color"] = True
        with escaped_output():
            return super().main(*args, **kwargs)

    @override
    def get_command(self, ctx: Any, cmd_name: str) -> Any:  # Typer's types are private.
        command = super().get_command(ctx, cmd_name)
        if command is None:
            return None
        for each in (command, *getattr(command, "commands", {}).values()):
            reject_repeated_options(each)
            # Typer would cut the first sentence off at the end of the line. An explicit summary is wrapped instead.
            each.short_help = each.get_short_help_str(limit=sys.maxsize)
            for parameter in each.params:
                _set_metavar(parameter, ctx)
        return command

    @override
    def invoke(self, ctx: Any) -> Any:
        try:
            return super().invoke(ctx)
        except typer.BadParameter as error:
            error.message = describe_bad_parameter(error)
            raise


def reject_repeated_options(command: Any) -> None:
    """Make it a usage error to give an option two values if it takes one. Typer would silently use the last."""
    command.make_parser = functools.partial(_StrictParser, command)


class _StrictParser:
    """A wrapper for Typer's private parser, which is the only part that sees each occurrence of an option."""

    def __init__(self, command: Any, ctx: Any) -> None:
        self._parser = type(command).make_parser(command, ctx)
        self._ctx = ctx

    def __getattr__(self, name: str) -> Any:
        return getattr(self._parser, name)

    def parse_args(self, args: list[str]) -> Any:
        given = set(args)  # The parser consumes the list.
        try:
            values, rest, occurrences = self._parser.parse_args(args=args)
        except typer.TyperException as error:
            unknown_option = getattr(error, "option_name", "")  # Typer's class for an unknown option is private.
            if (output := unknown_option.removeprefix("--")) in _list_output_formats(self._ctx):
                self._ctx.fail(f"No such option: {unknown_option}. Use -o {output}.")
            raise
        is_completing = self._ctx.resilient_parsing
        for option, count in Counter(occurrences).items():
            if count > 1 and not is_completing and (problem := _describe_repetition(option, given)):
                self._ctx.fail(problem)
        return values, rest, occurrences


def _list_output_formats(ctx: Any) -> list[str]:
    """Return the values that the command's -o accepts, as its help shows them."""
    for option in ctx.command.params:
        if "-o" in option.opts:
            return re.findall(r"[\w-]+", option.display_type(ctx))
    return []


def _describe_repetition(option: TyperOption, args: set[str]) -> str:
    """Return why an option cannot be repeated, or "" if no input is lost by that."""
    name = max(option.opts, key=len)
    if option.multiple or option.count:
        return ""
    if not option.is_flag:
        return f"{name} takes one value, but is given more than once. Keep only one."
    if args.intersection(option.opts) and args.intersection(option.secondary_opts):
        return f"{name} and {option.secondary_opts[0]} contradict each other. Keep only one."
    return ""


def describe_bad_parameter(error: typer.BadParameter) -> str:
    """Return what is wrong with an option's value, without Python type names."""
    from pydantic import ValidationError  # Slow to import, and `dns-api --help` does not need it.

    return _format_validation_error(error.__cause__) if isinstance(error.__cause__, ValidationError) else error.message


@contextmanager
def as_usage_error(option: str | None, expected: type[Exception] = ValueError) -> Iterator[None]:
    """Report an `expected` exception from the block as an invalid value of `option`."""
    try:
        yield
    except expected as error:
        raise typer.BadParameter(str(error), param_hint=option) from error


def _format_validation_error(error: ValidationError) -> str:
    field_error = error.errors()[0]
    if field_error["type"] == "value_error":
        return str(field_error["ctx"]["error"])
    expected = _EXPECTED_VALUES.get(field_error["type"], field_error["msg"]).format(**field_error.get("ctx", {}))
    return f"must be {expected}, got {field_error['input']!r}"


def _set_metavar(parameter: object, ctx: Any) -> None:
    if isinstance(parameter, TyperArgument):  # The argument's name is descriptive enough.
        parameter.display_type_rich = lambda ctx: None  # type: ignore[method-assign]  # Typer has no setting for this.
    elif isinstance(parameter, TyperOption) and parameter.metavar is None:
        parameter.metavar = _METAVARS.get(parameter.display_type(ctx))


class BooleanFlagCommand(TyperCommand):
    """A command that also accepts `--flag=true` and `--flag=false`, as Kubernetes components do."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:  # Typer's context type is private.
        flags = {
            on: off
            for option in self.params
            if isinstance(option, TyperOption) and option.is_bool_flag
            for on, off in zip(option.opts, option.secondary_opts, strict=False)
        }
        return super().parse_args(ctx, _normalize_bool_flags(args, flags))


def _normalize_bool_flags(args: Sequence[str], flags: dict[str, str]) -> list[str]:
    """Rewrite `--flag=VALUE` as `--flag` or `--no-flag`, stopping at `--`."""
    end = args.index("--") if "--" in args else len(args)
    return [*(_normalize_bool_flag(each, flags) for each in args[:end]), *args[end:]]


def _normalize_bool_flag(arg: str, flags: dict[str, str]) -> str:
    name, equals, value = arg.partition("=")
    if not equals or name not in flags:
        return arg
    if value in TRUE_VALUES:
        return name
    if value in FALSE_VALUES:
        return flags[name]
    raise typer.BadParameter(f"must be true or false, got {value!r}", param_hint=name)


def with_option_groups[Result](command: Callable[..., Result]) -> Callable[..., Result]:
    """Wrap a command so that the fields of its dataclass parameters become options.

    Raises ValueError if two dataclasses share a field name.
    """
    hints = get_type_hints(command, include_extras=True)
    parameters: list[inspect.Parameter] = []
    groups: dict[str, Any] = {}
    for parameter in inspect.signature(command).parameters.values():
        kind = hints[parameter.name]
        if is_dataclass(kind):
            groups[parameter.name] = kind
        parameters += _expand_parameter(parameter.name, kind, parameter.default)

    @functools.wraps(command)
    def wrapper(**kwargs: Any) -> Result:
        for name, kind in groups.items():
            kwargs[name] = _pop_value(name, kind, kwargs)
        return command(**kwargs)

    wrapper.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]  # Read by Typer.
    wrapper.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return wrapper


def add_group(app: typer.Typer, group: typer.Typer, *commands: Callable[..., None]) -> None:
    """Add a group of subcommands. The function `confirm_no_ds_command` becomes the subcommand `confirm-no-ds`."""
    for command in commands:
        group.command(command.__name__.removesuffix("_command").replace("_", "-"))(with_option_groups(command))
    app.add_typer(group)


def _expand_parameter(name: str, kind: Any, default: Any) -> Iterator[inspect.Parameter]:
    if isinstance(kind, type) and is_dataclass(kind):
        hints = get_type_hints(kind, include_extras=True)
        for field in inspect.signature(kind).parameters.values():
            yield from _expand_parameter(field.name, hints[field.name], field.default)
    else:
        yield inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=kind)


def _pop_value(name: str, kind: Any, values: dict[str, Any]) -> Any:
    if isinstance(kind, type) and is_dataclass(kind):
        return kind(**{field: _pop_value(field, hint, values) for field, hint in get_type_hints(kind).items()})
    return values.pop(name)


class OutputFormat(StrEnum):
    TABLE = "table"
    JSON = "json"
    YAML = "yaml"


OutputFormatOption = Annotated[OutputFormat, typer.Option("--output", "-o", help="Output format.")]


def print_objects(objects: Sequence[Mapping[str, Any]], output: str) -> None:
    """Print objects as a List without managedFields, as `get` does."""
    items = [{**each, "metadata": dict(each["metadata"])} for each in objects]
    for each in items:
        each["metadata"].pop("managedFields", None)
    print_data({"apiVersion": "v1", "kind": "List", "items": items}, output)


def print_data(data: object, output: str) -> None:
    typer.echo(format_data(data, output), nl=False)


def format_data(data: object, output: str) -> str:
    """Return the same document for `-o json` and `-o yaml`."""
    from dns_api.operations.output.manifests import dump_yaml  # Slow to import, and `dns-api --help` does not need it.

    text = orjson.dumps(data, option=orjson.OPT_INDENT_2 | orjson.OPT_NON_STR_KEYS).decode() + "\n"
    return dump_yaml([orjson.loads(text)]) if output == OutputFormat.YAML else text


def parse_percent(text: str | None, flag: str) -> int | None:
    if text is None:
        return None
    if not (match := re.fullmatch(r"(100|[0-9]{1,2})%?", text)):
        raise typer.BadParameter("must be a percentage from 0 to 100", param_hint=flag)
    return int(match[1])


def parse_duration(text: str, option: str) -> float:
    """Parse a duration such as 30, 30s or 1h30m into seconds. Raises typer.BadParameter."""
    try:
        return duration.parse_duration(text.strip())
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint=option) from error


_ADDRESS_SYNTAX: Final = "HOST:PORT, such as 127.0.0.1:1053 or [::1]:1053"


def parse_address(text: str, option: str, *, listening: bool = False) -> tuple[str, int]:
    """Parse HOST:PORT. Only an address for `listening` may have port 0. Raises typer.BadParameter."""
    host, port = _parse_host_and_port(text, option, _ADDRESS_SYNTAX, listening=listening)
    if not host:
        raise typer.BadParameter(f"must be {_ADDRESS_SYNTAX}, got {text!r}; the host is missing", param_hint=option)
    return host, port


def parse_listen_address(text: str, option: str) -> tuple[str | None, int]:
    """Parse [HOST]:PORT. A host of None means all addresses. Raises typer.BadParameter."""
    host, port = _parse_host_and_port(text, option, f"{_ADDRESS_SYNTAX}, or :PORT for all addresses", listening=True)
    return host or None, port


def _parse_host_and_port(text: str, option: str, syntax: str, *, listening: bool) -> tuple[str, int]:
    try:
        host, port = split_host_port(text, listening=listening)
    except ValueError as error:
        raise typer.BadParameter(f"must be {syntax}, got {text!r}; {error}", param_hint=option) from error
    if port is None:
        raise typer.BadParameter(f"must be {syntax}, got {text!r}; the port is missing", param_hint=option)
    return host, port


HELP_FLAGS: Final = ("--help", "-h", "--help-all")


def placeholder_command() -> None:
    """Do nothing. Used to list a command in the help without importing it."""
