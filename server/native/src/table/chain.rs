//! The owners of an NSEC or NSEC3 chain in canonical order (RFC 4034 section 6.1).

use std::ops::Range;
use std::sync::Arc;

use crate::name::descend;
use crate::sys::cache::prefetch;

const MAX_CHUNK_LEN: usize = 256;

/// Returns bytes that sort in the canonical order of lowercase names: escaped labels, starting at the apex.
fn sort_key(apex: &[u8], name: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(2 * name.len());
    for suffix in descend(apex, name) {
        for run in suffix[1..=suffix[0].into()].split_inclusive(|byte| *byte <= 1) {
            key.extend_from_slice(run);
            if run[run.len() - 1] <= 1 {
                key.insert(key.len() - 1, 1);
            }
        }
        key.push(0);
    }
    key
}

fn prefix(key: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|index| key.get(index).copied().unwrap_or(0)))
}

#[derive(Clone)]
struct Link {
    key_len: usize,
    /// The sort key followed by the owner.
    bytes: Arc<[u8]>,
}

/// Links in ascending order.
#[derive(Clone, Default)]
struct Chunk {
    /// The start of each sort key. This compact array decides most searches with few cache misses.
    prefixes: Vec<u64>,
    links: Vec<Link>,
}

impl Chunk {
    /// Returns the number of links up to and including the key.
    fn rank(&self, key: &[u8]) -> usize {
        let prefix = prefix(key);
        let start = self.prefixes.partition_point(|other| *other < prefix);
        if self.prefixes.get(start) != Some(&prefix) {
            return start;
        }
        let end = self.prefixes.partition_point(|other| *other <= prefix);
        start + self.links[start..end].partition_point(|link| link.bytes[..link.key_len] <= *key)
    }

    fn splice(&mut self, range: Range<usize>, link: Option<&Link>) {
        self.prefixes.splice(range.clone(), link.map(|link| prefix(&link.bytes[..link.key_len])));
        self.links.splice(range, link.cloned());
    }
}

/// A sorted set in nonempty copy-on-write chunks.
#[derive(Clone, Default)]
pub struct Chain {
    chunks: Vec<Arc<Chunk>>,
    /// The first link of each chunk.
    firsts: Chunk,
    pub len: usize,
}

impl Chain {
    /// Returns the index of the key's chunk and the key's rank in it.
    fn position(&self, key: &[u8]) -> (usize, usize) {
        let index = self.firsts.rank(key).saturating_sub(1);
        let Some(chunk) = self.chunks.get(index) else { return (0, 0) };
        prefetch(&chunk.prefixes[..], chunk.prefixes.len().div_ceil(8));
        (index, chunk.rank(key))
    }

    /// Returns the last owner that does not sort after `name`, wrapping around at the start.
    pub fn predecessor(&self, apex: &[u8], name: &[u8]) -> Option<&[u8]> {
        let link = match self.position(&sort_key(apex, name)) {
            (_, 0) => self.chunks.last()?.links.last()?,
            (index, rank) => &self.chunks[index].links[rank - 1],
        };
        Some(&link.bytes[link.key_len..])
    }

    /// Adds an owner that is not in the chain.
    pub fn insert(&mut self, apex: &[u8], owner: &[u8]) {
        let mut key = sort_key(apex, owner);
        let ((index, rank), key_len) = (self.position(&key), key.len());
        key.extend_from_slice(owner);
        let link = Link { key_len, bytes: key.into() };
        if rank == 0 {
            self.firsts.splice(0..self.chunks.len().min(1), Some(&link));
        }
        if self.chunks.is_empty() {
            self.chunks.push(Arc::default());
        }
        let chunk = Arc::make_mut(&mut self.chunks[index]);
        chunk.splice(rank..rank, Some(&link));
        if chunk.links.len() == MAX_CHUNK_LEN {
            let half = MAX_CHUNK_LEN / 2;
            let upper = Chunk { prefixes: chunk.prefixes.split_off(half), links: chunk.links.split_off(half) };
            self.firsts.splice(index + 1..index + 1, upper.links.first());
            self.chunks.insert(index + 1, upper.into());
        }
        self.len += 1;
    }

    /// Removes an owner that is in the chain.
    pub fn remove(&mut self, apex: &[u8], owner: &[u8]) {
        let (index, rank) = self.position(&sort_key(apex, owner));
        let chunk = Arc::make_mut(&mut self.chunks[index]);
        chunk.splice(rank - 1..rank, None);
        self.firsts.splice(index..index + 1, chunk.links.first());
        if chunk.links.is_empty() {
            self.chunks.remove(index);
        }
        self.len -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::Chain;

    #[test]
    fn predecessor_is_correct_across_chunks_and_equal_prefixes() {
        for width in [4, 9, 12] {
            let name = |number: usize| format!("{}{number:0width$}\0", width as u8 as char).into_bytes();
            let is_kept = |number: &usize| number % 3 == 1 && !(500..1500).contains(number);
            let (mut chain, shuffled) = (Chain::default(), (1..=2000).map(|number| number * 733 % 2000));
            shuffled.clone().for_each(|number| chain.insert(b"\0", &name(number)));
            shuffled.filter(|number| !is_kept(number)).for_each(|number| chain.remove(b"\0", &name(number)));
            for number in 0..2000 {
                let expected = name((0..=number).rfind(is_kept).unwrap_or(1999));
                assert_eq!(chain.predecessor(b"\0", &name(number)), Some(&*expected));
            }
        }
    }
}
