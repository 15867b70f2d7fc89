//! A copy-on-write hash map keyed by domain name. Versions share their unchanged segments.

use std::sync::Arc;

use crate::name::Name;

/// Target average number of entries per segment, which bounds the cost of an update.
const SEGMENT_ENTRIES: usize = 32;

/// A value that contains its own key, a lowercase wire-format name.
pub trait Named {
    fn name(&self) -> &[u8];
}

struct Slot<T> {
    hash: u64,
    entry: Arc<T>,
}

/// An open-addressing table that is at most half full.
struct Segment<T> {
    slots: Box<[Option<Slot<T>>]>,
    used: usize,
}

pub struct Map<T> {
    segments: Vec<Arc<Segment<T>>>,
    entries: usize,
}

impl<T> Clone for Map<T> {
    fn clone(&self) -> Self {
        Map { segments: self.segments.clone(), entries: self.entries }
    }
}

impl<T: Named> Segment<T> {
    fn with_capacity(entries: usize) -> Self {
        let size = (entries * 2).next_power_of_two().max(4);
        Segment { slots: (0..size).map(|_| None).collect(), used: 0 }
    }

    /// Returns the index of the name's slot, or of the empty slot where it belongs.
    fn probe(&self, hash: u64, name: &[u8]) -> usize {
        let mask = self.slots.len() - 1;
        let mut index = hash as usize & mask;
        while let Some(slot) = &self.slots[index] {
            if slot.hash == hash && slot.entry.name() == name {
                break;
            }
            index = (index + 1) & mask;
        }
        index
    }

    /// Inserts or replaces an entry and returns whether it was new.
    fn put(&mut self, hash: u64, entry: Arc<T>) -> bool {
        let index = self.probe(hash, entry.name());
        if self.slots[index].is_some() {
            self.slots[index] = Some(Slot { hash, entry });
            return false;
        }
        if (self.used + 1) * 2 > self.slots.len() {
            self.rebuild(self.used * 2);
            return self.put(hash, entry);
        }
        self.slots[index] = Some(Slot { hash, entry });
        self.used += 1;
        true
    }

    fn remove(&mut self, hash: u64, name: &[u8]) -> bool {
        let index = self.probe(hash, name);
        if self.slots[index].take().is_none() {
            return false;
        }
        self.rebuild(self.used - 1);
        true
    }

    fn rebuild(&mut self, capacity: usize) {
        let mut next = Segment::with_capacity(capacity);
        for slot in self.slots.iter_mut().filter_map(Option::take) {
            let index = next.probe(slot.hash, slot.entry.name());
            next.slots[index] = Some(slot);
            next.used += 1;
        }
        *self = next;
    }
}

impl<T: Named> Map<T> {
    pub fn with_capacity(entries: usize) -> Self {
        let segments = entries.div_ceil(SEGMENT_ENTRIES).next_power_of_two();
        let per_segment = entries.div_ceil(segments);
        Map { segments: (0..segments).map(|_| Arc::new(Segment::with_capacity(per_segment))).collect(), entries: 0 }
    }

    fn segment(&self, hash: u64) -> usize {
        (hash >> 32) as usize & (self.segments.len() - 1)
    }

    /// Looks up `name` without its first `skipped` labels.
    pub fn get(&self, name: &Name, skipped: usize) -> Option<&Arc<T>> {
        let hash = name.hash(skipped);
        let segment = &self.segments[self.segment(hash)];
        let index = segment.probe(hash, name.suffix(skipped));
        segment.slots[index].as_ref().map(|slot| &slot.entry)
    }

    /// Inserts or replaces an entry.
    pub fn put(&mut self, entry: Arc<T>) {
        let Some(hash) = hash_of(entry.name()) else { return };
        if self.entries > self.segments.len() * SEGMENT_ENTRIES * 2 {
            self.grow();
        }
        let segment = self.segment(hash);
        self.entries += usize::from(make_mut(&mut self.segments[segment]).put(hash, entry));
    }

    pub fn remove(&mut self, name: &[u8]) {
        let Some(hash) = hash_of(name) else { return };
        let segment = self.segment(hash);
        self.entries -= usize::from(make_mut(&mut self.segments[segment]).remove(hash, name));
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<T>> {
        self.segments.iter().flat_map(|segment| segment.slots.iter().flatten().map(|slot| &slot.entry))
    }

    fn grow(&mut self) {
        let mut next = Map::with_capacity(self.entries * 2);
        for slot in self.segments.iter().flat_map(|segment| segment.slots.iter().flatten()) {
            let segment = next.segment(slot.hash);
            next.entries += usize::from(make_mut(&mut next.segments[segment]).put(slot.hash, Arc::clone(&slot.entry)));
        }
        *self = next;
    }
}

/// Returns the segment for writing, copying it first if it is shared.
fn make_mut<T>(segment: &mut Arc<Segment<T>>) -> &mut Segment<T> {
    if Arc::get_mut(segment).is_none() {
        let copy = Segment {
            slots: segment
                .slots
                .iter()
                .map(|slot| slot.as_ref().map(|slot| Slot { hash: slot.hash, entry: Arc::clone(&slot.entry) }))
                .collect(),
            used: segment.used,
        };
        *segment = Arc::new(copy);
    }
    Arc::get_mut(segment).expect("segment should be unshared after copying")
}

fn hash_of(name: &[u8]) -> Option<u64> {
    let mut read = Name::new();
    read.read(name).map(|_| read.hash(0))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{Map, Named};
    use crate::name::Name;

    struct Entry(Vec<u8>, u32);

    impl Named for Entry {
        fn name(&self) -> &[u8] {
            &self.0
        }
    }

    fn name(number: u32) -> Vec<u8> {
        let label = number.to_string();
        let mut bytes = vec![label.len() as u8];
        bytes.extend_from_slice(label.as_bytes());
        bytes.extend_from_slice(b"\x04test\x00");
        bytes
    }

    fn find(map: &Map<Entry>, number: u32) -> Option<u32> {
        let mut read = Name::new();
        read.read(&name(number)).unwrap();
        map.get(&read, 0).map(|entry| entry.1)
    }

    #[test]
    fn entries_are_found_until_removed() {
        let mut map = Map::with_capacity(10);
        for number in 0..5000 {
            map.put(Arc::new(Entry(name(number), number)));
        }
        assert!((0..5000).all(|number| find(&map, number) == Some(number)));
        assert_eq!(find(&map, 5000), None);
        for number in (0..5000).step_by(2) {
            map.remove(&name(number));
        }
        assert!((0..5000).all(|number| find(&map, number).is_some() == (number % 2 == 1)));
        assert_eq!(map.iter().count(), 2500);
    }

    #[test]
    fn updates_do_not_affect_older_versions() {
        let mut map = Map::with_capacity(100);
        for number in 0..100 {
            map.put(Arc::new(Entry(name(number), number)));
        }
        let before = map.clone();
        map.put(Arc::new(Entry(name(7), 1000)));
        map.remove(&name(8));
        assert_eq!((find(&before, 7), find(&before, 8)), (Some(7), Some(8)));
        assert_eq!((find(&map, 7), find(&map, 8)), (Some(1000), None));
    }
}
