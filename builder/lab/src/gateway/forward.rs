//! Forwards connections from a loopback port to a node's port.

use super::host::ForwardRule;
use imgbuild_base::{AnyError, Failure};
use smoltcp::iface::{Interface, SocketHandle, SocketSet};
use smoltcp::socket::tcp::{self, State};
use smoltcp::time::Duration;
use smoltcp::wire::{IpAddress, IpListenEndpoint};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

/// Buffer size for each direction of a connection, in bytes.
const BUFFER: usize = 64 << 10;
/// Start of the dynamic port range (RFC 6335 6).
const FIRST_PORT: u16 = 49152;
/// Timeout after which an unresponsive node is considered gone.
const NODE_TIMEOUT: Duration = Duration::from_secs(30);
/// Without these probes, [`NODE_TIMEOUT`] would also end connections that are merely idle.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// Allocates source ports. All listeners share it, since several may have the same destination.
pub(super) struct SourcePorts(u16);

impl SourcePorts {
    pub(super) const fn new() -> Self {
        Self(FIRST_PORT)
    }

    fn next_port(&mut self) -> u16 {
        let port = self.0;
        self.0 = port.checked_add(1).unwrap_or(FIRST_PORT);
        port
    }
}

/// A loopback listener and its open connections.
pub(super) struct ForwardListener {
    forward: ForwardRule,
    /// The node's port, which can change while the gateway runs.
    pub(super) target: Arc<AtomicU16>,
    listener: TcpListener,
    port: u16,
    open: Vec<ForwardedConnection>,
}

struct ForwardedConnection {
    here: TcpStream,
    there: SocketHandle,
    /// The loopback side reached EOF.
    said_all: bool,
    /// The node's EOF was passed on to the loopback side.
    heard_all: bool,
    broken: bool,
}

impl ForwardListener {
    pub(super) fn new(forward: ForwardRule) -> Result<Self, AnyError> {
        let local = forward.local.unwrap_or(0);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, local)).map_err(|error| {
            Failure::Cluster
                .error(format!("cannot listen on 127.0.0.1:{local}: {error}"))
                .hint("pass --forward with a different local port, or with none to get a free one")
        })?;
        listener.set_nonblocking(true)?;
        Ok(Self {
            forward,
            target: Arc::new(forward.to.port().into()),
            port: listener.local_addr()?.port(),
            listener,
            open: Vec::new(),
        })
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }

    /// Accepts new connections and opens the matching connections to the node.
    pub(super) fn accept(
        &mut self,
        interface: &mut Interface,
        sockets: &mut SocketSet<'_>,
        ports: &mut SourcePorts,
    ) {
        while let Ok((here, _)) = self.listener.accept() {
            let buffer = || tcp::SocketBuffer::new(vec![0; BUFFER]);
            let mut socket = tcp::Socket::new(buffer(), buffer());
            socket.set_nagle_enabled(false);
            socket.set_timeout(Some(NODE_TIMEOUT));
            socket.set_keep_alive(Some(KEEP_ALIVE_INTERVAL));
            let from = IpListenEndpoint {
                addr: self.forward.from.map(IpAddress::from),
                port: ports.next_port(),
            };
            let ready = here.set_nonblocking(true).is_ok() && here.set_nodelay(true).is_ok();
            self.forward
                .to
                .set_port(self.target.load(Ordering::Relaxed));
            let begun = socket.connect(interface.context(), self.forward.to, from);
            // Otherwise, dropping the stream closes it.
            if ready && begun.is_ok() {
                self.open.push(ForwardedConnection {
                    here,
                    there: sockets.add(socket),
                    said_all: false,
                    heard_all: false,
                    broken: false,
                });
            }
        }
    }

    /// Transfers pending data in both directions.
    pub(super) fn pump(&mut self, sockets: &mut SocketSet<'_>) {
        self.open.retain_mut(|connection| {
            let socket = sockets.get_mut::<tcp::Socket<'_>>(connection.there);
            connection.pump(socket);
            let over = !socket.is_open() && !socket.can_recv();
            if over || connection.broken {
                sockets.remove(connection.there);
            }
            !over && !connection.broken
        });
    }
}

impl ForwardedConnection {
    fn pump(&mut self, socket: &mut tcp::Socket<'_>) {
        while socket.can_recv() && !self.broken {
            let mut stuck = false;
            // Socket errors show up in the socket's state.
            let _ = socket.recv(|bytes| {
                let tried = self.here.write(bytes);
                (bytes_transferred(tried, &mut stuck, &mut self.broken), ())
            });
            if stuck {
                break;
            }
        }
        while socket.can_send() && !self.said_all && !self.broken {
            let mut stuck = false;
            let _ = socket.send(|room| {
                let tried = self.here.read(room);
                self.said_all = matches!(tried, Ok(0));
                (bytes_transferred(tried, &mut stuck, &mut self.broken), ())
            });
            if stuck {
                break;
            }
            if self.said_all {
                socket.close();
            }
        }
        let finished = !socket.may_recv() && !matches!(socket.state(), State::SynSent);
        if finished && !socket.can_recv() && !self.heard_all {
            self.heard_all = true;
            // The other end may already be closed.
            let _ = self.here.shutdown(Shutdown::Write);
        }
        if self.broken {
            socket.abort();
        }
    }
}

/// Returns the number of bytes that a non-blocking call transferred. Sets `stuck` on any error, and
/// `broken` on any error other than `WouldBlock`.
fn bytes_transferred(tried: io::Result<usize>, stuck: &mut bool, broken: &mut bool) -> usize {
    tried.unwrap_or_else(|error| {
        *stuck = true;
        *broken |= error.kind() != ErrorKind::WouldBlock;
        0
    })
}
