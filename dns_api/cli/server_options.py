"""Parsing of the options that name DNS servers."""

import typer

from controllers.probe.address import Address, ServerName, parse_server
from dns_api.cli.flags import as_usage_error


def parse_resolvers(texts: list[str] | None) -> tuple[Address, ...]:
    resolvers = [parse_server_option(each, "--resolver") for each in texts or ()]
    if names := [str(each) for each in resolvers if isinstance(each, ServerName)]:
        raise typer.BadParameter(f"must be an IP address, got {names[0]!r}", param_hint="--resolver")
    return tuple(each for each in resolvers if isinstance(each, Address))


def parse_server_option(text: str, option: str) -> Address | ServerName:
    with as_usage_error(option):
        return parse_server(text)
