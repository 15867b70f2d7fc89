//! Resource record encoding shared by answers and zone transfers.
#![forbid(unsafe_code)]

use crate::zonefile::{MX, SRV};

const SVCB: u16 = 64;
const HTTPS: u16 = 65;

/// Returns the offset and number of the compressible names in a type's RDATA (RFC 3597 section 4).
pub fn compressible_names(rdtype: u16) -> Option<(usize, usize)> {
    match rdtype {
        2..=5 | 7..=9 | 12 => Some((0, 1)),
        6 | 14 => Some((0, 2)),
        15 => Some((2, 1)),
        _ => None,
    }
}

/// A record encoder whose implementer supplies name compression.
pub trait RecordWriter {
    /// Returns the output buffer.
    fn body(&mut self) -> &mut Vec<u8>;

    /// Compresses and writes a name.
    fn put_name(&mut self, name: &[u8]);

    /// Writes the type, class IN, TTL, RDLENGTH and RDATA. `rdata` must be uncompressed.
    fn put_after_owner(&mut self, rdtype: u16, ttl_s: u32, rdata: &[u8]) {
        let body = self.body();
        body.extend_from_slice(&rdtype.to_be_bytes());
        body.extend_from_slice(&[0, 1]);
        body.extend_from_slice(&ttl_s.to_be_bytes());
        body.extend_from_slice(&(rdata.len() as u16).to_be_bytes());
        match compressible_names(rdtype) {
            Some((prefix_len, names)) => self.put_rdata(rdata, prefix_len, names),
            None => body.extend_from_slice(rdata),
        }
    }

    /// Writes RDATA with compressed names and corrects RDLENGTH.
    fn put_rdata(&mut self, rdata: &[u8], prefix_len: usize, names: usize) {
        let data_at = self.body().len();
        let (first, mut rest) = rdata.split_at(prefix_len);
        self.body().extend_from_slice(first);
        for _ in 0..names {
            let (name, tail) = rest.split_at(name_length(rest));
            self.put_name(name);
            rest = tail;
        }
        let body = self.body();
        body.extend_from_slice(rest);
        let size = (body.len() - data_at) as u16;
        body[data_at - 2..data_at].copy_from_slice(&size.to_be_bytes());
    }
}

/// Returns the length of the name at the start of `bytes`, including the root label.
fn name_length(bytes: &[u8]) -> usize {
    let mut end = 0;
    while bytes[end] > 0 {
        end += usize::from(bytes[end]) + 1;
    }
    end + 1
}

/// Returns the name whose addresses accompany an MX, SRV, SVCB or HTTPS record. Must match `server/zone/lookup.py`.
pub fn service_target<'a>(owner: &'a [u8], rdtype: u16, rdata: &'a [u8]) -> Option<&'a [u8]> {
    let name = rdata.get(service_target_offset(rdtype)?..)?;
    let mut end = 0;
    while let length @ 1..=63 = *name.get(end)? {
        end += usize::from(length) + 1;
    }
    if name[end] != 0 || end >= 255 {
        return None;
    }
    if end > 0 {
        return Some(&name[..=end]);
    }
    (matches!(rdtype, SVCB | HTTPS) && rdata[..2] != [0, 0]).then_some(owner)
}

/// Returns the offset of the target name in the RDATA, or `None` if the type has no target.
pub fn service_target_offset(rdtype: u16) -> Option<usize> {
    match rdtype {
        MX | SVCB | HTTPS => Some(2),
        SRV => Some(6),
        _ => None,
    }
}
