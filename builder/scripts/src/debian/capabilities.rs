//! setcap(8), which sets file capabilities using the cap_from_text(3) syntax.

use crate::{CommandStatus, Follow, InterpretError, Invocation};
use imgbuild_base::{FileCapabilities, Kind};

/// Capability names without the `cap_` prefix, indexed by number (linux/capability.h).
const NAMES: [&str; 41] = [
    "chown",
    "dac_override",
    "dac_read_search",
    "fowner",
    "fsetid",
    "kill",
    "setgid",
    "setuid",
    "setpcap",
    "linux_immutable",
    "net_bind_service",
    "net_broadcast",
    "net_admin",
    "net_raw",
    "ipc_lock",
    "ipc_owner",
    "sys_module",
    "sys_rawio",
    "sys_chroot",
    "sys_ptrace",
    "sys_pacct",
    "sys_admin",
    "sys_boot",
    "sys_nice",
    "sys_resource",
    "sys_time",
    "sys_tty_config",
    "mknod",
    "lease",
    "audit_write",
    "audit_control",
    "setfcap",
    "mac_override",
    "mac_admin",
    "syslog",
    "wake_alarm",
    "block_suspend",
    "audit_read",
    "perfmon",
    "bpf",
    "checkpoint_restore",
];

/// The three capability sets of a process, as bitmasks.
#[derive(Clone, Copy, Default)]
struct CapabilitySets {
    effective: u64,
    inheritable: u64,
    permitted: u64,
}

impl CapabilitySets {
    /// Parses clauses such as `cap_net_raw,cap_net_admin=ep`. Returns `None` if any clause is
    /// malformed.
    fn parse(text: &str) -> Option<Self> {
        let mut sets = Self::default();
        for clause in text.split_whitespace() {
            let start = clause.find(['=', '+', '-'])?;
            let (names, mut actions) = clause.split_at(start);
            let which = parse_capability_mask(names)?;
            // The names can be omitted only before `=`, which then means `all=`.
            if names.is_empty() && !actions.starts_with('=') {
                return None;
            }
            while let Some(operator) = actions.chars().next() {
                let rest = &actions[1..];
                let end = rest.find(['=', '+', '-']).unwrap_or(rest.len());
                sets.apply_operator(operator, &rest[..end], which)?;
                actions = &rest[end..];
            }
        }
        Some(sets)
    }

    fn apply_operator(&mut self, operator: char, flags: &str, which: u64) -> Option<()> {
        if operator == '=' {
            for set in [
                &mut self.effective,
                &mut self.inheritable,
                &mut self.permitted,
            ] {
                *set &= !which;
            }
        }
        for flag in flags.chars() {
            let set = match flag {
                'e' => &mut self.effective,
                'i' => &mut self.inheritable,
                'p' => &mut self.permitted,
                _ => return None,
            };
            match operator {
                '-' => *set &= !which,
                _ => *set |= which,
            }
        }
        Some(())
    }

    /// Converts to file capabilities. This requires the effective set to be either empty or the
    /// union of the other two.
    fn of_file(self) -> Option<FileCapabilities> {
        let all = self.permitted | self.inheritable;
        let effective = self.effective != 0;
        (!effective || self.effective == all).then_some(FileCapabilities {
            permitted: self.permitted,
            inheritable: self.inheritable,
            effective,
        })
    }
}

/// Converts a comma-separated list of capability names to a bitmask.
fn parse_capability_mask(names: &str) -> Option<u64> {
    let every = (1 << NAMES.len()) - 1;
    if names.is_empty() || names.eq_ignore_ascii_case("all") {
        return Some(every);
    }
    names.split(',').try_fold(0, |bits, name| {
        let name = name.to_ascii_lowercase();
        let name = name.strip_prefix("cap_")?;
        let number = NAMES.iter().position(|known| *known == name)?;
        Some(bits | 1 << number)
    })
}

/// `setcap [-q] CAPABILITIES FILE…`. Passing `-r` instead of capabilities removes them.
pub(super) fn setcap(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let arguments: Vec<&String> = call.arguments.iter().filter(|word| *word != "-q").collect();
    if arguments.is_empty() || !arguments.len().is_multiple_of(2) {
        call.complain("usage: setcap [-q] (-r|<caps>) <filename> [ ... ]")?;
        return Ok(CommandStatus::FAILURE);
    }
    for &[wanted, path] in arguments.as_chunks().0 {
        let capabilities = match wanted.as_str() {
            "-r" => None,
            option if option.starts_with('-') => return Err(call.unknown_argument(option)),
            text => match CapabilitySets::parse(text).and_then(CapabilitySets::of_file) {
                Some(capabilities) => Some(capabilities),
                None => {
                    call.complain(format_args!("{text}: Invalid argument"))?;
                    return Ok(CommandStatus::FAILURE);
                }
            },
        };
        let absolute = call.process.absolute(path);
        let is_file = match call.world.files.stat(&absolute, Follow::No) {
            Ok(entry) => matches!(entry.kind, Kind::File(_)),
            Err(error) => {
                call.complain(format_args!("{path}: {error}"))?;
                return Ok(CommandStatus::FAILURE);
            }
        };
        if !is_file {
            call.complain(format_args!("{path}: Invalid argument: not a regular file"))?;
            return Ok(CommandStatus::FAILURE);
        }
        let files = &mut call.world.files;
        let changed = files.change(&absolute, Follow::No, |meta| {
            meta.capabilities = capabilities;
        });
        if let Err(error) = changed {
            call.complain(format_args!("{path}: {error}"))?;
            return Ok(CommandStatus::FAILURE);
        }
    }
    Ok(CommandStatus::SUCCESS)
}
