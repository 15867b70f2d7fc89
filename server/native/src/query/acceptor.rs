//! The first query of each TCP connection.
//!
//! Most clients send one query and close, and an asyncio transport costs more than that whole exchange. A connection
//! that does anything else is handed over to Python.
#![forbid(unsafe_code)]

use std::collections::HashMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::{AsRawFd, RawFd};

use crate::sys::{self, event::Epoll};

const READ_LEN: usize = 1024;
/// Maximum connections that one call of `Acceptor::poll` accepts.
const MAX_ACCEPTS: usize = 64;

/// Returns the response to a query, or `None` if Python must handle it.
pub type Answerer<'a> = dyn FnMut(&[u8], SocketAddr) -> Option<Vec<u8>> + 'a;

pub struct Connection {
    pub stream: TcpStream,
    pub received: Vec<u8>,
    pub unsent: Vec<u8>,
    peer: SocketAddr,
    is_answered: bool,
    /// The number of connections accepted before this one.
    number: u64,
}

impl Connection {
    /// Reads once and answers if possible. Returns whether Python must take over, or an error if the client is gone.
    fn advance(&mut self, answer: &mut Answerer<'_>) -> io::Result<bool> {
        let mut buffer = [0; READ_LEN];
        let data = match self.stream.read(&mut buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            length => &buffer[..length?],
        };
        let query = data.get(2..).filter(|query| !self.is_answered && data[..2] == (query.len() as u16).to_be_bytes());
        let Some(reply) = query.and_then(|query| answer(query, self.peer)) else {
            self.received = data.into();
            return Ok(true);
        };
        let framed = [&(reply.len() as u16).to_be_bytes(), &*reply].concat();
        self.unsent = framed[self.stream.write(&framed).unwrap_or(0)..].into();
        self.is_answered = true;
        Ok(!self.unsent.is_empty())
    }
}

pub struct Acceptor {
    pub epoll: Epoll,
    open: HashMap<RawFd, Connection>,
    /// Connections for Python to take over.
    pub handovers: Vec<Connection>,
    /// Number of connections that ended without a handover.
    pub closed: u64,
    accepted: u64,
    listener: TcpListener,
}

impl Acceptor {
    /// Duplicates a non-blocking listening socket.
    pub fn new(socket: RawFd) -> io::Result<Self> {
        let (epoll, listener) = (Epoll::new()?, TcpListener::from(sys::duplicate(socket)?));
        epoll.watch(&listener)?;
        Ok(Acceptor { epoll, open: HashMap::new(), handovers: Vec::new(), closed: 0, accepted: 0, listener })
    }

    /// Serves the readable connections and accepts a batch of new ones. Beyond `room`, all are handed over.
    pub fn poll(&mut self, room: usize, answer: &mut Answerer<'_>) -> io::Result<()> {
        let mut can_accept = false;
        for fd in self.epoll.ready()? {
            can_accept |= fd == self.listener.as_raw_fd();
            self.advance(fd, answer);
        }
        for _ in (0..MAX_ACCEPTS).take_while(|_| can_accept) {
            let (stream, peer) = match self.listener.accept() {
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::ConnectionAborted) => break,
                accepted => accepted?,
            };
            let (fd, number) = (stream.as_raw_fd(), self.accepted);
            stream.set_nonblocking(true)?;
            self.epoll.watch(&stream)?;
            self.open
                .insert(fd, Connection { stream, received: vec![], unsent: vec![], peer, is_answered: false, number });
            self.accepted += 1;
            if self.open.len() + self.handovers.len() > room {
                self.hand_over_all();
            }
            self.advance(fd, answer);
        }
        Ok(())
    }

    fn advance(&mut self, fd: RawFd, answer: &mut Answerer<'_>) {
        match self.open.get_mut(&fd).map(|connection| connection.advance(answer)) {
            Some(Ok(true)) => self.hand_over(fd),
            Some(Err(_)) => {
                self.open.remove(&fd);
                self.closed += 1;
            }
            _ => (),
        }
    }

    fn hand_over(&mut self, fd: RawFd) {
        let Some(connection) = self.open.remove(&fd) else { return };
        _ = self.epoll.unwatch(&connection.stream);
        self.handovers.push(connection);
    }

    /// Hands over every connection, oldest first, so that the connection limits apply in order of arrival.
    pub fn hand_over_all(&mut self) {
        let mut open = Vec::from_iter(self.open.keys().copied());
        open.sort_by_key(|fd| self.open[fd].number);
        open.into_iter().for_each(|fd| self.hand_over(fd));
    }
}
