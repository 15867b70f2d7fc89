//! The name server's native data plane, built as the Python extension `server._native`.
//!
//! `zonefile` parses records, `table` groups and stores them as RRsets, and `query` assembles responses from those.
//! `ffi` contains the Python bindings, and `sys` the system calls.

mod ffi;
mod name;
mod query;
mod record;
mod sys;
mod table;
mod transfer;
mod zonefile;

#[pyo3::pymodule]
mod _native {
    #[pymodule_export]
    use crate::ffi::bulk::{BulkZone, BulkZoneBuilder, ZoneWeights};
    #[pymodule_export]
    use crate::ffi::serve::{Limiter, Tables, UdpEvent, Worker, WorkerCounts};
    #[pymodule_export]
    use crate::ffi::tcp::{Acceptor, TcpActivity, TcpConnection, TcpExchange};
    #[pymodule_export]
    use crate::ffi::transfer::MessageWriter;

    /// The type stubs at build time, which Python uses to detect an outdated build.
    #[pymodule_export]
    const STUBS: &str = include_str!("../../_native.pyi");
}
