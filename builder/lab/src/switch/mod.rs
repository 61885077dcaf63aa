//! A learning Ethernet switch over unix stream sockets.
//!
//! Each port is a listening unix socket that one QEMU process connects to (`-netdev stream`). On
//! the wire, each frame is prefixed with its length as four big-endian bytes. A port has a reader
//! thread that forwards frames and a writer thread with a bounded queue, so a guest that stops
//! reading loses frames, as on a real wire, without blocking other ports. Ports can be disconnected
//! and reconnected at runtime. When emulating a platform's network, [`NetworkRules`] decide which
//! frames pass.

mod rules;

pub(crate) use rules::GATEWAY_MAC;
pub use rules::{GuestAddress, NetworkRules, Reach};

use rules::{ForwardDecision, Mac};
use std::collections::HashMap;
use std::io::{self, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};

/// Maximum length of a unix socket path in bytes (`sun_path` in unix(7), excluding the trailing
/// NUL).
pub const MAX_SOCKET_PATH: usize = 107;
/// The longest frame QEMU sends (64 KiB with offloads, plus headers).
const MAX_FRAME: u32 = 1 << 17;
/// Number of frames queued for a slow port before frames are dropped.
const QUEUE: usize = 1024;

struct Port {
    sender: SyncSender<Arc<[u8]>>,
    cut: Arc<AtomicBool>,
    /// The guest's VLAN, if it tags its frames. Other ports receive them untagged.
    vlan: Option<u16>,
    /// The machine on this port; `None` for the gateway.
    guest: Option<GuestAddress>,
}

#[derive(Default)]
struct Fabric {
    rules: NetworkRules,
    ports: Vec<Port>,
    learned: HashMap<Mac, usize>,
}

/// An Ethernet switch. Ports stay open until the process exits; only guests close connections.
#[derive(Clone, Default)]
pub struct Switch {
    fabric: Arc<Mutex<Fabric>>,
}

/// Index of a switch port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortId(usize);

impl Switch {
    /// Creates a switch that has no ports and enforces `rules`.
    pub fn new(rules: NetworkRules) -> Self {
        let fabric = Fabric {
            rules,
            ..Fabric::default()
        };
        Self {
            fabric: Arc::new(Mutex::new(fabric)),
        }
    }

    pub fn rules(&self) -> NetworkRules {
        self.lock().rules
    }

    /// Opens a port that listens at `path`. A guest may connect, disconnect and reconnect.
    ///
    /// # Errors
    /// Fails if the socket cannot be created.
    pub fn listen(&self, path: &Path) -> io::Result<PortId> {
        let listener = UnixListener::bind(path).map_err(|e| {
            io::Error::new(e.kind(), format!("listening at {}: {e}", path.display()))
        })?;
        let (id, receiver) = self.attach();
        let current: Arc<Mutex<Option<UnixStream>>> = Arc::default();
        let writer_stream = Arc::clone(&current);
        spawn_port_thread(path, "writer", move || {
            write_frames(&receiver, &writer_stream)
        })?;
        let switch = self.clone();
        spawn_port_thread(path, "reader", move || {
            for stream in listener.incoming().map_while(Result::ok) {
                if let Ok(writer) = stream.try_clone() {
                    *current.lock().unwrap_or_else(PoisonError::into_inner) = Some(writer);
                    // An error means that the guest disconnected; wait for the next connection.
                    let _ = switch.read_frames(id, stream);
                    *current.lock().unwrap_or_else(PoisonError::into_inner) = None;
                }
            }
        })?;
        Ok(id)
    }

    /// Opens an in-process port. Read frames from the receiver and send them with
    /// [`Switch::inject`].
    pub fn attach(&self) -> (PortId, Receiver<Arc<[u8]>>) {
        let (sender, receiver) = sync_channel(QUEUE);
        let mut fabric = self.lock();
        fabric.ports.push(Port {
            sender,
            cut: Arc::default(),
            vlan: None,
            guest: None,
        });
        (PortId(fabric.ports.len() - 1), receiver)
    }

    /// Forwards a frame sent by the guest on port `from`.
    pub fn inject(&self, from: PortId, frame: &[u8]) {
        let mut fabric = self.lock();
        let port = &fabric.ports[from.0];
        if port.cut.load(Ordering::Relaxed) {
            return;
        }
        match port.vlan {
            None => fabric.forward(from, frame),
            Some(vlan) => {
                if let Some(frame) = strip_vlan_tag(frame, vlan) {
                    fabric.forward(from, &frame);
                }
            }
        }
    }

    /// Sets a port's VLAN (IEEE 802.1Q). The switch strips the tag from the guest's frames, adds it
    /// to frames sent to the guest, and drops guest frames that lack it.
    pub fn set_vlan(&self, port: PortId, vlan: Option<u16>) {
        self.lock().ports[port.0].vlan = vlan;
    }

    /// Records which machine is connected to a port.
    pub fn set_guest(&self, port: PortId, guest: GuestAddress) {
        self.lock().ports[port.0].guest = Some(guest);
    }

    /// Disconnects or reconnects a port.
    pub fn set_cut(&self, port: PortId, cut: bool) {
        self.lock().ports[port.0].cut.store(cut, Ordering::Relaxed);
    }

    /// Whether a port is disconnected.
    pub fn is_cut(&self, port: PortId) -> bool {
        self.lock().ports[port.0].cut.load(Ordering::Relaxed)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Fabric> {
        self.fabric.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn read_frames(&self, from: PortId, mut stream: UnixStream) -> io::Result<()> {
        loop {
            let mut length = [0; 4];
            stream.read_exact(&mut length)?;
            let length = u32::from_be_bytes(length);
            if length > MAX_FRAME {
                return Err(io::Error::other("a frame longer than any QEMU sends"));
            }
            let mut frame = vec![0; length as usize];
            stream.read_exact(&mut frame)?;
            self.inject(from, &frame);
        }
    }
}

impl Fabric {
    fn forward(&mut self, from: PortId, frame: &[u8]) {
        let (Some(to), Some(source)) = (read_mac(frame, 0), read_mac(frame, 6)) else {
            return;
        };
        let way = self
            .rules
            .route_frame(self.ports[from.0].guest.as_ref(), frame);
        if way == ForwardDecision::Lost {
            return;
        }
        self.learned.insert(source, from.0);
        if let ForwardDecision::Deliver(address) = way
            && let Some((number, guest)) = self.find_guest(|guest| guest.address == address)
        {
            // Rewrite the MAC addresses like a router: from the gateway to the destination machine.
            let routed = [&guest.mac[..], &to, &frame[TYPE..]].concat();
            self.ports[number].send(&routed.into());
            return;
        }
        let known = self.learned.get(&to).copied().filter(|_| to[0] & 1 == 0);
        let shared: Arc<[u8]> = frame.into();
        for (number, port) in self.ports.iter().enumerate() {
            let wanted = match way {
                ForwardDecision::Flat => known.is_none_or(|known| known == number),
                _ => port.guest.is_none(),
            };
            if wanted && number != from.0 {
                port.send(&shared);
            }
        }
    }

    /// Returns the port index and address of the first matching guest.
    fn find_guest(
        &self,
        is_wanted: impl Fn(&GuestAddress) -> bool,
    ) -> Option<(usize, GuestAddress)> {
        self.ports
            .iter()
            .enumerate()
            .find_map(|(number, port)| Some((number, port.guest.filter(|one| is_wanted(one))?)))
    }
}

impl Port {
    fn send(&self, frame: &Arc<[u8]>) {
        if self.cut.load(Ordering::Relaxed) {
            return;
        }
        let frame = match self.vlan {
            None => Arc::clone(frame),
            Some(vlan) => add_vlan_tag(frame, vlan),
        };
        match self.sender.try_send(frame) {
            Ok(()) | Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => {}
        }
    }
}

/// Offset of the EtherType or VLAN tag, after the two MAC addresses.
const TYPE: usize = 12;
/// EtherType that introduces a VLAN tag (IEEE 802.1Q).
const TAG: [u8; 2] = [0x81, 0x00];

/// Strips the tag of `vlan` from a frame. Returns `None` if the frame is untagged or on a different
/// VLAN.
fn strip_vlan_tag(frame: &[u8], vlan: u16) -> Option<Vec<u8>> {
    let (addresses, rest) = frame.split_at_checked(TYPE)?;
    let (tag, rest) = rest.split_at_checked(4)?;
    let [a, b, high, low] = tag.try_into().ok()?;
    // The upper bits are the frame's priority.
    let number = u16::from_be_bytes([high, low]) & 0x0fff;
    ([a, b] == TAG && number == vlan).then(|| [addresses, rest].concat())
}

fn add_vlan_tag(frame: &[u8], vlan: u16) -> Arc<[u8]> {
    let (addresses, rest) = frame.split_at(TYPE.min(frame.len()));
    [addresses, &TAG, &vlan.to_be_bytes(), rest].concat().into()
}

fn read_mac(frame: &[u8], at: usize) -> Option<Mac> {
    frame.get(at..at + 6)?.try_into().ok()
}

fn spawn_port_thread(
    path: &Path,
    role: &str,
    body: impl FnOnce() + Send + 'static,
) -> io::Result<()> {
    let port = path.file_stem().unwrap_or_default().to_string_lossy();
    std::thread::Builder::new()
        .name(format!("{role} {port}"))
        .spawn(body)
        .map(drop)
}

fn write_frames(frames: &Receiver<Arc<[u8]>>, stream: &Mutex<Option<UnixStream>>) {
    let mut wire = Vec::new();
    for frame in frames {
        let Ok(length) = u32::try_from(frame.len()) else {
            continue;
        };
        wire.clear();
        wire.extend_from_slice(&length.to_be_bytes());
        wire.extend_from_slice(&frame);
        let target = stream
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_ref()
            .and_then(|stream| stream.try_clone().ok());
        if let Some(mut target) = target {
            // Drop the frame if the guest has disconnected.
            let _ = target.write_all(&wire);
        }
    }
}

/// Returns the path of a port's socket in the lab's socket directory.
pub fn socket_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}.net"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn frame(to: u8, from: u8, body: &[u8]) -> Vec<u8> {
        let mut frame = vec![2, 0, 0, 0, 0, to, 2, 0, 0, 0, 0, from];
        frame.extend_from_slice(body);
        frame
    }

    fn send(stream: &mut UnixStream, frame: &[u8]) {
        let length = u32::try_from(frame.len()).unwrap();
        stream.write_all(&length.to_be_bytes()).unwrap();
        stream.write_all(frame).unwrap();
    }

    fn receive(stream: &mut UnixStream) -> Option<Vec<u8>> {
        stream
            .set_read_timeout(Some(Duration::from_millis(400)))
            .unwrap();
        let mut length = [0; 4];
        stream.read_exact(&mut length).ok()?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut frame).ok()?;
        Some(frame)
    }

    #[test]
    fn floods_learns_and_disconnects() {
        let dir = tempfile::tempdir().unwrap();
        let switch = Switch::new(NetworkRules::default());
        let mut ports = Vec::new();
        let mut guests = Vec::new();
        for name in ["a", "b", "c"] {
            let path = socket_path(dir.path(), name);
            ports.push(switch.listen(&path).unwrap());
            guests.push(UnixStream::connect(&path).unwrap());
        }
        std::thread::sleep(Duration::from_millis(100));
        // Unknown destination: flood to all other ports.
        let hello = frame(2, 1, b"hello");
        send(&mut guests[0], &hello);
        assert_eq!(receive(&mut guests[1]), Some(hello.clone()));
        assert_eq!(receive(&mut guests[2]), Some(hello));
        // Learned destination: deliver to that port only.
        let answer = frame(1, 2, b"answer");
        send(&mut guests[1], &answer);
        assert_eq!(receive(&mut guests[0]), Some(answer.clone()));
        assert_eq!(receive(&mut guests[2]), None);
        // A disconnected port neither sends nor receives until it is reconnected.
        switch.set_cut(ports[0], true);
        send(&mut guests[1], &answer);
        assert_eq!(receive(&mut guests[0]), None);
        send(&mut guests[0], &frame(2, 1, b"lost"));
        assert_eq!(receive(&mut guests[1]), None);
        switch.set_cut(ports[0], false);
        send(&mut guests[1], &answer);
        assert_eq!(receive(&mut guests[0]), Some(answer));
    }

    #[test]
    fn vlan_tag_is_stripped_on_ingress_and_added_on_egress() {
        let switch = Switch::new(NetworkRules::default());
        let (tagging, seen) = switch.attach();
        let (plain, others) = switch.attach();
        switch.set_vlan(tagging, Some(40));
        let hello = frame(9, 1, b"\x08\x00hello");
        let with_tag = add_vlan_tag(&hello, 40);
        assert_eq!(with_tag[TYPE..TYPE + 4], [0x81, 0x00, 0, 40]);
        switch.inject(tagging, &with_tag);
        assert_eq!(others.try_recv().unwrap().to_vec(), hello);
        // Untagged frames and frames for a different VLAN are dropped.
        switch.inject(tagging, &hello);
        switch.inject(tagging, &add_vlan_tag(&hello, 41));
        assert!(others.try_recv().is_err());
        let answer = frame(1, 9, b"\x08\x00answer");
        switch.inject(plain, &answer);
        assert_eq!(seen.try_recv().unwrap(), add_vlan_tag(&answer, 40));
    }

    type Frames = Receiver<Arc<[u8]>>;

    /// Creates a network of two machines and a gateway with the given reach.
    fn network(reach: Reach) -> (Switch, [PortId; 3], [Frames; 3]) {
        let switch = Switch::new(NetworkRules {
            reach,
            ..NetworkRules::default()
        });
        let [a, b, gateway] = [(); 3].map(|()| switch.attach());
        for (port, last) in [(a.0, 1), (b.0, 2)] {
            let guest = GuestAddress {
                mac: [2, 0, 0, 0, 0, last],
                address: [10, 0, 0, last].into(),
                gateway: [10, 0, 0, 9].into(),
            };
            switch.set_guest(port, guest);
        }
        (switch, [a.0, b.0, gateway.0], [a.1, b.1, gateway.1])
    }

    /// Builds a frame with an IP packet from 10.0.0.1 to 10.0.0.`to`.
    fn packet(card: u8, to: u8) -> Vec<u8> {
        let mut body = vec![8, 0, 0x45, 0, 0, 20];
        body.extend([0; 8]);
        body.extend([10, 0, 0, 1, 10, 0, 0, to]);
        frame(card, 1, &body)
    }

    #[test]
    fn routed_network_delivers_through_the_gateway() {
        let (switch, [a, ..], [_, at_b, at_gateway]) = network(Reach::Routed);
        switch.inject(a, &packet(9, 2));
        // The source MAC is the gateway's and the destination MAC is the machine's.
        let arrived = at_b.try_recv().unwrap();
        assert_eq!(arrived[..12], [2, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 9]);
        assert_eq!(arrived[12..], packet(9, 2)[12..]);
        assert!(at_gateway.try_recv().is_err());
        // Packets for unknown addresses go to the gateway.
        switch.inject(a, &packet(9, 77));
        assert_eq!(at_gateway.try_recv().unwrap().to_vec(), packet(9, 77));
        assert!(at_b.try_recv().is_err());
    }

    #[test]
    fn isolated_guest_reaches_only_the_gateway() {
        let (switch, [a, _, gateway], [at_a, at_b, at_gateway]) = network(Reach::Alone);
        switch.inject(a, &packet(2, 2));
        assert!(at_b.try_recv().is_err());
        assert!(at_gateway.try_recv().is_ok());
        switch.inject(gateway, &frame(1, 9, b"answer"));
        assert!(at_a.try_recv().is_ok() && at_b.try_recv().is_err());
    }

    #[test]
    fn guest_can_reconnect() {
        let dir = tempfile::tempdir().unwrap();
        let switch = Switch::new(NetworkRules::default());
        let (a, b) = (socket_path(dir.path(), "a"), socket_path(dir.path(), "b"));
        switch.listen(&a).unwrap();
        switch.listen(&b).unwrap();
        let mut peer = UnixStream::connect(&b).unwrap();
        drop(UnixStream::connect(&a).unwrap());
        std::thread::sleep(Duration::from_millis(100));
        let mut again = UnixStream::connect(&a).unwrap();
        std::thread::sleep(Duration::from_millis(100));
        let hello = frame(9, 1, b"hello");
        send(&mut again, &hello);
        assert_eq!(receive(&mut peer), Some(hello));
    }
}
