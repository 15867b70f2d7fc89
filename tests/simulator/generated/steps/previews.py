"""Commands whose previews are compared with their outcome. The other steps supply the commands and update the model."""

from contextlib import suppress
from typing import Final

from tests.simulator.generated.dice import Dice, NoCandidateError
from tests.simulator.generated.run import STEPS, Run, step

_STEPS_WITH_PREVIEWS: Final = {
    "edit_with_command": 3.0,
    "replace_address": 1.0,
    "import_record": 1.0,
    "roll_back": 0.5,
    "refuse_pointer": 0.5,
    "switch_include": 3.0,
    "switch_address_filter": 1.5,
    "switch_delegation": 2.0,
    "change_reachability": 1.0,
    "select_forward_zones": 1.5,
    "evict": 1.0,
    "create_zone": 4.0,
    "create_child_at_home": 4.0,
    "delete_zone": 2.0,
}
"""The steps that start each of their commands in a settled installation, with their weights."""


@step(16)
def compare_preview(run: Run, dice: Dice) -> None:
    """Take the first step with a preview that applies, without faults and without other changes."""
    run.settle()
    weights = dict(_STEPS_WITH_PREVIEWS)
    with run.comparing_previews():
        while True:
            name = dice.pick_weighted("step", weights)
            notes = len(run.transcript)
            with suppress(NoCandidateError):
                STEPS[name].take(run, dice.about(name))
            if len(run.transcript) > notes:
                return
            del weights[name]
