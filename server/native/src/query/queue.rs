//! Bounded queues from a worker to Python: one for each kind of slow-path query and one for each query observer.
//!
//! Python needs far longer for an event than the worker needs for a query, and they may share a core. Each queue
//! therefore has a time budget: the worker's idle time plus a small share of its busy time.
#![forbid(unsafe_code)]

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use crate::name::leading_name;
use crate::query::matcher::{NOTIFY, UPDATE};
use crate::sys::event::EventFd;
use crate::table::rcu::lock;

/// Number of queues for slow-path queries. The observers' queues follow them.
pub const MISS_QUEUES: usize = 6;
const MAX_EVENTS: usize = 1024;
const MAX_BYTES: usize = 4 << 20;
/// The approximate time that Python takes for one event.
const EVENT_COST: Duration = Duration::from_micros(60);
const MAX_BUDGET: Duration = EVENT_COST.saturating_mul(MAX_EVENTS as u32);
const BUSY_TIME_DIVISOR: u32 = 50;
/// While the worker is mostly idle, only the speed of Python should limit events.
const SPARE_TIME_FACTOR: u32 = 9;

/// Returns the queue for a slow-path packet, so that a flood of one kind does not displace the others.
pub fn miss_queue(packet: &[u8]) -> usize {
    let after_qtype = || packet.get(12 + leading_name(packet.get(12..)?)?.len() + 2..);
    match after_qtype().map(|rest| (packet[2] >> 3, packet[11], rest)) {
        Some((NOTIFY, ..)) => 0,
        Some((UPDATE, ..)) => 1,
        Some((0, 0, [0, 1]) | (0, 1, [0, 1, 0, 0, 41, ..])) => 2, // Class IN, with at most an OPT record
        Some((0, 1 | 2, [0, 1, ..])) => 3,                        // TSIG
        Some((0, _, [0, 3, ..])) => 4,                            // Class CHAOS
        _ => 5,
    }
}

/// A query to answer, or an exchange to log.
pub struct Event {
    pub packet: Vec<u8>,
    pub peer: SocketAddr,
    pub pktinfo: Option<(i32, i32, Vec<u8>)>,
    /// Empty if no response was sent.
    pub reply: Vec<u8>,
    pub time_ns: u64,
}

#[derive(Default)]
struct Queue {
    events: VecDeque<Event>,
    bytes: usize,
    /// The part of `MAX_BUDGET` that is used up.
    spent: Duration,
    dropped: u64,
}

pub struct Queues {
    /// Readable while any event is queued.
    pub ready: EventFd,
    queues: Mutex<Vec<Queue>>,
}

impl Queues {
    pub fn new(observers: usize) -> io::Result<Self> {
        let queues = (0..MISS_QUEUES + observers).map(|_| Queue::default()).collect();
        Ok(Queues { ready: EventFd::new()?, queues: Mutex::new(queues) })
    }

    /// Refills the budgets.
    pub fn credit(&self, idle: Duration, busy: Duration) {
        let earned = idle + busy / BUSY_TIME_DIVISOR + idle.saturating_sub(busy) * SPARE_TIME_FACTOR;
        lock(&self.queues).iter_mut().for_each(|queue| queue.spent = queue.spent.saturating_sub(earned));
    }

    /// Adds an event, or counts it as dropped.
    pub fn push(&self, index: usize, event: impl FnOnce() -> Event) {
        let mut queues = lock(&self.queues);
        let queue = &mut queues[index];
        if queue.events.len() >= MAX_EVENTS || queue.bytes >= MAX_BYTES || queue.spent >= MAX_BUDGET {
            queue.dropped += 1;
            return;
        }
        let event = event();
        queue.spent += EVENT_COST;
        queue.bytes += event.packet.len() + event.reply.len();
        queue.events.push_back(event);
        if queue.events.len() == 1 {
            drop(queues);
            self.ready.notify();
        }
    }

    /// Removes up to `limit` events from each queue and returns them with their queue's index.
    pub fn take(&self, limit: usize) -> Vec<(usize, Event)> {
        let (mut queues, mut taken) = (lock(&self.queues), Vec::new());
        for (index, queue) in queues.iter_mut().enumerate() {
            for event in queue.events.drain(..limit.min(queue.events.len())) {
                queue.bytes -= event.packet.len() + event.reply.len();
                taken.push((index, event));
            }
        }
        if queues.iter().all(|queue| queue.events.is_empty()) {
            self.ready.clear();
        }
        taken
    }

    /// Returns and resets the number of dropped slow-path queries, and the number of drops for each observer.
    pub fn take_dropped(&self) -> (u64, Vec<u64>) {
        let mut queues = lock(&self.queues);
        let mut dropped = queues.iter_mut().map(|queue| std::mem::take(&mut queue.dropped));
        (dropped.by_ref().take(MISS_QUEUES).sum(), dropped.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_worker_passes_on_fewer_events_than_idle_worker() {
        let queues = Queues::new(0).unwrap();
        let peer = ([127, 0, 0, 1], 53).into();
        let flood = |idle, busy| {
            queues.credit(idle, busy);
            let event = || Event { packet: vec![], peer, pktinfo: None, reply: vec![], time_ns: 0 };
            (0..2000).for_each(|_| queues.push(0, event));
            queues.take(usize::MAX).len()
        };
        assert_eq!(flood(Duration::ZERO, Duration::ZERO), MAX_EVENTS);
        assert_eq!(flood(Duration::ZERO, EVENT_COST * 500), 10);
        assert_eq!(flood(EVENT_COST * 50, Duration::ZERO), 500);
        assert_eq!(queues.take_dropped().0, 6000 - 1534);
    }
}
