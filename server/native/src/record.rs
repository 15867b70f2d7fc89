//! Resource record encoding shared by answers and zone transfers.
#![forbid(unsafe_code)]

use std::borrow::Cow;

use crate::name::leading_name;

pub const A: u16 = 1;
pub const NS: u16 = 2;
pub const MD: u16 = 3;
pub const MF: u16 = 4;
pub const CNAME: u16 = 5;
pub const SOA: u16 = 6;
pub const MB: u16 = 7;
pub const MG: u16 = 8;
pub const MR: u16 = 9;
pub const PTR: u16 = 12;
pub const MINFO: u16 = 14;
pub const MX: u16 = 15;
pub const RP: u16 = 17;
pub const AFSDB: u16 = 18;
pub const RT: u16 = 21;
pub const SIG: u16 = 24;
pub const PX: u16 = 26;
pub const AAAA: u16 = 28;
pub const NXT: u16 = 30;
pub const SRV: u16 = 33;
pub const NAPTR: u16 = 35;
pub const KX: u16 = 36;
pub const DNAME: u16 = 39;
pub const OPT: u16 = 41;
pub const DS: u16 = 43;
pub const RRSIG: u16 = 46;
pub const NSEC: u16 = 47;
pub const NSEC3: u16 = 50;
pub const NSEC3PARAM: u16 = 51;
pub const SVCB: u16 = 64;
pub const HTTPS: u16 = 65;
pub const ANY: u16 = 255;

const CLASS_IN: u16 = 1;

/// Returns the offset and number of the compressible names in a type's RDATA (RFC 3597 section 4).
pub fn compressible_names(rdtype: u16) -> Option<(usize, usize)> {
    match rdtype {
        NS | MD | MF | CNAME | MB | MG | MR | PTR => Some((0, 1)),
        SOA | MINFO => Some((0, 2)),
        MX => Some((2, 1)),
        _ => None,
    }
}

/// Returns the offset after `count` names that begin at `start`, or `None` if one is malformed.
fn skip_names(rdata: &[u8], start: usize, count: usize) -> Option<usize> {
    (0..count).try_fold(start, |pos, _| Some(pos + leading_name(rdata.get(pos..)?)?.len()))
}

/// Returns whether the RDATA is well-formed, if it has names that the server compresses or follows.
pub fn has_valid_names(rdtype: u16, rdata: &[u8]) -> bool {
    let Some((start, count)) = compressible_names(if rdtype == DNAME { CNAME } else { rdtype }) else { return true };
    skip_names(rdata, start, count).is_some_and(|end| rdata.len() - end == if rdtype == SOA { 20 } else { 0 })
}

/// Returns the RDATA with its names in lowercase (RFC 4034 section 6.2).
pub fn canonical(rdtype: u16, rdata: &[u8]) -> Cow<'_, [u8]> {
    let names = match rdtype {
        RP => Some((0, 2)),
        AFSDB | RT | KX => Some((2, 1)),
        SIG | RRSIG => Some((18, 1)),
        PX => Some((2, 2)),
        NXT | DNAME => Some((0, 1)),
        SRV => Some((6, 1)),
        NAPTR => (0..3).try_fold(4, |pos, _| Some(pos + 1 + usize::from(*rdata.get(pos)?))).map(|pos| (pos, 1)),
        _ => compressible_names(rdtype),
    };
    let names = names.and_then(|(start, count)| Some(start..skip_names(rdata, start, count)?)).unwrap_or(0..0);
    let mut rdata = Cow::from(rdata);
    if rdata[names.clone()].iter().any(u8::is_ascii_uppercase) {
        rdata.to_mut()[names].make_ascii_lowercase();
    }
    rdata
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
        let fields = [rdtype, CLASS_IN, (ttl_s >> 16) as u16, ttl_s as u16, rdata.len() as u16];
        body.extend_from_slice(fields.map(u16::to_be_bytes).as_flattened());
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
            let name = leading_name(rest).expect("RDATA should be valid");
            self.put_name(name);
            rest = &rest[name.len()..];
        }
        let body = self.body();
        body.extend_from_slice(rest);
        let size = (body.len() - data_at) as u16;
        body[data_at - 2..data_at].copy_from_slice(&size.to_be_bytes());
    }
}

/// Returns the name whose addresses accompany an MX, SRV, SVCB or HTTPS record. Must match `server/zone/lookup.py`.
pub fn service_target<'a>(owner: &'a [u8], rdtype: u16, rdata: &'a [u8]) -> Option<&'a [u8]> {
    match leading_name(rdata.get(if rdtype == SRV { 6 } else { 2 }..)?)? {
        [0] => (matches!(rdtype, SVCB | HTTPS) && rdata[..2] != [0, 0]).then_some(owner),
        name => Some(name),
    }
}
