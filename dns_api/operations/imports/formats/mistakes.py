"""Reporting all mistakes in a master file at once, so that nobody has to correct them one run at a time."""

from collections.abc import Iterable, Iterator, Sequence

from controllers.providers.shared.source_zone import SkippedRecordSet
from lib.zonemodel.zonefile.reader import ZoneFileError


class ZoneFileErrors(ZoneFileError):  # noqa: N818 - it stands for several errors
    """Several mistakes. The message has a line for each, and the other attributes are those of the first."""

    def __init__(self, errors: Sequence[ZoneFileError]) -> None:
        first = errors[0]
        super().__init__(first.file, first.line, first.message, lacks_origin=first.lacks_origin)
        self.errors, self.args = errors, ("\n".join(map(str, errors)),)


def split_errors(error: ZoneFileError) -> Sequence[ZoneFileError]:
    return error.errors if isinstance(error, ZoneFileErrors) else [error]


def join_errors(errors: Iterable[ZoneFileError]) -> ZoneFileError:
    """Return one error for at least one, in the order of their lines."""
    distinct = {str(each): each for error in errors for each in split_errors(error)}
    ordered = sorted(distinct.values(), key=lambda each: (each.file, each.line))
    return ZoneFileErrors(ordered) if ordered[1:] else ordered[0]


def find_unreadable_lines(skipped: Iterable[SkippedRecordSet], name: str) -> Iterator[ZoneFileError]:
    """Yield the errors for which the reader of the file `name` has skipped lines."""
    for record_set in skipped:
        if record_set.error is not None and record_set.error.file == name:
            yield record_set.error
