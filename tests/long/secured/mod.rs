//! Tests `secure_boot = "own"` and `encrypt` on booted nodes. Power cuts are covered in `replay`.

mod life;
mod modes;
mod recovery;
mod released;
mod tampering;
mod threats;
