//! Parsers for zone files (RFC 1035 section 5) and HostedZone snapshots.
//!
//! Each parser leaves single uncommon records to Python. If a file is invalid, parsing stops, and the caller runs the
//! parser in `zonemodel` to report the error.
#![forbid(unsafe_code)]

mod lexer;
mod rdata;
pub mod snapshot;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::record::{RRSIG, SOA};
use crate::zonefile::lexer::{MAX_TTL_S, parse_ttl, put_name, put_string, split_entry};
use crate::zonefile::rdata::Layout;

const CHUNK_LEN: usize = 1 << 16;
const MAX_ENTRY_LEN: usize = 1 << 20;
const MAX_INCLUDE_DEPTH: usize = 8;

/// A record with a lowercase owner and case-preserved RDATA.
pub struct Record<'a> {
    pub owner: &'a [u8],
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdata: &'a [u8],
    pub source: Source,
}

/// How a record was declared, which decides how it merges with the others of its RRset.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// On its own, as in a zone file.
    Individual,
    /// By dns-api. An explicit RRset replaces generated records, which must be added first.
    Generated,
    /// In the input RRset with this number. Two of them for one name and type are an error.
    RRset(u32),
}

/// A record that owns its data. Python passes one as a tuple.
pub struct OwnedRecord {
    pub owner: Vec<u8>,
    pub rdtype: u16,
    pub ttl_s: u32,
    pub rdata: Vec<u8>,
}

/// The sources of a default TTL, in order of precedence. `TtlState` in `zonemodel` explains the rules.
#[derive(Clone, Copy, Default)]
pub struct Ttls {
    pub default_s: Option<u32>,
    pub last_s: Option<u32>,
}

/// The first TTL of each type among the latest records, which all have this owner.
#[derive(Default)]
struct OpenSets {
    owner: Vec<u8>,
    ttls: Vec<(u16, u32)>,
}

impl OpenSets {
    /// Adds a record, and returns the TTL of the first record in its set.
    fn join(&mut self, owner: &[u8], rdtype: u16, ttl_s: u32) -> u32 {
        if self.owner != owner {
            owner.clone_into(&mut self.owner);
            self.ttls.clear();
        }
        if let Some(&(_, first_s)) = self.ttls.iter().find(|(each, _)| *each == rdtype) {
            return first_s;
        }
        self.ttls.extend((rdtype != RRSIG).then_some((rdtype, ttl_s)));
        ttl_s
    }
}

/// A parser for uncommon entries, called with the entry, the origin and the default TTLs.
pub type Fallback = dyn Fn(&[u8], Option<&[u8]>, Ttls) -> Option<(Vec<OwnedRecord>, Ttls)> + Sync;

/// Passes each record of a file to `sink`. The origin defaults to the owner of the first SOA record.
pub fn read(path: &Path, origin: Option<Vec<u8>>, fallback: &Fallback, sink: impl FnMut(&Record<'_>)) -> Option<()> {
    let (ttls, sets) = Default::default();
    Reader { fallback, sink, origin, owner: Vec::new(), ttls, sets, rdata: Vec::new() }.file(path, 0)
}

/// Converts a zone name with an optional trailing dot to lowercase wire format.
pub fn parse_origin(text: &[u8]) -> Option<Vec<u8>> {
    let mut name = Vec::new();
    put_name(text, Some(&[0]), &mut name).map(|()| name.to_ascii_lowercase())
}

struct Reader<'a, Sink> {
    fallback: &'a Fallback,
    sink: Sink,
    origin: Option<Vec<u8>>,
    owner: Vec<u8>,
    ttls: Ttls,
    sets: OpenSets,
    rdata: Vec<u8>,
}

impl<Sink: FnMut(&Record<'_>)> Reader<'_, Sink> {
    fn file(&mut self, path: &Path, depth: usize) -> Option<()> {
        let file = File::open(path).ok()?;
        let mut text = Vec::with_capacity(CHUNK_LEN);
        let mut byte_order_mark = "\u{feff}".as_bytes();
        loop {
            let at_eof = (&file).take(CHUNK_LEN as u64).read_to_end(&mut text).ok()? < CHUNK_LEN;
            text.extend(at_eof.then_some(b'\n'));
            let mut rest = text.strip_prefix(std::mem::take(&mut byte_order_mark)).unwrap_or(&text);
            let mut tokens = Vec::with_capacity(16);
            while let Some(length) = split_entry(rest, &mut tokens) {
                if rest[0] == b'$' {
                    self.directive(&rest[..length], &tokens, path, depth)?;
                } else if !tokens.is_empty() {
                    self.record(&rest[..length], &tokens)?;
                }
                rest = &rest[length..];
            }
            if at_eof || rest.len() > MAX_ENTRY_LEN {
                return rest.is_empty().then_some(());
            }
            text.drain(..text.len() - rest.len());
        }
    }

    fn directive(&mut self, entry: &[u8], tokens: &[&[u8]], path: &Path, depth: usize) -> Option<()> {
        match (tokens[0].to_ascii_uppercase().as_slice(), &tokens[1..]) {
            (b"$ORIGIN", [name]) => self.set_origin(name)?,
            (b"$TTL", [ttl]) => self.ttls.default_s = Some(parse_ttl(ttl)?),
            (b"$GENERATE", _) => self.generate(entry)?,
            (b"$INCLUDE", [file, origin @ ..]) if origin.len() <= 1 && depth < MAX_INCLUDE_DEPTH => {
                let (outer, mut name) = ((self.origin.clone(), self.owner.clone()), Vec::new());
                put_string(file, &mut name)?;
                origin.iter().try_for_each(|name| self.set_origin(name))?;
                let name = String::from_utf8(name).ok()?;
                let beside = path.parent()?.join(&name);
                self.file(if beside.exists() { &beside } else { Path::new(&name) }, depth + 1)?;
                (self.origin, self.owner) = outer;
            }
            _ => return None,
        }
        Some(())
    }

    fn set_origin(&mut self, text: &[u8]) -> Option<()> {
        let mut name = Vec::new();
        put_name(text, self.origin.as_deref(), &mut name).map(|()| self.origin = Some(name))
    }

    fn record(&mut self, entry: &[u8], tokens: &[&[u8]]) -> Option<()> {
        let (owner, fields) = tokens.split_at(usize::from(!matches!(entry[0], b' ' | b'\t')));
        if let [owner] = owner {
            self.owner.clear();
            put_name(owner, self.origin.as_deref(), &mut self.owner)?;
            self.owner.make_ascii_lowercase();
        }
        self.owner.first()?;
        self.common_record(owner.first().copied(), fields)
            .or_else(|| self.uncommon_record(&[b".", &entry[owner.concat().len()..]].concat(), fields))
    }

    /// Parses `[TTL] [IN] type RDATA`. The TTL and class can appear in either order.
    fn common_record(&mut self, owner: Option<&[u8]>, fields: &[&[u8]]) -> Option<()> {
        let (mut fields, mut ttl_s, mut has_class) = (fields.iter(), None, false);
        let layout = loop {
            match fields.next()? {
                token if ttl_s.is_none() && token[0].is_ascii_digit() => ttl_s = Some(parse_ttl(token)?),
                token if !has_class && token.eq_ignore_ascii_case(b"IN") => has_class = true,
                token => break Layout::named(token)?,
            }
        };
        if layout.rdtype == SOA && self.origin.is_none() {
            self.set_origin(owner?)?;
        }
        layout.parse(fields.as_slice(), self.origin.as_deref(), &mut self.rdata)?;
        let mut own_s = ttl_s.or(self.ttls.default_s).or(self.ttls.last_s);
        if own_s.is_none() && layout.rdtype == SOA {
            own_s = Some(u32::from_be_bytes(*self.rdata.last_chunk()?).min(MAX_TTL_S));
            self.ttls.default_s = own_s;
        }
        self.emit(layout.rdtype, own_s?, ttl_s.is_some());
        Some(())
    }

    /// Has Python parse a record of the current owner. `entry` has a placeholder instead of that owner.
    fn uncommon_record(&mut self, entry: &[u8], fields: &[&[u8]]) -> Option<()> {
        let is_class =
            |token: &[u8]| token.eq_ignore_ascii_case(b"IN") || token.to_ascii_uppercase().starts_with(b"CLASS");
        // A time stamp of Windows DNS, such as `[AGE:3636449]`, can also precede the TTL.
        let is_stated = fields.iter().find(|token| !is_class(token) && token[0] != b'[')?[0].is_ascii_digit();
        for record in self.fall_back(entry)? {
            self.rdata = record.rdata;
            self.emit(record.rdtype, record.ttl_s, is_stated);
        }
        Some(())
    }

    /// Passes on the record in `self.owner` and `self.rdata`. `own_s` is its stated TTL, or else the default.
    fn emit(&mut self, rdtype: u16, own_s: u32, is_stated: bool) {
        let first_s = self.sets.join(&self.owner, rdtype, own_s);
        self.ttls.last_s = Some(first_s);
        let ttl_s = if is_stated { own_s } else { first_s };
        (self.sink)(&Record { owner: &self.owner, rdtype, ttl_s, rdata: &self.rdata, source: Source::Individual });
    }

    fn generate(&mut self, entry: &[u8]) -> Option<()> {
        for OwnedRecord { owner, rdtype, ttl_s, rdata } in self.fall_back(entry)? {
            (self.sink)(&Record { owner: &owner, rdtype, ttl_s, rdata: &rdata, source: Source::Individual });
        }
        Some(())
    }

    fn fall_back(&mut self, entry: &[u8]) -> Option<Vec<OwnedRecord>> {
        let records;
        (records, self.ttls) = (self.fallback)(entry, self.origin.as_deref(), self.ttls)?;
        let sets_origin = self.origin.is_none() && records.iter().any(|each| each.rdtype == SOA);
        (!sets_origin).then_some(records)
    }
}
