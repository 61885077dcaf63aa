//! The overlays, recipes and pages of the manual that the program contains.
//!
//! The crates that use these files do not include them, or each edit would compile those crates again, and all above
//! them. Instead, the linker connects [`files`] to the one use of [`supply_files!`](crate::supply_files) in a program.
//! If it reports `imgbuild_embedded_files` as undefined, a test lacks `use imgbuild_checkout as _;`.

/// Paths relative to the repository, and contents.
pub type Files = &'static [(&'static str, &'static [u8])];

#[allow(unsafe_code, reason = "`supply_files!` fixes the signature")]
unsafe extern "Rust" {
    safe fn imgbuild_embedded_files() -> Files;
}

/// Makes an expression of type [`Files`] the result of [`files`].
#[macro_export]
macro_rules! supply_files {
    ($files:expr) => {
        #[allow(unsafe_code, reason = "a second definition does not link")]
        #[unsafe(no_mangle)]
        fn imgbuild_embedded_files() -> $crate::embedded::Files {
            $files
        }
    };
}

/// Returns all files, sorted by path.
pub fn files() -> Files {
    imgbuild_embedded_files()
}

/// An embedded text file. Create it with [`embedded!`](crate::embedded!).
#[derive(Clone, Copy, Debug)]
pub struct Embedded(#[doc(hidden)] pub &'static str);

/// Names an embedded text file by its path in the repository. A test in `architecture` finds each use, and checks that
/// the file is embedded.
#[macro_export]
macro_rules! embedded {
    ($path:literal) => {
        $crate::embedded::Embedded($path)
    };
}

impl Embedded {
    /// # Panics
    /// Panics if the file is not embedded, or is not UTF-8.
    pub fn text(self) -> &'static str {
        let file = files().iter().find(|(path, _)| *path == self.0);
        let text = file.and_then(|(_, bytes)| str::from_utf8(bytes).ok());
        text.unwrap_or_else(|| panic!("{} is not an embedded text file", self.0))
    }
}
