//! File systems that are mounted at boot (fstab(5)).

use super::ContentProblem;
use imgbuild_systemd::Mount;

/// Essential mount points, which the initramfs mounts.
const INITRAMFS_MOUNTS: [&str; 9] = [
    "/", "/var", "/boot", "/proc", "/sys", "/dev", "/run", "/etc", "/usr",
];

/// Directories that may be on a disk, even if no line of the file mounts one there.
const DISK_DIRS: [&str; 6] = ["/dev", "/var", "/srv", "/home", "/mnt", "/media"];

const EXAMPLE: &str = "for example `LABEL=data /srv/data ext4 defaults,nofail 0 2`";

pub(super) fn check(text: &str) -> Result<(), ContentProblem> {
    for (line, number) in text.lines().zip(1..) {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let fields: Vec<&str> = line.split_whitespace().collect();
        let refuse = |problem: String| Err(ContentProblem::on_line(number, problem, EXAMPLE));
        let [source, place, kind, rest @ ..] = &fields[..] else {
            return refuse("expected a device, a directory and a type".to_owned());
        };
        if *kind != "swap" && !place.starts_with('/') && *place != "none" {
            return refuse(format!("{place:?} is not an absolute path"));
        }
        if INITRAMFS_MOUNTS.contains(place) {
            return Err(ContentProblem::on_line(
                number,
                format!("{place} is mounted by the initramfs"),
                "remove this line, and mount your own disks elsewhere, such as at /srv/data",
            ));
        }
        if is_below(place, "/boot") {
            return Err(ContentProblem::on_line(
                number,
                format!("{place} is on the boot partition, which the initramfs mounts"),
                "remove this line",
            ));
        }
        if *kind == "swap" && is_in_memory(source, text) {
            return Err(ContentProblem::on_line(
                number,
                format!("the swap file {source} cannot exist: / is in memory"),
                "remove this line, and create a swap file in /var with a [[unit]]",
            ));
        }
        if let Some(bad) = rest
            .iter()
            .skip(1)
            .find(|field| field.parse::<u32>().is_err())
        {
            return refuse(format!(
                "{bad:?} is not a number: mount options must not contain spaces"
            ));
        }
    }
    Ok(())
}

fn is_below(path: &str, dir: &str) -> bool {
    let rest = path.strip_prefix(dir.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.starts_with('/'))
}

/// Whether `source` is a file on the root file system.
fn is_in_memory(source: &str, fstab: &str) -> bool {
    source.starts_with('/')
        && !DISK_DIRS.iter().any(|dir| is_below(source, dir))
        && !Mount::list_fstab(fstab).any(|mount| is_below(source, &mount.target))
}
