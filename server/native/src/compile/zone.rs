//! The result of bulk compilation, and decoding of RRsets from its precompiled answers.

use std::collections::HashSet;

use crate::compile::dependencies::DependencyIndex;
use crate::compile::encode::decompress_rdata;
use crate::name::{Name, NameMap, SeededState};
use crate::table::entry::Entry;
use crate::table::nodes::Nodes;
use crate::transfer::Record;
use crate::zonefile::NS;

/// Bytes in a record before its RDATA, when the owner is a compression pointer.
pub const RR_OVERHEAD: usize = 12;

/// An RRset left for Python to compile.
pub struct RRset {
    pub owner: Box<[u8]>,
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdatas: Vec<Box<[u8]>>,
}

/// The RRsets of one name, as (type, TTL, RDATA list).
pub type NodeRRsets = Vec<(u16, u32, Vec<Vec<u8>>)>;

/// A bulk-loaded zone: precompiled answers, plus the names left for Python.
pub struct BulkZone {
    pub apex: Vec<u8>,
    /// Compiled names.
    pub nodes: Nodes,
    /// Number of answers in `nodes`.
    pub answers: usize,
    /// Uncompressed RRsets of occluded names, and of names whose RRsets cannot be recovered from their answers.
    pub raw: Nodes,
    /// RRsets left for Python to compile.
    pub rrsets: Vec<RRset>,
    /// Empty non-terminals (ENTs) left for Python to compile.
    pub ents: Vec<Box<[u8]>>,
    /// Number of direct children of each non-leaf name.
    pub children: NameMap<u32>,
    pub dependents: DependencyIndex,
    /// Counts of RRset owners, existing names and zone cuts, respectively.
    pub owners: usize,
    pub names: usize,
    pub barriers: usize,
}

/// A filter for `list_names`.
#[derive(Clone, Copy, PartialEq)]
pub enum NameKind {
    Compiled,
    Owners,
    Existing,
    Barriers,
}

impl BulkZone {
    /// Computes the totals after compilation. `occluded` is the number of empty non-terminals below zone cuts.
    pub fn update_counts(&mut self, occluded: usize) {
        let uncompiled: HashSet<&[u8], SeededState> = self.rrsets.iter().map(|rrset| &*rrset.owner).collect();
        let with_children = uncompiled.iter().filter(|owner| self.children.contains_key(**owner)).count();
        self.names = self.nodes.len() + occluded + self.ents.len() + with_children;
        self.owners = self.raw.len();
        for entry in self.raw.entries() {
            self.names += usize::from(entry.is_occluded());
            self.barriers += usize::from(entry.answer(NS).is_some());
        }
        for entry in self.nodes.entries() {
            self.owners += usize::from(!entry.has_separate_rrsets());
            self.answers += entry.answers().count();
        }
    }

    fn contains(&self, name: &[u8]) -> bool {
        self.nodes.get_by_name(name).is_some() || self.raw.get_by_name(name).is_some()
    }

    /// Returns the number of direct children, or `None` if the name does not exist.
    pub fn child_count(&self, name: &[u8]) -> Option<u32> {
        self.children.get(name).copied().or_else(|| self.contains(name).then_some(0))
    }

    pub fn is_barrier(&self, name: &[u8]) -> bool {
        self.raw.get_by_name(name).is_some_and(|entry| entry.answer(NS).is_some())
    }

    /// Returns the name's RRsets, or `None` if none are stored natively.
    pub fn rrsets_at(&self, name: &[u8]) -> Option<NodeRRsets> {
        let entry = self
            .raw
            .get_by_name(name)
            .or_else(|| self.nodes.get_by_name(name).filter(|entry| !entry.has_separate_rrsets()))?;
        Some(entry.answers().map(|(rdtype, _)| decode_rrset(&entry, rdtype)).collect())
    }

    /// Returns one page of names, or `None` after the last page.
    pub fn list_names(&self, kind: NameKind, index: usize) -> Option<Vec<&[u8]>> {
        let segments = self.nodes.segments();
        if index >= segments {
            let rest =
                (index == segments && kind == NameKind::Existing).then(|| self.children.keys().map(|name| &**name));
            return Some(rest?.filter(|name| !self.contains(name)).collect());
        }
        let compiled = self.nodes.segment(index).into_iter().flatten();
        let raw = self.raw.segment(index).into_iter().flatten();
        let names = match kind {
            NameKind::Compiled => compiled.map(|entry| entry.name).collect(),
            NameKind::Owners => {
                compiled.filter(|entry| !entry.has_separate_rrsets()).chain(raw).map(|entry| entry.name).collect()
            }
            NameKind::Barriers => raw.filter(|entry| entry.answer(NS).is_some()).map(|entry| entry.name).collect(),
            NameKind::Existing => {
                let occluded = raw.filter(Entry::is_occluded);
                compiled.chain(occluded).map(|entry| entry.name).collect()
            }
        };
        Some(names)
    }

    /// Passes each record of a segment to `sink`. Returns the next index, or `None` if `segment` is out of range.
    pub fn for_each_record(&self, segment: usize, sink: &mut dyn FnMut(&Record<'_>)) -> Option<usize> {
        let simple = self.nodes.segment(segment)?.filter(|entry| !entry.has_separate_rrsets());
        for entry in simple.chain(self.raw.segment(segment).into_iter().flatten()) {
            for (rdtype, answer) in entry.answers() {
                if may_be_compressed(rdtype) {
                    let (_, ttl_s, rdatas) = decode_rrset(&entry, rdtype);
                    rdatas.iter().for_each(|rdata| sink(&Record { owner: entry.name, rdtype, ttl_s, rdata }));
                } else {
                    for_each_rdata(answer.body, |ttl_s, rdata| {
                        sink(&Record { owner: entry.name, rdtype, ttl_s, rdata });
                    });
                }
            }
        }
        Some(segment + 1)
    }
}

impl Default for BulkZone {
    fn default() -> Self {
        BulkZone {
            apex: Vec::new(),
            nodes: Nodes::empty(0),
            answers: 0,
            raw: Nodes::empty(0),
            rrsets: Vec::new(),
            ents: Vec::new(),
            children: NameMap::default(),
            dependents: DependencyIndex::default(),
            owners: 0,
            names: 0,
            barriers: 0,
        }
    }
}

impl Nodes {
    /// Looks up a lowercase wire-format name.
    pub fn get_by_name(&self, bytes: &[u8]) -> Option<Entry<'_>> {
        let mut name = Name::new();
        name.read(bytes)?;
        self.get(name.hash(0), bytes)
    }

    pub fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        (0..self.segments()).filter_map(|index| self.segment(index)).flatten()
    }
}

fn may_be_compressed(rdtype: u16) -> bool {
    crate::record::compressible_names(rdtype).is_some()
}

/// Decodes (type, TTL, RDATA list) from an answer that consists of one RRset.
pub fn decode_rrset(entry: &Entry<'_>, rdtype: u16) -> (u16, u32, Vec<Vec<u8>>) {
    let body = entry.answer(rdtype).map_or(&[][..], |answer| answer.body);
    let (mut pos, mut set_ttl_s, mut rdatas) = (0, 0, Vec::new());
    while let Some((ttl_s, size)) = record_at(body, pos) {
        pos += RR_OVERHEAD;
        set_ttl_s = ttl_s;
        rdatas.push(decompress_rdata(entry.name, body, pos, size, rdtype));
        pos += size;
    }
    (rdtype, set_ttl_s, rdatas)
}

/// Passes the TTL and RDATA of each record in a single-RRset answer to `sink`, without decompressing names.
pub fn for_each_rdata<'a>(body: &'a [u8], mut sink: impl FnMut(u32, &'a [u8])) {
    let mut pos = 0;
    while let Some((ttl_s, size)) = record_at(body, pos) {
        sink(ttl_s, &body[pos + RR_OVERHEAD..pos + RR_OVERHEAD + size]);
        pos += RR_OVERHEAD + size;
    }
}

/// Returns the TTL and RDLENGTH of the record at `pos`.
fn record_at(body: &[u8], pos: usize) -> Option<(u32, usize)> {
    let header: &[u8; RR_OVERHEAD] = body.get(pos..pos + RR_OVERHEAD)?.try_into().ok()?;
    let ttl_s = u32::from_be_bytes([header[6], header[7], header[8], header[9]]);
    Some((ttl_s, usize::from(u16::from_be_bytes([header[10], header[11]]))))
}
