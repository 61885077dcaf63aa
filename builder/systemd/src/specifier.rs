//! Specifiers such as `%i`, which systemd expands in many settings (systemd.unit(5)).

/// Those of systemd 257, including the deprecated `%c`, `%r` and `%R`.
const KNOWN: &str = "aAbBcCdDEfgGhHiIjJlLmMnNopPqrRsStTuUvVwWyY";

/// Returns the first letter or digit after a `%` that is not a specifier. Before any other
/// character, a `%` stands for itself.
pub(crate) fn find_unknown(value: &str) -> Option<char> {
    (value.split("%%"))
        .flat_map(|part| part.split('%').skip(1))
        .filter_map(|rest| rest.chars().next())
        .find(|letter| letter.is_ascii_alphanumeric() && !KNOWN.contains(*letter))
}

/// Describes an unknown specifier, and its fix.
pub(crate) fn describe_unknown(key: &str, letter: char) -> (String, String) {
    (
        format!("%{letter} in {key}= is not a specifier, so systemd would not load the unit"),
        format!("double each percent sign, as in %%{letter}"),
    )
}

/// Whether a command passes date(1) a format such as `+%Y-%m-%d`, which systemd would expand.
pub(crate) fn is_in_date_format(command: &str) -> bool {
    let command = command.replace("%%", "_").replace(['"', '\'', '\\'], "");
    let words = command.split([' ', '(', '`', '/']);
    let mut arguments = words.skip_while(|word| *word != "date");
    arguments.any(|word| word.starts_with("+%"))
}
