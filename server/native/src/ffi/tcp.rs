//! Python bindings for answering the first query of TCP connections on the event loop.

use std::os::fd::IntoRawFd;
use std::time::Instant;

use pyo3::prelude::*;

use crate::ffi::catch_panic;
use crate::ffi::serve::Tables;
use crate::query::acceptor;

/// (client, query, response)
type Exchange = ((String, u16), Vec<u8>, Vec<u8>);
/// (descriptor, received data, unsent data)
type Handover = (i32, Vec<u8>, Vec<u8>);
/// The RCODE of each response, the seconds spent on them, the number of closed connections, and the exchanges.
type Activity = (Vec<u8>, f64, u64, Vec<Exchange>);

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

    /// Serves one batch, and returns its activity and any error from accepting. Lists exchanges only if `observed`.
    fn poll(&mut self, tables: &Tables, room: usize, observed: bool) -> PyResult<(Activity, Option<String>)> {
        catch_panic(|| {
            let (mut rcodes, mut busy_s, mut exchanges) = (Vec::new(), 0.0, Vec::new());
            let result = self.0.poll(room, &mut |query, peer| {
                let started = Instant::now();
                let reply = tables.respond(query, Some(peer.ip()), true)?;
                busy_s += started.elapsed().as_secs_f64();
                rcodes.push(reply[3] & 0xF);
                exchanges.extend(observed.then(|| ((peer.ip().to_string(), peer.port()), query.into(), reply.clone())));
                Some(reply)
            });
            let closed = std::mem::take(&mut self.0.closed);
            Ok(((rcodes, busy_s, closed, exchanges), result.err().map(|error| error.to_string())))
        })
    }

    /// Passes ownership of the connections that need Python, or of `everything`, to the caller.
    fn take_handovers(&mut self, everything: bool) -> PyResult<Vec<Handover>> {
        catch_panic(|| {
            if everything {
                self.0.hand_over_all();
            }
            Ok(self.0.handovers.drain(..).map(|each| (each.stream.into_raw_fd(), each.received, each.unsent)).collect())
        })
    }
}
