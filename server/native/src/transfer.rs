//! Message encoding for outgoing zone transfers (RFC 5936 section 2.2).
//!
//! Name compression preserves case. The output must be byte-identical to that of `server/transfer/message_writer.py`.
//! TSIG signing happens in Python.
#![forbid(unsafe_code)]

use crate::name::{hash, leading_name, suffixes};
use crate::record::RecordWriter;

const HEADER_LEN: usize = 12;
/// Compression pointers cannot address more than 16 KiB (RFC 1035 section 4.1.4).
const TARGET_MESSAGE_LEN: usize = 16 * 1024;
const MAX_POINTER_OFFSET: usize = 0x3FFF;
const POINTER: u16 = 0xC000;
/// Size of TYPE, CLASS, TTL and RDLENGTH.
const RR_FIXED_LEN: usize = 10;

/// A record with a lowercase owner and uncompressed RDATA.
#[derive(Clone, Copy)]
pub struct Record<'a> {
    pub owner: &'a [u8],
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdata: &'a [u8],
}

/// An encoder that packs records into messages. Only the first message has the question and OPT record.
pub struct MessageWriter {
    header: [u8; 4],
    opt: Vec<u8>,
    has_question: bool,
    body: Vec<u8>,
    empty_len: usize,
    count: u16,
    compression: CompressionTable,
    /// Completed messages.
    ready: Vec<Vec<u8>>,
}

impl MessageWriter {
    /// Creates an encoder. `header` is the message ID and flags.
    pub fn new(header: [u8; 4], question: &[u8], opt: &[u8]) -> Self {
        let mut writer = MessageWriter {
            header,
            opt: opt.to_vec(),
            has_question: !question.is_empty(),
            body: vec![0; HEADER_LEN],
            empty_len: HEADER_LEN + question.len(),
            count: 0,
            compression: CompressionTable::new(),
            ready: Vec::new(),
        };
        writer.body.extend_from_slice(question);
        let qname = leading_name(question).unwrap_or(&[0]);
        for suffix in suffixes(qname).filter(|suffix| suffix.len() > 1) {
            writer.compression.put(hash(suffix), HEADER_LEN + qname.len() - suffix.len());
        }
        writer
    }

    pub fn add(&mut self, record: &Record<'_>) {
        let max_len = self.body.len() + record.owner.len() + record.rdata.len() + RR_FIXED_LEN;
        if self.body.len() > self.empty_len && max_len > TARGET_MESSAGE_LEN {
            self.flush();
        }
        self.count += 1;
        self.put_name(record.owner);
        self.put_after_owner(record.rdtype, record.ttl_s, record.rdata);
    }

    /// Removes and returns the completed messages.
    pub fn take(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.ready)
    }

    /// Completes the current message and starts the next.
    pub fn flush(&mut self) {
        let mut message = std::mem::replace(&mut self.body, Vec::with_capacity(TARGET_MESSAGE_LEN));
        message[..4].copy_from_slice(&self.header);
        let additional = u16::from(!self.opt.is_empty());
        for (section, count) in [u16::from(self.has_question), self.count, 0, additional].iter().enumerate() {
            message[4 + 2 * section..6 + 2 * section].copy_from_slice(&count.to_be_bytes());
        }
        message.append(&mut self.opt);
        self.ready.push(message);
        self.body.resize(HEADER_LEN, 0);
        (self.has_question, self.empty_len, self.count) = (false, HEADER_LEN, 0);
        self.compression.clear();
    }
}

impl RecordWriter for MessageWriter {
    fn body(&mut self) -> &mut Vec<u8> {
        &mut self.body
    }

    /// Writes a name, compressing it case-sensitively.
    fn put_name(&mut self, name: &[u8]) {
        if leading_name(name).is_none() {
            self.body.extend_from_slice(name); // A malformed name is copied without compression.
            return;
        }
        for suffix in suffixes(name).filter(|suffix| suffix.len() > 1) {
            let hash = hash(suffix);
            if let Some(offset) = self.compression.find(hash, |offset| name_equals_at(&self.body, offset, suffix)) {
                self.body.extend_from_slice(&(POINTER + offset as u16).to_be_bytes());
                return;
            }
            let position = self.body.len();
            if position <= MAX_POINTER_OFFSET {
                self.compression.put(hash, position);
            }
            self.body.extend_from_slice(&suffix[..=suffix[0].into()]);
        }
        self.body.push(0);
    }
}

/// Returns whether the possibly compressed name at `pos` equals `name`, including case.
fn name_equals_at(message: &[u8], mut pos: usize, mut name: &[u8]) -> bool {
    loop {
        let Some(&length) = message.get(pos) else { return false };
        if length >= 0xC0 {
            let Some(&low) = message.get(pos + 1) else { return false };
            pos = usize::from(length & 0x3F) << 8 | usize::from(low);
            continue;
        }
        let size = usize::from(length) + 1;
        if message.get(pos..pos + size) != name.get(..size) {
            return false;
        }
        if length == 0 {
            return true;
        }
        (pos, name) = (pos + size, &name[size..]);
    }
}

/// A map from name hash to message offset. Incrementing `generation` clears it in constant time.
struct CompressionTable {
    slots: Box<[Slot]>,
    generation: u16,
}

#[derive(Clone, Copy, Default)]
struct Slot {
    hash: u32,
    offset: u16,
    /// The slot is empty unless this matches the table's generation.
    generation: u16,
}

/// More than the number of compression targets in a message, since each takes at least two bytes.
const SLOTS: usize = 16 * 1024;

impl CompressionTable {
    fn new() -> Self {
        CompressionTable { slots: vec![Slot::default(); SLOTS].into_boxed_slice(), generation: 1 }
    }

    fn clear(&mut self) {
        self.generation = self.generation.wrapping_add(1);
        if self.generation == 0 {
            self.slots.fill(Slot::default());
            self.generation = 1;
        }
    }

    fn find(&self, hash: u32, is_match: impl Fn(usize) -> bool) -> Option<usize> {
        let mut slot = hash as usize % SLOTS;
        loop {
            let entry = self.slots[slot];
            if entry.generation != self.generation {
                return None;
            }
            if entry.hash == hash && is_match(usize::from(entry.offset)) {
                return Some(usize::from(entry.offset));
            }
            slot = (slot + 1) % SLOTS;
        }
    }

    fn put(&mut self, hash: u32, offset: usize) {
        let mut slot = hash as usize % SLOTS;
        while self.slots[slot].generation == self.generation {
            slot = (slot + 1) % SLOTS;
        }
        self.slots[slot] = Slot { hash, offset: offset as u16, generation: self.generation };
    }
}

#[cfg(test)]
mod tests {
    use super::{MessageWriter, Record};

    #[test]
    fn compression_is_case_sensitive() {
        let mut writer = MessageWriter::new([0, 1, 0x84, 0], b"\x01a\x04test\0\0\xfc\0\x01", b"");
        let owner = b"\x01b\x04test\0";
        writer.add(&Record { owner, rdtype: 5, ttl_s: 1, rdata: b"\x01B\x04test\0" });
        writer.add(&Record { owner, rdtype: 15, ttl_s: 1, rdata: b"\0\x0a\x01B\x04test\0" });
        writer.flush();
        let message = writer.take().remove(0);
        assert_eq!(message[..12], [0, 1, 0x84, 0, 0, 1, 0, 2, 0, 0, 0, 0]);
        let first = b"\x01b\xc0\x0e\0\x05\0\x01\0\0\0\x01\0\x04\x01B\xc0\x0e";
        assert_eq!(message[24..42], first[..]);
        assert_eq!(message[42..], b"\xc0\x18\0\x0f\0\x01\0\0\0\x01\0\x04\0\x0a\xc0\x26"[..]);
    }

    #[test]
    fn messages_are_split_at_16_kib() {
        let mut writer = MessageWriter::new([0; 4], b"", b"");
        for number in 0..40_000u32 {
            let owner = [&[8], format!("{number:08}").as_bytes(), b"\x04test\0"].concat();
            writer.add(&Record { owner: &owner, rdtype: 1, ttl_s: 1, rdata: &[0; 4] });
        }
        writer.flush();
        let messages = writer.take();
        assert!(messages.len() > 40 && messages.iter().all(|message| message.len() <= 16 * 1024));
        let records: u32 = messages.iter().map(|item| u32::from(u16::from_be_bytes([item[6], item[7]]))).sum();
        assert_eq!(records, 40_000);
    }
}
