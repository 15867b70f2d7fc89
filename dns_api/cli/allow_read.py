"""The flag of the commands that read zone files or other tools' files."""

from pathlib import Path
from typing import Annotated

import typer

from dns_api.operations.imports.formats.scope import ALLOW_FLAG

AllowReadOption = Annotated[
    list[Path] | None,
    typer.Option(
        ALLOW_FLAG, metavar="PATH", help="Also follow includes and links into this directory or file. Repeatable."
    ),
]
