use crate::error::MirrorFault;

/// How long a file is, as far as that is known before it comes. There is always a limit: what
/// a server sends is unverified until its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// So many bytes.
    Exactly(u64),
    /// At most so many bytes.
    AtMost(u64),
}

impl Length {
    /// The number of bytes, when it is known.
    #[must_use]
    pub const fn exact(self) -> Option<u64> {
        match self {
            Self::Exactly(length) => Some(length),
            Self::AtMost(_) => None,
        }
    }

    /// The server says how long the whole file is.
    pub(crate) const fn announced(self, found: u64) -> Result<(), MirrorFault> {
        match self {
            Self::Exactly(expected) if found != expected => {
                Err(MirrorFault::WrongLength { expected, found })
            }
            Self::AtMost(limit) if found > limit => Err(MirrorFault::TooLong { limit }),
            _ => Ok(()),
        }
    }

    /// So many bytes have come so far.
    pub(crate) const fn after(self, len: u64) -> Result<(), MirrorFault> {
        match self {
            Self::Exactly(limit) | Self::AtMost(limit) if len > limit => {
                Err(MirrorFault::TooLong { limit })
            }
            _ => Ok(()),
        }
    }

    /// The body has ended, and the transport found nothing wrong with it.
    pub(crate) fn ended(self, got: u64) -> Result<(), MirrorFault> {
        match self {
            Self::Exactly(expected) if got < expected => Err(MirrorFault::Cut {
                got,
                why: format!("expected {expected}"),
            }),
            _ => Ok(()),
        }
    }
}
