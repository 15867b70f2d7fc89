"""The words of the command line that typer would take from Python: `TEXT` for `<str>`, and what was found beside what is allowed.

Owns these words for every command, so that no option has to repeat them. A metavar of an option's own goes before them.

Boolean options as programs of Kubernetes spell them: `--flag=true` and `--flag=false` beside `--flag` and `--no-flag`.

Owns the translation, for every boolean option of a command. An option that has no `--no-` form takes no value.

Options of a command in groups: a frozen dataclass for each, whose fields are options as typer reads them.

Owns the joining of groups into one command, so that a command with many options stays a function of a few values.

The forms of what a command tells: a table for people, one JSON document for programs.

Lengths of time as options spell them: 30, 30s, 2m, 1h30m.

Addresses as options spell them: HOST:PORT, with brackets around IPv6, or :PORT for all addresses of the machine.
"""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import is_dataclass
from enum import StrEnum
from typing import Annotated, Any, Final, get_type_hints

import typer
from pydantic import ValidationError
from typer.core import TyperArgument, TyperCommand, TyperGroup, TyperOption

_EXPECTED_VALUES: Final = {
    "int_parsing": "a whole number",
    "float_parsing": "a number",
    "greater_than_equal": "{ge} or more",
    "less_than_equal": "{le} or less",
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
    """A group whose commands speak to people who know no Python."""

    def get_command(self, ctx: Any, cmd_name: str) -> Any:  # typer has no public names of these types
        """Return a command, its options in these words."""
        command = super().get_command(ctx, cmd_name)
        for each in (command, *getattr(command, "commands", {}).values()):
            for parameter in getattr(each, "params", ()):
                _set_metavar(parameter, ctx)
        return command

    def invoke(self, ctx: Any) -> Any:
        """Run what was called; raises typer.BadParameter for options that are wrong."""
        try:
            return super().invoke(ctx)
        except typer.BadParameter as error:
            if isinstance(error.__cause__, ValidationError):
                error.message = _format_validation_error(error.__cause__)
            raise


def _format_validation_error(error: ValidationError) -> str:
    field_error = error.errors()[0]
    if field_error["type"] == "value_error":
        return str(field_error["ctx"]["error"])
    expected = _EXPECTED_VALUES.get(field_error["type"], field_error["msg"]).format(**field_error.get("ctx", {}))
    return f"found {field_error['input']!r}, allowed is {expected}"


def _set_metavar(parameter: object, ctx: Any) -> None:
    if isinstance(parameter, TyperArgument):  # its name stands there, and says what it is
        parameter.display_type_rich = lambda ctx: None  # type: ignore[method-assign]  # there is no setting for it
    elif isinstance(parameter, TyperOption) and parameter.metavar is None:
        parameter.metavar = _METAVARS.get(parameter.display_type(ctx))


_TRUE: Final = frozenset({"1", "t", "T", "true", "TRUE", "True"})
_FALSE: Final = frozenset({"0", "f", "F", "false", "FALSE", "False"})
"""What Go's strconv.ParseBool takes, which reads the flags of such programs."""


class BooleanFlagCommand(TyperCommand):
    """A command whose boolean options may be given a value."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:  # its context's type is no public name of typer
        """Read the command line; raises typer.BadParameter for a value that is neither true nor false."""
        flags = {
            on: off
            for option in self.params
            if isinstance(option, TyperOption) and option.is_bool_flag
            for on, off in zip(option.opts, option.secondary_opts, strict=False)
        }
        return super().parse_args(ctx, _normalize_bool_flags(args, flags))


def read_bool_flag(args: Sequence[str], flag: str, default: bool) -> bool:
    """Say what a command line makes of a switch, `flag` being without `--`; values that are neither true nor false count for nothing."""
    enabled = default
    for arg in args:
        if arg in (f"--{flag}", f"--no-{flag}"):
            enabled = arg == f"--{flag}"
        elif (value := arg.removeprefix(f"--{flag}=")) != arg and value in _TRUE | _FALSE:
            enabled = value in _TRUE
    return enabled


def _normalize_bool_flags(args: Sequence[str], flags: dict[str, str]) -> list[str]:
    """Return the words with each `--on=VALUE` as the option that means it; what follows a bare `--` is not read."""
    end = args.index("--") if "--" in args else len(args)
    return [*(_normalize_bool_flag(each, flags) for each in args[:end]), *args[end:]]


def _normalize_bool_flag(arg: str, flags: dict[str, str]) -> str:
    name, equals, value = arg.partition("=")
    if not equals or name not in flags:
        return arg
    if value in _TRUE:
        return name
    if value in _FALSE:
        return flags[name]
    raise typer.BadParameter(f"found {value!r}, allowed are true and false", param_hint=name)


def with_option_groups(command: Callable[..., None]) -> Callable[..., None]:
    """Return the command with the fields of its dataclass parameters in place of these parameters.

    Field names become option names, so no two groups may have one in common; raises ValueError when they do.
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
    def wrapper(**kwargs: Any) -> None:
        for name, kind in groups.items():
            kwargs[name] = _pop_value(name, kind, kwargs)
        command(**kwargs)

    wrapper.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]  # what typer looks at
    wrapper.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return wrapper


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
    """The forms of `-o`."""

    TABLE = "table"
    JSON = "json"


OutputFormatOption = Annotated[OutputFormat, typer.Option("--output", "-o", help="Form of the output.")]


_DURATION_PATTERN: Final = re.compile(r"(?:(\d+)h)?(?:(\d+)m)?(?:(\d+(?:\.\d+)?)s?)?")


def parse_duration(text: str, option: str) -> float:
    """Return seconds; raises typer.BadParameter, which names what was found and what is allowed."""
    match = _DURATION_PATTERN.fullmatch(text.strip())
    if not text.strip() or match is None:
        raise typer.BadParameter(
            f"found {text!r}, allowed is a length of time, such as 30s, 5m or 1h30m", param_hint=option
        )
    hours, minutes, seconds = match.groups()
    return 3600 * int(hours or 0) + 60 * int(minutes or 0) + float(seconds or 0)


_ADDRESS_SYNTAX: Final = "HOST:PORT, such as 127.0.0.1:5353 or [::1]:5353"


def parse_address(text: str, option: str) -> tuple[str, int]:
    """Return address and port; raises typer.BadParameter, which names the option, what was found and what is allowed."""
    address = _split_host_port(text)
    if address is None or not address[0]:
        raise typer.BadParameter(f"found {text!r}, allowed is {_ADDRESS_SYNTAX}", param_hint=option)
    return address


def parse_listen_address(text: str, option: str) -> tuple[str | None, int]:
    """Return where to listen, for :PORT without an address, which stands for all of them; raises as `parse_address` does."""
    address = _split_host_port(text)
    if address is None:
        raise typer.BadParameter(
            f"found {text!r}, allowed is {_ADDRESS_SYNTAX}, or :PORT for all addresses", param_hint=option
        )
    host, port = address
    return host or None, port


def _split_host_port(text: str) -> tuple[str, int] | None:
    host, colon, port = text.rpartition(":")
    bare = host.removeprefix("[").removesuffix("]")
    ambiguous = (":" in host and bare == host) or (bool(host) and not bare)
    if not colon or ambiguous or not (port.isascii() and port.isdigit()) or int(port) > 65535:
        return None
    return bare, int(port)
