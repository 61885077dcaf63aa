//! Detects which terminal features are supported and enabled.

use std::io::IsTerminal as _;

/// Colour mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ColorMode {
    /// On a terminal that supports colours, unless `NO_COLOR` is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// The features available on standard error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TerminalCapabilities {
    /// Whether lines can be redrawn in place.
    pub(crate) live: bool,
    pub(crate) color: bool,
    /// Whether non-ASCII characters can be displayed.
    pub(crate) unicode: bool,
}

impl TerminalCapabilities {
    /// Detects the capabilities from standard error and the environment.
    pub(crate) fn detect(color: ColorMode) -> Self {
        let variable = |name: &str| std::env::var(name).ok();
        Self::from_environment(color, std::io::stderr().is_terminal(), &variable)
    }

    /// Follows terminfo(5), locale(7) and no-color.org: an empty variable counts as unset, a
    /// terminal without a known type is `dumb`, and no locale means ASCII only.
    fn from_environment(
        color: ColorMode,
        is_terminal: bool,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Self {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let live = is_terminal && set("TERM").is_some_and(|kind| kind != "dumb");
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
            .into_iter()
            .find_map(set)
            .unwrap_or_default()
            .to_ascii_lowercase();
        Self {
            live,
            color: match color {
                ColorMode::Auto => live && set("NO_COLOR").is_none(),
                ColorMode::Always => true,
                ColorMode::Never => false,
            },
            unicode: locale.contains("utf-8") || locale.contains("utf8"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(color: ColorMode, variables: &[(&str, &str)]) -> TerminalCapabilities {
        TerminalCapabilities::from_environment(color, true, &|name| {
            variables
                .iter()
                .find(|(known, _)| *known == name)
                .map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn detects_capabilities_from_the_environment() {
        let (term, lang) = (("TERM", "xterm"), ("LANG", "de_DE.UTF-8"));
        let all = with(ColorMode::Auto, &[term, lang]);
        assert_eq!((all.live, all.color, all.unicode), (true, true, true));
        let plain = with(ColorMode::Auto, &[term, lang, ("NO_COLOR", "1")]);
        assert_eq!((plain.live, plain.color), (true, false));
        assert!(with(ColorMode::Auto, &[term, ("NO_COLOR", "")]).color);
        assert!(with(ColorMode::Always, &[("NO_COLOR", "1")]).color);
        let dumb = with(ColorMode::Auto, &[("TERM", "dumb"), lang]);
        assert_eq!((dumb.live, dumb.color), (false, false));
        assert!(!with(ColorMode::Auto, &[]).live);
        for ascii in [&[("LANG", "C")][..], &[lang, ("LC_ALL", "C")], &[]] {
            assert!(!with(ColorMode::Auto, ascii).unicode, "{ascii:?}");
        }
        assert!(with(ColorMode::Auto, &[("LC_ALL", "C.utf8")]).unicode);
    }
}
