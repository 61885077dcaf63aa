//! Tests `secure_boot = "own"` and `encrypt` on booted nodes. Power cuts are covered in `replay`.

mod first_boot;
mod life;
mod modes;
mod new_secret;
mod recovery;
mod released;
mod tampering;
mod threats;
