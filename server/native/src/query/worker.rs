//! UDP worker threads, one per socket. Workers never take the GIL; they queue slow-path queries for Python.
#![forbid(unsafe_code)]

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use crate::query::batch::{self, Batch, EventFd};
use crate::query::cookie::Client;
use crate::query::matcher::{Matcher, Response, CAPACITY};
use crate::query::rrl::{Limiter, RrlAction};
use crate::table::rcu::{lock, CatalogReader, SharedCatalog};
use crate::table::Catalog;

pub const DURATION_BUCKETS: usize = 24;

/// Queue limit for slow-path queries. Further queries are shed, since their answers would arrive too late.
const MAX_QUEUED_MISSES: usize = 1024;
/// After a batch this large, skip poll(2) because more datagrams are probably waiting.
const BUSY_BATCH_LEN: usize = 8;
/// Bounds how long an idle worker keeps an old catalog alive.
const POLL_TIMEOUT_MS: i32 = 1000;
/// Consecutive socket errors tolerated while draining at shutdown.
const MAX_DRAIN_ERRORS: usize = 1000;
const ERROR_BACKOFF: Duration = Duration::from_millis(1);

/// A query that missed the fast path.
pub struct Miss {
    pub packet: Box<[u8]>,
    pub peer: SocketAddr,
    pub pktinfo: Option<(i32, i32, Vec<u8>)>,
}

#[derive(Default)]
pub struct Counts {
    pub by_rcode: [AtomicU64; 16],
    pub durations: [AtomicU64; DURATION_BUCKETS + 1],
    pub busy_ns: AtomicU64,
    pub dropped: AtomicU64,
    pub errors: AtomicU64,
    pub shed: AtomicU64,
}

/// State shared between a worker thread and Python.
pub struct WorkerShared {
    pub counts: Counts,
    /// Readable while `misses` is not empty.
    pub ready: EventFd,
    wake: EventFd,
    is_stopping: AtomicBool,
    misses: Mutex<VecDeque<Miss>>,
}

impl WorkerShared {
    /// Dequeues up to `limit` queries.
    pub fn take(&self, limit: usize) -> Vec<Miss> {
        let mut misses = lock(&self.misses);
        let count = misses.len().min(limit);
        let batch = misses.drain(..count).collect();
        if misses.is_empty() {
            self.ready.clear();
        }
        batch
    }

    fn enqueue(&self, miss: Miss) {
        let mut misses = lock(&self.misses);
        if misses.len() >= MAX_QUEUED_MISSES {
            self.counts.shed.fetch_add(1, Ordering::Relaxed);
            return;
        }
        misses.push_back(miss);
        if misses.len() == 1 {
            self.ready.notify();
        }
    }
}

pub struct Worker {
    pub state: Arc<WorkerShared>,
    thread: Option<JoinHandle<()>>,
}

impl Worker {
    /// Starts a worker. The socket must stay open until `stop` returns. `worker_id` selects the counters.
    pub fn start(
        shared: Arc<SharedCatalog>,
        limiter: Option<Arc<Limiter>>,
        socket: RawFd,
        worker_id: usize,
        pktinfo: bool,
    ) -> io::Result<Self> {
        let state = Arc::new(WorkerShared {
            counts: Counts::default(),
            ready: EventFd::new()?,
            wake: EventFd::new()?,
            is_stopping: AtomicBool::new(false),
            misses: Mutex::new(VecDeque::with_capacity(MAX_QUEUED_MISSES)),
        });
        let thread_state = Arc::clone(&state);
        let thread = thread::Builder::new().name(format!("dns-udp-{worker_id}")).spawn(move || {
            WorkerLoop {
                state: &thread_state,
                view: CatalogReader::new(Arc::clone(&shared)),
                shared: &shared,
                matcher: Matcher::new(worker_id),
                sampler: Sampler {
                    limiter: limiter.as_deref(),
                    until_sample: 1,
                    random: worker_id as u64 + 1,
                    epoch: Instant::now(),
                },
            }
            .run(socket, &mut Batch::new(CAPACITY, pktinfo));
        })?;
        Ok(Worker { state, thread: Some(thread) })
    }

    /// Drains the socket and joins the thread.
    pub fn stop(&mut self) {
        self.state.is_stopping.store(true, Ordering::Release);
        self.state.wake.notify();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Drop for Worker {
    /// The thread must not outlive its socket.
    fn drop(&mut self) {
        self.stop();
    }
}

struct WorkerLoop<'a> {
    state: &'a WorkerShared,
    view: CatalogReader,
    shared: &'a SharedCatalog,
    matcher: Matcher,
    sampler: Sampler<'a>,
}

impl WorkerLoop<'_> {
    fn run(mut self, socket: RawFd, batch: &mut Batch) {
        let (mut received, mut errors) = (0, 0);
        loop {
            let is_stopping = self.state.is_stopping.load(Ordering::Acquire);
            if received < BUSY_BATCH_LEN && !is_stopping {
                batch::wait(socket, &self.state.wake, POLL_TIMEOUT_MS);
            }
            received = match batch.receive(socket) {
                Ok(received) => {
                    errors = 0;
                    received
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(_) => {
                    self.state.counts.errors.fetch_add(1, Ordering::Relaxed);
                    errors += 1; // For example, an ICMP error caused by an earlier response.
                    if is_stopping && errors < MAX_DRAIN_ERRORS {
                        continue;
                    }
                    thread::sleep(ERROR_BACKOFF);
                    0
                }
            };
            if received == 0 && is_stopping {
                return;
            }
            if received == 0 {
                self.view.catalog(); // Release the old catalog even when idle.
            } else {
                // A panic loses one batch, not the worker.
                let result = panic::catch_unwind(AssertUnwindSafe(|| self.answer(batch, received, socket)));
                if result.is_err() {
                    self.state.counts.errors.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
    }

    /// Answers a batch from a single catalog version.
    fn answer(&mut self, batch: &mut Batch, received: usize, socket: RawFd) {
        let started = Instant::now();
        let now_s = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_secs() as u32);
        let (counts, policy, catalog) = (&self.state.counts, &self.shared.policy, self.view.catalog());
        let mut by_rcode = [0u64; 16];
        for index in 0..received {
            let client = batch.peer(index).map(|peer| Client { address: peer.ip(), now_s });
            let (buffer, length) = batch.datagram(index);
            let response = self.matcher.answer(catalog, policy, buffer, length, client, false);
            let (Some(response), Some(client)) = (response, client) else {
                let packet = buffer[..length].into();
                if let Some(peer) = batch.peer(index) {
                    self.state.enqueue(Miss { packet, peer, pktinfo: batch.pktinfo(index) });
                }
                continue;
            };
            let rcode = buffer[3] & 0xF;
            let length = match self.sampler.check(buffer, &response, &self.matcher, catalog, client) {
                None => response.length,
                Some(RrlAction::Slip) => self.matcher.slip(buffer, &response, policy),
                Some(RrlAction::Drop) => {
                    counts.dropped.fetch_add(1, Ordering::Relaxed);
                    continue;
                }
            };
            batch.reply(index, length);
            by_rcode[rcode as usize] += 1;
        }
        for (counter, count) in counts.by_rcode.iter().zip(by_rcode).filter(|(_, count)| *count > 0) {
            counter.fetch_add(count, Ordering::Relaxed);
        }
        let elapsed_ns = started.elapsed().as_nanos() as u64;
        let answered = by_rcode.iter().sum();
        if let Some(mean_ns) = elapsed_ns.checked_div(answered) {
            let micros = mean_ns / 1000;
            let bucket = (u64::BITS - micros.leading_zeros()) as usize;
            counts.durations[bucket.min(DURATION_BUCKETS)].fetch_add(answered, Ordering::Relaxed);
            counts.busy_ns.fetch_add(elapsed_ns, Ordering::Relaxed);
            let failed = batch.send(socket);
            if failed > 0 {
                counts.errors.fetch_add(failed as u64, Ordering::Relaxed);
            }
        }
    }
}

/// A random sampler of responses for the rate limiter.
struct Sampler<'a> {
    limiter: Option<&'a Limiter>,
    until_sample: u64,
    random: u64,
    epoch: Instant,
}

impl Sampler<'_> {
    /// Counts the response if it is sampled. Returns the action to take if it is rate limited.
    fn check(
        &mut self,
        reply: &[u8],
        response: &Response,
        matcher: &Matcher,
        catalog: &Catalog,
        client: Client,
    ) -> Option<RrlAction> {
        let limiter = self.limiter?;
        self.until_sample -= 1;
        let is_sample = self.until_sample == 0;
        if is_sample {
            // Randomize the interval so that senders cannot avoid being sampled.
            self.random = self.random.wrapping_mul(0x5851_F42D_4C95_7F2D).wrapping_add(clock_entropy(self.epoch));
            self.until_sample = 1 + (self.random >> 33) % (2 * limiter.stride - 1);
            limiter.count(client.address, reply);
        } else if limiter.is_idle() {
            return None;
        }
        let is_limited =
            limiter.is_limited(client.address, reply) && !matcher.has_valid_cookie(response, catalog, client);
        is_limited.then(|| limiter.next_action())
    }
}

fn clock_entropy(epoch: Instant) -> u64 {
    epoch.elapsed().as_nanos() as u64 | 1
}
