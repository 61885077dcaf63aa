//! Random values, which an image cannot have: it must be reproducible, and all nodes share it.

use crate::omissions::Omission;
use crate::world::ScriptRules;
use crate::{InterpretError, RefusalReason, ScriptLine, Uninterpretable, World};

/// The end of the message about a script that draws a random value.
const NO_RANDOMNESS: &str = "an image cannot contain random values";

/// Reading one of these gives a random value (random(4)).
pub(crate) const KERNEL_FILES: [&str; 2] = [
    "/proc/sys/kernel/random/boot_id",
    "/proc/sys/kernel/random/uuid",
];

fn describe_draw(at: &ScriptLine, command: &str) -> Omission {
    Omission {
        command: command.to_owned(),
        error: InterpretError::Uninterpretable(Box::new(Uninterpretable {
            at: at.clone(),
            command: command.to_owned(),
            reason: RefusalReason::Impossible(NO_RANDOMNESS.to_owned()),
        })),
    }
}

/// Stops a script that would compute with a random value. Unless the lock lists its package, it
/// goes on with a warning instead, because a build must not drop the services that its lock has.
pub(crate) fn refuse_value(
    world: &mut World,
    at: &ScriptLine,
    source: &str,
) -> Result<(), InterpretError> {
    if world.rules == ScriptRules::Extended {
        return Err(describe_draw(at, source).error);
    }
    note_draw(world, at, source);
    Ok(())
}

/// Records that the script goes on without a random value.
pub(crate) fn note_draw(world: &mut World, at: &ScriptLine, source: &str) {
    if world.random_draws.iter().all(|it| it.command != source) {
        world.random_draws.push(describe_draw(at, source));
    }
}
