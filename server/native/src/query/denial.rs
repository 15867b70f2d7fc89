//! Selection of NSEC and NSEC3 proofs (RFC 4035 section 3.1.3, RFC 5155 section 7.2). Mirrors `server/zone/dnssec.py`.
#![forbid(unsafe_code)]

use std::ptr;

use crate::name::{descend, is_same, parent, suffixes, wildcard};
use crate::query::lookup::{Match, Step};
use crate::record::{DS, NSEC, NSEC3};
use crate::sys::cache::prefetch;
use crate::table::nodes::Node;
use crate::table::zone::Zone;

/// Cache lines in a typical NSEC3 record and its signature.
const PROOF_LINES: usize = 4;

/// Returns the type of the records with which a zone proves denials.
pub fn proof_type(zone: &Zone) -> u16 {
    if zone.parameters.is_empty() { NSEC } else { NSEC3 }
}

/// The distinct owners of a response's proofs. Methods return `None` if the zone lacks a record.
pub struct Proofs<'a> {
    /// The zone of the step that is being proved.
    zone: &'a Zone,
    /// A parent and its child each have an NSEC record at the cut, so the name alone does not identify a proof.
    pub nodes: Vec<(&'a Zone, Node<'a>)>,
}

impl<'a> Proofs<'a> {
    pub fn new(zone: &'a Zone) -> Self {
        Proofs { zone, nodes: Vec::new() }
    }

    /// Adds the proofs that one step needs, if any.
    pub fn prove(&mut self, step: &Step<'a>) -> Option<()> {
        self.zone = step.zone.is_signed.then_some(step.zone)?;
        let (name, node, is_nsec) = (&*step.name, step.node, proof_type(self.zone) == NSEC);
        match (step.kind, step.rrset) {
            (Match::Cut, _) if node.has(DS) => Some(()),
            // Without a matching NSEC3 record, the name is covered by opt-out (RFC 5155 section 7.2.4).
            (Match::Cut | Match::Exact, None) if is_nsec => self.add(node.name, false),
            (Match::Cut | Match::Exact, None) => {
                self.add(node.name, true).or_else(|| self.add_encloser(node.name).map(drop))
            }
            (Match::Wildcard, Some(_)) if is_nsec => self.add(name, false),
            (Match::Wildcard, Some(_)) => self.add(descend(parent(node.name)?, name).next()?, false),
            (Match::Wildcard, None) if is_nsec => self.add(name, false).and(self.add(node.name, false)),
            (Match::Missing, _) if is_nsec => self.add(name, false).and(self.add(&wildcard(node.name), false)),
            (Match::Wildcard | Match::Missing, _) => {
                let encloser = self.add_encloser(name).unwrap_or(&self.zone.apex);
                self.add(&wildcard(encloser), step.kind == Match::Wildcard)
            }
            _ => Some(()),
        }
    }

    /// Adds the record that matches the name or, unless `exact`, covers it.
    fn add(&mut self, name: &[u8], exact: bool) -> Option<()> {
        let (owner, _) = self.zone.proof_owner(name).filter(|(_, is_match)| *is_match || !exact)?;
        if self.nodes.iter().all(|(zone, node)| !(is_same(node.name, owner) && ptr::eq(*zone, self.zone))) {
            let node = self.zone.nodes.get(owner)?;
            prefetch(node.data, PROOF_LINES);
            self.nodes.push((self.zone, node));
        }
        Some(())
    }

    /// Proves and returns the closest provable encloser (RFC 5155 section 7.2.1).
    fn add_encloser<'b>(&mut self, name: &'b [u8]) -> Option<&'b [u8]> {
        let zone = self.zone;
        let mut existing =
            suffixes(name).zip(suffixes(name).skip(1)).filter(|(_, ancestor)| zone.existing(ancestor).is_some());
        let (mut next_closer, mut encloser) = existing.next()?;
        if self.add(encloser, true).is_none() {
            (next_closer, encloser) = self.first_provable(&existing.collect::<Vec<_>>())?;
            self.add(encloser, true)?;
        }
        self.add(next_closer, false).map(|()| encloser)
    }

    /// Bisects pairs of a next closer name and an encloser, so that a deep name needs at most seven hashes.
    fn first_provable<'b>(&self, pairs: &[(&'b [u8], &'b [u8])]) -> Option<(&'b [u8], &'b [u8])> {
        let (mut low, mut high) = (0, pairs.len());
        while low < high {
            let middle = (low + high) / 2;
            if self.zone.proof_owner(pairs[middle].1).is_some_and(|(_, is_match)| is_match) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        pairs.get(low).copied()
    }
}
