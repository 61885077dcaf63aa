//! Selection of the generation to boot.

use super::attempts::BootAttempts;
use super::{grub, raspberry_pi, systemd_boot};

/// Returns the generation that boots next: the newest one with attempts left.
pub fn next_generation(attempts: impl IntoIterator<Item = (u32, BootAttempts)>) -> Option<u32> {
    attempts
        .into_iter()
        .filter(|(_, attempts)| *attempts != BootAttempts::Some(0))
        .map(|(generation, _)| generation)
        .max()
}

/// Returns the generation that a disk falls back to if a trial ends unconfirmed. Takes the contents
/// of [`raspberry_pi::CHOSEN`] and [`grub::ENVIRONMENT`], and the paths of all files.
///
/// On disks that support both BIOS and UEFI, older agents updated only the active boot loader, so
/// the newer of the two selections wins.
pub fn confirmed_generation<'a>(
    chosen: Option<&str>,
    environment: Option<&str>,
    paths: impl Iterator<Item = &'a str>,
) -> Option<u32> {
    if let Some(chosen) = chosen {
        return raspberry_pi::parse_chosen(chosen).map(|choice| choice.good);
    }
    let grub = environment.and_then(grub::parse_environment);
    paths
        .filter_map(systemd_boot::parse_entry_path)
        .filter(|(_, attempts)| *attempts == BootAttempts::Unlimited)
        .map(|(generation, _)| generation)
        .chain(grub.map(|choice| choice.good))
        .max()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRIES: [&str; 4] = [
        "loader/entries/0.conf",
        "loader/entries/2.conf",
        "loader/entries/3+1.conf",
        "loader/entries/4+0-1.conf",
    ];

    #[test]
    fn next_generation_skips_failed_trials() {
        let entries = ENTRIES.map(|path| systemd_boot::parse_entry_path(path).unwrap());
        assert_eq!(next_generation(entries), Some(3));
        for (chosen, next) in [("5 6 1 600", 6), ("5 6 0 600", 5), ("5 5 0", 5)] {
            let choice = raspberry_pi::parse_chosen(chosen).unwrap();
            assert_eq!(next_generation(choice.attempts()), Some(next), "{chosen}");
        }
    }

    #[test]
    fn confirmed_generation_ignores_trials() {
        let confirmed = |chosen, grub| confirmed_generation(chosen, grub, ENTRIES.into_iter());
        assert_eq!(confirmed(None, None), Some(2));
        assert_eq!(confirmed(Some("5 6 1 600   \n"), None), Some(5));
        assert_eq!(confirmed(Some(""), None), None);
        let grub = "# GRUB Environment Block\ngood=7\nnext=8\ntries=1\n####";
        assert_eq!(confirmed(None, Some(grub)), Some(7));
        assert_eq!(confirmed_generation(None, None, [].into_iter()), None);
    }
}
