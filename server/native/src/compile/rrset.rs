//! Borrowed views of RRsets, used while a zone is compiled.

use crate::compile::zone::{decode_rrset, for_each_rdata, RRset, RR_OVERHEAD};
use crate::record::compressible_names;
use crate::table::entry::Entry;

/// Limit on the bytes that one name's answers copy from other names. Must match `server/zone/compile.py`.
pub const MAX_REFERENCED_BYTES: usize = 4096;

pub struct RRsetRef<'a> {
    pub owner: &'a [u8],
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdatas: Vec<&'a [u8]>,
}

impl<'a> RRsetRef<'a> {
    /// Borrows an RRset that is stored uncompressed: any in `BulkZone::raw`, or an A or AAAA RRset.
    pub fn from_entry(entry: &Entry<'a>, rdtype: u16) -> Self {
        let mut rrset = RRsetRef { owner: entry.name, rdtype, ttl_s: 0, rdatas: Vec::new() };
        if let Some(answer) = entry.answer(rdtype) {
            for_each_rdata(answer.body, |ttl_s, rdata| {
                rrset.ttl_s = ttl_s;
                rrset.rdatas.push(rdata);
            });
        }
        rrset
    }

    /// Returns the encoded size, counting each owner as a compression pointer.
    pub fn wire_len(&self) -> usize {
        records_len(&self.rdatas)
    }
}

/// A reference to an A or AAAA RRset used as glue.
#[derive(Clone, Copy)]
pub enum GlueRef<'a> {
    Packed(Entry<'a>, u16),
    Uncompiled(&'a RRset),
}

impl<'a> GlueRef<'a> {
    pub fn owner(&self) -> &'a [u8] {
        match self {
            GlueRef::Packed(entry, _) => entry.name,
            GlueRef::Uncompiled(rrset) => &rrset.owner,
        }
    }

    /// Returns the encoded size, counting each owner as a compression pointer.
    pub fn wire_len(&self) -> usize {
        match self {
            GlueRef::Packed(entry, rdtype) => uncompressed_len(entry, *rdtype),
            GlueRef::Uncompiled(rrset) => records_len(&rrset.rdatas),
        }
    }

    pub fn as_rrset(&self) -> RRsetRef<'a> {
        match *self {
            GlueRef::Packed(entry, rdtype) => RRsetRef::from_entry(&entry, rdtype),
            GlueRef::Uncompiled(RRset { owner, rdtype, ttl_s, rdatas }) => {
                let rdatas = rdatas.iter().map(|rdata| &**rdata).collect();
                RRsetRef { owner, rdtype: *rdtype, ttl_s: *ttl_s, rdatas }
            }
        }
    }
}

/// Returns an RRset's size with uncompressed RDATA. Above `MAX_REFERENCED_BYTES`, this is only a lower bound.
pub fn uncompressed_len(entry: &Entry<'_>, rdtype: u16) -> usize {
    let wire_len = entry.answer(rdtype).map_or(0, |answer| answer.body.len());
    if compressible_names(rdtype).is_none() || wire_len > MAX_REFERENCED_BYTES {
        return wire_len;
    }
    records_len(&decode_rrset(entry, rdtype).2)
}

fn records_len(rdatas: &[impl AsRef<[u8]>]) -> usize {
    rdatas.iter().map(|rdata| RR_OVERHEAD + rdata.as_ref().len()).sum()
}
