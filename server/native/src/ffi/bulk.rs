//! Python bindings for bulk loading from zone files and snapshots.

use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyTuple};

use crate::ffi::catch_panic;
use crate::name::is_within;
use crate::table::builder::ZoneBuilder;
use crate::table::nodes::{Node, RRset, put_rrset};
use crate::table::rcu::lock;
use crate::table::weights::{Variant, WeightedSet, Weights};
use crate::table::zone::{Editor, Zone};
use crate::zonefile::{self, OwnedRecord, Record, Source, Ttls, snapshot};

/// An immutable version of a zone in native memory.
#[pyclass(frozen)]
pub struct BulkZone(pub Arc<Zone>);

/// The RRsets of one name, as (type, TTL, RDATA tuple).
type NodeRRsets<'py> = Vec<(u16, u32, Bound<'py, PyTuple>)>;

/// (owner, type, TTL, RDATA)
pub type RecordTuple<'py> = (Bound<'py, PyBytes>, u16, u32, Bound<'py, PyBytes>);

/// A zone, and the owners whose records were corrected.
type Loaded = (BulkZone, Vec<Vec<u8>>);

fn finish(builder: ZoneBuilder, origin: Option<Vec<u8>>) -> Option<Loaded> {
    builder.finish(origin).map(|(zone, corrected)| (BulkZone(zone.into()), corrected))
}

fn invalid_rrset(owner: &[u8], rdtype: u16) -> PyErr {
    PyValueError::new_err(format!("invalid RRset of type {rdtype} at {}", owner.escape_ascii()))
}

/// Encodes the RRsets of one name as the data of a node.
fn encode_rrsets(owner: &[u8], mut rrsets: NodeRRsets<'_>) -> PyResult<Vec<u8>> {
    let mut data = Vec::new();
    rrsets.sort_by_key(|rrset| rrset.0);
    for (rdtype, ttl_s, rdatas) in rrsets {
        let rdatas: Vec<Bound<'_, PyBytes>> = rdatas.extract()?;
        put_rrset(&mut data, rdtype, ttl_s, rdatas.iter().map(|rdata| rdata.as_bytes()))
            .ok_or_else(|| invalid_rrset(owner, rdtype))?;
    }
    Ok(data)
}

/// Calls the Python parser of one zone file entry. Records and default TTLs cross the boundary as plain tuples.
fn parse_in_python(
    parse_entry: &Bound<'_, PyAny>,
    entry: &[u8],
    origin: Option<&[u8]>,
    ttls: Ttls,
) -> PyResult<(Vec<OwnedRecord>, Ttls)> {
    let defaults = (ttls.default_s, ttls.last_s);
    let (records, (default_s, last_s)): (Vec<_>, _) = parse_entry.call1((entry, origin, defaults))?.extract()?;
    let records = records.into_iter().map(|(owner, rdtype, ttl_s, rdata)| OwnedRecord { owner, rdtype, ttl_s, rdata });
    Ok((records.collect(), Ttls { default_s, last_s }))
}

#[pymethods]
impl BulkZone {
    /// Loads a zone file, or returns `None` if Python must parse it.
    ///
    /// `parse_entry` is the `zonefile::Fallback`, and raises an exception to abort.
    #[staticmethod]
    fn read(py: Python<'_>, path: PathBuf, origin: Option<&[u8]>, parse_entry: Py<PyAny>) -> Option<Loaded> {
        let origin = match origin {
            Some(text) => Some(zonefile::parse_origin(text)?),
            None => None,
        };
        let fallback = move |entry: &[u8], origin: Option<&[u8]>, ttls| {
            Python::attach(|py| parse_in_python(parse_entry.bind(py), entry, origin, ttls).ok())
        };
        let read = || {
            let mut builder = ZoneBuilder::new();
            zonefile::read(&path, origin.clone(), &fallback, |record| builder.add(record))?;
            finish(builder, origin)
        };
        // After a panic, fall back to the Python parser.
        panic::catch_unwind(AssertUnwindSafe(|| py.detach(read))).ok().flatten()
    }

    #[getter]
    fn apex<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        catch_panic(|| Ok(PyBytes::new(py, &self.0.apex)))
    }

    /// Creates an empty zone with room for `capacity` names.
    #[new]
    fn new(apex: &[u8], capacity: usize) -> PyResult<Self> {
        catch_panic(|| Ok(BulkZone(Zone::new(apex, capacity).into())))
    }

    /// Returns a new version in which each listed owner has exactly the given RRsets.
    fn with_owners(&self, owners: Vec<(Bound<'_, PyBytes>, NodeRRsets<'_>)>) -> PyResult<Self> {
        catch_panic(|| {
            let mut editor = Editor::new((*self.0).clone());
            for (owner, rrsets) in owners {
                let owner = owner.as_bytes();
                if let Some((rdtype, ..)) = rrsets.first().filter(|_| !is_within(owner, &self.0.apex)) {
                    return Err(invalid_rrset(owner, *rdtype));
                }
                editor.replace(owner, &encode_rrsets(owner, rrsets)?);
            }
            Ok(BulkZone(editor.finish().into()))
        })
    }

    /// Returns the number of names that own RRsets.
    fn owner_count(&self) -> PyResult<usize> {
        catch_panic(|| Ok(self.0.owners))
    }

    /// Returns the number of direct children, or `None` if the name does not exist.
    fn child_count(&self, name: &[u8]) -> PyResult<Option<u32>> {
        catch_panic(|| Ok(self.0.existing(name).map(|node| node.children)))
    }

    fn has(&self, name: &[u8], rdtype: u16) -> PyResult<bool> {
        catch_panic(|| Ok(self.0.nodes.get(name).is_some_and(|node| node.has(rdtype))))
    }

    fn rrsets<'py>(&self, py: Python<'py>, name: &[u8]) -> PyResult<NodeRRsets<'py>> {
        let convert = |set: RRset<'_>| Ok((set.rdtype, set.ttl_s, PyTuple::new(py, Vec::from_iter(set.rdatas()))?));
        catch_panic(|| self.0.nodes.get(name).unwrap_or_default().rrsets().map(convert).collect())
    }

    /// Returns one page of the owners of a type (or of any type), or `None` after the last page.
    fn owners(&self, rdtype: Option<u16>, page: usize) -> PyResult<Option<Vec<&[u8]>>> {
        let is_owner = |node: &Node<'_>| rdtype.map_or(!node.data.is_empty(), |rdtype| node.has(rdtype));
        catch_panic(|| Ok(self.0.nodes.page(page).map(|nodes| nodes.filter(is_owner).map(|node| node.name).collect())))
    }

    fn chain_length(&self, parameters: &[u8]) -> PyResult<usize> {
        catch_panic(|| Ok(self.0.chains.get(parameters).map_or(0, |chain| chain.len)))
    }

    fn predecessor(&self, parameters: &[u8], name: &[u8]) -> PyResult<Option<&[u8]>> {
        catch_panic(|| Ok(self.0.chains.get(parameters).and_then(|chain| chain.predecessor(&self.0.apex, name))))
    }
}

/// The weighted RRsets of one version of a zone.
#[pyclass(frozen)]
pub struct ZoneWeights(pub Arc<Weights>);

/// (sum of the weights so far, the RRset and its signatures)
type VariantTuple<'py> = (u32, NodeRRsets<'py>);

#[pymethods]
impl ZoneWeights {
    #[new]
    fn new(sets: Vec<(Vec<u8>, u16, Vec<VariantTuple<'_>>)>) -> PyResult<Self> {
        catch_panic(|| {
            let mut encoded = Vec::new();
            for (owner, rdtype, variants) in sets {
                let encode = |(end, rrsets)| Ok(Variant { end, data: encode_rrsets(&owner, rrsets)?.into() });
                let variants = variants.into_iter().map(encode).collect::<PyResult<_>>()?;
                encoded.push(WeightedSet { owner: owner.into(), rdtype, variants });
            }
            Ok(ZoneWeights(Weights::new(encoded).into()))
        })
    }
}

/// A collector for the records or RRsets of one zone.
#[pyclass(frozen)]
pub struct BulkZoneBuilder {
    origin: Vec<u8>,
    builder: Mutex<Option<(ZoneBuilder, u32)>>,
}

#[pymethods]
impl BulkZoneBuilder {
    #[new]
    fn new(origin: Vec<u8>) -> PyResult<Self> {
        catch_panic(|| Ok(BulkZoneBuilder { origin, builder: Mutex::new(Some((ZoneBuilder::new(), 0))) }))
    }

    /// Adds RRsets from snapshot JSON lines. Returns the lines that Python must parse.
    fn add_lines<'a>(&self, py: Python<'_>, text: &'a [u8]) -> Vec<&'a [u8]> {
        let needs_python = |line: &&[u8]| {
            let Some(snapshot::RRset { owner, rdtype, ttl_s, rdatas }) = snapshot::read_line(line, &self.origin) else {
                return !line.is_empty();
            };
            self.add(&owner, rdtype, ttl_s, rdatas.iter().map(Vec::as_slice));
            false
        };
        self.catch_panic(|| py.detach(|| text.split(|byte| *byte == b'\n').filter(needs_python).collect()))
    }

    /// Adds the records that dns-api generates. Call this before adding any RRset.
    fn add_synthesized(&self, records: Vec<RecordTuple<'_>>) {
        let source = Source::Generated;
        self.catch_panic(|| {
            let Some((builder, _)) = &mut *lock(&self.builder) else { return };
            for (owner, rdtype, ttl_s, rdata) in records {
                builder.add(&Record { owner: owner.as_bytes(), rdtype, ttl_s, rdata: rdata.as_bytes(), source });
            }
        })
    }

    fn add_rrset(&self, owner: &[u8], rdtype: u16, ttl_s: u32, rdatas: Vec<Bound<'_, PyBytes>>) {
        self.catch_panic(|| self.add(owner, rdtype, ttl_s, rdatas.iter().map(|rdata| rdata.as_bytes())));
    }

    /// Compiles the zone, or returns `None` if Python must.
    fn finish(&self, py: Python<'_>) -> Option<Loaded> {
        let (builder, _) = lock(&self.builder).take()?;
        let origin = self.origin.clone();
        self.catch_panic(|| py.detach(|| finish(builder, Some(origin))))
    }
}

impl BulkZoneBuilder {
    /// Runs `call`. A panic discards the builder, so that `finish` returns `None`.
    fn catch_panic<T: Default>(&self, call: impl FnOnce() -> T) -> T {
        panic::catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|_| {
            *lock(&self.builder) = None;
            T::default()
        })
    }

    fn add<'a>(&self, owner: &[u8], rdtype: u16, ttl_s: u32, rdatas: impl Iterator<Item = &'a [u8]>) {
        if let Some((builder, last_id)) = &mut *lock(&self.builder) {
            *last_id += 1;
            rdatas.for_each(|rdata| {
                builder.add(&Record { owner, rdtype, ttl_s, rdata, source: Source::RRset(*last_id) })
            });
        }
    }
}
