//! Compiled zone tables, immutable once published except for their counters. See docs/development/compiled-zone.md.
#![forbid(unsafe_code)]

pub mod entry;
mod map;
pub mod nodes;
pub mod rcu;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;

use crate::name::Name;
use crate::query::cookie::Cookies;
use crate::table::entry::OwnedAnswer;
use crate::table::map::{Map, Named};
use crate::table::nodes::Nodes;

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

/// One version of a zone.
#[derive(Clone)]
pub struct Zone {
    pub apex: Box<[u8]>,
    /// Version number assigned by Python.
    pub version: u64,
    pub nodes: Nodes,
    pub soa: Arc<OwnedAnswer>,
    /// Whether the zone is signed, in which case Python answers queries with the DO bit.
    pub signed: bool,
    pub counters: ThreadCounters,
}

impl Named for Zone {
    fn name(&self) -> &[u8] {
        &self.apex
    }
}

/// A snapshot of all served zones.
#[derive(Clone)]
pub struct Catalog {
    pub zones: Map<Zone>,
    /// Whether all zones are loaded, so that queries for other names can be refused.
    pub complete: bool,
    /// Bit set of the label counts of all apexes seen so far. Lookups skip suffixes of other lengths.
    depths: u128,
    pub cookies: Cookies,
}

impl Catalog {
    pub fn new() -> Self {
        Catalog { zones: Map::with_capacity(0), complete: false, depths: 0, cookies: Cookies::default() }
    }

    pub fn put(&mut self, zone: Zone) {
        let mut apex = Name::new();
        if apex.read(&zone.apex).is_some() {
            self.depths |= 1 << apex.labels();
            self.zones.put(Arc::new(zone));
        }
    }

    /// Returns the closest enclosing zone and the number of labels between the name and its apex.
    pub fn find_zone(&self, name: &Name) -> Option<(&Arc<Zone>, usize)> {
        let labels = name.labels();
        (0..=labels)
            .filter(|skipped| self.depths >> (labels - skipped) & 1 == 1)
            .find_map(|skipped| Some((self.zones.get(name, skipped)?, skipped)))
    }
}
