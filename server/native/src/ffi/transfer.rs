//! Python bindings for encoding outgoing zone transfers.

use std::collections::HashSet;
use std::sync::Mutex;

use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyTuple};

use crate::ffi::bulk::{BulkZone, RecordTuple};
use crate::ffi::catch_panic;
use crate::table::rcu::lock;
use crate::transfer::{self, Record};

struct State {
    writer: transfer::MessageWriter,
    skipped: HashSet<Vec<u8>>,
}

/// The message encoder for one zone transfer.
#[pyclass(frozen)]
pub struct MessageWriter(Mutex<State>);

#[pymethods]
impl MessageWriter {
    /// Creates an encoder. `header` is the message ID and flags; `skipped` lists bulk-loaded owners to omit.
    #[new]
    fn new(header: [u8; 4], question: &[u8], opt: &[u8], skipped: Vec<Vec<u8>>) -> PyResult<Self> {
        catch_panic(|| {
            let writer = transfer::MessageWriter::new(header, question, opt);
            Ok(MessageWriter(Mutex::new(State { writer, skipped: skipped.into_iter().collect() })))
        })
    }

    /// Adds records and returns any completed messages.
    fn add<'py>(&self, py: Python<'py>, records: Vec<RecordTuple<'py>>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        catch_panic(|| {
            let mut state = lock(&self.0);
            for (owner, rdtype, ttl_s, rdata) in &records {
                let record =
                    Record { owner: owner.as_bytes(), rdtype: *rdtype, ttl_s: *ttl_s, rdata: rdata.as_bytes() };
                state.writer.add(&record);
            }
            Ok(take_messages(py, &mut state))
        })
    }

    /// Adds `zonemodel` RRsets and returns any completed messages.
    fn add_rrsets<'py>(&self, py: Python<'py>, rrsets: Vec<Bound<'py, PyAny>>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        catch_panic(|| {
            let mut state = lock(&self.0);
            for rrset in &rrsets {
                let owner = rrset.getattr(intern!(py, "owner"))?.downcast_into::<PyBytes>()?;
                let rdtype = rrset.getattr(intern!(py, "rdtype"))?.extract()?;
                let ttl_s = rrset.getattr(intern!(py, "ttl_s"))?.extract()?;
                for rdata in rrset.getattr(intern!(py, "rdatas"))?.downcast::<PyTuple>()?.iter_borrowed() {
                    let rdata = rdata.downcast::<PyBytes>()?.as_bytes();
                    state.writer.add(&Record { owner: owner.as_bytes(), rdtype, ttl_s, rdata });
                }
            }
            Ok(take_messages(py, &mut state))
        })
    }

    /// Adds bulk-loaded records, starting at `segment`, until `min_bytes` of messages are ready.
    ///
    /// Returns the completed messages and the next segment, or `None` at the end of the zone.
    fn add_bulk<'py>(
        &self,
        py: Python<'py>,
        bulk: &BulkZone,
        segment: usize,
        min_bytes: usize,
    ) -> PyResult<(Vec<Bound<'py, PyBytes>>, Option<usize>)> {
        catch_panic(|| {
            let mut state = lock(&self.0);
            let State { writer, skipped } = &mut *state;
            let mut next = Some(segment);
            while let Some(segment) = next.filter(|_| writer.ready_bytes() < min_bytes) {
                next = bulk.0.for_each_record(segment, &mut |record| {
                    if skipped.is_empty() || !skipped.contains(record.owner) {
                        writer.add(record);
                    }
                });
            }
            Ok((take_messages(py, &mut state), next))
        })
    }

    /// Flushes and returns the remaining messages.
    fn finish<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        catch_panic(|| {
            let mut state = lock(&self.0);
            state.writer.flush();
            Ok(take_messages(py, &mut state))
        })
    }
}

fn take_messages<'py>(py: Python<'py>, state: &mut State) -> Vec<Bound<'py, PyBytes>> {
    state.writer.take().iter().map(|message| PyBytes::new(py, message)).collect()
}
