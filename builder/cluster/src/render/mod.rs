//! Renders the recipe's Jinja templates.
//!
//! A template sees only its [`context`]: there is no clock, environment, randomness or file access.
//! Its work and its output are limited, and an unknown name is an error.
//!
//! Secrets are placeholders at first. If a template reads any, those are derived, and it is
//! rendered again. An error in such a pass has no details, since they could quote a secret.

pub(crate) mod context;
pub(crate) mod credentials;
mod diagnosis;
mod filters;
mod items;
mod limits;
mod operators;
mod session;
#[cfg(test)]
mod tests;

use crate::ComposeNodeError;
use items::Item;
use minijinja::{AutoEscape, Environment, UndefinedBehavior, Value};
use operators::Measured;
use session::Session;
pub(crate) use session::placeholder;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Derives the value of a secret.
pub(crate) type Reveal<'a, S> = &'a dyn Fn(&S) -> Result<Value, ComposeNodeError>;

#[derive(Debug)]
pub(crate) struct Rendered {
    pub(crate) text: String,
    pub(crate) uses_secrets: bool,
    /// Also set by public values that are derived from secrets.
    pub(crate) follows_secrets: bool,
}

/// Renders the template `source`, which is called `name` in errors. Without `reveal`, secrets
/// remain placeholders.
pub(crate) fn render<S>(
    name: &str,
    source: &[u8],
    context: &Item<S>,
    reveal: Option<Reveal<'_, S>>,
) -> Result<Rendered, ComposeNodeError> {
    let source = diagnosis::text(name, source).map_err(ComposeNodeError::Render)?;
    let measured = Measured::new(source);
    let secrets = context.secrets();
    let mut revealed = BTreeMap::new();
    loop {
        let session = Arc::new(Session::new(source));
        let result = render_once(
            &measured.text,
            context.to_value(&session, &revealed),
            &session,
        );
        let masked = session.masked();
        if let Some(reveal) = reveal
            && !masked.is_empty()
        {
            for (path, secret, _) in secrets.iter().filter(|(path, ..)| masked.contains(path)) {
                revealed.insert(path.clone(), reveal(secret)?);
            }
            continue;
        }
        let is_used = |path: &String| masked.contains(path) || revealed.contains_key(path);
        let uses_secrets = secrets
            .iter()
            .any(|(path, _, is_private)| *is_private && is_used(path));
        return match result {
            Ok(text) if session.fatal_miss().is_none() => Ok(Rendered {
                text,
                uses_secrets,
                follows_secrets: secrets.iter().any(|(path, ..)| is_used(path)),
            }),
            result => {
                let error = result.err();
                let span = diagnosis::span(source, &measured, error.as_ref());
                Err(ComposeNodeError::Render(if revealed.is_empty() {
                    diagnosis::explain(name, source, span, error.as_ref(), &session)
                } else {
                    diagnosis::without_details(name, source, span)
                }))
            }
        };
    }
}

fn render_once(
    source: &str,
    context: Value,
    session: &Arc<Session>,
) -> Result<String, minijinja::Error> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.set_keep_trailing_newline(true);
    environment.set_trim_blocks(true);
    environment.set_lstrip_blocks(true);
    // Debug information would copy variables, and thus secrets, into errors.
    environment.set_debug(false);
    environment.remove_global("debug");
    environment.set_fuel(Some(limits::STEPS));
    environment.set_recursion_limit(limits::RECURSION);
    filters::register(&mut environment, session);

    let mut output = limits::Output::default();
    environment
        .template_from_str(source)?
        .render_captured_to(context, &mut output)?;
    Ok(output.into_text())
}
