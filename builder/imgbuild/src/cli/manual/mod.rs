//! Generates the manual pages: clap's description of each command, followed by the examples, files,
//! environment variables and exit statuses that apply to it.

mod examples;

use super::args::grammar;
use crate::failure::EXIT_CODES;
use clap::Command;
use clap_mangen::Man;
use examples::EXAMPLES;
use roff::{Roff, bold, roman};
use std::io;
use std::path::{Path, PathBuf};

/// An entry in a manual section: the term, its description, and the ID of the argument that a
/// command must have for the entry to apply (`None` for all commands).
type ManualEntry = (&'static str, &'static str, Option<&'static str>);

const FILES: &[ManualEntry] = &[
    (
        "recipes/NAME.toml",
        "The recipe NAME, relative to the working directory.",
        None,
    ),
    (
        "recipes/NAME.lock",
        "Its lock, which pins every input by hash.",
        None,
    ),
    (
        "recipes/NAME.secret",
        "The cluster's secret, from which every key is derived. Anyone who has it controls the cluster.",
        Some("secret"),
    ),
    ("images/NAME/", "The build output.", Some("images")),
    (
        "~/.cache/imgbuild/",
        "The store of downloads and build results. Under sudo, it is the calling user's.",
        Some("store"),
    ),
    (
        "~/.config/imgbuild/config.toml",
        "Settings for all your builds: `urls` in [mirror], as --mirror; `urls` and `keys` in [cache], as \
         --cache and --cache-key.",
        Some("mirror"),
    ),
];

const ENVIRONMENT: &[ManualEntry] = &[
    (
        "IMGBUILD_STORE",
        "The store's directory, as --store.",
        Some("store"),
    ),
    (
        "XDG_CACHE_HOME",
        "The parent directory of the store, instead of ~/.cache.",
        Some("store"),
    ),
    (
        "IMGBUILD_MIRROR",
        "Debian mirrors, separated by spaces or commas, tried after those of --mirror.",
        Some("mirror"),
    ),
    (
        "IMGBUILD_SNAPSHOT_ARCHIVE",
        "A proxy or copy of Debian's snapshot archive, to use instead of it.",
        Some("mirror"),
    ),
    (
        "IMGBUILD_ETCD_MIRROR",
        "As --etcd-mirror.",
        Some("etcd_mirror"),
    ),
    (
        "IMGBUILD_CACHE, IMGBUILD_CACHE_KEY, IMGBUILD_CACHE_SIGN",
        "As --cache, --cache-key and --cache-sign-key.",
        Some("cache"),
    ),
    (
        "AWS_..., GOOGLE_..., AZURE_...",
        "Credentials and endpoints for caches in object storage, as for the providers' own tools.",
        Some("cache"),
    ),
    (
        "IMGBUILD_ACCELERATOR",
        "As --accelerator.",
        Some("accelerator"),
    ),
    (
        "HTTPS_PROXY, HTTP_PROXY, NO_PROXY",
        "Proxies for downloads.",
        Some("mirror"),
    ),
    (
        "NETRC",
        "The file with logins for the recipe's downloads, repositories and mirrors, instead of ~/.netrc.",
        Some("mirror"),
    ),
    (
        "SSL_CERT_FILE",
        "The CA certificates to trust, instead of the system's.",
        Some("mirror"),
    ),
    (
        "SOURCE_DATE_EPOCH",
        "The timestamp to use for all output, instead of the lock's epoch.",
        Some("secret"),
    ),
    (
        "IMGBUILD_SECRET_PASSPHRASE",
        "The passphrase of an encrypted secret, or of the key that decrypts it.",
        Some("identity"),
    ),
    (
        "IMGBUILD_SIGN_PASSPHRASE",
        "The signing key's passphrase.",
        Some("sign_key"),
    ),
    (
        "TMPDIR",
        "The directory for temporary files, instead of /tmp.",
        None,
    ),
    (
        "NO_COLOR, TERM",
        "Whether to use colours and progress lines.",
        None,
    ),
    (
        "LC_ALL, LC_CTYPE, LANG",
        "Whether the terminal supports more than ASCII.",
        None,
    ),
];

/// Writes a page for the program and for each command, and returns their paths.
pub(super) fn write(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut command = grammar().disable_help_subcommand(true);
    command.build();
    let mut pages = Vec::new();
    write_pages(&command, "", dir, &mut pages)?;
    pages.sort();
    Ok(pages)
}

/// Writes the pages for a command and its subcommands, each with the program's name and version as
/// its source.
fn write_pages(
    command: &Command,
    path: &str,
    dir: &Path,
    pages: &mut Vec<PathBuf>,
) -> io::Result<()> {
    for own in command.get_subcommands() {
        let path = format!("{path} {}", own.get_name());
        write_pages(own, path.trim_start(), dir, pages)?;
    }
    let source = concat!("imgbuild ", env!("CARGO_PKG_VERSION"));
    let man = Man::new(command.clone()).source(source);
    let file = dir.join(man.get_filename());
    fs_err::write(&file, render_page(&man, command, path)?)?;
    pages.push(file);
    Ok(())
}

fn render_page(man: &Man, command: &Command, path: &str) -> io::Result<Vec<u8>> {
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    man.render_options_section(&mut page)?;
    if command.get_subcommands().next().is_some() {
        man.render_subcommands_section(&mut page)?;
    }
    let mut roff = Roff::new();
    let examples = EXAMPLES.iter().filter(|(of, ..)| *of == path);
    append_section(
        &mut roff,
        "EXAMPLES",
        examples.map(|(_, what, line)| (format!("{what}:"), *line)),
    );
    let uses = |(_, _, needs): &&ManualEntry| {
        let shown = |id: &str| {
            let mut arguments = command.get_arguments();
            arguments.any(|argument| argument.get_id() == id && !argument.is_hide_set())
        };
        needs.is_none_or(shown)
    };
    for (heading, entries) in [("FILES", FILES), ("ENVIRONMENT", ENVIRONMENT)] {
        let entries = entries.iter().filter(uses);
        append_section(
            &mut roff,
            heading,
            entries.map(|(name, about, _)| ((*name).to_owned(), *about)),
        );
    }
    let codes = EXIT_CODES
        .iter()
        .map(|(_, code, about)| (code.to_string(), *about));
    let interrupted = (crate::interrupt::EXIT_CODE.to_string(), "interrupted");
    let codes = [("0".to_owned(), "success")]
        .into_iter()
        .chain(codes)
        .chain([interrupted]);
    append_section(&mut roff, "EXIT STATUS", codes);
    roff.to_writer(&mut page)?;
    Ok(page)
}

/// Appends a section of terms and descriptions, unless `entries` is empty.
fn append_section(
    roff: &mut Roff,
    heading: &str,
    entries: impl Iterator<Item = (String, &'static str)>,
) {
    let mut entries = entries.peekable();
    if entries.peek().is_some() {
        roff.control("SH", [heading]);
    }
    for (term, about) in entries {
        roff.control("TP", []);
        roff.text([bold(term)]);
        roff.text([roman(about)]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every argument ID that an entry depends on must exist.
    #[test]
    fn entries_refer_to_existing_options() {
        let mut all = grammar();
        all.build();
        let commands = || std::iter::once(&all).chain(all.get_subcommands());
        for (name, _, needs) in FILES.iter().chain(ENVIRONMENT) {
            let Some(id) = needs else { continue };
            let mut arguments = commands().flat_map(Command::get_arguments);
            assert!(
                arguments.any(|argument| argument.get_id() == *id),
                "{name}: {id}"
            );
        }
    }
}
