//! `imgbuild.txt`, the only setting of a node that is on its boot partition but not in its recipe.

use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_formats::boot_partition::BOOT_OPTIONS;
use imgbuild_formats::fat::{self, ListedKind};
use imgbuild_formats::source::Source;
use std::io::Read as _;

/// While a boot partition is rewritten, the file is kept in one block, next to the node's name.
const MAX_SIZE: ByteSize = ByteSize::bytes(3 << 10);

/// The content of the file, at most [`MAX_SIZE`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BootOptions(Vec<u8>);

impl BootOptions {
    /// Returns `None` if `content` is empty.
    pub(super) fn new(content: &[u8]) -> Result<Option<Self>, AnyError> {
        if content.len() as u64 > MAX_SIZE.get() {
            let error = format!("its {BOOT_OPTIONS} is larger than {MAX_SIZE}");
            let hint = "delete the lines that are not options";
            return Err(Failure::Device.error(error).hint(hint));
        }
        Ok((!content.is_empty()).then(|| Self(content.to_vec())))
    }

    /// Reads the file from a boot partition. One that has no readable file system has no options.
    pub(super) fn read(boot: &impl Source) -> Result<Option<Self>, AnyError> {
        let Ok(files) = fat::list(boot) else {
            return Ok(None);
        };
        let mut content = Vec::new();
        for (path, entry) in files {
            if let ListedKind::File(file) = entry.kind
                && path.as_str().eq_ignore_ascii_case(BOOT_OPTIONS)
            {
                let mut reader = file.reader(boot).take(MAX_SIZE.get() + 1);
                let read = reader.read_to_end(&mut content).map_err(AnyError::from);
                read.map_err(|error| error.while_doing(format!("reading its {BOOT_OPTIONS}")))?;
            }
        }
        Self::new(&content)
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// Whether the options in `texts` put /var somewhere other than after the boot partition. As in the
/// initramfs, the last one counts.
pub(super) fn is_var_elsewhere<'a>(texts: impl IntoIterator<Item = &'a [u8]>) -> bool {
    let lines = texts.into_iter().flat_map(list_lines);
    let text = Vec::from_iter(lines).join(" ");
    let words = text.split_ascii_whitespace();
    let mut places = words.filter_map(|word| word.strip_prefix("imgbuild.state="));
    places.next_back().is_some_and(|place| place != "same-disk")
}

/// Like `read_option_file` in overlays/initramfs/init.
fn list_lines(text: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(text).replace('\0', "");
    let text = text.trim_start_matches(|letter: char| !letter.is_ascii());
    let tidy = |line: &str| {
        let (options, _comment) = line.split_once('#').unwrap_or((line, ""));
        Vec::from_iter(options.split('=').map(str::trim)).join("=")
    };
    text.split(['\r', '\n']).map(tidy).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_file_as_editors_save_it() {
        let option = "imgbuild.state=other-disk\r\n";
        let utf16 = "\u{feff}".encode_utf16().chain(option.encode_utf16());
        for (text, expected) in [
            (format!("\u{feff}{option}").into_bytes(), true),
            (utf16.flat_map(u16::to_le_bytes).collect(), true),
            (b"imgbuild.state = memory # to try".to_vec(), true),
            (format!("# {option}imgbuild.wait=9").into_bytes(), false),
            (
                format!("{option}imgbuild.state =same-disk").into_bytes(),
                false,
            ),
        ] {
            assert_eq!(is_var_elsewhere([&text[..]]), expected, "{text:?}");
        }
    }
}
