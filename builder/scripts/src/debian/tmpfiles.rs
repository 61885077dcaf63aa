//! systemd-tmpfiles(8) `--create`.

use super::options::{CallArguments, flag, value};
use super::{access, account_files, configuration, words};
use crate::accounts::Accounts;
use crate::pattern::{Pattern, is_glob};
use crate::{CommandStatus, FileSystem, Follow, InterpretError, Invocation, decode};
use imgbuild_base::Kind;

/// The name of the configuration directory.
const KIND: &str = "tmpfiles.d";

pub(super) fn systemd_tmpfiles(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("create", None),
        flag("remove", None),
        flag("clean", None),
        flag("boot", None),
        flag("graceful", None),
        flag("purge", None),
        value("prefix", None),
        value("exclude-prefix", None),
        value("root", None),
        value("replace", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    if !options.has("create") {
        return Ok(CommandStatus::SUCCESS);
    }
    let mut texts = Vec::new();
    if options.operands.is_empty() {
        texts = configuration::read_all(&mut call.world.files, KIND);
    }
    for operand in &options.operands {
        if operand == "-" {
            let text = call.input()?;
            texts.push(decode(&text).into_owned());
            continue;
        }
        let Some(text) = configuration::read_named(&mut call.world.files, KIND, operand) else {
            call.complain(format_args!(
                "Failed to open '{operand}': No such file or directory"
            ))?;
            return Ok(CommandStatus::FAILURE);
        };
        texts.push(text);
    }
    let accounts = account_files::read_accounts(call)?;
    let mut entries: Vec<Vec<String>> = texts
        .iter()
        .flat_map(|text| text.lines())
        .map(words::split_fields)
        .collect();
    entries.retain(|entry| {
        let boot = entry.first().is_some_and(|kind| kind.contains('!'));
        let prefix = options.value("prefix").unwrap_or("");
        let path = entry.get(1).map_or("", String::as_str);
        // `^` reads from a credential, and none are available.
        let credential = entry.first().is_some_and(|kind| kind.contains('^'));
        !credential
            && !path.is_empty()
            && (!boot || options.has("boot"))
            && path.starts_with(prefix)
    });
    // Sort directories before their contents.
    entries.sort_by(|one, other| one[1].cmp(&other[1]));
    let mut good = true;
    for entry in &entries {
        good &= apply_entry(&mut call.world.files, &accounts, entry);
    }
    Ok(CommandStatus::of(good))
}

/// A parsed tmpfiles.d line.
struct TmpfilesLine<'a> {
    kind: char,
    /// Type modifiers, such as `+` (replace or append to an existing file) and `?`.
    modifiers: &'a str,
    path: String,
    mode: Option<u16>,
    /// Whether the mode applies only to newly created entries (`:`).
    mode_at_creation: bool,
    uid: Option<u32>,
    gid: Option<u32>,
    argument: &'a str,
}

/// Applies one entry. Returns `false` if the line is unsupported or its owner or group does not
/// exist.
fn apply_entry(files: &mut FileSystem, accounts: &Accounts, entry: &[String]) -> bool {
    // These specifiers can only be expanded on a running system.
    if ["%b", "%m", "%H", "%v", "%l", "%q"]
        .iter()
        .any(|name| entry[1].contains(name))
    {
        return true;
    }
    let path = expand_specifiers(&entry[1]);
    let number = |text: &str, find: &dyn Fn(&str) -> Option<u32>| {
        let text = text.trim_start_matches(':');
        text.parse().ok().or_else(|| find(text))
    };
    let user = |name: &str| accounts.user(name).map(|user| user.uid);
    let group = |name: &str| accounts.named_group(name).map(|group| group.gid);
    let uid = words::get_field(entry, 3).map(|text| number(text, &user));
    let gid = words::get_field(entry, 4).map(|text| number(text, &group));
    if uid == Some(None) || gid == Some(None) {
        return false;
    }
    let mode = words::get_field(entry, 2);
    let line = TmpfilesLine {
        kind: entry[0].chars().next().unwrap_or(' '),
        modifiers: entry[0].get(1..).unwrap_or(""),
        path: path.trim_end_matches('/').to_owned(),
        mode: mode
            .and_then(|text| u16::from_str_radix(text.trim_start_matches([':', '~']), 8).ok()),
        mode_at_creation: mode.is_some_and(|text| text.starts_with(':')),
        uid: uid.flatten(),
        gid: gid.flatten(),
        argument: match entry.get(6) {
            Some(text) if text != "-" => text,
            _ => "",
        },
    };
    line.apply(files)
}

fn expand_specifiers(text: &str) -> String {
    text.replace("%S", "/var/lib")
        .replace("%C", "/var/cache")
        .replace("%L", "/var/log")
        .replace("%t", "/run")
        .replace("%T", "/tmp")
        .replace("%V", "/var/tmp")
        .replace("%h", "/root")
        .replace("%%", "%")
}

impl TmpfilesLine<'_> {
    fn apply(&self, files: &mut FileSystem) -> bool {
        let path = &self.path;
        let there = files.exists(path);
        match self.kind {
            'd' | 'D' | 'v' | 'q' | 'Q' => {
                if !there {
                    access::make_directories(files, path);
                }
                if files.is_directory(path) {
                    self.set_owner_and_mode(files, path, 0o755, !there);
                }
            }
            'e' => {
                for path in expand_glob(files, path) {
                    if files.is_directory(&path) {
                        self.set_owner_and_mode(files, &path, 0o755, false);
                    }
                }
            }
            'f' | 'F' => {
                if !there || self.modifiers.contains('+') || self.kind == 'F' {
                    access::write_text(files, path, self.argument, 0o644);
                }
                self.set_owner_and_mode(files, path, 0o644, !there);
            }
            'w' => {
                for path in expand_glob(files, path) {
                    let before = if self.modifiers.contains('+') {
                        access::read_text(files, &path).unwrap_or_default()
                    } else {
                        String::new()
                    };
                    access::write_text(files, &path, &format!("{before}{}", self.argument), 0o644);
                }
            }
            'L' => {
                let target = match self.argument {
                    "" => format!("/usr/share/factory{path}"),
                    target => expand_specifiers(target),
                };
                let wanted = !self.modifiers.contains('?') || files.exists(&target);
                let replace = self.modifiers.contains('+');
                if wanted && (replace || !access::lexists(files, path)) {
                    access::put_link(files, path, &target);
                }
            }
            'C' => {
                let from = match self.argument {
                    "" => format!("/usr/share/factory{path}"),
                    from => expand_specifiers(from),
                };
                let empty = files.list(path).is_ok_and(|names| names.is_empty());
                if !there || empty {
                    copy_recursively(files, &from, path);
                }
                if files.exists(path) {
                    self.set_owner_and_mode(files, path, 0o644, false);
                }
            }
            'z' | 'Z' | 'm' => {
                for path in expand_glob(files, path) {
                    self.set_owner_and_mode(files, &path, 0o644, false);
                    if self.kind == 'Z' {
                        for below in access::list_recursively(files, &path) {
                            self.set_owner_and_mode(files, &below, 0o644, false);
                        }
                    }
                }
            }
            // Cleanup exclusions and removals are no-ops here. A tree cannot store attributes or
            // ACLs, and FIFOs and devices are created at boot.
            'x' | 'X' | 'r' | 'R' | 'a' | 'A' | 't' | 'T' | 'h' | 'H' | 'p' | 'b' | 'c' => {}
            _ => return false,
        }
        true
    }

    /// Sets the owner and mode. A new entry gets `default` if the line specifies no mode.
    fn set_owner_and_mode(&self, files: &mut FileSystem, path: &str, default: u16, new: bool) {
        let link = files.stat(path, Follow::No);
        if link.is_ok_and(|entry| matches!(entry.kind, Kind::Symlink(_))) && !new {
            return;
        }
        access::set_owner(files, path, self.uid, self.gid);
        match self.mode {
            Some(mode) if new || !self.mode_at_creation => access::set_mode(files, path, mode),
            None if new => access::set_mode(files, path, default),
            _ => {}
        }
    }
}

/// Expands a glob pattern to existing paths.
fn expand_glob(files: &mut FileSystem, pattern: &str) -> Vec<String> {
    if !is_glob(pattern) {
        let there = access::lexists(files, pattern);
        return there.then(|| pattern.to_owned()).into_iter().collect();
    }
    let mut found = vec![String::new()];
    for part in pattern.split('/').filter(|part| !part.is_empty()) {
        let mut next = Vec::new();
        for dir in found {
            if !is_glob(part) {
                next.push(format!("{dir}/{part}"));
                continue;
            }
            let shown = if dir.is_empty() { "/" } else { &dir };
            for name in files.list(shown).unwrap_or_default() {
                if Pattern::new(part).matches(&name) {
                    next.push(format!("{dir}/{name}"));
                }
            }
        }
        found = next;
    }
    found.retain(|path| access::lexists(files, path));
    found
}

fn copy_recursively(files: &mut FileSystem, from: &str, to: &str) {
    let Ok(entry) = files.stat(from, Follow::Yes) else {
        return;
    };
    access::make_directories(files, to.rsplit_once('/').map_or("/", |(parent, _)| parent));
    let _ = files.create(to, entry);
    for path in access::list_recursively(files, from) {
        if let (Ok(entry), Some(rest)) = (files.stat(&path, Follow::No), path.strip_prefix(from)) {
            let _ = files.create(&format!("{to}{rest}"), entry);
        }
    }
}
