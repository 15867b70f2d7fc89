"""The console's sign-in secrets, which `dns-api up` keeps in its data directory so that they survive a restart."""

import os
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Final

import orjson

from lib.base import system
from lib.base.files import replace_state_file

LOGIN_FILE: Final = "console-login"
_MAX_FILE_BYTES: Final = 4096


def _new_secret() -> str:
    return system.token_urlsafe(24)


@dataclass(frozen=True, slots=True)
class Login:
    """The one login of a console.

    Attributes:
        origin: The scheme, host and port at which the console was last started.
        token: What the user signs in with.
        session: The value of the cookie that signed-in browsers have.
        root: The first segment of each page's path, to which the cookie is limited.
    """

    origin: str = ""
    token: str = field(default_factory=_new_secret, repr=False)
    session: str = field(default_factory=_new_secret, repr=False)
    csrf: str = field(default_factory=_new_secret, repr=False)
    root: str = field(default_factory=lambda: system.token_hex(8), repr=False)

    @property
    def url(self) -> str:
        return f"{self.origin}/?token={self.token}"

    def signed_out(self) -> Login:
        """Return the login after every browser has been signed out. The token stays valid."""
        return replace(self, session=_new_secret(), csrf=_new_secret())


def read_login(path: Path) -> Login | None:
    """Return the saved login, or None if the file is missing or invalid. Raises OSError if it is unreadable."""
    with suppress(FileNotFoundError, ValueError, TypeError), path.open("rb") as file:
        values = orjson.loads(file.read(_MAX_FILE_BYTES))
        login = Login(**values)
        # An empty secret would match a request that has none.
        if asdict(login) == values and all(isinstance(each, str) and each for each in values.values()):
            return login
    return None


def write_login(path: Path, login: Login) -> None:
    """Atomically replace the file, with mode 600. Raises OSError."""
    directory = path.parent.stat()
    # The service must be able to read what `sudo dns-api console --revoke` writes.
    owner = (directory.st_uid, directory.st_gid) if os.geteuid() == 0 else None
    replace_state_file(path, orjson.dumps(login), is_private=True, owner=owner)


class LoginStore:
    """A login that follows the file at `path`, if there is one. Deleting the file revokes the login.

    On a full or read-only disk, changes are kept in memory, so that the console can still report that fault.
    """

    def __init__(self, login: Login, path: Path | None = None) -> None:
        self._login, self._path = login, path
        self._on_disk = self._read()
        self.save(self._on_disk or login)

    @classmethod
    def open(cls, path: Path, origin: str) -> LoginStore:
        """Continue with the saved login, or start a new one."""
        store = cls(Login(origin), path)
        store.save(replace(store.current(), origin=origin))
        return store

    @property
    def is_persistent(self) -> bool:
        return self._path is not None

    def current(self) -> Login:
        saved = self._read()
        if saved != self._on_disk:
            self._on_disk = saved
            self.save(saved or Login(self._login.origin))
        return self._login

    def save(self, login: Login) -> None:
        self._login = login
        if self._path and login != self._on_disk:
            with suppress(OSError):
                write_login(self._path, login)
                self._on_disk = login

    def _read(self) -> Login | None:
        with suppress(OSError):
            return read_login(self._path) if self._path else None
        return None
