//! Error reporting for failed commands: exit codes, and errors as text or JSON.

use crate::capabilities::TerminalCapabilities;
use crate::invocation::CliInvocation;
use crate::messages::work;
use imgbuild_base::{AnyError, Classified, ErrorClass, Failure, Untrusted, credentials, is_full};
use imgbuild_recipe::RecipeErrors;
use miette::{GraphicalReportHandler, GraphicalTheme};
use std::error::Error;
use std::io;

/// Each kind of failure with its exit code and description, also used to generate the manual page.
/// An interrupted run exits with 130.
pub(crate) const EXIT_CODES: [(Failure, u8, &str); 10] = [
    (Failure::Other, 1, "something else went wrong"),
    (Failure::Usage, 2, "the command line is invalid"),
    (
        Failure::Recipe,
        3,
        "the recipe has errors or was not found, or the command does not apply to it",
    ),
    (
        Failure::Lock,
        4,
        "the lock is missing or does not match its recipe, or its certificates have expired",
    ),
    (
        Failure::Fetch,
        5,
        "an input could not be downloaded from anywhere",
    ),
    (Failure::Verify, 6, "a hash or a signature is wrong"),
    (
        Failure::Storage,
        7,
        "the store or the output cannot be read or written",
    ),
    (
        Failure::Difference,
        8,
        "a second build produced a different result, or `diff --exit-code` found a difference",
    ),
    (
        Failure::Cluster,
        9,
        "the cluster is not healthy, or could not be changed as requested",
    ),
    (
        Failure::Device,
        10,
        "a device was refused, or failed verification",
    ),
];

/// Returns the exit code for `failure`.
pub(crate) fn exit_code(failure: Failure) -> u8 {
    EXIT_CODES
        .iter()
        .find(|(kind, ..)| *kind == failure)
        .map_or(1, |(_, code, _)| *code)
}

pub(crate) type Result<T, E = AnyError> = std::result::Result<T, E>;

/// Returns a suggestion for resolving the error, if there is one.
fn hint(error: &AnyError) -> Option<String> {
    let full = || {
        let remedy = "free some space on that disk, or use another one";
        is_full(&**error).then(|| remedy.to_owned())
    };
    let hint = error.class().hint.or_else(full);
    Some(Untrusted(hint?).lines())
}

/// Formats the error and its causes. They may quote an image or a server, so they are escaped as
/// [`Untrusted`].
fn format_error(error: &AnyError) -> String {
    Untrusted(credentials::hide(&format!("{error:#}"))).lines()
}

/// Converts the error to its JSON form, expanding any suggested commands.
pub(crate) fn to_message(error: &AnyError, invocation: &CliInvocation) -> work::Error {
    let plain = to_plain_message(error);
    let complete = |text: &str| credentials::hide(&invocation.expand_commands(text));
    work::Error {
        text: complete(&plain.text),
        hint: plain.hint.map(|hint| complete(&hint)),
        ..plain
    }
}

/// Like `to_message`, but leaves suggested commands unexpanded.
pub(crate) fn to_plain_message(error: &AnyError) -> work::Error {
    work::Error {
        exit_code: exit_code(error.class().failure),
        text: match recipe_errors(error) {
            Some(mistakes) => render_recipe_errors(mistakes, GraphicalTheme::unicode_nocolor()),
            None => format_error(error),
        },
        hint: hint(error),
    }
}

/// Renders the error for standard error, expanding any suggested commands.
pub(crate) fn render(
    error: &AnyError,
    abilities: TerminalCapabilities,
    invocation: &CliInvocation,
) -> String {
    if let Some(mistakes) = recipe_errors(error) {
        return render_recipe_errors(
            mistakes,
            match (abilities.unicode, abilities.color) {
                (true, true) => GraphicalTheme::unicode(),
                (true, false) => GraphicalTheme::unicode_nocolor(),
                (false, true) => GraphicalTheme::ascii(),
                (false, false) => GraphicalTheme::none(),
            },
        );
    }
    let paint = |code: &str, text: &str| {
        if abilities.color {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    };
    let mut text = format!("{} {}", paint("1;31", "error:"), format_error(error));
    if let Some(hint) = hint(error) {
        text.push_str(&format!("\n  {} {hint}", paint("1;36", "help:")));
    }
    invocation.expand_commands(&text)
}

/// Returns the recipe errors in the chain of causes, if any.
fn recipe_errors(error: &AnyError) -> Option<&RecipeErrors> {
    let mut next: Option<&(dyn Error + 'static)> = Some(&**error);
    while let Some(error) = next {
        match error.downcast_ref() {
            Some(mistakes) => return Some(mistakes),
            None => next = error.source(),
        }
    }
    None
}

/// The failure of a `status` whose verdict is on the screen, and must stay the last line there.
#[derive(Debug, thiserror::Error)]
#[error("the cluster is not healthy")]
pub(crate) struct ShownVerdict;

impl Classified for ShownVerdict {
    fn class(&self) -> ErrorClass {
        Failure::Cluster.into()
    }
}

/// An error from encoding output or from using the terminal.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PrintError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("cannot serialize a message: {0}")]
    Message(#[source] serde_json::Error),
    #[error(transparent)]
    Ask(io::Error),
    #[error(transparent)]
    Script(io::Error),
    #[error("writing the result to standard output")]
    Unwritten(#[source] io::Error),
}

impl Classified for PrintError {
    fn class(&self) -> ErrorClass {
        let failure = match self {
            Self::Unwritten(_) => Failure::Storage,
            _ => Failure::Other,
        };
        failure.into()
    }
}

/// Renders recipe errors with underlined source excerpts.
fn render_recipe_errors(mistakes: &RecipeErrors, theme: GraphicalTheme) -> String {
    if let Some(text) = mistakes.format_if_too_wide() {
        return text;
    }
    let mut text = String::new();
    let handler = GraphicalReportHandler::new_themed(theme).with_width(100);
    match handler.render_report(&mut text, mistakes) {
        Ok(()) => text.trim_end().to_owned(),
        Err(_) => mistakes.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_engine::project::ProjectError;

    const PLAIN: TerminalCapabilities = TerminalCapabilities {
        live: false,
        color: false,
        unicode: false,
    };

    fn nothing() -> CliInvocation {
        CliInvocation::unknown(clap::Command::new("imgbuild"))
    }

    #[test]
    fn exit_codes_are_distinct() {
        let mut codes: Vec<u8> = EXIT_CODES
            .iter()
            .map(|(kind, ..)| exit_code(*kind))
            .collect();
        codes.dedup();
        assert_eq!(codes, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    }

    #[derive(Debug, thiserror::Error)]
    #[error("no lock")]
    struct NoLock;

    impl Classified for NoLock {
        fn class(&self) -> ErrorClass {
            Failure::Lock.hint("run imgbuild lock x")
        }
    }

    #[test]
    fn renders_context_first_and_hint_last() {
        let error = AnyError::from(NoLock).while_doing("building x");
        assert_eq!(to_plain_message(&error).exit_code, 4);
        assert_eq!(
            render(&error, PLAIN, &nothing()),
            "error: building x: no lock\n  help: run imgbuild lock x"
        );
    }

    #[test]
    fn full_disk_always_gets_a_hint() {
        let full = || fs_err::write("/dev/full", "x").unwrap_err();
        for error in [
            AnyError::from(full()),
            AnyError::from(PrintError::Unwritten(full())),
        ] {
            let shown = render(&error, PLAIN, &nothing());
            assert!(shown.contains("free some space"), "{shown}");
        }
        let other = fs_err::read("/nowhere").unwrap_err();
        assert_eq!(hint(&AnyError::from(other)), None);
    }

    #[test]
    fn underlines_nested_recipe_errors() {
        let mistakes = imgbuild_recipe::load("cluster = 1", "x.toml").unwrap_err();
        let error = ProjectError::Mistakes(mistakes);
        let shown = render(&AnyError::from(error), PLAIN, &nothing());
        assert!(shown.contains("x.toml:1") && shown.is_ascii(), "{shown}");
    }
}
