//! A single attempt to fetch a file from one location.

use crate::error::MirrorFault;
use std::io;

/// A failed attempt, caused either by the mirror or by the local sink.
pub(crate) enum AttemptError {
    Fault(MirrorFault),
    Sink(io::Error),
}

impl From<MirrorFault> for AttemptError {
    fn from(fault: MirrorFault) -> Self {
        Self::Fault(fault)
    }
}
