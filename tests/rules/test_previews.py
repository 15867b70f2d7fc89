"""Every command that writes a Zone or a ZoneClass has a row in the test that compares previews with DNS."""

from dns_api.cli.main import COMMANDS
from tests.dns_api.cli.command import load_command
from tests.simulator.previews import ROWS

WITHOUT_ROW = {
    "It writes no Zone and no ZoneClass.": """
        backup describe doctor get key ownership plan token trace verify wait withdrawal
        dnssec:confirm-no-ds dnssec:export dnssec:generate dnssec:import dnssec:reset dnssec:rollover dnssec:status
        name-server:list record:delete record:list record:set
        zone:export zone:history zone:list zone:rollback zone:show zone:undo
    """,
    "It runs a daemon.": "console manager server up update-gateway",
    "It works on manifests or backups, which `plan` and `restore --dry-run` preview.": "apply delete migrate restore",
    "It removes the installation.": "uninstall",
    "It has no dry run, and asks with the plan of `zone set --name-server`.": "name-server:add name-server:delete",
    "The records come from the primary server.": "zone:retransfer",
}
"""The other commands, by the reason. A name without a colon stands for all its subcommands."""


def test_every_command_has_a_row_or_a_reason() -> None:
    exempt = {name for names in WITHOUT_ROW.values() for name in names.split()}
    with_row = {":".join(row.line.partition(" {folder}")[0].split()[:2]) for row in ROWS}
    commands = set()
    for name in COMMANDS:
        subcommands = getattr(load_command(name).commands[name], "commands", ())
        commands |= {f"{name}:{each}" for each in subcommands} if subcommands and name not in exempt else {name}
    assert commands == exempt | with_row
    assert not exempt & with_row
