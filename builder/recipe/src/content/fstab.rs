//! File systems that are mounted at boot (fstab(5)).

use super::ContentProblem;

/// Essential mount points, which the initramfs mounts.
const INITRAMFS_MOUNTS: [&str; 9] = [
    "/", "/var", "/boot", "/proc", "/sys", "/dev", "/run", "/etc", "/usr",
];

const EXAMPLE: &str = "for example `LABEL=data /srv/data ext4 defaults,nofail 0 2`";

pub(super) fn check(text: &str) -> Result<(), ContentProblem> {
    for (line, number) in text.lines().zip(1..) {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let fields: Vec<&str> = line.split_whitespace().collect();
        let refuse = |problem: String| Err(ContentProblem::line(number, problem, EXAMPLE));
        let [_, place, kind, rest @ ..] = &fields[..] else {
            return refuse("expected a device, a directory and a type".to_owned());
        };
        if *kind != "swap" && !place.starts_with('/') && *place != "none" {
            return refuse(format!("{place:?} is not an absolute path"));
        }
        if INITRAMFS_MOUNTS.contains(place) {
            return Err(ContentProblem::line(
                number,
                format!("{place} is mounted by the initramfs"),
                "remove this line, and mount your own disks elsewhere, such as at /srv/data",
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
