//! Limits on the resources that one script may use.

use crate::error::{InterpretError, LimitReached, ScriptLine};

/// Resource limits for a single script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScriptLimits {
    /// The total number of commands executed, words expanded and lines read by utilities.
    pub steps: u64,
    /// The total size of variables, captured output and written files, in bytes.
    pub bytes: u64,
    /// The nesting depth of functions, subshells, substitutions and scripts.
    pub depth: u32,
}

impl Default for ScriptLimits {
    /// Allows 100 times the usage of Debian's largest maintainer scripts.
    fn default() -> Self {
        Self {
            steps: 5_000_000,
            bytes: 256 << 20,
            depth: 500,
        }
    }
}

/// Tracks the running script's usage against its [`ScriptLimits`].
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    limits: ScriptLimits,
    steps: u64,
    bytes: u64,
    depth: u32,
}

impl Budget {
    pub const fn new(limits: ScriptLimits) -> Self {
        Self {
            limits,
            steps: 0,
            bytes: 0,
            depth: 0,
        }
    }

    /// Consumes `count` steps.
    ///
    /// # Errors
    /// Returns [`InterpretError::Limit`] if the step limit is exceeded.
    pub fn step(&mut self, count: usize, at: &ScriptLine) -> Result<(), InterpretError> {
        self.steps = self.steps.saturating_add(count as u64);
        if self.steps > self.limits.steps {
            return Err(limit_error(at, self.limits.steps, "steps"));
        }
        Ok(())
    }

    /// Consumes `count` bytes of memory or output.
    ///
    /// # Errors
    /// Returns [`InterpretError::Limit`] if the byte limit is exceeded.
    pub fn charge_bytes(&mut self, count: usize, at: &ScriptLine) -> Result<(), InterpretError> {
        self.bytes = self.bytes.saturating_add(count as u64);
        if self.bytes > self.limits.bytes {
            return Err(limit_error(at, self.limits.bytes, "bytes written"));
        }
        Ok(())
    }

    /// Enters a nesting level. Pair with [`Budget::leave`].
    ///
    /// # Errors
    /// Returns [`InterpretError::Limit`] if the depth limit is exceeded.
    pub fn enter(&mut self, at: &ScriptLine) -> Result<(), InterpretError> {
        self.depth += 1;
        if self.depth > self.limits.depth {
            let depth = u64::from(self.limits.depth);
            return Err(limit_error(at, depth, "nested calls"));
        }
        Ok(())
    }

    /// Leaves the level entered by [`Budget::enter`].
    pub const fn leave(&mut self) {
        self.depth = self.depth.saturating_sub(1);
    }

    pub const fn limits(&self) -> ScriptLimits {
        self.limits
    }
}

fn limit_error(at: &ScriptLine, amount: u64, what: &'static str) -> InterpretError {
    InterpretError::Limit(Box::new(LimitReached {
        at: at.clone(),
        amount,
        what,
    }))
}
