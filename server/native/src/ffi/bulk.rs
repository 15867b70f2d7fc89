//! Python bindings for bulk loading from zone files, snapshots and zone transfers.

use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::sync::Mutex;

use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyTuple};

use crate::compile::zone::{self, NameKind};
use crate::compile::{self, snapshot};
use crate::ffi::catch_panic;
use crate::table::entry::{Answer, Entry};
use crate::table::rcu::lock;
use crate::zonefile::{is_supported_type, Record};

/// A bulk-loaded zone: precompiled answers, plus the names left for Python.
#[pyclass(frozen)]
pub struct BulkZone(pub zone::BulkZone);

/// The RRsets of one name, as (type, TTL, RDATA tuple).
type NodeRRsets<'py> = Vec<(u16, u32, Bound<'py, PyTuple>)>;

/// (owner, type, TTL, RDATA tuple)
type RRsetTuple<'py> = (Bound<'py, PyBytes>, u16, u32, Bound<'py, PyTuple>);

/// (owner, type, TTL, RDATA)
pub type RecordTuple<'py> = (Bound<'py, PyBytes>, u16, u32, Bound<'py, PyBytes>);

/// (flags, counts, whether to append the SOA, body, relocations, trims)
type AnswerTuple<'py> = (u16, Counts, bool, Bound<'py, PyBytes>, Vec<usize>, Vec<(usize, Counts)>);

/// (default answer, default answer for names below, wildcard name)
type NodeTuple<'py> = (AnswerTuple<'py>, AnswerTuple<'py>, Bound<'py, PyBytes>);

/// (ANCOUNT, NSCOUNT, ARCOUNT)
type Counts = (u16, u16, u16);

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
        panic::catch_unwind(AssertUnwindSafe(read)).ok().flatten().map(BulkZone)
    }

    #[getter]
    fn apex<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        catch_panic(|| Ok(PyBytes::new(py, &self.0.apex)))
    }

    /// Returns the numbers of compiled names, answers, RRset owners, existing names and zone cuts.
    #[getter]
    fn sizes(&self) -> PyResult<(usize, usize, usize, usize, usize)> {
        let bulk = &self.0;
        catch_panic(|| Ok((bulk.nodes.len(), bulk.answers, bulk.owners, bulk.names, bulk.barriers)))
    }

    /// Returns whether the name was compiled natively.
    fn is_compiled(&self, name: &[u8]) -> PyResult<bool> {
        catch_panic(|| Ok(self.0.nodes.get_by_name(name).is_some()))
    }

    /// Returns whether the name is a zone cut.
    fn is_barrier(&self, name: &[u8]) -> PyResult<bool> {
        catch_panic(|| Ok(self.0.is_barrier(name)))
    }

    /// Returns the number of direct children, or `None` if the name does not exist.
    fn child_count(&self, name: &[u8]) -> PyResult<Option<u32>> {
        catch_panic(|| Ok(self.0.child_count(name)))
    }

    /// Returns the name's RRsets, or `None` if none are stored natively.
    fn rrsets<'py>(&self, py: Python<'py>, name: &[u8]) -> PyResult<Option<NodeRRsets<'py>>> {
        catch_panic(|| {
            let Some(rrsets) = self.0.rrsets_at(name) else { return Ok(None) };
            let rrset = |(rdtype, ttl_s, rdatas): (u16, u32, Vec<Vec<u8>>)| {
                Ok((rdtype, ttl_s, PyTuple::new(py, rdatas.iter().map(|rdata| PyBytes::new(py, rdata)))?))
            };
            rrsets.into_iter().map(rrset).collect::<PyResult<_>>().map(Some)
        })
    }

    /// Returns the QTYPEs for which the name has an answer.
    fn types(&self, name: &[u8]) -> PyResult<Vec<u16>> {
        let types = |entry: Entry<'_>| entry.answers().map(|(rdtype, _)| rdtype).collect();
        catch_panic(|| Ok(self.0.nodes.get_by_name(name).map_or_else(Vec::new, types)))
    }

    fn answer<'py>(&self, py: Python<'py>, name: &[u8], rdtype: u16) -> PyResult<Option<AnswerTuple<'py>>> {
        let lookup = || self.0.nodes.get_by_name(name)?.answer(rdtype);
        catch_panic(|| Ok(lookup().map(|answer| answer_tuple(py, &answer))))
    }

    /// Returns the default answers and wildcard of a compiled name.
    fn node<'py>(&self, py: Python<'py>, name: &[u8]) -> PyResult<Option<NodeTuple<'py>>> {
        catch_panic(|| {
            let Some(entry) = self.0.nodes.get_by_name(name) else { return Ok(None) };
            let below = entry.below();
            let mut default = answer_tuple(py, &entry.default());
            if entry.default_is_same_as_below() {
                let body = relocated(&below.default, entry.name.len());
                (default.3, default.4) = (PyBytes::new(py, &body), Vec::new());
            }
            Ok(Some((default, answer_tuple(py, &below.default), PyBytes::new(py, below.wildcard))))
        })
    }

    /// Returns one page of names, or `None` after the last page. `kind` is the index of a `NameKind`.
    fn names<'py>(&self, py: Python<'py>, kind: u8, page: usize) -> PyResult<Option<Vec<Bound<'py, PyBytes>>>> {
        catch_panic(|| {
            let kind = match kind {
                0 => NameKind::Compiled,
                1 => NameKind::Owners,
                2 => NameKind::Existing,
                _ => NameKind::Barriers,
            };
            let names = self.0.list_names(kind, page);
            Ok(names.map(|names| names.into_iter().map(|name| PyBytes::new(py, name)).collect()))
        })
    }

    /// Returns the RRsets left for Python to compile.
    fn uncompiled_rrsets<'py>(&self, py: Python<'py>) -> PyResult<Vec<RRsetTuple<'py>>> {
        let rrset = |rrset: &zone::RRset| {
            let rdatas = PyTuple::new(py, rrset.rdatas.iter().map(|rdata| PyBytes::new(py, rdata)))?;
            Ok((PyBytes::new(py, &rrset.owner), rrset.rdtype, rrset.ttl_s, rdatas))
        };
        catch_panic(|| self.0.rrsets.iter().map(rrset).collect())
    }

    /// Returns the empty non-terminals left for Python to compile.
    fn uncompiled_empty_non_terminals<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        catch_panic(|| Ok(self.0.ents.iter().map(|name| PyBytes::new(py, name)).collect()))
    }

    /// Returns the owners that depend on `name` or, unless `exact`, on any of its descendants.
    fn dependents<'py>(&self, py: Python<'py>, name: &[u8], exact: bool) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        let owners = || self.0.dependents.get(name, exact).into_iter();
        catch_panic(|| Ok(owners().map(|owner| PyBytes::new(py, owner)).collect()))
    }
}

fn answer_tuple<'py>(py: Python<'py>, answer: &Answer<'_>) -> AnswerTuple<'py> {
    let trims = answer.trims().map(|trim| (trim.size, trim.counts.into())).collect();
    (
        answer.flags,
        answer.counts.into(),
        answer.soa,
        PyBytes::new(py, answer.body),
        answer.relocations().collect(),
        trims,
    )
}

/// Returns the body with its pointers adjusted for a QNAME of `length` bytes.
fn relocated(answer: &Answer<'_>, length: usize) -> Vec<u8> {
    let mut body = answer.body.to_vec();
    for offset in answer.relocations() {
        let relocated = u16::from_be_bytes([body[offset], body[offset + 1]]).wrapping_add(length as u16);
        body[offset..offset + 2].copy_from_slice(&relocated.to_be_bytes());
    }
    body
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
        self.catch_panic(|| py.detach(|| builder.finish(Some(origin)))).map(BulkZone)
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
