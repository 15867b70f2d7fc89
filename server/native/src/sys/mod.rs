//! Safe interfaces to the kernel and the CPU. No `unsafe` code exists outside this module.

pub mod cache;
pub mod event;
pub mod udp;

use std::io;
use std::os::fd::{FromRawFd, OwnedFd, RawFd};

/// Duplicates a descriptor that Python owns, so that Rust can keep the socket open for as long as it uses it.
///
/// Fails if `fd` is not open. The safe wrappers of this call assume that it is.
#[allow(unsafe_code)]
pub fn duplicate(fd: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: no pointers are passed.
    let copy = unsafe { libc::fcntl(fd, libc::F_DUPFD_CLOEXEC, 0) };
    if copy < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the descriptor is new, so it has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(copy) })
}
