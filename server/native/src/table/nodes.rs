//! The names of one zone version, in a copy-on-write hash map with one allocation per segment.
//!
//! A segment contains a slot count (u32), the slots and the entries. A slot contains the low half of the hash (u32)
//! and the entry's offset (u32, 0 if empty). Versions share their unchanged segments.

use std::sync::Arc;

use crate::name::Name;
use crate::table::entry::{u32_at, Entry};

/// Target average number of entries per segment, which bounds the cost of an update.
const SEGMENT_ENTRIES: usize = 32;
const HEADER_LEN: usize = 4;
const SLOT_LEN: usize = 8;

#[derive(Clone)]
pub struct Nodes {
    segments: Vec<Arc<[u8]>>,
    entries: usize,
}

/// A new entry for a name, or its deletion if `entry` is `None`.
pub struct Change {
    pub hash: u64,
    pub name: Box<[u8]>,
    pub entry: Option<Vec<u8>>,
}

impl Change {
    /// Creates a change that deletes a wire-format name.
    pub fn removal(bytes: &[u8]) -> Option<Self> {
        let mut name = Name::new();
        name.read(bytes)?;
        Some(Change { hash: name.hash(0), name: bytes.into(), entry: None })
    }
}

impl Nodes {
    /// Returns the number of segments needed for `entries` entries.
    pub fn segments_for(entries: usize) -> usize {
        entries.div_ceil(SEGMENT_ENTRIES).next_power_of_two()
    }

    /// Returns the segment index for a hash. `segments` must be a power of two.
    pub fn segment_of(hash: u64, segments: usize) -> usize {
        (hash >> 32) as usize & (segments - 1)
    }

    pub fn from_segments(segments: Vec<Arc<[u8]>>, entries: usize) -> Self {
        Nodes { segments, entries }
    }

    pub fn empty(expected: usize) -> Self {
        let segments = Nodes::segments_for(expected);
        Nodes { segments: vec![build_segment(&[]); segments], entries: 0 }
    }

    pub fn len(&self) -> usize {
        self.entries
    }

    pub fn get(&self, hash: u64, name: &[u8]) -> Option<Entry<'_>> {
        let segment = &*self.segments[Nodes::segment_of(hash, self.segments.len())];
        let slots = u32_at(segment, 0) as usize;
        let mut slot = first_slot(hash, slots);
        loop {
            let pos = HEADER_LEN + slot * SLOT_LEN;
            let start = u32_at(segment, pos + 4) as usize;
            if start == 0 {
                return None;
            }
            if u32_at(segment, pos) == hash as u32 {
                let entry = Entry::read(&segment[start..]);
                if entry.name == name {
                    return Some(entry);
                }
            }
            slot = if slot + 1 == slots { 0 } else { slot + 1 };
        }
    }

    /// Looks up `name` without its first `skipped` labels.
    pub fn find(&self, name: &Name, skipped: usize) -> Option<Entry<'_>> {
        self.get(name.hash(skipped), name.suffix(skipped))
    }

    /// Applies the changes, rebuilding only the affected segments.
    pub fn apply(&mut self, mut changes: Vec<Change>) {
        let count = self.segments.len();
        if self.entries + changes.len() > count * SEGMENT_ENTRIES * 2 {
            self.grow(changes.len());
        }
        let count = self.segments.len();
        changes.sort_by_key(|change| Nodes::segment_of(change.hash, count));
        for changes in changes.chunk_by(|a, b| Nodes::segment_of(a.hash, count) == Nodes::segment_of(b.hash, count)) {
            let index = Nodes::segment_of(changes[0].hash, count);
            let before = Arc::clone(&self.segments[index]);
            let mut retained: Vec<_> = entries(&before).collect();
            self.entries -= retained.len();
            retained.retain(|(hash, bytes)| {
                let name = Entry::read(bytes).name;
                !changes.iter().any(|change| change.hash as u32 == *hash && *change.name == *name)
            });
            let new = changes.iter().filter_map(|change| Some((change.hash as u32, change.entry.as_deref()?)));
            retained.extend(new);
            self.entries += retained.len();
            self.segments[index] = build_segment(&retained);
        }
    }

    /// Returns the number of segments.
    pub fn segments(&self) -> usize {
        self.segments.len()
    }

    /// Iterates over the entries of one segment.
    pub fn segment(&self, index: usize) -> Option<impl Iterator<Item = Entry<'_>>> {
        let segment = self.segments.get(index)?;
        Some(entries(segment).map(|(_, bytes)| Entry::read(bytes)))
    }

    /// Iterates over a segment's encoded entries, each with the low half of its hash.
    pub fn raw_entries(&self, index: usize) -> impl Iterator<Item = (u32, &[u8])> {
        entries(&self.segments[index])
    }

    /// Returns a segment for reuse in another version.
    pub fn share_segment(&self, index: usize) -> Arc<[u8]> {
        Arc::clone(&self.segments[index])
    }

    fn grow(&mut self, extra: usize) {
        let count = Nodes::segments_for((self.entries + extra) * 2);
        let mut parts: Vec<Vec<(u32, &[u8])>> = vec![Vec::new(); count];
        for before in &self.segments {
            for (hash, bytes) in entries(before) {
                let mut name = Name::new();
                if name.read(Entry::read(bytes).name).is_some() {
                    parts[Nodes::segment_of(name.hash(0), count)].push((hash, bytes));
                }
            }
        }
        self.segments = parts.iter().map(|part| build_segment(part)).collect();
    }
}

/// Builds a segment from (low half of hash, encoded entry) pairs.
pub fn build_segment(entries: &[(u32, &[u8])]) -> Arc<[u8]> {
    build_segment_in(&mut Vec::new(), entries)
}

/// Builds a segment, using `bytes` as scratch space.
pub fn build_segment_in(bytes: &mut Vec<u8>, entries: &[(u32, &[u8])]) -> Arc<[u8]> {
    let slots = (entries.len() * 3 / 2 + 1).max(2);
    bytes.clear();
    bytes.resize(HEADER_LEN + slots * SLOT_LEN, 0);
    bytes[..HEADER_LEN].copy_from_slice(&(slots as u32).to_le_bytes());
    for (hash, entry) in entries {
        let mut slot = first_slot(u64::from(*hash), slots);
        while u32_at(bytes, HEADER_LEN + slot * SLOT_LEN + 4) != 0 {
            slot = if slot + 1 == slots { 0 } else { slot + 1 };
        }
        let (pos, start) = (HEADER_LEN + slot * SLOT_LEN, bytes.len() as u32);
        bytes[pos..pos + 4].copy_from_slice(&hash.to_le_bytes());
        bytes[pos + 4..pos + SLOT_LEN].copy_from_slice(&start.to_le_bytes());
        bytes.extend_from_slice(entry);
    }
    bytes.as_slice().into()
}

/// Iterates over (low half of hash, encoded entry) pairs.
fn entries(segment: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    let slots = u32_at(segment, 0) as usize;
    let offsets = (0..slots).map(|slot| HEADER_LEN + slot * SLOT_LEN);
    offsets.filter_map(|pos| {
        let start = u32_at(segment, pos + 4) as usize;
        let bytes = segment.get(start..).filter(|_| start != 0)?;
        Some((u32_at(segment, pos), &bytes[..u32_at(bytes, 0) as usize]))
    })
}

fn first_slot(hash: u64, slots: usize) -> usize {
    (((hash & 0xFFFF_FFFF) * slots as u64) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use super::{Change, Nodes};
    use crate::name::Name;
    use crate::table::entry::{begin_entry, end_entry, put_simple};

    fn name(index: u32) -> Vec<u8> {
        let label = index.to_string();
        let mut bytes = vec![label.len() as u8];
        bytes.extend_from_slice(label.as_bytes());
        bytes.extend_from_slice(b"\x04test\x00");
        bytes
    }

    fn hash(bytes: &[u8]) -> u64 {
        let mut read = Name::new();
        read.read(bytes).unwrap();
        read.hash(0)
    }

    fn put(index: u32, content: u32) -> Change {
        let name = name(index);
        let mut entry = Vec::new();
        let start = begin_entry(&mut entry, &name);
        put_simple(&mut entry, 1, 1, &content.to_le_bytes());
        end_entry(&mut entry, start);
        Change { hash: hash(&name), name: name.into(), entry: Some(entry) }
    }

    fn find(nodes: &Nodes, index: u32) -> Option<u32> {
        let name = name(index);
        let body = nodes.get(hash(&name), &name)?.answer(1)?.body;
        Some(u32::from_le_bytes(body.try_into().unwrap()))
    }

    #[test]
    fn entries_are_found_until_removed() {
        let mut nodes = Nodes::empty(10);
        for start in (0..5000).step_by(50) {
            nodes.apply((start..start + 50).map(|index| put(index, index)).collect());
        }
        assert!((0..5000).all(|index| find(&nodes, index) == Some(index)));
        assert_eq!(find(&nodes, 5000), None);
        nodes.apply((0..5000).step_by(2).map(|index| Change { entry: None, ..put(index, 0) }).collect());
        assert!((0..5000).all(|index| find(&nodes, index).is_some() == (index % 2 == 1)));
        assert_eq!(nodes.len(), 2500);
    }

    #[test]
    fn updates_do_not_affect_older_versions() {
        let mut nodes = Nodes::empty(100);
        nodes.apply((0..100).map(|index| put(index, index)).collect());
        let before = nodes.clone();
        nodes.apply(vec![put(7, 1000), Change { entry: None, ..put(8, 0) }]);
        assert_eq!((find(&before, 7), find(&before, 8)), (Some(7), Some(8)));
        assert_eq!((find(&nodes, 7), find(&nodes, 8)), (Some(1000), None));
    }
}
