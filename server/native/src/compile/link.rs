//! Compilation of answers that depend on other names: referrals, CNAME chains, service targets and wildcard parents.
//!
//! The answers must match `server/zone/lookup.py`, which differential tests verify. Complex cases, such as a CNAME
//! target or glue name covered by a wildcard, are left for Python.

use std::collections::HashMap;

use crate::compile::dependencies::Dependencies;
use crate::compile::encode::{self, Encoder};
use crate::compile::rrset::{uncompressed_len, GlueRef, RRsetRef, MAX_REFERENCED_BYTES};
use crate::compile::zone::{decode_rrset, RRset};
use crate::name::{Name, NameMap, NameSet, SeededState};
use crate::record::{service_target, service_target_offset};
use crate::table::entry::{
    begin_entry, end_entry, put_answer, put_computed, put_node, put_same_as_below, set_separate_rrsets, AnswerParts,
    Entry, OwnedAnswer, Trim, AUTHORITATIVE, NXDOMAIN,
};
use crate::table::nodes::Nodes;
use crate::zonefile::{CNAME, NS};

const A: u16 = 1;
const AAAA: u16 = 28;
const DS: u16 = 43;
/// Placeholder QTYPE for default answers.
const NO_TYPE: u16 = 0;
/// Longer chains are left for Python.
const MAX_CNAME_CHAIN: usize = 16;
/// Up to this size all compression pointers stay in range, so a cut and the names below it share one referral.
const MAX_SHARED_REFERRAL_LEN: usize = 8 * 1024;
/// Larger RRsets get no additional addresses. Must match `server/zone/lookup.py`.
const MAX_SERVICE_RECORDS: usize = 64;
pub const WILDCARD_LABEL: &[u8] = b"\x01*";

/// A read-only view of the zone after the first pass.
pub struct ZoneView<'a> {
    pub apex: &'a [u8],
    /// Names compiled by the first pass.
    pub nodes: &'a Nodes,
    /// RRsets of names deferred to the second pass, and of occluded names.
    pub raw: &'a Nodes,
    /// RRsets left for Python, by owner.
    pub uncompiled: &'a HashMap<&'a [u8], Vec<&'a RRset>, SeededState>,
    pub children: &'a NameMap<u32>,
    pub wildcard_parents: &'a NameSet,
    /// Parents of wildcards that own a CNAME or NS RRset.
    pub complex_wildcard_parents: &'a NameSet,
}

impl<'a> ZoneView<'a> {
    /// Looks up an in-zone CNAME target. Returns `None` if Python must resolve it.
    fn resolve_target(&self, target: &Name) -> Option<ChainEnd<'a>> {
        let name = target.suffix(0);
        if self.uncompiled.contains_key(name) || self.is_occluded(name) {
            return None;
        }
        if let Some(entry) = self.find_entry(target) {
            return (entry.answer(NS).is_none()).then_some(ChainEnd::Node(entry));
        }
        if self.children.contains_key(name) {
            return Some(ChainEnd::EmptyNonTerminal);
        }
        (!self.wildcard_parents.contains(self.closest_encloser(name)?)).then_some(ChainEnd::NxDomain)
    }

    /// Appends the target's A and AAAA RRsets, even if occluded. Returns `None` if a wildcard may cover it.
    fn addresses(&self, target: &Name, glue: &mut Vec<GlueRef<'a>>) -> Option<()> {
        let name = target.suffix(0);
        if let Some(entry) = self.find_entry(target) {
            let types = [A, AAAA].into_iter().filter(|rdtype| entry.answer(*rdtype).is_some());
            glue.extend(types.map(|rdtype| GlueRef::Packed(entry, rdtype)));
        } else if let Some(rrsets) = self.uncompiled.get(name) {
            let of_type = |rdtype| rrsets.iter().filter(move |rrset| rrset.rdtype == rdtype);
            glue.extend(of_type(A).chain(of_type(AAAA)).map(|rrset| GlueRef::Uncompiled(rrset)));
        } else if !self.children.contains_key(name) && self.wildcard_parents.contains(self.closest_encloser(name)?) {
            return None;
        }
        Some(())
    }

    fn find_entry(&self, name: &Name) -> Option<Entry<'a>> {
        self.raw.find(name, 0).or_else(|| self.nodes.find(name, 0))
    }

    /// Returns the nearest existing ancestor of an in-zone name.
    fn closest_encloser<'b>(&self, name: &'b [u8]) -> Option<&'b [u8]> {
        let mut ancestor = parent(name)?;
        loop {
            let exists =
                ancestor == self.apex || self.children.contains_key(ancestor) || self.uncompiled.contains_key(ancestor);
            if exists || self.raw.get_by_name(ancestor).is_some() || self.nodes.get_by_name(ancestor).is_some() {
                return Some(ancestor);
            }
            ancestor = parent(ancestor)?;
        }
    }

    fn has_ns(&self, name: &[u8]) -> bool {
        self.raw.get_by_name(name).is_some_and(|entry| entry.answer(NS).is_some())
            || self.uncompiled.get(name).is_some_and(|rrsets| rrsets.iter().any(|rrset| rrset.rdtype == NS))
    }

    /// Returns whether the name is below a zone cut.
    pub fn is_occluded(&self, name: &[u8]) -> bool {
        let mut ancestor = parent(name);
        while let Some(name) = ancestor.filter(|name| *name != self.apex) {
            if self.has_ns(name) {
                return true;
            }
            ancestor = parent(name);
        }
        false
    }
}

/// Name server addresses for a referral. In-domain glue is required (RFC 9471); the rest is optional.
#[derive(Default)]
struct Glue<'a> {
    required: Vec<GlueRef<'a>>,
    optional: Vec<GlueRef<'a>>,
}

impl Glue<'_> {
    /// Returns the size of the glue owned by names other than the cut.
    fn referenced_bytes(&self, cut: &[u8]) -> usize {
        let rrsets = self.required.iter().chain(&self.optional);
        rrsets.filter(|rrset| rrset.owner() != cut).map(GlueRef::wire_len).sum()
    }
}

/// The outcome of following a CNAME chain.
enum ChainEnd<'a> {
    OutOfZone,
    NxDomain,
    EmptyNonTerminal,
    Node(Entry<'a>),
}

/// A compiler for names that depend on other names.
pub struct Linker<'a> {
    pub zone: ZoneView<'a>,
    encoder: Encoder,
    trims: Vec<Trim>,
    target: Name,
    apex_labels: usize,
    /// Dependencies of the most recently compiled name.
    pub dependencies: Dependencies,
}

impl<'a> Linker<'a> {
    pub fn new(zone: ZoneView<'a>) -> Self {
        let mut target = Name::new();
        target.read(zone.apex);
        let apex_labels = target.labels();
        let (encoder, dependencies) = (Encoder::default(), Dependencies::default());
        Linker { zone, encoder, trims: Vec::new(), target, apex_labels, dependencies }
    }

    /// Appends the name's entry; the caller must call `end_entry`. Returns `None` if Python must compile it.
    pub fn compile_name(&mut self, raw: &Entry<'a>, bytes: &mut Vec<u8>) -> Option<()> {
        self.dependencies.clear();
        let start = begin_entry(bytes, raw.name);
        if raw.answer(NS).is_some() {
            self.compile_cut(raw, bytes, start)?;
        } else if raw.answer(CNAME).is_some() {
            self.compile_cname(raw, bytes, start)?;
        } else {
            self.put_cover(raw.name, bytes, start)?;
            self.put_target_answers(&[], 0, raw, bytes)?;
        }
        set_separate_rrsets(bytes, start);
        Some(())
    }

    /// Returns the entry for an empty non-terminal.
    pub fn compile_ent(&self, name: &[u8]) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        let start = begin_entry(&mut bytes, name);
        self.put_cover(name, &mut bytes, start)?;
        set_separate_rrsets(&mut bytes, start);
        end_entry(&mut bytes, start);
        Some(bytes)
    }

    /// Links a name to its wildcard child, if it has one (RFC 4592).
    fn put_cover(&self, name: &[u8], bytes: &mut Vec<u8>, start: usize) -> Option<()> {
        if !self.zone.wildcard_parents.contains(name) {
            return Some(());
        }
        if self.zone.complex_wildcard_parents.contains(name) {
            return None;
        }
        let mut read = Name::new();
        let wildcard = [WILDCARD_LABEL, name].concat();
        read.read(&wildcard)?;
        let no_data = |bytes: &mut Vec<u8>| put_nodata(bytes, NO_TYPE);
        put_node(bytes, start, no_data, no_data, &wildcard, read.hash(0));
        Some(())
    }

    /// Writes the referral (RFC 1034 section 4.3.2, step 3b) and the authoritative DS answer for a zone cut.
    fn compile_cut(&mut self, raw: &Entry<'a>, bytes: &mut Vec<u8>, start: usize) -> Option<()> {
        let owner = raw.name;
        let servers = RRsetRef::from_entry(raw, NS);
        let mut glue = Glue::default();
        for target in &servers.rdatas {
            if self.visit_target(target)? {
                let rrsets =
                    if is_subdomain(self.target.suffix(0), owner) { &mut glue.required } else { &mut glue.optional };
                self.zone.addresses(&self.target, rrsets)?;
            }
        }
        if glue.referenced_bytes(owner) > MAX_REFERENCED_BYTES {
            let computed = |bytes: &mut Vec<u8>| put_computed(bytes, NO_TYPE);
            put_node(bytes, start, computed, computed, &[], 0);
        } else {
            let counts = self.referral(&servers, &glue, false);
            if self.encoder.body.len() <= MAX_SHARED_REFERRAL_LEN {
                put_node(bytes, start, put_same_as_below, |bytes| self.put_referral(bytes, counts), &[], 0);
            } else {
                let below = OwnedAnswer::new(|bytes| self.put_referral(bytes, counts));
                let counts = self.referral(&servers, &glue, true);
                put_node(bytes, start, |bytes| self.put_referral(bytes, counts), |bytes| below.put(bytes), &[], 0);
            }
        }
        if raw.answer(DS).is_none() {
            put_nodata(bytes, DS);
            return Some(());
        }
        self.encoder.begin(owner, true);
        let count = self.add(&RRsetRef::from_entry(raw, DS), true);
        self.put(bytes, DS, AUTHORITATIVE, [count, 0, 0], false);
        Some(())
    }

    /// Loads `self.target` and returns whether it is in the zone. If so, records it as a dependency.
    fn visit_target(&mut self, target: &[u8]) -> Option<bool> {
        self.target.read(target)?;
        let Some(below) = self.target.labels().checked_sub(self.apex_labels) else { return Some(false) };
        let in_zone = self.target.suffix(below) == self.zone.apex;
        if in_zone {
            self.dependencies.add(&self.target, below);
        }
        Some(in_zone)
    }

    /// Encodes a referral and returns its section counts. Optional glue comes last so that it can be trimmed.
    fn referral(&mut self, servers: &RRsetRef<'_>, glue: &Glue<'_>, exact: bool) -> [u16; 3] {
        let cut = servers.owner;
        self.encoder.begin(cut, exact);
        let authorities = self.add(servers, exact);
        let mut additionals = 0;
        for rrset in &glue.required {
            additionals += self.add(&rrset.as_rrset(), exact && rrset.owner() == cut);
        }
        self.add_optional(&glue.optional, &[], [0, authorities, additionals])
    }

    /// Appends additional RRsets that can be trimmed, and returns the updated section counts.
    fn add_optional(&mut self, rrsets: &[GlueRef<'_>], qname: &[u8], mut counts: [u16; 3]) -> [u16; 3] {
        self.trims.clear();
        for rrset in rrsets {
            if !self.encoder.fits_in_message() {
                break;
            }
            self.trims.push(Trim { size: self.encoder.body.len(), counts });
            counts[2] += self.add(&rrset.as_rrset(), rrset.owner() == qname);
        }
        self.trims.reverse();
        counts
    }

    /// Returns the authoritative addresses of an RRset's targets, or `None` if Python must find them.
    fn service_addresses(&mut self, entry: &Entry<'_>, rdtype: u16) -> Option<Vec<GlueRef<'a>>> {
        let mut addresses: Vec<GlueRef<'a>> = Vec::new();
        if service_target_offset(rdtype).is_none() || usize::from(entry.answer(rdtype)?.counts[0]) > MAX_SERVICE_RECORDS
        {
            return Some(addresses);
        }
        let (_, _, rdatas) = decode_rrset(entry, rdtype);
        for target in rdatas.iter().filter_map(|rdata| service_target(entry.name, rdtype, rdata)) {
            if !self.visit_target(target)? {
                continue;
            }
            let name = self.target.suffix(0);
            let is_delegated = name != self.zone.apex && (self.zone.has_ns(name) || self.zone.is_occluded(name));
            if !is_delegated && addresses.iter().all(|rrset| rrset.owner() != name) {
                self.zone.addresses(&self.target, &mut addresses)?;
            }
        }
        Some(addresses)
    }

    fn put_referral(&self, bytes: &mut Vec<u8>, counts: [u16; 3]) {
        put_answer(bytes, NO_TYPE, &self.encoder.parts(0, counts, false, &self.trims));
    }

    /// Follows a CNAME within the zone and writes an answer for each type at the end of the chain.
    fn compile_cname(&mut self, raw: &Entry<'a>, bytes: &mut Vec<u8>, start: usize) -> Option<()> {
        let (chain, end) = self.follow_chain(raw)?;
        let referenced_bytes = chain[1..].iter().map(RRsetRef::wire_len).sum();
        let (flags, is_negative) = match end {
            ChainEnd::OutOfZone => (AUTHORITATIVE, false),
            ChainEnd::NxDomain => (AUTHORITATIVE | NXDOMAIN, true),
            ChainEnd::EmptyNonTerminal | ChainEnd::Node(_) => (AUTHORITATIVE, true),
        };
        let counts = [self.begin_chain(raw.name, &chain), u16::from(is_negative), 0];
        let default = |bytes: &mut Vec<u8>| match referenced_bytes {
            0..=MAX_REFERENCED_BYTES => {
                put_answer(bytes, NO_TYPE, &self.encoder.parts(flags, counts, is_negative, &[]))
            }
            _ => put_computed(bytes, NO_TYPE),
        };
        put_node(bytes, start, default, |bytes| put_nxdomain(bytes, NO_TYPE), &[], 0);
        self.begin_chain(raw.name, &chain[..1]);
        self.put(bytes, CNAME, AUTHORITATIVE, [1, 0, 0], false);
        if let ChainEnd::Node(last) = end {
            self.put_target_answers(&chain, referenced_bytes, &last, bytes)?;
        }
        Some(())
    }

    /// Writes the answers for the final target's types, smallest first. Those beyond `MAX_REFERENCED_BYTES` are
    /// computed at query time. `chain` is empty if `last` is the queried name.
    fn put_target_answers(
        &mut self,
        chain: &[RRsetRef<'_>],
        chain_bytes: usize,
        last: &Entry<'_>,
        bytes: &mut Vec<u8>,
    ) -> Option<()> {
        let qname = chain.first().map_or(last.name, |alias| alias.owner);
        let mut answers = Vec::new();
        for (rdtype, _) in last.answers() {
            let addresses = self.service_addresses(last, rdtype)?;
            let mut size: usize = addresses.iter().filter(|rrset| rrset.owner() != qname).map(GlueRef::wire_len).sum();
            if !chain.is_empty() {
                size += chain_bytes + uncompressed_len(last, rdtype);
            }
            answers.push((size, rdtype, addresses));
        }
        answers.sort_unstable_by_key(|(size, rdtype, _)| (*size, *rdtype));
        let mut referenced_bytes = 0;
        for (size, rdtype, addresses) in answers {
            referenced_bytes += size;
            if referenced_bytes > MAX_REFERENCED_BYTES {
                put_computed(bytes, rdtype);
                continue;
            }
            let (_, ttl_s, rdatas) = decode_rrset(last, rdtype);
            let rdatas = rdatas.iter().map(Vec::as_slice).collect();
            let rrset = RRsetRef { owner: last.name, rdtype, ttl_s, rdatas };
            let count = self.begin_chain(qname, chain) + self.add(&rrset, chain.is_empty());
            let counts = self.add_optional(&addresses, qname, [count, 0, 0]);
            put_answer(bytes, rdtype, &self.encoder.parts(AUTHORITATIVE, counts, false, &self.trims));
        }
        Some(())
    }

    /// Follows a CNAME chain and records its dependencies. Returns `None` if Python must resolve it.
    fn follow_chain(&mut self, raw: &Entry<'a>) -> Option<(Vec<RRsetRef<'a>>, ChainEnd<'a>)> {
        let mut chain = vec![RRsetRef::from_entry(raw, CNAME)];
        loop {
            if !self.visit_target(chain.last()?.rdatas.first()?)? {
                return Some((chain, ChainEnd::OutOfZone));
            }
            if chain.len() == MAX_CNAME_CHAIN || chain.iter().any(|alias| alias.owner == self.target.suffix(0)) {
                return None;
            }
            match self.zone.resolve_target(&self.target)? {
                ChainEnd::Node(entry) if entry.answer(CNAME).is_some() => {
                    chain.push(RRsetRef::from_entry(&entry, CNAME))
                }
                end => return Some((chain, end)),
            }
        }
    }

    /// Starts an answer with the chain's CNAME records and returns their count.
    fn begin_chain(&mut self, qname: &[u8], chain: &[RRsetRef<'_>]) -> u16 {
        self.encoder.begin(qname, true);
        chain.iter().enumerate().map(|(index, alias)| self.add(alias, index == 0)).sum()
    }

    fn add(&mut self, rrset: &RRsetRef<'_>, owner_is_qname: bool) -> u16 {
        let RRsetRef { owner, rdtype, ttl_s, ref rdatas } = *rrset;
        self.encoder.add(&encode::RRset { owner, rdtype, ttl_s, rdatas }, owner_is_qname)
    }

    fn put(&self, bytes: &mut Vec<u8>, rdtype: u16, flags: u16, counts: [u16; 3], soa: bool) {
        put_answer(bytes, rdtype, &self.encoder.parts(flags, counts, soa, &[]));
    }
}

fn put_nodata(bytes: &mut Vec<u8>, rdtype: u16) {
    let parts =
        AnswerParts { flags: AUTHORITATIVE, counts: [0, 1, 0], soa: true, body: &[], relocations: &[], trims: &[] };
    put_answer(bytes, rdtype, &parts);
}

fn put_nxdomain(bytes: &mut Vec<u8>, rdtype: u16) {
    let flags = AUTHORITATIVE | NXDOMAIN;
    put_answer(
        bytes,
        rdtype,
        &AnswerParts { flags, counts: [0, 1, 0], soa: true, body: &[], relocations: &[], trims: &[] },
    );
}

/// Returns the parent name, or `None` for the root.
pub fn parent(name: &[u8]) -> Option<&[u8]> {
    match usize::from(*name.first()?) {
        0 => None,
        length => name.get(length + 1..),
    }
}

/// Returns whether `name` equals `other` or is below it.
pub fn is_subdomain(name: &[u8], other: &[u8]) -> bool {
    let mut name = Some(name);
    while let Some(found) = name.filter(|name| name.len() >= other.len()) {
        if found.eq_ignore_ascii_case(other) {
            return true;
        }
        name = parent(found);
    }
    false
}
