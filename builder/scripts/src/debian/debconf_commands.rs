//! The shell functions in debconf's `confmodule` (debconf-devel(7)), and related commands.

use crate::debconf::Reply;
use crate::{CommandStatus, InterpretError, Invocation, Presence, Registry, decode};

/// The `confmodule` functions. Each sends the request that it is named after.
const FUNCTIONS: [&str; 24] = [
    "db_version",
    "db_capb",
    "db_title",
    "db_settitle",
    "db_info",
    "db_input",
    "db_beginblock",
    "db_endblock",
    "db_go",
    "db_clear",
    "db_get",
    "db_set",
    "db_reset",
    "db_subst",
    "db_fget",
    "db_fset",
    "db_metaget",
    "db_register",
    "db_unregister",
    "db_purge",
    "db_progress",
    "db_data",
    "db_stop",
    "db_x_loadtemplatefile",
];

/// The library that scripts source.
const CONFMODULE: &str = "/usr/share/debconf/confmodule";

pub(super) fn register_commands(registry: &mut Registry) {
    registry.replace_sourced(CONFMODULE, source_confmodule);
    registry.replace_sourced("/usr/share/debconf/confmodule.sh", source_confmodule);
    for name in FUNCTIONS {
        registry.add(name, Presence::Always, call_db_function);
    }
    registry.add("debconf-communicate", Presence::InTree, debconf_communicate);
    registry.add("debconf-set-selections", Presence::InTree, set_selections);
    registry.add("debconf-show", Presence::InTree, ignore_command);
    registry.add("dpkg-reconfigure", Presence::InTree, ignore_command);
    registry.add("dpkg-preconfigure", Presence::InTree, ignore_command);
}

/// Handles `. /usr/share/debconf/confmodule`. The functions are always registered, so there is
/// nothing to define.
fn source_confmodule(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let variables = &mut call.process.variables;
    variables.set("DEBIAN_HAS_FRONTEND", "1");
    variables.export("DEBIAN_HAS_FRONTEND");
    Ok(CommandStatus::SUCCESS)
}

/// Sends a request and stores the reply in `RET`.
fn call_db_function(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let command = call.name.trim_start_matches("db_");
    let request = format!("{command} {}", call.arguments.join(" "));
    let Reply { code, text } = call.world.state.debconf.handle_request(&request);
    call.process.variables.set("RET", text);
    Ok(CommandStatus(code))
}

/// Implements `debconf-communicate`, which reads one request per line and prints one reply per
/// line.
fn debconf_communicate(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let input = call.input()?;
    let mut last = 0;
    for line in decode(&input).lines() {
        let Reply { code, text } = call.world.state.debconf.handle_request(line);
        call.print(&format!("{code} {text}\n"))?;
        last = code;
    }
    Ok(CommandStatus(last))
}

/// Implements `debconf-set-selections`. Each line contains a package, question, type and value.
fn set_selections(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let input = match call.arguments {
        [path] => call.read(path)?.unwrap_or_default(),
        _ => call.input()?,
    };
    for line in decode(&input)
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'))
    {
        let mut words = line.trim_start().splitn(4, [' ', '\t']);
        if let (Some(_), Some(question), Some(_)) = (words.next(), words.next(), words.next()) {
            let value = words.next().unwrap_or("");
            call.world.state.debconf.preseed_answer(question, value);
        }
    }
    Ok(CommandStatus::SUCCESS)
}

/// Does nothing, because questions are never shown or asked again.
fn ignore_command(_: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    Ok(CommandStatus::SUCCESS)
}
