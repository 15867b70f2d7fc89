//! Bulk zone loading, which avoids creating a Python object per record.
//!
//! Invalid or unsupported input yields `None`; Python then loads the zone and reports any error.
#![forbid(unsafe_code)]

mod builder;
pub mod snapshot;

use std::fs::File;
use std::io::Read;
use std::path::Path;

pub use crate::compile::builder::ZoneBuilder;
use crate::table::zone::Zone;
use crate::zonefile::{RdataParser, Reader};

const CHUNK_LEN: usize = 1 << 20;
/// Maximum length of one zone file entry, in bytes.
const MAX_ENTRY_LEN: usize = 1 << 24;

/// Compiles a zone file. Returns `None` if it is unreadable, invalid or uses unsupported syntax.
pub fn read(path: &Path, origin: Option<Vec<u8>>, parse_rdata: &mut RdataParser<'_>) -> Option<Zone> {
    let mut builder = ZoneBuilder::new();
    let mut reader = Reader::new(origin.clone(), parse_rdata);
    let mut file = File::open(path).ok()?;
    let mut text = Vec::with_capacity(2 * CHUNK_LEN);
    let mut at_eof = false;
    while !at_eof {
        let old_len = text.len();
        at_eof = (&mut file).take(CHUNK_LEN as u64).read_to_end(&mut text).ok()? == 0;
        if !text[old_len..].is_ascii() || text.len() > MAX_ENTRY_LEN {
            return None;
        }
        let mut consumed = 0;
        while consumed < text.len() {
            match reader.entry(&text[consumed..], at_eof, &mut |record| builder.add(&record))? {
                0 => break,
                length => consumed += length,
            }
        }
        text.drain(..consumed);
    }
    builder.finish(origin)
}
