"""The files that an import may read. An imported file can name others, and may come from an untrusted repository."""

import errno
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from lib.base.paths import is_dir

ALLOW_FLAG: Final = "--allow-read"
_DESCRIPTOR_DIRECTORIES: Final = tuple(map(Path, ("/dev", "/dev/fd", "/proc/self/fd")))


@dataclass(frozen=True, slots=True)
class ReadScope:
    """Directory trees, given by paths without symbolic links."""

    roots: tuple[Path, ...] = ()

    @classmethod
    def around(cls, path: Path, allowed: Iterable[Path] = ()) -> ReadScope:
        """Return the tree of the file or directory that the user named, together with those in `allowed`."""
        is_stream = path.parent in _DESCRIPTOR_DIRECTORIES  # Such as /dev/stdin, whose directory is not its own.
        target, parent = path.resolve(), path.parent.resolve()
        roots = [each.resolve() for each in allowed]
        # A link that the user names can come from the same untrusted source, so it must not lead elsewhere either.
        leads_elsewhere = path.is_symlink() and not target.is_relative_to(parent)
        if is_stream:
            roots.append(target)
        elif not leads_elsewhere:
            roots.append(target if is_dir(path) else parent)
        return cls(tuple(roots))

    def contains(self, path: Path) -> bool:
        """Return whether the path, after following its links, is in one of the trees."""
        return any(map(path.resolve().is_relative_to, self.roots))

    def require(self, path: Path) -> None:
        """Raise PermissionError unless the scope contains the path."""
        if not self.contains(path):
            problem = f"{path.resolve()} is outside the directory that was given"
            raise PermissionError(errno.EACCES, f"{problem}; if you trust the source, allow it with {ALLOW_FLAG} PATH")
