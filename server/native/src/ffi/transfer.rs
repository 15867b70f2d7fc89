//! Python bindings for encoding outgoing zone transfers.

use std::sync::Mutex;

use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::ffi::bulk::{BulkZone, RecordTuple};
use crate::ffi::catch_panic;
use crate::table::rcu::lock;
use crate::transfer::{self, Record};

/// The message encoder for one zone transfer.
#[pyclass(frozen)]
pub struct MessageWriter(Mutex<transfer::MessageWriter>);

#[pymethods]
impl MessageWriter {
    /// Creates an encoder. `header` is the message ID and flags.
    #[new]
    fn new(header: [u8; 4], question: &[u8], opt: &[u8]) -> PyResult<Self> {
        catch_panic(|| {
            let writer = transfer::MessageWriter::new(header, question, opt);
            Ok(MessageWriter(Mutex::new(writer)))
        })
    }

    /// Adds records and returns any completed messages.
    fn add<'py>(&self, py: Python<'py>, records: Vec<RecordTuple<'py>>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        catch_panic(|| {
            let mut writer = lock(&self.0);
            for (owner, rdtype, ttl_s, rdata) in &records {
                let record =
                    Record { owner: owner.as_bytes(), rdtype: *rdtype, ttl_s: *ttl_s, rdata: rdata.as_bytes() };
                writer.add(&record);
            }
            Ok(take_messages(py, &mut writer))
        })
    }

    /// Adds one page of a zone, except its apex. Returns any completed messages, or `None` after the last page.
    fn add_page<'py>(
        &self,
        py: Python<'py>,
        zone: &BulkZone,
        page: usize,
    ) -> PyResult<Option<Vec<Bound<'py, PyBytes>>>> {
        catch_panic(|| {
            let Some(nodes) = zone.0.nodes.page(page) else { return Ok(None) };
            let mut writer = lock(&self.0);
            for node in nodes.filter(|node| *node.name != *zone.0.apex) {
                for (rrset, rdata) in node.rrsets().flat_map(|rrset| rrset.rdatas().map(move |rdata| (rrset, rdata))) {
                    writer.add(&Record {
                        owner: node.name,
                        rdtype: rrset.rdtype,
                        ttl_s: node.ttl_s(rrset, rdata),
                        rdata,
                    });
                }
            }
            Ok(Some(take_messages(py, &mut writer)))
        })
    }

    /// Flushes and returns the remaining messages.
    fn finish<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
        catch_panic(|| {
            let mut writer = lock(&self.0);
            writer.flush();
            Ok(take_messages(py, &mut writer))
        })
    }
}

fn take_messages<'py>(py: Python<'py>, writer: &mut transfer::MessageWriter) -> Vec<Bound<'py, PyBytes>> {
    writer.take().iter().map(|message| PyBytes::new(py, message)).collect()
}
