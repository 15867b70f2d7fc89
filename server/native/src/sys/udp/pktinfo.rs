//! The control message that carries a datagram's destination address: `IP_PKTINFO` in ip(7), `IPV6_PKTINFO` in ipv6(7).
//!
//! A socket that is bound to a wildcard address must reply from the address that the client asked, or the client
//! discards the reply. The query's control message selects that source address when it is sent with the reply.

use std::mem::offset_of;

use libc::{c_int, cmsghdr, in_pktinfo, in6_pktinfo};

/// A buffer for one control message. The listening sockets enable no control message other than the packet info.
#[derive(Clone, Copy)]
#[repr(C)]
pub struct ControlMessage {
    header: cmsghdr,
    data: [u8; size_of::<in6_pktinfo>()],
}

const DATA_OFFSET: usize = offset_of!(ControlMessage, data);
// The build fails on a platform that puts the data elsewhere (cmsg(3)).
// SAFETY: `CMSG_LEN` only does arithmetic.
const _: () = assert!(DATA_OFFSET == unsafe { libc::CMSG_LEN(0) } as usize);

impl ControlMessage {
    /// Returns (level, type, data), like Python's `socket.recvmsg`, or `None` if the message's length is invalid.
    pub fn to_tuple(self) -> Option<(i32, i32, Vec<u8>)> {
        let length: usize = self.header.cmsg_len as _; // The field's type depends on the C library.
        let data = self.data.get(..length.checked_sub(DATA_OFFSET)?)?;
        Some((self.header.cmsg_level, self.header.cmsg_type, data.to_vec()))
    }

    /// Clears the interface index, so that routing picks the reply's interface. It may differ from the query's.
    pub fn clear_ifindex(&mut self) {
        let offset = match (self.header.cmsg_level, self.header.cmsg_type) {
            (libc::IPPROTO_IP, libc::IP_PKTINFO) => offset_of!(in_pktinfo, ipi_ifindex),
            (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) => offset_of!(in6_pktinfo, ipi6_ifindex),
            _ => return,
        };
        self.data[offset..offset + size_of::<c_int>()].fill(0);
    }
}
