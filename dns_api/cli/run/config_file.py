"""The configuration file of `dns-api up`: a TOML file whose keys are the command's long options.

The file only supplies defaults to the option parser, so a key has the type, limits and checks of its option.
"""

import difflib
import errno
import grp
import os
import pwd
import re
import stat
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, ClassVar, Final, override

import typer
from typer.core import TyperCommand, TyperOption

from dns_api.cli.flags import describe_bad_parameter
from lib.base.files import MAX_SETTINGS_BYTES, read_text

DEFAULT_DATA_DIR: Final = Path(".dns-api")
DEFAULT_NAME: Final = "config.toml"
ConfigOption = Annotated[
    Path | None,
    typer.Option(
        "--config", metavar="FILE", help=f"TOML file of options. Default: {DEFAULT_NAME} in the data directory."
    ),
]
_NOT_SETTINGS: Final = frozenset({"config", "check", "example", "help", "help_all"})
_META_KEY: Final = "dns-api.config-file"


class ConfigFileError(typer.BadParameter):
    """The file is unreadable, or one of its settings is invalid."""

    def __init__(self, path: Path, problem: str) -> None:
        super().__init__(f"{path}: {problem}")

    @override
    def format_message(self) -> str:
        return self.message


@dataclass(frozen=True, slots=True)
class ConfigFile:
    """The file's location, even if the default file does not exist, and the command line that it was read for.

    `used` has the keys that are in effect, and `overridden` those that a flag or environment variable replaces.
    """

    path: Path
    args: tuple[str, ...]
    used: frozenset[str]
    overridden: tuple[str, ...]


def config_file_of(context: Any) -> ConfigFile:  # Typer's context type is private.
    found: ConfigFile = context.meta[_META_KEY]
    return found


def settings_of(command: Any) -> dict[str, TyperOption]:
    """Return the options that the file can set, by key."""
    options = (each for each in command.params if isinstance(each, TyperOption) and each.name not in _NOT_SETTINGS)
    return {max(each.opts, key=len).removeprefix("--"): each for each in options}


class ConfigFileCommand(TyperCommand):
    """A command with a ConfigOption named `config` and an option `data_dir`."""

    has_all_options: ClassVar[bool] = True
    """False for a command that parses only some of the options, and so cannot tell which keys are unknown."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        given, _, _ = self.make_parser(ctx).parse_args(args=list(args))
        if given.get("help") or given.get("help_all") or ctx.resilient_parsing:
            return super().parse_args(ctx, args)
        path, table = _find_and_read(given)
        options = settings_of(self)
        if not self.has_all_options:
            table = {key: value for key, value in table.items() if key in options}
        defaults = {key: _convert(path, key, value, options) for key, value in table.items()}
        ctx.default_map = {options[key].name: value for key, value in defaults.items()}
        overridden = tuple(key for key in table if options[key].name in given or options[key].resolve_envvar_value(ctx))
        ctx.meta[_META_KEY] = ConfigFile(path, tuple(args), frozenset(table).difference(overridden), overridden)
        with _blame_file(ctx):
            return super().parse_args(ctx, args)

    @override
    def invoke(self, ctx: Any) -> Any:
        with _blame_file(ctx):
            return super().invoke(ctx)


def _find_and_read(given: Mapping[str, Any]) -> tuple[Path, dict[str, Any]]:
    if given.get("config") is not None:
        path = Path(given["config"]).absolute()
        return path, _read(path)
    path = (Path(given.get("data_dir") or DEFAULT_DATA_DIR) / DEFAULT_NAME).absolute()
    if not os.path.lexists(path):
        return path, {}
    # The user did not name this file, and the permissions of the data directory have not been checked yet.
    if path.lstat().st_uid not in (0, os.geteuid()):
        raise ConfigFileError(path, "it belongs to another user; change its owner, or name it with --config")
    table = _read(path)
    if "data-dir" in table:
        raise ConfigFileError(path, "data-dir: a file in the data directory cannot move it; use --data-dir or --config")
    return path, table


def _read(path: Path) -> dict[str, Any]:
    try:
        _check_writers(path)
        return tomllib.loads(read_text(path, MAX_SETTINGS_BYTES))
    except OSError as error:
        fix = "" if error.errno in (errno.EFBIG, errno.EILSEQ) else "; check --config and the file's permissions"
        raise ConfigFileError(path, f"{error.strerror}{fix}") from error
    except (ValueError, RecursionError) as error:
        raise ConfigFileError(path, f'{error}; write each setting once, like dns = ["192.0.2.53:53"]') from error


def _check_writers(path: Path) -> None:
    """Refuse a file that other users can write, because its settings control all of DNS."""
    status = path.stat()
    if not stat.S_ISREG(status.st_mode):  # Such as /dev/null or a pipe.
        return
    if status.st_mode & stat.S_IWOTH:
        raise ConfigFileError(path, "every user can write it; check its content, and run `chmod go-w` on it")
    if status.st_mode & stat.S_IWGRP and not _is_private_group(status):
        raise ConfigFileError(path, "its group can write it; check its content, and run `chmod go-w` on it")


def _is_private_group(status: os.stat_result) -> bool:
    """Return whether a file's group is only its owner's. Systems with such groups create files with mode 664."""
    try:
        owner, group = pwd.getpwuid(status.st_uid).pw_name, grp.getgrgid(status.st_gid)
    except KeyError:
        return False
    return {group.gr_name, *group.gr_mem} == {owner}


def _convert(path: Path, key: str, value: object, options: Mapping[str, TyperOption]) -> bool | str | list[str]:
    """Return a value as the command line would give it. Raises ConfigFileError."""
    if isinstance(value, dict):
        raise ConfigFileError(path, f"{key}: the file has no sections; write each setting at the top level")
    option = options.get(key)
    if option is None:
        raise ConfigFileError(path, f"{key}: unknown setting; {_suggest(key, options)}")
    if option.is_flag:
        if not isinstance(value, bool):
            raise ConfigFileError(path, f"{key}: must be true or false without quotes, got {value!r}")
        return value
    if isinstance(value, list) and not option.multiple:
        raise ConfigFileError(path, f"{key}: must be a single value, not a list")
    values = value if isinstance(value, list) else [value]
    if not values:
        raise ConfigFileError(path, f"{key}: the list is empty; remove the setting to get the default")
    for each in values:
        if isinstance(each, bool) or not isinstance(each, str | int | float) or "\0" in str(each):
            raise ConfigFileError(path, f"{key}: must be quoted text or a number, as for --{key}, got {each!r}")
    return list(map(str, values)) if option.multiple else str(value)


def _suggest(key: str, options: Mapping[str, TyperOption]) -> str:
    name = key.lstrip("-").replace("_", "-").lower()
    if name.startswith("no-") and name.removeprefix("no-") in options:
        return f"write {name.removeprefix('no-')} = false"
    if similar := difflib.get_close_matches(name, options, n=1):
        return f"did you mean {similar[0]}?"
    return "the settings are the options in `dns-api up --help-all`, without their dashes"


@contextmanager
def _blame_file(ctx: Any) -> Iterator[None]:
    """Report a bad option by its key in the file, if that is where its value came from."""
    try:
        yield
    except typer.BadParameter as error:
        file = config_file_of(ctx)
        hint = error.param_hint or (error.param.opts if error.param else "")
        flags = set(re.findall(r"-[\w-]+", str(hint)))
        keys = [key for key, each in settings_of(ctx.command).items() if key in file.used and flags & set(each.opts)]
        if not keys:
            raise
        raise ConfigFileError(file.path, f"{', '.join(keys)}: {describe_bad_parameter(error)}") from None
