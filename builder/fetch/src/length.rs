use crate::error::MirrorFault;

/// The expected length of a file. There is always a limit, because a response cannot be verified
/// until it is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// The exact size in bytes.
    Exactly(u64),
    /// An upper bound in bytes.
    AtMost(u64),
}

impl Length {
    /// Returns the exact size in bytes, if known.
    pub const fn exact(self) -> Option<u64> {
        match self {
            Self::Exactly(length) => Some(length),
            Self::AtMost(_) => None,
        }
    }

    /// Checks the total length announced by the server.
    pub(crate) const fn check_announced(self, found: u64) -> Result<(), MirrorFault> {
        match self {
            Self::Exactly(expected) if found != expected => {
                Err(MirrorFault::WrongLength { expected, found })
            }
            Self::AtMost(limit) if found > limit => Err(MirrorFault::TooLong { limit }),
            _ => Ok(()),
        }
    }

    /// Checks the number of bytes received so far.
    pub(crate) const fn check_received(self, len: u64) -> Result<(), MirrorFault> {
        match self {
            Self::Exactly(limit) | Self::AtMost(limit) if len > limit => {
                Err(MirrorFault::TooLong { limit })
            }
            _ => Ok(()),
        }
    }

    /// Checks the final length after the body ended without a transport error.
    pub(crate) fn check_final(self, got: u64) -> Result<(), MirrorFault> {
        match self {
            Self::Exactly(expected) if got < expected => Err(MirrorFault::Cut {
                got,
                why: format!("expected {expected}"),
            }),
            _ => Ok(()),
        }
    }
}
