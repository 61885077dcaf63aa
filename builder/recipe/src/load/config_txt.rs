//! Reads `image.config_txt` and `node.image.config_txt`.

use crate::checker::{Reported, Table, error_at};
use crate::keys::image as keys;
use crate::resolved::Board;
use crate::values::ConfigLine;

/// Settings managed by imgbuild, each with a hint about what to use instead.
const OWNED: [(&[&str], &str); 4] = [
    (
        &["kernel", "initramfs", "ramfsfile", "ramfsaddr", "os_prefix"],
        "the first lines of config.txt select the kernel, and `imgbuild deploy` changes them",
    ),
    (&["cmdline"], "set kernel parameters in `kernel.args`"),
    (
        &["include", "overlay_prefix"],
        "put all lines here; for an overlay, save NAME.dtbo next to the recipe",
    ),
    (
        &["arm_64bit", "upstream_kernel"],
        "it is determined by `image.arch` and Debian's kernel",
    ),
];

/// Returns the section's config.txt lines, if it sets any.
pub(super) fn read(table: &Table<'_>, board: Board) -> Result<Option<Vec<ConfigLine>>, Reported> {
    let Some(lines) = table.get_optional(&keys::CONFIG_TXT)? else {
        return Ok(None);
    };
    let path = table.key_path(&keys::CONFIG_TXT);
    if board != Board::RaspberryPi && !lines.value.is_empty() {
        let message = format!("`{path}`: a virtual machine has no config.txt");
        return Err(table.checker().report(
            error_at(lines.span, message)
                .label("only for board = \"raspberry-pi\"")
                .help("remove it; set kernel parameters in `kernel.args`"),
        ));
    }
    let mut wrong = None;
    for line in &lines.value {
        let key = line.value.key();
        let owned = OWNED.iter().find(|(keys, _)| keys.contains(&key));
        if let Some((_, help)) = owned {
            let message = format!("`{path}`: {key} is set by imgbuild");
            let found = error_at(line.span.clone(), message).label("not allowed in a recipe");
            wrong = Some(table.checker().report(found.help(*help)));
        }
    }
    let lines = lines.value.into_iter().map(|line| line.value);
    wrong.map_or_else(|| Ok(Some(lines.collect())), Err)
}
