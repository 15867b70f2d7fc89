//! A load generator for a DNS server on 127.0.0.1.
//!
//! - `dns-load-generator PORT QUERIES SECONDS OUTSTANDING` measures maximum throughput.
//! - `dns-load-generator PORT QUERIES SECONDS rate:N` measures latency at N queries per second.
//! - `dns-load-generator PORT QUERIES SECONDS tcp` pipelines queries on persistent TCP connections.
//! - `dns-load-generator PORT QUERIES SECONDS connect` opens a TCP connection for each query.
//! - `dns-load-generator echo PORT` runs an echo server, as a baseline for the machine.
//!
//! QUERIES is a file of DNS messages, each with a two-byte length prefix. A message ID holds the expected RCODE,
//! plus 16 if an answer is expected. With `QUERIES,FLOOD`, half of the UDP sockets send FLOOD, and their responses are
//! not counted. Results are printed as one JSON line.

#[path = "../../../server/native/src/sys/udp/mod.rs"]
#[allow(dead_code)] // Only the name server reads the addresses of a datagram.
mod udp;

use std::io::{self, BufReader, IoSlice, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::net::{self, AddressFamily, MMsgHdr, SendAncillaryBuffer, SendFlags, SocketType, sockopt};
use udp::{BATCH_SIZE, Batch};

const CAPACITY: usize = 4096;
const SOCKETS: usize = 16;
const WARM_UP: Duration = Duration::from_millis(100);
const PIPELINE_DEPTH: usize = 12;
const TIMEOUT: Duration = Duration::from_millis(200);
const BUFFER_BYTES: usize = 4 << 20;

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
                None if mode == "tcp" || mode == "connect" => load.measure_tcp(mode == "tcp"),
                None => load.measure_throughput(mode.parse().expect("OUTSTANDING must be a number")),
            }
        }
        _ => {
            eprintln!("usage: dns-load-generator PORT QUERIES SECONDS OUTSTANDING|rate:N|tcp|connect, or echo PORT");
            std::process::exit(2);
        }
    }
}

fn parse_port(text: &str) -> u16 {
    text.parse().expect("PORT must be a number up to 65535")
}

/// Sends every packet back with the header of the expected response.
fn echo(port: u16) {
    let socket = UdpSocket::bind(("127.0.0.1", port)).expect("cannot bind PORT");
    sockopt::set_socket_recv_buffer_size(&socket, BUFFER_BYTES).expect("cannot set the receive buffer");
    let mut batch = Batch::new(CAPACITY, false);
    let mut received = 0;
    loop {
        if received < 8 {
            _ = poll(&mut [PollFd::new(&socket, PollFlags::IN)], None);
        }
        received = batch.receive(socket.as_fd()).unwrap_or(0);
        for index in 0..received {
            let (buffer, length) = batch.datagram(index);
            (buffer[2], buffer[3], buffer[7]) = (0x80, buffer[1] & 0xF, buffer[1] >> 4);
            batch.reply(index, length);
        }
        batch.send(socket.as_fd());
    }
}

/// Sends queries on a connected socket with one system call. A query that is not sent is later counted as lost.
fn send_queries<'a>(socket: &UdpSocket, queries: impl Iterator<Item = &'a [u8]>) {
    let mut parts: Vec<_> = queries.map(|query| ([IoSlice::new(query)], SendAncillaryBuffer::default())).collect();
    let mut headers: Vec<_> = parts.iter_mut().map(|(data, control)| MMsgHdr::new(data, control)).collect();
    _ = net::sendmmsg(socket, &mut headers, SendFlags::DONTWAIT);
}

/// Returns whether a response is complete and has the outcome that its ID asks for.
fn is_expected(reply: &[u8]) -> bool {
    reply.len() >= 12 && reply[2] & 0x82 == 0x80 && reply[1] == reply[3] & 0xF | u8::from(reply[7] > 0) << 4
}

fn read_queries(path: &str) -> Vec<Vec<u8>> {
    let file = std::fs::read(path).expect("cannot read the QUERIES file");
    let mut queries = Vec::new();
    let mut rest = &file[..];
    while let [high, low, tail @ ..] = rest {
        let (query, tail) = tail.split_at(u16::from_be_bytes([*high, *low]) as usize);
        queries.push(query.to_vec());
        rest = tail;
    }
    queries
}

struct Load {
    sockets: Vec<UdpSocket>,
    queries: Vec<Vec<u8>>,
    flood: Option<Vec<Vec<u8>>>,
    duration: Duration,
}

impl Load {
    fn new(port: u16, path: &str, duration: Duration) -> Self {
        let mut files = path.split(',').map(read_queries);
        let (queries, flood) = (files.next().unwrap_or_default(), files.next());
        let connect = |_| {
            let socket = UdpSocket::bind("127.0.0.1:0").expect("cannot bind a client socket");
            socket.connect(("127.0.0.1", port)).expect("cannot connect to 127.0.0.1");
            socket.set_nonblocking(true).expect("cannot make the socket non-blocking");
            sockopt::set_socket_recv_buffer_size(&socket, BUFFER_BYTES).expect("cannot set the receive buffer");
            socket
        };
        Load { sockets: (0..SOCKETS).map(connect).collect(), queries, flood, duration }
    }

    /// Keeps `outstanding` queries in flight and counts responses.
    fn measure_throughput(&self, outstanding: usize) {
        let per_socket = (outstanding / SOCKETS).max(1);
        let mut in_flight = [0; SOCKETS];
        let mut last = [Instant::now(); SOCKETS];
        let mut receiving = Batch::new(CAPACITY, false);
        let mut next = 0;
        let (mut warm_up_replies, mut received, mut lost, mut sent) = (0u64, 0u64, 0u64, 0u64);
        let mut wrong = 0;
        let begin = Instant::now();
        let mut measured_since = begin;
        let mut is_warm = false;
        loop {
            let now = Instant::now();
            if !is_warm && now - begin > WARM_UP {
                (is_warm, warm_up_replies, received, lost, sent, measured_since) = (true, received, 0, 0, 0, now);
            }
            if now - begin > self.duration + WARM_UP {
                break;
            }
            for (index, socket) in self.sockets.iter().enumerate() {
                let flood = self.flood.as_ref().filter(|_| index % 2 == 1);
                let queries = flood.unwrap_or(&self.queries);
                let count = receiving.receive(socket.as_fd()).unwrap_or(0);
                for reply in 0..count {
                    let (buffer, length) = receiving.datagram(reply);
                    received += u64::from(flood.is_none());
                    wrong += u64::from(!is_expected(&buffer[..length]));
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
                send_queries(socket, (next..next + to_send).map(|number| &queries[number % queries.len()][..]));
                next += to_send;
                in_flight[index] += to_send;
                sent += to_send as u64;
            }
        }
        let seconds = measured_since.elapsed().as_secs_f64();
        println!(
            "{{\"qps\": {:.0}, \"replies\": {}, \"lost\": {lost}, \"sent\": {sent}, \"wrong\": {wrong}}}",
            received as f64 / seconds,
            warm_up_replies + received,
        );
    }

    fn measure_tcp(&self, is_persistent: bool) {
        let begin = Instant::now();
        let results = std::thread::scope(|scope| {
            let clients: [_; SOCKETS] =
                std::array::from_fn(|client| scope.spawn(move || self.run_tcp_client(client, is_persistent, begin)));
            clients.map(|client| client.join().expect("a client panicked").expect("a TCP query failed"))
        });
        let (received, wrong) = results.iter().fold((0, 0), |sum, each| (sum.0 + each.0, sum.1 + each.1));
        let qps = f64::from(received) / self.duration.as_secs_f64();
        println!("{{\"qps\": {qps:.0}, \"replies\": {received}, \"wrong\": {wrong}}}");
    }

    /// Returns the number of responses, and the number of wrong ones.
    fn run_tcp_client(&self, client: usize, is_persistent: bool, begin: Instant) -> io::Result<(u32, u32)> {
        let server = self.sockets[0].peer_addr()?;
        let mut queries = self.queries.iter().cycle().skip(client * self.queries.len() / SOCKETS);
        let (mut received, mut wrong, mut reply) = (0, 0, [0; CAPACITY]);
        while begin.elapsed() < self.duration {
            // Vary the source address, because connections in TIME-WAIT would use up the ports of a single one.
            let source = Ipv4Addr::new(127, 1 + client as u8, std::process::id() as u8, received as u8);
            let socket = TcpStream::from(net::socket(AddressFamily::INET, SocketType::STREAM, None)?);
            net::bind(&socket, &SocketAddr::from((source, 0)))?;
            socket.set_read_timeout(Some(Duration::from_secs(10)))?;
            socket.set_nodelay(true)?;
            net::connect(&socket, &server)?;
            let mut stream = BufReader::new(socket);
            let mut to_send = if is_persistent { PIPELINE_DEPTH } else { 1 };
            while to_send > 0 && begin.elapsed() < self.duration {
                if stream.buffer().is_empty() {
                    let frame = |query: &Vec<u8>| [&(query.len() as u16).to_be_bytes()[..], query].concat();
                    let frames: Vec<_> = queries.by_ref().take(std::mem::take(&mut to_send)).map(frame).collect();
                    stream.get_mut().write_all(&frames.concat())?;
                }
                stream.read_exact(&mut reply[..2])?;
                let length = usize::from(u16::from_be_bytes([reply[0], reply[1]]));
                stream.read_exact(&mut reply[..length])?;
                received += 1;
                wrong += u32::from(!is_expected(&reply[..length]));
                to_send += usize::from(is_persistent);
            }
        }
        Ok((received, wrong))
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
