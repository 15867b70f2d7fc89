//! Query handling: socket I/O, answer lookup, cookies and response rate limiting.

pub mod acceptor;
pub mod cookie;
mod denial;
mod lookup;
pub mod matcher;
mod proxy;
pub mod queue;
pub mod rrl;
pub mod worker;
mod writer;
