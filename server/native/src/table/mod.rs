//! The zone store, immutable once published except for its counters. See docs/development/zone-store.md.
#![forbid(unsafe_code)]

pub mod builder;
mod chain;
pub mod nodes;
pub mod rcu;
pub mod weights;
pub mod zone;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::name::{MAX_NAME_LEN, hash, is_same, is_within, suffixes};
use crate::query::cookie::Cookies;
use crate::record::DS;
use crate::table::nodes::Buckets;
use crate::table::weights::Weights;
use crate::table::zone::Zone;

const ZONE_BUCKETS: usize = 1 << 14;

/// One thread's query counts by QTYPE.
///
/// Only that thread writes `total`, which avoids atomic read-modify-write instructions.
pub struct QueryCounters {
    total: Box<[AtomicU64]>,
    reported: Box<[AtomicU64]>,
}

impl QueryCounters {
    pub fn new(slots: usize) -> Self {
        let zeros = || (0..slots).map(|_| AtomicU64::new(0)).collect();
        QueryCounters { total: zeros(), reported: zeros() }
    }

    pub fn add(&self, index: usize) {
        let count = self.total[index].load(Ordering::Relaxed);
        self.total[index].store(count.wrapping_add(1), Ordering::Relaxed);
    }

    /// Returns the increments since the last call.
    pub fn take(&self) -> Vec<u64> {
        let delta = |(total, reported): (&AtomicU64, &AtomicU64)| {
            let now = total.load(Ordering::Relaxed);
            now.wrapping_sub(reported.swap(now, Ordering::Relaxed))
        };
        self.total.iter().zip(&self.reported).map(delta).collect()
    }
}

/// Query counters, indexed by thread.
pub type ThreadCounters = Arc<[QueryCounters]>;

#[derive(Clone)]
pub struct ServedZone {
    pub apex: Box<[u8]>,
    /// `None` while the zone is unavailable.
    pub content: Option<Arc<Zone>>,
    pub weights: Option<Arc<Weights>>,
    pub counters: ThreadCounters,
    /// The namespace of the zone's HostedZone, or `None` for a zone of the operator.
    pub namespace: Option<Arc<str>>,
}

impl ServedZone {
    /// Returns whether a CNAME in this zone may be resolved from `target`. Mirrors `Catalog.may_follow` in Python.
    pub fn may_follow(&self, target: &ServedZone) -> bool {
        target.namespace.is_none() || target.namespace == self.namespace || is_within(&target.apex, &self.apex)
    }
}

/// A snapshot of all served zones. Copying it takes constant time.
#[derive(Clone)]
pub struct Catalog {
    pub zones: Buckets<Arc<[ServedZone]>>,
    /// Whether all zones are loaded, so that queries for other names can be refused.
    pub complete: bool,
    /// Whether SOA queries outside all zones go to Python, which asks the update gateway.
    pub forward_soa: bool,
    /// The lengths of all apexes seen so far. Lookups skip suffixes of other lengths.
    lengths: [bool; MAX_NAME_LEN + 1],
    pub cookies: Cookies,
}

impl Catalog {
    pub fn new() -> Self {
        let zones = Buckets::new(ZONE_BUCKETS);
        Catalog {
            zones,
            complete: false,
            forward_soa: false,
            lengths: [false; MAX_NAME_LEN + 1],
            cookies: Cookies::default(),
        }
    }

    pub fn get(&self, apex: &[u8]) -> Option<&ServedZone> {
        self.zones.get(hash(apex)).iter().find(|zone| is_same(&zone.apex, apex))
    }

    /// Adds, replaces or removes a zone.
    pub fn set(&mut self, apex: &[u8], zone: Option<ServedZone>) {
        self.lengths[apex.len()] = true;
        let others = self.zones.get(hash(apex)).iter().filter(|zone| *zone.apex != *apex);
        let bucket = others.cloned().chain(zone).collect();
        self.zones.set(hash(apex), bucket);
    }

    /// Returns the zone that answers a question. DS is in the parent, if that is served (RFC 4035 section 3.1.4.1).
    pub fn find(&self, name: &[u8], qtype: u16) -> Option<&ServedZone> {
        let mut zones = suffixes(name).filter(|apex| self.lengths[apex.len()]).filter_map(|apex| self.get(apex));
        let closest = zones.next()?;
        Some(if qtype == DS && closest.apex.len() == name.len() { zones.next().unwrap_or(closest) } else { closest })
    }
}
