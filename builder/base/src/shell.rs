use std::ffi::OsStr;

/// Quotes a shell argument if necessary.
///
/// ```
/// use imgbuild_base::quoted;
/// assert_eq!(quoted("images/vm-3node"), "images/vm-3node");
/// assert_eq!(quoted("my images"), "'my images'");
/// ```
pub fn quoted(word: impl AsRef<OsStr>) -> String {
    let text = word.as_ref().to_string_lossy();
    // Quoting only fails on NUL, which paths and arguments never contain.
    shlex::try_quote(&text).map_or_else(|_| text.to_string(), |quoted| quoted.into_owned())
}
