//! First compilation pass: validate RRsets and compile simple names, whose answers contain only their own RRsets.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use crate::compile::encode::{self, Encoder};
use crate::compile::link::{is_subdomain, parent, WILDCARD_LABEL};
use crate::compile::zone::{RRset, RR_OVERHEAD};
use crate::name::{NameMap, NameSet};
use crate::record::{compressible_names, service_target};
use crate::table::entry::{begin_entry, begin_simple, end_entry, put_simple, set_occluded, u32_at};
use crate::table::nodes::{build_segment_in, Nodes};
use crate::zonefile::{Record, CNAME, MX, NS, PTR, SOA, SRV};

/// Number of hash partitions for a zone's records.
pub const PARTITIONS: usize = 64;
/// Size of an item's length, hash, owner length, type, TTL and RRset ID.
const ITEM_HEADER_LEN: usize = 4 + 8 + 1 + 2 + 4 + 4;
/// Maximum encoded size of an RRset. Must match the limit in `zonemodel.rrset`.
const MAX_RRSET_LEN: usize = 65535 - 282;
const DNAME: u16 = 39;

/// The output segments: compiled simple names, and raw RRsets for the second pass.
pub struct Segments {
    pub simple: Vec<Arc<[u8]>>,
    pub raw: Vec<Arc<[u8]>>,
}

/// Where a name is compiled: in this pass, in the second pass (unless occluded) or in Python.
enum NodeKind {
    Simple,
    Raw { is_occluded: bool },
    Python,
}

/// State accumulated across partitions.
pub struct FirstPass<'a> {
    apex: &'a [u8],
    /// The apex and all zone cuts.
    ns_owners: &'a NameSet,
    wildcard_parents: &'a NameSet,
    /// Parents of wildcards that own a CNAME or NS RRset.
    pub complex_wildcard_parents: NameSet,
    /// RRsets left for Python.
    pub rrsets: Vec<RRset>,
    /// Number of direct children of each name.
    pub children: NameMap<u32>,
    encoder: Encoder,
}

/// A record stored in a partition.
#[derive(Clone, Copy)]
struct Item<'a> {
    hash: u64,
    owner: &'a [u8],
    rdtype: u16,
    ttl_s: u32,
    rrset_id: u32,
    rdata: &'a [u8],
}

/// Appends a record to a partition.
pub fn put_item(partition: &mut Vec<u8>, hash: u64, record: &Record<'_>) {
    partition.extend_from_slice(&((ITEM_HEADER_LEN + record.owner.len() + record.rdata.len()) as u32).to_le_bytes());
    partition.extend_from_slice(&hash.to_le_bytes());
    partition.push(record.owner.len() as u8);
    partition.extend_from_slice(&record.rdtype.to_le_bytes());
    partition.extend_from_slice(&record.ttl_s.to_le_bytes());
    partition.extend_from_slice(&record.rrset_id.to_le_bytes());
    partition.extend_from_slice(record.owner);
    partition.extend_from_slice(record.rdata);
}

impl<'a> Item<'a> {
    fn read(bytes: &'a [u8]) -> (Self, &'a [u8]) {
        let (bytes, rest) = bytes.split_at(u32_at(bytes, 0) as usize);
        let (owner, rdata) = bytes[ITEM_HEADER_LEN..].split_at(usize::from(bytes[12]));
        let item = Item {
            hash: u64::from(u32_at(bytes, 4)) | u64::from(u32_at(bytes, 8)) << 32,
            owner,
            rdtype: u16::from_le_bytes([bytes[13], bytes[14]]),
            ttl_s: u32_at(bytes, 15),
            rrset_id: u32_at(bytes, 19),
            rdata,
        };
        (item, rest)
    }

    /// Returns the RDATA in canonical form, with names lowercased (RFC 4034 section 6.2).
    fn canonical(&self) -> impl Iterator<Item = u8> + 'a {
        let names_at = match self.rdtype {
            NS | CNAME | PTR | SOA => 0,
            MX => 2,
            SRV => 6,
            _ => usize::MAX,
        };
        let lowercase =
            move |(pos, byte): (usize, &u8)| if pos >= names_at { byte.to_ascii_lowercase() } else { *byte };
        self.rdata.iter().enumerate().map(lowercase)
    }
}

impl<'a> FirstPass<'a> {
    pub fn new(apex: &'a [u8], ns_owners: &'a NameSet, wildcard_parents: &'a NameSet) -> Self {
        FirstPass {
            apex,
            ns_owners,
            wildcard_parents,
            complex_wildcard_parents: NameSet::default(),
            rrsets: Vec::new(),
            children: NameMap::default(),
            encoder: Encoder::default(),
        }
    }

    /// Builds the segments of one partition. Returns the numbers of simple and raw entries.
    pub fn compile_partition(
        &mut self,
        partition: &[u8],
        partition_index: usize,
        output: &mut Segments,
    ) -> Option<(usize, usize)> {
        let segments = output.simple.len();
        let (mut items, ends) = group_by_segment(partition, segments);
        let (mut simple, mut raw) = (SegmentBuilder::default(), SegmentBuilder::default());
        let (mut counts, mut start) = ((0, 0), 0);
        for (index, end) in (partition_index..segments).step_by(PARTITIONS).zip(ends) {
            let items = &mut items[start..end];
            start = end;
            items.sort_unstable_by(|a, b| {
                let by_name = || a.owner.cmp(b.owner).then(a.rdtype.cmp(&b.rdtype));
                let by_data = || a.canonical().cmp(b.canonical());
                a.hash.cmp(&b.hash).then_with(|| by_name().then_with(by_data))
            });
            for items in items.chunk_by(|a, b| a.owner == b.owner) {
                self.compile_name(items, &mut simple, &mut raw)?;
            }
            counts = (counts.0 + simple.len(), counts.1 + raw.len());
            simple.flush_into(&mut output.simple[index]);
            raw.flush_into(&mut output.raw[index]);
        }
        Some(counts)
    }

    /// Compiles or defers one name. `items` must be sorted.
    fn compile_name(
        &mut self,
        items: &[Item<'_>],
        simple: &mut SegmentBuilder,
        raw: &mut SegmentBuilder,
    ) -> Option<()> {
        let owner = items[0].owner;
        self.add_to_tree(owner)?;
        if items.iter().any(|item| item.rdtype == CNAME) && items.iter().any(|item| item.rdtype != CNAME) {
            return None;
        }
        let node_kind = self.node_kind(owner, items);
        let entries = if matches!(node_kind, NodeKind::Simple) { simple } else { raw };
        let start = begin_entry(&mut entries.bytes, owner);
        for items in items.chunk_by(|a, b| a.rdtype == b.rdtype) {
            let items = validate_rrset(items)?;
            let (rdtype, ttl_s, count) = (items[0].rdtype, items[0].ttl_s, items.len() as u16);
            match node_kind {
                NodeKind::Simple if compressible_names(rdtype).is_some() => {
                    let rdatas: Vec<&[u8]> = items.iter().map(|item| item.rdata).collect();
                    self.encoder.begin(owner, true);
                    self.encoder.add(&encode::RRset { owner, rdtype, ttl_s, rdatas: &rdatas }, true);
                    put_simple(&mut entries.bytes, rdtype, count, &self.encoder.body);
                }
                NodeKind::Simple | NodeKind::Raw { .. } => {
                    begin_simple(&mut entries.bytes, rdtype, count, records_len(&items));
                    put_records(&mut entries.bytes, &items);
                }
                NodeKind::Python => {
                    let rdatas = items.iter().map(|item| item.rdata.into()).collect();
                    self.rrsets.push(RRset { owner: owner.into(), rdtype, ttl_s, rdatas });
                }
            }
        }
        match node_kind {
            NodeKind::Python => entries.bytes.truncate(start),
            NodeKind::Simple => entries.end(start, items[0].hash as u32),
            NodeKind::Raw { is_occluded } => {
                if is_occluded {
                    set_occluded(&mut entries.bytes, start);
                }
                entries.end(start, items[0].hash as u32);
            }
        }
        Some(())
    }

    fn node_kind(&mut self, owner: &[u8], items: &[Item<'_>]) -> NodeKind {
        let has = |rdtype| items.iter().any(|item| item.rdtype == rdtype);
        let has_names = items.iter().any(|item| compressible_names(item.rdtype).is_some());
        let is_parent = self.wildcard_parents.contains(owner);
        if owner == self.apex {
            return NodeKind::Python;
        }
        if self.is_occluded(owner) {
            return NodeKind::Raw { is_occluded: true };
        }
        let mut targets = items.iter().filter_map(|item| service_target(owner, item.rdtype, item.rdata));
        let has_target = targets.any(|target| is_subdomain(target, self.apex));
        if owner.starts_with(WILDCARD_LABEL) {
            if has(NS) || has(CNAME) {
                self.complex_wildcard_parents.extend(parent(owner).map(Box::from));
            }
            return if has_names || has_target { NodeKind::Python } else { NodeKind::Simple };
        }
        if has(CNAME) && is_parent {
            return NodeKind::Python;
        }
        // Compression can change a name's case, so keep a raw copy of RDATA with uppercase names.
        let has_uppercase = has_names && items.iter().any(|item| !item.canonical().eq(item.rdata.iter().copied()));
        if has(NS) || has(CNAME) || is_parent || has_uppercase || has_target {
            NodeKind::Raw { is_occluded: false }
        } else {
            NodeKind::Simple
        }
    }

    /// Increments the parent's child count and creates missing ancestors. Returns `None` if out of zone.
    fn add_to_tree(&mut self, owner: &[u8]) -> Option<()> {
        if owner == self.apex {
            return Some(());
        }
        let mut ancestor = parent(owner)?;
        let mut is_new = true;
        loop {
            let count = self.children.get_mut(ancestor);
            let is_known = count.is_some();
            match count {
                Some(count) => *count += u32::from(is_new),
                None => _ = self.children.insert(ancestor.into(), u32::from(is_new)),
            }
            if ancestor == self.apex {
                return Some(());
            }
            if is_known {
                return Some(());
            }
            is_new = false;
            ancestor = parent(ancestor)?;
        }
    }

    fn is_occluded(&self, owner: &[u8]) -> bool {
        if self.ns_owners.len() < 2 {
            return false;
        }
        let mut ancestor = parent(owner);
        while let Some(name) = ancestor.filter(|name| *name != self.apex) {
            if self.ns_owners.contains(name) {
                return true;
            }
            ancestor = parent(name);
        }
        false
    }
}

/// Sorts a partition's records by segment. Also returns the end index of each segment.
fn group_by_segment(partition: &[u8], segments: usize) -> (Vec<Item<'_>>, Vec<usize>) {
    let iter_items = || {
        let mut rest = partition;
        std::iter::from_fn(move || {
            let (item, tail) = (!rest.is_empty()).then(|| Item::read(rest))?;
            rest = tail;
            Some(item)
        })
    };
    let index_of = |item: &Item<'_>| Nodes::segment_of(item.hash, segments) / PARTITIONS;
    let mut starts = vec![0; segments / PARTITIONS + 1];
    iter_items().for_each(|item| starts[index_of(&item) + 1] += 1);
    (1..starts.len()).for_each(|index| starts[index] += starts[index - 1]);
    let mut items: Vec<Item<'_>> = iter_items().take(1).cycle().take(starts[segments / PARTITIONS]).collect();
    for item in iter_items() {
        let index = &mut starts[index_of(&item)];
        items[*index] = item;
        *index += 1;
    }
    (items, starts)
}

/// Returns the deduplicated records, or `None` if Python must normalize or reject the RRset.
fn validate_rrset<'a, 'b>(items: &'b [Item<'a>]) -> Option<Cow<'b, [Item<'a>]>> {
    let first = items[0];
    if items.len() == 1 {
        return is_servable(items).then_some(Cow::Borrowed(items));
    }
    if items.iter().any(|item| item.ttl_s != first.ttl_s || item.rrset_id != first.rrset_id) {
        return None; // Python reports mismatched TTLs and duplicate RRsets.
    }
    let has_uppercase = |item: &Item<'_>| !item.canonical().eq(item.rdata.iter().copied());
    if first.rrset_id != 0 && items.iter().any(has_uppercase) {
        return None; // Snapshot RRsets are sorted case-sensitively, not in canonical order.
    }
    let mut items = items.to_vec();
    items.dedup_by(|a, b| a.rdata == b.rdata);
    if items.windows(2).any(|pair| pair[0].canonical().eq(pair[1].canonical())) {
        return None; // For records that differ only in case, Python keeps the first.
    }
    is_servable(&items).then_some(Cow::Owned(items))
}

fn is_servable(items: &[Item<'_>]) -> bool {
    let is_singleton = matches!(items[0].rdtype, SOA | CNAME);
    items[0].rdtype != DNAME && !(is_singleton && items.len() > 1) && records_len(items) <= MAX_RRSET_LEN
}

/// Returns the encoded size, counting each owner as a compression pointer.
fn records_len(items: &[Item<'_>]) -> usize {
    items.iter().map(|item| item.rdata.len() + RR_OVERHEAD).sum()
}

/// A reusable buffer for the entries of one segment.
#[derive(Default)]
pub struct SegmentBuilder {
    pub bytes: Vec<u8>,
    ranges: Vec<(u32, Range<usize>)>,
    scratch: Vec<u8>,
}

impl SegmentBuilder {
    pub fn len(&self) -> usize {
        self.ranges.len()
    }

    /// Completes the entry at `start`. `hash` is the low half of the name's hash.
    pub fn end(&mut self, start: usize, hash: u32) {
        end_entry(&mut self.bytes, start);
        self.ranges.push((hash, start..self.bytes.len()));
    }

    /// Builds the segment into `output` and resets the builder.
    fn flush_into(&mut self, output: &mut Arc<[u8]>) {
        if !self.ranges.is_empty() {
            *output = self.build_with([].into_iter());
        }
        self.clear();
    }

    /// Builds a segment from the buffered and `existing` entries.
    pub fn build_with<'a>(&'a mut self, existing: impl Iterator<Item = (u32, &'a [u8])>) -> Arc<[u8]> {
        let own = self.ranges.iter().map(|(hash, range)| (*hash, &self.bytes[range.clone()]));
        build_segment_in(&mut self.scratch, &existing.chain(own).collect::<Vec<_>>())
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ranges.clear();
    }
}

/// Writes an RRset, with each owner compressed to a pointer to the QNAME.
fn put_records(bytes: &mut Vec<u8>, items: &[Item<'_>]) {
    for item in items {
        bytes.extend_from_slice(&[0xC0, 0x0C]);
        bytes.extend_from_slice(&item.rdtype.to_be_bytes());
        bytes.extend_from_slice(&[0, 1]);
        bytes.extend_from_slice(&item.ttl_s.to_be_bytes());
        bytes.extend_from_slice(&(item.rdata.len() as u16).to_be_bytes());
        bytes.extend_from_slice(item.rdata);
    }
}
