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
    let words = texts
        .into_iter()
        .flat_map(|text| text.split(u8::is_ascii_whitespace));
    let places = words.filter_map(|word| word.strip_prefix(b"imgbuild.state="));
    places.last().is_some_and(|place| place != b"same-disk")
}
