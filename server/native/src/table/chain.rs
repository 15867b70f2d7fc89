//! The owners of an NSEC or NSEC3 chain in canonical order (RFC 4034 section 6.1).

use std::sync::Arc;

use crate::name::descend;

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
    /// The start of the sort key, which decides most comparisons without a cache miss.
    prefix: u64,
    key_len: usize,
    /// The sort key followed by the owner.
    bytes: Arc<[u8]>,
}

/// A sorted set in nonempty copy-on-write chunks.
#[derive(Clone, Default)]
pub struct Chain {
    chunks: Vec<Arc<Vec<Link>>>,
    /// The first link of each chunk.
    firsts: Vec<Link>,
    pub len: usize,
}

impl Chain {
    /// Returns the key's chunk and the number of links in it up to and including the key.
    fn position(&self, key: &[u8]) -> (usize, usize) {
        let prefix = prefix(key);
        let precedes = |link: &Link| (link.prefix, &link.bytes[..link.key_len]) <= (prefix, key);
        let chunk = self.firsts.partition_point(precedes).saturating_sub(1);
        (chunk, self.chunks.get(chunk).map_or(0, |links| links.partition_point(precedes)))
    }

    /// Returns the last owner that does not sort after `name`, wrapping around at the start.
    pub fn predecessor(&self, apex: &[u8], name: &[u8]) -> Option<&[u8]> {
        let link = match self.position(&sort_key(apex, name)) {
            (_, 0) => self.chunks.last()?.last()?,
            (chunk, count) => &self.chunks[chunk][count - 1],
        };
        Some(&link.bytes[link.key_len..])
    }

    /// Adds an owner that is not in the chain.
    pub fn insert(&mut self, apex: &[u8], owner: &[u8]) {
        let mut key = sort_key(apex, owner);
        let ((chunk, count), prefix, key_len) = (self.position(&key), prefix(&key), key.len());
        key.extend_from_slice(owner);
        let link = Link { prefix, key_len, bytes: key.into() };
        if count == 0 {
            self.firsts.splice(..self.firsts.len().min(1), [link.clone()]);
        }
        if self.chunks.is_empty() {
            self.chunks.push(Arc::default());
        }
        let links = Arc::make_mut(&mut self.chunks[chunk]);
        links.insert(count, link);
        if links.len() == MAX_CHUNK_LEN {
            let upper = links.split_off(MAX_CHUNK_LEN / 2);
            self.firsts.insert(chunk + 1, upper[0].clone());
            self.chunks.insert(chunk + 1, upper.into());
        }
        self.len += 1;
    }

    /// Removes an owner that is in the chain.
    pub fn remove(&mut self, apex: &[u8], owner: &[u8]) {
        let (chunk, count) = self.position(&sort_key(apex, owner));
        Arc::make_mut(&mut self.chunks[chunk]).remove(count - 1);
        self.firsts.splice(chunk..=chunk, self.chunks[chunk].first().cloned());
        if self.chunks[chunk].is_empty() {
            self.chunks.remove(chunk);
        }
        self.len -= 1;
    }
}
