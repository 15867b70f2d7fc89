"""Writing the files that a user asks for, such as a backup or an export."""

from collections.abc import Iterable
from pathlib import Path

from dns_api.operations.output.errors import CommandError
from lib.base.paths import is_file


def require_other_file(output: Path | None, inputs: Iterable[Path]) -> None:
    """Raise CommandError if a conversion would replace a file that it reads."""
    if output and is_file(output) and any(is_file(each) and each.samefile(output) for each in inputs):
        raise CommandError(f"the output would replace the input {output}", "give --output-file another path")
