//! `secure_boot = "own"` and `encrypt` on booted nodes. Power cuts are in `replay`.

mod life;
mod modes;
mod recovery;
mod released;
mod threats;
