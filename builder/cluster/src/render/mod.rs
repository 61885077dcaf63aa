//! Renders the recipe's Jinja templates.
//!
//! A template sees only its [`context`]: there is no clock, environment, randomness or file access.
//! Its work and its output are limited, and an unknown name is an error.
//!
//! A template gives the same text as in Ansible, except where the manual lists a
//! difference. [`source`], [`operators`], [`filters`] and [`predicates`] adapt minijinja to that.
//!
//! Secrets are placeholders at first. If a template reads any, those are derived, and it is
//! rendered again. An error in such a pass has no details, since they could quote a secret.

pub(crate) mod context;
pub(crate) mod credentials;
mod diagnosis;
mod filters;
mod items;
mod limits;
mod methods;
mod operators;
mod predicates;
mod program;
mod session;
mod source;
#[cfg(test)]
mod tests;
mod values;

use crate::ComposeNodeError;
use items::TemplateItem;
use minijinja::{AutoEscape, Environment, UndefinedBehavior, Value};
use session::RenderSession;
pub(crate) use session::{RenderSettings, placeholder};
use source::PreparedTemplate;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Derives the value of a secret.
pub(crate) type SecretResolver<'a, S> = &'a dyn Fn(&S) -> Result<Value, ComposeNodeError>;

#[derive(Clone, Debug)]
pub(crate) struct RenderedTemplate {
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
    context: &TemplateItem<S>,
    settings: RenderSettings<'_>,
    reveal: Option<SecretResolver<'_, S>>,
) -> Result<RenderedTemplate, ComposeNodeError> {
    let source = diagnosis::decode_template(name, source).map_err(ComposeNodeError::Render)?;
    let source = &source::normalize_line_endings(source);
    let prepared = PreparedTemplate::new(name, source).map_err(ComposeNodeError::Render)?;
    let secrets = context.list_secrets();
    let mut revealed = BTreeMap::new();
    loop {
        let session = Arc::new(RenderSession::new(source, settings));
        let result = render_once(&prepared, context.to_value(&session, &revealed), &session);
        let masked = session.masked_secrets();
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
            Ok(text) if session.fatal_miss().is_none() => Ok(RenderedTemplate {
                text,
                uses_secrets,
                follows_secrets: secrets.iter().any(|(path, ..)| is_used(path)),
            }),
            result => {
                let error = result.err();
                let span = diagnosis::error_span(source, &prepared, error.as_ref());
                Err(ComposeNodeError::Render(if revealed.is_empty() {
                    diagnosis::explain_error(name, source, span, error.as_ref(), &session)
                } else {
                    diagnosis::without_details(name, source, span)
                }))
            }
        };
    }
}

fn render_once(
    source: &PreparedTemplate,
    context: Value,
    session: &Arc<RenderSession>,
) -> Result<String, minijinja::Error> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    // Debug information would copy variables, and thus secrets, into errors.
    environment.set_debug(false);
    environment.remove_global("debug");
    environment.set_fuel(Some(limits::STEPS));
    environment.set_recursion_limit(limits::RECURSION);
    filters::register(&mut environment, session);
    methods::register(&mut environment);
    operators::register(&mut environment, session);
    predicates::register(&mut environment, session);

    let text = program::run(&environment, source, context)?;
    Ok(if session.has_output() {
        source.restore_trailing_newlines(text)
    } else {
        text
    })
}
