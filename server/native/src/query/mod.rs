//! Query handling: UDP I/O, answer lookup, cookies and response rate limiting.

pub mod batch;
pub mod cookie;
pub mod matcher;
pub mod rrl;
pub mod worker;
