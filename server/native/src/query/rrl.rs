//! Lock-free response rate limiting (RRL) per client network and response kind.
//!
//! Concurrent updates to a bucket can lose a count. That error is much smaller than the sampling error.
#![forbid(unsafe_code)]

use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

const BUCKETS: usize = 1 << 16;
const MAX_PROBES: usize = 4;
const HASH_MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;
const COUNT_BITS: u32 = 24;
const SECOND_BITS: u32 = 12;
const MAX_COUNT: u64 = (1 << COUNT_BITS) - 1;

/// The action for a response that exceeds the limit.
pub enum RrlAction {
    Slip,
    Drop,
}

/// An IPv4 or IPv6 network.
pub struct Network {
    pub address: Box<[u8]>,
    pub prefix_bits: u32,
}

impl Network {
    pub fn contains_ip(&self, address: IpAddr) -> bool {
        match address {
            IpAddr::V4(address) => self.contains(&address.octets()),
            IpAddr::V6(address) => self.contains(&address.octets()),
        }
    }

    fn contains(&self, address: &[u8]) -> bool {
        let (full_bytes, rest) = ((self.prefix_bits / 8) as usize, self.prefix_bits % 8);
        self.address.len() == address.len()
            && self.address[..full_bytes] == address[..full_bytes]
            && (rest == 0 || (self.address[full_bytes] ^ address[full_bytes]) >> (8 - rest) == 0)
    }
}

pub struct Limiter {
    pub per_second: u64,
    pub slip: u32,
    /// Sampling interval: one in `stride` responses is counted, with weight `stride`.
    pub stride: u64,
    pub ipv4_bytes: usize,
    pub ipv6_bytes: usize,
    pub exempt: Box<[Network]>,
    seed: u64,
    buckets: Box<[AtomicU64]>,
    /// Number of the current one-second window, starting at 1.
    second: AtomicU32,
    last_limited_second: AtomicU32,
    limited: AtomicU32,
    pub dropped: AtomicU64,
    pub slipped: AtomicU64,
}

impl Limiter {
    pub fn new(
        per_second: u64,
        slip: u32,
        stride: u64,
        prefix_bytes: (usize, usize),
        exempt: Box<[Network]>,
        seed: u64,
    ) -> Self {
        Limiter {
            per_second,
            slip,
            stride,
            ipv4_bytes: prefix_bytes.0,
            ipv6_bytes: prefix_bytes.1,
            exempt,
            seed,
            buckets: (0..BUCKETS).map(|_| AtomicU64::new(0)).collect(),
            second: AtomicU32::new(1),
            last_limited_second: AtomicU32::new(0),
            limited: AtomicU32::new(0),
            dropped: AtomicU64::new(0),
            slipped: AtomicU64::new(0),
        }
    }

    /// Starts the next one-second window.
    pub fn tick(&self) {
        self.second.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether all networks are within the limit in this window, which is the common case.
    pub fn is_idle(&self) -> bool {
        self.last_limited_second.load(Ordering::Relaxed) != self.second.load(Ordering::Relaxed)
    }

    /// Counts a sampled response.
    pub fn count(&self, address: IpAddr, reply: &[u8]) {
        let second = self.second.load(Ordering::Relaxed);
        let Some(key) = self.key(address, reply) else { return };
        if let Some((index, count)) = self.find_bucket(key, second) {
            let count = (count + self.stride).min(MAX_COUNT);
            self.buckets[index].store(tag(key, second) | count, Ordering::Relaxed);
            if count > self.per_second {
                self.last_limited_second.store(second, Ordering::Relaxed);
            }
        }
    }

    /// Returns whether the client's network has exceeded the limit for this kind of response.
    pub fn is_limited(&self, address: IpAddr, reply: &[u8]) -> bool {
        if self.is_idle() {
            return false;
        }
        let Some(key) = self.key(address, reply) else { return false };
        let tag = tag(key, self.second.load(Ordering::Relaxed));
        let mut bucket = self.probe(key).map(|index| self.buckets[index].load(Ordering::Relaxed));
        bucket.any(|bucket| bucket & !MAX_COUNT == tag && bucket & MAX_COUNT > self.per_second)
    }

    /// Chooses and counts the action for a rate-limited response.
    pub fn next_action(&self) -> RrlAction {
        let limited = self.limited.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
        if self.slip > 0 && limited.is_multiple_of(self.slip) {
            self.slipped.fetch_add(1, Ordering::Relaxed);
            return RrlAction::Slip;
        }
        self.dropped.fetch_add(1, Ordering::Relaxed);
        RrlAction::Drop
    }

    /// Returns the key's bucket index and count. A new key evicts the probed bucket with the lowest count.
    fn find_bucket(&self, key: u64, second: u32) -> Option<(usize, u64)> {
        let mut victim = None;
        for index in self.probe(key) {
            let bucket = self.buckets[index].load(Ordering::Relaxed);
            if bucket & !MAX_COUNT == tag(key, second) {
                return Some((index, bucket & MAX_COUNT));
            }
            let is_stale = bucket & !MAX_COUNT & tag(0, u32::MAX) != tag(0, second);
            let weight = if is_stale { 0 } else { bucket & MAX_COUNT };
            if victim.is_none_or(|(_, lowest)| weight < lowest) {
                victim = Some((index, weight));
            }
        }
        victim.map(|(index, _)| (index, 0))
    }

    fn probe(&self, key: u64) -> impl Iterator<Item = usize> {
        let first = key as usize;
        (0..MAX_PROBES).map(move |extra| (first + extra) & (BUCKETS - 1))
    }

    /// Hashes the network and response kind. Returns `None` for an exempt network.
    fn key(&self, address: IpAddr, reply: &[u8]) -> Option<u64> {
        match address {
            IpAddr::V4(address) => self.hash(&address.octets(), self.ipv4_bytes, reply),
            IpAddr::V6(address) => self.hash(&address.octets(), self.ipv6_bytes, reply),
        }
    }

    fn hash(&self, address: &[u8], bytes: usize, reply: &[u8]) -> Option<u64> {
        if self.exempt.iter().any(|network| network.contains(address)) {
            return None;
        }
        // The lowest byte is left to the address, so that another network cannot cancel out a difference in kind.
        let mut hash = self.seed ^ ((address.len() as u64) << 8) ^ (response_kind(reply) << 16);
        for byte in &address[..bytes] {
            let product = u128::from(hash ^ u64::from(*byte)) * u128::from(HASH_MULTIPLIER);
            hash = (product as u64) ^ ((product >> 64) as u64) ^ HASH_MULTIPLIER;
        }
        Some(hash)
    }
}

/// Returns the upper bits of a bucket, which identify its key and window.
fn tag(key: u64, second: u32) -> u64 {
    let second = u64::from(second) & ((1 << SECOND_BITS) - 1);
    (key >> (COUNT_BITS + SECOND_BITS) << (COUNT_BITS + SECOND_BITS)) | (second << COUNT_BITS)
}

/// The kinds of response that are limited separately.
enum ResponseKind {
    Answer,
    NoData,
    Referral,
    NxDomain,
    Error,
}

/// Returns the number of a response's `ResponseKind`.
fn response_kind(reply: &[u8]) -> u64 {
    const NOERROR: u8 = 0;
    const NXDOMAIN: u8 = 3;
    const AUTHORITATIVE: u8 = 0x04;
    let kind = match reply[3] & 0xF {
        NOERROR if reply[6] != 0 || reply[7] != 0 => ResponseKind::Answer,
        NOERROR if reply[2] & AUTHORITATIVE != 0 => ResponseKind::NoData,
        NOERROR => ResponseKind::Referral,
        NXDOMAIN => ResponseKind::NxDomain,
        _ => ResponseKind::Error,
    };
    kind as u64
}

#[cfg(test)]
mod tests {
    use super::{Limiter, Network, RrlAction};

    const ANSWER: [u8; 12] = [0, 0, 0x84, 0, 0, 1, 0, 1, 0, 0, 0, 0];
    const NXDOMAIN: [u8; 12] = [0, 0, 0x84, 3, 0, 1, 0, 0, 0, 1, 0, 0];

    fn limiter(slip: u32) -> Limiter {
        let loopback = Network { address: Box::new([127, 0, 0, 0]), prefix_bits: 8 };
        Limiter::new(100, slip, 1, (3, 7), Box::new([loopback]), 7)
    }

    #[test]
    fn limit_applies_per_network_kind_and_second() {
        let limiter = limiter(2);
        let peer = "192.0.2.1".parse().unwrap();
        for _ in 0..101 {
            assert!(!limiter.is_limited(peer, &ANSWER));
            limiter.count(peer, &ANSWER);
        }
        assert!(limiter.is_limited("192.0.2.200".parse().unwrap(), &ANSWER));
        assert!((0..=255).all(|first| !limiter.is_limited([first, 0, 2, 1].into(), &NXDOMAIN)));
        assert!(!limiter.is_limited("192.0.3.1".parse().unwrap(), &ANSWER));
        assert!(matches!(limiter.next_action(), RrlAction::Drop));
        assert!(matches!(limiter.next_action(), RrlAction::Slip));
        limiter.tick();
        assert!(limiter.is_idle());
        assert!(!limiter.is_limited(peer, &ANSWER));
    }

    #[test]
    fn exempt_network_is_never_limited() {
        let limiter = limiter(0);
        let peer = "127.0.0.1".parse().unwrap();
        for _ in 0..1000 {
            limiter.count(peer, &ANSWER);
        }
        assert!(!limiter.is_limited(peer, &ANSWER));
    }
}
