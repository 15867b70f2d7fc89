//! The name server's native data plane, built as the Python extension `server._native`.
//!
//! `zonefile` parses records, `compile` turns them into precompiled answers, `table` stores those and `query` serves
//! them. `ffi` contains the Python bindings. Anything unsupported falls back to the Python implementation.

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
    use crate::ffi::serve::{Limiter, PreparedZone, Tables, Worker};
    #[pymodule_export]
    use crate::ffi::transfer::MessageWriter;
}
