//! Batched UDP I/O with recvmmsg(2) and sendmmsg(2). The load generator in `bench/generator` shares this module.
//!
//! Safety rests on two invariants: the pointers in a `Batch` refer to its own boxed slices, which never move or grow,
//! and every length that the kernel reports is bounds-checked.
#![allow(unsafe_code)]

mod pktinfo;

use std::io;
use std::mem;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::os::fd::{AsRawFd, BorrowedFd};
use std::ptr;

use pktinfo::ControlMessage;

/// Maximum datagrams per system call.
pub const BATCH_SIZE: usize = 64;

/// Three cache lines between buffers, so that the buffers do not all start in the same CPU cache set.
const PADDING: usize = 3 * 64;

/// Buffers for received datagrams. Each reply is written over its query.
pub struct Batch {
    bytes: Box<[u8]>,
    capacity: usize,
    peers: Box<[libc::sockaddr_storage]>,
    controls: Box<[ControlMessage]>,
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
        let (peer, control, iovec, header) = unsafe { (mem::zeroed(), mem::zeroed(), mem::zeroed(), mem::zeroed()) };
        let mut batch = Batch {
            bytes: vec![0; BATCH_SIZE * (capacity + PADDING)].into_boxed_slice(),
            capacity,
            peers: vec![peer; BATCH_SIZE].into_boxed_slice(),
            controls: vec![control; BATCH_SIZE].into_boxed_slice(),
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
    pub fn receive(&mut self, socket: BorrowedFd<'_>) -> io::Result<usize> {
        self.send_count = 0;
        for index in 0..self.used {
            self.iovecs[index].iov_len = self.capacity;
            let header = &mut self.received[index].msg_hdr;
            header.msg_namelen = mem::size_of::<libc::sockaddr_storage>() as libc::socklen_t;
            if self.pktinfo {
                header.msg_control = ptr::from_mut(&mut self.controls[index]).cast();
                header.msg_controllen = mem::size_of::<ControlMessage>() as _;
            }
        }
        // SAFETY: every header points to buffers that this batch owns and gives their correct lengths.
        let count = unsafe {
            libc::recvmmsg(
                socket.as_raw_fd(),
                self.received.as_mut_ptr(),
                BATCH_SIZE as libc::c_uint,
                libc::MSG_DONTWAIT as _,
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
        if !self.has_control_message(index) {
            return None;
        }
        self.controls[index].to_tuple()
    }

    fn has_control_message(&self, index: usize) -> bool {
        self.received[index].msg_hdr.msg_controllen > 0
    }

    /// Queues the first `length` bytes of a buffer as the reply, sent from the query's destination address.
    pub fn reply(&mut self, index: usize, length: usize) {
        self.iovecs[index].iov_len = length.min(self.capacity);
        if self.has_control_message(index) {
            self.controls[index].clear_ifindex();
        }
        self.to_send[self.send_count] = self.received[index];
        self.to_send[self.send_count].msg_hdr.msg_flags = 0;
        self.send_count += 1;
    }

    /// Sends the queued datagrams and returns the number of failures. Retrying is left to the clients.
    pub fn send(&mut self, socket: BorrowedFd<'_>) -> usize {
        let (mut sent, mut failed) = (0, 0);
        while sent < self.send_count {
            let rest = &mut self.to_send[sent..self.send_count];
            // SAFETY: as in `receive`; the headers are copies of those that the kernel filled in.
            let count = unsafe {
                libc::sendmmsg(
                    socket.as_raw_fd(),
                    rest.as_mut_ptr(),
                    rest.len() as libc::c_uint,
                    libc::MSG_DONTWAIT as _,
                )
            };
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

#[cfg(test)]
mod tests {
    use std::net::{Ipv6Addr, UdpSocket};
    use std::os::fd::{AsFd, AsRawFd};
    use std::ptr;
    use std::time::Duration;

    use super::Batch;

    const LOOPBACK_INDEX: [u8; 4] = 1u32.to_ne_bytes();

    fn bind(host: &str) -> UdpSocket {
        let socket = UdpSocket::bind((host, 0)).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        socket
    }

    /// Answers one datagram on a wildcard socket. Returns the packet info of the query and of the reply.
    fn exchange(wildcard: &str, destination: &str, level: i32, option: i32) -> [(i32, i32, Vec<u8>); 2] {
        let (server, client) = (bind(wildcard), bind(wildcard));
        // SAFETY: the option value has four bytes.
        assert_eq!(unsafe { libc::setsockopt(server.as_raw_fd(), level, option, ptr::from_ref(&1i32).cast(), 4) }, 0);
        // A connected client receives the reply only if the reply comes from `destination`.
        client.connect((destination, server.local_addr().unwrap().port())).unwrap();
        client.send(b"query").unwrap();
        server.peek_from(&mut [0]).unwrap();

        let mut batch = Batch::new(512, true);
        assert_eq!(batch.receive(server.as_fd()).unwrap(), 1);
        assert_eq!(batch.peer(0), client.local_addr().ok());
        let received = batch.pktinfo(0).unwrap();
        batch.reply(0, 3);
        assert_eq!(batch.send(server.as_fd()), 0);
        assert_eq!(client.recv(&mut [0; 8]).unwrap(), 3);
        [received, batch.pktinfo(0).unwrap()]
    }

    #[test]
    fn ipv4_reply_keeps_the_address_and_clears_the_interface() {
        let address = [127, 0, 0, 9];
        let pktinfo = |index| (libc::IPPROTO_IP, libc::IP_PKTINFO, [index, address, address].concat());
        let actual = exchange("0.0.0.0", "127.0.0.9", libc::IPPROTO_IP, libc::IP_PKTINFO);
        assert_eq!(actual, [pktinfo(LOOPBACK_INDEX), pktinfo([0; 4])]);
    }

    #[test]
    fn ipv6_reply_keeps_the_address_and_clears_the_interface() {
        if UdpSocket::bind("[::1]:0").is_err() {
            return; // Some containers have no IPv6.
        }
        let address = Ipv6Addr::LOCALHOST.octets();
        let pktinfo = |index: [u8; 4]| (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, [&address[..], &index].concat());
        let actual = exchange("::", "::1", libc::IPPROTO_IPV6, libc::IPV6_RECVPKTINFO);
        assert_eq!(actual, [pktinfo(LOOPBACK_INDEX), pktinfo([0; 4])]);
    }
}
