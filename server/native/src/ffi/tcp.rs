//! Python bindings for answering the first query of TCP connections on the event loop.

use std::os::fd::IntoRawFd;
use std::time::Instant;

use pyo3::prelude::*;

use crate::ffi::catch_panic;
use crate::ffi::serve::Tables;
use crate::query::acceptor;

/// A query that was answered, for the query log.
#[pyclass(frozen, get_all)]
#[derive(Clone)]
pub struct TcpExchange {
    client: (String, u16),
    query: Vec<u8>,
    response: Vec<u8>,
}

/// A connection that Python continues to serve.
#[pyclass(frozen, get_all)]
pub struct TcpConnection {
    fd: i32,
    received: Vec<u8>,
    unsent: Vec<u8>,
}

/// What one call of `Acceptor::poll` did.
#[pyclass(frozen, get_all)]
#[derive(Default)]
pub struct TcpActivity {
    /// The RCODE of each response.
    rcodes: Vec<u8>,
    busy_s: f64,
    closed_connections: u64,
    exchanges: Vec<TcpExchange>,
    accept_error: Option<String>,
}

/// A TCP acceptor. Deleting it closes its descriptors.
#[pyclass]
pub struct Acceptor(acceptor::Acceptor);

#[pymethods]
impl Acceptor {
    #[new]
    fn new(socket: i32) -> PyResult<Self> {
        catch_panic(|| Ok(Acceptor(acceptor::Acceptor::new(socket)?)))
    }

    /// Returns a descriptor that is readable while `poll` has work to do.
    fn fileno(&self) -> PyResult<i32> {
        catch_panic(|| Ok(self.0.epoll.fd()))
    }

    /// Serves one batch. Lists exchanges only if `observed`.
    fn poll(&mut self, tables: &Tables, room: usize, observed: bool) -> PyResult<TcpActivity> {
        catch_panic(|| {
            let mut activity = TcpActivity::default();
            let result = self.0.poll(room, &mut |query, peer| {
                let started = Instant::now();
                let reply = tables.respond(query, Some(peer.ip()), true)?;
                activity.busy_s += started.elapsed().as_secs_f64();
                activity.rcodes.push(reply[3] & 0xF);
                if observed {
                    let client = (peer.ip().to_string(), peer.port());
                    activity.exchanges.push(TcpExchange { client, query: query.into(), response: reply.clone() });
                }
                Some(reply)
            });
            activity.closed_connections = std::mem::take(&mut self.0.closed);
            activity.accept_error = result.err().map(|error| error.to_string());
            Ok(activity)
        })
    }

    /// Passes ownership of the connections that need Python, or of `everything`, to the caller.
    fn take_handovers(&mut self, everything: bool) -> PyResult<Vec<TcpConnection>> {
        catch_panic(|| {
            if everything {
                self.0.hand_over_all();
            }
            let connections = self.0.handovers.drain(..).map(|each| TcpConnection {
                fd: each.stream.into_raw_fd(),
                received: each.received,
                unsent: each.unsent,
            });
            Ok(connections.collect())
        })
    }
}
