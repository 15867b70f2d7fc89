//! Grouping and validation of unordered records. The rules must match `server/zone/validation.py`.
//!
//! Records are partitioned by owner hash, so each partition can be sorted within the CPU cache and then freed.

use std::borrow::Cow;

use crate::name::{hash, is_within, leading_name};
use crate::record::{CNAME, DNAME, NSEC, NSEC3PARAM, RRSIG, SOA, canonical};
use crate::table::nodes::{Node, put_rrset, u16_at, u32_at};
use crate::table::zone::{Editor, Zone};
use crate::zonefile::{Record, Source};

const PARTITION_BITS: u32 = 6;
/// The largest RDATA that fits in a response to any question. Must match the limit in `lib.zonemodel.rrset`.
const MAX_RDATA_LEN: usize = 65535 - 282 - 12;
/// The limits of `lib/zonemodel/nsec3.py`.
const MAX_NSEC3_ITERATIONS: u16 = 50;
const MAX_NSEC3_SALT_OCTETS: u8 = 32;

#[derive(Clone, Default)]
struct Partition {
    /// For each record, its owner's hash in the upper half and its offset in `bytes` in the lower half.
    keys: Vec<u64>,
    bytes: Vec<u8>,
}

impl Partition {
    fn push(&mut self, hash: u32, record: &Record<'_>) {
        let bytes = &mut self.bytes;
        self.keys.push(u64::from(hash) << 32 | bytes.len() as u64);
        bytes.extend(record.rdtype.to_be_bytes());
        bytes.extend(record.ttl_s.to_be_bytes());
        bytes.extend(pack_source(record.source));
        bytes.extend((record.rdata.len() as u16).to_be_bytes());
        bytes.push(record.owner.len() as u8);
        bytes.extend_from_slice(record.owner);
        bytes.extend_from_slice(record.rdata);
    }

    fn record(&self, key: u64) -> Record<'_> {
        let (head, rest) = self.bytes[key as u32 as usize..].split_at(14);
        let (owner, rest) = rest.split_at(head[13].into());
        let rdata = &rest[..u16_at(head, 11).into()];
        Record { owner, rdtype: u16_at(head, 0), ttl_s: u32_at(head, 2), source: unpack_source(&head[6..11]), rdata }
    }
}

/// Encodes a source as a tag and a number.
fn pack_source(source: Source) -> [u8; 5] {
    let (tag, number) = match source {
        Source::Individual => (b'I', 0),
        Source::Generated => (b'G', 0),
        Source::RRset(number) => (b'R', number),
    };
    let [first, second, third, fourth] = number.to_be_bytes();
    [tag, first, second, third, fourth]
}

fn unpack_source(packed: &[u8]) -> Source {
    match packed[0] {
        b'I' => Source::Individual,
        b'G' => Source::Generated,
        _ => Source::RRset(u32_at(packed, 1)),
    }
}

/// A collector for the records of one zone.
#[derive(Default)]
pub struct ZoneBuilder {
    partitions: Vec<Partition>,
    last_hash: u32,
    /// An estimate of the number of owners.
    owners: usize,
    apex: Option<Vec<u8>>,
    is_invalid: bool,
}

impl ZoneBuilder {
    pub fn new() -> Self {
        ZoneBuilder { partitions: vec![Partition::default(); 1 << PARTITION_BITS], ..ZoneBuilder::default() }
    }

    pub fn add(&mut self, record: &Record<'_>) {
        let hash = hash(record.owner);
        self.owners += usize::from(std::mem::replace(&mut self.last_hash, hash) != hash);
        let partition = &mut self.partitions[(hash >> (32 - PARTITION_BITS)) as usize];
        self.is_invalid |= record.rdata.len() > MAX_RDATA_LEN
            || leading_name(record.owner).map(<[u8]>::len) != Some(record.owner.len())
            || u32::try_from(partition.bytes.len()).is_err()
            || (record.rdtype == SOA && self.apex.get_or_insert_with(|| record.owner.into()) != record.owner);
        partition.push(hash, record);
    }

    /// Builds the zone, or returns `None` if Python must report a problem. `origin` must match the SOA owner.
    ///
    /// Also returns the owners that were skipped as out of zone, or that had several TTLs in one RRset.
    pub fn finish(self, origin: Option<Vec<u8>>) -> Option<(Zone, Vec<Vec<u8>>)> {
        let apex = self.apex.filter(|apex| !self.is_invalid && origin.is_none_or(|origin| origin == *apex))?;
        let mut editor = Editor::new(Zone::new(&apex, self.owners));
        let (mut data, mut dnames, mut corrected) = (Vec::new(), Vec::new(), Vec::new());
        for mut partition in self.partitions {
            partition.keys.sort_unstable();
            let mut records = Vec::new();
            for keys in partition.keys.chunk_by(|a, b| a >> 32 == b >> 32) {
                records.clear();
                records.extend(keys.iter().map(|key| partition.record(*key)));
                records.sort_by_key(|record| (record.owner, record.rdtype));
                for records in records.chunk_by_mut(|a, b| a.owner == b.owner) {
                    data.clear();
                    records.chunk_by_mut(|a, b| a.rdtype == b.rdtype).try_for_each(|set| merge(set, &mut data))?;
                    let node = Node { name: records[0].owner, children: 0, data: &data };
                    is_valid(node).then_some(())?;
                    let is_in_zone = is_within(node.name, &apex);
                    if is_in_zone {
                        editor.append((keys[0] >> 32) as u32, node);
                    }
                    let has_uniform_ttls = records.is_sorted_by(|a, b| {
                        (a.rdtype, a.source) != (b.rdtype, b.source) || a.ttl_s == b.ttl_s || a.rdtype == RRSIG
                    });
                    corrected.extend((!is_in_zone || !has_uniform_ttls).then(|| node.name.to_vec()));
                    dnames.extend(node.has(DNAME).then(|| node.name.to_vec()));
                }
            }
        }
        let zone = editor.finish();
        dnames
            .iter()
            .filter_map(|name| zone.nodes.get(name))
            .all(|node| node.children == 0)
            .then_some((zone, corrected))
    }
}

/// Sorts, deduplicates and encodes an RRset. Returns `None` if it was declared twice.
fn merge<'a>(records: &mut [Record<'a>], data: &mut Vec<u8>) -> Option<()> {
    let replaced = records.iter().position(|record| record.source != Source::Generated).unwrap_or(0);
    let records = &mut records[replaced..];
    let Record { rdtype, source, .. } = records[0];
    let ttl_s = records.iter().map(|record| record.ttl_s).min()?;
    if records.iter().any(|record| record.source != source) {
        return None;
    }
    // Snapshot RRsets are sorted case-sensitively.
    let key = |record: &Record<'a>| {
        if source == Source::Individual { canonical(rdtype, record.rdata) } else { Cow::from(record.rdata) }
    };
    records.sort_by_key(key);
    put_rrset(data, rdtype, ttl_s, records.chunk_by(|a, b| key(a) == key(b)).map(|same| same[0].rdata))
}

fn is_valid(node: Node<'_>) -> bool {
    let is_cheap_to_hash =
        |rdata: &[u8]| rdata.len() > 4 && u16_at(rdata, 2) <= MAX_NSEC3_ITERATIONS && rdata[4] <= MAX_NSEC3_SALT_OCTETS;
    !node.name.iter().any(u8::is_ascii_uppercase)
        && (!node.has(CNAME) || node.rrsets().all(|rrset| matches!(rrset.rdtype, CNAME | RRSIG | NSEC)))
        && node.rrsets().all(|rrset| match rrset.rdtype {
            SOA | CNAME | DNAME => rrset.rdatas().count() == 1,
            NSEC3PARAM => rrset.rdatas().all(is_cheap_to_hash),
            _ => true,
        })
}
