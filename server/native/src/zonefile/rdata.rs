//! The RDATA layouts of common record types, and their conversion from text.
//!
//! These functions accept only what dnspython accepts. `None` means that dnspython must decide.

use std::net::{Ipv4Addr, Ipv6Addr};

use data_encoding::{BASE32_DNSSEC, BASE64, Encoding, HEXLOWER_PERMISSIVE};

use crate::zonefile::lexer::{parse, parse_number, parse_time, parse_ttl, put_name, put_string, unquote};
use Field::*;

/// A field of RDATA. `Octets` and the variants after it extend to the end of the record.
#[derive(Clone, Copy)]
pub enum Field {
    U8,
    U16,
    U32,
    Ttl,
    Time,
    Type,
    Ipv4,
    Ipv6,
    Name,
    Text,
    Salt,
    Hash,
    Octets,
    Texts,
    Hex,
    Base64,
    Bitmap,
    Params,
}

/// A record type's mnemonic, code and fields.
pub struct Layout {
    pub mnemonic: &'static str,
    pub rdtype: u16,
    pub fields: &'static [Field],
}

const LAYOUTS: &[Layout] = &[
    Layout::new("A", 1, &[Ipv4]),
    Layout::new("NS", 2, &[Name]),
    Layout::new("CNAME", 5, &[Name]),
    Layout::new("SOA", 6, &[Name, Name, U32, Ttl, Ttl, Ttl, Ttl]),
    Layout::new("PTR", 12, &[Name]),
    Layout::new("HINFO", 13, &[Text, Text]),
    Layout::new("MX", 15, &[U16, Name]),
    Layout::new("TXT", 16, &[Texts]),
    Layout::new("RP", 17, &[Name, Name]),
    Layout::new("AAAA", 28, &[Ipv6]),
    Layout::new("SRV", 33, &[U16, U16, U16, Name]),
    Layout::new("NAPTR", 35, &[U16, U16, Text, Text, Text, Name]),
    Layout::new("DNAME", 39, &[Name]),
    Layout::new("DS", 43, &[U16, U8, U8, Hex]),
    Layout::new("SSHFP", 44, &[U8, U8, Hex]),
    Layout::new("RRSIG", 46, &[Type, U8, U8, Ttl, Time, Time, U16, Name, Base64]),
    Layout::new("NSEC", 47, &[Name, Bitmap]),
    Layout::new("DNSKEY", 48, &[U16, U8, U8, Base64]),
    Layout::new("DHCID", 49, &[Base64]),
    Layout::new("NSEC3", 50, &[U8, U8, U16, Salt, Hash, Bitmap]),
    Layout::new("NSEC3PARAM", 51, &[U8, U8, U16, Salt]),
    Layout::new("TLSA", 52, &[U8, U8, U8, Hex]),
    Layout::new("SMIMEA", 53, &[U8, U8, U8, Hex]),
    Layout::new("CDS", 59, &[U16, U8, U8, Hex]),
    Layout::new("CDNSKEY", 60, &[U16, U8, U8, Base64]),
    Layout::new("OPENPGPKEY", 61, &[Base64]),
    Layout::new("SVCB", 64, &[U16, Name, Params]),
    Layout::new("HTTPS", 65, &[U16, Name, Params]),
    Layout::new("SPF", 99, &[Texts]),
    Layout::new("URI", 256, &[U16, U16, Octets]),
    Layout::new("CAA", 257, &[U8, Text, Octets]),
];

/// Service parameter names, indexed by key (RFC 9460 section 14.3.2).
const PARAMS: [&str; 8] = ["mandatory", "alpn", "no-default-alpn", "port", "ipv4hint", "ech", "ipv6hint", "dohpath"];

impl Layout {
    const fn new(mnemonic: &'static str, rdtype: u16, fields: &'static [Field]) -> Self {
        Self { mnemonic, rdtype, fields }
    }

    pub fn named(mnemonic: &[u8]) -> Option<&'static Layout> {
        LAYOUTS.iter().find(|layout| mnemonic.eq_ignore_ascii_case(layout.mnemonic.as_bytes()))
    }

    /// Replaces `out` with the wire format of `tokens`.
    pub fn parse(&self, mut tokens: &[&[u8]], origin: Option<&[u8]>, out: &mut Vec<u8>) -> Option<()> {
        out.clear();
        (unquote(tokens.first()?) != b"\\#").then_some(())?;
        for field in self.fields {
            let count = if matches!(field, Texts | Hex | Base64 | Bitmap | Params) { tokens.len() } else { 1 };
            put_field(*field, tokens.get(..count)?, origin, out)?;
            tokens = &tokens[count..];
        }
        (tokens.is_empty() && out.len() <= usize::from(u16::MAX) && self.has_valid_values(out)).then_some(())
    }

    /// Checks the constraints between fields, such as the length of each type of digest.
    fn has_valid_values(&self, rdata: &[u8]) -> bool {
        match self.mnemonic {
            "DS" | "CDS" => matches!((rdata[3], rdata.len() - 4), (1, 20) | (2, 32) | (4, 48)),
            "SSHFP" => matches!((rdata[1], rdata.len() - 2), (1, 20) | (2, 32)),
            "TLSA" | "SMIMEA" => matches!((rdata[2], rdata.len() - 3), (0, _) | (1, 32) | (2, 64)),
            "CAA" => rdata[1] > 0 && rdata[2..][..rdata[1].into()].iter().all(u8::is_ascii_alphanumeric),
            "URI" => rdata.len() > 4,
            _ => true,
        }
    }
}

fn put_field(field: Field, tokens: &[&[u8]], origin: Option<&[u8]>, out: &mut Vec<u8>) -> Option<()> {
    let Some(&token) = tokens.first() else { return matches!(field, Bitmap | Params).then_some(()) };
    match field {
        U8 => out.push(parse_number(token)?),
        U16 => out.extend(parse_number::<u16>(token)?.to_be_bytes()),
        U32 => out.extend(parse_number::<u32>(token)?.to_be_bytes()),
        Ttl => out.extend(parse_ttl(token)?.to_be_bytes()),
        Time => out.extend(parse_time(token)?.to_be_bytes()),
        Type => out.extend(Layout::named(token)?.rdtype.to_be_bytes()),
        Ipv4 => out.extend(parse::<Ipv4Addr>(token)?.octets()),
        Ipv6 => out.extend(parse::<Ipv6Addr>(token)?.octets()),
        Name => put_name(token, origin, out)?,
        Text | Texts => tokens.iter().try_for_each(|token| with_length(out, |out| put_string(token, out)))?,
        Salt if token == b"-" => out.push(0),
        Salt => with_length(out, |out| put_decoded(&HEXLOWER_PERMISSIVE, token, out))?,
        Hash => with_length(out, |out| put_decoded(&BASE32_DNSSEC, token, out))?,
        Octets => put_string(token, out)?,
        Hex => put_decoded(&HEXLOWER_PERMISSIVE, &tokens.concat(), out)?,
        Base64 => put_decoded(&BASE64, &tokens.concat(), out)?,
        Bitmap => put_bitmap(tokens, out)?,
        Params => put_params(tokens, out)?,
    }
    Some(())
}

/// Appends a length octet and the output of `put`.
fn with_length(out: &mut Vec<u8>, put: impl FnOnce(&mut Vec<u8>) -> Option<()>) -> Option<()> {
    let start = out.len();
    out.push(0);
    put(out)?;
    out[start] = (out.len() - start - 1).try_into().ok()?;
    Some(())
}

fn put_decoded(encoding: &Encoding, text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    out.extend(encoding.decode(text).ok()?);
    (!text[..text.len().saturating_sub(2)].contains(&b'=')).then_some(()) // Padding must be at the end.
}

/// Appends a type bitmap (RFC 4034 section 4.1.2).
fn put_bitmap(tokens: &[&[u8]], out: &mut Vec<u8>) -> Option<()> {
    let mut windows = [[0u8; 32]; 2];
    for token in tokens {
        let [window, bit] = Layout::named(token)?.rdtype.to_be_bytes().map(usize::from);
        windows.get_mut(window)?[bit / 8] |= 0x80 >> (bit % 8);
    }
    for (window, bits) in (0..).zip(&windows) {
        if let Some(last) = bits.iter().rposition(|byte| *byte != 0) {
            out.extend([window, last as u8 + 1]);
            out.extend(&bits[..=last]);
        }
    }
    Some(())
}

/// Appends service parameters that have no escapes (RFC 9460 section 2.1).
fn put_params(tokens: &[&[u8]], out: &mut Vec<u8>) -> Option<()> {
    let parse_key = |name: &[u8]| PARAMS.iter().position(|each| each.as_bytes() == name);
    let mut values = [None; PARAMS.len()];
    for token in tokens {
        let mut parts = token.splitn(2, |byte| *byte == b'=');
        let (key, value) = (parse_key(parts.next()?)?, unquote(parts.next().unwrap_or_default()));
        let is_plain = *token != b"no-default-alpn=" && token.is_ascii() && !token.contains(&b'\\');
        (is_plain && !value.contains(&b'"') && values[key].replace(value).is_none()).then_some(())?;
    }
    for (key, value) in values.iter().enumerate().filter_map(|(key, value)| Some((key, (*value)?))) {
        let items = || value.split(|byte| *byte == b',');
        let mut data = Vec::new();
        let mut put_items = |field| items().try_for_each(|item| put_field(field, &[item], None, &mut data));
        match PARAMS[key] {
            "mandatory" => {
                let present = |item| parse_key(item).filter(|key| values[*key].is_some());
                let mut keys = items().map(present).collect::<Option<Vec<_>>>()?;
                keys.sort_unstable();
                data.extend(keys.iter().flat_map(|key| [0, *key as u8]));
            }
            "alpn" => put_items(Text)?,
            "no-default-alpn" => _ = values[1].filter(|_| value.is_empty())?,
            "port" => put_items(U16)?,
            "ipv4hint" => put_items(Ipv4)?,
            "ech" => put_decoded(&BASE64, value, &mut data)?,
            "ipv6hint" => put_items(Ipv6)?,
            _ => data.extend(value),
        }
        (out[..2] != [0, 0] && is_valid_param(key, &data)).then_some(())?; // An alias has no parameters.
        out.extend([key as u16, data.len().try_into().ok()?].map(u16::to_be_bytes).as_flattened());
        out.extend(data);
    }
    Some(())
}

fn is_valid_param(key: usize, data: &[u8]) -> bool {
    let is_list_of = |size: usize| !data.is_empty() && data.len().is_multiple_of(size);
    match PARAMS.get(key).copied().unwrap_or_default() {
        "mandatory" => is_list_of(2) && data[..2] != [0, 0] && data.chunks(2).is_sorted_by(|left, right| left < right),
        "alpn" => is_string_list(data),
        "no-default-alpn" => data.is_empty(),
        "port" => data.len() == 2,
        "ipv4hint" => is_list_of(4),
        "ech" => data.len() >= 6 && usize::from(u16::from_be_bytes([data[0], data[1]])) == data.len() - 2,
        "ipv6hint" => is_list_of(16),
        "dohpath" => !data.is_empty(),
        _ => false,
    }
}

/// Returns whether `data` consists of one or more non-empty, length-prefixed strings.
fn is_string_list(data: &[u8]) -> bool {
    let mut pos = 0;
    while let Some(length) = data.get(pos).filter(|length| **length > 0) {
        pos += 1 + usize::from(*length);
    }
    pos > 0 && pos == data.len()
}
