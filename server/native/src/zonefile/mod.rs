//! A fast parser for the common subset of zone file syntax (RFC 1035 section 5).
//!
//! Complex RDATA is passed to a callback. Any other unsupported syntax aborts parsing, and the caller falls back to
//! the complete Python parser in `zonemodel`, which also reports errors.
#![forbid(unsafe_code)]

mod lexer;

use std::net::Ipv6Addr;
use std::str::FromStr;

use crate::name::MAX_NAME_LEN;
use crate::zonefile::lexer::{
    after_line_end, entry_end, is_control, is_line_complete, is_quotable, is_token_byte, parse_ipv4, parse_ttl,
    parse_u16, MAX_TTL_S,
};

const MAX_LABEL_LEN: usize = 63;
const MAX_STRING_LEN: usize = 255;

pub const NS: u16 = 2;
pub const CNAME: u16 = 5;
pub const SOA: u16 = 6;
pub const PTR: u16 = 12;
pub const MX: u16 = 15;
pub const SRV: u16 = 33;
const A: u16 = 1;
const TXT: u16 = 16;
const AAAA: u16 = 28;

/// Supported types. Python loads zones with any other type, including signed zones.
const TYPES: [(&str, u16); 17] = [
    ("A", A),
    ("AAAA", AAAA),
    ("CNAME", CNAME),
    ("NS", NS),
    ("PTR", PTR),
    ("MX", MX),
    ("TXT", TXT),
    ("SRV", SRV),
    ("SOA", SOA),
    ("CAA", 257),
    ("HINFO", 13),
    ("DS", 43),
    ("SSHFP", 44),
    ("TLSA", 52),
    ("SVCB", 64),
    ("HTTPS", 65),
    ("LOC", 29),
];

pub fn is_supported_type(rdtype: u16) -> bool {
    TYPES.iter().any(|(_, known)| *known == rdtype)
}

/// A record with a lowercase owner and case-preserved RDATA.
pub struct Record<'a> {
    pub owner: &'a [u8],
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdata: &'a [u8],
    /// Identifies the input RRset, to detect duplicate RRsets. 0 if the input consists of individual records.
    pub rrset_id: u32,
}

/// A fallback RDATA parser, called with the type, the RDATA text and the wire-format origin.
pub type RdataParser<'a> = dyn FnMut(u16, &str, &[u8]) -> Option<Vec<u8>> + 'a;

/// Parser state for one file.
pub struct Reader<'a> {
    parse_rdata: &'a mut RdataParser<'a>,
    origin: Option<Vec<u8>>,
    owner: Vec<u8>,
    default_s: Option<u32>,
    last_s: Option<u32>,
    minimum_s: Option<u32>,
    rdata: Vec<u8>,
    tokens: Vec<Token>,
}

#[derive(Clone, Copy)]
struct Token {
    start: usize,
    end: usize,
    quoted: bool,
}

/// The result of tokenizing a line.
enum Split {
    /// The whole line was tokenized and ends at this offset.
    Simple(usize),
    /// Tokenizing stopped at a special character, such as a parenthesis or backslash.
    Complex,
}

impl<'a> Reader<'a> {
    /// Creates a parser with an initial `$ORIGIN`, which defaults to the owner of the first SOA record.
    pub fn new(origin: Option<Vec<u8>>, parse_rdata: &'a mut RdataParser<'a>) -> Self {
        Reader {
            parse_rdata,
            origin,
            owner: Vec::new(),
            default_s: None,
            last_s: None,
            minimum_s: None,
            rdata: Vec::new(),
            tokens: Vec::new(),
        }
    }

    /// Parses the first entry of the ASCII `text` and returns its length, or `None` if it is unsupported.
    ///
    /// Returns 0 if more input is needed.
    pub fn entry(&mut self, text: &[u8], at_eof: bool, sink: &mut dyn FnMut(Record<'_>)) -> Option<usize> {
        let length = match self.split(text) {
            Split::Simple(end) if end == text.len() && !at_eof => return Some(0),
            Split::Simple(end) => end,
            Split::Complex => match entry_end(text)? {
                end if end == text.len() && !at_eof => return Some(0),
                end => end,
            },
        };
        let Some(first) = self.tokens.first().copied() else {
            return self.is_blank_line(text, length).then(|| after_line_end(text, length));
        };
        if first.quoted {
            return None;
        }
        if text[first.start] == b'$' {
            self.directive(text, first, length)?;
        } else {
            self.record(text, length, sink)?;
        }
        Some(after_line_end(text, length))
    }

    /// Returns whether the line contains only whitespace and an optional comment.
    fn is_blank_line(&self, text: &[u8], end: usize) -> bool {
        let blank = text[..end].iter().position(|byte| !matches!(byte, b' ' | b'\t'));
        blank.is_none_or(|pos| text[pos] == b';')
    }

    /// Splits the first line into tokens.
    fn split(&mut self, text: &[u8]) -> Split {
        self.tokens.clear();
        let mut pos = 0;
        loop {
            while matches!(text.get(pos), Some(b' ' | b'\t')) {
                pos += 1;
            }
            let start = pos;
            while matches!(text.get(pos), Some(byte) if is_token_byte(*byte)) {
                pos += 1;
            }
            if pos > start {
                self.tokens.push(Token { start, end: pos, quoted: false });
            }
            match text.get(pos) {
                None | Some(b'\n') => return Split::Simple(pos),
                Some(b' ' | b'\t') => (),
                Some(b';') => {
                    let rest = text[pos..].iter().position(|byte| *byte == b'\n' || is_control(*byte));
                    let end = rest.map_or(text.len(), |rest| pos + rest);
                    return if text.get(end).is_none_or(|byte| *byte == b'\n') {
                        Split::Simple(end)
                    } else {
                        Split::Complex
                    };
                }
                Some(b'"') if pos == start => {
                    let inside = text[pos + 1..].iter().position(|byte| *byte == b'"' || !is_quotable(*byte));
                    let Some(end) = inside.map(|inside| pos + 1 + inside).filter(|end| text[*end] == b'"') else {
                        return Split::Complex;
                    };
                    self.tokens.push(Token { start: pos + 1, end, quoted: true });
                    pos = end + 1;
                }
                Some(byte) => {
                    if pos > start && !matches!(byte, b'(' | b')' | b'"') {
                        self.tokens.pop(); // The token is incomplete.
                    }
                    return Split::Complex;
                }
            }
        }
    }

    fn directive(&mut self, text: &[u8], first: Token, end: usize) -> Option<()> {
        let [_, value] = self.tokens[..] else { return None };
        if first.start != 0 || value.quoted || !is_line_complete(text, value.end, end) {
            return None;
        }
        let value = &text[value.start..value.end];
        match text[..first.end].to_ascii_uppercase().as_slice() {
            b"$ORIGIN" => {
                let mut name = Vec::new();
                self.put_name(value, &mut name)?;
                self.origin = Some(name);
            }
            b"$TTL" => self.default_s = Some(parse_ttl(value)?),
            _ => return None,
        }
        Some(())
    }

    fn record(&mut self, text: &[u8], end: usize, sink: &mut dyn FnMut(Record<'_>)) -> Option<()> {
        let mut next = 0;
        if !is_owner_inherited(text) {
            let token = self.tokens[0];
            let mut owner = std::mem::take(&mut self.owner);
            owner.clear();
            self.put_name(&text[token.start..token.end], &mut owner)?;
            owner.make_ascii_lowercase();
            self.owner = owner;
            next = 1;
        }
        if self.owner.is_empty() {
            return None;
        }
        let (explicit_ttl_s, rdtype) = self.ttl_class_type(text, &mut next)?;
        if rdtype == SOA && self.origin.is_none() {
            if is_owner_inherited(text) {
                return None;
            }
            let token = self.tokens[0]; // Preserve the owner's original case.
            let mut name = Vec::new();
            self.put_name(&text[token.start..token.end], &mut name)?;
            self.origin = Some(name);
        }
        self.rdata.clear();
        let data_at = self.tokens[next - 1].end;
        let is_line_complete =
            self.tokens.last().is_some_and(|last| is_line_complete(text, last.end + usize::from(last.quoted), end));
        if !is_line_complete || self.parse_simple_rdata(text, rdtype, next).is_none() {
            let data = std::str::from_utf8(&text[data_at..end]).ok()?;
            self.rdata = (self.parse_rdata)(rdtype, data, self.origin.as_deref().unwrap_or(&[0]))?;
        }
        if rdtype == SOA {
            let (_, minimum) = self.rdata.split_last_chunk::<4>()?;
            self.minimum_s = Some(u32::from_be_bytes(*minimum).min(MAX_TTL_S));
        }
        let ttl_s = explicit_ttl_s.or(self.default_s).or(self.last_s).or(self.minimum_s)?;
        sink(Record { owner: &self.owner, rdtype, ttl_s, rdata: &self.rdata, rrset_id: 0 });
        Some(())
    }

    /// Parses `[TTL] [IN] type`. The TTL and class can appear in either order.
    fn ttl_class_type(&mut self, text: &[u8], next: &mut usize) -> Option<(Option<u32>, u16)> {
        let (mut explicit_ttl_s, mut has_class) = (None, false);
        loop {
            let token = self.tokens.get(*next).filter(|token| !token.quoted)?;
            let lexeme = &text[token.start..token.end];
            *next += 1;
            if explicit_ttl_s.is_none() && lexeme[0].is_ascii_digit() {
                explicit_ttl_s = Some(parse_ttl(lexeme)?);
                self.last_s = explicit_ttl_s;
            } else if !has_class && lexeme.eq_ignore_ascii_case(b"IN") {
                has_class = true;
            } else {
                let known = TYPES.iter().find(|(text, _)| lexeme.eq_ignore_ascii_case(text.as_bytes()))?;
                return Some((explicit_ttl_s, known.1));
            }
        }
    }

    /// Parses the tokens from index `next` on into `self.rdata`.
    fn parse_simple_rdata(&mut self, text: &[u8], rdtype: u16, next: usize) -> Option<()> {
        let mut rdata = std::mem::take(&mut self.rdata);
        let result = self.put_rdata(text, rdtype, &self.tokens[next..], &mut rdata);
        self.rdata = rdata;
        result
    }

    fn put_rdata(&self, text: &[u8], rdtype: u16, tokens: &[Token], rdata: &mut Vec<u8>) -> Option<()> {
        let lexeme = |token: &Token| &text[token.start..token.end];
        if rdtype != TXT && tokens.iter().any(|token| token.quoted) {
            return None;
        }
        match (rdtype, tokens) {
            (A, [token]) => rdata.extend_from_slice(&parse_ipv4(lexeme(token))?),
            (AAAA, [token]) => {
                let address = Ipv6Addr::from_str(std::str::from_utf8(lexeme(token)).ok()?).ok()?;
                rdata.extend_from_slice(&address.octets());
            }
            (NS | CNAME | PTR, [token]) => self.put_name(lexeme(token), rdata)?,
            (MX, [preference, name]) => {
                rdata.extend_from_slice(&parse_u16(lexeme(preference))?.to_be_bytes());
                self.put_name(lexeme(name), rdata)?;
            }
            (SRV, [numbers @ .., name]) if numbers.len() == 3 => {
                for item in numbers {
                    rdata.extend_from_slice(&parse_u16(lexeme(item))?.to_be_bytes());
                }
                self.put_name(lexeme(name), rdata)?;
            }
            (TXT, [_, ..]) => {
                for item in tokens {
                    let string = lexeme(item);
                    if string.len() > MAX_STRING_LEN {
                        return None;
                    }
                    rdata.push(string.len() as u8);
                    rdata.extend_from_slice(string);
                }
            }
            _ => return None,
        }
        Some(())
    }

    /// Appends a name in wire format, preserving case.
    fn put_name(&self, text: &[u8], bytes: &mut Vec<u8>) -> Option<()> {
        let start = bytes.len();
        match text {
            b"@" => bytes.extend_from_slice(self.origin.as_ref()?),
            b"." => bytes.push(0),
            _ => {
                let (labels, is_absolute) = match text.strip_suffix(b".") {
                    Some(labels) => (labels, true),
                    None => (text, false),
                };
                let mut length_at = bytes.len();
                bytes.push(0);
                for byte in labels {
                    if *byte == b'.' {
                        end_label(bytes, length_at)?;
                        length_at = bytes.len();
                        bytes.push(0);
                    } else {
                        bytes.push(*byte);
                    }
                }
                end_label(bytes, length_at)?;
                if is_absolute {
                    bytes.push(0);
                } else {
                    bytes.extend_from_slice(self.origin.as_ref()?);
                }
            }
        }
        (bytes.len() - start <= MAX_NAME_LEN).then_some(())
    }
}

/// Returns whether the line omits its owner and so inherits the previous one.
fn is_owner_inherited(line: &[u8]) -> bool {
    matches!(line[0], b' ' | b'\t')
}

fn end_label(bytes: &mut [u8], length_at: usize) -> Option<()> {
    let length = bytes.len() - length_at - 1;
    bytes[length_at] = length as u8;
    (1..=MAX_LABEL_LEN).contains(&length).then_some(())
}

#[cfg(test)]
mod tests {
    use super::Reader;

    fn read(text: &str) -> Option<Vec<String>> {
        let mut records = Vec::new();
        let mut parse_rdata = |_: u16, data: &str, _: &[u8]| Some(format!("[{data}]....").into_bytes());
        let mut reader = Reader::new(None, &mut parse_rdata);
        let mut rest = text.as_bytes();
        while !rest.is_empty() {
            let length = reader.entry(rest, true, &mut |record| {
                let owner = String::from_utf8_lossy(record.owner).into_owned();
                records.push(format!("{owner:?} {} {} {:?}", record.rdtype, record.ttl_s, record.rdata));
            })?;
            rest = &rest[length..];
        }
        Some(records)
    }

    #[test]
    fn records_inherit_owner_and_ttl() {
        let records =
            read("$ORIGIN A.\n$TTL 1h\nx IN A 1.2.3.4 ; one\n\n  300 A 5.6.7.8\n; none\n@ TXT \"a;b\" c\n").unwrap();
        assert_eq!(
            records,
            [
                "\"\\u{1}x\\u{1}a\\0\" 1 3600 [1, 2, 3, 4]",
                "\"\\u{1}x\\u{1}a\\0\" 1 300 [5, 6, 7, 8]",
                "\"\\u{1}a\\0\" 16 3600 [3, 97, 59, 98, 1, 99]"
            ]
        );
    }

    #[test]
    fn complex_rdata_is_passed_to_callback() {
        let records = read("a. 60 IN SOA a. b. (\n 1 2 ; (\n 3 4 5 )\nb. CAA 0 issue \"x\"\n").unwrap();
        assert_eq!(records.len(), 2);
        assert!(records[0].starts_with("\"\\u{1}a\\0\" 6 60"));
    }

    #[test]
    fn unsupported_syntax_aborts_parsing() {
        for text in ["x A 1.2.3.4\n", "a. 60 CH A 1.2.3.4\n", "a. 60 FOO x\n", "$INCLUDE x\n", "a\\100. 60 A 1.2.3.4\n"]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
