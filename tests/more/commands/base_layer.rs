//! Checks that the base and modules layers match their packages, by comparing files, owners, modes,
//! sizes and link targets between `dpkg-deb -c` and unsquashfs. The patterns in
//! `overlays/base/prune.txt` are expanded by bash, whose syntax they use. No expected value comes
//! from the builder's own code, and every allowed difference is listed here with its reason.

use crate::support::fixtures::inputs::{files_below, object, packages, small_copy};
use crate::support::{extract_layer, imgbuild, must, repository, run, scratch, shared_store, tool};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// An entry in a file listing.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    /// File type and permissions in `ls` format.
    mode: String,
    /// Numeric user and group IDs.
    owner: (u32, u32),
    /// In bytes. Zero for anything but regular files.
    size: u64,
    target: String,
}

impl Entry {
    fn is_dir(&self) -> bool {
        self.mode.starts_with('d')
    }
}

/// Package paths that are removed from the tree because the node gets them elsewhere.
const TAKEN_OUT: [(&str, &str); 8] = [
    ("usr/lib/tmpfiles.d/home.conf", "/home is a link"),
    (
        "boot/",
        "the kernel is on the boot partition, /boot is a link to it",
    ),
    (
        "usr/lib/linux-image-",
        "device trees are on the boot partition",
    ),
    (
        "usr/lib/raspi-firmware/",
        "firmware is on the boot partition",
    ),
    (
        "usr/lib/systemd/boot/",
        "the boot loader for UEFI is on the boot partition",
    ),
    (
        "usr/lib/shim/",
        "what Secure Boot starts first is on the boot partition",
    ),
    (
        "usr/lib/grub/i386-pc/",
        "GRUB's core for a BIOS lies before the boot partition",
    ),
    ("usr/bin/busybox", "busybox is in the initramfs"),
];

/// Package paths that are replaced to match what maintainer scripts or a running system would
/// create.
const REPLACED: [(&str, &str); 6] = [
    ("home", "a link to the state partition"),
    ("etc/nsswitch.conf", "as libc-bin's script would copy it"),
    ("etc/mtab", "a link, as systemd-tmpfiles would make it"),
    (
        "var/run",
        "a link to /run, as base-files' script would make it",
    ),
    (
        "var/lock",
        "a link to /run/lock, as base-files' script would make it",
    ),
    ("boot", "a link to the mounted boot partition"),
];

/// Paths whose modes maintainer scripts set with dpkg-statoverride or systemd-tmpfiles, and mount
/// points of kernel file systems whose root is 0555.
const OVERRIDDEN: [&str; 6] = [
    "etc/credstore",
    "etc/credstore.encrypted",
    "usr/lib/dbus-1.0/dbus-daemon-launch-helper",
    "usr/bin/ssh-agent",
    "proc",
    "sys",
];

/// Paths that are in the layer but in no package, because maintainer scripts, systemd's tools or
/// depmod create them.
const ADDED: [(&str, &str); 23] = [
    ("etc/alternatives/", "made by update-alternatives"),
    ("usr/bin/pager", "the same"),
    (
        "etc/dpkg/origins/default",
        "a link that base-files' script makes",
    ),
    ("usr/local/man", "the same"),
    ("var/spool/mail", "the same"),
    (
        "etc/passwd",
        "made by base-passwd's script and systemd-sysusers",
    ),
    ("etc/group", "the same"),
    ("etc/shadow", "the same"),
    ("etc/gshadow", "the same"),
    ("etc/nsswitch.conf", "made by libc-bin's script"),
    ("etc/mtab", "made by systemd-tmpfiles"),
    (
        "etc/.updated",
        "so that systemd does not think it is the first boot",
    ),
    ("var/.updated", "the same"),
    ("var/run", "made by base-files' script"),
    ("var/lock", "made by base-files' script"),
    ("boot", "where the boot partition is mounted"),
    ("var/lib/dpkg/", "dpkg's own database"),
    (
        "etc/systemd/system/",
        "units enabled and masked by units.txt",
    ),
    ("etc/ssh/sshd_config", "made by openssh-server's script"),
    ("etc/hosts.allow", "made by libwrap0's script"),
    ("etc/hosts.deny", "the same"),
    (
        "etc/systemd/user/sockets.target.wants/ssh-agent.socket",
        "enabled by openssh-client's script",
    ),
    ("var/lib/wtmpdb/wtmp.db", "made by systemd-tmpfiles"),
];

/// Parses a line of an `ls`-style listing, from tar (packages) or unsquashfs (layers).
fn parse(line: &str, root: &str) -> Option<(String, String, String, u64, String)> {
    let mut rest = line;
    let mut word = || {
        rest = rest.trim_start();
        let end = rest.find(' ').unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        rest = after;
        word
    };
    let (mode, owner, size) = (word().to_owned(), word().to_owned(), word().to_owned());
    let (_date, _time) = (word(), word());
    let name = rest.strip_prefix(' ')?;
    let (name, target) = match name
        .split_once(" -> ")
        .or_else(|| name.split_once(" link to "))
    {
        Some((name, target)) => (name, target),
        None => (name, ""),
    };
    let path = name.strip_prefix(root)?.trim_matches('/').to_owned();
    Some((path, mode, owner, size.parse().ok()?, target.to_owned()))
}

/// Lists a layer with unsquashfs.
fn layer(file: &Path) -> BTreeMap<String, Entry> {
    tool("unsquashfs", &["-lln", file.to_str().unwrap()])
        .lines()
        .filter_map(|line| parse(line, "squashfs-root"))
        .map(|(path, mode, owner, size, target)| {
            let (user, group) = owner.split_once('/').unwrap();
            let owner = (user.parse().unwrap(), group.parse().unwrap());
            let size = if mode.starts_with('-') { size } else { 0 };
            (
                path,
                Entry {
                    mode,
                    owner,
                    size,
                    target,
                },
            )
        })
        .collect()
}

/// Reads the names and IDs from a layer's passwd or group file.
fn ids(layer: &Path, path: &str) -> BTreeMap<String, u32> {
    let cat = run(Command::new("unsquashfs").args(["-cat", layer.to_str().unwrap(), path]));
    String::from_utf8(cat.stdout)
        .unwrap()
        .lines()
        .map(|line| {
            let fields: Vec<&str> = line.split(':').collect();
            (fields[0].to_owned(), fields[2].parse().unwrap())
        })
        .collect()
}

/// Maps paths under /lib, /bin and the like to /usr, since Debian uses merged-/usr.
fn merged(path: &str) -> String {
    for dir in ["bin", "sbin", "lib", "lib64"] {
        if path.starts_with(&format!("{dir}/")) {
            return format!("usr/{path}");
        }
    }
    path.to_owned()
}

/// For each path, the packages that ship it and their entries.
type Shipped = BTreeMap<String, Vec<(String, Entry)>>;

fn shipped(lock: &Path, users: &BTreeMap<String, u32>, groups: &BTreeMap<String, u32>) -> Shipped {
    let mut shipped = Shipped::new();
    for package in packages(lock) {
        let deb = object(&shared_store(), &package.sha256);
        let listing = tool("dpkg-deb", &["-c", deb.to_str().unwrap()]);
        let mut sizes: BTreeMap<String, Entry> = BTreeMap::new();
        for line in listing.lines() {
            let (path, mut mode, owner, mut size, mut target) =
                parse(line, ".").unwrap_or_else(|| panic!("{}: {line}", package.name));
            let (user, group) = owner.split_once('/').unwrap();
            if mode.starts_with('h') {
                // A hard link takes on the attributes of its target.
                let first = &sizes[&merged(target.trim_start_matches("./"))];
                (mode, size, target) = (first.mode.clone(), first.size, String::new());
            }
            let id = |names: &BTreeMap<String, u32>, name: &str| {
                names
                    .get(name)
                    .copied()
                    .or_else(|| name.parse().ok())
                    .unwrap_or_else(|| panic!("nobody is {name}"))
            };
            let size = if mode.starts_with('-') { size } else { 0 };
            let owner = (id(users, user), id(groups, group));
            let entry = Entry {
                mode,
                owner,
                size,
                target,
            };
            let path = merged(&path);
            sizes.insert(path.clone(), entry.clone());
            shipped
                .entry(path)
                .or_default()
                .push((package.name.clone(), entry));
        }
    }
    shipped
}

/// Returns the paths that prune.txt and documentation.txt drop, including those dropped after the
/// scripts have run. bash expands the patterns over empty files with these names, and the last
/// matching line wins.
fn pruned<'a>(paths: impl Iterator<Item = &'a String>) -> BTreeSet<String> {
    let names = scratch();
    for path in paths {
        let file = names.path().join(path);
        fs_err::create_dir_all(file.parent().unwrap()).unwrap();
        fs_err::write(file, "").unwrap();
    }
    let script = "cat \"$@\" | while read -r verb pattern; do
        case $verb in keep) ;; drop | after) verb=drop ;; *) continue ;; esac
        eval \"files=($pattern)\"
        for file in \"${files[@]}\"; do printf '%s %s\\n' \"$verb\" \"$file\"; done
        done";
    let output = must(
        Command::new("bash")
            .args(["-O", "globstar", "-O", "dotglob", "-O", "nullglob"])
            .args(["-euc", script, "bash"])
            .args(["prune.txt", "documentation.txt"].map(|name| {
                let lists = repository().join("overlays/base");
                lists.join(name)
            }))
            .current_dir(names.path()),
    );
    let mut dropped = BTreeSet::new();
    for line in output.lines() {
        match line.split_once(' ').unwrap() {
            ("drop", path) => drop(dropped.insert(path.to_owned())),
            (_, path) => drop(dropped.remove(path)),
        }
    }
    dropped
}

fn is_any(list: &[(&str, &str)], path: &str) -> bool {
    list.iter().any(|(known, _)| {
        if known.ends_with(['/', '-']) {
            path.starts_with(known)
        } else {
            path == *known
        }
    })
}

/// Returns the paths of the files in `overlays/base` and `overlays/pi`.
fn overlay() -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for folder in ["overlays/base", "overlays/pi"] {
        let folder = repository().join(folder);
        for file in files_below(&folder) {
            paths.insert(file.strip_prefix(&folder).unwrap().display().to_string());
        }
    }
    paths
}

/// Programs that are missing on Debian too, and the shell of debug-shell.service, which comes with
/// `image.essential`.
const OPTIONAL_PROGRAMS: [&str; 4] = [
    "/etc/rc.local",
    "/usr/bin/bash",
    "/usr/sbin/quotaon",
    "plymouth",
];

/// Returns a message for each program that an unmasked unit or a udev rule of the layer `file` calls,
/// but that is not among its `entries`.
fn missing_programs(file: &Path, entries: &BTreeMap<String, Entry>, to: &Path) -> Vec<String> {
    must(
        Command::new("unsquashfs")
            .args(["-quiet", "-no-progress", "-dest"])
            .args([to, file])
            .args([
                "etc/systemd",
                "etc/udev",
                "usr/lib/systemd/system",
                "usr/lib/udev/rules.d",
            ]),
    );
    let calls = [
        (
            r"^Exec[A-Za-z]+=[-+!@:]*\K[^\s$%]+",
            ["usr/bin", "usr/sbin"],
        ),
        (
            r#"^[^#]*?\b(RUN|RUN\{program\}|PROGRAM|IMPORT\{program\})[+:=]?="\K[^\s"$%]+"#,
            ["usr/lib/udev"; 2],
        ),
    ];
    let mut wrong = Vec::new();
    for (pattern, dirs) in calls {
        let found = must(Command::new("grep").args(["-roP", pattern]).current_dir(to));
        assert!(found.lines().count() > 5, "{found}");
        for (caller, program) in found.lines().filter_map(|line| line.split_once(':')) {
            let unit = format!("etc/systemd/system/{}", caller.rsplit('/').next().unwrap());
            let is_masked = entries
                .get(&unit)
                .is_some_and(|it| it.target == "/dev/null");
            let exists = match program.strip_prefix('/') {
                Some(path) => entries.contains_key(&merged(path)),
                None => dirs
                    .iter()
                    .any(|dir| entries.contains_key(&format!("{dir}/{program}"))),
            };
            if !exists && !is_masked && !OPTIONAL_PROGRAMS.contains(&program) {
                wrong.push(format!("{caller} calls {program}, which is missing"));
            }
        }
    }
    wrong
}

fn compare(recipe: &str) {
    let dir = scratch();
    let recipe = small_copy(dir.path(), recipe);
    let out = dir.path().join("out");
    must(imgbuild().arg("build").arg(&recipe).arg("--out").arg(&out));
    let file = extract_layer(&out, "00-base-", dir.path());
    let modules = layer(&extract_layer(
        &out,
        "05-modules-",
        &dir.path().join("modules"),
    ));
    let mut layer = layer(&file);
    assert!(!layer.keys().any(|path| path.contains(".ko")));
    layer.extend(modules);
    let (users, groups) = (ids(&file, "etc/passwd"), ids(&file, "etc/group"));
    let shipped = shipped(&recipe.with_extension("lock"), &users, &groups);
    let files = shipped
        .iter()
        .filter(|(_, output)| !output.iter().all(|(_, entry)| entry.is_dir()));
    let pruned = pruned(files.map(|(path, _)| path));
    assert!(
        pruned.len() > 800,
        "only {} files are left out",
        pruned.len()
    );
    let overlay = overlay();
    let mut wrong = Vec::new();
    let mut same = 0;

    for (path, output) in &shipped {
        if path.is_empty() {
            continue;
        }
        let by = &output[0].0;
        let dir = output.iter().all(|(_, entry)| entry.is_dir());
        let module = path.starts_with("usr/lib/modules/");
        let expected = if is_any(&TAKEN_OUT, path) {
            false
        } else if dir {
            // Directories are kept if they are non-empty or a node needs them.
            layer.contains_key(path)
        } else if module {
            // Only the modules listed in modules.txt and their dependencies are kept.
            !pruned.contains(path) && layer.contains_key(path)
        } else {
            !pruned.contains(path)
        };
        match layer.get(path) {
            None if expected => wrong.push(format!("{path} of {by} is missing")),
            Some(_) if !expected && !overlay.contains(path) && !is_any(&REPLACED, path) => {
                wrong.push(format!("{path} of {by} should not be there"));
            }
            Some(found) if expected => {
                let fits = |(_, entry): &(String, Entry)| entry == found;
                let excused = overlay.contains(path)
                    || is_any(&REPLACED, path)
                    || OVERRIDDEN.contains(&path.as_str())
                    // depmod's indexes are regenerated for the remaining modules.
                    || (module && path.rsplit('/').next().unwrap().starts_with("modules."));
                if output.iter().any(fits) {
                    same += 1;
                } else if !excused {
                    wrong.push(format!(
                        "{path} is {found:?}, but {by} says {:?}",
                        output[0].1
                    ));
                }
            }
            _ => {}
        }
    }
    for (path, entry) in &layer {
        let index = path.starts_with("usr/lib/modules/") && path.contains("/modules.");
        let known = shipped.contains_key(path)
            || overlay.contains(path)
            || is_any(&ADDED, path)
            || index
            || entry.is_dir();
        if !known {
            wrong.push(format!(
                "{path} is in no package and not documented: {entry:?}"
            ));
        }
        let writable = entry.mode.as_bytes()[8] == b'w' && !entry.mode.ends_with(['t', 'T']);
        if writable && !entry.mode.starts_with('l') {
            wrong.push(format!("{path} may be written by everybody: {entry:?}"));
        }
    }
    wrong.extend(missing_programs(&file, &layer, &dir.path().join("callers")));
    assert!(
        wrong.is_empty(),
        "{} differences:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    assert!(same > 800, "only {same} entries were compared");
}

#[test]
fn vm_layers_match_their_packages() {
    compare("vm-3node");
}

#[test]
fn raspberry_pi_layers_match_their_packages() {
    compare("pi-2node");
}
