//! Limits on the resources that one script may use.

use crate::error::{InterpretError, LimitReached, ScriptLine};

/// What one script may use at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScriptLimits {
    /// Commands executed, words expanded, lines read by a utility.
    pub steps: u64,
    /// Bytes of variables, captured output and files written, in total.
    pub bytes: u64,
    /// Functions, subshells, substitutions and scripts inside each other.
    pub depth: u32,
}

impl Default for ScriptLimits {
    /// A hundred times what the largest of Debian's maintainer scripts use.
    fn default() -> Self {
        Self {
            steps: 5_000_000,
            bytes: 256 << 20,
            depth: 500,
        }
    }
}

/// What is left of the [`ScriptLimits`] of the running script.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    limits: ScriptLimits,
    steps: u64,
    bytes: u64,
    depth: u32,
}

impl Budget {
    #[must_use]
    pub const fn new(limits: ScriptLimits) -> Self {
        Self {
            limits,
            steps: 0,
            bytes: 0,
            depth: 0,
        }
    }

    /// Uses `count` steps.
    ///
    /// # Errors
    /// [`InterpretError::Limit`] when there are not so many left.
    pub fn step(&mut self, count: usize, at: &ScriptLine) -> Result<(), InterpretError> {
        self.steps = self.steps.saturating_add(count as u64);
        if self.steps > self.limits.steps {
            return Err(reached(at, self.limits.steps, "steps"));
        }
        Ok(())
    }

    /// Uses `count` bytes of memory or output.
    ///
    /// # Errors
    /// [`InterpretError::Limit`] when there are not so many left.
    pub fn bytes(&mut self, count: usize, at: &ScriptLine) -> Result<(), InterpretError> {
        self.bytes = self.bytes.saturating_add(count as u64);
        if self.bytes > self.limits.bytes {
            return Err(reached(at, self.limits.bytes, "bytes written"));
        }
        Ok(())
    }

    /// Goes one level deeper; [`Budget::leave`] comes back.
    ///
    /// # Errors
    /// [`InterpretError::Limit`] when the script is too deep already.
    pub fn enter(&mut self, at: &ScriptLine) -> Result<(), InterpretError> {
        self.depth += 1;
        if self.depth > self.limits.depth {
            let depth = u64::from(self.limits.depth);
            return Err(reached(at, depth, "calls inside each other"));
        }
        Ok(())
    }

    /// Comes back from [`Budget::enter`].
    pub const fn leave(&mut self) {
        self.depth = self.depth.saturating_sub(1);
    }

    #[must_use]
    pub const fn limits(&self) -> ScriptLimits {
        self.limits
    }
}

fn reached(at: &ScriptLine, amount: u64, what: &'static str) -> InterpretError {
    InterpretError::Limit(Box::new(LimitReached {
        at: at.clone(),
        amount,
        what,
    }))
}
