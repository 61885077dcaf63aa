//! One attempt to get a file from one place.

use crate::error::MirrorFault;
use std::io;

/// How an attempt ends badly: by the place's fault, or by ours.
pub(crate) enum AttemptError {
    Fault(MirrorFault),
    Sink(io::Error),
}

impl From<MirrorFault> for AttemptError {
    fn from(fault: MirrorFault) -> Self {
        Self::Fault(fault)
    }
}
