use crate::Registry;

/// Interprets scripts using the commands in a registry.
#[derive(Clone, Debug)]
pub struct Interpreter {
    pub(super) registry: Registry,
}

impl Interpreter {
    pub const fn new(registry: Registry) -> Self {
        Self { registry }
    }
}
