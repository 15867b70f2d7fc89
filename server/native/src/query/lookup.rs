//! The lookup algorithm of RFC 1034 section 4.3.2. Mirrors `server/zone/lookup.py`.
//!
//! Methods that write records return `None` when the message is full.
#![forbid(unsafe_code)]

use std::borrow::Cow;
use std::{iter, ptr};

use crate::name::{MAX_NAME_LEN, descend, is_within, lowercase, suffixes, wildcard};
use crate::query::denial::{Proofs, proof_type};
use crate::query::writer::{Section, Writer};
use crate::record::{A, AAAA, ANY, CNAME, DNAME, DS, HTTPS, MX, NS, NSEC, RRSIG, SOA, SRV, SVCB, service_target};
use crate::table::nodes::{Node, RRset, u32_at};
use crate::table::weights::{Random, Weights};
use crate::table::zone::Zone;
use crate::table::{Catalog, ServedZone};

pub const TRUNCATED: u16 = 0x0200;
const AUTHORITATIVE: u16 = 0x0400;
const NXDOMAIN: u16 = 3;
const YXDOMAIN: u16 = 6;
const MAX_CHAIN: usize = 20;
/// Larger RRsets get no additional addresses, which bounds the work for one answer.
const MAX_SERVICE_RECORDS: usize = 64;

/// How a name relates to the node at which its lookup ends.
#[derive(Clone, Copy, PartialEq)]
pub enum Match {
    Exact,
    Wildcard,
    /// The name does not exist, and the node is its closest encloser.
    Missing,
    Cut,
    Dname,
}

/// One name in a chain of CNAME and DNAME records.
pub struct Step<'a> {
    pub zone: &'a Zone,
    pub name: Cow<'a, [u8]>,
    pub kind: Match,
    pub node: Node<'a>,
    /// The name's own records for the answer section: the queried type, or else a CNAME or DNAME.
    pub rrset: Option<RRset<'a>>,
}

impl Step<'_> {
    /// Substitutes the DNAME (RFC 6672 section 3.2), or returns `None` if the result is too long.
    fn substitute(&self) -> Option<Vec<u8>> {
        let target = [&self.name[..self.name.len() - self.node.name.len()], self.rrset?.first()].concat();
        (target.len() <= MAX_NAME_LEN).then_some(target)
    }
}

/// Walks down from the apex to a lowercase name within the zone.
fn locate<'a>(zone: &'a Zone, name: &[u8], qtype: u16) -> (Match, Node<'a>) {
    let mut node = zone.apex_node();
    for suffix in descend(&zone.apex, name) {
        if node.has(DNAME) {
            return (Match::Dname, node);
        }
        let Some(child) = zone.existing(suffix) else {
            return zone.wildcard_below(node.name).map_or((Match::Missing, node), |node| (Match::Wildcard, node));
        };
        node = child;
        if node.has(NS) && (qtype != DS || suffix.len() < name.len()) {
            return (Match::Cut, node);
        }
    }
    (Match::Exact, node)
}

/// Ranks the candidate answers to ANY: non-DNSSEC types first, then the smallest RRset (RFC 8482 section 4.1).
fn any_rank(rrset: &RRset<'_>) -> (bool, bool, usize) {
    (rrset.rdtype == RRSIG, rrset.rdtype == NSEC, rrset.rdatas().map(|rdata| rdata.len() + 12).sum())
}

pub struct Lookup<'a> {
    /// The zone that the chain has reached, and its content.
    pub served: &'a ServedZone,
    pub zone: &'a Zone,
    pub random: &'a mut Random,
    pub writer: &'a mut Writer,
    pub qtype: u16,
    pub dnssec_ok: bool,
    pub stream: bool,
    pub minimal_responses: bool,
    /// Whether a chain continues in the other served zones.
    pub cross_zones: bool,
}

impl<'a> Lookup<'a> {
    /// Writes the records for a lowercase name and returns the header flags. With TC, they must be discarded.
    pub fn run(mut self, catalog: &'a Catalog, qname: &'a [u8]) -> u16 {
        let (mut aliases, mut last) = (Vec::new(), self.step(qname.into()));
        while let Some(next) = self.alias_target(&last) {
            if aliases.len() + 1 == MAX_CHAIN
                || aliases.iter().chain([&last]).any(|step| step.name == next)
                || self.enter_zone(catalog, &next).is_none()
            {
                break;
            }
            aliases.push(std::mem::replace(&mut last, self.step(next)));
        }
        let flags = match last.kind {
            Match::Cut if aliases.is_empty() => 0,
            Match::Missing => AUTHORITATIVE | NXDOMAIN,
            Match::Dname if last.substitute().is_none() => AUTHORITATIVE | YXDOMAIN,
            _ => AUTHORITATIVE,
        };
        if self.put_answer(&aliases, &last).and_then(|()| self.put_authority_and_glue(&aliases, &last)).is_none() {
            return flags | TRUNCATED;
        }
        self.put_optional(&last);
        flags
    }

    /// Moves to the zone that has the next name of a chain. Returns `None` if the chain ends before that name.
    fn enter_zone(&mut self, catalog: &'a Catalog, name: &[u8]) -> Option<()> {
        let target = catalog.find(name, self.qtype)?;
        if !ptr::eq(target, self.served) {
            self.zone = target.content.as_deref().filter(|_| self.cross_zones && self.served.may_follow(target))?;
            self.served = target;
        }
        Some(())
    }

    /// Returns whether the records of the zone at the end of the chain get signatures.
    fn is_signed(&self) -> bool {
        self.dnssec_ok && self.zone.is_signed
    }

    fn step(&mut self, name: Cow<'a, [u8]>) -> Step<'a> {
        let (kind, node) = locate(self.zone, &name, self.qtype);
        let rrset = match kind {
            Match::Missing | Match::Cut => None,
            Match::Dname => node.get(DNAME),
            _ if self.qtype == ANY => node.rrsets().min_by_key(any_rank),
            _ => node.get(self.qtype).or_else(|| node.get(CNAME)),
        };
        let zone = self.zone;
        match self.served.weights.as_deref().and_then(|weights| self.choose_variant(weights, node, rrset?)) {
            Some((node, rrset)) => Step { zone, name, kind, node, rrset: Some(rrset) },
            None => Step { zone, name, kind, node, rrset },
        }
    }

    /// Returns a variant of a weighted RRset, in a node that also has its signatures. ANY gets all values.
    fn choose_variant(
        &mut self,
        weights: &'a Weights,
        node: Node<'a>,
        rrset: RRset<'a>,
    ) -> Option<(Node<'a>, RRset<'a>)> {
        if self.qtype == ANY {
            return None;
        }
        let variant = weights.choose(node, rrset.rdtype, self.random)?;
        Some((variant, variant.get(rrset.rdtype)?))
    }

    fn alias_target(&self, step: &Step<'a>) -> Option<Cow<'a, [u8]>> {
        let rrset = step.rrset.filter(|_| !matches!(self.qtype, CNAME | ANY))?;
        match step.kind {
            Match::Dname => Some(step.substitute()?.to_ascii_lowercase().into()),
            _ => (rrset.rdtype == CNAME).then(|| lowercase(rrset.first())),
        }
    }

    /// Writes an RRset of `node`, followed by its signatures if `signed`.
    fn put(&mut self, section: Section, owner: &[u8], node: Node<'_>, rrset: RRset<'_>, signed: bool) -> Option<()> {
        self.writer.put(section, owner, rrset.rdtype, rrset.rdatas().map(|rdata| (node.ttl_s(rrset, rdata), rdata)))?;
        let Some(signatures) = signed.then(|| node.get(RRSIG)).flatten() else { return Some(()) };
        let covering = signatures.rdatas().filter(|rdata| rdata.starts_with(&rrset.rdtype.to_be_bytes()));
        self.writer.put(section, owner, RRSIG, covering.map(|rdata| (rrset.ttl_s, rdata)))
    }

    fn put_answer(&mut self, aliases: &[Step<'a>], last: &Step<'a>) -> Option<()> {
        if self.qtype == ANY && self.stream && matches!(last.kind, Match::Exact | Match::Wildcard) {
            return last.node.rrsets().try_for_each(|set| self.put(Section::Answer, &last.name, last.node, set, false));
        }
        let ends_in_signatures = last.rrset.is_some_and(|rrset| rrset.rdtype == RRSIG);
        for (index, step) in aliases.iter().chain([last]).enumerate() {
            let Some(rrset) = step.rrset else { break };
            let owner = if step.kind == Match::Dname { step.node.name } else { &step.name };
            // A chain can pass through one DNAME repeatedly, or end at its owner.
            let is_same_dname = |earlier: &Step<'_>| earlier.kind == Match::Dname && earlier.node.name == owner;
            if rrset.rdtype != DNAME || !aliases[..index].iter().any(is_same_dname) {
                let signed = self.dnssec_ok && step.zone.is_signed && !(ends_in_signatures && last.name == owner);
                self.put(Section::Answer, owner, step.node, rrset, signed)?;
            }
            if let Some(target) = (step.kind == Match::Dname).then(|| step.substitute()).flatten() {
                self.writer.put(Section::Answer, &step.name, CNAME, iter::once((rrset.ttl_s, &*target)))?;
            }
        }
        Some(())
    }

    fn put_authority(&mut self, node: Node<'_>, rdtype: u16) -> Option<()> {
        let Some(mut rrset) = node.get(rdtype) else { return Some(()) };
        if rdtype == SOA {
            rrset.ttl_s = rrset.ttl_s.min(u32_at(rrset.first(), rrset.first().len() - 4));
            // RFC 2308 section 3
        }
        self.put(Section::Authority, node.name, node, rrset, self.is_signed())
    }

    fn put_authority_and_glue(&mut self, aliases: &[Step<'a>], last: &Step<'a>) -> Option<()> {
        let is_referral = last.kind == Match::Cut;
        if is_referral {
            self.put_authority(last.node, NS)?;
        } else if last.rrset.is_none() {
            self.put_authority(self.zone.apex_node(), SOA)?;
        }
        if is_referral && self.is_signed() {
            self.put_authority(last.node, DS)?;
        }
        if self.is_signed() || (self.dnssec_ok && !aliases.is_empty()) {
            self.put_proofs(aliases, last)?;
        }
        if is_referral {
            // In-domain glue is required (RFC 9471).
            let mut glue = last.node.get(NS)?.rdatas().map(lowercase).filter(|name| is_within(name, last.node.name));
            glue.try_for_each(|name| self.put_addresses(&name, false))?;
        }
        Some(())
    }

    /// Writes the proofs of each zone's part of the chain, starting with the last part.
    fn put_proofs(&mut self, aliases: &[Step<'a>], last: &Step<'a>) -> Option<()> {
        let last_part = aliases.iter().rposition(|step| !ptr::eq(step.zone, last.zone)).map_or(0, |index| index + 1);
        let mut proofs = Proofs::new(last.zone);
        aliases[last_part..].iter().chain([last]).for_each(|step| _ = proofs.prove(step));
        for part in aliases[..last_part].chunk_by(|a, b| ptr::eq(a.zone, b.zone)).rev() {
            part.iter().for_each(|step| _ = proofs.prove(step));
        }
        proofs.nodes.iter().try_for_each(|(zone, node)| {
            let Some(rrset) = node.get(proof_type(zone)) else { return Some(()) };
            self.put(Section::Authority, node.name, *node, rrset, true)
        })
    }

    /// Writes as many addresses of name servers and service targets as fit.
    fn put_optional(&mut self, last: &Step<'a>) -> Option<()> {
        let is_referral = last.kind == Match::Cut;
        let rrset = if is_referral { last.node.get(NS) } else { last.rrset.filter(|set| set.rdtype == self.qtype) }?;
        match rrset.rdtype {
            NS => {
                let is_optional = |name: &Cow<'_, [u8]>| !is_referral || !is_within(name, last.node.name);
                rrset
                    .rdatas()
                    .map(lowercase)
                    .filter(is_optional)
                    .try_for_each(|name| self.put_addresses(&name, self.is_signed()))?;
            }
            MX | SRV | SVCB | HTTPS if !self.minimal_responses && rrset.rdatas().count() <= MAX_SERVICE_RECORDS => {
                let mut seen = Vec::new();
                for name in rrset.rdatas().filter_map(|rdata| service_target(&last.name, rrset.rdtype, rdata)) {
                    let name = lowercase(name);
                    if is_within(&name, &self.zone.apex) && !seen.contains(&name) && self.is_authoritative(&name) {
                        self.put_addresses(&name, self.is_signed())?;
                        seen.push(name);
                    }
                }
            }
            _ => (),
        }
        Some(())
    }

    fn is_authoritative(&self, name: &[u8]) -> bool {
        matches!(locate(self.zone, name, A).0, Match::Exact | Match::Wildcard)
    }

    /// Writes the A and AAAA RRsets of a name or its matching wildcard, ignoring zone cuts.
    fn put_addresses(&mut self, name: &[u8], mut signed: bool) -> Option<()> {
        let zone = self.zone;
        let encloser = is_within(name, &zone.apex).then(|| suffixes(name).find_map(|name| zone.existing(name)));
        let Some(mut node) = encloser.flatten() else { return Some(()) };
        if node.name.len() < name.len() {
            node = zone.nodes.get(&wildcard(node.name)).unwrap_or_default();
            signed = signed && self.is_authoritative(name);
        }
        let mut addresses = [A, AAAA].into_iter().filter_map(|rdtype| node.get(rdtype));
        addresses.try_for_each(|rrset| self.put(Section::Additional, name, node, rrset, signed))
    }
}
