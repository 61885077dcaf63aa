use crate::Registry;

/// Interprets scripts using the commands in a registry.
#[derive(Clone, Debug)]
pub struct Interpreter {
    pub(super) registry: Registry,
}

impl Interpreter {
    #[must_use]
    pub const fn new(registry: Registry) -> Self {
        Self { registry }
    }

    #[must_use]
    pub const fn registry(&self) -> &Registry {
        &self.registry
    }
}
