//! A UDP load generator for a DNS server on 127.0.0.1.
//!
//! - `dns-load-generator PORT QUERIES SECONDS OUTSTANDING` measures maximum throughput.
//! - `dns-load-generator PORT QUERIES SECONDS rate:N` measures latency at N queries per second.
//! - `dns-load-generator echo PORT` runs an echo server, as a baseline for the machine.
//!
//! QUERIES is a file of DNS messages, each with a two-byte length prefix. Results are printed as one JSON line.

#[path = "../../../server/native/src/query/batch.rs"]
mod batch;

use std::collections::HashMap;
use std::net::UdpSocket;
use std::os::fd::AsRawFd;
use std::time::{Duration, Instant};

use batch::{Batch, EventFd, BATCH_SIZE};

const CAPACITY: usize = 4096;
const SOCKETS: usize = 16;
const WARM_UP: Duration = Duration::from_millis(300);
const TIMEOUT: Duration = Duration::from_millis(200);
const BUFFER_BYTES: i32 = 4 << 20;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match args[..] {
        ["echo", port] => echo(parse_port(port)),
        [port, queries, seconds, mode] => {
            let load = Load::new(
                parse_port(port),
                queries,
                Duration::from_secs_f64(seconds.parse().expect("SECONDS must be a number")),
            );
            match mode.strip_prefix("rate:") {
                Some(rate) => load.measure_latency(rate.parse().expect("N must be a number")),
                None => load.measure_throughput(mode.parse().expect("OUTSTANDING must be a number")),
            }
        }
        _ => {
            eprintln!(
                "usage: dns-load-generator PORT QUERIES SECONDS OUTSTANDING|rate:N, or dns-load-generator echo PORT"
            );
            std::process::exit(2);
        }
    }
}

fn parse_port(text: &str) -> u16 {
    text.parse().expect("PORT must be a number up to 65535")
}

/// Sends every packet back with QR set.
fn echo(port: u16) {
    let socket = UdpSocket::bind(("127.0.0.1", port)).expect("cannot bind PORT");
    batch::set_receive_buffer(socket.as_raw_fd(), BUFFER_BYTES);
    let signal = EventFd::new().expect("cannot create an eventfd");
    let mut batch = Batch::new(CAPACITY, false);
    let mut received = 0;
    loop {
        if received < 8 {
            batch::wait(socket.as_raw_fd(), &signal, 1000);
        }
        received = batch.receive(socket.as_raw_fd()).unwrap_or(0);
        for index in 0..received {
            let (buffer, length) = batch.datagram(index);
            buffer[2] |= 0x80;
            batch.reply(index, length);
        }
        batch.send(socket.as_raw_fd());
    }
}

struct Load {
    sockets: Vec<UdpSocket>,
    queries: Vec<Vec<u8>>,
    duration: Duration,
}

impl Load {
    fn new(port: u16, path: &str, duration: Duration) -> Self {
        let file = std::fs::read(path).expect("cannot read the QUERIES file");
        let mut queries = Vec::new();
        let mut rest = &file[..];
        while let [high, low, tail @ ..] = rest {
            let (query, tail) = tail.split_at(u16::from_be_bytes([*high, *low]) as usize);
            queries.push(query.to_vec());
            rest = tail;
        }
        let connect = |_| {
            let socket = UdpSocket::bind("127.0.0.1:0").expect("cannot bind a client socket");
            socket.connect(("127.0.0.1", port)).expect("cannot connect to 127.0.0.1");
            socket.set_nonblocking(true).expect("cannot make the socket non-blocking");
            batch::set_receive_buffer(socket.as_raw_fd(), BUFFER_BYTES);
            socket
        };
        Load { sockets: (0..SOCKETS).map(connect).collect(), queries, duration }
    }

    /// Keeps `outstanding` queries in flight and counts responses.
    fn measure_throughput(&self, outstanding: usize) {
        let per_socket = (outstanding / SOCKETS).max(1);
        let mut in_flight = [0; SOCKETS];
        let mut last = [Instant::now(); SOCKETS];
        let mut sending = Batch::new(CAPACITY, false);
        let mut receiving = Batch::new(CAPACITY, false);
        let mut next = 0;
        let (mut warm_up_replies, mut received, mut lost, mut sent) = (0u64, 0u64, 0u64, 0u64);
        let mut by_rcode: HashMap<u8, u64> = HashMap::new();
        let begin = Instant::now();
        let mut measured_since = begin;
        let mut is_warm = false;
        loop {
            let now = Instant::now();
            if !is_warm && now - begin > WARM_UP {
                (is_warm, warm_up_replies, received, lost, sent, measured_since) = (true, received, 0, 0, 0, now);
                by_rcode.clear();
            }
            if now - begin > self.duration + WARM_UP {
                break;
            }
            for (index, socket) in self.sockets.iter().enumerate() {
                let fd = socket.as_raw_fd();
                let count = receiving.receive(fd).unwrap_or(0);
                for reply in 0..count {
                    let (buffer, length) = receiving.datagram(reply);
                    if length > 3 && buffer[2] & 0x80 != 0 {
                        received += 1;
                        *by_rcode.entry(buffer[3] & 0xF).or_default() += 1;
                    }
                }
                in_flight[index] -= count.min(in_flight[index]);
                if count > 0 {
                    last[index] = now;
                } else if in_flight[index] > 0 && now - last[index] > TIMEOUT {
                    lost += in_flight[index] as u64;
                    in_flight[index] = 0;
                }
                let to_send = (per_socket - in_flight[index]).min(BATCH_SIZE);
                if to_send == 0 || (to_send < per_socket / 4 && count > 0) {
                    continue;
                }
                if in_flight[index] == 0 {
                    last[index] = now;
                }
                sending.begin();
                for slot in 0..to_send {
                    let query = &self.queries[next % self.queries.len()];
                    sending.put(slot, query, next as u16);
                    next += 1;
                }
                sending.send(fd);
                in_flight[index] += to_send;
                sent += to_send as u64;
            }
        }
        let seconds = measured_since.elapsed().as_secs_f64();
        let rcodes: Vec<String> = by_rcode.iter().map(|(rcode, count)| format!("\"{rcode}\": {count}")).collect();
        println!(
            "{{\"qps\": {:.0}, \"replies\": {}, \"lost\": {lost}, \"sent\": {sent}, \"rcodes\": {{{}}}}}",
            received as f64 / seconds,
            warm_up_replies + received,
            rcodes.join(", ")
        );
    }

    /// Sends queries at a constant rate and records their latencies.
    fn measure_latency(&self, rate: f64) {
        let socket = &self.sockets[0];
        let interval = Duration::from_secs_f64(1.0 / rate);
        let mut sent_at = vec![Instant::now(); 1 << 16];
        let mut latencies_ns: Vec<u64> = Vec::with_capacity((rate * self.duration.as_secs_f64()) as usize + BATCH_SIZE);
        let mut buffer = [0; CAPACITY];
        let begin = Instant::now();
        let mut due = begin;
        let mut next = 0usize;
        loop {
            let now = Instant::now();
            if now - begin > self.duration + WARM_UP {
                break;
            }
            while let Ok(length) = socket.recv(&mut buffer) {
                let latency = sent_at[u16::from_be_bytes([buffer[0], buffer[1]]) as usize].elapsed();
                if length > 3 && now - begin > WARM_UP {
                    latencies_ns.push(latency.as_nanos() as u64);
                }
            }
            if now >= due {
                let mut query = self.queries[next % self.queries.len()].clone();
                query[..2].copy_from_slice(&(next as u16).to_be_bytes());
                sent_at[next & 0xFFFF] = Instant::now();
                let _ = socket.send(&query);
                next += 1;
                due += interval;
                if now - due.min(now) > interval * 8 {
                    due = now; // The generator stalled; do not catch up with a burst.
                }
            }
        }
        latencies_ns.sort_unstable();
        let quantile = |fraction: f64| {
            latencies_ns
                .get(((latencies_ns.len() as f64 * fraction) as usize).min(latencies_ns.len().max(1) - 1))
                .copied()
                .unwrap_or(0)
        };
        println!(
            "{{\"received\": {}, \"sent\": {next}, \"mean_us\": {:.1}, \"p50_us\": {:.1}, \"p99_us\": {:.1}}}",
            latencies_ns.len(),
            latencies_ns.iter().sum::<u64>() as f64 / latencies_ns.len().max(1) as f64 / 1e3,
            quantile(0.5) as f64 / 1e3,
            quantile(0.99) as f64 / 1e3
        );
    }
}
