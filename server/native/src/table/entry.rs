//! The compact binary encoding of one name and its precompiled answers.
//!
//! Sizes are in bytes, and integers are little-endian:
//!
//! - Entry: length (4), name length (1), flags (1), name, optional node, answers.
//! - Node: default answer, default answer for names below, wildcard hash (8), wildcard length (1), wildcard.
//! - Answer: QTYPE (2), encoding (1), content length (3), content.

pub const AUTHORITATIVE: u16 = 0x0400;
pub const NXDOMAIN: u16 = 3;
const ENTRY_HEADER_LEN: usize = 6;
const ANSWER_HEADER_LEN: usize = 6;
const FULL_HEADER_LEN: usize = 13;
const TRIM_LEN: usize = 10;

/// Answer encoding: a record count, then one RRset owned by the QNAME.
const SIMPLE: u8 = 0;
/// The standard NODATA and NXDOMAIN answers, which need no content.
const NO_DATA: u8 = 1;
const NAME_ERROR: u8 = 2;
/// Built by Python at query time.
const COMPUTED: u8 = 3;
/// Explicit flags, counts, trims, relocations and body.
const FULL: u8 = 4;
/// The same referral as for names below this one.
const SAME_AS_BELOW: u8 = 5;

/// Entry flags.
const HAS_NODE: u8 = 1;
const SEPARATE_RRSETS: u8 = 2;
const OCCLUDED: u8 = 4;

/// A valid shorter form of an answer, consisting of its first `size` bytes.
#[derive(Clone, Copy)]
pub struct Trim {
    pub size: usize,
    pub counts: [u16; 3],
}

/// A precompiled answer: header fields and the records between the question and OPT.
#[derive(Clone, Copy, Default)]
pub struct Answer<'a> {
    /// Header flags and RCODE, without QR and RD.
    pub flags: u16,
    /// ANCOUNT, NSCOUNT and ARCOUNT, excluding OPT.
    pub counts: [u16; 3],
    /// Whether to append the zone's SOA record for negative caching. It is included in `counts`.
    pub soa: bool,
    /// Whether Python must build the answer at query time.
    pub computed: bool,
    pub body: &'a [u8],
    relocations: &'a [u8],
    trims: &'a [u8],
}

impl<'a> Answer<'a> {
    /// Returns the body offsets of the compression pointers that depend on the QNAME length.
    pub fn relocations(&self) -> impl Iterator<Item = usize> + 'a {
        self.relocations.chunks_exact(2).map(|offset| usize::from(u16_at(offset, 0)))
    }

    /// Returns the shorter forms to use if the answer does not fit, longest first.
    pub fn trims(&self) -> impl Iterator<Item = Trim> + 'a {
        self.trims.chunks_exact(TRIM_LEN).map(|trim| Trim {
            size: u32_at(trim, 0) as usize,
            counts: [u16_at(trim, 4), u16_at(trim, 6), u16_at(trim, 8)],
        })
    }

    /// Decodes the first answer in `bytes`. Returns its QTYPE, the answer and the remaining bytes.
    fn read(bytes: &'a [u8]) -> (u16, Self, &'a [u8]) {
        let (content, rest) = bytes[ANSWER_HEADER_LEN..].split_at(answer_len(bytes));
        (u16_at(bytes, 0), Answer::decode(bytes[2], content), rest)
    }

    fn decode(encoding: u8, content: &'a [u8]) -> Self {
        let no_data = Answer { flags: AUTHORITATIVE, counts: [0, 1, 0], soa: true, ..Answer::default() };
        match encoding {
            SIMPLE => Answer {
                flags: AUTHORITATIVE,
                counts: [u16_at(content, 0), 0, 0],
                body: &content[2..],
                ..Answer::default()
            },
            NO_DATA => no_data,
            NAME_ERROR => Answer { flags: AUTHORITATIVE | NXDOMAIN, ..no_data },
            COMPUTED | SAME_AS_BELOW => Answer { computed: true, ..Answer::default() },
            _ => {
                let (header, rest) = content.split_at(FULL_HEADER_LEN);
                let (trims, rest) = rest.split_at(usize::from(u16_at(header, 9)) * TRIM_LEN);
                let (relocations, body) = rest.split_at(usize::from(u16_at(header, 11)) * 2);
                Answer {
                    flags: u16_at(header, 0),
                    counts: [u16_at(header, 2), u16_at(header, 4), u16_at(header, 6)],
                    soa: header[8] != 0,
                    computed: false,
                    body,
                    relocations,
                    trims,
                }
            }
        }
    }
}

/// An encoded answer stored outside an entry.
pub struct OwnedAnswer(Vec<u8>);

impl OwnedAnswer {
    pub fn new(write: impl FnOnce(&mut Vec<u8>)) -> Self {
        let mut bytes = Vec::new();
        write(&mut bytes);
        OwnedAnswer(bytes)
    }

    pub fn answer(&self) -> Answer<'_> {
        Answer::read(&self.0).1
    }

    pub fn put(&self, bytes: &mut Vec<u8>) {
        bytes.extend_from_slice(&self.0);
    }
}

/// The answers for nonexistent names below a closest encloser.
pub struct Cover<'a> {
    /// The wildcard to synthesize answers from, or empty. `hash` is its hash.
    pub wildcard: &'a [u8],
    pub hash: u64,
    pub default: Answer<'a>,
}

/// A view of one encoded name.
#[derive(Clone, Copy)]
pub struct Entry<'a> {
    pub name: &'a [u8],
    flags: u8,
    content: &'a [u8],
}

impl<'a> Entry<'a> {
    /// Decodes the first entry in `bytes`.
    pub fn read(bytes: &'a [u8]) -> Self {
        let content = &bytes[ENTRY_HEADER_LEN..u32_at(bytes, 0) as usize];
        let (name, content) = content.split_at(usize::from(bytes[4]));
        Entry { name, flags: bytes[5], content }
    }

    /// Returns whether the name's RRsets, if any, are stored separately from its answers.
    pub fn has_separate_rrsets(&self) -> bool {
        self.flags & SEPARATE_RRSETS != 0
    }

    /// Returns whether the name is below a zone cut.
    pub fn is_occluded(&self) -> bool {
        self.flags & OCCLUDED != 0
    }

    /// Returns whether the name shares its default answer with the names below it.
    pub fn default_is_same_as_below(&self) -> bool {
        self.has_node() && self.content[2] == SAME_AS_BELOW
    }

    fn has_node(&self) -> bool {
        self.flags & HAS_NODE != 0
    }

    pub fn answer(&self, qtype: u16) -> Option<Answer<'a>> {
        let mut rest = self.content;
        if self.has_node() {
            rest = self.node().2;
        }
        while !rest.is_empty() {
            let size = answer_len(rest);
            if u16_at(rest, 0) == qtype {
                return Some(Answer::decode(rest[2], &rest[ANSWER_HEADER_LEN..ANSWER_HEADER_LEN + size]));
            }
            rest = &rest[ANSWER_HEADER_LEN + size..];
        }
        None
    }

    /// Iterates over (QTYPE, answer) pairs.
    pub fn answers(&self) -> impl Iterator<Item = (u16, Answer<'a>)> {
        let mut rest = if self.has_node() { self.node().2 } else { self.content };
        std::iter::from_fn(move || {
            (!rest.is_empty()).then(|| {
                let (qtype, answer, tail) = Answer::read(rest);
                rest = tail;
                (qtype, answer)
            })
        })
    }

    /// Returns the answer for QTYPEs that have no answer of their own.
    pub fn default(&self) -> Answer<'a> {
        if self.has_node() {
            self.node().0
        } else {
            Answer::decode(NO_DATA, &[])
        }
    }

    /// Returns the answers for nonexistent names below this one.
    pub fn below(&self) -> Cover<'a> {
        if self.has_node() {
            self.node().1
        } else {
            Cover { wildcard: &[], hash: 0, default: Answer::decode(NAME_ERROR, &[]) }
        }
    }

    fn node(&self) -> (Answer<'a>, Cover<'a>, &'a [u8]) {
        let (_, default, rest) = Answer::read(self.content);
        let (_, below, rest) = Answer::read(rest);
        let default = if self.content[2] == SAME_AS_BELOW { below } else { default };
        let hash = u64::from_le_bytes(rest[..8].try_into().expect("slice should be 8 bytes"));
        let (wildcard, rest) = rest[9..].split_at(usize::from(rest[8]));
        (default, Cover { wildcard, hash, default: below }, rest)
    }
}

/// Starts an entry and returns its offset for `end_entry`.
///
/// Without `put_node`, missing types get NODATA and missing descendants get NXDOMAIN.
pub fn begin_entry(bytes: &mut Vec<u8>, name: &[u8]) -> usize {
    let start = bytes.len();
    bytes.extend_from_slice(&[0, 0, 0, 0, name.len() as u8, 0]);
    bytes.extend_from_slice(name);
    start
}

pub fn end_entry(bytes: &mut [u8], start: usize) {
    let size = (bytes.len() - start) as u32;
    bytes[start..start + 4].copy_from_slice(&size.to_le_bytes());
}

/// Writes the default answers for the name and its missing descendants. Must precede all other answers.
pub fn put_node(
    bytes: &mut Vec<u8>,
    start: usize,
    default: impl FnOnce(&mut Vec<u8>),
    below: impl FnOnce(&mut Vec<u8>),
    wildcard: &[u8],
    hash: u64,
) {
    let default_at = bytes.len();
    default(bytes);
    let below_at = bytes.len();
    below(bytes);
    if bytes[default_at + 2] == NO_DATA && bytes[below_at + 2] == NAME_ERROR && wildcard.is_empty() {
        bytes.truncate(default_at);
        return;
    }
    bytes[start + 5] |= HAS_NODE;
    bytes.extend_from_slice(&hash.to_le_bytes());
    bytes.push(wildcard.len() as u8);
    bytes.extend_from_slice(wildcard);
}

/// Writes an answer that consists of one encoded RRset.
pub fn put_simple(bytes: &mut Vec<u8>, qtype: u16, count: u16, body: &[u8]) {
    begin_simple(bytes, qtype, count, body.len());
    bytes.extend_from_slice(body);
}

/// Starts a single-RRset answer. The caller must append a body of `size` bytes.
pub fn begin_simple(bytes: &mut Vec<u8>, qtype: u16, count: u16, size: usize) {
    put_header(bytes, qtype, SIMPLE, 2 + size);
    bytes.extend_from_slice(&count.to_le_bytes());
}

pub fn set_separate_rrsets(bytes: &mut [u8], start: usize) {
    bytes[start + 5] |= SEPARATE_RRSETS;
}

pub fn set_occluded(bytes: &mut [u8], start: usize) {
    bytes[start + 5] |= OCCLUDED;
}

/// Writes a default answer that refers to the one for names below.
pub fn put_same_as_below(bytes: &mut Vec<u8>) {
    put_header(bytes, 0, SAME_AS_BELOW, 0);
}

pub fn put_computed(bytes: &mut Vec<u8>, qtype: u16) {
    put_header(bytes, qtype, COMPUTED, 0);
}

/// The input to `put_answer`. See `Answer` for the fields.
pub struct AnswerParts<'a> {
    pub flags: u16,
    pub counts: [u16; 3],
    pub soa: bool,
    pub body: &'a [u8],
    pub relocations: &'a [u16],
    pub trims: &'a [Trim],
}

/// Writes an answer in its most compact encoding.
pub fn put_answer(bytes: &mut Vec<u8>, qtype: u16, parts: &AnswerParts<'_>) {
    let is_simple = parts.relocations.is_empty() && parts.trims.is_empty();
    let is_negative = is_simple && parts.soa && parts.body.is_empty() && parts.counts == [0, 1, 0];
    match (is_negative, parts.flags) {
        (true, AUTHORITATIVE) => return put_header(bytes, qtype, NO_DATA, 0),
        (true, flags) if flags == AUTHORITATIVE | NXDOMAIN => return put_header(bytes, qtype, NAME_ERROR, 0),
        _ => (),
    }
    if is_simple && !parts.soa && parts.flags == AUTHORITATIVE && parts.counts[1..] == [0, 0] {
        return put_simple(bytes, qtype, parts.counts[0], parts.body);
    }
    let size = FULL_HEADER_LEN + parts.trims.len() * TRIM_LEN + parts.relocations.len() * 2 + parts.body.len();
    put_header(bytes, qtype, FULL, size);
    let mut put = |number: u16| bytes.extend_from_slice(&number.to_le_bytes());
    put(parts.flags);
    parts.counts.iter().for_each(|count| put(*count));
    bytes.push(u8::from(parts.soa));
    bytes.extend_from_slice(&(parts.trims.len() as u16).to_le_bytes());
    bytes.extend_from_slice(&(parts.relocations.len() as u16).to_le_bytes());
    for trim in parts.trims {
        bytes.extend_from_slice(&(trim.size as u32).to_le_bytes());
        trim.counts.iter().for_each(|count| bytes.extend_from_slice(&count.to_le_bytes()));
    }
    parts.relocations.iter().for_each(|offset| bytes.extend_from_slice(&offset.to_le_bytes()));
    bytes.extend_from_slice(parts.body);
}

fn put_header(bytes: &mut Vec<u8>, qtype: u16, encoding: u8, size: usize) {
    let size = (size as u32).to_le_bytes();
    bytes.extend_from_slice(&qtype.to_le_bytes());
    bytes.extend_from_slice(&[encoding, size[0], size[1], size[2]]);
}

fn answer_len(bytes: &[u8]) -> usize {
    (u32_at(bytes, 2) >> 8) as usize
}

fn u16_at(bytes: &[u8], pos: usize) -> u16 {
    u16::from_le_bytes([bytes[pos], bytes[pos + 1]])
}

pub fn u32_at(bytes: &[u8], pos: usize) -> u32 {
    u32::from_le_bytes(bytes[pos..pos + 4].try_into().expect("slice should be 4 bytes"))
}
