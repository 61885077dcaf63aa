//! Commands that enable and disable web server components through symlinks from `…-enabled` to
//! `…-available`: the a2enmod(8) family and lighty-enable-mod(1).

use super::access;
use crate::{CommandStatus, InterpretError, Invocation};

/// The kind of Apache component that a command manages.
struct ConfigKind {
    /// The directory prefix, such as `mods` in `mods-available`.
    directory: &'static str,
    /// The state directory name, such as `module` in `/var/lib/apache2/module`.
    record: &'static str,
    suffix: &'static str,
}

const MODULE: ConfigKind = ConfigKind {
    directory: "mods",
    record: "module",
    suffix: ".load",
};
const CONFIGURATION: ConfigKind = ConfigKind {
    directory: "conf",
    record: "conf",
    suffix: ".conf",
};
const SITE: ConfigKind = ConfigKind {
    directory: "sites",
    record: "site",
    suffix: ".conf",
};

/// Implements `a2enmod`, `a2dismod`, `a2enconf`, `a2disconf`, `a2ensite` and `a2dissite`.
pub(super) fn switch_apache_component(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    let sort = match &call.name[call.name.len() - 3..] {
        "mod" => MODULE,
        "onf" => CONFIGURATION,
        _ => SITE,
    };
    let enable = call.name.starts_with("a2en");
    let (options, names): (Vec<&String>, Vec<&String>) = call
        .arguments
        .iter()
        .partition(|argument| argument.starts_with('-'));
    let by_maintainer = options.iter().any(|option| {
        *option == "--maintmode" || !option.starts_with("--") && option.contains('m')
    });
    let who = if by_maintainer { "maint" } else { "admin" };
    let mut good = true;
    for name in names {
        let name = name.trim_end_matches(sort.suffix);
        good &= if enable {
            enable_apache(call, &sort, name, who)?
        } else {
            disable_apache(call, &sort, name, who);
            true
        };
    }
    Ok(CommandStatus::of(good))
}

/// Enables a component. For a module, its dependencies are enabled first.
fn enable_apache(
    call: &mut Invocation<'_>,
    sort: &ConfigKind,
    name: &str,
    who: &str,
) -> Result<bool, InterpretError> {
    call.step(1)?;
    let (directory, suffix) = (sort.directory, sort.suffix);
    let source = format!("/etc/apache2/{directory}-available/{name}{suffix}");
    let Some(text) = access::read_text(&mut call.world.files, &source) else {
        call.complain(format!("{name} does not exist!"))?;
        return Ok(false);
    };
    let enabled = format!("/etc/apache2/{directory}-enabled");
    if access::lexists(&mut call.world.files, &format!("{enabled}/{name}{suffix}")) {
        return Ok(true);
    }
    if sort.directory == MODULE.directory {
        let needed = text
            .lines()
            .find_map(|line| line.strip_prefix("# Depends:"));
        for module in needed.unwrap_or("").split_whitespace() {
            if module != name && !enable_apache(call, sort, module, who)? {
                return Ok(false);
            }
        }
    }
    let files = &mut call.world.files;
    for suffix in [sort.suffix, ".conf"] {
        let file = format!("{name}{suffix}");
        if files.exists(&format!("/etc/apache2/{directory}-available/{file}")) {
            let target = format!("../{directory}-available/{file}");
            access::put_link(files, &format!("{enabled}/{file}"), &target);
        }
    }
    record_decision(call, sort, name, &format!("enabled_by_{who}"));
    Ok(true)
}

fn disable_apache(call: &mut Invocation<'_>, sort: &ConfigKind, name: &str, who: &str) {
    for suffix in [sort.suffix, ".conf"] {
        let link = format!("/etc/apache2/{}-enabled/{name}{suffix}", sort.directory);
        access::remove_file(&mut call.world.files, &link);
    }
    record_decision(call, sort, name, &format!("disabled_by_{who}"));
}

/// Implements a2query(1), which checks whether a component is enabled or lists all enabled ones.
/// `-M` prints the multi-processing module.
pub(super) fn a2query(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut words = call.arguments.iter().filter(|word| *word != "-q");
    let (option, name) = (words.next().map(String::as_str), words.next());
    let sort = match option {
        Some("-m" | "-M") => MODULE,
        Some("-c") => CONFIGURATION,
        Some("-s") => SITE,
        _ => return Err(call.unknown_argument(&call.arguments.join(" "))),
    };
    let files = &mut call.world.files;
    let directory = format!("/etc/apache2/{}-enabled", sort.directory);
    let enabled = files.list(&directory).unwrap_or_default();
    let enabled = enabled
        .iter()
        .filter_map(|file| file.strip_suffix(sort.suffix));
    if option == Some("-M") {
        let way = enabled
            .filter_map(|module| module.strip_prefix("mpm_"))
            .next()
            .unwrap_or("invalid");
        call.print(&format!("{way}\n"))?;
        return Ok(CommandStatus::SUCCESS);
    }
    let wanted = |part: &&str| name.is_none_or(|name| name == part);
    let found: String = enabled
        .filter(wanted)
        .map(|part| format!("{part} (enabled by maintainer script)\n"))
        .collect();
    if !found.is_empty() {
        call.print(&found)?;
        return Ok(CommandStatus::SUCCESS);
    }
    let name = name.map_or("", String::as_str);
    let off = |who| format!("/var/lib/apache2/{}/disabled_by_{who}/{name}", sort.record);
    Ok(match () {
        () if files.exists(&off("admin")) => CommandStatus(32),
        () if files.exists(&off("maint")) => CommandStatus(33),
        () => CommandStatus::FAILURE,
    })
}

/// Records who last enabled or disabled a component.
fn record_decision(call: &mut Invocation<'_>, sort: &ConfigKind, name: &str, decision: &str) {
    let files = &mut call.world.files;
    let directory = format!("/var/lib/apache2/{}", sort.record);
    for old in files.list(&directory).unwrap_or_default() {
        access::remove_file(files, &format!("{directory}/{old}/{name}"));
    }
    access::write_text(files, &format!("{directory}/{decision}/{name}"), "", 0o644);
}

/// Implements `lighty-enable-mod NAME…` and `lighty-disable-mod`. The file names have a numeric
/// prefix before `NAME`.
pub(super) fn switch_lighttpd_module(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    const AVAILABLE: &str = "/etc/lighttpd/conf-available";
    const ENABLED: &str = "/etc/lighttpd/conf-enabled";
    let files = &mut call.world.files;
    let mut wanted: Vec<String> = call.arguments.to_vec();
    let mut status = CommandStatus::SUCCESS;
    while let Some(name) = wanted.pop() {
        let known = files.list(AVAILABLE).unwrap_or_default().into_iter();
        let Some(file) = known.into_iter().find(|file| {
            let module = file.split_once('-').map(|(_, module)| module);
            module.and_then(|module| module.strip_suffix(".conf")) == Some(name.as_str())
        }) else {
            status = CommandStatus::USAGE;
            continue;
        };
        let link = format!("{ENABLED}/{file}");
        if call.name == "lighty-disable-mod" {
            access::remove_file(files, &link);
            continue;
        }
        if access::lexists(files, &link) {
            status = CommandStatus::USAGE;
            continue;
        }
        let text = access::read_text(files, &format!("{AVAILABLE}/{file}")).unwrap_or_default();
        let depends = text
            .lines()
            .find_map(|line| {
                let (_, list) = line.split_once("-*- depends: ")?;
                Some(list.split_once(" -*-")?.0)
            })
            .unwrap_or("")
            .split(',')
            .map(str::trim);
        for module in depends.filter(|module| !module.is_empty()) {
            wanted.push(module.to_owned());
        }
        access::put_link(files, &link, &format!("../conf-available/{file}"));
    }
    Ok(status)
}
