//! Python bindings. Every entry point catches panics, which PyO3 would otherwise raise as `BaseException`.
#![forbid(unsafe_code)]

pub mod bulk;
pub mod serve;
pub mod tcp;
pub mod transfer;

use std::any::Any;
use std::panic::{self, AssertUnwindSafe};

use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;

/// Runs `call` and converts a panic to `RuntimeError`.
pub fn catch_panic<T>(call: impl FnOnce() -> PyResult<T>) -> PyResult<T> {
    panic::catch_unwind(AssertUnwindSafe(call))
        .unwrap_or_else(|payload| Err(PyRuntimeError::new_err(panic_message(&*payload))))
}

fn panic_message(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| payload.downcast_ref::<&str>().copied()).unwrap_or("panic without a message").to_owned()
}
