//! The name server's native data plane, built as the Python extension `server._native`.
//!
//! `zonefile` parses records, `compile` groups them into RRsets, `table` stores those and `query` assembles responses
//! from them. `ffi` contains the Python bindings.

mod compile;
mod ffi;
mod name;
mod query;
mod record;
mod table;
mod transfer;
mod zonefile;

#[pyo3::pymodule]
mod _native {
    #[pymodule_export]
    use crate::ffi::bulk::{BulkZone, BulkZoneBuilder};
    #[pymodule_export]
    use crate::ffi::serve::{Limiter, Tables, Worker};
    #[pymodule_export]
    use crate::ffi::transfer::MessageWriter;
}
