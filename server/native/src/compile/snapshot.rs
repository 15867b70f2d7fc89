//! A fast parser for the canonical JSON lines of a HostedZone snapshot.
//!
//! Handles common record types without escape sequences. Python parses all other lines.

use std::net::{Ipv4Addr, Ipv6Addr};

use crate::name::MAX_NAME_LEN;
use crate::zonefile::{CNAME, MX, NS};

const MAX_TTL_S: u32 = (1 << 31) - 1;
const MAX_LABEL_LEN: usize = 63;
const MAX_STRING_LEN: usize = 255;
const A: u16 = 1;
const TXT: u16 = 16;
const AAAA: u16 = 28;

/// A parsed RRset, reused between lines.
#[derive(Default)]
pub struct RRset {
    pub owner: Vec<u8>,
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdatas: Vec<Vec<u8>>,
}

impl RRset {
    /// Parses one line. Returns `None` if it is invalid or unsupported.
    pub fn read(&mut self, line: &[u8], origin: &[u8]) -> Option<()> {
        self.rdatas.clear();
        let mut rest = line.strip_prefix(b"{")?;
        let bodies: [(&[u8], u16); 4] = [
            (b"\"a\":{\"addresses\":[", A),
            (b"\"aaaa\":{\"addresses\":[", AAAA),
            (b"\"cname\":{\"target\":", CNAME),
            (b"\"mx\":{\"records\":[", MX),
        ];
        self.rdtype = TXT;
        for (prefix, rdtype) in bodies {
            if let Some(values) = rest.strip_prefix(prefix) {
                self.rdtype = rdtype;
                rest = self.parse_values(values)?.strip_prefix(b"},")?;
                break;
            }
        }
        let (name, tail) = parse_string(rest.strip_prefix(b"\"name\":")?)?;
        self.put_owner(name, origin)?;
        rest = tail;
        if let Some(values) = rest.strip_prefix(b",\"ns\":{\"nameServers\":[").filter(|_| self.rdtype == TXT) {
            self.rdtype = NS;
            rest = self.parse_values(values)?.strip_prefix(b"}")?;
        }
        let (ttl_s, tail) = parse_number(rest.strip_prefix(b",\"ttl\":")?)?;
        self.ttl_s = u32::try_from(ttl_s).ok().filter(|seconds| *seconds <= MAX_TTL_S)?;
        rest = tail;
        if self.rdtype == TXT {
            rest = self.parse_values(rest.strip_prefix(b",\"txt\":{\"values\":[")?)?.strip_prefix(b"}")?;
        }
        let end: &[u8] = match self.rdtype {
            A => b"A\"}",
            AAAA => b"AAAA\"}",
            CNAME => b"CNAME\"}",
            MX => b"MX\"}",
            NS => b"NS\"}",
            _ => b"TXT\"}",
        };
        (rest.strip_prefix(b",\"type\":\"")? == end).then_some(())
    }

    /// Parses the record values and returns the input from the closing brace on.
    fn parse_values<'a>(&mut self, mut rest: &'a [u8]) -> Option<&'a [u8]> {
        if self.rdtype == CNAME {
            let (target, rest) = parse_string(rest)?;
            self.rdatas.push(parse_name(target)?);
            return Some(rest);
        }
        loop {
            let (rdata, tail) = match self.rdtype {
                MX => parse_mx(rest)?,
                rdtype => {
                    let (string, tail) = parse_string(rest)?;
                    let rdata = match rdtype {
                        NS => parse_name(string)?,
                        TXT => parse_txt(string),
                        _ => parse_address(string, rdtype)?,
                    };
                    (rdata, tail)
                }
            };
            self.rdatas.push(rdata);
            match tail.split_first()? {
                (b',', tail) => rest = tail,
                (b']', tail) => return Some(tail),
                _ => return None,
            }
        }
    }

    fn put_owner(&mut self, text: &[u8], origin: &[u8]) -> Option<()> {
        self.owner.clear();
        if text != b"@" {
            let labels = match text.strip_prefix(b"*") {
                Some(rest) => {
                    self.owner.extend_from_slice(b"\x01*");
                    rest.strip_prefix(b".").or_else(|| rest.is_empty().then_some(rest))?
                }
                None => text,
            };
            if text != b"*" {
                put_labels(labels, &mut self.owner)?;
            }
        }
        self.owner.extend_from_slice(origin);
        (self.owner.len() <= MAX_NAME_LEN).then_some(())
    }
}

fn put_labels(text: &[u8], bytes: &mut Vec<u8>) -> Option<()> {
    for label in text.split(|byte| *byte == b'.') {
        let is_simple = |byte: &u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
        if !(1..=MAX_LABEL_LEN).contains(&label.len()) || !label.iter().all(is_simple) {
            return None;
        }
        bytes.push(label.len() as u8);
        bytes.extend_from_slice(label);
    }
    Some(())
}

/// Converts an absolute name to wire format.
fn parse_name(text: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len() + 2);
    put_labels(text, &mut bytes)?;
    bytes.push(0);
    (bytes.len() <= MAX_NAME_LEN).then_some(bytes)
}

/// Returns the RDATA of one MX record and the remaining input.
fn parse_mx(rest: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let (host, rest) = parse_string(rest.strip_prefix(b"{\"exchange\":")?)?;
    let (preference, rest) = parse_number(rest.strip_prefix(b",\"preference\":")?)?;
    let mut rdata = u16::try_from(preference).ok()?.to_be_bytes().to_vec();
    rdata.extend(parse_name(host)?);
    Some((rdata, rest.strip_prefix(b"}")?))
}

/// Splits text into character strings of at most 255 bytes.
fn parse_txt(string: &[u8]) -> Vec<u8> {
    let mut rdata = Vec::with_capacity(string.len() + 1 + string.len() / MAX_STRING_LEN);
    if string.is_empty() {
        rdata.push(0);
    }
    for chunk in string.chunks(MAX_STRING_LEN) {
        rdata.push(chunk.len() as u8);
        rdata.extend_from_slice(chunk);
    }
    rdata
}

/// Returns an unsigned JSON integer and the remaining input.
fn parse_number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let digits = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (text, rest) = bytes.split_at(digits);
    let number = std::str::from_utf8(text).ok()?.parse().ok()?;
    (digits == 1 || text[0] != b'0').then_some((number, rest))
}

/// Returns a JSON string that has no escapes, and the remaining input.
fn parse_string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let bytes = bytes.strip_prefix(b"\"")?;
    let end = bytes.iter().position(|byte| matches!(byte, b'"' | b'\\') || *byte < b' ')?;
    (bytes[end] == b'"').then(|| (&bytes[..end], &bytes[end + 1..]))
}

fn parse_address(string: &[u8], rdtype: u16) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(string).ok()?;
    if rdtype == A {
        return Some(text.parse::<Ipv4Addr>().ok()?.octets().to_vec());
    }
    let is_simple = string.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b':'));
    Some(text.parse::<Ipv6Addr>().ok().filter(|_| is_simple)?.octets().to_vec())
}

#[cfg(test)]
mod tests {
    use super::RRset;

    #[test]
    fn parses_a_records() {
        let mut rrset = RRset::default();
        let line = br#"{"a":{"addresses":["10.0.0.1","10.0.0.2"]},"name":"h1.x","ttl":300,"type":"A"}"#;
        assert_eq!(rrset.read(line, b"\x04test\0"), Some(()));
        assert_eq!((&*rrset.owner, rrset.ttl_s, rrset.rdatas.len()), (b"\x02h1\x01x\x04test\0".as_slice(), 300, 2));
    }

    #[test]
    fn parses_cname_mx_ns_and_txt_records() {
        let mut rrset = RRset::default();
        let mut read = |line: &[u8]| rrset.read(line, b"\0").map(|()| (rrset.rdtype, rrset.rdatas.concat()));
        let found = [
            read(br#"{"cname":{"target":"x.test"},"name":"*.w","ttl":0,"type":"CNAME"}"#),
            read(br#"{"mx":{"records":[{"exchange":"m","preference":10}]},"name":"@","ttl":300,"type":"MX"}"#),
            read(br#"{"name":"*","ns":{"nameServers":["a","b"]},"ttl":300,"type":"NS"}"#),
            read(br#"{"name":"t","ttl":300,"txt":{"values":["hello",""]},"type":"TXT"}"#),
        ];
        let expected: [(u16, &[u8]); 4] =
            [(5, b"\x01x\x04test\0"), (15, b"\0\x0a\x01m\0"), (2, b"\x01a\0\x01b\0"), (16, b"\x05hello\0")];
        assert_eq!(found.map(Option::unwrap), expected.map(|(rdtype, rdata)| (rdtype, rdata.to_vec())));
    }

    #[test]
    fn rejects_invalid_or_unsupported_lines() {
        let lines: [&[u8]; 4] = [
            br#"{"a":{"addresses":["10.0.0.01"]},"name":"x","ttl":300,"type":"A"}"#,
            br#"{"a":{"addresses":["10.0.0.1"]},"name":"x.*","ttl":300,"type":"A"}"#,
            br#"{"a":{"addresses":[]},"name":"x","ttl":300,"type":"A"}"#,
            br#"{"a":{"addresses":["10.0.0.1"]},"name":"x","ttl":300,"type":"AAAA"}"#,
        ];
        assert!(lines.iter().all(|line| RRset::default().read(line, b"\0").is_none()));
    }
}
