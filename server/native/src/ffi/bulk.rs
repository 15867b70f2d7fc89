//! Python bindings for bulk loading from zone files, snapshots and zone transfers.

use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyTuple};

use crate::compile::{self, snapshot};
use crate::ffi::catch_panic;
use crate::name::is_within;
use crate::table::nodes::{put_rrset, Node, RRset};
use crate::table::rcu::lock;
use crate::table::zone::{Editor, Zone};
use crate::zonefile::{is_supported_type, Record};

/// An immutable version of a zone in native memory.
#[pyclass(frozen)]
pub struct BulkZone(pub Arc<Zone>);

/// The RRsets of one name, as (type, TTL, RDATA tuple).
type NodeRRsets<'py> = Vec<(u16, u32, Bound<'py, PyTuple>)>;

/// (owner, type, TTL, RDATA)
pub type RecordTuple<'py> = (Bound<'py, PyBytes>, u16, u32, Bound<'py, PyBytes>);

#[pymethods]
impl BulkZone {
    /// Loads a zone file, or returns `None` if Python must parse it.
    ///
    /// `parse_rdata(type, text, origin)` handles complex RDATA and can return `None` to abort.
    #[staticmethod]
    fn read(py: Python<'_>, path: PathBuf, origin: Option<Vec<u8>>, parse_rdata: Py<PyAny>) -> Option<Self> {
        let mut callback = |rdtype: u16, text: &str, origin: &[u8]| {
            Python::attach(|py| {
                let data = parse_rdata.call1(py, (rdtype, text, PyBytes::new(py, origin))).ok()?;
                data.extract::<Option<Vec<u8>>>(py).ok()?
            })
        };
        // After a panic, fall back to the Python parser.
        let read = || py.detach(|| compile::read(&path, origin, &mut callback));
        panic::catch_unwind(AssertUnwindSafe(read)).ok().flatten().map(|zone| BulkZone(zone.into()))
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
            for (owner, mut rrsets) in owners {
                let mut data = Vec::new();
                rrsets.sort_by_key(|rrset| rrset.0);
                for (rdtype, ttl_s, rdatas) in rrsets {
                    let rdatas: Vec<Bound<'_, PyBytes>> = rdatas.extract()?;
                    put_rrset(&mut data, rdtype, ttl_s, rdatas.iter().map(|rdata| rdata.as_bytes()))
                        .filter(|()| is_within(owner.as_bytes(), &self.0.apex))
                        .ok_or_else(|| PyValueError::new_err(format!("invalid RRset of type {rdtype} at {owner}")))?;
                }
                editor.replace(owner.as_bytes(), &data);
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

/// A collector for the records or RRsets of one zone.
#[pyclass(frozen)]
pub struct BulkZoneBuilder {
    origin: Vec<u8>,
    builder: Mutex<Option<(compile::ZoneBuilder, u32)>>,
}

#[pymethods]
impl BulkZoneBuilder {
    #[new]
    fn new(origin: Vec<u8>) -> PyResult<Self> {
        catch_panic(|| Ok(BulkZoneBuilder { origin, builder: Mutex::new(Some((compile::ZoneBuilder::new(), 0))) }))
    }

    /// Adds RRsets from snapshot JSON lines. Returns the lines that Python must parse.
    fn add_lines<'py>(&self, py: Python<'py>, text: &[u8]) -> Vec<Bound<'py, PyBytes>> {
        let mut rrset = snapshot::RRset::default();
        let mut needs_python = |line: &&[u8]| {
            let is_simple = rrset.read(line, &self.origin).is_some();
            if is_simple {
                self.add(&rrset.owner, rrset.rdtype, rrset.ttl_s, rrset.rdatas.iter().map(Vec::as_slice));
            }
            !is_simple
        };
        self.catch_panic(|| {
            let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
            lines.filter(|line| needs_python(line)).map(|line| PyBytes::new(py, line)).collect()
        })
    }

    /// Adds records in any order. Returns false if a type is unsupported.
    fn add_records(&self, records: Vec<RecordTuple<'_>>) -> bool {
        self.catch_panic(|| {
            let mut builder = lock(&self.builder);
            let Some((builder, _)) = &mut *builder else { return false };
            records.iter().all(|(owner, rdtype, ttl_s, rdata)| {
                let (owner, rdata) = (owner.as_bytes(), rdata.as_bytes());
                builder.add(&Record { owner, rdtype: *rdtype, ttl_s: *ttl_s, rdata, rrset_id: 0 });
                is_supported_type(*rdtype)
            })
        })
    }

    fn add_rrset(&self, owner: &[u8], rdtype: u16, ttl_s: u32, rdatas: Vec<Bound<'_, PyBytes>>) {
        self.catch_panic(|| self.add(owner, rdtype, ttl_s, rdatas.iter().map(|rdata| rdata.as_bytes())));
    }

    /// Compiles the zone, or returns `None` if Python must.
    fn finish(&self, py: Python<'_>) -> Option<BulkZone> {
        let (builder, _) = lock(&self.builder).take()?;
        let origin = self.origin.clone();
        self.catch_panic(|| py.detach(|| builder.finish(Some(origin)))).map(|zone| BulkZone(zone.into()))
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
            rdatas.for_each(|rdata| builder.add(&Record { owner, rdtype, ttl_s, rdata, rrset_id: *last_id }));
        }
    }
}
