"""The restrictions that an unprivileged Linux process can put on itself.

Each applies to the calling thread and to those that it starts later. Each raises OSError if the kernel lacks it.
"""

import ctypes
import errno
import os
import signal
import socket
import stat
import struct
from collections.abc import Iterable, Sequence
from contextlib import suppress
from enum import IntFlag
from pathlib import Path
from typing import Final

_LIBC: Final = ctypes.CDLL(None, use_errno=True)
_PR_SET_PDEATHSIG, _PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS = 1, 22, 38


def _call(function: str, *arguments: object) -> int:
    widened = (ctypes.c_long(each) if isinstance(each, int) else each for each in arguments)
    result: int = getattr(_LIBC, function)(*widened)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def end_with_parent() -> None:
    """Have the kernel kill this process when its parent ends, even if it is busy or stopped."""
    _call("prctl", _PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


# capabilities(7)

_CAPABILITY_VERSION_3: Final = 0x20080522
_CAP_DAC_OVERRIDE, _CAP_DAC_READ_SEARCH, _CAP_NET_BIND_SERVICE = 1 << 1, 1 << 2, 1 << 10


def drop_privileges() -> None:
    """Give up all capabilities but those to bind port 53 and to open other users' files, which Landlock limits."""
    _call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    header = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION_3, 0)
    sets = (ctypes.c_uint32 * 6)()  # Effective, permitted and inheritable: first the low words, then the high ones.
    _call("capget", header, sets)
    kept = sets[0] & (_CAP_NET_BIND_SERVICE | _CAP_DAC_OVERRIDE | _CAP_DAC_READ_SEARCH)
    _call("capset", header, (ctypes.c_uint32 * 6)(kept, kept))


# landlock(7)

_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_GET_VERSION: Final = 1
_RULE_PATH_BENEATH: Final = 1
_RIGHTS_BY_VERSION: Final = {1: 13, 2: 14, 3: 15, 4: 15, 5: 16}
"""The number of file system rights that each version knows."""
_SCOPES_VERSION: Final = 6
_SCOPE_ABSTRACT_SOCKETS_AND_SIGNALS: Final = 0b11


class Access(IntFlag):
    """The file system rights that a rule can grant. Running programs and making symbolic links are not among them."""

    WRITE_FILE = 1 << 1
    READ_FILE = 1 << 2
    READ_DIR = 1 << 3
    REMOVE_DIR = 1 << 4
    REMOVE_FILE = 1 << 5
    MAKE_DIR = 1 << 7
    MAKE_FILE = 1 << 8
    TRUNCATE = 1 << 14
    READ = READ_FILE | READ_DIR
    WRITE = WRITE_FILE | REMOVE_DIR | REMOVE_FILE | MAKE_DIR | MAKE_FILE | TRUNCATE


def landlock_version() -> int:
    return _call("syscall", _CREATE_RULESET, None, 0, _GET_VERSION)


def restrict_files(rules: Iterable[tuple[Path, Access]]) -> None:
    """Allow only the given access below each path. Also deny inspecting and, since Linux 6.12, signalling others."""
    version = landlock_version()
    known_rights = (1 << _RIGHTS_BY_VERSION[min(version, max(_RIGHTS_BY_VERSION))]) - 1
    scopes = _SCOPE_ABSTRACT_SOCKETS_AND_SIGNALS if version >= _SCOPES_VERSION else 0
    attributes = struct.pack("=QQQ", known_rights, 0, scopes)
    ruleset = _call("syscall", _CREATE_RULESET, attributes, len(attributes), 0)
    try:
        for path, access in rules:
            with suppress(OSError):  # A path without a rule, such as one that does not exist, stays inaccessible.
                _add_rule(ruleset, path, access & known_rights)
        _call("syscall", _RESTRICT_SELF, ruleset, 0)
    finally:
        os.close(ruleset)


def _add_rule(ruleset: int, path: Path, access: int) -> None:
    descriptor = os.open(path, os.O_PATH)
    try:
        if not stat.S_ISDIR(os.fstat(descriptor).st_mode):
            access &= Access.READ_FILE
        _call("syscall", _ADD_RULE, ruleset, _RULE_PATH_BENEATH, struct.pack("=Qi", access, descriptor), 0)
    finally:
        os.close(descriptor)


# seccomp(2). The tuples have a value for each machine, or None if it lacks the call.

_MACHINES: Final = ("x86_64", "aarch64")
_AUDIT_ARCH: Final = (0xC000003E, 0xC00000B7)
_SOCKET: Final = (41, 198)
_SOCKETPAIR: Final = (53, 199)
_CLONE: Final = (56, 220)
_CLONE3: Final = (435, 435)
_DENIED_CALLS: Final = {
    # Other programs and processes
    "execve": (59, 221),
    "execveat": (322, 281),
    "ptrace": (101, 117),
    "process_vm_readv": (310, 270),
    "process_vm_writev": (311, 271),
    "pidfd_getfd": (438, 438),
    # Changes to files that some or all versions of Landlock allow
    "truncate": (76, 45),
    "chmod": (90, None),
    "fchmod": (91, 52),
    "fchmodat": (268, 53),
    "fchmodat2": (452, 452),
    "chown": (92, None),
    "fchown": (93, 55),
    "lchown": (94, None),
    "fchownat": (260, 54),
    "utime": (132, None),
    "utimes": (235, None),
    "futimesat": (261, None),
    "utimensat": (280, 88),
    "setxattr": (188, 5),
    "lsetxattr": (189, 6),
    "fsetxattr": (190, 7),
    "setxattrat": (463, 463),
    "removexattr": (197, 14),
    "lremovexattr": (198, 15),
    "fremovexattr": (199, 16),
    "removexattrat": (466, 466),
    "file_setattr": (469, 469),
    "open_by_handle_at": (304, 265),
    # The user's keyrings
    "add_key": (248, 217),
    "request_key": (249, 218),
    "keyctl": (250, 219),
    # Large kernel interfaces. io_uring would also bypass this filter.
    "io_uring_setup": (425, 425),
    "bpf": (321, 280),
    "perf_event_open": (298, 241),
    "userfaultfd": (323, 282),
    # Namespaces, in which the process would have capabilities again
    "unshare": (272, 97),
    "setns": (308, 268),
}
_MODE_FILTER: Final = 2
_LOAD, _AND, _JUMP_IF_EQUAL, _JUMP_IF_AT_LEAST, _RETURN = 0x20, 0x54, 0x15, 0x35, 0x06
_NUMBER_OFFSET, _ARCH_OFFSET, _FIRST_ARGUMENT_OFFSET, _SECOND_ARGUMENT_OFFSET = 0, 4, 16, 24
_ALLOW, _DENY, _NOT_IMPLEMENTED = 0x7FFF0000, 0x00050000 | errno.EPERM, 0x00050000 | errno.ENOSYS
_NEW_NAMESPACE_FLAGS: Final = 0x7E020000
_SOCKET_TYPE_MASK: Final = 0xF
_FIRST_X32_CALL: Final = 0x40000000


def restrict_system_calls(*, allow_unix_sockets: bool) -> None:
    """Deny `_DENIED_CALLS`, new namespaces, and sockets other than those of IPv4 and IPv6."""
    machine = os.uname().machine
    if machine not in _MACHINES or struct.calcsize("P") != 8:
        raise OSError(errno.ENOSYS, f"requires a 64-bit Python on {' or '.join(_MACHINES)}")
    column = _MACHINES.index(machine)
    deny = _instruction(_RETURN, _DENY)
    # Other calling conventions have other numbers for the same calls.
    program = [_instruction(_LOAD, _ARCH_OFFSET), _instruction(_JUMP_IF_EQUAL, _AUDIT_ARCH[column], skip=1), deny]
    program += [
        _instruction(_LOAD, _NUMBER_OFFSET),
        _instruction(_JUMP_IF_AT_LEAST, _FIRST_X32_CALL, else_skip=1),
        deny,
    ]
    for numbers in _DENIED_CALLS.values():
        if (number := numbers[column]) is not None:
            program += _for_call(number, [deny])

    program += _for_call(_CLONE[column], _require(_FIRST_ARGUMENT_OFFSET, [0], _NEW_NAMESPACE_FLAGS))
    # A filter cannot read the flags of clone3. After ENOSYS, the C library starts threads with clone.
    program += _for_call(_CLONE3[column], [_instruction(_RETURN, _NOT_IMPLEMENTED)])

    # Unix and VM sockets lead to services that run programs, such as systemd.
    families = [socket.AF_INET, socket.AF_INET6]
    if allow_unix_sockets:
        families.append(socket.AF_UNIX)
    program += _for_call(_SOCKET[column], _require(_FIRST_ARGUMENT_OFFSET, families))
    # The event loop needs a pair of stream sockets. One of a datagram pair could send to any named socket.
    is_unix = _require(_FIRST_ARGUMENT_OFFSET, [socket.AF_UNIX])
    is_stream = _require(_SECOND_ARGUMENT_OFFSET, [socket.SOCK_STREAM], _SOCKET_TYPE_MASK)
    program += _for_call(_SOCKETPAIR[column], is_unix + is_stream)

    program.append(_instruction(_RETURN, _ALLOW))
    code = ctypes.create_string_buffer(b"".join(program))
    _call("prctl", _PR_SET_SECCOMP, _MODE_FILTER, struct.pack("HP", len(program), ctypes.addressof(code)), 0, 0)


def _for_call(number: int, checks: Sequence[bytes]) -> list[bytes]:
    """Return instructions that allow a system call if it passes `checks`. Other calls skip them."""
    return [_instruction(_JUMP_IF_EQUAL, number, else_skip=len(checks) + 1), *checks, _instruction(_RETURN, _ALLOW)]


def _require(offset: int, allowed: Sequence[int], mask: int = 0xFFFFFFFF) -> list[bytes]:
    """Return instructions that deny the call unless the masked argument at `offset` is one of `allowed`."""
    matches = [_instruction(_JUMP_IF_EQUAL, each, skip=len(allowed) - index) for index, each in enumerate(allowed)]
    return [_instruction(_LOAD, offset), _instruction(_AND, mask), *matches, _instruction(_RETURN, _DENY)]


def _instruction(code: int, operand: int, *, skip: int = 0, else_skip: int = 0) -> bytes:
    return struct.pack("=HBBI", code, skip, else_skip, operand)
