//! The query fast path: parse a query, look up its records and write the response in place.
//!
//! Does not lock. Responses must be byte-identical to those of `server/answer/responder.py`, which also handles
//! everything except ordinary class IN queries.
#![forbid(unsafe_code)]

use std::sync::Arc;

use crate::name::{MAX_NAME_LEN, is_within, leading_name};
use crate::query::cookie::{COOKIE_LEN, Client, Cookies};
use crate::query::lookup::{Lookup, TRUNCATED};
use crate::query::writer::Writer;
use crate::record::{A, AAAA, OPT, SOA};
use crate::sys::cache::prefetch;
use crate::sys::udp::Batch;
use crate::table::weights::Random;
use crate::table::{Catalog, QueryCounters, ServedZone, ThreadCounters};

const HEADER_LEN: usize = 12;
const OPT_LEN: usize = 11;
const OPTION_HEADER_LEN: usize = 4;
const UDP_DEFAULT_LIMIT: usize = 512;
const TCP_LIMIT: usize = 65535;
const RESPONSE: u16 = 0x8000;
const QUERY: u8 = 0;
pub const NOTIFY: u8 = 4;
pub const UPDATE: u8 = 5;

/// EDNS option codes that affect the response. Only COOKIE is answered natively.
const NSID: u16 = 3;
const COOKIE: u16 = 10;
const KEEPALIVE: u16 = 11;
const PADDING: u16 = 12;

/// The extended RCODE BADCOOKIE (RFC 7873 section 8), and its header and OPT parts.
pub const BADCOOKIE: usize = 23;
const BADCOOKIE_FLAGS: u16 = 7;
const BADCOOKIE_UPPER: u8 = 1;

/// Buffer size that fits any DNS message.
pub const CAPACITY: usize = 65536;

/// The response to a query that no zone answers.
pub struct ErrorResponse {
    pub flags: u16,
    /// The encoded Extended DNS Error option.
    pub option: Box<[u8]>,
}

/// Server-wide response settings and counters.
pub struct Policy {
    /// Maximum UDP response size in bytes.
    pub payload: usize,
    /// QTYPEs that Python answers.
    pub meta_types: Box<[u16]>,
    pub minimal_responses: bool,
    pub rotate_addresses: bool,
    pub follow_cnames: bool,
    pub qtypes: QtypeIndex,
    pub not_authoritative: ErrorResponse,
    pub not_ready: ErrorResponse,
    pub not_implemented: ErrorResponse,
    /// Counters for queries outside all zones.
    pub out_of_zone: ThreadCounters,
}

/// A mapping from QTYPE to counter index. Unlisted types share index 0.
pub struct QtypeIndex {
    indexes: Vec<u8>,
    count: usize,
}

impl QtypeIndex {
    /// Numbers the types from 1.
    pub fn new(types: &[u16]) -> Self {
        let mut indexes = vec![0; types.iter().max().map_or(0, |qtype| usize::from(*qtype) + 1)];
        (1..).zip(types).for_each(|(index, qtype)| indexes[usize::from(*qtype)] = index);
        QtypeIndex { indexes, count: types.len() + 1 }
    }

    pub fn count(&self) -> usize {
        self.count
    }

    fn add(&self, counters: &QueryCounters, qtype: u16) {
        counters.add(self.indexes.get(usize::from(qtype)).map_or(0, |index| usize::from(*index)));
    }
}

/// A written response, with the query details needed to replace it with a slip response.
pub struct Response {
    pub length: usize,
    query: Query,
}

/// The properties of a query that shape its response.
struct Query {
    /// Offset of the end of the question.
    end: usize,
    opcode: u8,
    recursion_desired: bool,
    edns: bool,
    dnssec_ok: bool,
    limit: usize,
    /// Whether the response carries a cookie.
    cookie: bool,
}

impl Query {
    /// Returns the bytes available for records; negative if even the OPT record does not fit.
    fn remaining(&self, extra: usize) -> isize {
        let cookie = if self.cookie { OPTION_HEADER_LEN + COOKIE_LEN } else { 0 };
        let opt = if self.edns { OPT_LEN + cookie + extra } else { 0 };
        self.limit as isize - (self.end + opt) as isize
    }
}

/// Returns the full RCODE of a native response.
pub fn rcode(response: &[u8]) -> usize {
    match u16::from(response[3] & 0xF) {
        BADCOOKIE_FLAGS => BADCOOKIE,
        rcode => rcode.into(),
    }
}

/// Rotates the address records of the answer section, which starts at `pos`, by the message ID.
fn rotate_addresses(response: &mut [u8], mut pos: usize, qtype: u16) {
    let u16_at = |pos: usize| usize::from(u16::from_be_bytes([response[pos], response[pos + 1]]));
    let (id, mut run, mut count) = (u16_at(0), 0..0, 0);
    for _ in 0..u16_at(6) {
        let start = pos;
        while let length @ 1..=63 = response[pos] {
            pos += usize::from(length) + 1;
        }
        pos += if response[pos] == 0 { 1 } else { 2 };
        // An uncompressed owner can be the target of a pointer, so its record must not move.
        let is_movable = pos == start + 2 && u16_at(pos) == usize::from(qtype);
        pos += 10 + u16_at(pos + 8);
        if is_movable {
            (run, count) = if run.end == start { (run.start..pos, count + 1) } else { (start..pos, 1) };
        }
    }
    if count > 1 {
        let shift = run.len() / count * (id % count);
        response[run].rotate_left(shift);
    }
}

/// Copies the QNAME in lowercase. Working in whole blocks, past its end, takes only a few vector instructions.
fn copy_qname<'a>(buffer: &[u8], length: usize, out: &'a mut [u8; MAX_NAME_LEN + 1]) -> &'a [u8] {
    const BLOCK_LEN: usize = 32;
    for start in (0..length).step_by(BLOCK_LEN) {
        let mut block: [u8; BLOCK_LEN] =
            *buffer[HEADER_LEN + start..].first_chunk().expect("buffer should fit any name");
        block.make_ascii_lowercase();
        out[start..start + BLOCK_LEN].copy_from_slice(&block);
    }
    &out[..length]
}

/// Per-thread state for answering queries.
pub struct Matcher {
    /// Starts with the last QNAME, in lowercase.
    name: [u8; MAX_NAME_LEN + 1],
    writer: Writer,
    random: Random,
    thread: usize,
    /// The last query's cookie, or zeros if its length is not `COOKIE_LEN`.
    query_cookie: [u8; COOKIE_LEN],
    cookie: [u8; COOKIE_LEN],
}

impl Matcher {
    pub fn new(thread: usize) -> Self {
        Matcher {
            name: [0; MAX_NAME_LEN + 1],
            writer: Writer::default(),
            random: Random::new(),
            thread,
            query_cookie: [0; COOKIE_LEN],
            cookie: [0; COOKIE_LEN],
        }
    }

    /// Returns the segment that each query will probably read, and starts loading it.
    ///
    /// Following one level of pointers for the whole batch at a time lets the cache misses overlap.
    pub fn prefetch<'a>(&mut self, catalog: &'a Catalog, batch: &mut Batch, count: usize) -> Vec<&'a [u8]> {
        let mut served: Option<&ServedZone> = None;
        let pointers = Vec::from_iter((0..count).map(|index| {
            let (buffer, _) = batch.datagram(index);
            let name = copy_qname(buffer, leading_name(&buffer[HEADER_LEN..])?.len(), &mut self.name);
            served = served.filter(|zone| is_within(name, &zone.apex)).or_else(|| catalog.find(name, A));
            Some(served?.content.as_ref()?.nodes.segment(name)).inspect(|pointer| prefetch(*pointer, 1))
        }));
        let segments = pointers.iter().map(|pointer| pointer.map_or(&[][..], Arc::as_ref));
        segments.inspect(|segment| prefetch(*segment, 1)).collect()
    }

    /// Overwrites the query in `buffer[..length]` with its response. The buffer must fit any response.
    ///
    /// Returns `None` and leaves the query intact if Python must handle it.
    pub fn answer(
        &mut self,
        catalog: &Catalog,
        policy: &Policy,
        buffer: &mut [u8],
        length: usize,
        client: Option<Client>,
        stream: bool,
    ) -> Option<Response> {
        let (mut query, qtype) = Self::parse_query(policy, &buffer[..length], stream)?;
        if length > query.end + OPT_LEN {
            query.cookie =
                self.parse_options(&catalog.cookies, &buffer[query.end + OPT_LEN..length], client?, stream)?;
        }
        if query.opcode != QUERY {
            return Some(Response { length: self.put_error(buffer, &query, &policy.not_implemented, policy), query });
        }
        let name = copy_qname(buffer, query.end - HEADER_LEN - 4, &mut self.name);
        let served = catalog.find(name, qtype);
        if served.is_none() && qtype == SOA && catalog.forward_soa {
            return None;
        }
        let counters = &served.map_or(&policy.out_of_zone, |zone| &zone.counters)[self.thread];
        policy.qtypes.add(counters, qtype);
        let Some((served, zone)) = served.and_then(|served| Some((served, served.content.as_deref()?))) else {
            let error =
                if catalog.complete && served.is_none() { &policy.not_authoritative } else { &policy.not_ready };
            let length = self.put_error(buffer, &query, error, policy);
            return Some(Response { length, query });
        };
        let (writer, random, dnssec_ok) = (&mut self.writer, &mut self.random, query.dnssec_ok);
        writer.begin(name, query.remaining(0).max(0) as usize);
        let minimal_responses = policy.minimal_responses;
        let cross_zones = policy.follow_cnames && query.recursion_desired;
        let lookup = Lookup { served, zone, random, writer, qtype, dnssec_ok, stream, minimal_responses, cross_zones };
        let flags = lookup.run(catalog, name);
        let (body, counts) = if flags & TRUNCATED == 0 { (&*writer.body, writer.counts) } else { Default::default() };
        put_header(buffer, &query, flags, &counts);
        let end = query.end + body.len();
        buffer[query.end..end].copy_from_slice(body);
        let length = self.put_opt(buffer, end, &query, &[], policy);
        if policy.rotate_addresses && matches!(qtype, A | AAAA) {
            rotate_addresses(&mut buffer[..length], query.end, qtype);
        }
        Some(Response { length, query })
    }

    /// Parses the header, the question and the fixed part of OPT (RFC 1035 section 4.1, RFC 6891 section 6.1).
    fn parse_query(policy: &Policy, packet: &[u8], stream: bool) -> Option<(Query, u16)> {
        let header: &[u8; HEADER_LEN] = packet.get(..HEADER_LEN)?.try_into().ok()?;
        let opcode = header[2] >> 3; // Includes the QR bit.
        if matches!(opcode, NOTIFY | UPDATE | 16..) || header[4..11] != [0, 1, 0, 0, 0, 0, 0] || header[11] > 1 {
            return None;
        }
        let end = HEADER_LEN + leading_name(&packet[HEADER_LEN..])?.len() + 4;
        let question = packet.get(end - 4..end)?;
        let qtype = u16::from_be_bytes([question[0], question[1]]);
        if question[2..] != [0, 1] || policy.meta_types.contains(&qtype) {
            return None;
        }
        let limit = if stream { TCP_LIMIT } else { UDP_DEFAULT_LIMIT };
        let (recursion_desired, edns) = (opcode == QUERY && header[2] & 1 == 1, header[11] == 1);
        let mut query = Query { end, opcode, recursion_desired, edns, dnssec_ok: false, limit, cookie: false };
        if !edns {
            return (packet.len() == end).then_some((query, qtype));
        }
        let opt: &[u8; OPT_LEN] = packet.get(end..end + OPT_LEN)?.try_into().ok()?;
        let size = usize::from(u16::from_be_bytes([opt[9], opt[10]]));
        if opt[..3] != [0, 0, OPT as u8] || opt[5..7] != [0, 0] || packet.len() != end + OPT_LEN + size {
            return None;
        }
        query.dnssec_ok = opt[7] > 127;
        if !stream {
            let advertised = u16::from_be_bytes([opt[3], opt[4]]) as usize;
            query.limit = advertised.max(UDP_DEFAULT_LIMIT).min(policy.payload);
        }
        Some((query, qtype))
    }

    /// Parses EDNS options (RFC 6891 section 6.1.2). Returns whether there is a cookie, or `None` if an option needs
    /// Python.
    fn parse_options(&mut self, cookies: &Cookies, mut options: &[u8], client: Client, stream: bool) -> Option<bool> {
        let mut found = false;
        while !options.is_empty() {
            let (header, rest) = options.split_first_chunk::<OPTION_HEADER_LEN>()?;
            let size = usize::from(u16::from_be_bytes([header[2], header[3]]));
            let data = rest.get(..size)?;
            options = &rest[size..];
            match u16::from_be_bytes([header[0], header[1]]) {
                COOKIE if !found => {
                    self.cookie = cookies.response_cookie(data, client)?;
                    self.query_cookie = data.try_into().unwrap_or([0; COOKIE_LEN]);
                    found = true;
                }
                NSID => return None,
                KEEPALIVE | PADDING if stream => return None,
                _ => (),
            }
        }
        Some(found)
    }

    /// Returns whether the last query had a valid server cookie, which proves that its address is not spoofed.
    pub fn has_valid_cookie(&self, response: &Response, catalog: &Catalog, client: Client) -> bool {
        response.query.cookie && catalog.cookies.verify(&self.query_cookie, client)
    }

    /// Replaces the last response with BADCOOKIE or TC, so that a real client can retry with a cookie or over TCP.
    ///
    /// Returns its length, or 0 if the opcode has no such response.
    pub fn slip(&self, buffer: &mut [u8], response: &Response, policy: &Policy) -> usize {
        if response.query.opcode != QUERY {
            return 0;
        }
        let flags = if response.query.cookie { BADCOOKIE_FLAGS } else { TRUNCATED };
        put_header(buffer, &response.query, flags, &[0; 3]);
        let end = self.put_opt(buffer, response.query.end, &response.query, &[], policy);
        if response.query.cookie {
            buffer[response.query.end + 5] = BADCOOKIE_UPPER;
        }
        end
    }

    fn put_error(&self, buffer: &mut [u8], query: &Query, error: &ErrorResponse, policy: &Policy) -> usize {
        let truncated = if query.remaining(error.option.len()) < 0 { TRUNCATED } else { 0 };
        put_header(buffer, query, error.flags | truncated, &[0; 3]);
        self.put_opt(buffer, query.end, query, &error.option, policy)
    }

    /// Appends an OPT record if the query had one.
    fn put_opt(&self, buffer: &mut [u8], pos: usize, query: &Query, option: &[u8], policy: &Policy) -> usize {
        if !query.edns {
            return pos;
        }
        let cookie = if query.cookie { OPTION_HEADER_LEN + COOKIE_LEN } else { 0 };
        let payload = (policy.payload as u16).to_be_bytes();
        let flags = if query.dnssec_ok { 0x80 } else { 0 };
        let data = ((cookie + option.len()) as u16).to_be_bytes();
        let record = [0, 0, OPT as u8, payload[0], payload[1], 0, 0, flags, 0, data[0], data[1]];
        buffer[pos..pos + OPT_LEN].copy_from_slice(&record);
        let mut end = pos + OPT_LEN;
        if query.cookie {
            buffer[end..end + OPTION_HEADER_LEN].copy_from_slice(&[0, COOKIE as u8, 0, COOKIE_LEN as u8]);
            buffer[end + OPTION_HEADER_LEN..end + OPTION_HEADER_LEN + COOKIE_LEN].copy_from_slice(&self.cookie);
            end += OPTION_HEADER_LEN + COOKIE_LEN;
        }
        if !option.is_empty() {
            buffer[end..end + option.len()].copy_from_slice(option);
        }
        end + option.len()
    }
}

/// Writes the flags and section counts, preserving the ID and QDCOUNT.
fn put_header(buffer: &mut [u8], query: &Query, flags: u16, counts: &[u16; 3]) {
    let first = RESPONSE | u16::from(query.opcode) << 11 | flags | if query.recursion_desired { 0x0100 } else { 0 };
    buffer[2..4].copy_from_slice(&first.to_be_bytes());
    buffer[6..8].copy_from_slice(&counts[0].to_be_bytes());
    buffer[8..10].copy_from_slice(&counts[1].to_be_bytes());
    buffer[10..12].copy_from_slice(&(counts[2] + u16::from(query.edns)).to_be_bytes());
}
