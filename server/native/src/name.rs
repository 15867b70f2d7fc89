//! Operations on uncompressed wire-format domain names.
#![forbid(unsafe_code)]

use std::borrow::Cow;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::iter;
use std::sync::LazyLock;

pub const MAX_NAME_LEN: usize = 255;
const HASH_MULTIPLIER: u128 = 0x9E37_79B9_7F4A_7C15;

/// A per-process secret, which prevents attackers from predicting collisions.
static SEED: LazyLock<u64> = LazyLock::new(|| RandomState::new().build_hasher().finish());

/// Returns the name at the start of `bytes`, or `None` if it is compressed or malformed.
pub fn leading_name(bytes: &[u8]) -> Option<&[u8]> {
    let mut end = 0;
    while let length @ 1..=63 = *bytes.get(end)? {
        end += usize::from(length) + 1;
    }
    (bytes[end] == 0 && end < MAX_NAME_LEN).then(|| &bytes[..=end])
}

pub fn parent(name: &[u8]) -> Option<&[u8]> {
    (name[0] > 0).then(|| &name[usize::from(name[0]) + 1..])
}

/// Iterates over the name and its ancestors, ending with the root.
pub fn suffixes(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    iter::successors(Some(name), |name| parent(name))
}

/// Iterates over the suffixes of `name` that are longer than `apex`, shortest first.
pub fn descend<'a>(apex: &[u8], name: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
    let (mut starts, mut count) = ([0; MAX_NAME_LEN.div_ceil(2)], 0);
    for suffix in suffixes(name).take_while(|suffix| suffix.len() > apex.len()) {
        starts[count] = (name.len() - suffix.len()) as u8;
        count += 1;
    }
    (0..count).rev().map(move |label| &name[usize::from(starts[label])..])
}

/// Compares names case-sensitively. Most names are so short that a call to `memcmp` costs more than the comparison.
#[inline]
pub fn is_same(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len()
        && match a.len() {
            8..16 => a.first_chunk::<8>() == b.first_chunk() && a.last_chunk::<8>() == b.last_chunk(),
            16..=32 => a.first_chunk::<16>() == b.first_chunk() && a.last_chunk::<16>() == b.last_chunk(),
            33..=64 => a.first_chunk::<32>() == b.first_chunk() && a.last_chunk::<32>() == b.last_chunk(),
            _ => a == b,
        }
}

/// Returns whether `name` is at or below `ancestor`. Both must be lowercase.
pub fn is_within(name: &[u8], ancestor: &[u8]) -> bool {
    suffixes(name).find(|suffix| suffix.len() <= ancestor.len()).is_some_and(|suffix| is_same(suffix, ancestor))
}

pub fn lowercase(name: &[u8]) -> Cow<'_, [u8]> {
    if has_capitals(name) { name.to_ascii_lowercase().into() } else { name.into() }
}

/// Checks every byte without branching, which the compiler can vectorize.
pub fn has_capitals(name: &[u8]) -> bool {
    name.iter().fold(false, |found, byte| found | byte.is_ascii_uppercase())
}

/// Returns the wildcard owner directly below `name`.
pub fn wildcard(name: &[u8]) -> Vec<u8> {
    [b"\x01*", name].concat()
}

/// Hashes a name case-sensitively.
pub fn hash(name: &[u8]) -> u32 {
    let mix = |hash: u64, word: u64| {
        let product = u128::from(hash ^ word) * HASH_MULTIPLIER;
        product as u64 ^ (product >> 64) as u64
    };
    let (mut hash, mut rest) = (mix(*SEED, name.len() as u64), name);
    while let Some((word, tail)) = rest.split_first_chunk() {
        (hash, rest) = (mix(hash, u64::from_le_bytes(*word)), tail);
    }
    let short = || rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    (mix(hash, name.last_chunk().map_or_else(short, |word| u64::from_le_bytes(*word))) >> 32) as u32
}

#[cfg(test)]
mod tests {
    use super::{is_same, is_within, leading_name};

    #[test]
    fn leading_name_rejects_malformed_compressed_and_long_names() {
        assert_eq!(leading_name(b"\x03www"), None);
        assert_eq!(leading_name(b"\xc0\x0c"), None);
        let long = [&b"\x01a".repeat(128)[..], b"\0rest"].concat();
        assert_eq!(leading_name(&long), None);
        assert_eq!(leading_name(&long[2..]).map(<[u8]>::len), Some(255));
    }

    #[test]
    fn is_same_compares_every_byte() {
        for (length, pos) in (0..70).flat_map(|length| (0..70).map(move |pos| (length, pos))) {
            let mut other = [0; 70];
            other[pos] = 1;
            assert_eq!(is_same(&[0; 70][..length], &other[..length]), pos >= length);
        }
    }

    #[test]
    fn is_within_respects_label_boundaries() {
        assert!(is_within(b"\x01a\x01b\0", b"\x01b\0"));
        assert!(!is_within(b"\x03a\x01b\0", b"\x01b\0"));
    }
}
