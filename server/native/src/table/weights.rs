//! The weighted RRsets of a zone. Mirrors `server/zone/weights.py`.
//!
//! They are kept beside the zone, whose own RRset has all values and is what transfers and ANY queries see.

use std::hash::{BuildHasher, Hasher, RandomState};

use crate::name::{hash, is_same};
use crate::table::nodes::Node;

/// One possible answer. `data` is encoded like a node, and has the RRset and its signatures.
pub struct Variant {
    /// The sum of the weights up to and including this variant.
    pub end: u32,
    pub data: Box<[u8]>,
}

/// The variants of one RRset, of which there must be at least one.
pub struct WeightedSet {
    pub owner: Box<[u8]>,
    pub rdtype: u16,
    pub variants: Vec<Variant>,
}

pub struct Weights {
    /// A hash table. Its length is a power of two.
    buckets: Vec<Vec<WeightedSet>>,
}

impl Weights {
    pub fn new(sets: Vec<WeightedSet>) -> Self {
        let mut weights = Weights { buckets: Vec::from_iter((0..sets.len().next_power_of_two()).map(|_| Vec::new())) };
        for set in sets {
            let index = weights.index(&set.owner);
            weights.buckets[index].push(set);
        }
        weights
    }

    fn index(&self, owner: &[u8]) -> usize {
        hash(owner) as usize & (self.buckets.len() - 1)
    }

    /// Returns a stand-in for `node` with a random variant of its RRset, or `None` if that has no weights.
    pub fn choose<'a>(&'a self, node: Node<'a>, rdtype: u16, random: &mut Random) -> Option<Node<'a>> {
        let bucket = &self.buckets[self.index(node.name)];
        let variants = &bucket.iter().find(|set| set.rdtype == rdtype && is_same(&set.owner, node.name))?.variants;
        let point = random.below(variants.last()?.end);
        let variant = variants.get(variants.partition_point(|variant| variant.end <= point))?;
        Some(Node { data: &variant.data, ..node })
    }
}

/// A fast generator (SplitMix64). The choice does not use the message ID, which some clients never vary.
pub struct Random(u64);

impl Random {
    pub fn new() -> Self {
        Random(RandomState::new().build_hasher().finish())
    }

    fn below(&mut self, bound: u32) -> u32 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut bits = self.0;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (((bits >> 32) * u64::from(bound)) >> 32) as u32
    }
}
