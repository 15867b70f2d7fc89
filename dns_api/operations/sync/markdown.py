"""The result of a sync as a comment for a pull request.

Names, values and messages come from the pull request, so all of them are in code blocks, where nothing is a link, a
mention or a picture.
"""

import re
from collections.abc import Sequence
from typing import Final

from dns_api.operations.change.result import Result, Status
from dns_api.operations.output.escaping import escape_line

MAX_BLOCK_CHARS: Final = 15_000
"""A comment has up to four blocks, and GitHub accepts 65,536 characters."""
_VERDICTS: Final = {
    Status.FAILED: "nothing could be checked",
    Status.REJECTED: "this cannot be applied",
    Status.PENDING: "the change has not taken effect yet",
    Status.PLANNED: "this changes DNS",
    Status.LIVE: "the change is live",
    Status.UNCHANGED: "nothing changes",
}


def format_comment(name: str, result: Result, plan_lines: Sequence[str]) -> str:
    """Return the comment. `name` is that of the sync, and `plan_lines` is the plan as the terminal shows it."""
    parts = [f"### DNS sync `{name}`: {_VERDICTS[result.status]}"]
    blocks = (
        ("Error", "text", str(result.error).splitlines() if result.error else ()),
        ("Warnings", "text", result.warnings),
        ("Stays different from Git", "text", [str(each) for each in result.leftovers]),
        # The + and - must be in the first column to be colored.
        ("Plan", "diff", [re.sub(r"^  (?=[-+~] )", "", each) for each in plan_lines]),
    )
    for heading, language, lines in blocks:
        if lines:
            parts += (f"#### {heading}", _format_block(language, lines))
    return "\n\n".join(parts)


def _format_block(language: str, lines: Sequence[str]) -> str:
    kept: list[str] = []
    chars = 0
    for line in map(escape_line, lines):
        chars += len(line) + 1
        if chars > MAX_BLOCK_CHARS:
            kept.append(f"... and {len(lines) - len(kept):,} more lines, which the job's log has")
            break
        kept.append(line)
    text = "\n".join(kept)
    fence = "`" * max([3, *(len(each) + 1 for each in re.findall("`+", text))])
    return f"{fence}{language}\n{text}\n{fence}"
