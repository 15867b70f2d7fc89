//! Encoding of a response's records. The output must be byte-identical to that of `server/zone/encode.py`.
#![forbid(unsafe_code)]

use std::ops::Range;

use crate::name::{has_capitals, hash, is_same, is_within, suffixes};
use crate::record::RecordWriter;

const HEADER_LEN: usize = 12;
const POINTER: u16 = 0xC000;
const MAX_POINTER_OFFSET: usize = 0x3FFF;
/// Maximum compression pointers followed for one name (RFC 9267 section 2).
const MAX_POINTER_HOPS: u8 = 8;
const BUCKETS: usize = 128;

#[derive(Clone, Copy)]
pub enum Section {
    Answer,
    Authority,
    Additional,
}

/// A name in the message that later names can point to.
struct Target {
    /// The lowercase name in `Writer::names`.
    name: Range<usize>,
    offset: usize,
    hops: u8,
    /// The previous target in the same bucket.
    next: u16,
}

/// A reusable encoder for the records that follow the question.
#[derive(Default)]
pub struct Writer {
    pub body: Vec<u8>,
    pub counts: [u16; 3],
    limit: usize,
    qname: Vec<u8>,
    names: Vec<u8>,
    targets: Vec<Target>,
    /// The index of each bucket's latest target. Empty until the first target is added.
    buckets: Vec<u16>,
}

impl Writer {
    /// Starts a response to the lowercase `qname` with room for `limit` bytes of records.
    pub fn begin(&mut self, qname: &[u8], limit: usize) {
        (self.counts, self.limit) = ([0; 3], limit);
        qname.clone_into(&mut self.qname);
        self.body.clear();
        self.names.clear();
        self.targets.clear();
        self.buckets.clear();
    }

    /// Appends records. If they do not all fit, appends none and returns `None`; the response must then end.
    pub fn put<'a>(
        &mut self,
        section: Section,
        owner: &[u8],
        rdtype: u16,
        records: impl Iterator<Item = (u32, &'a [u8])>,
    ) -> Option<()> {
        let (start, mut count) = (self.body.len(), 0);
        for (ttl_s, rdata) in records {
            if is_same(owner, &self.qname) {
                self.body.extend((POINTER | HEADER_LEN as u16).to_be_bytes());
            } else {
                self.put_name(owner);
            }
            self.put_after_owner(rdtype, ttl_s, rdata);
            if self.body.len() > self.limit {
                self.body.truncate(start);
                return None;
            }
            count += 1;
        }
        self.counts[section as usize] += count;
        Some(())
    }

    /// Returns the offset and pointer depth of a lowercase name in the message.
    fn find(&self, name: &[u8]) -> Option<(usize, u8)> {
        if is_within(&self.qname, name) {
            return Some((HEADER_LEN + self.qname.len() - name.len(), 0));
        }
        let mut next = *self.buckets.get(hash(name) as usize % BUCKETS)?;
        loop {
            let target = self.targets.get(usize::from(next))?;
            if is_same(&self.names[target.name.clone()], name) {
                return Some((target.offset, target.hops));
            }
            next = target.next;
        }
    }
}

impl RecordWriter for Writer {
    fn body(&mut self) -> &mut Vec<u8> {
        &mut self.body
    }

    /// Writes a name, compressing the longest known suffix. A suffix with capital letters is neither compressed nor
    /// pointed to, which keeps its case (RFC 4343 section 4.1).
    fn put_name(&mut self, name: &[u8]) {
        let lower = suffixes(name).find(|rest| !has_capitals(rest)).unwrap_or(&[0]);
        let found = suffixes(lower).filter(|rest| rest.len() > 1).find_map(|rest| Some((rest.len(), self.find(rest)?)));
        let (known_len, hops) = found.map_or((1, 0), |(length, (_, hops))| (length, hops + 1));
        if known_len < lower.len() && hops < MAX_POINTER_HOPS {
            self.buckets.resize(BUCKETS, u16::MAX);
            self.names.extend_from_slice(lower);
            let end = HEADER_LEN + self.qname.len() + 4 + self.body.len() + name.len();
            for new in suffixes(lower).take_while(|new| new.len() > known_len && end - new.len() <= MAX_POINTER_OFFSET)
            {
                let next =
                    std::mem::replace(&mut self.buckets[hash(new) as usize % BUCKETS], self.targets.len() as u16);
                let name = self.names.len() - new.len()..self.names.len();
                self.targets.push(Target { name, offset: end - new.len(), hops, next });
            }
        }
        self.body.extend_from_slice(&name[..name.len() - known_len]);
        match found {
            Some((_, (offset, _))) => self.body.extend((POINTER | offset as u16).to_be_bytes()),
            None => self.body.push(0),
        }
    }
}
