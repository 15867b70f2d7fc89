"""Every command that writes more than one object has a row in the test that kills it at each of its writes."""

from dns_api.cli.main import COMMANDS
from tests.dns_api.cli.command import load_command
from tests.simulator.kills import ROWS

WITHOUT_ROW = {
    "It writes no object.": """
        backup describe doctor get migrate:external-dns plan trace verify wait
        dnssec:export dnssec:status key:list key:show name-server:list ownership:show ownership:verify record:list
        token:list withdrawal:list zone:export zone:history zone:list zone:show
    """,
    "It writes one object.": """
        dnssec:confirm-no-ds dnssec:disable dnssec:enable dnssec:generate dnssec:import dnssec:reset dnssec:rollover
        record:add record:delete token:delete withdrawal:waive zone:confirm zone:evict zone:grant zone:include
        zone:retransfer zone:sources
    """,
    "It runs a daemon.": "console manager server up update-gateway",
}
"""The other commands, by the reason."""


def test_every_command_has_a_row_or_a_reason() -> None:
    exempt = {name for names in WITHOUT_ROW.values() for name in names.split()}
    commands = set()
    for name in COMMANDS:
        subcommands = getattr(load_command(name).commands[name], "commands", ())
        commands |= {f"{name}:{each}" for each in subcommands} or {name}
    first_words = (row.line.split() for row in ROWS)
    with_row = {words[0] if words[0] in commands else ":".join(words[:2]) for words in first_words}
    assert commands == exempt | with_row
    assert not exempt & with_row
