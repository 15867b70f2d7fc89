//! Parser for PROXY protocol version 2 headers. Mirrors `server/listening/proxy.py`.
#![forbid(unsafe_code)]

use std::net::{IpAddr, SocketAddr};

use crate::table::nodes::u16_at;

const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
const FIXED_LEN: usize = 16;
pub const MAX_HEADER_LEN: usize = 4096;
const LOCAL: u8 = 0x20;
const PROXY: u8 = 0x21;

/// Returns the header's length and the original client, or `None` if the header is invalid.
pub fn parse_header(packet: &[u8], peer: SocketAddr) -> Option<(usize, SocketAddr)> {
    let fixed = packet.strip_prefix(SIGNATURE)?.first_chunk::<4>()?;
    let length = FIXED_LEN + usize::from(u16_at(fixed, 2));
    let body = packet.get(FIXED_LEN..length).filter(|_| length <= MAX_HEADER_LEN)?;
    let (address, ports) = match (fixed[0], fixed[1] >> 4) {
        (PROXY, 1) => (IpAddr::from(*body.first_chunk::<4>()?), body.get(8..12)?),
        (PROXY, 2) => (IpAddr::from(*body.first_chunk::<16>()?), body.get(32..36)?),
        (PROXY | LOCAL, _) => return Some((length, peer)),
        _ => return None,
    };
    Some((length, SocketAddr::new(address.to_canonical(), u16_at(ports, 0))))
}
