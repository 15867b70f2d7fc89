//! Python classes for serving queries: the zone tables, the rate limiter and UDP workers.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::ffi::bulk::{BulkZone, ZoneWeights};
use crate::ffi::catch_panic;
use crate::query::cookie::{Client, Cookies, SECRET_LEN};
use crate::query::matcher::{CAPACITY, ErrorResponse, Matcher, Policy, QtypeIndex};
use crate::query::queue::{Event, MISS_QUEUES};
use crate::query::rrl::{self, Network, RrlAction};
use crate::query::worker;
use crate::table::rcu::{CatalogReader, SharedCatalog, lock};
use crate::table::{Catalog, QueryCounters, ServedZone, ThreadCounters};

/// Query counts by QTYPE: (out of zone, per apex).
type QueryCounts<'py> = (Vec<u64>, Vec<(Bound<'py, PyBytes>, Vec<u64>)>);

/// The matcher for calls from Python. It uses the counters of thread 0.
struct LocalMatcher {
    matcher: Matcher,
    view: CatalogReader,
    buffer: Box<[u8]>,
}

/// The published zones and a matcher that answers from them.
#[pyclass(frozen)]
pub struct Tables {
    shared: Arc<SharedCatalog>,
    local: Mutex<LocalMatcher>,
    threads: usize,
}

#[pymethods]
impl Tables {
    #[new]
    #[pyo3(signature = (
        payload_bytes, meta_types, counted_types, not_authoritative, not_ready, not_implemented, threads,
        *, minimal_responses = false, rotate_addresses = false, follow_cnames = true
    ))]
    #[allow(clippy::too_many_arguments)]
    fn new(
        payload_bytes: usize,
        meta_types: Vec<u16>,
        counted_types: Vec<u16>,
        not_authoritative: (u16, Vec<u8>),
        not_ready: (u16, Vec<u8>),
        not_implemented: (u16, Vec<u8>),
        threads: usize,
        minimal_responses: bool,
        rotate_addresses: bool,
        follow_cnames: bool,
    ) -> PyResult<Self> {
        catch_panic(|| {
            let threads = threads + 1;
            let error_response = |(flags, option): (u16, Vec<u8>)| ErrorResponse { flags, option: option.into() };
            let policy = Policy {
                payload: payload_bytes,
                minimal_responses,
                rotate_addresses,
                follow_cnames,
                meta_types: meta_types.into(),
                out_of_zone: new_counters(threads, counted_types.len() + 1),
                qtypes: QtypeIndex::new(&counted_types),
                not_authoritative: error_response(not_authoritative),
                not_ready: error_response(not_ready),
                not_implemented: error_response(not_implemented),
            };
            let shared = Arc::new(SharedCatalog::new(policy, Catalog::new()));
            let local = LocalMatcher {
                matcher: Matcher::new(0),
                view: CatalogReader::new(Arc::clone(&shared)),
                buffer: vec![0; CAPACITY].into_boxed_slice(),
            };
            Ok(Tables { shared, local: Mutex::new(local), threads })
        })
    }

    /// Returns the response, or `None` if Python must handle the query.
    fn answer(&self, packet: &[u8], client_ip: &str, stream: bool) -> PyResult<Option<Vec<u8>>> {
        let address = || client_ip.split('%').next().and_then(|host| host.parse().ok());
        catch_panic(|| Ok(self.respond(packet, address(), stream)))
    }

    /// Publishes a zone version. Without content, the zone answers SERVFAIL.
    #[pyo3(signature = (apex, content, weights = None, namespace = None))]
    fn put(
        &self,
        py: Python<'_>,
        apex: &[u8],
        content: Option<&BulkZone>,
        weights: Option<&ZoneWeights>,
        namespace: Option<&str>,
    ) -> PyResult<()> {
        self.publish(py, |catalog| {
            let counters = catalog.get(apex).map_or_else(
                || new_counters(self.threads, self.shared.policy.qtypes.count()),
                |zone| Arc::clone(&zone.counters),
            );
            let content = content.map(|zone| Arc::clone(&zone.0));
            let weights = weights.map(|weights| Arc::clone(&weights.0));
            let namespace = namespace.map(Arc::from);
            catalog.set(apex, Some(ServedZone { apex: apex.into(), content, weights, counters, namespace }));
        })
    }

    /// Removes a zone and returns its unreported query counts, if it was served.
    fn remove(&self, py: Python<'_>, apex: &[u8]) -> PyResult<Option<Vec<u64>>> {
        let counters = self.shared.catalog().get(apex).map(|zone| Arc::clone(&zone.counters));
        self.publish(py, |catalog| catalog.set(apex, None)).map(|()| counters.as_ref().map(sum))
    }

    fn forward_soa(&self, py: Python<'_>) -> PyResult<()> {
        self.publish(py, |catalog| catalog.forward_soa = true)
    }

    fn set_complete(&self, py: Python<'_>, complete: bool) -> PyResult<()> {
        self.publish(py, |catalog| catalog.complete = complete)
    }

    /// Replaces the cookie secrets. The first signs new cookies; all are accepted.
    fn set_cookie_secrets(&self, py: Python<'_>, secrets: Vec<[u8; SECRET_LEN]>) -> PyResult<()> {
        self.publish(py, |catalog| catalog.cookies = Cookies { secrets })
    }

    /// Returns the query counts since the last call, omitting zones without queries.
    fn take_query_counts<'py>(&self, py: Python<'py>) -> PyResult<QueryCounts<'py>> {
        catch_panic(|| {
            let zones = self
                .shared
                .catalog()
                .zones
                .iter()
                .flat_map(|bucket| bucket.iter())
                .filter_map(|zone| {
                    let counts = sum(&zone.counters);
                    counts.iter().any(|count| *count > 0).then(|| (PyBytes::new(py, &zone.apex), counts))
                })
                .collect();
            Ok((sum(&self.shared.policy.out_of_zone), zones))
        })
    }

    /// Frees unused catalog versions and returns the number of old versions still in use.
    fn collect(&self, py: Python<'_>) -> PyResult<usize> {
        lock(&self.local).view.catalog(); // Release the version that the last call from Python used.
        catch_panic(|| Ok(py.detach(|| self.shared.collect())))
    }

    /// Starts a worker thread on a bound socket. `worker_id` selects its counters and starts at 1.
    #[pyo3(signature = (socket, worker_id, pktinfo, limiter, proxies = vec![], sample_intervals = vec![]))]
    fn start_worker(
        &self,
        socket: i32,
        worker_id: usize,
        pktinfo: bool,
        limiter: Option<&Limiter>,
        proxies: Vec<(Vec<u8>, u32)>,
        sample_intervals: Vec<u64>,
    ) -> PyResult<Worker> {
        catch_panic(|| {
            let limiter = limiter.map(|limiter| Arc::clone(&limiter.inner));
            let worker_id = worker_id.clamp(1, self.threads - 1);
            let (shared, proxies) = (Arc::clone(&self.shared), networks(proxies));
            let worker = worker::Worker::start(shared, limiter, socket, worker_id, pktinfo, proxies, sample_intervals)?;
            Ok(Worker { state: Arc::clone(&worker.state), inner: Mutex::new(worker) })
        })
    }
}

impl Tables {
    pub fn respond(&self, packet: &[u8], address: Option<IpAddr>, stream: bool) -> Option<Vec<u8>> {
        let now_s = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_secs() as u32);
        let client = address.map(|address| Client { address, now_s });
        let LocalMatcher { matcher, view, buffer } = &mut *lock(&self.local);
        buffer.get_mut(..packet.len())?.copy_from_slice(packet);
        let answer = || Ok(matcher.answer(view.catalog(), &self.shared.policy, buffer, packet.len(), client, stream));
        let response = catch_panic(answer).ok()??; // After a panic, fall back to Python.
        Some(buffer[..response.length].into())
    }

    fn publish(&self, py: Python<'_>, change: impl FnOnce(&mut Catalog)) -> PyResult<()> {
        catch_panic(|| {
            let mut next = (*self.shared.catalog()).clone();
            change(&mut next);
            py.detach(move || self.shared.publish(next));
            Ok(())
        })
    }
}

/// The response rate limiter shared by Python and the worker threads.
#[pyclass(frozen)]
pub struct Limiter {
    inner: Arc<rrl::Limiter>,
}

#[pymethods]
impl Limiter {
    #[new]
    fn new(
        per_second: u64,
        slip: u32,
        stride: u64,
        ipv4_bytes: usize,
        ipv6_bytes: usize,
        exempt: Vec<(Vec<u8>, u32)>,
    ) -> PyResult<Self> {
        catch_panic(|| {
            let exempt = networks(exempt);
            let seed = RandomState::new().build_hasher().finish();
            let inner = rrl::Limiter::new(per_second, slip, stride.max(1), (ipv4_bytes, ipv6_bytes), exempt, seed);
            Ok(Limiter { inner: Arc::new(inner) })
        })
    }

    /// Starts the next one-second window.
    fn tick(&self) -> PyResult<()> {
        catch_panic(|| {
            self.inner.tick();
            Ok(())
        })
    }

    /// Counts a sampled response.
    fn count(&self, address: IpAddr, reply: &[u8]) -> PyResult<()> {
        catch_panic(|| {
            self.inner.count(address, reply);
            Ok(())
        })
    }

    /// Returns whether the client's network has exceeded the limit for this kind of response.
    fn is_limited(&self, address: IpAddr, reply: &[u8]) -> PyResult<bool> {
        catch_panic(|| Ok(self.inner.is_limited(address, reply)))
    }

    /// Counts a rate-limited response. Returns true to send a slip response, or false to drop it.
    fn should_slip(&self) -> PyResult<bool> {
        catch_panic(|| Ok(matches!(self.inner.next_action(), RrlAction::Slip)))
    }

    /// Returns 1 if any network is currently limited, otherwise 0.
    fn __len__(&self) -> PyResult<usize> {
        catch_panic(|| Ok(usize::from(!self.inner.is_idle())))
    }

    /// The total number of dropped responses.
    #[getter]
    fn dropped(&self) -> PyResult<u64> {
        catch_panic(|| Ok(self.inner.dropped.load(Ordering::Relaxed)))
    }

    /// The total number of slip responses.
    #[getter]
    fn slipped(&self) -> PyResult<u64> {
        catch_panic(|| Ok(self.inner.slipped.load(Ordering::Relaxed)))
    }
}

/// A query that Python must answer or, if it has an `observer`, an exchange to report to the one with that index.
#[pyclass(frozen, get_all)]
pub struct UdpEvent {
    observer: Option<usize>,
    packet: Vec<u8>,
    /// An IPv6 address and an item of ancillary data, as Python's `socket` module represents them.
    peer: (String, u16, u32, u32),
    pktinfo: Option<(i32, i32, Vec<u8>)>,
    reply: Vec<u8>,
    time_ns: u64,
}

/// The counters of a UDP worker.
#[pyclass(frozen, get_all)]
pub struct WorkerCounts {
    by_rcode: Vec<u64>,
    duration_buckets: Vec<u64>,
    busy_ns: u64,
    dropped: u64,
    errors: u64,
    proxy_errors: u64,
    /// Queries that were dropped because Python's queue was full.
    shed: u64,
    /// For each observer, the exchanges that were dropped because its queue was full.
    unobserved: Vec<u64>,
}

/// A handle to a UDP worker thread.
#[pyclass(frozen)]
pub struct Worker {
    state: Arc<worker::WorkerShared>,
    inner: Mutex<worker::Worker>,
}

#[pymethods]
impl Worker {
    /// Returns a descriptor that is readable while events are queued for Python.
    fn fileno(&self) -> PyResult<i32> {
        catch_panic(|| Ok(self.state.queues.ready.fd()))
    }

    /// Removes up to `limit` events from each queue. An event without an observer is a query to answer.
    fn take_events(&self, limit: usize) -> PyResult<Vec<UdpEvent>> {
        catch_panic(|| {
            let convert = |(queue, event): (usize, Event)| {
                let (flow, scope) = match event.peer {
                    SocketAddr::V4(_) => (0, 0),
                    SocketAddr::V6(peer) => (peer.flowinfo(), peer.scope_id()),
                };
                let peer = (event.peer.ip().to_string(), event.peer.port(), flow, scope);
                let Event { packet, pktinfo, reply, time_ns, .. } = event;
                UdpEvent { observer: queue.checked_sub(MISS_QUEUES), packet, peer, pktinfo, reply, time_ns }
            };
            Ok(self.state.queues.take(limit).into_iter().map(convert).collect())
        })
    }

    /// Returns and resets the counters.
    fn take_counts(&self) -> PyResult<WorkerCounts> {
        catch_panic(|| {
            let counts = &self.state.counts;
            let (shed, unobserved) = self.state.queues.take_dropped();
            Ok(WorkerCounts {
                by_rcode: counts.by_rcode.iter().map(take).collect(),
                duration_buckets: counts.durations.iter().map(take).collect(),
                busy_ns: take(&counts.busy_ns),
                dropped: take(&counts.dropped),
                errors: take(&counts.errors),
                proxy_errors: take(&counts.proxy_errors),
                shed,
                unobserved,
            })
        })
    }

    /// Drains the socket and joins the thread.
    fn stop(&self, py: Python<'_>) -> PyResult<()> {
        catch_panic(|| {
            py.detach(|| lock(&self.inner).stop());
            Ok(())
        })
    }
}

fn networks(prefixes: Vec<(Vec<u8>, u32)>) -> Box<[Network]> {
    prefixes.into_iter().map(|(address, prefix_bits)| Network { address: address.into(), prefix_bits }).collect()
}

fn take(count: &AtomicU64) -> u64 {
    count.swap(0, Ordering::Relaxed)
}

fn new_counters(threads: usize, slots: usize) -> ThreadCounters {
    (0..threads).map(|_| QueryCounters::new(slots)).collect()
}

fn sum(counters: &ThreadCounters) -> Vec<u64> {
    let mut sums = Vec::new();
    for counts in counters.iter().map(QueryCounters::take) {
        sums.resize(counts.len(), 0);
        sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
    }
    sums
}
