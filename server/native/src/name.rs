//! Parsing and hashing of wire-format domain names.
#![forbid(unsafe_code)]

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::sync::OnceLock;

pub const MAX_NAME_LEN: usize = 255;
const MAX_LABELS: usize = 128;
const MAX_LABEL_LEN: u8 = 63;
/// Fits the longest name, plus padding for an eight-byte read at any offset.
const BUFFER_LEN: usize = 264;
const HASH_MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;

/// A lowercase name with a hash for each suffix. Reusable, to avoid allocating per query.
pub struct Name {
    bytes: [u8; BUFFER_LEN],
    length: usize,
    starts: [u8; MAX_LABELS],
    hashes: [u64; MAX_LABELS],
    labels: usize,
}

impl Name {
    pub fn new() -> Self {
        Name { bytes: [0; BUFFER_LEN], length: 0, starts: [0; MAX_LABELS], hashes: [0; MAX_LABELS], labels: 0 }
    }

    /// Parses the name at the start of `bytes`. Returns its length, or `None` if it is compressed or malformed.
    pub fn read(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut end = 0;
        let mut labels = 0;
        loop {
            let length = *bytes.get(end)?;
            if length > MAX_LABEL_LEN || labels == MAX_LABELS || end >= MAX_NAME_LEN {
                return None;
            }
            self.starts[labels] = end as u8;
            if length == 0 {
                break;
            }
            labels += 1;
            end += length as usize + 1;
        }
        let length = end + 1;
        self.bytes[..length].copy_from_slice(&bytes[..length]);
        self.bytes[..length].make_ascii_lowercase();
        self.length = length;
        self.labels = labels;
        let mut hash = seed();
        self.hashes[labels] = hash;
        for label in (0..labels).rev() {
            let (start, next) = (self.starts[label] as usize, self.starts[label + 1] as usize);
            hash = self.hash_label(hash, start, next - start);
            self.hashes[label] = hash;
        }
        Some(length)
    }

    /// Returns the number of labels, excluding the root.
    pub fn labels(&self) -> usize {
        self.labels
    }

    /// Returns the name without its first `skipped` labels.
    pub fn suffix(&self, skipped: usize) -> &[u8] {
        &self.bytes[self.starts[skipped] as usize..self.length]
    }

    /// Returns the hash of `suffix(skipped)`.
    pub fn hash(&self, skipped: usize) -> u64 {
        self.hashes[skipped]
    }

    /// Mixes a label into `hash` eight bytes at a time, masking bytes past its end.
    fn hash_label(&self, mut hash: u64, start: usize, length: usize) -> u64 {
        let mut done = 0;
        while done < length {
            let pos = start + done;
            let word = u64::from_le_bytes(self.bytes[pos..pos + 8].try_into().expect("slice should be 8 bytes"));
            let size = (length - done).min(8);
            let product = u128::from(hash ^ (word << (64 - 8 * size))) * u128::from(HASH_MULTIPLIER);
            hash = (product as u64) ^ ((product >> 64) as u64) ^ HASH_MULTIPLIER.rotate_left(size as u32);
            done += size;
        }
        hash
    }
}

/// A `BuildHasher` that uses the per-process random seed.
#[derive(Clone, Copy, Default)]
pub struct SeededState;

impl BuildHasher for SeededState {
    type Hasher = FoldHasher;

    fn build_hasher(&self) -> FoldHasher {
        FoldHasher(seed())
    }
}

pub type NameMap<Value> = HashMap<Box<[u8]>, Value, SeededState>;
pub type NameSet = HashSet<Box<[u8]>, SeededState>;

pub struct FoldHasher(u64);

impl Hasher for FoldHasher {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
    }

    fn write_u64(&mut self, word: u64) {
        let product = u128::from(self.0 ^ word) * u128::from(HASH_MULTIPLIER);
        self.0 = (product as u64) ^ ((product >> 64) as u64) ^ HASH_MULTIPLIER.rotate_left(8);
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

/// Returns the per-process random seed, which prevents attackers from predicting collisions.
fn seed() -> u64 {
    static SEED: OnceLock<u64> = OnceLock::new();
    *SEED.get_or_init(|| RandomState::new().build_hasher().finish())
}

#[cfg(test)]
mod tests {
    use super::Name;

    #[test]
    fn read_lowercases_and_splits_labels() {
        let mut name = Name::new();
        assert_eq!(name.read(b"\x03WwW\x04test\x00rest"), Some(10));
        assert_eq!(name.labels(), 2);
        assert_eq!(name.suffix(0), b"\x03www\x04test\x00");
        assert_eq!(name.suffix(1), b"\x04test\x00");
        let mut other = Name::new();
        other.read(b"\x04TEST\x00");
        assert_eq!(name.hash(1), other.hash(0));
    }

    #[test]
    fn read_rejects_malformed_or_compressed_names() {
        let mut name = Name::new();
        assert_eq!(name.read(b"\x03www"), None);
        assert_eq!(name.read(b"\xc0\x0c"), None);
        assert_eq!(name.read(&[1; 300]), None);
    }

    #[test]
    fn read_accepts_at_most_255_bytes() {
        let mut longest: Vec<u8> = b"\x01a".repeat(127);
        longest.push(0);
        assert_eq!(Name::new().read(&longest), Some(255));
        longest.insert(0, 1);
        longest.insert(1, b'a');
        assert_eq!(Name::new().read(&longest), None);
    }
}
