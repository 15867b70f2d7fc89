//! Bulk zone compilation, which avoids creating a Python object per record.
//!
//! Records are partitioned by owner hash, so each partition can be sorted within the CPU cache and then freed.
//! `first_pass` compiles names that need only their own RRsets, `second_pass` those that refer to other names, and
//! Python the rest. Invalid or unsupported input yields `None`; Python then loads the zone and reports any error.
#![forbid(unsafe_code)]

mod dependencies;
mod encode;
mod first_pass;
mod link;
mod rrset;
mod second_pass;
pub mod snapshot;
pub mod zone;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::compile::first_pass::{put_item, FirstPass, Segments, PARTITIONS};
use crate::compile::link::WILDCARD_LABEL;
use crate::compile::zone::BulkZone;
use crate::name::{Name, NameSet};
use crate::table::nodes::{build_segment, Nodes};
use crate::zonefile::{RdataParser, Reader, Record, NS, SOA};

const CHUNK_LEN: usize = 1 << 20;
/// Maximum length of one zone file entry, in bytes.
const MAX_ENTRY_LEN: usize = 1 << 24;

/// Compiles a zone file. Returns `None` if it is unreadable, invalid or uses unsupported syntax.
pub fn read(path: &Path, origin: Option<Vec<u8>>, parse_rdata: &mut RdataParser<'_>) -> Option<BulkZone> {
    let mut builder = ZoneBuilder::new();
    let mut reader = Reader::new(origin.clone(), parse_rdata);
    let mut file = File::open(path).ok()?;
    let mut text = Vec::with_capacity(2 * CHUNK_LEN);
    let mut at_eof = false;
    while !at_eof {
        let old_len = text.len();
        at_eof = (&mut file).take(CHUNK_LEN as u64).read_to_end(&mut text).ok()? == 0;
        if !text[old_len..].is_ascii() || text.len() > MAX_ENTRY_LEN {
            return None;
        }
        let mut consumed = 0;
        while consumed < text.len() {
            match reader.entry(&text[consumed..], at_eof, &mut |record| builder.add(&record))? {
                0 => break,
                length => consumed += length,
            }
        }
        text.drain(..consumed);
    }
    builder.finish(origin)
}

/// A collector for the records of one zone.
pub struct ZoneBuilder {
    partitions: Vec<Vec<u8>>,
    name: Name,
    last_owner: Vec<u8>,
    /// Upper bound on the number of distinct owners.
    max_names: usize,
    /// Whether `last_owner` was already added to `ns_owners`.
    owner_has_ns: bool,
    apexes: NameSet,
    ns_owners: NameSet,
    wildcard_parents: NameSet,
    needs_python: bool,
}

impl ZoneBuilder {
    pub fn new() -> Self {
        ZoneBuilder {
            partitions: vec![Vec::new(); PARTITIONS],
            name: Name::new(),
            last_owner: Vec::new(),
            max_names: 0,
            owner_has_ns: false,
            apexes: NameSet::default(),
            ns_owners: NameSet::default(),
            wildcard_parents: NameSet::default(),
            needs_python: false,
        }
    }

    pub fn add(&mut self, record: &Record<'_>) {
        if record.owner != self.last_owner {
            self.last_owner.clear();
            self.last_owner.extend_from_slice(record.owner);
            self.max_names += 1;
            self.owner_has_ns = false;
            let Some(_) = self.name.read(record.owner) else {
                self.needs_python = true;
                return;
            };
            self.needs_python |= self.name.suffix(0) != record.owner; // Owners must be lowercase.
            for skipped in 0..self.name.labels() {
                if self.name.suffix(skipped).starts_with(WILDCARD_LABEL) {
                    self.needs_python |= skipped > 0;
                    self.wildcard_parents.insert(self.name.suffix(skipped + 1).into());
                }
            }
        }
        match record.rdtype {
            SOA => _ = self.apexes.insert(record.owner.into()),
            NS if !self.owner_has_ns => {
                self.ns_owners.insert(record.owner.into());
                self.owner_has_ns = true;
            }
            _ => (),
        }
        let hash = self.name.hash(0);
        put_item(&mut self.partitions[(hash >> 32) as usize % PARTITIONS], hash, record);
    }

    /// Compiles the zone, or returns `None` if Python must. If given, `origin` must match the SOA owner.
    pub fn finish(self, origin: Option<Vec<u8>>) -> Option<BulkZone> {
        let mut apexes = self.apexes.iter();
        let apex = apexes.next()?.to_vec();
        if self.needs_python || apexes.next().is_some() || origin.is_some_and(|origin| origin != apex) {
            return None;
        }
        let segments = Nodes::segments_for(self.max_names).max(PARTITIONS);
        let mut output =
            Segments { simple: vec![build_segment(&[]); segments], raw: vec![build_segment(&[]); segments] };
        let mut pass = FirstPass::new(&apex, &self.ns_owners, &self.wildcard_parents);
        let (mut simple, mut raw) = (0, 0);
        for (index, partition) in self.partitions.into_iter().enumerate() {
            let (added_simple, added_raw) = pass.compile_partition(&partition, index, &mut output)?;
            (simple, raw) = (simple + added_simple, raw + added_raw);
        }
        let FirstPass { rrsets, children, complex_wildcard_parents, .. } = pass;
        let mut bulk = BulkZone {
            nodes: Nodes::from_segments(output.simple, simple),
            raw: Nodes::from_segments(output.raw, raw),
            rrsets,
            children,
            apex,
            ..BulkZone::default()
        };
        bulk.second_pass(&self.wildcard_parents, &complex_wildcard_parents)?;
        Some(bulk)
    }
}
