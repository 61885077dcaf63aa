//! Boot files for the Raspberry Pi, whose firmware reads `config.txt`.

mod boards;
mod device_trees;
mod fdt;
mod firmware;
mod idle_lines;

pub use boards::PiBoards;
pub use idle_lines::{IdleConfigLine, check_config_lines};

use super::error::BootError;
use super::options::{BootOptions, command_line};
use super::partition::BootPartition;
use crate::BaseSystem;
use imgbuild_base::Tree;
use imgbuild_formats::boot_partition::raspberry_pi::start_file;
use imgbuild_formats::boot_partition::{FIRST_START, INITRAMFS, KERNEL, PI_COMMAND_LINE};
use imgbuild_recipe::values::ConfigLine;
use minijinja::syntax::SyntaxConfig;

/// Formats the `config.txt` lines from the recipe.
fn format_recipe_lines(lines: &[ConfigLine]) -> String {
    let head = (!lines.is_empty()).then_some("# From `image.config_txt` in the recipe.\n");
    let lines = lines.iter().map(|line| format!("{line}\n"));
    head.map(str::to_owned).into_iter().chain(lines).collect()
}

/// Builds the files of the boot partition.
pub(super) fn build_files(
    base: &BaseSystem,
    options: &BootOptions<'_>,
    initramfs: Vec<u8>,
) -> Result<Tree, BootError> {
    let mut files = BootPartition {
        tree: Tree::new(),
        epoch: options.epoch,
    };
    firmware::put(&mut files, &base.firmware, options.config)?;
    device_trees::put(&mut files, base, options)?;
    firmware::check_named_files(&files.tree, options.config)?;
    let arch = options.arch.debian();
    let mut environment = minijinja::Environment::new();
    environment.set_syntax(
        SyntaxConfig::builder()
            .keep_trailing_newline(true)
            .build()?,
    );
    let config = environment.render_str(
        options.overlays.text("pi/config.txt")?,
        minijinja::context!(arch),
    )?;
    let command_line = command_line(options, "pi/cmdline.txt")?;
    let own = format_recipe_lines(options.config);
    let start = start_file(KERNEL, INITRAMFS, PI_COMMAND_LINE);
    files.put_file("config.txt", format!("{start}{config}{own}"));
    files.put_file(FIRST_START, start);
    files.put_file(PI_COMMAND_LINE, format!("{command_line}\n"));
    files.put_file(KERNEL, base.kernel.image.clone());
    files.put_file(INITRAMFS, initramfs);
    Ok(files.tree)
}
