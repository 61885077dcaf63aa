//! System information commands such as groups(1), whoami(1), uname(1) and hostname(1). They
//! describe a root user on an idle system of the target architecture.

use super::accounts;
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation, decode};
use imgbuild_base::{AccountLine, Arch};

fn groups_of(call: &mut Invocation<'_>, name: &str, first: u32) -> Vec<u32> {
    let content = call.world.files.read("/etc/group").unwrap_or_default();
    let content = decode(&content);
    let mut groups = vec![first];
    for line in AccountLine::parse_all(&content) {
        if let Some(id) = line.id()
            && line.has_member(name)
            && !groups.contains(&id)
        {
            groups.push(id);
        }
    }
    groups
}

/// Implements `groups [USER]`.
pub(super) fn groups(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let name = call
        .arguments
        .first()
        .map_or("root", String::as_str)
        .to_owned();
    let group = accounts::login_group(call.world, &name).unwrap_or(0);
    let ids = groups_of(call, &name, group);
    let names: Vec<String> = ids
        .into_iter()
        .map(|id| accounts::group_name(call.world, id).unwrap_or_else(|| id.to_string()))
        .collect();
    call.print(&format!("{}\n", names.join(" ")))?;
    Ok(CommandStatus::SUCCESS)
}

/// Implements df(1)'s default table and `--output=avail`. Scripts use it to check for free space,
/// but the recipe determines the disk size, so it always reports plenty.
pub(super) fn df(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    /// The reported free space in KiB, which is enough for any package.
    const FREE: u64 = 100 << 20;
    let options = call.arguments.iter().filter(|word| word.starts_with('-'));
    for option in options {
        match option.as_str() {
            "--output=avail" => {
                call.print(&format!("    Avail\n{FREE:9}\n"))?;
                return Ok(CommandStatus::SUCCESS);
            }
            "-P" | "-k" | "-Pk" | "-kP" | "--" => {}
            _ => return Err(call.unknown_argument(option)),
        }
    }
    let total = 2 * FREE;
    call.print(&format!(
        "Filesystem     1024-blocks      Used Available Capacity Mounted on\n\
         /dev/root        {total} {FREE} {FREE}      50% /\n"
    ))?;
    Ok(CommandStatus::SUCCESS)
}

/// Implements mountpoint(1). During installation, only the root and the kernel's virtual file
/// systems count as mounted.
pub(super) fn mountpoint(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    /// util-linux's exit status for a directory that is not a mount point.
    const NONE: CommandStatus = CommandStatus(32);
    const MOUNTED: [&str; 4] = ["/", "/proc", "/sys", "/dev"];
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "q",
        long: &[("quiet", 'q', Takes::Nothing)],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let [path] = &options.operands[..] else {
        return Ok(CommandStatus::FAILURE);
    };
    let is_one = MOUNTED.contains(&&*call.process.absolute(path));
    if !options.has("q") {
        let not = if is_one { "" } else { " not" };
        call.print(&format!("{path} is{not} a mountpoint\n"))?;
    }
    Ok(if is_one { CommandStatus::SUCCESS } else { NONE })
}

pub(super) fn whoami(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let uid = call.world.files.user.uid;
    let name = accounts::user_name(call.world, uid).unwrap_or_else(|| "root".to_owned());
    call.print(&format!("{name}\n"))?;
    Ok(CommandStatus::SUCCESS)
}

/// The kernel version of Debian 13. The actual kernel is unknown at build time, and scripts only
/// check that it is new enough.
const KERNEL: &str = "6.12.0";

/// Reports Linux on the target architecture.
pub(super) fn uname(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "amnoprsv",
        long: &[
            ("all", 'a', Takes::Nothing),
            ("kernel-name", 's', Takes::Nothing),
            ("kernel-release", 'r', Takes::Nothing),
            ("kernel-version", 'v', Takes::Nothing),
            ("machine", 'm', Takes::Nothing),
            ("nodename", 'n', Takes::Nothing),
            ("operating-system", 'o', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let machine = machine_name(call.world.arch);
    let host = host_name(call);
    let all = [
        ('s', "Linux"),
        ('n', host.as_str()),
        ('r', KERNEL),
        ('v', "#1 SMP"),
        ('m', machine),
        ('p', "unknown"),
        ('o', "GNU/Linux"),
    ];
    let given = options.has("mnoprsv");
    let words: Vec<&str> = all
        .iter()
        .filter(|(letter, _)| {
            if options.has("a") {
                // `-a` omits the unknown processor type.
                *letter != 'p'
            } else if given {
                options.has(&letter.to_string())
            } else {
                *letter == 's'
            }
        })
        .map(|(_, word)| *word)
        .collect();
    call.print(&format!("{}\n", words.join(" ")))?;
    Ok(CommandStatus::SUCCESS)
}

const fn machine_name(arch: Arch) -> &'static str {
    match arch {
        Arch::Amd64 => "x86_64",
        Arch::Arm64 => "aarch64",
        Arch::Armhf => "armv7l",
    }
}

pub(super) fn arch(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let machine = machine_name(call.world.arch);
    call.print(&format!("{machine}\n"))?;
    Ok(CommandStatus::SUCCESS)
}

fn host_name(call: &mut Invocation<'_>) -> String {
    let content = call.world.files.read("/etc/hostname").unwrap_or_default();
    let name = decode(&content).trim().to_owned();
    if name.is_empty() {
        "localhost".to_owned()
    } else {
        name
    }
}

/// Prints the name from `/etc/hostname`. Without that file, FQDN and domain queries fail.
pub(super) fn hostname(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let name = host_name(call);
    let asks_resolver = matches!(
        call.arguments.first().map(String::as_str),
        Some("-f" | "--fqdn" | "--long" | "-d" | "--domain")
    );
    if asks_resolver && !call.world.files.exists("/etc/hostname") {
        call.complain("Name or service not known")?;
        return Ok(CommandStatus::FAILURE);
    }
    let text = match call.arguments.first().map(String::as_str) {
        None | Some("-f" | "--fqdn" | "--long") => name,
        Some("-s" | "--short") => name.split('.').next().unwrap_or_default().to_owned(),
        Some("-d" | "--domain") => name
            .split_once('.')
            .map_or("", |(_, domain)| domain)
            .to_owned(),
        Some("-y" | "--yp" | "--nis") => {
            call.print("hostname: Local domain name not set\n")?;
            return Ok(CommandStatus::FAILURE);
        }
        Some(argument) => return Err(call.unknown_argument(argument)),
    };
    call.print(&format!("{text}\n"))?;
    Ok(CommandStatus::SUCCESS)
}

/// Implements `tty`, which always reports that there is no terminal.
pub(super) fn tty(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if !call.arguments.iter().any(|word| word == "-s") {
        call.print("not a tty\n")?;
    }
    Ok(CommandStatus::FAILURE)
}

/// Implements `nproc`, which always prints 1 for reproducibility.
pub(super) fn nproc(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    call.print("1\n")?;
    Ok(CommandStatus::SUCCESS)
}
