//! Character classes, entry boundaries and token parsers for zone files.

use std::net::Ipv4Addr;
use std::str::FromStr;

/// Maximum TTL (RFC 2181 section 8).
pub const MAX_TTL_S: u32 = (1 << 31) - 1;

/// Returns whether the byte is a literal character in an unquoted token.
pub fn is_token_byte(byte: u8) -> bool {
    matches!(byte, b'!'..=b'~') && !matches!(byte, b'"' | b'(' | b')' | b';' | b'\\')
}

/// Returns whether the byte is printable and does not start an escape.
pub fn is_quotable(byte: u8) -> bool {
    matches!(byte, b' '..=b'~') && byte != b'\\'
}

/// Returns whether the byte is a control character other than tab.
pub fn is_control(byte: u8) -> bool {
    byte < b' ' && byte != b'\t' || byte == 0x7F
}

/// Returns whether `text[from..end]` contains only whitespace and an optional comment.
pub fn is_line_complete(text: &[u8], from: usize, end: usize) -> bool {
    let rest = &text[from.min(end)..end];
    rest.iter().find(|byte| !matches!(byte, b' ' | b'\t')).is_none_or(|byte| *byte == b';')
}

/// Returns the offset after the newline at `end`, capped at the text length.
pub fn after_line_end(text: &[u8], end: usize) -> usize {
    (end + 1).min(text.len())
}

/// Finds the end of an entry with parentheses, quotes or escapes. Returns `None` if it is malformed.
pub fn entry_end(text: &[u8]) -> Option<usize> {
    let (mut depth, mut quoted, mut pos) = (0usize, false, 0);
    while let Some(byte) = text.get(pos) {
        match byte {
            b'\\' => pos += 1,
            b'"' => quoted = !quoted,
            b'\n' if quoted => return None,
            _ if quoted => (),
            b'(' => depth += 1,
            b')' => depth = depth.checked_sub(1)?,
            b';' => {
                pos += text[pos..].iter().position(|byte| *byte == b'\n').unwrap_or(text.len() - pos);
                continue;
            }
            b'\n' if depth == 0 => return Some(pos),
            _ if is_control(*byte) && *byte != b'\n' => return None,
            _ => (),
        }
        pos += 1;
    }
    Some(text.len())
}

/// Parses a TTL in seconds or with units, such as `1h30m`.
pub fn parse_ttl(token: &[u8]) -> Option<u32> {
    let (mut total, mut number, mut has_digits, mut has_unit) = (0u64, 0u64, false, false);
    for byte in token {
        if byte.is_ascii_digit() {
            number = number.checked_mul(10)?.checked_add(u64::from(byte - b'0'))?;
            has_digits = true;
            continue;
        }
        let unit_s = match byte.to_ascii_lowercase() {
            b'w' => 604_800,
            b'd' => 86_400,
            b'h' => 3_600,
            b'm' => 60,
            b's' => 1,
            _ => return None,
        };
        if !has_digits {
            return None;
        }
        total = total.checked_add(number.checked_mul(unit_s)?)?;
        (number, has_digits, has_unit) = (0, false, true);
    }
    if has_digits == has_unit {
        return None; // Empty, or a trailing number without a unit, as in `1h30`.
    }
    u32::try_from(total + number).ok().filter(|seconds| *seconds <= MAX_TTL_S)
}

pub fn parse_u16(token: &[u8]) -> Option<u16> {
    token.iter().all(u8::is_ascii_digit).then_some(())?;
    std::str::from_utf8(token).ok()?.parse().ok()
}

pub fn parse_ipv4(token: &[u8]) -> Option<[u8; 4]> {
    Some(Ipv4Addr::from_str(std::str::from_utf8(token).ok()?).ok()?.octets())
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
