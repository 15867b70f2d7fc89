//! Tokenizing of zone file entries, and parsers for single tokens.

use std::str::FromStr;

use crate::name::MAX_NAME_LEN;

/// Maximum TTL (RFC 2181 section 8).
pub const MAX_TTL_S: u32 = (1 << 31) - 1;

/// The bytes that interrupt an unquoted token.
static IS_SPECIAL: [bool; 256] = {
    let (mut table, mut byte) = ([false; 256], 0);
    while byte < table.len() {
        table[byte] = matches!(byte as u8, b' ' | b'\t' | b'\r' | b'\n' | b'"' | b'(' | b')' | b';' | b'\\');
        byte += 1;
    }
    table
};

/// Splits the first entry into tokens, which keep their quotes and escapes. `key="value"` is one token.
///
/// Returns the length of the entry including its newline, or `None` if it is incomplete or malformed.
pub fn split_entry<'a>(text: &'a [u8], tokens: &mut Vec<&'a [u8]>) -> Option<usize> {
    let (mut pos, mut depth) = (0, 0usize);
    tokens.clear();
    loop {
        match text.get(pos)? {
            b'\n' if depth == 0 => return Some(pos + 1),
            b'\r' if text.get(pos + 1) != Some(&b'\n') => return None,
            b' ' | b'\t' | b'\r' | b'\n' => (),
            b'(' if pos == 0 => return None,
            b'(' => depth += 1,
            b')' => depth = depth.checked_sub(1)?,
            b';' => pos += text[pos + 1..].iter().position(|byte| matches!(byte, b'\r' | b'\n'))?,
            _ => {
                let length = token_length(&text[pos..])?;
                tokens.push(&text[pos..pos + length]);
                pos += length - 1;
            }
        }
        pos += 1;
    }
}

fn token_length(text: &[u8]) -> Option<usize> {
    let (mut pos, mut quoted) = (0, false);
    loop {
        pos += text[pos..].iter().position(|byte| IS_SPECIAL[usize::from(*byte)])?;
        match text[pos] {
            b'\\' if matches!(text.get(pos + 1)?, b'\r' | b'\n') => return None,
            b'\\' => pos += 1,
            b'"' if quoted => return Some(pos + 1),
            b'"' => quoted = true,
            _ if !quoted => return Some(pos),
            b'\r' | b'\n' => return None,
            _ => (),
        }
        pos += 1;
    }
}

/// Decodes the text after a backslash. Returns the byte and the remaining text.
fn unescape(text: &[u8]) -> Option<(u8, &[u8])> {
    match text.split_first()? {
        (b'0'..=b'9', _) => Some((parse_number(text.get(..3)?)?, &text[3..])),
        (byte, rest) => byte.is_ascii().then_some((*byte, rest)),
    }
}

pub fn unquote(token: &[u8]) -> &[u8] {
    match token {
        [b'"', inside @ .., b'"'] => inside,
        _ => token,
    }
}

/// Appends a string without its quotes and escapes.
pub fn put_string(token: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let mut text = unquote(token);
    while let Some(pos) = text.iter().position(|byte| matches!(byte, b'\\' | b'"')) {
        let (byte, rest) = unescape(text[pos..].strip_prefix(b"\\")?)?;
        out.extend_from_slice(&text[..pos]);
        out.push(byte);
        text = rest;
    }
    out.extend_from_slice(text);
    Some(())
}

/// Appends a name in wire format, preserving case.
pub fn put_name(mut text: &[u8], origin: Option<&[u8]>, out: &mut Vec<u8>) -> Option<()> {
    let start = out.len();
    let mut is_absolute = text == b".";
    if is_absolute || text == b"@" {
        text = b"";
    }
    while !text.is_empty() {
        let length_at = out.len();
        out.push(0);
        is_absolute = loop {
            let Some((&(mut byte), rest)) = text.split_first() else { break false };
            text = rest;
            match byte {
                b'.' => break true,
                b'\\' => (byte, text) = unescape(text)?,
                b'"' | 0x80.. => return None,
                _ => (),
            }
            out.push(byte);
        };
        out[length_at] = u8::try_from(out.len() - length_at - 1).ok().filter(|length| (1..64).contains(length))?;
    }
    out.extend_from_slice(if is_absolute { &[0] } else { origin? });
    (out.len() - start <= MAX_NAME_LEN).then_some(())
}

/// Parses a TTL in seconds or with units, such as `1h30m`.
pub fn parse_ttl(token: &[u8]) -> Option<u32> {
    let add_part = |total: u32, part: &[u8]| {
        let (unit, digits) = part.split_last()?;
        let unit = b"smhdw".iter().position(|each| each.eq_ignore_ascii_case(unit))?;
        total.checked_add(parse_number::<u32>(digits)?.checked_mul([1, 60, 3_600, 86_400, 604_800][unit])?)
    };
    let with_units = || token.split_inclusive(u8::is_ascii_alphabetic).try_fold(0, add_part);
    parse_number(token).or_else(with_units).filter(|seconds| *seconds <= MAX_TTL_S)
}

/// Parses a Unix time or `YYYYMMDDHHmmSS` (RFC 4034 section 3.2).
pub fn parse_time(token: &[u8]) -> Option<u32> {
    if token.len() != 14 {
        return parse_number(token);
    }
    let field = |pos: usize, limit: usize| parse_number(&token[pos..pos + 2]).filter(|value: &usize| *value < limit);
    let year = parse_number::<usize>(&token[..4]).filter(|year| (1970..2100).contains(year))?;
    let months = [31, 28 + usize::from(year % 4 == 0), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let month = field(4, 13)?.checked_sub(1)?;
    let day = field(6, months[month] + 1)?.checked_sub(1)?;
    let days = (year - 1970) * 365 + (year - 1969) / 4 + months[..month].iter().sum::<usize>() + day;
    (((days * 24 + field(8, 24)?) * 60 + field(10, 60)?) * 60 + field(12, 60)?).try_into().ok()
}

pub fn parse_number<T: TryFrom<u64>>(token: &[u8]) -> Option<T> {
    (1..=10).contains(&token.len()).then_some(())?;
    let add_digit = |number: u64, byte: &u8| byte.is_ascii_digit().then(|| number * 10 + u64::from(byte - b'0'));
    token.iter().try_fold(0, add_digit)?.try_into().ok()
}

pub fn parse<T: FromStr>(token: &[u8]) -> Option<T> {
    std::str::from_utf8(token).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::parse_ttl;

    #[test]
    fn parse_ttl_accepts_units_and_rejects_invalid_values() {
        assert_eq!(
            [b"90".as_slice(), b"1h30m", b"1w", b"2147483647"].map(parse_ttl),
            [Some(90), Some(5400), Some(604_800), Some(0x7FFF_FFFF)]
        );
        assert_eq!([b"2147483648".as_slice(), b"1h30", b"h", b"1x", b"1hh"].map(parse_ttl), [None; 5]);
    }
}
