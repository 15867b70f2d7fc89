//! One version of a zone's content. Mirrors `server/zone/index.py`.

use std::collections::{BTreeMap, HashMap};

use sha1::{Digest, Sha1};

use crate::name::{is_same, parent, wildcard};
use crate::record::{NSEC, NSEC3, NSEC3PARAM, RRSIG};
use crate::table::chain::Chain;
use crate::table::nodes::{Node, Nodes, SegmentWriter, u16_at};

const HASH_LABEL_LEN: u8 = 32;

#[derive(Clone)]
pub struct Zone {
    pub apex: Box<[u8]>,
    pub nodes: Nodes,
    /// Number of names that own RRsets.
    pub owners: usize,
    /// NSEC3 chains by hash parameters. The NSEC chain has the empty key.
    pub chains: BTreeMap<Vec<u8>, Chain>,
    pub is_signed: bool,
    /// The key of the chain that proves denials.
    pub parameters: Vec<u8>,
    /// The results of `proof_owner` for the apex and its wildcard, which most denials need.
    common_proofs: Vec<(Vec<u8>, Vec<u8>, bool)>,
    /// A copy of the RRsets at the apex, which every query reads.
    apex_data: Box<[u8]>,
    /// Saves a lookup for most nonexistent names.
    has_apex_wildcard: bool,
}

impl Zone {
    pub fn new(apex: &[u8], capacity: usize) -> Self {
        Zone {
            apex: apex.into(),
            nodes: Nodes::with_capacity(capacity),
            owners: 0,
            chains: BTreeMap::new(),
            is_signed: false,
            parameters: Vec::new(),
            common_proofs: Vec::new(),
            apex_data: Box::default(),
            has_apex_wildcard: false,
        }
    }

    pub fn existing(&self, name: &[u8]) -> Option<Node<'_>> {
        self.nodes.get(name).filter(|node| node.exists())
    }

    pub fn wildcard_below(&self, name: &[u8]) -> Option<Node<'_>> {
        (self.has_apex_wildcard || name.len() > self.apex.len()).then(|| self.existing(&wildcard(name)))?
    }

    pub fn apex_node(&self) -> Node<'_> {
        Node { name: &self.apex, children: 0, data: &self.apex_data }
    }

    /// Returns the owner of the NSEC or NSEC3 record that matches or covers `name`, and whether it matches.
    pub fn proof_owner(&self, name: &[u8]) -> Option<(&[u8], bool)> {
        if let Some((_, owner, is_match)) = self.common_proofs.iter().find(|common| is_same(&common.0, name)) {
            return Some((owner, *is_match));
        }
        let chain = self.chains.get(&self.parameters)?;
        let hashed = (!self.parameters.is_empty()).then(|| self.hashed_owner(name));
        let name = hashed.as_deref().unwrap_or(name);
        chain.predecessor(&self.apex, name).map(|owner| (owner, is_same(owner, name)))
    }

    /// Returns the owner that the NSEC3 record for `name` would have (RFC 5155 section 5).
    fn hashed_owner(&self, name: &[u8]) -> Vec<u8> {
        let salted = |data: &[u8]| Sha1::new().chain_update(data).chain_update(&self.parameters[4..]).finalize();
        let digest = (0..u16_at(&self.parameters, 1)).fold(salted(name), |digest, _| salted(&digest));
        let mut label = [HASH_LABEL_LEN; HASH_LABEL_LEN as usize + 1];
        for (bytes, digits) in digest.chunks(5).zip(label[1..].chunks_mut(8)) {
            let bits = bytes.iter().fold(0, |bits, byte| bits << 8 | u64::from(*byte));
            for (index, digit) in digits.iter_mut().enumerate() {
                *digit = b"0123456789abcdefghijklmnopqrstuv"[(bits >> (35 - 5 * index)) as usize & 31];
            }
        }
        [&label, &*self.apex].concat()
    }
}

/// Extracts the algorithm, iterations and length-prefixed salt from NSEC3 or NSEC3PARAM RDATA.
fn hash_parameters(rdata: &[u8]) -> Option<Vec<u8>> {
    Some([rdata.get(..1)?, rdata.get(2..5 + usize::from(*rdata.get(4)?))?].concat())
}

/// Iterates over the keys of the chains that a node belongs to.
fn chain_keys(apex: &[u8], node: Node<'_>) -> impl Iterator<Item = Vec<u8>> {
    let nsec3 = node.get(NSEC3).filter(|_| node.name[0] == HASH_LABEL_LEN && parent(node.name) == Some(apex));
    node.has(NSEC).then(Vec::new).into_iter().chain(nsec3.and_then(|rrset| hash_parameters(rrset.first())))
}

/// The next version of a zone. All names must be lowercase and within the zone.
pub struct Editor {
    zone: Zone,
    writer: SegmentWriter,
    /// Pending changes to child counts, grouped by name length so that children are updated before their parents.
    children: BTreeMap<usize, HashMap<Box<[u8]>, i32>>,
}

impl Editor {
    pub fn new(zone: Zone) -> Self {
        Editor { zone, writer: SegmentWriter::default(), children: BTreeMap::new() }
    }

    /// Adds a node to a new zone. This is faster than `replace`, but needs ascending hashes.
    pub fn append(&mut self, hash: u32, node: Node<'_>) {
        self.writer.push(&mut self.zone.nodes, hash, node);
        self.update_indexes(Node::default(), node);
    }

    /// Replaces the encoded RRsets of a name.
    pub fn replace(&mut self, name: &[u8], data: &[u8]) {
        self.update(name, Some(data), 0);
    }

    fn update(&mut self, name: &[u8], data: Option<&[u8]>, added_children: i32) {
        let stored = self.zone.nodes.get(name).unwrap_or_default();
        let (children, stored) = (stored.children, stored.data.to_vec());
        let after =
            Node { name, children: children.wrapping_add_signed(added_children), data: data.unwrap_or(&stored) };
        self.zone.nodes.put(after, &mut self.writer);
        self.update_indexes(Node { name, children, data: &stored }, after);
    }

    fn update_indexes(&mut self, before: Node<'_>, after: Node<'_>) {
        let Zone { apex, owners, chains, .. } = &mut self.zone;
        *owners = *owners + usize::from(before.data.is_empty()) - usize::from(after.data.is_empty());
        if !chain_keys(apex, before).eq(chain_keys(apex, after)) {
            chain_keys(apex, before).for_each(|key| chains.entry(key).or_default().remove(apex, after.name));
            chain_keys(apex, after).for_each(|key| chains.entry(key).or_default().insert(apex, after.name));
        }
        let change = i32::from(after.exists()) - i32::from(before.exists());
        if let Some(parent) = parent(after.name).filter(|parent| change != 0 && parent.len() >= apex.len()) {
            let pending = self.children.entry(parent.len()).or_default();
            match pending.get_mut(parent) {
                Some(total) => *total += change,
                None => _ = pending.insert(parent.into(), change),
            }
        }
    }

    /// Updates the empty non-terminals and selects the longest NSEC3 chain that has a usable NSEC3PARAM record.
    pub fn finish(mut self) -> Zone {
        self.writer.flush(&mut self.zone.nodes);
        while let Some((_, pending)) = self.children.pop_last() {
            pending.into_iter().for_each(|(name, change)| self.update(&name, None, change));
        }
        let mut zone = self.zone;
        zone.chains.retain(|_, chain| chain.len > 0);
        zone.apex_data = zone.nodes.get(&zone.apex).unwrap_or_default().data.into();
        zone.has_apex_wildcard = zone.existing(&wildcard(&zone.apex)).is_some();
        zone.is_signed = zone.apex_node().has(RRSIG);
        let published = zone.apex_node().get(NSEC3PARAM).into_iter().flat_map(|rrset| rrset.rdatas());
        let usable = published.filter(|rdata| rdata.starts_with(&[1, 0])).filter_map(hash_parameters);
        let longest = usable.min_by_key(|key| std::cmp::Reverse(zone.chains.get(key).map_or(0, |chain| chain.len)));
        zone.parameters = longest.unwrap_or_default();
        zone.common_proofs.clear();
        for name in [zone.apex.to_vec(), wildcard(&zone.apex)] {
            let proof = zone.proof_owner(&name).map(|(owner, is_match)| (name, owner.into(), is_match));
            zone.common_proofs.extend(proof);
        }
        zone
    }
}
