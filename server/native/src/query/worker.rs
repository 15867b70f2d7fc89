//! UDP worker threads, one per socket. Workers never take the GIL; they queue slow-path queries for Python.
#![forbid(unsafe_code)]

use std::io;
use std::os::fd::{AsFd, BorrowedFd, RawFd};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use crate::query::cookie::Client;
use crate::query::matcher::{BADCOOKIE, CAPACITY, Matcher, Response, rcode};
use crate::query::proxy;
use crate::query::queue::{Event, MISS_QUEUES, Queues, miss_queue};
use crate::query::rrl::{Limiter, Network, RrlAction};
use crate::sys::event::{self, EventFd};
use crate::sys::udp::{BATCH_SIZE, Batch};
use crate::sys::{self, cache};
use crate::table::Catalog;
use crate::table::rcu::{CatalogReader, SharedCatalog};

pub const DURATION_BUCKETS: usize = 24;

/// After a batch this large, skip poll(2) because more datagrams are probably waiting.
const BUSY_BATCH_LEN: usize = 8;
/// Queries to answer while the records for a later one are loaded from memory.
const PREFETCH_DISTANCE: usize = 2;
/// Cache lines in a typical segment of an unsigned zone.
const PREFETCH_LINES: usize = 9;
/// Bounds how long an idle worker keeps an old catalog alive.
const POLL_TIMEOUT_S: i64 = 1;
/// Consecutive socket errors tolerated while draining at shutdown.
const MAX_DRAIN_ERRORS: usize = 1000;
const ERROR_BACKOFF: Duration = Duration::from_millis(1);

#[derive(Default)]
pub struct Counts {
    pub by_rcode: [AtomicU64; BADCOOKIE + 1],
    pub durations: [AtomicU64; DURATION_BUCKETS + 1],
    pub busy_ns: AtomicU64,
    pub dropped: AtomicU64,
    pub errors: AtomicU64,
    pub proxy_errors: AtomicU64,
}

/// State shared between a worker thread and Python.
pub struct WorkerShared {
    pub counts: Counts,
    pub queues: Queues,
    wake: EventFd,
    is_stopping: AtomicBool,
}

pub struct Worker {
    pub state: Arc<WorkerShared>,
    thread: Option<JoinHandle<()>>,
}

impl Worker {
    /// Starts a worker on a duplicate of the socket, which `stop` closes. `worker_id` selects the counters.
    ///
    /// `sample_intervals` has one entry for each query observer.
    pub fn start(
        shared: Arc<SharedCatalog>,
        limiter: Option<Arc<Limiter>>,
        socket: RawFd,
        worker_id: usize,
        pktinfo: bool,
        proxies: Box<[Network]>,
        sample_intervals: Vec<u64>,
    ) -> io::Result<Self> {
        let socket = sys::duplicate(socket)?;
        let state = Arc::new(WorkerShared {
            counts: Counts::default(),
            queues: Queues::new(sample_intervals.len())?,
            wake: EventFd::new()?,
            is_stopping: AtomicBool::new(false),
        });
        let thread_state = Arc::clone(&state);
        let thread = thread::Builder::new().name(format!("dns-udp-{worker_id}")).spawn(move || {
            WorkerLoop {
                state: &thread_state,
                view: CatalogReader::new(Arc::clone(&shared)),
                shared: &shared,
                matcher: Matcher::new(worker_id),
                proxies,
                taps: sample_intervals.into_iter().map(|interval| Tap { interval, to_skip: 0 }).collect(),
                query: Vec::new(),
                sampler: Sampler {
                    limiter: limiter.as_deref(),
                    until_sample: 1,
                    random: worker_id as u64 + 1,
                    epoch: Instant::now(),
                },
            }
            .run(socket.as_fd(), &mut Batch::new(CAPACITY + proxy::MAX_HEADER_LEN, pktinfo));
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
    /// A thread that was left running would keep the port bound.
    fn drop(&mut self) {
        self.stop();
    }
}

/// The sampling state of a query observer.
struct Tap {
    interval: u64,
    to_skip: u64,
}

struct WorkerLoop<'a> {
    state: &'a WorkerShared,
    view: CatalogReader,
    shared: &'a SharedCatalog,
    matcher: Matcher,
    proxies: Box<[Network]>,
    taps: Vec<Tap>,
    /// A copy of the current query if it is sampled, because the response overwrites it.
    query: Vec<u8>,
    sampler: Sampler<'a>,
}

impl WorkerLoop<'_> {
    fn run(mut self, socket: BorrowedFd<'_>, batch: &mut Batch) {
        let (mut received, mut errors) = (0, 0);
        let mut woke = Instant::now();
        loop {
            let finished = Instant::now();
            let busy = finished - std::mem::replace(&mut woke, finished);
            let is_stopping = self.state.is_stopping.load(Ordering::Acquire);
            if received < BUSY_BATCH_LEN && !is_stopping {
                event::wait(socket, &self.state.wake, POLL_TIMEOUT_S);
                woke = Instant::now();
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
            // A backlog after waiting means that the worker was waiting for the CPU, not for queries.
            let idle = if received < BATCH_SIZE { woke - finished } else { Duration::ZERO };
            self.state.queues.credit(idle, busy);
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
    fn answer(&mut self, batch: &mut Batch, received: usize, socket: BorrowedFd<'_>) {
        let started = Instant::now();
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let (now_s, time_ns) = (now.as_secs() as u32, now.as_nanos() as u64);
        let (counts, policy, catalog) = (&self.state.counts, &self.shared.policy, self.view.catalog());
        let segments = self.matcher.prefetch(catalog, batch, if received < BUSY_BATCH_LEN { 0 } else { received });
        let mut by_rcode = [0u64; BADCOOKIE + 1];
        for index in 0..received {
            if let Some(segment) = segments.get(index + PREFETCH_DISTANCE) {
                cache::prefetch(*segment, PREFETCH_LINES);
            }
            let Some(peer) = batch.peer(index) else { continue };
            let (datagram, end) = batch.datagram(index);
            let is_proxied = self.proxies.iter().any(|network| network.contains_ip(peer.ip()));
            let header = if is_proxied { proxy::parse_header(&datagram[..end], peer) } else { Some((0, peer)) };
            let Some((start, source)) = header else {
                counts.proxy_errors.fetch_add(1, Ordering::Relaxed);
                continue;
            };
            if self.taps.iter().any(|tap| tap.to_skip == 0) {
                datagram[start..end].clone_into(&mut self.query);
            }
            let (buffer, client) = (&mut datagram[start..], Client { address: source.ip(), now_s });
            let Some(response) = self.matcher.answer(catalog, policy, buffer, end - start, Some(client), false) else {
                self.state.queues.push(miss_queue(&datagram[start..end]), || {
                    let packet = batch.datagram(index).0[..end].into();
                    Event { packet, peer, pktinfo: batch.pktinfo(index), reply: Vec::new(), time_ns }
                });
                continue;
            };
            let length = match self.sampler.check(buffer, &response, &self.matcher, catalog, client) {
                None => response.length,
                Some(RrlAction::Slip) => self.matcher.slip(buffer, &response, policy),
                Some(RrlAction::Drop) => 0,
            };
            for (queue, tap) in (MISS_QUEUES..).zip(&mut self.taps) {
                if tap.to_skip == 0 {
                    tap.to_skip = tap.interval;
                    self.state.queues.push(queue, || {
                        let (packet, reply) = (self.query.clone(), buffer[..length].into());
                        Event { packet, peer: source, pktinfo: None, reply, time_ns }
                    });
                }
                tap.to_skip -= 1;
            }
            if length == 0 {
                counts.dropped.fetch_add(1, Ordering::Relaxed);
                continue;
            }
            by_rcode[rcode(buffer)] += 1;
            if is_proxied {
                datagram.copy_within(start..start + length, 0);
            }
            batch.reply(index, length);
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
