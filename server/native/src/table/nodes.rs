//! A compact copy-on-write hash table of names and their wire-format RRsets.
//!
//! ```text
//! segment = count:u32 (hash:u32 end:u32)* node*     sorted by hash
//! node    = children:u32 length:u8 name rrset*      sorted by type
//! rrset   = type:u16 ttl:u32 length:u32 (rdlength:u16 rdata)*
//! ```

use std::iter;
use std::sync::Arc;

use crate::name::{hash, is_same};
use crate::record::{NSEC3, RRSIG, has_valid_names};

const PAGE_LEN: usize = 128;
/// The table grows when the average segment has more nodes than this.
const MAX_SEGMENT_NODES: usize = 16;

/// An array of hash buckets in pages, so that a new version copies only the pages that it changes.
#[derive(Clone)]
pub struct Buckets<T> {
    pages: Vec<Arc<[T]>>,
    len: usize,
}

impl<T: Clone + Default> Buckets<T> {
    pub fn new(len: usize) -> Self {
        Buckets { pages: vec![vec![T::default(); len.min(PAGE_LEN)].into(); len.div_ceil(PAGE_LEN)], len }
    }

    /// Maps hashes to buckets in ascending order.
    fn index(&self, hash: u32) -> usize {
        ((u64::from(hash) * self.len as u64) >> 32) as usize
    }

    pub fn get(&self, hash: u32) -> &T {
        let index = self.index(hash);
        &self.pages[index / PAGE_LEN][index % PAGE_LEN]
    }

    pub fn set(&mut self, hash: u32, bucket: T) {
        let index = self.index(hash);
        Arc::make_mut(&mut self.pages[index / PAGE_LEN])[index % PAGE_LEN] = bucket;
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.pages.iter().flat_map(|page| page.iter())
    }
}

pub fn u16_at(bytes: &[u8], pos: usize) -> u16 {
    u16::from_be_bytes([bytes[pos], bytes[pos + 1]])
}

pub fn u32_at(bytes: &[u8], pos: usize) -> u32 {
    u32::from_be_bytes(bytes[pos..pos + 4].try_into().expect("slice should be 4 bytes"))
}

#[derive(Clone, Copy)]
pub struct RRset<'a> {
    pub rdtype: u16,
    pub ttl_s: u32,
    records: &'a [u8],
}

impl<'a> RRset<'a> {
    pub fn rdatas(self) -> impl Iterator<Item = &'a [u8]> {
        let mut rest = self.records;
        iter::from_fn(move || {
            let (length, tail) = rest.split_first_chunk()?;
            let rdata;
            (rdata, rest) = tail.split_at(u16::from_be_bytes(*length).into());
            Some(rdata)
        })
    }

    pub fn first(self) -> &'a [u8] {
        self.rdatas().next().expect("RRset should not be empty")
    }
}

/// Appends an encoded RRset. Returns `None` if it is empty or its RDATA could not be served.
pub fn put_rrset<'a>(out: &mut Vec<u8>, rdtype: u16, ttl_s: u32, rdatas: impl Iterator<Item = &'a [u8]>) -> Option<()> {
    out.extend(rdtype.to_be_bytes());
    out.extend(ttl_s.to_be_bytes());
    out.extend([0; 4]);
    let start = out.len();
    for rdata in rdatas {
        out.extend(u16::try_from(rdata.len()).ok().filter(|_| has_valid_names(rdtype, rdata))?.to_be_bytes());
        out.extend_from_slice(rdata);
    }
    let length = u32::try_from(out.len() - start).ok()?;
    out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    (length > 0).then_some(())
}

#[derive(Clone, Copy, Default)]
pub struct Node<'a> {
    pub name: &'a [u8],
    /// Number of existing names directly below this one.
    pub children: u32,
    /// Encoded RRsets.
    pub data: &'a [u8],
}

impl<'a> Node<'a> {
    fn decode(bytes: &'a [u8]) -> Self {
        let (name, data) = bytes[5..].split_at(bytes[4].into());
        Node { name, children: u32_at(bytes, 0), data }
    }

    pub fn rrsets(self) -> impl Iterator<Item = RRset<'a>> {
        let mut rest = self.data;
        iter::from_fn(move || {
            let (head, tail) = rest.split_first_chunk::<10>()?;
            let records;
            (records, rest) = tail.split_at(u32_at(head, 6) as usize);
            Some(RRset { rdtype: u16_at(head, 0), ttl_s: u32_at(head, 2), records })
        })
    }

    pub fn get(self, rdtype: u16) -> Option<RRset<'a>> {
        self.rrsets().find(|rrset| rrset.rdtype >= rdtype).filter(|rrset| rrset.rdtype == rdtype)
    }

    pub fn has(self, rdtype: u16) -> bool {
        self.get(rdtype).is_some()
    }

    /// Returns whether queries can match the name. NSEC3 records do not create one (RFC 5155 section 7.2.8).
    pub fn exists(self) -> bool {
        self.children > 0
            || self.rrsets().any(|rrset| !matches!(rrset.rdtype, NSEC3 | RRSIG))
            || (!self.data.is_empty() && !self.has(NSEC3))
    }

    /// Returns a record's TTL. A signature has the TTL of the RRset that it covers (RFC 4034 section 3).
    pub fn ttl_s(self, rrset: RRset<'a>, rdata: &[u8]) -> u32 {
        let covered = rdata.first_chunk().filter(|_| rrset.rdtype == RRSIG);
        covered.and_then(|rdtype| self.get(u16::from_be_bytes(*rdtype))).unwrap_or(rrset).ttl_s
    }
}

/// Iterates over the hashes and encoded nodes of a segment, starting at `min_hash`.
fn entries(segment: &[u8], min_hash: u32) -> impl Iterator<Item = (u32, &[u8])> {
    let (count, rest) = segment.split_first_chunk().unwrap_or((&[0; 4], &[]));
    let (directory, nodes) = rest.split_at(8 * u32::from_be_bytes(*count) as usize);
    let skipped = 8 * directory.as_chunks::<8>().0.iter().take_while(|&entry| u32_at(entry, 0) < min_hash).count();
    let start = skipped.checked_sub(4).map_or(0, |pos| u32_at(directory, pos) as usize);
    directory[skipped..].as_chunks::<8>().0.iter().scan(start, move |start, entry| {
        let end = u32_at(entry, 4) as usize;
        Some((u32_at(entry, 0), &nodes[std::mem::replace(start, end)..end]))
    })
}

/// A reusable buffer that fills the segments of a table with nodes in ascending hash order.
#[derive(Default)]
pub struct SegmentWriter {
    hash: u32,
    directory: Vec<u8>,
    nodes: Vec<u8>,
}

impl SegmentWriter {
    pub fn push(&mut self, table: &mut Nodes, hash: u32, node: Node<'_>) {
        if table.segments.index(hash) != table.segments.index(self.hash) {
            self.flush(table);
        }
        self.hash = hash;
        self.nodes.extend(node.children.to_be_bytes());
        self.nodes.push(node.name.len() as u8);
        self.nodes.extend_from_slice(node.name);
        self.nodes.extend_from_slice(node.data);
        self.directory.extend(hash.to_be_bytes());
        self.directory.extend(u32::try_from(self.nodes.len()).expect("segment should be below 4 GiB").to_be_bytes());
        table.len += 1;
    }

    pub fn flush(&mut self, table: &mut Nodes) {
        if !self.nodes.is_empty() {
            self.directory.splice(..0, (self.directory.len() as u32 / 8).to_be_bytes());
            self.directory.append(&mut self.nodes);
            table.segments.set(self.hash, self.directory[..].into());
            self.directory.clear();
        }
    }
}

#[derive(Clone)]
pub struct Nodes {
    segments: Buckets<Arc<[u8]>>,
    len: usize,
}

impl Nodes {
    pub fn with_capacity(nodes: usize) -> Self {
        Nodes { segments: Buckets::new(2 * nodes / MAX_SEGMENT_NODES + 1), len: 0 }
    }

    /// Returns the pointer to the segment for a lowercase name, without reading it.
    pub fn segment(&self, name: &[u8]) -> &Arc<[u8]> {
        self.segments.get(hash(name))
    }

    /// Looks up a lowercase name.
    pub fn get(&self, name: &[u8]) -> Option<Node<'_>> {
        let hash = hash(name);
        let candidates = entries(self.segments.get(hash), hash).take_while(|(other, _)| *other == hash);
        candidates.map(|(_, encoded)| Node::decode(encoded)).find(|node| is_same(node.name, name))
    }

    /// Adds or replaces a node, or removes it if it has neither data nor children.
    pub fn put(&mut self, node: Node<'_>, writer: &mut SegmentWriter) {
        let hash = hash(node.name);
        let segment = Arc::clone(self.segments.get(hash));
        let mut nodes = Vec::with_capacity(2 * MAX_SEGMENT_NODES);
        nodes.extend(entries(&segment, 0).map(|(hash, bytes)| (hash, Node::decode(bytes))));
        self.len -= nodes.len();
        nodes.retain(|(other_hash, other)| *other_hash != hash || other.name != node.name);
        if node.children > 0 || !node.data.is_empty() {
            nodes.insert(nodes.partition_point(|(other_hash, _)| *other_hash < hash), (hash, node));
        }
        self.segments.set(hash, Arc::default());
        nodes.into_iter().for_each(|(hash, node)| writer.push(self, hash, node));
        writer.flush(self);
        if self.len > self.segments.len * MAX_SEGMENT_NODES {
            for page in std::mem::replace(self, Nodes::with_capacity(self.len)).segments.pages {
                let nodes = page.iter().flat_map(|segment| entries(segment, 0));
                nodes.for_each(|(hash, bytes)| writer.push(self, hash, Node::decode(bytes)));
            }
            writer.flush(self);
        }
    }

    /// Iterates over about a thousand nodes, or returns `None` after the last page.
    pub fn page(&self, page: usize) -> Option<impl Iterator<Item = Node<'_>>> {
        Some(
            self.segments
                .pages
                .get(page)?
                .iter()
                .flat_map(|segment| entries(segment, 0))
                .map(|(_, encoded)| Node::decode(encoded)),
        )
    }
}
