use crate::ComposeNodeError;
use minijinja::syntax::SyntaxConfig;
use minijinja::{Environment, UndefinedBehavior, Value};

/// A compiled-in template from `overlays/` with `{{ … }}` placeholders. Undefined variables are
/// errors.
pub(crate) struct Template {
    /// Path relative to `overlays/`, for error messages.
    pub(crate) name: &'static str,
    pub(crate) text: &'static str,
}

/// Embeds the template `overlays/$name`.
macro_rules! overlay {
    ($name:literal) => {
        $crate::template::Template {
            name: $name,
            text: include_str!(concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/../../overlays/",
                $name
            )),
        }
    };
}
pub(crate) use overlay;

/// Jinja's syntax, with all whitespace kept.
pub(crate) fn verbatim_syntax() -> SyntaxConfig {
    SyntaxConfig::builder()
        .keep_trailing_newline(true)
        .build()
        .expect("the default delimiters are valid")
}

impl Template {
    /// Renders the template with `values`.
    pub(crate) fn render(&self, values: Value) -> Result<String, ComposeNodeError> {
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        environment.set_syntax(verbatim_syntax());
        environment
            .render_str(self.text, values)
            .map_err(|error| ComposeNodeError::Template(self.name, error))
    }
}
