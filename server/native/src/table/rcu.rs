//! Read-copy-update (RCU) publication of the catalog.
//!
//! Readers cache the catalog and check for a new version with one atomic load per batch. Old versions are freed by
//! `collect`, never on a worker thread.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::query::matcher::Policy;
use crate::table::Catalog;

pub struct SharedCatalog {
    pub policy: Policy,
    current: Mutex<Arc<Catalog>>,
    generation: AtomicU64,
    retired: Mutex<Vec<Arc<Catalog>>>,
}

impl SharedCatalog {
    pub fn new(policy: Policy, catalog: Catalog) -> Self {
        SharedCatalog {
            policy,
            current: Mutex::new(Arc::new(catalog)),
            generation: AtomicU64::new(0),
            retired: Mutex::new(Vec::new()),
        }
    }

    pub fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&lock(&self.current))
    }

    /// Replaces the catalog. Readers see it from their next batch.
    pub fn publish(&self, catalog: Catalog) {
        let previous = std::mem::replace(&mut *lock(&self.current), Arc::new(catalog));
        self.generation.fetch_add(1, Ordering::Release);
        lock(&self.retired).push(previous);
        self.collect();
    }

    /// Frees unused catalog versions and returns the number of old versions still in use.
    pub fn collect(&self) -> usize {
        let mut retired = lock(&self.retired);
        retired.retain(|catalog| Arc::strong_count(catalog) > 1);
        retired.len()
    }
}

/// One thread's cached reference to the catalog.
pub struct CatalogReader {
    shared: Arc<SharedCatalog>,
    catalog: Arc<Catalog>,
    generation: u64,
}

impl CatalogReader {
    pub fn new(shared: Arc<SharedCatalog>) -> Self {
        let generation = shared.generation.load(Ordering::Acquire);
        let catalog = shared.catalog();
        CatalogReader { shared, catalog, generation }
    }

    /// Returns the latest catalog.
    pub fn catalog(&mut self) -> &Catalog {
        let generation = self.shared.generation.load(Ordering::Acquire);
        if generation != self.generation {
            self.generation = generation;
            self.catalog = self.shared.catalog();
        }
        &self.catalog
    }
}

/// Locks a mutex, ignoring poisoning. Use only for data that stays consistent after a panic.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
