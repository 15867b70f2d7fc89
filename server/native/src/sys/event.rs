//! Waiting for readable descriptors, and waking another thread.
#![forbid(unsafe_code)]

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd, RawFd};

use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, epoll, eventfd, poll};

/// Maximum descriptors that one call of `Epoll::ready` returns.
const MAX_EVENTS: usize = 128;

/// Blocks until the socket is readable, `event` is notified or the timeout expires. May return early.
pub fn wait(socket: BorrowedFd<'_>, event: &EventFd, timeout_s: i64) {
    let mut fds = [PollFd::new(&socket, PollFlags::IN), PollFd::new(&event.0, PollFlags::IN)];
    _ = poll(&mut fds, Some(&Timespec { tv_sec: timeout_s, tv_nsec: 0 }));
}

/// A level-triggered epoll(7) instance that reports readable descriptors.
pub struct Epoll(OwnedFd);

impl Epoll {
    pub fn new() -> io::Result<Self> {
        Ok(Epoll(epoll::create(epoll::CreateFlags::CLOEXEC)?))
    }

    pub fn fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    pub fn watch(&self, source: &impl AsFd) -> io::Result<()> {
        let data = epoll::EventData::new_u64(source.as_fd().as_raw_fd() as u64);
        Ok(epoll::add(&self.0, source, data, epoll::EventFlags::IN)?)
    }

    pub fn unwatch(&self, source: &impl AsFd) -> io::Result<()> {
        Ok(epoll::delete(&self.0, source)?)
    }

    /// Returns some readable descriptors without blocking.
    pub fn ready(&self) -> io::Result<Vec<RawFd>> {
        let mut buffer = [MaybeUninit::uninit(); MAX_EVENTS];
        let (events, _) = epoll::wait(&self.0, &mut buffer, Some(&Timespec::default()))?;
        Ok(events.iter().map(|event| event.data.u64() as RawFd).collect())
    }
}

/// An eventfd(2) for waking another thread.
pub struct EventFd(OwnedFd);

impl EventFd {
    pub fn new() -> io::Result<Self> {
        Ok(EventFd(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?))
    }

    pub fn fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    /// Makes the descriptor readable until `clear` is called.
    pub fn notify(&self) {
        _ = rustix::io::write(&self.0, &1u64.to_ne_bytes()); // Fails only if the counter is saturated.
    }

    pub fn clear(&self) {
        _ = rustix::io::read(&self.0, &mut [0; size_of::<u64>()]); // Fails only if the counter is already zero.
    }
}
