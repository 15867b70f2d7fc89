//! An immutable reverse index from CNAME targets and glue names to the owners whose answers use them.
//!
//! Lookups may return false positives, but never miss a dependent.

use crate::name::Name;

/// Distinguishes exact-name keys from subtree keys.
const EXACT_SALT: u32 = 0x5A5A_5A5A;

#[derive(Default)]
pub struct DependencyIndex {
    /// Sorted pairs: a name hash in the upper 32 bits and an offset into `owners` in the lower 32.
    links: Vec<u64>,
    /// Concatenated, length-prefixed owner names.
    owners: Vec<u8>,
    apex: Vec<u8>,
}

impl DependencyIndex {
    pub fn new(apex: &[u8]) -> Self {
        DependencyIndex { apex: apex.to_vec(), ..DependencyIndex::default() }
    }

    /// Records the names that the answers of `owner` depend on.
    pub fn add(&mut self, owner: &[u8], dependencies: &Dependencies) {
        if dependencies.0.is_empty() {
            return;
        }
        let offset = self.owners.len() as u64;
        self.owners.push(owner.len() as u8);
        self.owners.extend_from_slice(owner);
        self.links.extend(dependencies.0.iter().map(|link| link | offset));
    }

    /// Prepares the index for lookups. Call this after the last `add`.
    pub fn sort(&mut self) {
        self.links.sort_unstable();
        self.links.dedup();
        self.links.shrink_to_fit();
        self.owners.shrink_to_fit();
    }

    /// Returns the owners that depend on a name or, unless `exact`, on any of its descendants.
    pub fn get(&self, bytes: &[u8], exact: bool) -> Vec<&[u8]> {
        let mut name = Name::new();
        if name.read(bytes).is_none() {
            return Vec::new();
        }
        if !exact && bytes == self.apex {
            return self.all();
        }
        let first = link(name.hash(0), exact);
        let start = self.links.partition_point(|item| *item < first);
        let result = self.links[start..].iter().take_while(|item| **item >> 32 == first >> 32);
        result.map(|item| self.owner(*item as u32 as usize)).collect()
    }

    fn all(&self) -> Vec<&[u8]> {
        let (mut result, mut pos) = (Vec::new(), 0);
        while pos < self.owners.len() {
            let owner = self.owner(pos);
            result.push(owner);
            pos += owner.len() + 1;
        }
        result
    }

    fn owner(&self, pos: usize) -> &[u8] {
        &self.owners[pos + 1..pos + 1 + usize::from(self.owners[pos])]
    }
}

/// The in-zone names that one owner's answers depend on.
#[derive(Default)]
pub struct Dependencies(Vec<u64>);

impl Dependencies {
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Adds a name that is `depth` labels below the apex.
    pub fn add(&mut self, name: &Name, depth: usize) {
        self.0.push(link(name.hash(0), true));
        self.0.extend((0..depth).map(|skipped| link(name.hash(skipped), false)));
    }
}

fn link(hash: u64, exact: bool) -> u64 {
    let half = (hash >> 32) as u32 ^ if exact { EXACT_SALT } else { 0 };
    u64::from(half) << 32
}

#[cfg(test)]
mod tests {
    use super::{Dependencies, DependencyIndex};
    use crate::name::Name;

    fn dependencies(bytes: &[u8]) -> Dependencies {
        let (mut name, mut dependencies) = (Name::new(), Dependencies::default());
        name.read(bytes);
        dependencies.add(&name, name.labels() - 1);
        dependencies
    }

    #[test]
    fn dependents_are_found_by_target_and_by_its_ancestors() {
        let mut dependents = DependencyIndex::new(b"\x04test\0");
        dependents.add(b"\x01a\x04test\0", &dependencies(b"\x01x\x01b\x04test\0"));
        dependents.add(b"\x01c\x04test\0", &dependencies(b"\x01b\x04test\0"));
        dependents.sort();
        let a = b"\x01a\x04test\0".as_slice();
        let c = b"\x01c\x04test\0".as_slice();
        assert_eq!(dependents.get(b"\x01b\x04test\0", true), [c]);
        assert_eq!(dependents.get(b"\x01b\x04test\0", false), [a, c]);
        assert_eq!(dependents.get(b"\x04test\0", false), [a, c]);
        assert!(dependents.get(b"\x04test\0", true).is_empty());
        assert_eq!(dependents.get(b"\x01x\x01b\x04test\0", true), [a]);
    }
}
