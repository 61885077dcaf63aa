use crate::ComposeNodeError;
use imgbuild_base::Embedded;
use minijinja::{Environment, UndefinedBehavior, Value};

/// A compiled-in template from `overlays/` with `{{ … }}` placeholders. Undefined variables are
/// errors.
pub(crate) struct Template {
    /// Path relative to `overlays/`, for error messages.
    pub(crate) name: &'static str,
    pub(crate) file: Embedded,
}

/// Names the template `overlays/$name`. A test in `architecture` checks that each one is embedded.
macro_rules! overlay {
    ($name:literal) => {
        $crate::template::Template {
            name: $name,
            file: imgbuild_base::Embedded(concat!("overlays/", $name)),
        }
    };
}
pub(crate) use overlay;

impl Template {
    /// Renders the template with `values`.
    pub(crate) fn render(&self, values: Value) -> Result<String, ComposeNodeError> {
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        environment.set_keep_trailing_newline(true);
        environment
            .render_str(self.file.text(), values)
            .map_err(|error| ComposeNodeError::Template(self.name, error))
    }
}
