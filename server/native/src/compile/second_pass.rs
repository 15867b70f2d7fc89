//! Second compilation pass: empty non-terminals (ENTs) and names whose answers refer to other names.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::compile::dependencies::DependencyIndex;
use crate::compile::first_pass::SegmentBuilder;
use crate::compile::link::{parent, Linker, ZoneView};
use crate::compile::zone::{decode_rrset, BulkZone, RRset};
use crate::name::{Name, NameSet, SeededState};
use crate::table::entry::Entry;
use crate::table::nodes::{Change, Nodes};

/// New entries by segment index, each with the low 32 bits of its hash.
type EntriesBySegment = HashMap<usize, Vec<(u32, Vec<u8>)>>;

#[derive(Default)]
struct CompiledEnts {
    new: EntriesBySegment,
    /// Names left for Python.
    uncompiled: Vec<Box<[u8]>>,
    /// Number of empty non-terminals below zone cuts.
    occluded: usize,
}

/// The result of `link_names`.
struct Linked<'a> {
    segments: Vec<Arc<[u8]>>,
    entries: usize,
    /// Names left for Python.
    uncompiled: Vec<&'a [u8]>,
    dependents: DependencyIndex,
}

impl BulkZone {
    /// Compiles the names deferred by the first pass, leaving unsupported cases for Python.
    pub fn second_pass(&mut self, wildcard_parents: &NameSet, complex_wildcard_parents: &NameSet) -> Option<()> {
        let ents = self.collect_ents()?;
        let mut by_owner: HashMap<&[u8], Vec<&RRset>, SeededState> = HashMap::default();
        self.rrsets.iter().for_each(|rrset| by_owner.entry(&rrset.owner).or_default().push(rrset));
        let (apex, nodes, raw, children) = (&self.apex, &self.nodes, &self.raw, &self.children);
        let view =
            ZoneView { apex, nodes, raw, uncompiled: &by_owner, children, wildcard_parents, complex_wildcard_parents };
        let mut linker = Linker::new(view);
        let ents = compile_ents(&linker, ents, nodes.segments())?;
        let linked = link_names(&mut linker, (nodes, raw), apex, ents.new);
        let uncompiled: Vec<RRset> = linked.uncompiled.iter().flat_map(|name| rrsets_at(raw, name)).collect();
        let removals = linked.uncompiled.iter().filter_map(|name| Change::removal(name)).collect();
        (self.dependents, self.ents) = (linked.dependents, ents.uncompiled);
        self.nodes = Nodes::from_segments(linked.segments, nodes.len() + linked.entries);
        self.raw.apply(removals);
        self.rrsets.extend(uncompiled);
        self.update_counts(ents.occluded);
        Some(())
    }

    /// Returns the empty non-terminals and adds each to its parent's child count.
    fn collect_ents(&mut self) -> Option<Vec<Box<[u8]>>> {
        let owners: HashSet<&[u8], SeededState> = self.rrsets.iter().map(|rrset| &*rrset.owner).collect();
        let mut name = Name::new();
        let mut ents = Vec::new();
        for owner in self.children.keys().filter(|owner| ***owner != *self.apex) {
            name.read(owner)?;
            let has_rrsets = self.nodes.find(&name, 0).is_some() || self.raw.find(&name, 0).is_some();
            if !has_rrsets && !owners.contains(&**owner) {
                ents.push(owner.clone());
            }
        }
        for owner in &ents {
            *self.children.entry(parent(owner)?.into()).or_default() += 1;
        }
        Some(ents)
    }
}

fn compile_ents(linker: &Linker<'_>, names: Vec<Box<[u8]>>, segments: usize) -> Option<CompiledEnts> {
    let mut ents = CompiledEnts::default();
    let mut name = Name::new();
    for owner in names {
        name.read(&owner)?;
        if linker.zone.is_occluded(&owner) {
            ents.occluded += 1;
            continue;
        }
        match linker.compile_ent(&owner) {
            Some(entry) => {
                let index = Nodes::segment_of(name.hash(0), segments);
                ents.new.entry(index).or_default().push((name.hash(0) as u32, entry));
            }
            None => ents.uncompiled.push(owner),
        }
    }
    Some(ents)
}

fn link_names<'a>(
    linker: &mut Linker<'a>,
    (nodes, raw): (&'a Nodes, &'a Nodes),
    apex: &[u8],
    mut ents: EntriesBySegment,
) -> Linked<'a> {
    let mut dependents = DependencyIndex::new(apex);
    let (mut segments, mut uncompiled, mut entries) = (Vec::with_capacity(nodes.segments()), Vec::new(), 0);
    let mut new = SegmentBuilder::default();
    for index in 0..nodes.segments() {
        new.clear();
        for (hash, bytes) in ents.remove(&index).unwrap_or_default() {
            let start = new.bytes.len();
            new.bytes.extend_from_slice(&bytes);
            new.end(start, hash);
        }
        for (hash, bytes) in raw.raw_entries(index) {
            let entry = Entry::read(bytes);
            if entry.is_occluded() {
                continue;
            }
            let start = new.bytes.len();
            if linker.compile_name(&entry, &mut new.bytes).is_some() {
                dependents.add(entry.name, &linker.dependencies);
                new.end(start, hash);
            } else {
                new.bytes.truncate(start);
                uncompiled.push(entry.name);
            }
        }
        segments.push(if new.len() > 0 {
            new.build_with(nodes.raw_entries(index))
        } else {
            nodes.share_segment(index)
        });
        entries += new.len();
    }
    dependents.sort();
    Linked { segments, entries, uncompiled, dependents }
}

/// Copies a name's RRsets for Python to compile.
fn rrsets_at(raw: &Nodes, name: &[u8]) -> Vec<RRset> {
    let Some(entry) = raw.get_by_name(name) else { return Vec::new() };
    let rrset = |rdtype| {
        let (rdtype, ttl_s, rdatas) = decode_rrset(&entry, rdtype);
        RRset { owner: name.into(), rdtype, ttl_s, rdatas: rdatas.into_iter().map(Vec::into_boxed_slice).collect() }
    };
    entry.answers().map(|(rdtype, _)| rrset(rdtype)).collect()
}
