//! Batched UDP I/O with recvmmsg(2) and sendmmsg(2), and other system calls. Only this module has `unsafe` code.
//!
//! Safety rests on two invariants: the pointers in a `Batch` refer to its own boxed slices, which never move or grow,
//! and every length that the kernel reports is bounds-checked.
#![allow(unsafe_code)]
#![allow(dead_code)] // Shared with bench/generator; each crate uses a subset.

use std::io;
use std::mem;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::ptr;

/// Maximum datagrams per system call.
pub const BATCH_SIZE: usize = 64;

/// Size of the ancillary data buffer in 64-bit words: enough for a `cmsghdr` and an `in6_pktinfo`.
const CONTROL_WORDS: usize = 8;
/// Bytes between buffers, so that they do not all start in the same CPU cache set.
const PADDING: usize = 3 * CACHE_LINE_LEN;
const CACHE_LINE_LEN: usize = 64;

pub struct Batch {
    bytes: Box<[u8]>,
    capacity: usize,
    peers: Box<[libc::sockaddr_storage]>,
    controls: Box<[[u64; CONTROL_WORDS]]>,
    iovecs: Box<[libc::iovec]>,
    received: Box<[libc::mmsghdr]>,
    to_send: Box<[libc::mmsghdr]>,
    send_count: usize,
    /// Number of headers to reset before the next receive.
    used: usize,
    pktinfo: bool,
}

impl Batch {
    /// Allocates `capacity` bytes per datagram. With `pktinfo`, also receives each destination address.
    pub fn new(capacity: usize, pktinfo: bool) -> Self {
        // SAFETY: all-zero bytes are a valid value for these C structs.
        let (peer, iovec, header) = unsafe { (mem::zeroed(), mem::zeroed(), mem::zeroed()) };
        let mut batch = Batch {
            bytes: vec![0; BATCH_SIZE * (capacity + PADDING)].into_boxed_slice(),
            capacity,
            peers: vec![peer; BATCH_SIZE].into_boxed_slice(),
            controls: vec![[0; CONTROL_WORDS]; BATCH_SIZE].into_boxed_slice(),
            iovecs: vec![iovec; BATCH_SIZE].into_boxed_slice(),
            received: vec![header; BATCH_SIZE].into_boxed_slice(),
            to_send: vec![header; BATCH_SIZE].into_boxed_slice(),
            send_count: 0,
            used: BATCH_SIZE,
            pktinfo,
        };
        for index in 0..BATCH_SIZE {
            batch.iovecs[index].iov_base = batch.bytes[index * (capacity + PADDING)..].as_mut_ptr().cast();
            let header = &mut batch.received[index].msg_hdr;
            header.msg_name = ptr::from_mut(&mut batch.peers[index]).cast();
            header.msg_iov = ptr::from_mut(&mut batch.iovecs[index]);
            header.msg_iovlen = 1;
        }
        batch
    }

    /// Receives up to `BATCH_SIZE` datagrams without blocking.
    pub fn receive(&mut self, socket: RawFd) -> io::Result<usize> {
        self.send_count = 0;
        for index in 0..self.used {
            self.iovecs[index].iov_len = self.capacity;
            let header = &mut self.received[index].msg_hdr;
            header.msg_namelen = mem::size_of::<libc::sockaddr_storage>() as libc::socklen_t;
            if self.pktinfo {
                header.msg_control = self.controls[index].as_mut_ptr().cast();
                header.msg_controllen = mem::size_of::<[u64; CONTROL_WORDS]>();
            }
        }
        // SAFETY: every header points to buffers that this batch owns and gives their correct lengths.
        let count = unsafe {
            libc::recvmmsg(
                socket,
                self.received.as_mut_ptr(),
                BATCH_SIZE as libc::c_uint,
                libc::MSG_DONTWAIT,
                ptr::null_mut(),
            )
        };
        self.used = usize::try_from(count).unwrap_or(0).min(BATCH_SIZE);
        if count < 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(self.used)
    }

    /// Returns a datagram's full buffer and the number of bytes received.
    pub fn datagram(&mut self, index: usize) -> (&mut [u8], usize) {
        let length = (self.received[index].msg_len as usize).min(self.capacity);
        let start = index * (self.capacity + PADDING);
        (&mut self.bytes[start..start + self.capacity], length)
    }

    /// Returns the sender's address, or `None` for an unknown address family.
    pub fn peer(&self, index: usize) -> Option<SocketAddr> {
        let peer = &self.peers[index];
        match libc::c_int::from(peer.ss_family) {
            libc::AF_INET => {
                // SAFETY: `sockaddr_storage` is sized and aligned for any address, and the family was checked.
                let sockaddr = unsafe { &*ptr::from_ref(peer).cast::<libc::sockaddr_in>() };
                let address = Ipv4Addr::from(u32::from_be(sockaddr.sin_addr.s_addr));
                Some(SocketAddr::V4(SocketAddrV4::new(address, u16::from_be(sockaddr.sin_port))))
            }
            libc::AF_INET6 => {
                // SAFETY: as above.
                let sockaddr = unsafe { &*ptr::from_ref(peer).cast::<libc::sockaddr_in6>() };
                let address = Ipv6Addr::from(sockaddr.sin6_addr.s6_addr);
                let port = u16::from_be(sockaddr.sin6_port);
                Some(SocketAddr::V6(SocketAddrV6::new(address, port, sockaddr.sin6_flowinfo, sockaddr.sin6_scope_id)))
            }
            _ => None,
        }
    }

    /// Returns the datagram's control message, if any, as (level, type, data).
    pub fn pktinfo(&self, index: usize) -> Option<(i32, i32, Vec<u8>)> {
        let header = &self.received[index].msg_hdr;
        let bytes: Vec<u8> = self.controls[index].iter().flat_map(|word| word.to_ne_bytes()).collect();
        let header_len = mem::size_of::<libc::cmsghdr>();
        if !self.pktinfo || header.msg_controllen < header_len {
            return None;
        }
        let size = usize::from_ne_bytes(bytes[..8].try_into().ok()?);
        let level = i32::from_ne_bytes(bytes[8..12].try_into().ok()?);
        let kind = i32::from_ne_bytes(bytes[12..16].try_into().ok()?);
        Some((level, kind, bytes.get(header_len..size)?.to_vec()))
    }

    /// Queues the first `length` bytes of a buffer as the reply, sent from the query's destination address.
    pub fn reply(&mut self, index: usize, length: usize) {
        self.iovecs[index].iov_len = length.min(self.capacity);
        self.clear_ifindex(index);
        self.to_send[self.send_count] = self.received[index];
        self.to_send[self.send_count].msg_hdr.msg_flags = 0;
        self.send_count += 1;
    }

    /// Clears the interface index in the packet info, so that routing picks the interface (ip(7), ipv6(7)).
    fn clear_ifindex(&mut self, index: usize) {
        let words = &mut self.controls[index];
        if !self.pktinfo || self.received[index].msg_hdr.msg_controllen == 0 {
            return;
        }
        let (level, kind) = (words[1] as u32 as i32, (words[1] >> 32) as i32);
        if cfg!(target_endian = "big") {
            self.received[index].msg_hdr.msg_controllen = 0;
        } else if (level, kind) == (libc::IPPROTO_IP, libc::IP_PKTINFO) {
            words[2] &= !0xFFFF_FFFF; // ipi_ifindex; ipi_spec_dst is preserved
            words[3] = 0;
        } else if (level, kind) == (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) {
            words[4] = 0; // ipi6_ifindex
        }
    }

    /// Starts a new outgoing batch for a connected socket.
    pub fn begin(&mut self) {
        self.send_count = 0;
    }

    /// Queues a query with the given message ID. `index` must count up from 0 within a batch.
    pub fn put(&mut self, index: usize, query: &[u8], id: u16) {
        let (buffer, _) = self.datagram(index);
        buffer[..query.len()].copy_from_slice(query);
        buffer[..2].copy_from_slice(&id.to_be_bytes());
        self.iovecs[index].iov_len = query.len();
        let header = &mut self.to_send[index].msg_hdr;
        header.msg_iov = ptr::from_mut(&mut self.iovecs[index]);
        header.msg_iovlen = 1;
        self.send_count = index + 1;
    }

    /// Sends the queued datagrams and returns the number of failures. Retrying is left to the clients.
    pub fn send(&mut self, socket: RawFd) -> usize {
        let (mut sent, mut failed) = (0, 0);
        while sent < self.send_count {
            let rest = &mut self.to_send[sent..self.send_count];
            // SAFETY: as in `receive`; the headers are copies of those that the kernel filled in.
            let count =
                unsafe { libc::sendmmsg(socket, rest.as_mut_ptr(), rest.len() as libc::c_uint, libc::MSG_DONTWAIT) };
            match usize::try_from(count) {
                Ok(count) if count > 0 => sent += count,
                _ => {
                    sent += 1;
                    failed += 1;
                }
            }
        }
        failed
    }
}

/// Starts loading the first `lines` cache lines of a value into the CPU cache.
pub fn prefetch<T: ?Sized>(value: &T, lines: usize) {
    for line in 0..lines {
        let offset = mem::size_of_val(value).min(line * CACHE_LINE_LEN);
        let _address = ptr::from_ref(value).cast::<i8>().wrapping_add(offset);
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the instruction is only a hint, and never faults.
        unsafe {
            std::arch::x86_64::_mm_prefetch(_address, std::arch::x86_64::_MM_HINT_T0)
        };
        #[cfg(target_arch = "aarch64")]
        // SAFETY: as above.
        unsafe {
            std::arch::asm!("prfm pldl1keep, [{}]", in(reg) _address, options(nostack, readonly))
        };
    }
}

/// Sets `SO_RCVBUF`. The kernel may cap the size.
pub fn set_receive_buffer(socket: RawFd, bytes: i32) {
    let size = mem::size_of::<i32>() as libc::socklen_t;
    // SAFETY: `size` is the size of the option value.
    unsafe {
        libc::setsockopt(socket, libc::SOL_SOCKET, libc::SO_RCVBUF, ptr::from_ref(&bytes).cast(), size);
    }
}

/// Blocks until the socket is readable, `event` is notified or the timeout expires.
pub fn wait(socket: RawFd, event: &EventFd, timeout_ms: i32) {
    let pollfd = |fd| libc::pollfd { fd, events: libc::POLLIN, revents: 0 };
    let mut fds = [pollfd(socket), pollfd(event.0.as_raw_fd())];
    // SAFETY: the length matches the array. An error is only a spurious wake-up.
    unsafe { libc::poll(fds.as_mut_ptr(), fds.len() as libc::nfds_t, timeout_ms) };
}

/// Takes ownership of a system call's result, which must be negative or a descriptor without another owner.
unsafe fn own(fd: RawFd) -> io::Result<OwnedFd> {
    (fd >= 0).then(|| OwnedFd::from_raw_fd(fd)).ok_or_else(io::Error::last_os_error)
}

pub fn duplicate(fd: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: no pointers are passed, and the descriptor is new.
    unsafe { own(libc::fcntl(fd, libc::F_DUPFD_CLOEXEC, 0)) }
}

/// A level-triggered epoll(7) instance that reports readable descriptors.
pub struct Epoll(OwnedFd);

impl Epoll {
    pub fn new() -> io::Result<Self> {
        // SAFETY: no pointers are passed, and the descriptor is new.
        unsafe { own(libc::epoll_create1(libc::EPOLL_CLOEXEC)).map(Epoll) }
    }

    pub fn fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    /// Starts or stops watching a descriptor.
    pub fn watch(&self, fd: RawFd, enable: bool) -> io::Result<()> {
        let operation = if enable { libc::EPOLL_CTL_ADD } else { libc::EPOLL_CTL_DEL };
        let mut event = libc::epoll_event { events: libc::EPOLLIN as u32, u64: fd as u64 };
        // SAFETY: the event outlives the call.
        let status = unsafe { libc::epoll_ctl(self.fd(), operation, fd, &mut event) };
        (status == 0).then_some(()).ok_or_else(io::Error::last_os_error)
    }

    /// Returns some readable descriptors without blocking.
    pub fn ready(&self) -> impl Iterator<Item = RawFd> {
        let mut events = [libc::epoll_event { events: 0, u64: 0 }; 2 * BATCH_SIZE];
        // SAFETY: the length matches the array.
        let count = unsafe { libc::epoll_wait(self.fd(), events.as_mut_ptr(), events.len() as libc::c_int, 0) };
        events.into_iter().take(count.max(0) as usize).map(|event| event.u64 as RawFd)
    }
}

/// An eventfd(2) for waking another thread.
pub struct EventFd(OwnedFd);

impl EventFd {
    pub fn new() -> io::Result<Self> {
        // SAFETY: no pointers are passed, and the descriptor is new.
        unsafe { own(libc::eventfd(0, libc::EFD_CLOEXEC | libc::EFD_NONBLOCK)).map(EventFd) }
    }

    pub fn fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    pub fn notify(&self) {
        let one = 1u64;
        // SAFETY: reads eight bytes from a local variable. Fails only if the counter is saturated.
        unsafe { libc::write(self.0.as_raw_fd(), ptr::from_ref(&one).cast(), mem::size_of::<u64>()) };
    }

    pub fn clear(&self) {
        let mut count = 0u64;
        // SAFETY: writes eight bytes to a local variable. Fails only if the counter is already zero.
        unsafe { libc::read(self.0.as_raw_fd(), ptr::from_mut(&mut count).cast(), mem::size_of::<u64>()) };
    }
}
