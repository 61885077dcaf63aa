//! Ports for programs that bind them later.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU32, Ordering};

/// Below Linux's ephemeral ports, any of which an outgoing connection could take meanwhile.
const FIRST: u32 = 12_000;
const COUNT: u32 = 20_000;

/// Returns an unused local port, and a different one each time.
pub fn free_port() -> u16 {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    // Test programs that run side by side begin far apart, although their process IDs are close.
    let start = std::process::id() % COUNT * 7919;
    loop {
        let offset = (start + TAKEN.fetch_add(1, Ordering::SeqCst)) % COUNT;
        let port = u16::try_from(FIRST + offset).unwrap();
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}
