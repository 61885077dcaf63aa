//! The Raspberry Pi models that a written card supports.

use crate::medium::{LARGEST, Medium};
use crate::opened::OpenedDisk;
use imgbuild_system::boot::PiBoards;
use std::path::Path;

/// Returns the models that a card or image supports, or `None` if it is unreadable or not for a
/// Raspberry Pi. That is not an error, since `flash` also writes third-party images.
pub fn supported_by_card(path: &Path) -> Option<PiBoards> {
    let card = OpenedDisk::new(Medium::open(path, LARGEST).ok()?).ok()?;
    let config = card.read_text("config.txt").ok()??;
    PiBoards::from_card(config.as_bytes(), |name| {
        card.files().any(|(path, _)| path.as_str() == name)
    })
}
