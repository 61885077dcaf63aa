//! A smoltcp network device connected to the switch.

use crate::switch::{PortId, Switch};
use smoltcp::phy::{Device, DeviceCapabilities, Medium, RxToken, TxToken};
use smoltcp::time::Instant;
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// Length of the Ethernet header.
const HEADER: usize = 14;

/// A switch port and the frames received on it.
pub(super) struct SwitchLink {
    switch: Switch,
    port: PortId,
    frames: Receiver<Arc<[u8]>>,
    inbox: VecDeque<Arc<[u8]>>,
    /// MTU in bytes.
    mtu: u16,
}

impl SwitchLink {
    pub(super) fn plug_into(switch: &Switch, mtu: u16) -> io::Result<Self> {
        let (port, frames) = switch.attach();
        Ok(Self {
            switch: switch.clone(),
            port,
            frames,
            inbox: VecDeque::new(),
            mtu,
        })
    }

    /// Waits up to `longest` for a frame.
    pub(super) fn wait_for_frame(&mut self, longest: Duration) {
        if self.inbox.is_empty() {
            self.inbox.extend(self.frames.recv_timeout(longest));
        }
        self.inbox.extend(self.frames.try_iter());
    }
}

impl Device for SwitchLink {
    type RxToken<'a> = IncomingFrame;
    type TxToken<'a> = TransmitToken<'a>;

    fn receive(&mut self, _: Instant) -> Option<(IncomingFrame, TransmitToken<'_>)> {
        let frame = self.inbox.pop_front()?;
        let answer = TransmitToken {
            switch: &self.switch,
            port: self.port,
        };
        Some((IncomingFrame(frame), answer))
    }

    fn transmit(&mut self, _: Instant) -> Option<TransmitToken<'_>> {
        Some(TransmitToken {
            switch: &self.switch,
            port: self.port,
        })
    }

    fn capabilities(&self) -> DeviceCapabilities {
        let mut capabilities = DeviceCapabilities::default();
        capabilities.medium = Medium::Ethernet;
        capabilities.max_transmission_unit = usize::from(self.mtu) + HEADER;
        capabilities
    }
}

/// A frame from the switch.
pub(super) struct IncomingFrame(Arc<[u8]>);

impl RxToken for IncomingFrame {
    fn consume<R, F: FnOnce(&[u8]) -> R>(self, read: F) -> R {
        read(&self.0)
    }
}

/// Token for sending a frame to the switch.
pub(super) struct TransmitToken<'a> {
    switch: &'a Switch,
    port: PortId,
}

impl TxToken for TransmitToken<'_> {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        let mut frame = vec![0; length];
        let result = write(&mut frame);
        self.switch.inject(self.port, &frame);
        result
    }
}
