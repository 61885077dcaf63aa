//! dpkg-trigger(1).

use super::options::{CallArguments, flag, value};
use crate::{CommandStatus, InterpretError, Invocation};

pub(super) fn dpkg_trigger(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("check-supported", None),
        flag("await", None),
        flag("no-await", None),
        flag("no-act", None),
        value("by-package", None),
        value("admindir", None),
        value("root", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    if options.has("check-supported") {
        return Ok(CommandStatus::SUCCESS);
    }
    let Some(trigger) = options.operand(0) else {
        call.complain("takes one argument, the trigger name")?;
        return Ok(CommandStatus::USAGE);
    };
    call.world.state.triggers.activate(trigger);
    Ok(CommandStatus::SUCCESS)
}
