//! Wire encoding of precompiled answers, with name compression.
//!
//! The output must be byte-identical to that of `server/zone/encode.py`.

use crate::record::{compressible_names, RecordWriter};
use crate::table::entry::{AnswerParts, Trim};

const HEADER_LEN: usize = 12;
const QUESTION_TAIL: usize = 4;
const POINTER: u16 = 0xC000;
/// Highest offset that a compression pointer can still address after a maximum-length QNAME.
const MAX_POINTER_OFFSET: usize = 0x3FFF - 255;
const MAX_MESSAGE_LEN: usize = 65535;
/// Maximum compression pointers followed for one name (RFC 9267 section 2).
const MAX_POINTER_HOPS: u8 = 8;

/// An RRset with uncompressed RDATA.
pub struct RRset<'a> {
    pub owner: &'a [u8],
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdatas: &'a [&'a [u8]],
}

/// A lowercase name suffix that is available as a compression target.
struct Suffix {
    start: usize,
    length: usize,
    /// Message offset. Relocatable answers assume a zero-length QNAME, so this can be negative.
    offset: i32,
    hops: u8,
}

/// A reusable encoder for the records that follow the question.
#[derive(Default)]
pub struct Encoder {
    pub body: Vec<u8>,
    pub relocations: Vec<u16>,
    exact: bool,
    start: usize,
    bytes: Vec<u8>,
    suffixes: Vec<Suffix>,
    lowercase: Vec<u8>,
}

impl Encoder {
    /// Starts an answer for `qname`. Unless `exact`, the answer is relocatable and also serves names below it.
    pub fn begin(&mut self, qname: &[u8], exact: bool) {
        self.body.clear();
        self.relocations.clear();
        self.bytes.clear();
        self.suffixes.clear();
        self.exact = exact;
        self.start = HEADER_LEN + QUESTION_TAIL + if exact { qname.len() } else { 0 };
        let end = (self.start - QUESTION_TAIL) as i32;
        self.bytes.extend_from_slice(qname);
        let mut start = 0;
        while qname[start] > 0 {
            let length = qname.len() - start;
            self.suffixes.push(Suffix { start, length, offset: end - length as i32, hops: 0 });
            start += usize::from(qname[start]) + 1;
        }
    }

    /// Appends an RRset and returns the number of records written. Stops once the message size limit is exceeded.
    pub fn add(&mut self, rrset: &RRset<'_>, owner_is_qname: bool) -> u16 {
        let mut count = 0;
        for rdata in rrset.rdatas {
            if !self.fits_in_message() {
                break;
            }
            if owner_is_qname {
                self.body.extend_from_slice(&[0xC0, 0x0C]);
            } else {
                self.put_name(rrset.owner);
            }
            self.put_after_owner(rrset.rdtype, rrset.ttl_s, rdata);
            count += 1;
        }
        count
    }

    pub fn fits_in_message(&self) -> bool {
        self.body.len() <= MAX_MESSAGE_LEN
    }

    pub fn parts<'a>(&'a self, flags: u16, counts: [u16; 3], soa: bool, trims: &'a [Trim]) -> AnswerParts<'a> {
        AnswerParts { flags, counts, soa, body: &self.body, relocations: &self.relocations, trims }
    }

    fn find(&self, pos: usize) -> Option<usize> {
        let suffix = &self.lowercase[pos..];
        self.suffixes.iter().position(|entry| {
            entry.length == suffix.len() && self.bytes[entry.start..entry.start + entry.length] == *suffix
        })
    }

    /// Sets the pointer depth of the suffixes from `first` on, or discards them as targets at the depth limit.
    fn record_hops(&mut self, first: usize, hops: u8) {
        if hops < MAX_POINTER_HOPS {
            self.suffixes[first..].iter_mut().for_each(|entry| entry.hops = hops);
        } else {
            self.suffixes.truncate(first);
        }
    }
}

impl RecordWriter for Encoder {
    fn body(&mut self) -> &mut Vec<u8> {
        &mut self.body
    }

    /// Writes a name, compressing it case-insensitively.
    fn put_name(&mut self, name: &[u8]) {
        self.lowercase.clear();
        self.lowercase.extend_from_slice(name);
        self.lowercase.make_ascii_lowercase();
        let first_new = self.suffixes.len();
        let mut pos = 0;
        while name[pos] > 0 {
            if let Some(found) = self.find(pos) {
                let (offset, hops) = (self.suffixes[found].offset, self.suffixes[found].hops);
                if !self.exact && self.fits_in_message() {
                    self.relocations.push(self.body.len() as u16);
                }
                let pointer = POINTER.wrapping_add(offset as u16);
                self.body.extend_from_slice(&pointer.to_be_bytes());
                self.record_hops(first_new, hops + 1);
                return;
            }
            let position = self.start + self.body.len();
            if position <= MAX_POINTER_OFFSET {
                let start = self.bytes.len();
                self.bytes.extend_from_slice(&self.lowercase[pos..]);
                self.suffixes.push(Suffix { start, length: name.len() - pos, offset: position as i32, hops: 0 });
            }
            let end = pos + usize::from(name[pos]) + 1;
            self.body.extend_from_slice(&name[pos..end]);
            pos = end;
        }
        self.body.push(0);
    }
}

/// Returns the uncompressed RDATA at `pos` in a non-relocatable answer to `question`.
pub fn decompress_rdata(question: &[u8], body: &[u8], pos: usize, size: usize, rdtype: u16) -> Vec<u8> {
    let data = &body[pos..pos + size];
    let Some((prefix_len, names)) = compressible_names(rdtype) else { return data.to_vec() };
    let mut out = data[..prefix_len].to_vec();
    let mut next = pos + prefix_len;
    for _ in 0..names {
        next = read_name(question, body, next, &mut out);
    }
    out.extend_from_slice(&body[next..pos + size]);
    out
}

/// Decompresses the name at `pos` into `out` and returns the offset after it.
fn read_name(question: &[u8], body: &[u8], pos: usize, out: &mut Vec<u8>) -> usize {
    let body_start = HEADER_LEN + question.len() + QUESTION_TAIL;
    let (mut bytes, mut next, mut end) = (body, pos, None);
    loop {
        let length = usize::from(bytes[next]);
        if length >= 0xC0 {
            end = end.or(Some(next + 2));
            let offset = (length & 0x3F) << 8 | usize::from(bytes[next + 1]);
            (bytes, next) =
                if offset < body_start { (question, offset - HEADER_LEN) } else { (body, offset - body_start) };
            continue;
        }
        out.extend_from_slice(&bytes[next..next + length + 1]);
        next += length + 1;
        if length == 0 {
            return end.unwrap_or(next);
        }
    }
}
